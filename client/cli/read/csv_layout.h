/*
 * csv_layout.h - finds the header and the time column of a CSV text from its cells.
 *
 *     Meter;4711;                 above the header
 *     Datum;Zeit;Stand            the header: the line above the rows that has most names
 *     ;;kWh                       skipped
 *     29.10.2022;11:39;381        the rows: the longest run of lines with times in one column
 *
 * A header that names its time column (draft_time_rank()) and has times in it needs no layout, and
 * neither do annotations and the files of loggers. So titles decide only between several columns
 * of times. Otherwise the best kind of time wins (enum draft_time_kind), and then the first column;
 * the survey checks that guess (draft_rivals.c).
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_LAYOUT_H
#define CLIENT_CLI_READ_CSV_LAYOUT_H

#include "client/cli/read/csv_cells.h"
#include "client/cli/read/draft.h"

#define CSV_NONE UINT32_MAX

enum { CSV_ABOVE_MAX = 1000, CSV_LAYOUT_RECORDS = CSV_ABOVE_MAX + 64 };

struct csv_layout_record {
    struct slice text; /* Without its line ending. */
    uint64_t line;
};

/** A zeroed struct leaves it to the titles. */
struct csv_layout {
    uint64_t line;  /* The line of the header, or else of the first row. */
    bool is_bare;   /* There is no header. */
    char separator; /* The rest is valid if `line` is not 0. */
    uint32_t time_at, date_at;
    uint32_t width;     /* The cells of the first row, up to the last one with a value. */
    bool is_guess;      /* Neither a title nor --time names the time column. */
    bool has_row_names; /* The header lacks a title for the first column. This needs no `line`. */
};

/** Whether a line has only separators, quotes and white space. */
bool csv_layout_is_empty(struct slice record);

/** Examine the first records of a text that are not empty. `cells` is scratch space. Returns false
 * if they show no rows. */
bool csv_layout_find(struct csv_layout *layout, const struct draft *draft,
                     const struct csv_layout_record *records, size_t count,
                     struct csv_cells *cells);

#endif
