/*
 * block_due.h - when the rows in a builder leave as a block.
 *
 * A commit costs about the same for one row as for a thousand, so rows wait while more are
 * expected. One function decides that. README.md explains it, and has an example.
 *
 * Times    Milliseconds of worker_now_ms().
 * Thread   Any. Nothing here fails, allocates, keeps state or reads a clock.
 */
#ifndef NODE_WRITE_INGEST_BLOCK_DUE_H
#define NODE_WRITE_INGEST_BLOCK_DUE_H

#include <stdbool.h>

#include "storage/base/integers.h"

enum {
    BLOCK_DUE_POINTS_SMALL = 2048, /* A block below both is small. */
    BLOCK_DUE_BYTES_SMALL = 512 * 1024,
    BLOCK_DUE_BODY_MS = 100,
    BLOCK_DUE_PATIENCE_MS_MIN = 2, /* A write has this much patience, or none. */
    BLOCK_DUE_WAVE_MS = 20,        /* How long a slow shard or writer can delay small blocks. */
    BLOCK_DUE_WINDOW_MIN = 8192,   /* From so many points on, a worker's load is pipelined. */
    BLOCK_DUE_WINDOW_MAX = 32768,
    BLOCK_DUE_REFILL_MS = 5, /* How long rows wait for half of such a window. */
    /* Fewer points in all are a lone write, and more in one share are a batch of a client. */
    BLOCK_DUE_SHARE_POINTS = 256,
};

/** The rows that one worker has for one shard. */
struct block_pending {
    uint64_t points, bytes;
    uint32_t rows;
    uint32_t patience_ms; /* The least among their writes (writers.h). */
    uint64_t since_ms;    /* When the first row came. */
    uint64_t deadline_ms; /* When the patience of one of the writes ends. */
    bool awaits_bodies;   /* All their requests are still being received. */
    bool follows_block;   /* An earlier block of the shard is in flight. */
    bool goes_to_owner;   /* Another worker commits them if they are few. */
};
#define BLOCK_PENDING_NONE   \
    ((struct block_pending){ \
        .patience_ms = UINT32_MAX, .since_ms = UINT64_MAX, .deadline_ms = UINT64_MAX})

/** The writes that the worker expects. */
struct block_expected {
    bool has_prompt;        /* It has recently had prompt writers. */
    uint64_t flight_end_ms; /* Until when to wait for the last wave; 0: it is acknowledged. */
    uint64_t prompt_end_ms; /* Until when to wait for its prompt writers; 0: they are back. */
    uint32_t patient_per_s; /* The node's rate of writes that have patience. */
    uint64_t refill_end_ms; /* Until when to wait for pipelined writers; 0: not at all. */
    bool is_refilled;       /* They have sent half of their window. */
};

/** The rows that one worker has for all shards. */
struct block_load {
    uint64_t points, shares; /* Of those that are pending. */
    uint64_t since_ms;       /* When the first of them came. */
    uint64_t in_flight;      /* Points that were sent, and have no response. */
};

struct block_limits {
    uint32_t paced_ms;       /* The write budget's interval; 0: commits are not paced. */
    uint64_t released_ms;    /* The last release of its schedule. */
    uint64_t bulk_ms;        /* When rows of a bulk request last came. */
    uint64_t wall_offset_ms; /* Added to a time, it gives the time of day. */
    bool is_stopping;
};

/** Set what is expected of pipelined writers, once in each turn. `*window` estimates how many
 * points they send before they wait for responses. The caller keeps it, and begins with 0. */
void block_due_follow_window(const struct block_load *load, uint64_t now_ms, uint64_t *window,
                             struct block_expected *expected);

/** When the rows leave, unless something changes. UINT64_MAX: not before the next response. */
uint64_t block_due_ms(const struct block_pending *pending, const struct block_expected *expected,
                      const struct block_limits *limits);

/** Whether another write is expected while one with this patience waits. */
static inline bool block_due_may_wait(uint32_t patience_ms, uint32_t patient_per_s)
{
    return (uint64_t)patience_ms * patient_per_s > 1000;
}

static inline bool block_due_is_small(const struct block_pending *pending)
{
    return pending->points < BLOCK_DUE_POINTS_SMALL && pending->bytes < BLOCK_DUE_BYTES_SMALL;
}

/** Add the times of a write or a batch. */
static inline void block_due_add(struct block_pending *pending, uint64_t since_ms,
                                 uint64_t deadline_ms, uint32_t patience_ms)
{
    pending->since_ms = min_u64(pending->since_ms, since_ms);
    pending->deadline_ms = min_u64(pending->deadline_ms, deadline_ms);
    pending->patience_ms = min_u32(pending->patience_ms, patience_ms);
}

#endif
