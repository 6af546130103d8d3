/*
 * rewrite_readers.h - who else depends on the selected rows, and what a rewrite means for them:
 * continuous queries, uplinks, subscriptions, rules, and the other policies of the database.
 *
 * The site names the readers, in its report on a delete of the same selection. Rules and continuous
 * queries are then searched for the changed names as words, so a line about one may be needless.
 * All output goes to standard error.
 *
 * Thread   The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_READERS_H
#define CLIENT_CLI_REWRITE_REWRITE_READERS_H

#include "client/cli/output/cli_centers.h"
#include "client/cli/rewrite/rewrite_job.h"

/** A zeroed struct is empty and valid. */
struct rewrite_readers {
    struct cli_centers centers;
    struct bytes queries; /* The response to SHOW CONTINUOUS QUERIES, if one reads the rows. */
    bool has_rollups, has_uplinks;
    int64_t width_ns; /* The widest window of those queries that the policy can fill. */
};

/** Query the site. Errors: ERR_INVALID if it refuses the selection; ERR_UNAVAILABLE if a shard has
 * not responded; those of a statement. */
MUST_CHECK enum err rewrite_readers_fetch(struct rewrite_readers *readers, struct rewrite_job *job);
void rewrite_readers_fini(struct rewrite_readers *readers);

/** Print a line for each of them. `oldest_ns` is the time of the first row that will change. */
MUST_CHECK enum err rewrite_readers_tell(const struct rewrite_readers *readers,
                                         struct rewrite_job *job, int64_t oldest_ns);

/** Print the commands for the rows that only centers have. */
void rewrite_readers_tell_centers(const struct rewrite_readers *readers,
                                  const struct rewrite_job *job);

#endif
