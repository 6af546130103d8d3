/*
 * cli_refusals.h - counts the rows that a site has refused to store, by reason.
 *
 * Thread    The client library's thread reports to it, and the main thread reads it.
 */
#ifndef CLIENT_CLI_DATA_CLI_REFUSALS_H
#define CLIENT_CLI_DATA_CLI_REFUSALS_H

#include <stdbool.h>

#include "client/millrace.h"

struct cli_refusals;

/** Returns NULL if memory is short. */
struct cli_refusals *cli_refusals_new(void);
void cli_refusals_free(struct cli_refusals *refusals);

/** For millrace_options.on_ack, with the structure as its context. */
void cli_refusals_on_ack(void *ctx, const struct millrace_ack *ack);

/** Whether an error did not concern just one row, so that all others would fail too. */
bool cli_refusals_are_hopeless(struct cli_refusals *refusals);

/** Print the reasons. Returns the exit code, which is `code` unless that is CLI_OK. */
int cli_refusals_print(struct cli_refusals *refusals, const char *command, int code);

#endif
