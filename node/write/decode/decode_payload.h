/*
 * decode_payload.h - a request with the rows of devices' messages
 * (client/common/payload/payload.h).
 *
 *    decode_payload_begin() -> decode_payload_put() ... -> decode_payload_end() -> done
 *
 * The owner keeps the messages, and passes one again after it has had to wait. When `done` is
 * called and `failed` was not, every row that was not rejected is stored. Its result is
 * meaningless.
 *
 * TYPES    A value that conflicts with the type of its field is fitted by payload_retype().
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_DECODE_PAYLOAD_H
#define NODE_WRITE_DECODE_DECODE_PAYLOAD_H

#include "client/common/payload/payload_cache.h"
#include "client/common/payload/payload_clock.h"
#include "client/common/payload/payload_history.h"
#include "client/common/protocol/dead_letter.h"
#include "node/write/ingest/ingest.h"

/** Each callback gets the request's `ctx`. The last two can come at any time before `done`, even
 * while another request is putting a row, so they must not call the ingest. err_detail() has the
 * reason. */
struct decode_payload_events {
    ingest_done_cb done;
    /* The request no longer waits. */
    void (*resumed)(void *ctx);
    /* A row of this message can never be stored. `was_placed` says whether `placed` counted it. */
    void (*rejected)(void *ctx, uint32_t number, bool was_placed, enum err err);
    /* Some rows may or may not be stored, and a retry may succeed. */
    void (*failed)(void *ctx, enum err err);
};

/** The message that payload_decode() has just decoded. */
struct decode_payload_rows {
    struct payload *payload;
    struct payload_memo *memo; /* That of the result. */
    uint32_t number;           /* Identifies the message within the request. */
    uint32_t count;
    int64_t arrival_ns;
    bool only_with_time; /* Rows without a timestamp of their own are skipped. */
    bool is_late;        /* It has waited in a queue, so such rows get the field time_estimated. */
    uint32_t at;         /* The next row; decode_payload_put() advances it. */
    uint32_t placed;     /* Increased for each row that is put into a block. */
    struct payload_ties_source *ties;
    /* The time that the row got, if `ties` says that it is new. Pass it in again on a retry,
     * because the row's values may no longer identify it among the rows of its timestamp. */
    int64_t placed_ns;
    struct payload_clock_message clock; /* Pass this in again too. */
    struct payload_history *history; /* Set with ERR_END, as described below. The caller owns it. */
};

/** Like an `ingest_begin_fn`. `events` is static. */
MUST_CHECK enum err decode_payload_begin(struct ingest *ingest,
                                         const struct ingest_options *options,
                                         const struct decode_payload_events *events, void *ctx,
                                         struct ingest_request **ret_request);

/**
 * Put each remaining row of a message into a block, or reject it.
 *
 * Errors  ERR_END: the request waits until `resumed`, or else the next row needs `history` to be
 *         read first. After any other, the request can only be ended:
 *         ERR_LIMIT: the client is at a rate limit; ERR_NOT_FOUND, ERR_DENIED: the database cannot
 *         be used; all others are transient.
 */
MUST_CHECK enum err decode_payload_put(struct ingest_request *request,
                                       struct decode_payload_rows *rows);
/** Consecutive messages that have not been decoded yet, and have the same rules. None of them is a
 * will, is Sparkplug, or needs a timestamp of its own. */
struct decode_payload_run {
    struct payload *payload;
    const struct payload_rules *rules;
    struct slice database; /* As the rule of the request's other messages names it. */
    struct payload_ties_source *ties;
    uint32_t number; /* That of the first message. */
    uint32_t count;
    bool has_undated; /* Set if a message has no timestamp. The caller clears it. */
    struct slice topics[PAYLOAD_RUN_MAX];
    struct decode_payload_message {
        struct slice bytes;
        int64_t arrival_ns;
        bool is_new; /* Both `is_new` and `is_live` of struct payload_ties_source. */
        /* The outcome: */
        const struct payload_rule *rule;    /* Set if the message is stored. */
        int64_t placed_ns;                  /* As above. The caller sets it to 0. */
        struct payload_clock_message clock; /* Likewise. */
    } messages[PAYLOAD_RUN_MAX];
};

/**
 * Look up the topics, series and ties of all messages together, and put their rows into blocks as a
 * run (ingest_run.h). It ends before the first message that has no plain layout (payload_layout.h),
 * or whose row is new or unusual. That one needs payload_decode(), and may have its `placed_ns`
 * and `clock`.
 *
 * Returns  The number of messages that are stored, each as one row, with at most a doubt.
 */
uint32_t decode_payload_put_run(struct ingest_request *request, struct decode_payload_run *run);

/** Put the row of a dead letter into a block. `rejected` is called only if its shard rejects it
 * later. Errors: ERR_END as above. After any other, the request can only be ended. */
MUST_CHECK enum err decode_payload_put_letter(struct ingest_request *request,
                                              const struct dead_letter *letter, uint32_t number);
bool decode_payload_waits(const struct ingest_request *request);

/** No more rows follow. The request must not be waiting. The client is charged for `bytes`. */
void decode_payload_end(struct ingest_request *request, uint64_t bytes);

/** For any decoder: payload_retype() for the request's `row`, which has its table. */
MUST_CHECK enum err decode_payload_retype(struct ingest_request *request, struct payload *payload);

#endif
