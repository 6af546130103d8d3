/*
 * cli_rows.h - prints the raw rows of a scan or a change feed, in the formats of cli_row.h.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_ROWS_H
#define CLIENT_CLI_OUTPUT_CLI_ROWS_H

#include "client/cli/common/cli.h"
#include "client/cli/output/cli_row.h"

/** Scratch memory. A zeroed struct is valid. */
struct cli_rows {
    struct cli_row_field *fields; /* Owned: the fields of the part that is being printed. */
    struct cli_row_cell *cells;   /* Owned: the values of one row, in the order of `fields`. */
    size_t capacity;              /* Number of elements in `fields` and in `cells`. */
};

/** The `parse` of an option --format whose `ctx` is an enum cli_row_format. */
int cli_rows_parse_format(const struct cli_option *option, char *value);

void cli_rows_fini(struct cli_rows *rows);

/** Print all rows of a part. Returns and reports errors as cli_row_print() does. */
bool cli_rows_print(struct cli_rows *rows, struct cli_row_printer *printer, const char *database,
                    const char *table, const struct millrace_result *part);

#endif
