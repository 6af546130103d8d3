/*
 * cli_centers.h - prints the commands that finish a delete or a rewrite at the centers of uplinks.
 *
 *     millrace delete: to finish, run at the center of uplink "hq": millrace query "DELETE ..."
 *
 * The site says what each center keeps (client/common/protocol/explain.h). An uplink whose rows
 * cannot be selected at its center gets no command, and cli_impact_tell() says why. All output goes
 * to standard error.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_CENTERS_H
#define CLIENT_CLI_OUTPUT_CLI_CENTERS_H

#include "client/cli/common/cli_select.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

/** A zeroed struct is empty and valid. */
struct cli_centers {
    struct bytes items; /* The site's report, as statement_put_item() writes it. */
};

void cli_centers_fini(struct cli_centers *centers);

/** Fetch what the centers keep of a selection. Errors: those of cli_impact_explain(). */
MUST_CHECK enum err cli_centers_fetch(struct millrace *m, const struct cli_select *rows,
                                      struct cli_centers *centers);

/** Whether an uplink that sends the fetched selection ignores deletes. */
bool cli_centers_ignoring(const struct cli_centers *centers);

/** Print the commands for a statement that removes rows, and free the statement. A command that was
 * printed before is left out. A delete may have run already. A failure is only reported. */
void cli_centers_tell(const char *command, struct millrace *m, struct bytes *statement);

/** An option of `millrace rewrite` without its dashes, and its value as the user has typed it. */
struct cli_centers_change {
    const char *option, *value;
};

/**
 * Print the rewrite of the rows that only a center has, for each center that may have some.
 *
 * covered_ns   The site's rewrite converts all rows from this time on, and none before. With
 *              INT64_MIN, that is the site's cutoff at the time of the fetch. Without `only_moves`,
 *              the site must have had all of the center's rows from then on.
 * only_moves   Each value that changes gets another table, tag or field, so a repeat converts none
 *              twice. An uplink that ignores deletes then gets the rewrite of all times.
 */
void cli_centers_tell_rewrite(const struct cli_centers *centers, const struct cli_select *rows,
                              int64_t covered_ns, const struct cli_centers_change *changes,
                              size_t count, bool only_moves);

#endif
