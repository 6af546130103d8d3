/*
 * remote.h - one InfluxQL request at a time, and the Arrow batches of its results.
 *
 * An SQL error unwinds the stack without returning, so everything of the library is held here, and
 * is released at the latest with the memory context that remote_new() was called in.
 *
 * No statement can change data, whatever the token permits.
 */
#ifndef CLIENT_POSTGRESQL_REMOTE_H
#define CLIENT_POSTGRESQL_REMOTE_H

#include "client/postgresql/pool.h"

struct remote {
    struct ArrowSchema schema; /* Valid from remote_start() until remote_stop(). */
    struct ArrowArray batch;   /* Valid from remote_next() until the next call. */
    bool reports_warnings;     /* The caller sets it to get the node's warnings as SQL warnings. */
    uint32 level;              /* The site's feature level, as of the last statement. */
    const char *policy; /* The caller sets it to read this retention policy of the database. */

    /* The other members are private. */
    Oid server, user;
    struct millrace *client; /* NULL once all results have been read completely. */
    struct millrace_cursor *cursor;
    int results_left;               /* Those after the current one. */
    struct ArrowArrayStream stream; /* It is released at the end of its result. */
    struct ArrowArray ahead;        /* The batch after `batch`, if it has been read. */
    MemoryContextCallback cleanup;
};

/** Prepare to run statements with a role's user mapping. It does not connect yet. */
struct remote *remote_new(Oid server, Oid user);

/** End the previous statement and start one. Both texts are in the database's encoding. `params`
 * is a JSON object, or NULL. */
void remote_start(struct remote *remote, const char *statement, const char *params);

/** The same for a text with `count` statements. The first result becomes the current one. */
void remote_start_several(struct remote *remote, const char *text, const char *params, int count);

/** Go on to the next result, after remote_next() has reached the end of the current one. */
void remote_next_result(struct remote *remote);

/** Read the next batch, which has at least one row. Returns false at the end. */
bool remote_next(struct remote *remote);

/** Cancel the statement if it still runs, and free its result. It never raises an error. */
void remote_stop(struct remote *remote);

#endif
