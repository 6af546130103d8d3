/*
 * cli_rows.h - prints the raw rows of a scan or a change feed, in the formats of cli_row.h.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_ROWS_H
#define CLIENT_CLI_OUTPUT_CLI_ROWS_H

#include "client/cli/common/cli.h"
#include "client/cli/output/cli_row.h"
#include "storage/query/columns_cells.h"

/** Scratch memory. A zeroed struct is valid. */
struct cli_rows {
    /* The tags and the fields of the part that is being printed. */
    const struct column *tags[COLUMNS_MAX], *columns[COLUMNS_MAX];
    uint32_t tag_count;
    struct cli_row_field fields[COLUMNS_MAX];
    struct columns_cells present;
    struct cli_row_cell cells[COLUMNS_MAX]; /* The values of one row. */
};

/** The `parse` of an option --format whose `ctx` is an enum cli_row_format. */
int cli_rows_parse_format(const struct cli_option *option, char *value);

void cli_rows_fini(struct cli_rows *rows);

/** Give a stream a large buffer, before its first use. There is one for each process. */
void cli_rows_buffer(FILE *out);

/** Print all rows of a part. Returns and reports errors as cli_row_print() does. */
bool cli_rows_print(struct cli_rows *rows, struct cli_row_printer *printer, const char *database,
                    const char *table, const struct millrace_result *part);

#endif
