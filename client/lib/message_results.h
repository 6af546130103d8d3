/*
 * message_results.h - the results of messages, from their arrival until the program collects them.
 *
 * A result must never be lost for lack of memory, so its place in this queue is reserved when its
 * message is accepted. Only the text of an error is allocated later, and it may be missing.
 *
 * Invariant  count <= capacity, and `fd` is readable exactly while count > 0
 * Thread     One at a time. Any thread may poll `fd`.
 */
#ifndef CLIENT_LIB_MESSAGE_RESULTS_H
#define CLIENT_LIB_MESSAGE_RESULTS_H

#include <stddef.h>
#include <stdint.h>

#include "client/millrace.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct message_result {
    uint64_t number;
    enum millrace_code code;
    char *text; /* Owned, or NULL. */
};

struct message_results {
    struct message_result *ring; /* Owned. */
    size_t capacity;             /* 0 or a power of two. */
    size_t first, count;
    int fd; /* Owned: an eventfd, or -1. */
};

/** Errors  ERR_IO: there is no file descriptor. message_results_fini() may be called anyway. */
MUST_CHECK enum err message_results_init(struct message_results *results);
/** Free a queue that is empty. */
void message_results_fini(struct message_results *results);

/** Double the capacity. ERR_NO_MEMORY. */
MUST_CHECK enum err message_results_grow(struct message_results *results);

/** Append a result, for which there must be space. `text` is copied unless the code is
 * MILLRACE_OK. */
void message_results_add(struct message_results *results, uint64_t number, enum millrace_code code,
                         const char *text);

/** Remove up to `count_max` of the oldest results, and return their number. The caller frees their
 * texts. */
size_t message_results_take(struct message_results *results, size_t count_max,
                            struct message_result *ret_results);

#endif
