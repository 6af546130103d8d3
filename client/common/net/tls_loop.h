/*
 * tls_loop.h - what the TLS connections of one event loop share: a read buffer, a timer, and a part
 * of each turn for their expensive work.
 *
 * A handshake takes up to milliseconds, and thousands can arrive at once on the loop that also
 * sends Raft's heartbeats. So connections queue such work as jobs.
 *
 * SHARE   In each turn, jobs run for as long as the loop has spent on other things since the last
 *         ones, within TLS_LOOP_SHARE_MS_MIN and TLS_LOOP_SHARE_MS_MAX. The queues are served in
 *         the order below. Each runs one job even if the share is used up, so none starves.
 * MEMORY  A handshake takes three times the memory of a session. While too many are in flight, new
 *         ones stay queued. Devices then leave a few places to the other ports.
 * Owner   The users count it. It occupies the `data` of the event loop, which must start as NULL.
 * Thread  The loop's.
 */
#ifndef CLIENT_COMMON_NET_TLS_LOOP_H
#define CLIENT_COMMON_NET_TLS_LOOP_H

#include <uv.h>

#include "client/common/net/tls.h"
#include "storage/base/list.h"

enum {
    TLS_LOOP_BUFFER_BYTES = 64 * 1024,
    TLS_LOOP_SHARE_MS_MIN = 1,
    TLS_LOOP_SHARE_MS_MAX = 8, /* A fifth of the default raft.heartbeat. */
};

enum tls_queue {
    TLS_QUEUE_INPUT, /* Input of established connections. It all runs, outside the share. */
    TLS_QUEUE_CHECK, /* Checks of certificates; see tls_loop_check_later(). */
    TLS_QUEUE_BEGUN, /* Further steps of handshakes. */
    /* New handshakes are queued by protocol, so that a health check does not wait for devices. */
    TLS_QUEUE_HTTP,
    TLS_QUEUE_NATIVE,
    TLS_QUEUE_MQTT,
    TLS_QUEUES
};

struct tls_loop;

/** Its owner embeds it, and cancels it with list_remove(). */
struct tls_job {
    struct list link;
    void (*run)(struct tls_job *job); /* May queue and cancel jobs, and leave the loop. */
};

/** Become a user of the loop's shared state. NULL: there is no memory. */
struct tls_loop *tls_loop_join(uv_loop_t *loop);
/** Stop using it, with no job queued. The memory is valid until the loop's close callbacks. */
void tls_loop_leave(struct tls_loop *shared);

/** TLS_LOOP_BUFFER_BYTES for one read. The next read of any connection overwrites them. */
char *tls_loop_buffer(struct tls_loop *shared);

/** Run a job once, after this call has returned. A job that is already queued keeps its place. */
void tls_loop_queue(struct tls_loop *shared, enum tls_queue queue, struct tls_job *job);
/** Put a job that is not queued into TLS_QUEUE_CHECK within TLS_LOOK_MS. */
void tls_loop_check_later(struct tls_loop *shared, struct tls_job *job);

/** Count a handshake that has begun or ended. These three are for the process, and any thread. */
void tls_loop_count_handshake(bool has_begun);
uint32_t tls_loop_handshakes(void);
/** There is no limit until this is called. */
void tls_loop_limit_handshakes(uint32_t max);

/** What certificates are checked against. */
struct tls_trust {
    struct tls_keys *keys; /* Borrowed until the job returns. */
    int64_t now_s;         /* From tls_time_now(). */
};
/** For jobs only: the newest keys of `tls`, and the time. Both need a lock of the process, so the
 * jobs of one turn share them. */
struct tls_trust tls_loop_trust(struct tls_loop *shared, struct tls *tls);

#endif
