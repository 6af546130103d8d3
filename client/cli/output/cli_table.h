/*
 * cli_table.h - the tables of `status` and `db list`, which fit the terminal.
 *
 * On a terminal, columns are as wide as their cells. If that is too wide, some follow in a second
 * table, which repeats the first column; notes are wrapped. Anywhere else each row is one line, in
 * columns of fixed widths, since scripts read them.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_TABLE_H
#define CLIENT_CLI_OUTPUT_CLI_TABLE_H

#include <stdbool.h>
#include <stdio.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"

#define CLI_TABLE_RED    "\033[31m"
#define CLI_TABLE_YELLOW "\033[33m"

enum { CLI_TABLE_COLUMNS_MAX = 10 };

enum cli_table_flags {
    CLI_TABLE_APART = 1,  /* In output for scripts, two spaces precede the column instead of one. */
    CLI_TABLE_SECOND = 2, /* It moves to the second table, if there has to be one. */
};

struct cli_table_column {
    const char *title;
    /* The width in output for scripts, as in printf(). Unless it is positive, text is aligned
     * left. */
    int width;
    unsigned flags;
};

struct cli_table {
    const struct cli_table_column *columns; /* Borrowed. */
    size_t count;
    struct bytes rows, text; /* Owned. */
};

void cli_table_init(struct cli_table *table, const struct cli_table_column *columns, size_t count);
/** Begin a row. It may have fewer cells than there are columns. */
void cli_table_row(struct cli_table *table);
void cli_table_cell(struct cli_table *table, const char *format, ...) PRINTF_LIKE(2, 3);
/** Set the color of the last cell, if the output has colors. `escape` must be static. */
void cli_table_colour(struct cli_table *table, const char *escape);
/** Add to the lines below the row, after its last cell. */
void cli_table_note(struct cli_table *table, const char *format, ...) PRINTF_LIKE(2, 3);
/** Print the table to standard output, and free it. Returns false if memory was short. */
MUST_CHECK bool cli_table_print(struct cli_table *table);

/** Print whole lines to standard output. On a terminal, each is wrapped with its own
 * indentation. */
void cli_table_print_lines(const char *text);

#endif
