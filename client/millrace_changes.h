/*
 * millrace_changes.h - subscribe to the rows of a database, and resume after a restart.
 *
 *     struct millrace_feed_options options = {.size = sizeof options, .name = "billing"};
 *     struct millrace_feed *feed;
 *
 *     millrace_changes_open(m, &options, &feed);
 *     for (;;) {
 *         code = millrace_changes(feed, on_rows, ctx);     MILLRACE_END: up to date, so sleep
 *         ... make the rows durable, then:
 *         millrace_changes_commit(feed);
 *     }
 *
 * AT LEAST ONCE  Every value that is acknowledged after the feed's position is delivered in its
 *                last version, unless a delete or retention removes it first. A value may be
 *                delivered again. Once the feed has caught up, the last delivery is current.
 * STATE          A feed delivers values, not events. Overwrites may collapse, a row may lack the
 *                fields that did not change, and deletes are not delivered.
 * ORDER          Within a part, rows are ordered by series and time. There is no other order.
 * POSITIONS      A named position is stored in the site. It never expires, and does not hold back
 *                writes or retention. A database has up to 12. Reading, saving and dropping them
 *                all require the reader role for the database.
 * ERRORS         millrace_last_error() of the client explains them.
 * THREADS        Use a feed on the thread that uses its client. The client must outlive the feed.
 *                Callbacks may use the client, but not the feed.
 */
#ifndef CLIENT_MILLRACE_CHANGES_H
#define CLIENT_MILLRACE_CHANGES_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

struct millrace_feed;

/** Options of a feed. Set `size`; any other member that is zero has its default. Strings are
 * copied. */
struct millrace_feed_options {
    size_t size; /* sizeof(struct millrace_feed_options): later versions have more members. */
    /* The name of the position to resume from, of up to 255 bytes. The position is created if it
     * does not exist. If NULL, the position is kept only in this feed. */
    const char *name;
    const char *table;                      /* The table to read, or NULL for all tables. */
    const struct millrace_condition *where; /* A series must meet all of these conditions. */
    size_t where_count;
    uint32_t from_now;   /* If 1, a new position skips the rows that are already stored. */
    uint32_t timeout_ms; /* The timeout of each request for rows, by default 30 s. */
};

/**
 * Open a feed of the client's database. The feed stays with the retention policy that the database
 * name refers to now.
 *
 * Errors  MILLRACE_INVALID: also if the position was created for another table or other conditions;
 *         MILLRACE_LIMIT: too many positions
 */
MILLRACE_API enum millrace_code millrace_changes_open(struct millrace *m,
                                                      const struct millrace_feed_options *options,
                                                      struct millrace_feed **ret_feed);
/** Free the feed without committing its position. `feed` may be NULL. */
MILLRACE_API void millrace_changes_close(struct millrace_feed *feed);

/** Tells a subscriber whether a named feed may have missed rows. The feed owns this structure, and
 * later versions have more members. */
struct millrace_feed_state {
    /* 1 if millrace_changes_open() created the position. If the name was in use before, then the
     * position or its database was dropped, or the site was restored to an earlier time. */
    uint32_t is_new;
    /* 1 if rows were removed before the position had passed them. Each commit updates it. */
    uint32_t lost;
    /* An estimate of how many stored values of the selected tables the new position skipped because
     * of `from_now`. It is 0 if there were none. */
    uint64_t skipped_values;
    /* A restore or a recovery changes this number. Both take the position back with the rows, so a
     * subscriber that saved another number may hold rows that the site no longer has. */
    uint32_t generation;
    /* How often the client has lost all of its connections since the feed was opened. The site may
     * have been rolled back meanwhile, so a named feed has then returned to its saved position. A
     * feed without a name continues, and has missed rows if the site was indeed rolled back. */
    uint32_t interruptions;
    /* It grows whenever the position is saved. If a subscriber has stored a higher number after a
     * commit, then the site's disks were rolled back, which does not change the generation. */
    uint64_t version;
};

/** Return the feed's state, which is valid until the feed is closed. A subscriber that expects to
 * resume should check it after opening the feed. */
MILLRACE_API const struct millrace_feed_state *
millrace_changes_state(const struct millrace_feed *feed);

/** Receives rows of one table, which are borrowed for the duration of the call. It returns 0 to
 * accept them, and anything else to reject them. */
typedef int (*millrace_changes_cb)(void *ctx, const char *table,
                                   const struct millrace_result *part);

/**
 * Deliver the next rows, a few MiB from each shard at most, and advance the feed past them. It does
 * not wait for new rows.
 *
 * Returns  MILLRACE_END: the feed has caught up; rows may have been delivered. MILLRACE_OK: call it
 *          again for more.
 * Errors   The feed stays valid, and the next call repeats what was not accepted.
 *          MILLRACE_CANCELED: on_rows rejected a part. MILLRACE_SEQUENCE: the site was restored,
 *          recovered, rolled back or replaced, so close the feed and open it again.
 */
MILLRACE_API enum millrace_code millrace_changes(struct millrace_feed *feed,
                                                 millrace_changes_cb on_rows, void *ctx);

/**
 * Save the feed's position under its name. Only shards whose position has advanced are written to.
 * If the client has lost all of its connections since the last commit, the feed returns to the
 * saved position instead, and delivers the rows after it again.
 *
 * Errors  Some shards may have saved it, and a retry is safe. MILLRACE_INVALID: the feed has no
 *         name. MILLRACE_SEQUENCE: another feed has saved this position, or it was dropped, or the
 *         site was recovered; close the feed and open it again.
 */
MILLRACE_API enum millrace_code millrace_changes_commit(struct millrace_feed *feed);

struct millrace_position {
    const char *name;
    uint64_t backlog_rows; /* An estimate of the rows after the position, in all tables. */
    uint64_t lag_ms;       /* How long those rows have been waiting. */
    uint32_t lost;         /* 1 if retention removed rows before they were committed. */
};

/** List the named positions of the client's database, sorted by name. The array and the names are
 * one allocation, which the caller must pass to millrace_free(). */
MILLRACE_API enum millrace_code millrace_changes_list(struct millrace *m,
                                                      struct millrace_position **ret_positions,
                                                      size_t *ret_count);
/**
 * Remove a named position.
 *
 * Errors  MILLRACE_NOT_FOUND: it does not exist. MILLRACE_DENIED: it belongs to another client, and
 *         this client is not an admin. A commit fails in the same way.
 */
MILLRACE_API enum millrace_code millrace_changes_drop(struct millrace *m, const char *name);

#ifdef __cplusplus
}
#endif

#endif
