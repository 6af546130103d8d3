/*
 * uplink_spans.h - how far an uplink has sent one shard; this is the content of its mark.
 *
 * With a single log index, live rows would have to wait until the backlog of an outage has been
 * sent. The timestamps are therefore partitioned into *spans*, each with a log index of its own.
 * The last span has the live rows, and the others are the backlog:
 *
 *     usually            [ all timestamps: since 9120                                       ]
 *     after an outage    [ before 14:00: since 9120, at pump, series 41 | later: since 871455 ]
 *
 * A value belongs to exactly one span, so an old version from the backlog can never overwrite a
 * correction that was sent as a live row.
 *
 * The invariant is that the target has every value of a span whose latest version has a log index
 * of at most `since`. During a pass, it also has the values up to `upto` that lie before the pass's
 * `place`. Lowering `since` or dropping a pass never breaks this, and only sends rows twice.
 *
 * A span may have a *repeat*, if the target has lost some of what it was sent. Its next pass then
 * ends where the span had been, and has only the tables concerned. So it overwrites few values that
 * the target has corrected.
 *
 * The mark's ranges hold `from_ns`, `since` and `upto`. Its state holds the rest. An empty state
 * means that all of those members are 0. Version 2 adds the last two lines.
 *
 *     u8 version, u8 flags (1: suspect, 2: refill, 4: history)
 *     u64 owner, u64 target, i64 verified, varint deleted; if flagged: u64 history
 *     with a refill: varint tombstone, varint shard, PLACE
 *     for each range: i64 sent; unless its upto is 0: i64 began, PLACE
 *     PLACE           string table, varint series, i64 time
 *     for each range: varint repeat's upto; unless that is 0: u64 tables, u8 fills
 *     u8 number of known tables (255: all), u32 for each; the journal (uplink_journal.h)
 *
 * Thread   Any. Nothing here does I/O.
 */
#ifndef CLIENT_UPLINK_UPLINK_SPANS_H
#define CLIENT_UPLINK_UPLINK_SPANS_H

#include "client/uplink/uplink_journal.h"
#include "storage/block/mark.h"
#include "storage/query/query.h"

enum { UPLINK_SPANS_VERSION = 2, UPLINK_SPANS_MAX = MARK_RANGES_MAX, UPLINK_KNOWN_MAX = 64 };

/** Where the next page of a pass begins. Tables are sent in the order of strcmp(). */
struct uplink_place {
    char table[NAME_SIZE_MAX + 1]; /* "" stands before the first table. */
    struct query_place at;         /* The series QUERY_PLACE_END stands after this table. */
};

struct uplink_repeat {
    /* Where the span had been, which is above its `since`. If it is 0, so are the other members. */
    uint64_t upto;
    uint64_t tables; /* As in the journal. The target has all others up to `upto`. */
    bool fills;      /* Only values that the target lacks are sent (uplink_fill.h). */
};

/** Timestamps whose rows the target may have lost. */
struct uplink_range {
    int64_t from_ns, to_ns; /* The end is exclusive. */
    uint64_t tables;        /* These two are as in a repeat. */
    bool fills;
};

/** Some tables, by the hashes of their names. A zeroed struct has none. */
struct uplink_tables {
    bool is_all;
    uint32_t count;
    uint32_t hashes[UPLINK_KNOWN_MAX];
};

struct uplink_span {
    /* Inclusive; INT64_MIN for the first span. A span ends where the next one begins. */
    int64_t from_ns;
    uint64_t since;
    int64_t sent_ns; /* The site's time when `since` was the newest log index; 0 if unknown. */
    /* The log index at which the open pass ends. If it is 0, no pass is open and the next two
     * members are unused. */
    uint64_t upto;
    int64_t began_ns; /* What sent_ns becomes when the pass ends. */
    struct uplink_place place;
    struct uplink_repeat repeat;
};

/** A gateway of release 0.6 followed each delete with a *refill*, which sent the matching rows
 * again. Later releases never begin one, but may find one in a mark. */
struct uplink_refill {
    uint64_t tombstone; /* The log index of the delete in this shard; 0 if no refill is open. */
    uint32_t shard;     /* The shard that is being read. Lower ones are complete. */
    struct uplink_place place;
};

struct uplink_spans {
    uint64_t owner;      /* Changes each time a sender takes the mark over. */
    uint64_t target;     /* A hash of where the rows were sent; 0 if nothing was sent yet. */
    bool suspect;        /* The target may lack rows, and has not been verified since. */
    int64_t verified_ns; /* When the last verification began, or the first row was sent. */
    /* The deletes up to this log index are done, even if the mark still lists them. */
    uint64_t deleted;
    /* The site's history (uplink_source.h) when the mark was saved; 0 if unknown. */
    uint64_t history;
    struct uplink_refill refill;
    /* If this is false, the state has version 1, and loses its repeats and the next two members. */
    bool has_journal;
    struct uplink_journal journal;
    struct uplink_tables known; /* The tables to which `suspect` does not apply. */
    uint32_t count;             /* At least 1. */
    struct uplink_span span[UPLINK_SPANS_MAX];
};

/** How far the rows are sent, by the site's clock. Both times are 0 if nothing is certain. */
struct uplink_progress {
    /* The earlier timestamps are sent, except for rows that the site got after this time. */
    int64_t watermark_ns;
    int64_t written_ns; /* All rows that the site had at this time are sent, even late ones. */
};

/** Set the state in which nothing was sent: one span, with `since` 0. */
void uplink_spans_init(struct uplink_spans *spans);

/** Decode a mark whose state is untrusted. Errors: ERR_VERSION if a later release wrote it;
 * ERR_INVALID. After an error, *spans is as uplink_spans_init() leaves it. */
MUST_CHECK enum err uplink_spans_read(struct uplink_spans *spans, const struct mark *mark);
/** Set the ranges and the state of a mark, which then borrows from `state`. Errors:
 * ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_spans_write(const struct uplink_spans *spans, struct mark *mark,
                                       struct bytes *state);

/** Return the exclusive end of a span, or INT64_MAX for the last one. */
static inline int64_t uplink_spans_end(const struct uplink_spans *spans, uint32_t at)
{
    return at + 1 < spans->count ? spans->span[at + 1].from_ns : INT64_MAX;
}

/** Return the log index up to which a span is sent, apart from its repeat. */
static inline uint64_t uplink_spans_reached(const struct uplink_span *span)
{
    return span->repeat.upto != 0 ? span->repeat.upto : span->since;
}

/** Split a span so that one begins at `time_ns`. Both halves inherit its progress. If there are too
 * many spans, the two in the backlog whose join repeats the fewest timestamps are joined first. */
void uplink_spans_split(struct uplink_spans *spans, int64_t time_ns);
/** Join a span with the next one. Rows that only one of them counts as sent will be sent again. */
void uplink_spans_join(struct uplink_spans *spans, uint32_t at);

/** Arrange for all rows in [from_ns, to_ns) to be sent again. If spans have to be joined to make
 * space, other rows may be sent again too. */
void uplink_spans_rewind(struct uplink_spans *spans, int64_t from_ns, int64_t to_ns);
/** Arrange for the rows of a range that were logged after `since` to be repeated. As above, that
 * may extend to other rows. */
void uplink_spans_repeat(struct uplink_spans *spans, struct uplink_range range, uint64_t since);
/** Read a mark, rewind it and write it back. Errors: those of the functions above. */
MUST_CHECK enum err uplink_spans_resend(struct mark *mark, int64_t from_ns, int64_t to_ns,
                                        struct bytes *state);

/** Describe the tables of an uplink's configuration, where a count of 0 means all. Those beyond
 * UPLINK_KNOWN_MAX are left out. */
struct uplink_tables uplink_spans_tables(const char *const *names, uint32_t count);
bool uplink_spans_has_table(const struct uplink_tables *tables, const char *name);

#endif
