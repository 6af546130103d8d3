/*
 * http_job.c - sends the output of a job as the response to a request.
 *
 * A response that consists of one piece has a Content-Length. A longer one is sent in chunks, as
 * fast as the client reads them; in HTTP/1.0, closing the connection ends it. After an error the
 * final chunk is omitted, so that the client does not take the response for complete.
 *
 * A query should stop when its client disconnects. But until something is sent to it, a client that
 * has closed the connection cannot be told from one that has only shut down its sending side. So
 * while no piece is ready, such a client is sent the one byte that would come next in any case, and
 * the job ends if that resets the connection. A job that changes data is not probed.
 */
#include <stdio.h>

#include "client/common/net/conn.h"
#include "client/common/protocol/time_limits.h"
#include "node/api/http/http_internal.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* A faster response is never split by a probe, even if the client has stopped sending. */
enum { PROBE_AFTER_MS = 300 };
enum { WATCH_EVERY_MS = 100 };

/* Send the task's next piece or its error. This runs when the task wakes us, and after each
 * write. */
static void pump(void *ctx);

static void written(struct conn_write *write, enum err err)
{
    struct http_conn *conn = CONTAINER_OF(write, struct http_conn, out_write);

    conn->request.query.job.writes = false;
    if (err != ERR_OK || conn->sm.now == HTTP_CLOSING)
        http_conn_close(conn);
    else
        pump(conn);
}

static void send_out(struct http_conn *conn)
{
    uv_buf_t part = uv_buf_init((char *)conn->out.data, (unsigned)conn->out.size);

    conn->request.query.job.writes = true;
    conn->since_ms = uv_now(conn->server->loop);
    if (conn->out.failed || conn_write(&conn->conn, &conn->out_write, &part, 1, written) != ERR_OK)
        http_conn_close(conn);
}

/* Close the connection if the client has gone, or send it the probe byte to find out. */
static void probe_client(struct http_conn *conn)
{
    struct http_job *own = &conn->request.query.job;
    enum conn_now_side side;

    if (uv_now(conn->server->loop) - conn->since_ms < PROBE_AFTER_MS)
        return;
    side = conn_now_side(&conn->conn);
    if (side == CONN_NOW_GONE) {
        http_conn_close(conn);
    } else if (side == CONN_NOW_SILENT && !own->probed &&
               !(own->streams && http_conn_is_old(conn))) {
        own->probed = true;
        bytes_clear(&conn->out);
        /* A status line begins with H, and the size of a chunk may begin with a zero. */
        bytes_put_text(&conn->out, own->streams ? "0" : "H");
        send_out(conn);
    }
}

static uint64_t now_ms(void)
{
    return clk_boot_ns() / NS_PER_MS;
}

/* HTTP has no deadline, so a client is awaited for a while after it was last seen to wait. That is
 * not renewed once it has passed, as when this node was frozen, since the news that the client has
 * left may still be on its way. One that sends no more may have left, or may still read. */
static void watch_client(struct http_conn *conn)
{
    struct http_job *own = &conn->request.query.job;
    uint64_t unseen_ms = now_ms() - own->seen_ms;

    if (unseen_ms >= WATCH_EVERY_MS && unseen_ms < TIME_LIMIT_REQUEST_MS &&
        conn_now_side(&conn->conn) == CONN_NOW_THERE)
        own->seen_ms += unseen_ms;
}

static uint64_t awaited_until_ms(void *ctx)
{
    struct http_conn *conn = ctx;

    watch_client(conn);
    return conn_now_side(&conn->conn) == CONN_NOW_GONE
               ? 0
               : conn->request.query.job.seen_ms + TIME_LIMIT_REQUEST_MS;
}

static void stream(struct http_conn *conn, const struct job_piece *piece)
{
    struct http_job *own = &conn->request.query.job;
    bool chunks = !http_conn_is_old(conn), framed = chunks && piece->bytes.size > 0;
    char size[24];

    bytes_clear(&conn->out);
    if (!own->streams)
        http_conn_begin_stream(conn, own->reply.type, own->reply.headers);
    own->streams = true;
    own->probed = false;
    (void)snprintf(size, sizeof size, "%zx\r\n", piece->bytes.size);
    bytes_put_text(&conn->out, framed ? size : "");
    bytes_put(&conn->out, piece->bytes.data, piece->bytes.size);
    bytes_put_text(&conn->out, framed ? "\r\n" : "");
    if (!piece->last) {
        conn->server->handlers.site->task_next(own->task);
        send_out(conn);
        return;
    }
    /* Some clients overlook a missing final chunk, but all notice a truncated one. So a failed
     * response ends with the size of a chunk that never comes. */
    bytes_put_text(&conn->out, !chunks ? "" : piece->broken ? "1\r\n" : "0\r\n\r\n");
    conn->request.keep_alive = conn->request.keep_alive && !piece->broken;
    http_conn_end_stream(conn);
}

static void pump(void *ctx)
{
    struct http_conn *conn = ctx;
    struct http_job *own = &conn->request.query.job;
    struct job_piece piece;
    enum err err = conn->server->handlers.site->task_peek(own->task, &piece);
    bool failed = err != ERR_OK && err != ERR_END;

    watch_client(conn);
    /* The task is kept until its last piece is written, because it accounts for the memory and
     * limits the time that the client may take to read. */
    if (own->writes || conn->sm.now != HTTP_WAITING) {
        if (failed && !own->probed)
            http_conn_close(conn);
    } else if (err == ERR_END) {
        if (!piece.changes)
            probe_client(conn);
    } else if (failed && own->streams) {
        http_job_stop(conn);
        stream(conn, &(struct job_piece){.last = true, .broken = true});
    } else if (failed) {
        own->reply.refuse(conn, err);
        http_job_stop(conn);
    } else if (own->streams || !piece.last) {
        stream(conn, &piece);
    } else {
        http_answer(conn, &(struct http_answer){.status = HTTP_STATUS_OK,
                                                .type = own->reply.type,
                                                .headers = own->reply.headers,
                                                .body = piece.bytes,
                                                .at_once = true});
    }
}

void http_job_start(struct http_conn *conn, struct job *job, const struct http_job_reply *reply)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct http_job *own = &conn->request.query.job;
    struct job_task with = {
        .job = job,
        .bytes = reply->bytes,
        .key = conn->request.key,
        .conn = &conn->conn,
        .port = "http",
        .consistency = reply->consistency,
        .timeout_ms = reply->timeout_ms,
        .wake = pump,
        .awaited_until_ms = awaited_until_ms,
        .ctx = conn,
    };
    enum err err = handlers->site->task_new(handlers->ctx, &with, &own->task);

    own->reply = *reply;
    own->seen_ms = now_ms();
    own->seen_ms -= min_u64(conn_now_quiet_ms(&conn->conn), own->seen_ms);
    if (err != ERR_OK)
        reply->refuse(conn, err);
    else
        pump(conn);
}

void http_job_stop(struct http_conn *conn)
{
    struct http_job *own = &conn->request.query.job;

    if (own->task != NULL)
        conn->server->handlers.site->task_free(own->task);
    own->task = NULL;
}
