/*
 * cli_sheet.h - prints the items of an InfluxQL response (client/common/protocol/statement.h) as
 * they arrive.
 *
 * A printed row has its time, its table, its tags and the other columns. Each statement begins a
 * new table, CSV header, JSON array or set of plots. So does a series whose columns differ from
 * those of the previous one.
 *
 * Memory   Rows are printed after 1 MiB. A plot needs all of them, and is refused above 256 MiB.
 * Thread   One at a time.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_SHEET_H
#define CLIENT_CLI_OUTPUT_CLI_SHEET_H

#include "client/cli/output/cli_plot.h"
#include "client/cli/output/cli_print.h"
#include "client/common/protocol/statement_block.h"
#include "client/lib/result.h"

/** To initialize a sheet, zero it and set its first five members. */
struct cli_sheet {
    FILE *out;
    const char *format; /* table, csv, json or plot */
    struct cli_plot_options plot;
    bool verbatim; /* CSV does not escape formulas. */
    bool quiet;    /* A result without a series prints nothing. */

    struct bytes head;  /* The items of the open series before its first cell. */
    struct bytes shape; /* The names in `head` for which `rows` was set up. */
    bool settled;       /* `head` is complete, and `rows` fits it. */
    char table[NAME_SIZE_MAX + 1];
    struct columns rows; /* The rows that are not printed yet. */
    size_t rows_size;    /* Their approximate size. */
    /* The number of time and tag columns. The table counts as a tag. */
    uint32_t times, tags;
    struct slice tag_texts[COLUMNS_MAX]; /* Borrowed from `head`. */
    bool typed[COLUMNS_MAX];             /* A field has a value in `rows`, which fixes its type. */
    uint32_t cells;                      /* The cells of the last row, unless it is complete. */
    struct cli_print_run run;
    bool printed; /* A table has ended. */
};

/** Add any item other than a warning or an error. Errors: ERR_INVALID if it is out of place,
 * ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_sheet_take(struct cli_sheet *sheet, const struct statement_item *item);
/** Whether cli_sheet_take_block() can add rows of this block now. */
bool cli_sheet_fits(const struct cli_sheet *sheet, const struct statement_block *block);
/** Add its rows from `first` on, which costs less than their cells. Errors are as above. */
MUST_CHECK enum err cli_sheet_take_block(struct cli_sheet *sheet,
                                         const struct statement_block *block, uint32_t first);
void cli_sheet_fini(struct cli_sheet *sheet);

#endif
