/*
 * rewrite_in_place.h - scales values where they are, each exactly once.
 *
 * A value does not show whether it has been converted, so the site's record does. Before a page is
 * written, the record gets the page's place, and a hash of each value that is about to change:
 *
 *     converted  |  place ... end: only values with a recorded hash  |  not converted
 *
 * INVARIANTS  No value is written before that record is committed. The commit fails if another
 *             process has taken over, so only one of them gets beyond the recorded page.
 *             A value that has been overwritten since the rewrite began stays as it is.
 * Limits      A place has the IDs of one site, so it is useless after a restore or a recovery.
 * Thread      The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_IN_PLACE_H
#define CLIENT_CLI_REWRITE_REWRITE_IN_PLACE_H

#include "client/cli/rewrite/rewrite_job.h"

/** Convert the values from the job's progress on. Errors: ERR_SEQUENCE if another process has taken
 * over; those of reads and writes. */
MUST_CHECK enum err rewrite_in_place(struct rewrite_job *job);

#endif
