/*
 * cli_filter.h - the option --if of delete and rewrite: comparisons of fields, such as v>1000.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_DATA_CLI_FILTER_H
#define CLIENT_CLI_DATA_CLI_FILTER_H

#include "storage/base/bytes.h"

/** Conditions that must all hold. A zeroed struct is empty and valid. */
struct cli_filter {
    struct bytes text;  /* In InfluxQL, joined by AND. Each name has the cast ::field. */
    struct bytes steps; /* The same for a query (row_filter.h). */
};

void cli_filter_fini(struct cli_filter *filter);

/** Add the condition of one --if option. Returns an exit code, and prints what is wrong. */
int cli_filter_add(struct cli_filter *filter, const char *command, const char *condition);

#endif
