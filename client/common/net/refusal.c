#include "client/common/net/refusal.h"

#include <stdatomic.h>
#include <string.h>

#include "client/common/protocol/frame.h"
#include "client/common/protocol/message.h"

static const void *_Atomic watcher_ctx;
static _Atomic refusal_cb the_watcher;

void refusal_watch(refusal_cb watcher, const void *ctx)
{
    atomic_store(&watcher_ctx, ctx);
    atomic_store(&the_watcher, watcher);
}

void refusal_note(const struct conn *conn)
{
    refusal_cb watcher = atomic_load(&the_watcher);
    struct sockaddr_in6 own = {0}; /* An IPv4 address has its port in the same place. */
    int size = sizeof own;

    if (watcher != NULL && uv_tcp_getsockname(&conn->tcp, (struct sockaddr *)&own, &size) == 0)
        watcher(atomic_load(&watcher_ctx), conn, ntohs(own.sin6_port));
}

void refusal_send(struct conn *conn)
{
    /* A code that the oldest clients know. */
    const struct message_error message = {.code = ERR_UNAVAILABLE,
                                          .text = {err_detail(), strlen(err_detail())}};
    struct frame_header header = {.type = FRAME_ERROR};
    struct bytes payload = {0}, frame = {0};

    message_put_error(&message, &payload);
    if (!payload.failed) {
        frame_seal(&header, payload.data, payload.size);
        bytes_put(&frame, &header, sizeof header);
        bytes_put(&frame, payload.data, payload.size);
    }
    if (!frame.failed)
        conn_try_write(conn, (const char *)frame.data, frame.size);
    bytes_fini(&payload);
    bytes_fini(&frame);
}
