#include "node/api/http/http_move.h"

#include <stdlib.h>

#include "client/common/net/conn_move.h"
#include "node/api/http/http_internal.h"

enum {
    STREAK_LENGTH = 16, /* After so many requests, a connection moves. */
    SMALL_BODY_BYTES = 4096,
};

/* What a connection keeps between two requests. Its timing as a writer is learned again. */
struct http_move {
    struct conn_move socket;
    struct allowance *seat; /* Owned; NULL: none. */
    void (*leave)(struct allowance *seat);
    struct in6_addr address;
    uint64_t report_ms;
};

/* Of all workers. They order no other memory. */
static _Atomic uint32_t query_count, write_count;

/* Count the request, and return the length of its streak. Queries and writes have one each, so
 * that a script which reads a site counts as alone while devices write to it. */
static uint32_t extend_streak(struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    bool is_query = request->query.job.task != NULL;
    struct http_streak *streak = is_query ? &conn->queries : &conn->writes;
    uint32_t before;

    if (!is_query && !request->has_stored)
        return 0;
    before =
        atomic_fetch_add_explicit(is_query ? &query_count : &write_count, 1, memory_order_relaxed);
    streak->length = before == streak->end ? streak->length + 1 : 1;
    streak->end = before + 1;
    if (request->query.job.streams || request->body_size > SMALL_BODY_BYTES)
        streak->length = 0;
    return streak->length;
}

bool http_move_if_due(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct http_move *move;

    if (extend_streak(conn) < STREAK_LENGTH || handlers->move == NULL || conn->server->draining ||
        conn->input.size > 0)
        return false;
    move = malloc(sizeof *move);
    if (move == NULL || !conn_move_out(&conn->conn, &move->socket)) {
        free(move);
        return false;
    }
    *move = (struct http_move){move->socket, conn->seat, handlers->leave, conn->address,
                               conn->report_ms};
    conn->seat = NULL;
    http_conn_close(conn);
    handlers->move(handlers->ctx, move);
    return true;
}

/* The server may have begun to demand TLS while the connection was in neither list. */
static void continue_on(struct http_conn *conn, const struct http_move *move)
{
    conn->seat = move->seat;
    conn->address = move->address;
    conn->report_ms = move->report_ms;
    conn->is_reused = true;
    if (conn_move_in(&conn->conn, move->socket) != ERR_OK ||
        (conn->server->options.tls_demand && !conn_is_encrypted(&conn->conn))) {
        http_conn_close(conn);
        return;
    }
    http_server_watch(conn->server);
    conn_read(&conn->conn, true);
}

void http_move_adopt(struct http_server *server, struct http_move *move)
{
    struct http_conn *conn = server != NULL ? http_conn_new(server, &(unsigned){0}) : NULL;

    if (conn != NULL) {
        continue_on(conn, move);
    } else {
        conn_move_drop(move->socket);
        if (move->seat != NULL)
            move->leave(move->seat);
    }
    free(move);
}
