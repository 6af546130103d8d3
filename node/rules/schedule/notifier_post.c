#include "node/rules/schedule/notifier_post.h"

#include <stdlib.h>

#include "node/cluster/routing/router.h"
#include "node/settings/secret_file.h"
#include "node/worker/worker.h"
#include "storage/base/check.h"

struct confirmation {
    struct order_request request; /* First, so that both are freed together. */
    struct notifier_post *post;
    uint64_t began_ns; /* clk_boot_ns() */
};

/* ---- The end of a request ------------------------------------------------------------------ */

void notifier_post_end(struct notifier_post *post, enum err err)
{
    if (!post->is_open)
        return;
    post->is_open = false;
    post->ops->done(post, err);
    if (post->is_resolving)
        resolve_cancel(&post->resolve);
    if (post->is_connected)
        conn_close(&post->conn);
}

static void fail(struct notifier_post *post, enum err err)
{
    if (err != ERR_OK)
        notifier_post_end(post, err);
}

/* Neither a lookup nor a connection is left. */
static void release(struct notifier_post *post)
{
    secret_file_wipe(&post->head);
    secret_file_wipe(&post->body);
    post->worker->closing--;
}

bool notifier_post_is_idle(const struct notifier_post *post)
{
    return !post->is_resolving && !post->is_connected && !post->is_confirming;
}

/* ---- The connection ------------------------------------------------------------------------ */

static struct notifier_post *post_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct notifier_post, conn);
}

static void give_buffer(struct conn *conn, uint8_t **ret_buffer, size_t *ret_size)
{
    struct notifier_post *post = post_of(conn);

    *ret_buffer = (uint8_t *)post->response + post->response_size;
    *ret_size = sizeof post->response - post->response_size;
}

static void check_response(struct notifier_post *post, bool is_complete)
{
    struct slice response = {post->response, post->response_size};
    enum err err = post->is_open ? post->ops->check(post, response, is_complete) : ERR_END;

    if (err != ERR_END)
        notifier_post_end(post, err);
}

static void take_bytes(struct conn *conn, const uint8_t *bytes, size_t size)
{
    struct notifier_post *post = post_of(conn);

    (void)bytes;
    post->response_size += size;
    check_response(post, post->response_size == sizeof post->response);
}

static void ended(struct conn *conn, enum err err)
{
    struct notifier_post *post = post_of(conn);

    if (err == ERR_END || post->response_size > 0)
        check_response(post, true);
    else
        fail(post, err);
}

static void closed(struct conn *conn)
{
    struct notifier_post *post = post_of(conn);

    post->is_connected = false;
    release(post);
    if (post->ops->idle != NULL && notifier_post_is_idle(post))
        post->ops->idle(post);
}

static void written(struct conn_write *write, enum err err)
{
    fail(CONTAINER_OF(write, struct notifier_post, write), err);
}

/* ---- The steps of a request ---------------------------------------------------------------- */

static enum err send_request(struct notifier_post *post)
{
    struct bytes *head = &post->head, *body = &post->body;
    enum err err = post->ops->build != NULL ? post->ops->build(post) : ERR_OK;

    DCHECK(post->is_connected);
    if (err != ERR_OK)
        return err;
    conn_read(&post->conn, true);
    return conn_write(&post->conn, &post->write,
                      (uv_buf_t[]){{.base = (char *)head->data, .len = head->size},
                                   {.base = (char *)body->data, .len = body->size}},
                      body->size > 0 ? 2 : 1, written);
}

static void confirmed(struct route *route)
{
    struct confirmation *confirmation = (struct confirmation *)route;
    struct notifier_post *post = confirmation->post;
    /* After a pause, the quorum's responses may be older than the election of a successor. */
    bool leads = route->answer.code == ERR_OK &&
                 (clk_boot_ns() - confirmation->began_ns) / (uint64_t)NS_PER_MS <
                     post->worker->node->options.raft.election_ms;

    router_free_order(&confirmation->request);
    post->is_confirming = false;
    if (post->is_open)
        fail(post, leads ? send_request(post) : ERR_CANCELED);
}

static void connected(struct conn *conn, enum err err)
{
    struct notifier_post *post = post_of(conn);
    struct confirmation *confirmation;

    fail(post, err == ERR_VERSION ? err_wrap(err, "this port does not seem to use TLS") : err);
    if (!post->is_open)
        return;
    confirmation = calloc(1, sizeof *confirmation);
    if (confirmation == NULL) {
        fail(post, err_set(ERR_NO_MEMORY, "no memory for a request"));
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

static void resolved(struct resolve *resolve, enum err err, const struct sockaddr *address)
{
    static const struct conn_events events = {
        .room = give_buffer, .read = take_bytes, .end = ended, .closed = closed};
    struct notifier_post *post = CONTAINER_OF(resolve, struct notifier_post, resolve);

    post->is_resolving = false;
    fail(post, err);
    if (!post->is_open) {
        release(post);
        return;
    }
    post->is_connected = true;
    conn_init(&post->conn, &post->worker->loop, &events);
    err = conn_encrypt(&post->conn, post->tls);
    fail(post, err == ERR_OK ? conn_connect(&post->conn, address, connected) : err);
}

void notifier_post_start(struct notifier_post *post, const struct notifier_url *url,
                         struct tls *tls)
{
    DCHECK(notifier_post_is_idle(post));
    post->is_open = post->is_resolving = true;
    post->tls = tls;
    post->response_size = 0;
    post->worker->closing++; /* The worker must outlast the lookup and the connection. */
    resolve_start(&post->resolve, &post->worker->loop, url->host, url->port, resolved);
}
