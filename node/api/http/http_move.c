#include "node/api/http/http_move.h"

#include <stdlib.h>

#include "client/common/net/conn_move.h"
#include "node/api/http/http_internal.h"

enum { LONE_QUERIES = 16 }; /* After so many in a row, a connection moves. */

/* What a connection keeps between two requests. Its timing as a writer is learned again. */
struct http_move {
    struct conn_move socket;
    struct allowance *seat; /* Owned; NULL: none. */
    void (*leave)(struct allowance *seat);
    struct in6_addr address;
    uint64_t report_ms;
};

static _Atomic uint32_t query_count; /* Of all workers. It orders no other memory. */

void http_move_count_query(struct http_streak *streak)
{
    uint32_t before = atomic_fetch_add_explicit(&query_count, 1, memory_order_relaxed);

    streak->length = before == streak->end ? streak->length + 1 : 1;
    streak->end = before + 1;
}

bool http_move_if_due(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct http_move *move;

    if (conn->streak.length < LONE_QUERIES || handlers->move == NULL || conn->server->draining ||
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
