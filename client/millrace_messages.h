/*
 * millrace_messages.h - write single rows, and get a separate result for each.
 *
 *     from threads        millrace_messages_write()     waits for the result of its row
 *     from an event loop  millrace_messages_send()      never waits for the site
 *                         millrace_messages_answers()   when millrace_messages_fd() is readable
 *
 * A lone row is sent at once. Rows that arrive while an earlier row of their shard is in flight are
 * sent together, when that row has its result or after linger_ms. While thousands of rows lack
 * their results, the rows of all shards wait for each other, but never longer than linger_ms.
 *
 * EXACTLY ONCE   Rows travel in the batches of millrace.h. They go to the leader of their shard,
 *                are retried if a node fails, and are never stored twice. This works with nodes of
 *                any release.
 * RESULTS        MILLRACE_OK means that the row is acknowledged, and MILLRACE_TIMEOUT that it may
 *                or may not be stored. After any other code, it is not stored. An error in one row
 *                never causes another to be rejected. If the site is unreachable, the result takes
 *                timeout_ms. It takes a few times as long if the row or an earlier one has a new
 *                field, or must wait for memory.
 * ORDER          Rows that are in flight at the same time may be stored in any order.
 * THREADS        Any number of threads may call these functions at once, except during
 *                millrace_messages_close(). After a failed call, millrace_last_error(NULL) on the
 *                same thread returns the reason. A row is encoded on the caller's thread, which
 *                needs up to 64 KiB of stack for that.
 * MEMORY         bytes_max limits the rows and the results that have not been collected. The names
 *                of series are kept until millrace_messages_close().
 */
#ifndef CLIENT_MILLRACE_MESSAGES_H
#define CLIENT_MILLRACE_MESSAGES_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

struct millrace_messages;

/** One row. Everything that it points to is borrowed for the duration of a call. */
struct millrace_message {
    const char *table;
    const struct millrace_tag *tags;
    size_t tag_count;
    const struct millrace_value *values;
    size_t value_count;
    int64_t time_ns;
};

/** Open a client, as millrace_open_as() does. `login` may be NULL. Returns MILLRACE_INVALID if the
 * options set on_ack or nonblocking. */
MILLRACE_API enum millrace_code millrace_messages_open(const struct millrace_options *options,
                                                       const struct millrace_login *login,
                                                       struct millrace_messages **ret);
/** Wait until every row has its result, and free `messages`, which may be NULL. Returns the first
 * error among the results that were not collected. */
MILLRACE_API enum millrace_code millrace_messages_close(struct millrace_messages *messages);

/** Write a row, and wait for its result. */
MILLRACE_API enum millrace_code millrace_messages_write(struct millrace_messages *messages,
                                                        const struct millrace_message *row);

/**
 * Take a row and return at once. The row gets exactly one result, which carries `number`, a value
 * of the caller's choice.
 *
 * Errors  The row was not accepted, and gets no result. MILLRACE_BUSY: collect results first;
 *         MILLRACE_TOO_LARGE: the row is larger than half of bytes_max; MILLRACE_NO_MEMORY
 */
MILLRACE_API enum millrace_code millrace_messages_send(struct millrace_messages *messages,
                                                       const struct millrace_message *row,
                                                       uint64_t number);

/** Return a file descriptor that is readable while results are waiting. The library owns it: poll
 * it, but do not read or close it. */
MILLRACE_API int millrace_messages_fd(const struct millrace_messages *messages);

/** Receives the result of one row, and may send and write further rows. `text` explains an error,
 * and is "" with MILLRACE_OK. It is borrowed for the duration of the call. */
typedef void (*millrace_answer_cb)(void *ctx, uint64_t number, enum millrace_code code,
                                   const char *text);
/** Pass all waiting results to on_answer, on the calling thread, and return their number. This
 * function does not block. */
MILLRACE_API size_t millrace_messages_answers(struct millrace_messages *messages,
                                              millrace_answer_cb on_answer, void *ctx);

#ifdef __cplusplus
}
#endif

#endif
