/*
 * cli_influxql.h - `millrace query 'SELECT ...'` and `--promql`: prints the response of a text
 * query as it arrives (client/lib/arrow/cursor.h).
 */
#ifndef CLIENT_CLI_DATA_CLI_INFLUXQL_H
#define CLIENT_CLI_DATA_CLI_INFLUXQL_H

#include "client/cli/output/cli_sheet.h"

/** Run statements and print their results. Of `options`, only the consistency and the timeout,
 * which applies to each part, are used. Returns an exit code. */
int cli_influxql(struct millrace *m, const char *text, const struct millrace_query *options,
                 struct cli_sheet *sheet);

/** The same for PromQL, from options->from_ns to to_ns in steps of every_ns. */
int cli_influxql_promql(struct millrace *m, const char *text, const struct millrace_query *options,
                        struct cli_sheet *sheet);

/** Run a statement that returns no rows, for another command. It may take up to an hour. */
int cli_influxql_change(const char *command, struct millrace *m, const char *text);

/* ---- For commands that use statements themselves ------------------------------------------- */

enum { CLI_INFLUXQL_NAME_SIZE = 2 * NAME_SIZE_MAX + 3 };

struct cli_influxql_name {
    char text[CLI_INFLUXQL_NAME_SIZE];
};

/** Quote a name of at most NAME_SIZE_MAX bytes as an identifier. */
struct cli_influxql_name cli_influxql_name(const char *name);

/** Run statements and append all items of their response, which must be small, to `items`.
 * `options` may be NULL. Errors: that of the first statement that fails. */
MUST_CHECK enum err cli_influxql_fetch(struct millrace *m, const char *text,
                                       const struct millrace_query *options, struct bytes *items);

/** Read the next `count` cells from such items. Returns false if there are no more. */
bool cli_influxql_row(struct reader *items, struct statement_item *cells, size_t count);

/** Run statements, print only their warnings, and ignore any error. */
void cli_influxql_warnings(const char *command, struct millrace *m, const char *text,
                           const struct millrace_query *options);

/** Evaluate PromQL at the options' `to_ns`, and print only the warnings, each
 * after `prefix`. */
MUST_CHECK enum err cli_influxql_promql_warnings(const char *command, const char *prefix,
                                                 struct millrace *m, const char *text,
                                                 const struct millrace_query *options);

#endif
