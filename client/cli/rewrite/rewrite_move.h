/*
 * rewrite_move.h - gives the selected values other series or fields: copy, compare, delete.
 *
 * A shard is moved in passes. Each pass reads what the shard had when the pass began, and deletes
 * only what has been found at its target and is still unchanged (rewrite_delete.h). The next
 * pass gets the rows that have arrived or changed meanwhile. The rows that remain are all the
 * progress there is, so a pass can be repeated after any failure.
 *
 * INVARIANTS  A target is written only if it was found empty, or with the conversion of an earlier
 *             version of the same value, or with --replace. Otherwise the whole row stays, and is
 *             counted as refused.
 * Limits      After a few passes with changes in each, it sets `is_unsettled` and gives up.
 * Thread      The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_MOVE_H
#define CLIENT_CLI_REWRITE_REWRITE_MOVE_H

#include "client/cli/rewrite/rewrite_job.h"

/** Move the rows of all shards. Errors: ERR_SEQUENCE if another process has taken over; those of
 * reads, writes and deletes. */
MUST_CHECK enum err rewrite_move(struct rewrite_job *job);

/** Set `unmoved` for a move that has finished earlier. */
MUST_CHECK enum err rewrite_move_count(struct rewrite_job *job);

#endif
