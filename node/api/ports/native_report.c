#include "node/api/ports/native_report.h"

#include "client/common/net/refusal.h"
#include "node/deliveries/deliveries.h"

enum { ROWS_EVERY_MS = 1000 }; /* Each of a client's rows may be refused. */

static struct deliveries_peer sender_of(const struct native_conn *conn,
                                        const struct access_key *key)
{
    return (struct deliveries_peer){PORT_FLOWS_NATIVE, conn->address, &conn->server->worker->access,
                                    .key = key};
}

static void refuse(const struct native_conn *conn, const struct access_key *key,
                   enum deliveries_reason reason, const char *cause)
{
    struct deliveries_peer sender = sender_of(conn, key);

    if (!conn->admin)
        deliveries_refuse(&sender, reason, cause, NULL, worker_now_ms());
}

void native_report_delivery(struct native_conn *conn)
{
    uint64_t loop_ms = uv_now(&conn->server->worker->loop);
    struct deliveries_peer sender = sender_of(conn, &conn->credential);

    if (!conn->admin && loop_ms >= conn->delivery_ms)
        conn->delivery_ms = loop_ms + deliveries_add(&sender, worker_now_ms());
}

void native_report_rows(struct native_conn *conn, enum err code, const char *cause)
{
    uint64_t loop_ms = uv_now(&conn->server->worker->loop);
    bool is_login = code == ERR_DENIED && conn->seat == NULL && conn->key.kind != ACCESS_TRUSTED;

    if (!native_is_lasting(code) || loop_ms < conn->refusal_ms)
        return;
    conn->refusal_ms = loop_ms + ROWS_EVERY_MS;
    refuse(conn, &conn->credential, is_login ? DELIVERIES_LOGIN : DELIVERIES_ROWS, cause);
}

void native_report_login(const struct native_conn *conn, const struct access_key *key)
{
    refuse(conn, key, DELIVERIES_LOGIN, err_detail());
}

void native_report_outdated(const struct native_conn *conn)
{
    struct deliveries_peer sender = sender_of(conn, NULL);

    if (!conn->admin)
        deliveries_refuse(&sender, DELIVERIES_LOGIN, err_detail(),
                          "upgrade the gateway or the program at that address, and restart it",
                          worker_now_ms());
}

void native_report_end(struct frame_conn *frames, enum err err)
{
    const struct native_conn *conn = CONTAINER_OF(frames, struct native_conn, frames);
    struct slice plaintext = frames->conn.refused;

    /* The library connects to several nodes at once, so a short command often exits during a
     * handshake. A client that rejects the certificate sends an alert first. */
    if (refusal_is_of_handshake(&frames->conn)) {
        if (conn_tls_is_rejected(frames->conn.tls))
            refuse(conn, NULL, DELIVERIES_HANDSHAKE, err_detail());
    } else if (err == ERR_VERSION && plaintext.size > 0 && !slice_contains(plaintext, " HTTP/")) {
        refuse(conn, NULL, DELIVERIES_PLAINTEXT, err_detail());
    }
}
