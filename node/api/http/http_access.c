/*
 * http_access.c - who sends a request, and with what rights: decided before a byte of the body is
 * looked at, unless that is a short form for /query.
 *
 *    Authorization: Token T, Bearer T, Basic (any name, T)    else    ?p=T    else the certificate
 */
#include <string.h>
#include <strings.h>

#include "client/common/formats/base64.h"
#include "client/common/net/token.h"
#include "node/api/http/http_internal.h"

/* Keep what a token is known by. A text that cannot be hashed is known to nobody. */
static void take_token(struct access_key *key, const char *token, size_t size)
{
    *key = (struct access_key){.kind = ACCESS_TOKEN};
    if (token_hash(token, size, key->hash) != ERR_OK)
        *key = (struct access_key){0};
}

void http_access_header(struct http_request *request)
{
    const char *value = request->value;
    size_t word = strcspn(value, " ");
    const char *secret = value + word + strspn(value + word, " ");
    char text[sizeof request->value];
    const char *colon;
    size_t size;

    if ((word == 5 && strncasecmp(value, "Token", word) == 0) ||
        (word == 6 && strncasecmp(value, "Bearer", word) == 0)) {
        take_token(&request->key, secret, strlen(secret));
    } else if (word == 5 && strncasecmp(value, "Basic", word) == 0) {
        request->is_basic = true;
        size = base64_decode(slice_from_text(secret), text);
        colon = memchr(text, ':', size);
        if (colon != NULL)
            take_token(&request->key, colon + 1, (size_t)(text + size - colon - 1));
    }
}

/* Where the headers say nothing, the URL or the certificate may. */
static void find_key(const struct http_conn *conn, struct access_key *key)
{
    const struct identity *identity = conn_identity(&conn->conn);
    char token[HTTP_URL_MAX + 1];

    if (http_query_parameter(conn, "p", token, sizeof token) && token[0] != '\0') {
        take_token(key, token, strlen(token));
    } else if (identity != NULL && identity->node == 0) {
        key->kind = ACCESS_CERTIFICATE;
        (void)strncpy(key->name, identity->uri + identity->name_at, ACCESS_NAME_MAX);
    }
}

bool http_access_allows(struct http_conn *conn, unsigned roles, struct slice database)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct access_key *key = &conn->request.key;
    enum err err;

    if (handlers->judge == NULL)
        return true;
    if (key->kind == ACCESS_NOBODY)
        find_key(conn, key);
    if (conn->seat != NULL)
        conn->known_ms = conn->request.since_ms;
    err = handlers->judge(handlers->ctx, key, roles, database, &conn->seat);
    if (err == ERR_DENIED)
        http_refuse(conn, conn->seat != NULL ? HTTP_STATUS_FORBIDDEN : HTTP_STATUS_UNAUTHORIZED,
                    "%s", err_detail());
    else if (err != ERR_OK)
        http_refuse(conn, HTTP_STATUS_SERVICE_UNAVAILABLE, "%s", err_detail());
    if (err == ERR_DENIED && handlers->denied != NULL)
        handlers->denied(handlers->ctx, &conn->conn, key, roles, conn->request.route->path);
    return err == ERR_OK;
}

bool http_access_is_stranger(const struct http_conn *conn)
{
    return conn->server->handlers.judge != NULL && conn->seat == NULL;
}

void http_access_note_write(struct http_conn *conn)
{
    enum { NOTE_MS = 1000 };
    const struct http_handlers *handlers = &conn->server->handlers;
    struct access_key key = conn->request.key;
    uint64_t now_ms = uv_now(conn->server->loop);

    if (handlers->writes == NULL || now_ms < conn->note_ms)
        return;
    conn->note_ms = now_ms + NOTE_MS;
    if (key.kind == ACCESS_NOBODY)
        find_key(conn, &key);
    handlers->writes(handlers->ctx, &conn->conn, &key);
}

bool http_access_check_again(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct http_request *request = &conn->request;

    if (conn->seat != NULL)
        handlers->leave(conn->seat);
    conn->seat = NULL;
    conn->known_ms = uv_now(conn->server->loop);
    if (handlers->judge == NULL || request->route == NULL || request->route->roles == 0)
        return true;
    if (request->key.kind == ACCESS_NOBODY)
        find_key(conn, &request->key);
    return handlers->judge(handlers->ctx, &request->key, request->route->roles,
                           (struct slice){"", 0}, &conn->seat) == ERR_OK;
}
