/*
 * csv_width.h - decides what the rows of a CSV text mean that are not as wide as their header.
 *
 *     time,temp,status
 *     12:00,21.5           short: its status is missing, or the line was cut
 *     12:01,21.5,ok,       surplus: its program ends each row with a separator
 *     12:02,21,5,          surplus as well, but a decimal comma has shifted its cells
 *
 * One row cannot show which is the case, so the survey decides once for the whole text.
 *
 * SHORT    Such rows are read if two follow each other, or if they are at least two and one in a
 *          hundred. Some row must reach the last title, since a separator within a title would
 *          shift all of them. A short line without a line ending is always taken for truncated.
 * SURPLUS  Empty cells beyond the header are harmless if all rows have the same number of them.
 * Either way, the width of a row no longer reveals a separator within a value. So the text is
 * refused if its commas may be decimal ones, and a row if it has a comma as in: Smith, John.
 *
 * The narrowest rows have the fewest such commas, so they show what *shapes* the cells of each
 * column have. The text is also refused if a wider row has two cells that may be one value, and
 * then a cell that does not fit its column, but whose successor would.
 *
 * Thread   The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_WIDTH_H
#define CLIENT_CLI_READ_CSV_WIDTH_H

#include "client/cli/read/csv_header.h"

enum { CSV_WIDTH_COLUMNS = 256, CSV_WIDTH_SHAPES = 6 }; /* Further columns are not compared. */

/** What the survey has seen. A zeroed struct has seen no row. All members are private. */
struct csv_width {
    uint64_t rows, short_rows;
    bool was_short, has_run; /* The last row was short; two short rows were neighbors. */
    bool has_full;           /* A row reached the last column that is read. */
    bool has_exact;          /* A row was neither short nor had a surplus. */
    uint32_t surplus;        /* The first surplus, or 0. */
    bool has_other_surplus;
    uint64_t surplus_line, wide_line; /* The first row with a surplus; with values there. */
    uint64_t pair_line;               /* The first row with two cells such as 21,5. */
    bool has_point;                   /* A number had a decimal point. */
    uint32_t narrowest;               /* The number of cells of the narrowest row. */
    struct csv_width_column {
        uint8_t shapes; /* A bit for each shape that it has in the narrowest rows. */
        /* For each shape of a cell that may have shifted, the shapes of its successors: in the
         * narrowest rows, and in the others. */
        uint8_t narrow[CSV_WIDTH_SHAPES], wide[CSV_WIDTH_SHAPES];
    } columns[CSV_WIDTH_COLUMNS];
};

/**
 * Check the width of a row, and in the survey take it in. `is_ended` tells whether it had a line
 * ending.
 *
 * Errors  ERR_INVALID: its cells may be incomplete or in the wrong columns.
 */
MUST_CHECK enum err csv_width_row(struct csv_width *width, const struct draft *draft,
                                  const struct csv_header *header, const struct csv_cells *cells,
                                  bool is_ended);
/** End the survey. Returns ERR_CANCELED if the cells of any row may have shifted. */
MUST_CHECK enum err csv_width_check(const struct csv_width *width, const struct draft *draft);

#endif
