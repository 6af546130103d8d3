/*
 * block_sender.h - rows of one worker for one shard: collected, cut into blocks, sent until
 * answered.
 *
 *    rows -> builder --cut--> block --exactly-once sender--> router_write() -> leader of the shard
 *               ^                       (client/common/protocol/sender.h)
 *               '-- when block_due.h says so; at most 64 Ki rows or BLOCK_SENDER_CUT_BYTES
 *
 * GATHERING      Small blocks of each worker would multiply the commits. So a worker passes such
 *                rows as a *batch* to the worker that owns the shard, which copies them into its
 *                builder. Large blocks, and rows of series without an id, are sent directly. A
 *                sender never has both in flight, so its rows stay in order.
 * SHARES         Rows of several requests share a block. Each request is told once what became of
 *                its share: when the block is answered, refused for good, or given up.
 * GIVEN UP       TIME_LIMIT_REQUEST_MS after the node has read a block's oldest row, its requests
 *                are told that their rows may or may not be stored. Its deadline has passed by
 *                then, so it cannot be stored later (client/common/protocol/write_deadline.h).
 * OVERLOAD       The size of blocks and the bytes in flight follow the shard's responses. What it
 *                cannot take in time is failed early, or refused at once (throughput.h).
 * SERIES LIMIT   Rows of series that the shard has no room for are taken out of their block and
 *                reported one by one. The rest is sent again
 *                (client/common/protocol/series_limit.h).
 * FORGOTTEN      If the shard has forgotten series of a block, the block is sent again with their
 *                keys (client/common/protocol/forgotten_ids.h). Each worker with rows in it is
 *                asked for them in turn. The block counts as in flight meanwhile.
 * CONVERTED      A block with converted values declares no field. If it meets a drop, its requests
 *                retry (client/common/protocol/converted_values.h).
 * FULL DISK      ERR_DISK_FULL is passed on at once, except for a block of which a copy may still
 *                be stored. Rows are refused with it until a block has got through.
 * FENCE          A fenced sender never opens an epoch. Where it would have to, because the shard
 *                has seen a later one, its rows end with ERR_SEQUENCE.
 * Thread         The worker's. A batch belongs to the gathering worker until that returns it.
 */
#ifndef NODE_WRITE_INGEST_BLOCK_SENDER_H
#define NODE_WRITE_INGEST_BLOCK_SENDER_H

#include "client/common/protocol/forgotten_ids.h"
#include "client/common/protocol/sender.h"
#include "node/cluster/routing/router.h"
#include "node/worker/throughput.h"
#include "node/write/ingest/block_due.h"
#include "node/write/ingest/evicted_keys.h"
#include "storage/block/block_builder.h"

struct ingest_request;
struct block_sender;

enum {
    BLOCK_SENDER_WINDOW = 4, /* Limit for the blocks in flight. */
    BLOCK_SENDER_CUT_BYTES = 4 * 1024 * 1024,
};

/** The rows that one request has in a block. */
struct block_share {
    struct ingest_request *request;
    uint32_t shard;
    uint32_t rows;  /* Rejected rows no longer count. */
    uint32_t first; /* The number of the first one, as block_sender_row() got it. */
};

/** Called when a share is settled: its rows are stored if `answer->code` is ERR_OK. */
typedef void (*block_settled_cb)(const struct block_share *share, const struct answer *answer);
/** Called when the leader has given ids to series of a block. `cache_tags` are those that
 * block_sender_series() was given. */
typedef void (*block_ids_cb)(void *ctx, uint32_t shard, const uint64_t *cache_tags,
                             const uint32_t *ids, uint32_t count);
/** Called before its share is settled, for a row whose series is above a limit. `line` and
 * `cache_tag` are those that it was added with. */
typedef void (*block_rejected_cb)(struct ingest_request *request, uint32_t line, uint64_t cache_tag,
                                  const struct answer *answer);

/** Called when the shard has forgotten the series `id`, which was added with this tag. Returns its
 * key, borrowed until the cache changes; its data is NULL if the series has left the cache. */
typedef struct slice (*block_forget_id_cb)(void *ctx, uint64_t cache_tag, uint32_t id);

/** Whether values of the request may have been converted to the types of their fields. */
typedef bool (*block_converted_cb)(const struct ingest_request *request);

/** When the node read the request's present row. */
typedef uint64_t (*block_read_cb)(const struct ingest_request *request);

/** A series in the builder. */
struct block_series {
    uint64_t cache_tag; /* 0: it is from another worker's batch. */
    uint32_t id;        /* BLOCK_ID_NONE: the block has its key, and it may be new. */
    uint32_t key_size;
};

/** Rows that another worker sends. Their origin owns the memory. */
struct block_batch {
    struct block_sender *origin;
    struct block_builder *builder;
    struct block_pending pending; /* As in the origin, when the batch left. */
    uint64_t read_ms;             /* Likewise. */
    uint64_t wave_end_ms;
    bool is_prompt;     /* The origin had prompt writers. */
    bool has_converted; /* Its values may have been converted. */
    uint32_t key_bytes; /* The size of the keys of its series. */

    /* Written by the gathering worker: */
    struct block_batch *next;
    bool is_settled; /* `answer` is final. */
    struct answer answer;

    /* Only the origin uses these: */
    bool is_in_flight;
    struct block_share *shares;
    uint32_t share_count, share_capacity;
    uint64_t round;
    struct block_series *series;
    uint32_t series_count, series_capacity;
};

struct block_sender {
    struct worker *worker;
    uint32_t shard;
    uint64_t producer;
    bool is_fenced;
    struct sender sender; /* Decides when to send the blocks that were cut. */
    struct write_deadline deadline;
    struct throughput throughput;
    uint64_t in_flight;        /* Bytes of the blocks that the router has. */
    uint64_t points_in_flight; /* Their points. */
    uint64_t oldest_ms;        /* No block whose requests still wait was read earlier. */
    uint64_t bytes;            /* Bytes of all blocks that were cut. */
    uint64_t wave_end_ms; /* Until when other shards wait for the last block; 0: it was large. */

    /* The rows that are not in a block yet. */
    uint64_t shrunk_round;  /* The round in which the builder last gave its memory back. */
    uint64_t cut_bytes;     /* A block is cut when the builder has so many. */
    uint64_t cut_bytes_max; /* Its limit, by the memory. */
    uint64_t read_ms; /* When the node read the oldest of the rows; UINT64_MAX: there are none. */
    struct block_builder *builder;
    /* Counts blocks. The handle of a series is valid for one of them. */
    uint64_t round;
    struct block_share *shares; /* Owned. */
    uint32_t share_count, share_capacity;
    struct block_pending pending;
    uint32_t shares_timed;       /* The shares whose deadlines are in `pending`. */
    struct block_series *series; /* Owned: by handle. */
    uint32_t series_count, series_capacity;
    uint32_t key_bytes;      /* The size of their keys. */
    struct bytes fresh_rows; /* Where each row of a fresh series came from. */
    /* The run that block_sender_begin_run() began last. It has no rows left once the builder has
     * changed in any other way. */
    struct block_run run;
    uint64_t run_serial; /* As that function was given it. */

    struct evicted_keys evicted; /* Those of the builder, the batch and all blocks. */

    /* Gathering. */
    /* Runs on the shard's worker, and calls block_sender_gather(). NULL: this is that worker. */
    void (*gather)(struct worker *worker, void *batch);
    struct block_batch batch;     /* This sender's own. */
    struct block_batch *gathered; /* Those of other workers whose rows are in the builder. */
    struct block_batch *finished; /* Those that wait for block_sender_return(). */

    /* What the shard refused. */
    struct answer last_refusal; /* Code ERR_OK: a block was stored since. */
    bool full;                  /* The leader's disk is full, and no block was stored since. */

    block_settled_cb settled;
    block_rejected_cb rejected;
    block_ids_cb ids;
    block_forget_id_cb forget_id;
    block_converted_cb has_converted;
    block_read_cb read_ms_of;
    void *ctx; /* The first argument of `ids` and `forget_id`. */
};

MUST_CHECK enum err block_sender_init(struct block_sender *sender, struct worker *worker,
                                      uint32_t shard, uint64_t producer);
/** Rows that are left are settled with ERR_CANCELED. No block may be under way. */
void block_sender_fini(struct block_sender *sender);

/** Go on in an epoch that is already open on the shard, as a fenced sender. Rows that are left are
 * settled with ERR_CANCELED. No block may be in flight. */
void block_sender_set_fence(struct block_sender *sender, uint64_t producer, uint32_t epoch);

/** Add a series that is not in the builder yet, and get its handle for the following rows.
 * `cache_tag` is returned with its id. The keys are as for block_builder_add_series(). */
MUST_CHECK enum err block_sender_series(struct block_sender *sender, const void *key,
                                        size_t key_size, size_t table_key_size, uint32_t id,
                                        uint64_t cache_tag, uint32_t *ret_handle);
/**
 * Begin a run of similar rows of one request (block_builder_begin_run()), after
 * block_sender_make_space(). Its first row, which is line `line`, must follow at once.
 *
 * serial   identifies the request and the names in `numbers`
 * handle   that of the first row's series; `series_count`: the builder does not have it yet
 * Returns  false: nothing has changed, and the row has to be added with the other functions
 */
MUST_CHECK bool block_sender_begin_run(struct block_sender *sender, struct ingest_request *request,
                                       uint64_t serial, uint32_t handle, uint32_t id,
                                       const struct block_number *numbers, uint32_t count,
                                       uint32_t line);
/** A shard may reject a series whose key is in the block, so each of its rows has to be noted. */
static inline bool block_sender_has_key(const struct block_sender *sender, uint32_t handle)
{
    return handle < sender->series_count && sender->series[handle].id == BLOCK_ID_NONE;
}
/** Whether that run can take another row, of the series `handle`. */
static inline bool block_sender_run_takes(const struct block_sender *sender, uint64_t serial,
                                          uint32_t handle)
{
    return sender->run_serial == serial && sender->run.rows > 0 &&
           handle < sender->run.series_end && !block_sender_has_key(sender, handle);
}
/** Add such a row. Its series has an id, and the handle `series_count` adds it. */
static inline void block_sender_run_row(struct block_sender *sender, uint32_t handle,
                                        struct block_series series, int64_t time_ns,
                                        const struct block_number *numbers, uint32_t count)
{
    sender->run.rows--;
    sender->shares[sender->share_count - 1].rows++;
    if (handle == sender->series_count) {
        sender->series[sender->series_count++] = series;
        sender->key_bytes += series.key_size;
        if (sender->key_bytes >= FORGOTTEN_IDS_KEY_BYTES) /* The block has to be cut. */
            sender->run.rows = 0;
    }
    block_builder_run_row(sender->builder, handle, series.id, time_ns, numbers, count);
}
/** A series leaves the cache. Keep its key if the block of `round`, its last, is not done yet. */
void block_sender_keep_key(struct block_sender *sender, uint64_t cache_tag, struct slice key,
                           uint64_t round);
/** To be called before each row that continues no run: cuts the block if it is full, which makes
 * earlier handles void. ERR_DISK_FULL: no rows are taken now; ERR_NO_MEMORY. */
MUST_CHECK enum err block_sender_make_space(struct block_sender *sender);
/** Before the first row of a request: whether it may join the queue. ERR_UNAVAILABLE: the shard is
 * overloaded, and `*ret_retry_ms` is set. */
MUST_CHECK enum err block_sender_admit(const struct block_sender *sender, uint32_t *ret_retry_ms);
/** Cut the block now. ERR_NO_MEMORY: the requests in it have been told. */
enum err block_sender_cut(struct block_sender *sender);
/** Note that the newest row in the builder, of the series `handle`, is line `line` of `request`.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err block_sender_row(struct block_sender *sender, struct ingest_request *request,
                                     uint32_t handle, uint32_t line);
/** Until when the next wave waits for this sender; 0 or a past time: it does not. */
static inline uint64_t block_sender_wave_end(const struct block_sender *sender)
{
    return sender->sender.sent > 0 || sender->batch.is_in_flight ? sender->wave_end_ms : 0;
}
/** To be called at the end of a turn: cut and send the blocks that are due. Returns when to call
 * again even if nothing happens; UINT64_MAX: there is no need. */
uint64_t block_sender_flush(struct block_sender *sender, const struct block_expected *expected,
                            const struct block_limits *limits, uint64_t now_ms);
/** Bytes in the builder and in all blocks. */
uint64_t block_sender_bytes(const struct block_sender *sender);

/** Add the rows of another worker. The batch enters `finished` once they are stored, or will not be
 * sent again. */
void block_sender_gather(struct block_sender *sender, struct block_batch *batch);
/** Return a batch that the caller has taken from `finished`. */
void block_sender_return(struct block_sender *sender, struct block_batch *batch);
/** The worker sends no more: return all batches of others, if necessary with ERR_CANCELED. */
void block_sender_close(struct block_sender *sender);

#endif
