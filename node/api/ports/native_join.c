/*
 * native_join.c - JOIN, the one request that an unauthenticated client can send to the meta leader.
 *
 *    the connection's worker --mail--> worker 0: invitations_screen() --mail--> native_forward()
 *
 * A connection has one such request at a time, so it cannot use up the node's bytes in flight.
 */
#include <stdlib.h>

#include "client/common/net/networks.h"
#include "client/common/protocol/join_wire.h"
#include "node/api/ports/native_internal.h"
#include "node/site/audit/audit_tally.h"
#include "node/site/invitations/invitations.h"

struct screening {
    struct native_conn *conn;
    struct worker *origin;
    struct native_frame header;
    struct buf *payload; /* Counted. */
    struct in6_addr source;
    struct err_note result;
};

static void screened(struct worker *worker, void *arg)
{
    struct screening *screening = arg;
    struct native_conn *conn = screening->conn;
    enum err err = err_restore(&screening->result);

    if (err != ERR_OK && err != ERR_UNAVAILABLE) {
        struct audit_peer peer = {.port = "native", .address = screening->source};
        struct audit_origin origin = audit_origin_of(&peer, "");

        audit_tally_count(&origin);
    }
    if (!conn->gone && err == ERR_OK)
        native_forward(conn, &screening->header, screening->payload);
    else if (!conn->gone)
        native_refuse(conn, screening->header.request, err,
                      err == ERR_BUSY || err == ERR_UNAVAILABLE ? NATIVE_RETRY_MS : 0);
    buf_unref(screening->payload);
    free(screening);
    native_request_ends(conn, 0);
    worker->requests--;
}

static void screen(struct worker *worker, void *arg)
{
    struct screening *screening = arg;
    struct slice payload = {(const char *)screening->payload->bytes, screening->payload->size};

    err_save(&screening->result, atomic_load(&worker->node->stopping)
                                     ? err_set(ERR_UNAVAILABLE, "the node is shutting down")
                                     : invitations_screen(worker, &screening->source, payload));
    worker_call(worker, screening->origin, screened, screening);
}

static enum err check(const struct native_conn *conn, const struct buf *payload)
{
    if (!conn_is_encrypted(&conn->frames.conn))
        return err_set(ERR_DENIED, "JOIN needs a connection with TLS");
    if (payload->size > JOIN_REQUEST_MAX)
        return err_set(ERR_TOO_LARGE, "a JOIN frame has at most %d bytes", (int)JOIN_REQUEST_MAX);
    if (conn->requests > 0)
        return err_set(ERR_INVALID, "JOIN must be the only request in flight on its connection");
    return ERR_OK;
}

void native_join_serve(struct native_conn *conn, const struct native_frame *header,
                       struct buf *payload)
{
    struct worker *worker = conn->server->worker;
    enum err err = check(conn, payload);
    struct screening *screening = err == ERR_OK ? malloc(sizeof *screening) : NULL;
    struct sockaddr_storage remote;

    if (screening == NULL) {
        native_refuse(conn, header->request,
                      err != ERR_OK ? err : err_set(ERR_NO_MEMORY, "a request to join"), 0);
        return;
    }
    remote = conn_remote(&conn->frames.conn);
    *screening = (struct screening){.conn = conn,
                                    .origin = worker,
                                    .header = *header,
                                    .payload = buf_ref(payload),
                                    .source = networks_address(&remote)};
    native_request_begins(conn, 0);
    worker->requests++;
    worker_call(worker, &worker->node->workers[0], screen, screening);
}
