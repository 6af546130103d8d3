/*
 * gateway_feed.h - what the writer knows of the rows of one source: whether they are stored, and
 * what was lost. It is for gateway_writer.c and gateway_retry.c alone.
 *
 * Thread   Any, under the writer's mutex. `now_ms` is clk_coarse_ms(), and never 0.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_FEED_H
#define CLIENT_GATEWAY_GATEWAY_FEED_H

#include "client/common/protocol/flow.h"
#include "storage/base/err.h"

struct row_list {
    struct row *first, *last;
};

struct gateway_feed {
    struct gateway_feed *next; /* Among all feeds. */
    enum flow_kind kind;
    char database[NAME_SIZE_MAX + 1], name[FLOW_NAME_MAX + 1], part[FLOW_NAME_MAX + 1];

    /* Only the writer uses these. */
    struct gateway_writer *writer;
    struct destination *destination; /* NULL until it is needed. */
    struct gateway_feed *neighbor;   /* The next in the ring of that destination's feeds. */
    struct row_list queue;
    size_t bytes;         /* The size of its rows in the queue and in flight. */
    bool is_suspect;      /* One of its last rows had a whole batch rejected. */
    bool is_limited;      /* It was a suspect when this round began. */
    uint64_t put_count;   /* The rows that were ever queued. */
    uint64_t retry_mark;  /* `put_count` at the last retry. The rows from there on are in order. */
    uint64_t passed_mark; /* No row with a lower number waits. */

    /* The writer keeps these up to date. */
    bool has_stored;  /* A value was stored since its source last had no success to report. */
    uint64_t waiting; /* Its kept rows in the queue and in flight. */
    uint64_t owed_ms; /* Since when it has had values, of which none was stored; or 0. */
    uint64_t trouble_ms, last_trouble_ms; /* Its first and last failed round in a row, or 0. */
    char trouble[ERR_DETAIL_MAX];

    bool is_reported; /* It is in the report that is being made. */
    bool has_proof;   /* Its record there proves progress. */
    uint64_t lost, loss_ms;
    char loss[FLOW_TEXT_MAX + 1];
};

/** Find a feed in a list, or else add it. Returns NULL if memory is short. */
struct gateway_feed *gateway_feed_get(struct gateway_feed **list, enum flow_kind kind,
                                      struct slice database, const char *name, const char *part);
void gateway_feed_free_all(struct gateway_feed *list);

/** Count losses. The last one is described by `what`, followed by `why`. */
void gateway_feed_lose(struct gateway_feed *feed, uint64_t count, const char *what, const char *why,
                       uint64_t now_ms);

/** See gateway_writer_complete() and gateway_writer_orphans(). */
void gateway_feed_complete(struct gateway_feed *list, struct flow *flow, uint64_t now_ms);
void gateway_feed_orphans(struct gateway_feed *list, uint64_t now_ms, flow_fn take, void *ctx);

#endif
