/*
 * cli_impact.h - says what a command means for uplinks, subscriptions and continuous queries.
 *
 *     millrace db: uplink "hq" has not sent about 1440 rows of "plant", ...
 *
 * The site makes the report, in response to EXPLAIN and the equivalent statement, so the CLI says
 * the same as InfluxQL. It goes to standard error. If the site cannot make one, a script needs
 * --yes, as for a loss.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_IMPACT_H
#define CLIENT_CLI_OUTPUT_CLI_IMPACT_H

#include <stdbool.h>

#include "client/cli/common/cli_select.h"
#include "client/millrace.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

/* By ascending severity. */
enum cli_impact {
    CLI_IMPACT_HARMLESS,
    CLI_IMPACT_UNKNOWN, /* The check has failed, so a loss is possible. */
    CLI_IMPACT_LOSS,    /* A reader that is not about to catch up loses rows. */
    CLI_IMPACT_REFUSED, /* The command must not go on. */
};

/** Append the FROM and WHERE clauses of a selection in the client's policy. Its conditions must
 * have been parsed. `conditions` has further ones in InfluxQL, or is empty. */
void cli_impact_put_rows(struct bytes *out, const struct millrace *m, const struct cli_select *rows,
                         struct slice conditions);
/** The DELETE of such a selection. The caller owns it. */
struct bytes cli_impact_delete_of(const struct millrace *m, const struct cli_select *rows);

/** Replace `items` with the site's report for a statement, which is given without EXPLAIN, as
 * statement_put_item() writes it. Errors: those of the statement and of the connection. */
MUST_CHECK enum err cli_impact_explain(struct millrace *m, const struct bytes *statement,
                                       struct bytes *items);

/** Print the report for a statement, which is given without EXPLAIN, and free the statement. Unless
 * `yes` is set, it waits up to the client's timeout for a shard that does not respond. */
enum cli_impact cli_impact_tell(const char *command, struct millrace *m, struct bytes *statement,
                                bool yes);

/** Print a line of the report, unless this process has printed it before. */
void cli_impact_say(const char *command, struct slice message);
/** Whether this process has printed such a line, which the statement repeats as a warning. */
bool cli_impact_was_told(struct slice message);

/** As cli_loss_confirm(), but a possible loss needs `yes` where there is no terminal. */
int cli_impact_confirm(const char *command, enum cli_impact impact, bool yes);

#endif
