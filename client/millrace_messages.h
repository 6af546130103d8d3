/*
 * millrace_messages.h - write one row, and get the answer to that row.
 *
 *     with threads    millrace_messages_write()    returns when its row is answered
 *     with a loop     millrace_messages_send()     never waits for the site
 *                     millrace_messages_answers()  when millrace_messages_fd() can be read
 *
 * A row leaves at once. Those that come while an earlier one of their shard is under way leave
 * together when it is answered, or after linger_ms.
 *
 * EXACTLY ONCE   Rows travel as the batches of millrace.h do: to the leader of their shard, again
 *                when a node dies, and never stored twice. That works with nodes of any release.
 * ANSWERS        MILLRACE_OK: acknowledged. MILLRACE_TIMEOUT: it may or may not be stored. Anything
 *                else: it is not stored. No row is refused for the fault of another one. Without a
 *                site the answer takes timeout_ms, or a few times that for a new field.
 * ORDER          There is none among rows that are under way together.
 * THREADS        Any number at a time, but none during millrace_messages_close(). After a call that
 *                failed, millrace_last_error(NULL) on the same thread says why.
 * MEMORY         bytes_max bounds rows and answers that are not taken yet. The names of series are
 *                kept until the close.
 */
#ifndef CLIENT_MILLRACE_MESSAGES_H
#define CLIENT_MILLRACE_MESSAGES_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

struct millrace_messages;

/** One row. All of it is borrowed during a call. */
struct millrace_message {
    const char *table;
    const struct millrace_tag *tags;
    size_t tag_count;
    const struct millrace_value *values;
    size_t value_count;
    int64_t time_ns;
};

/** As millrace_open_as(); `login` may be NULL. MILLRACE_INVALID: on_ack or nonblocking is set. */
MILLRACE_API enum millrace_code millrace_messages_open(const struct millrace_options *options,
                                                       const struct millrace_login *login,
                                                       struct millrace_messages **ret);
/** Wait until all rows are answered, then free. Returns the first error among the answers that were
 * not taken. NULL is allowed. */
MILLRACE_API enum millrace_code millrace_messages_close(struct millrace_messages *messages);

/** Write a row, and wait for its answer. */
MILLRACE_API enum millrace_code millrace_messages_write(struct millrace_messages *messages,
                                                        const struct millrace_message *row);

/**
 * Copy a row and return. It gets one answer, with `number`, which may be anything.
 *
 * Errors  the row was not taken, and gets no answer. MILLRACE_BUSY: take answers first;
 *         MILLRACE_TOO_LARGE: it is larger than half of bytes_max; MILLRACE_NO_MEMORY
 */
MILLRACE_API enum millrace_code millrace_messages_send(struct millrace_messages *messages,
                                                       const struct millrace_message *row,
                                                       uint64_t number);

/** A descriptor that is readable while answers wait. It is the library's: only watch it. */
MILLRACE_API int millrace_messages_fd(const struct millrace_messages *messages);

/** `text` is "" with MILLRACE_OK, and borrowed during the call. May send and write rows. */
typedef void (*millrace_answer_cb)(void *ctx, uint64_t number, enum millrace_code code,
                                   const char *text);
/** Hand all answers that wait to on_answer, on this thread. Returns how many. Does not wait. */
MILLRACE_API size_t millrace_messages_answers(struct millrace_messages *messages,
                                              millrace_answer_cb on_answer, void *ctx);

#ifdef __cplusplus
}
#endif

#endif
