#include "node/rules/schedule/notifier_post.h"

#include <stdlib.h>

#include "node/cluster/routing/router.h"
#include "storage/base/check.h"

struct confirmation {
    struct order_request request; /* First, so that both are freed together. */
    struct notifier_post *post;
    uint64_t began_ns; /* clk_boot_ns() */
};

static void confirm(struct notifier_post *post);

/* ---- The end of a request ------------------------------------------------------------------ */

static void closed(uv_handle_t *handle)
{
    struct notifier_post *post = handle->data;

    http_transfer_pool_free(post->pool);
    post->pool = NULL;
    post->worker->closing--;
    if (post->ops->idle != NULL && notifier_post_is_idle(post))
        post->ops->idle(post);
}

void notifier_post_end(struct notifier_post *post, enum err err)
{
    if (!post->is_open)
        return;
    post->is_open = false;
    if (err == ERR_TIMEOUT && post->transfer != NULL)
        err = http_transfer_name_step(post->transfer, err);
    post->ops->done(post, err);
    if (post->transfer != NULL)
        http_transfer_cancel(post->transfer);
    post->transfer = NULL;
    notifier_http_wipe(&post->request);
    if (post->pool != NULL)
        uv_close((uv_handle_t *)&post->poll, closed);
}

bool notifier_post_is_idle(const struct notifier_post *post)
{
    return !post->is_open && post->pool == NULL && !post->is_confirming;
}

static const char *remedy_for(const struct notifier_post *post, enum http_transfer_fault fault)
{
    if (fault == HTTP_TRANSFER_PROXY ||
        (fault == HTTP_TRANSFER_ADDRESS && post->request.proxy.size > 0))
        return "; check the proxy";
    if (fault == HTTP_TRANSFER_TRUST)
        return "; check tls_ca and the URL's host";
    if (fault == HTTP_TRANSFER_HANDSHAKE || fault == HTTP_TRANSFER_PROTOCOL)
        return post->tls != NULL ? "; check that this port uses TLS, and whether it needs tls_cert"
                                 : "; check the URL's scheme and port";
    return "";
}

/* A status counts even if the rest of its response is too long, or is cut off. */
static void transferred(void *ctx, enum err err, const struct http_transfer_response *response)
{
    struct notifier_post *post = ctx;

    post->transfer = NULL;
    if (response->status != 0 && err != ERR_NO_MEMORY)
        err = post->ops->check(post, response);
    else if (err == ERR_IO)
        err = err_set(err, "%.180s%s", err_detail(), remedy_for(post, response->fault));
    notifier_post_end(post, err);
}

/* ---- The steps of a request ---------------------------------------------------------------- */

/* Whether the last confirmation is younger than this fraction of an election timeout. After a
 * pause, the quorum's responses may be older than the election of a successor. */
static bool is_confirmed(const struct notifier_post *post, uint32_t divisor)
{
    return (clk_boot_ns() - post->confirmed_ns) / (uint64_t)NS_PER_MS <
           post->worker->node->options.raft.election_ms / divisor;
}

static enum err may_send(void *ctx)
{
    struct notifier_post *post = ctx;

    post->is_sending = is_confirmed(post, 1);
    return post->is_sending ? ERR_OK : ERR_CANCELED;
}

static void readable(uv_poll_t *poll, int status, int events)
{
    struct notifier_post *post = poll->data;

    (void)status, (void)events;
    if (post->is_sending || is_confirmed(post, 2)) {
        http_transfer_run(post->pool, 0);
    } else {
        (void)uv_poll_stop(poll);
        confirm(post);
    }
}

static enum err open_pool(struct notifier_post *post)
{
    struct http_transfer_pool *pool;
    enum err err = http_transfer_pool_new(1, &pool);
    int status;

    if (err != ERR_OK)
        return err;
    status = uv_poll_init(&post->worker->loop, &post->poll, http_transfer_pool_fd(pool));
    if (status != 0) {
        http_transfer_pool_free(pool);
        return err_set(ERR_IO, "cannot create an HTTP client: %s", uv_strerror(status));
    }
    post->pool = pool;
    post->poll.data = post;
    post->worker->closing++; /* The worker must outlast the handle. */
    return ERR_OK;
}

static const char *given(const struct bytes *text)
{
    return text->size > 0 ? (const char *)text->data : NULL;
}

static enum err begin(struct notifier_post *post)
{
    static const struct http_transfer_ops ops = {.done = transferred, .may_send = may_send};
    struct notifier_request *request = &post->request;
    enum err err = post->ops->build != NULL ? post->ops->build(post) : ERR_OK;

    bytes_put_text(&request->headers, "Connection: close\r\n");
    if (err == ERR_OK)
        err = notifier_http_check_memory(request);
    if (err == ERR_OK)
        err = open_pool(post);
    if (err != ERR_OK)
        return err;
    return http_transfer_start(
        post->pool,
        &(struct http_transfer_request){.ops = &ops,
                                        .ctx = post,
                                        .url = given(&request->url),
                                        .headers = bytes_text(&request->headers),
                                        .is_post = !request->is_get,
                                        .body = bytes_text(&request->body),
                                        .user = given(&request->user),
                                        .password = given(&request->password),
                                        .token = given(&request->token),
                                        .proxy = given(&request->proxy),
                                        .tls = post->tls,
                                        .body_max = NOTIFIER_RESPONSE_MAX},
        &post->transfer);
}

static void confirmed(struct route *route)
{
    struct confirmation *confirmation = (struct confirmation *)route;
    struct notifier_post *post = confirmation->post;
    enum err err = route->answer.code == ERR_OK ? ERR_OK : ERR_CANCELED;

    post->confirmed_ns = confirmation->began_ns;
    post->is_confirming = false;
    router_free_order(&confirmation->request);
    if (!post->is_open)
        return;
    if (!is_confirmed(post, 1))
        err = ERR_CANCELED;
    if (err == ERR_OK && post->pool == NULL)
        err = begin(post);
    if (err == ERR_OK && uv_poll_start(&post->poll, UV_READABLE, readable) != 0)
        err = err_set(ERR_IO, "cannot wait for a connection");
    if (err == ERR_OK)
        http_transfer_run(post->pool, 0);
    else
        notifier_post_end(post, err);
}

static void confirm(struct notifier_post *post)
{
    struct confirmation *confirmation = calloc(1, sizeof *confirmation);

    if (confirmation == NULL) {
        notifier_post_end(post, err_set(ERR_NO_MEMORY, "no memory for a request"));
        return;
    }
    confirmation->post = post;
    confirmation->began_ns = clk_boot_ns();
    confirmation->request.route =
        (struct route){.kind = ROUTE_ORDER, .origin = post->worker, .done = confirmed};
    confirmation->request.frame = FRAME_RULES;
    confirmation->request.local_only = true;
    post->is_confirming = true;
    router_order(post->worker, &confirmation->request);
}

void notifier_post_start(struct notifier_post *post, struct tls *tls)
{
    DCHECK(notifier_post_is_idle(post));
    post->is_open = true;
    post->is_sending = false;
    post->tls = tls;
    confirm(post);
}
