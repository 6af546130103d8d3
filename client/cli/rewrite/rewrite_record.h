/*
 * rewrite_record.h - what a site remembers of rewrites: the unfinished one, and the earlier ones.
 *
 * Both are documents of the meta group (node/site/config/config_rewrites.h), so a rewrite can be
 * finished from any machine. Each save names the version that it replaces. A process that takes
 * over thus makes the next save of the earlier one fail.
 *
 *     entry      string storage | string table | string options | string conditions
 *                | string scales | i64 from | i64 to | i64 time | u8 is abandoned
 *     progress   u8 version | entry | u64 ID | u64 owner | u64 site | u8 stage | i64 newest
 *                | u64 values | u64 refused
 *     history    u8 version | for each, oldest first: entry
 *     cursor     u8 version | u64 ID | u64 owner | place | place | u64 digest | i64 newest
 *                | u64 values | u64 refused
 *     place      u32 series | i64 time
 *
 * A change of a document waits until the nodes have saved their metadata. What changes with each
 * page, the *cursor*, is therefore in the state of the rewrite's mark in each shard.
 *
 * Limits   A site has one unfinished rewrite. The oldest entries leave a history that has reached
 *          REWRITE_HISTORY_SIZE_MAX, those of moves first, since repeating a move does no harm.
 * Thread   The one that uses the client.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_RECORD_H
#define CLIENT_CLI_REWRITE_REWRITE_RECORD_H

#include "client/common/protocol/config_wire.h"
#include "client/millrace.h"
#include "storage/query/query.h"

#define REWRITE_TAKEN_OVER "another millrace rewrite has taken over"

enum {
    REWRITE_RECORD_VERSION = 1,
    REWRITE_TEXT_MAX = 8 * 1024,
    REWRITE_HISTORY_SIZE_MAX = 128 * 1024,
};

/** One rewrite. All slices are borrowed, and none has over REWRITE_TEXT_MAX bytes. */
struct rewrite_entry {
    struct slice storage, table;
    struct slice options;    /* From rewrite_request_put(). With the above, they identify it. */
    struct slice conditions; /* For each: string tag, u8 is negated, string value. */
    struct slice scales;     /* For each field that is scaled in place: string field, u64 factor. */
    int64_t from_ns, to_ns;  /* The range of times that it covers; `to_ns` is exclusive. */
    int64_t time_ns;         /* When it began. Relative times in its options refer to this. */
    bool is_abandoned;
};

/* These numbers are stored. */
enum rewrite_stage {
    REWRITE_BEGUN,     /* Marks may be missing. A move stays at this stage. */
    REWRITE_MARKED,    /* Each shard has had a mark, so values may have been converted. */
    REWRITE_CONVERTED, /* All shards are done, and their marks are being removed. */
};

struct rewrite_progress {
    struct rewrite_entry entry;
    uint64_t id;       /* A random number that identifies the rewrite. */
    uint64_t owner;    /* A random number of the process that has saved this. */
    uint64_t site;     /* It changes if the site is restored or recovered. */
    uint8_t stage;     /* enum rewrite_stage */
    int64_t newest_ns; /* At the last stage, the maximum of the cursors. */
    uint64_t values;   /* At the last stage, the sum of the cursors. */
    uint64_t refused;  /* Likewise. */
};

struct rewrite_cursor {
    uint64_t id, owner; /* As in the progress. */

    /* The remaining members are for a rewrite in place. The rows before `place` are converted, and
     * those from `end` on are not. The page between them may have been written in part. */
    struct query_place place, end;
    uint64_t digest;   /* Of the values that the page has once it is converted. */
    int64_t newest_ns; /* The latest timestamp before `end`; INT64_MIN if there is none. */
    uint64_t values;   /* How many values there are before `end`. */
    uint64_t refused;  /* How many of those before `place` it could not convert. */
};

/** The site's records. A zeroed struct is empty and valid. */
struct rewrite_records {
    bool has_progress;
    struct rewrite_progress progress; /* It borrows from `listing`. */
    struct reader history;            /* For rewrite_record_next(). It borrows likewise. */
    uint64_t progress_version, history_version;
    struct config_listing listing; /* Owned. */
};

/* ---- The format ---------------------------------------------------------------------------- */

void rewrite_record_put_progress(const struct rewrite_progress *progress, struct bytes *out);
/** Decode untrusted bytes, which the result borrows. ERR_VERSION, ERR_CORRUPT. */
MUST_CHECK enum err rewrite_record_get_progress(struct slice bytes,
                                                struct rewrite_progress *ret_progress);

void rewrite_record_put_cursor(const struct rewrite_cursor *cursor, struct bytes *out);
/** Decode untrusted bytes. Returns false if they are no cursor of this release. */
bool rewrite_record_get_cursor(struct slice bytes, struct rewrite_cursor *ret_cursor);

/** Write a history that has the entries of `history`, and then `entry` unless it is NULL. */
void rewrite_record_put_history(struct reader history, const struct rewrite_entry *entry,
                                struct bytes *out);
/** Check untrusted bytes, which the result borrows. ERR_VERSION, ERR_CORRUPT. */
MUST_CHECK enum err rewrite_record_get_history(struct slice bytes, struct reader *ret_history);
/** Read the next entry of a history. Returns false after the last one. */
bool rewrite_record_next(struct reader *history, struct rewrite_entry *ret_entry);

/** Whether two entries are of the same command. */
bool rewrite_record_is_same(const struct rewrite_entry *a, const struct rewrite_entry *b);
/** Whether two entries may both scale one value in place, by the same factor. */
bool rewrite_record_overlaps(const struct rewrite_entry *a, const struct rewrite_entry *b);

/* ---- At the site --------------------------------------------------------------------------- */

/** Read the records into a zeroed struct. Errors: those above, and those of the site. */
MUST_CHECK enum err rewrite_record_load(struct millrace *m, struct rewrite_records *records);
void rewrite_record_fini(struct rewrite_records *records);

/** List the stored rule files that have both words, without their bodies. On success, the caller
 * frees `ret_listing->documents`. */
MUST_CHECK enum err rewrite_record_find_rules(struct millrace *m, const char *table,
                                              const char *name, struct config_listing *ret_listing);

/** Store the progress. Unless `event` is NULL, the audit trail gets it with the options. Errors:
 * ERR_SEQUENCE if another process has saved since the last load or save; those of the site. */
MUST_CHECK enum err rewrite_record_save(struct millrace *m, struct rewrite_records *records,
                                        const struct rewrite_progress *progress, const char *event);

/** Remove the progress, and add the entry to the history if `remembers` is set. The rest is as for
 * rewrite_record_save(). */
MUST_CHECK enum err rewrite_record_end(struct millrace *m, struct rewrite_records *records,
                                       const struct rewrite_entry *entry, bool remembers,
                                       const char *event);

#endif
