#include "client/common/net/resolve.h"

#include <netdb.h>

#include "storage/base/check.h"

static enum err failed(const char *why)
{
    return err_set(ERR_IO, "cannot resolve the hostname: %s", why);
}

static void closed_cb(uv_handle_t *bell)
{
    struct resolve *resolve = CONTAINER_OF(bell, struct resolve, bell);
    struct lookup_result result;
    struct sockaddr_storage *address;

    resolve->running = false;
    if (!lookup_take(&resolve->lookup, &result)) {
        resolve->done(resolve, failed("the lookup was canceled"), NULL);
        return;
    }
    if (result.status != 0) {
        resolve->done(resolve, failed(gai_strerror(result.status)), NULL);
        return;
    }
    resolve->count = result.count;
    address = &result.addresses[resolve->attempts++ % result.count];
    if (address->ss_family == AF_INET)
        ((struct sockaddr_in *)address)->sin_port = htons(resolve->port);
    else
        ((struct sockaddr_in6 *)address)->sin6_port = htons(resolve->port);
    resolve->done(resolve, ERR_OK, (const struct sockaddr *)address);
}

/* done() may free the struct, so the handle is closed first. */
static void bell_cb(uv_async_t *bell)
{
    uv_close((uv_handle_t *)bell, closed_cb);
}

void resolve_start(struct resolve *resolve, uv_loop_t *loop, const char *host, uint16_t port,
                   void (*done)(struct resolve *resolve, enum err err,
                                const struct sockaddr *address))
{
    struct sockaddr_storage address = {0};

    CHECK(!resolve->running);
    if (uv_ip4_addr(host, port, (struct sockaddr_in *)&address) == 0 ||
        uv_ip6_addr(host, port, (struct sockaddr_in6 *)&address) == 0) {
        done(resolve, ERR_OK, (const struct sockaddr *)&address);
        return;
    }
    resolve->done = done;
    resolve->port = port;
    resolve->running = true;
    /* This cannot fail, since every loop has the descriptor that it needs. */
    CHECK(uv_async_init(loop, &resolve->bell, bell_cb) == 0);
    lookup_start(&resolve->lookup, host, resolve->usable_only ? AI_ADDRCONFIG : 0, &resolve->bell);
}

void resolve_cancel(struct resolve *resolve)
{
    if (!resolve->running)
        return;
    lookup_cancel(&resolve->lookup);
    if (!uv_is_closing((uv_handle_t *)&resolve->bell))
        bell_cb(&resolve->bell);
}
