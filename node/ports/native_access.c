/*
 * native_access.c - who is at the other end of a native connection, and which frames it may send.
 *
 * Rights are looked up for each frame, so a change counts for open connections too.
 */
#include <stdio.h>
#include <string.h>

#include "client/net/token.h"
#include "client/wire/level.h"
#include "client/wire/message.h"
#include "node/ports/native_internal.h"
#include "node/worker/gate.h"

/* What frames need one of these roles. Those that are not listed are an admin's. */
static const struct {
    uint16_t type;
    uint8_t roles; /* 0: none. */
} needs[] = {
    {FRAME_HELLO, 0},
    {FRAME_PING, 0},
    {FRAME_AUTH, 0},
    {FRAME_CANCEL, 0}, /* Of a query that the connection may have asked. */
    {FRAME_TOPOLOGY, ACCESS_READER | ACCESS_WRITER},
    {FRAME_DECLARE, ACCESS_WRITER},
    {FRAME_WRITE, ACCESS_WRITER},
    {FRAME_USE, 0}, /* Judged with its database. */
    {FRAME_RESOLVE, ACCESS_READER | ACCESS_WRITER},
    {FRAME_ROW, ACCESS_WRITER},
    {FRAME_LEASE, ACCESS_WRITER},
    {FRAME_QUERY, ACCESS_READER},
    {FRAME_INFLUXQL, ACCESS_READER | ACCESS_WRITER}, /* The task judges each statement. */
    {FRAME_INFLUXQL_MORE, ACCESS_READER | ACCESS_WRITER},
    {FRAME_STATUS, ACCESS_READER},
    {FRAME_DATABASE, ACCESS_READER}, /* native_access_allows() checks the operation. */
};

static const struct slice no_database = {"", 0};

static bool is_stranger(const struct native_conn *conn)
{
    return conn->key.kind != ACCESS_TRUSTED && conn->seat == NULL;
}

static enum err take_seat(struct native_conn *conn)
{
    enum err err = gate_seat(conn->server->worker, &conn->key, &conn->seat);

    conn->frames.reader.payload_max =
        is_stranger(conn) ? NATIVE_STRANGER_PAYLOAD : FRAME_PAYLOAD_MAX;
    return err;
}

enum err native_access_greet(struct native_conn *conn)
{
    const struct identity *identity = conn_identity(&conn->frames.conn);
    const struct worker *worker = conn->server->worker;
    bool named = identity != NULL && identity->node == 0;
    enum err err;

    (void)snprintf(conn->name, sizeof conn->name, "%.*s", (int)ACCESS_NAME_MAX,
                   named ? identity->uri + identity->name_at : "");
    conn->key = (struct access_key){0};
    if (conn->admin || !worker->node->options.access.required) {
        conn->key.kind = ACCESS_TRUSTED;
    } else if (named) {
        conn->key.kind = ACCESS_CERTIFICATE;
        memcpy(conn->key.name, conn->name, sizeof conn->name);
    }
    err = take_seat(conn);
    /* A client of level 1 has no token to show, and one that is early had better try another
     * node. */
    if (err == ERR_OK && (conn->level < LEVEL_ACCESS || (named && !worker->access_current)))
        err = native_access_judge(conn, ACCESS_ROLES, no_database);
    return err;
}

enum err native_access_token(struct native_conn *conn, const struct buf *payload)
{
    const struct worker *worker = conn->server->worker;
    struct access_key key = {.kind = ACCESS_TOKEN};
    bool trusted = conn->key.kind == ACCESS_TRUSTED;
    enum err err = token_hash((const char *)payload->bytes, payload->size, key.hash);
    const struct access_client *client;

    if (err != ERR_OK || conn->admin)
        return err;
    /* All nodes have to find the same name, or a batch that is sent again has another producer. */
    client = access_find(&worker->access, &key);
    if (client == NULL)
        return trusted && worker->access_current
                   ? ERR_OK
                   : gate_judge(worker, &key, ACCESS_ROLES, no_database);
    memcpy(conn->name, client->name, sizeof conn->name);
    if (!trusted)
        conn->key = key;
    return take_seat(conn);
}

static enum err check_type(const struct native_conn *conn, uint16_t type)
{
    for (size_t i = 0; i < sizeof needs / sizeof *needs; i++) {
        if (needs[i].type == type)
            return needs[i].roles == 0 ? ERR_OK
                                       : native_access_judge(conn, needs[i].roles, no_database);
    }
    return native_access_judge(conn, ACCESS_ADMIN, no_database);
}

bool native_access_wants(void *frames, const struct frame_header *header)
{
    struct native_conn *conn = frames;
    enum err err = ERR_OK;

    if (!conn->greeted && header->type != FRAME_HELLO)
        frame_conn_close(frames, "the first frame was not HELLO");
    if (is_stranger(conn) && conn->frames.out_bytes > NATIVE_STRANGER_OUT)
        frame_conn_close(frames, "an unauthenticated client is not reading its responses");
    if (conn->frames.conn.closing)
        return false;
    if (is_stranger(conn))
        err = take_seat(conn);
    if (err == ERR_OK)
        err = check_type(conn, header->type);
    if (err != ERR_OK)
        native_refuse(conn, header->request, err, err == ERR_DENIED ? 0 : NATIVE_RETRY_MS);
    return err == ERR_OK;
}

bool native_access_allows(struct native_conn *conn, const struct frame_header *header,
                          const struct buf *payload)
{
    struct message_database message;
    enum err err;

    if (!native_access_wants(&conn->frames, header))
        return false;
    if (header->type != FRAME_DATABASE)
        return true;
    /* A reader of all databases may list them. Everything else requires an admin. */
    if (message_get_database(payload->bytes, payload->size, &message) == ERR_OK &&
        message.op == DATABASE_LIST && native_access_limits(conn) == NULL)
        return true;
    err = native_access_judge(conn, ACCESS_ADMIN, no_database);
    if (err != ERR_OK)
        native_refuse(conn, header->request, err, err == ERR_DENIED ? 0 : NATIVE_RETRY_MS);
    return err == ERR_OK;
}

void native_access_tick(struct native_server *server, uint64_t now_ms)
{
    bool changed = server->access_changes != server->worker->access_changes;
    uint32_t strangers = 0;

    server->access_changes = server->worker->access_changes;
    for (struct native_conn *conn = server->conns; conn != NULL; conn = conn->next) {
        if (changed && take_seat(conn) != ERR_OK)
            frame_conn_close(&conn->frames, err_detail());
        else if (!is_stranger(conn))
            conn->since_ms = now_ms;
        else if (access_stranger_is_late(now_ms - conn->since_ms, strangers++))
            frame_conn_close(&conn->frames, conn->greeted ? "timed out waiting for authentication"
                                                          : "timed out waiting for HELLO");
    }
}

enum err native_access_producer(const struct native_conn *conn, struct entry_header header,
                                struct buf *entry)
{
    char text[sizeof header.producer + sizeof conn->name];
    uint8_t hash[TOKEN_HASH_SIZE];
    enum err err;

    if (conn->name[0] == '\0' || header.producer == 0)
        return ERR_OK;
    memcpy(text, &header.producer, sizeof header.producer);
    memcpy(text + sizeof header.producer, conn->name, sizeof conn->name);
    err = token_hash(text, sizeof header.producer + strlen(conn->name), hash);
    if (err != ERR_OK)
        return err;
    memcpy(&header.producer, hash, sizeof header.producer);
    header.producer |= 1; /* 0 would mean that there is none. */
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    return ERR_OK;
}

enum err native_access_judge(const struct native_conn *conn, unsigned roles, struct slice database)
{
    return gate_judge(conn->server->worker, &conn->key, roles, database);
}

enum err native_access_declare(const struct native_conn *conn, const struct buf *payload)
{
    struct reader reader = reader_on(payload->bytes, payload->size);
    struct reader key;
    struct slice name;

    name.data = reader_string(&reader, KEY_SIZE_MAX, &name.size);
    key = reader_on(name.data, name.size);
    name.data = reader_string(&key, NAME_SIZE_MAX, &name.size);
    /* Without a name, the declaration is refused for that. */
    return native_access_judge(conn, ACCESS_WRITER, name);
}

const struct access_key *native_access_limits(const struct native_conn *conn)
{
    const struct access_client *client = access_find(&conn->server->worker->access, &conn->key);

    return client != NULL && client->databases.size > 0 ? &conn->key : NULL;
}
