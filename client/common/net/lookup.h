/*
 * lookup.h - looks up host names in the background. It is the resolver of the library, of the links
 * between nodes and of the MQTT subscriber.
 *
 * getaddrinfo() cannot be interrupted, and takes ten seconds or more if a DNS server is silent. In
 * a thread pool it would delay other names, seals, and the exit of the process. So each name gets a
 * detached thread, for which nobody waits.
 *
 *     lookup_start() --> the name's thread --> the bell rings --> lookup_take()
 *
 * SHARING  A name has at most one thread. A lookup of a name that is being resolved gets the same
 *          result, so retries do not pile up threads. No result is cached.
 * EMBEDDED The threads block all signals, and touch no lookup that was canceled. The child of a
 *          fork() starts without any. Their code must stay mapped, so the library is linked with
 *          `-z nodelete`.
 * Limits   While LOOKUP_THREADS_MAX names are being resolved, a further one fails with EAI_AGAIN.
 *          Only the first LOOKUP_ADDRESSES_MAX addresses of a name are returned.
 * Owner    The caller's struct and bell are borrowed from lookup_start() until lookup_take() has
 *          returned the result, or until lookup_cancel().
 * Thread   One at a time for each struct. No call blocks.
 */
#ifndef CLIENT_COMMON_NET_LOOKUP_H
#define CLIENT_COMMON_NET_LOOKUP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <uv.h>

enum { LOOKUP_THREADS_MAX = 64, LOOKUP_ADDRESSES_MAX = 8 };

struct lookup_result {
    int status;     /* What getaddrinfo() has returned. */
    uint32_t count; /* The number of addresses. It is 0 exactly if `status` is not. */
    struct sockaddr_storage addresses[LOOKUP_ADDRESSES_MAX]; /* Their ports are 0. */
};

/** The members are private. A zeroed struct is valid. */
struct lookup {
    struct lookup *next;
    const struct lookup_name *name; /* The name that it waits for; NULL: it does not wait. */
    uv_async_t *bell;
    bool has_result;
    struct lookup_result result;
};

/** Begin a lookup with a struct that has none running. `flags` are those of getaddrinfo(). `bell`
 * is rung when there is a result, which may be a failure; with NULL, the caller polls. */
void lookup_start(struct lookup *lookup, const char *host, int flags, uv_async_t *bell);

/** Get the result, once. Returns false if there is none yet. */
bool lookup_take(struct lookup *lookup, struct lookup_result *ret_result);

/** End the lookup without a result, if one is running. */
void lookup_cancel(struct lookup *lookup);

#endif
