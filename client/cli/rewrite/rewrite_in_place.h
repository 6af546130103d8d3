/*
 * rewrite_in_place.h - scales values where they are, each exactly once.
 *
 * A value does not show whether it has been converted, so each shard's cursor does. It is saved
 * before a page is written, and only that page can be in doubt after a crash:
 *
 *     converted  |  place ... end: written in part  |  not converted
 *
 * Reading up to the mark usually still returns the page's old values. If a segment has rows from
 * both sides of the mark, it may not. Rows are written in order, so the page is then divided at the
 * row that gives the cursor's digest. If no row does, the page is left, and counted as refused.
 *
 * INVARIANTS  No value is written before the cursor covers it. Saving that fails if another process
 *             has taken over, so only one of them gets beyond the recorded page.
 *             A value that has been overwritten since the rewrite began stays as it is.
 * Limits      A place has the IDs of one site, so it is useless after a restore or a recovery.
 * Thread      The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_IN_PLACE_H
#define CLIENT_CLI_REWRITE_REWRITE_IN_PLACE_H

#include "client/cli/rewrite/rewrite_job.h"

/** Convert the values from the job's progress on. Errors: ERR_SEQUENCE if another process has taken
 * over; ERR_NOT_FOUND if a mark is gone; those of reads and writes. */
MUST_CHECK enum err rewrite_in_place(struct rewrite_job *job);

#endif
