/*
 * decode_messages.h - a request of single-row messages, each of which gets its own response.
 *
 *    decode_messages_begin() -> decode_messages_add() ... -> decode_messages_end() -> done
 *
 * When `done` is called, every row that was not rejected is stored; its result is meaningless. Rows
 * are read in place and in runs (line_run.h), and copied only while they wait for their types. The
 * outcome of a row does not depend on how many others are added with it.
 *
 * Errors   A row that is rejected with retry_ms 0 is at fault itself, and is not stored. After any
 *          other rejection it may or may not be stored. A block that fails affects only its rows.
 * Time     Rows without a timestamp never get the same one from a worker, because one acknowledged
 *          row must not replace another.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_DECODE_MESSAGES_H
#define NODE_WRITE_DECODE_DECODE_MESSAGES_H

#include "node/write/ingest/ingest.h"

enum { DECODE_MESSAGES_MAX = 256, DECODE_MESSAGES_REJECTED = UINT16_MAX };

struct binary_rows;
struct payload;

/** The outcome for each row. The owner sets the first two members, and zeroes the rest. */
struct decode_messages {
    /* Called at any time before `done`, also from inside decode_messages_add(). err_detail()
     * describes `code`. */
    void (*rejected)(struct decode_messages *rows, uint32_t at, enum err code, uint32_t retry_ms);
    /* Borrowed: it fits a row that has a type conflict by payload_retype(). NULL: reject it. */
    struct payload *payload;
    uint32_t count;                       /* Rows that were added. */
    uint32_t placed;                      /* This many of them are in a block, or were rejected. */
    uint16_t shards[DECODE_MESSAGES_MAX]; /* The shard of each, or DECODE_MESSAGES_REJECTED. */
};

/** Like an `ingest_begin_fn`. `rows` is borrowed until `done` or ingest_abandon(). */
MUST_CHECK enum err decode_messages_begin(struct ingest *ingest,
                                          const struct ingest_options *options,
                                          struct decode_messages *rows, ingest_done_cb done,
                                          void *ctx, struct ingest_request **ret_request);
/** Add messages that are one line each, with or without its newline. A request takes at most
 * DECODE_MESSAGES_MAX rows. Returns how many were added, which is less than `count` if there is no
 * memory to keep the next one. */
MUST_CHECK uint32_t decode_messages_add(struct ingest_request *request, const struct slice *lines,
                                        uint32_t count);
/** The same for `count` binary rows from `first` on. */
MUST_CHECK uint32_t decode_messages_add_binary(struct ingest_request *request,
                                               const struct binary_rows *rows, uint32_t first,
                                               uint32_t count);
/** No more rows follow. */
void decode_messages_end(struct ingest_request *request);

#endif
