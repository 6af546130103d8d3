/*
 * http_database.c - chooses the database and the retention policy that a write goes to.
 *
 *     db=d&rp=r, bucket=d/r    policy r of d, which must exist (but see policy_means_default())
 *     db=d, bucket=d           the default policy of d
 *
 * If the request names no database, d is `default`.
 */
#include <stdio.h>

#include "node/api/http/http_database.h"
#include "node/api/http/http_internal.h"
#include "storage/base/clk.h"

static enum err check_name(const char *parameter, const char *name)
{
    if (strlen(name) > NAME_SIZE_MAX)
        return err_set(ERR_INVALID, "parameter %s: the name must not exceed %d bytes", parameter,
                       NAME_SIZE_MAX);
    for (const char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x20 || *at == 0x7f)
            return err_set(ERR_INVALID,
                           "parameter %s: the name must not contain control characters", parameter);
    }
    return ERR_OK;
}

static enum err read_name(const struct http_conn *conn, const char *parameter, char *name)
{
    if (!http_parameter(conn, parameter, name))
        return err_set(ERR_INVALID, "parameter %s: %% must be followed by two hex digits",
                       parameter);
    return ERR_OK;
}

static enum err resolve(struct http_conn *conn, const char *policy, char *name)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct policy_request request = {.database = {name, strlen(name)},
                                     .policy = {policy, strlen(policy)},
                                     .key = &conn->request.key};
    struct policy_storage storage;
    enum err err;

    conn->request.database_size = (uint32_t)strnlen(name, NAME_SIZE_MAX);
    memcpy(conn->request.database, name, conn->request.database_size);
    if (conn->write.since_ns == 0)
        conn->write.since_ns = clk_now_ns();
    request.since_ns = conn->write.since_ns;
    err = handlers->site->find_policy(handlers->ctx, &request, &storage);
    if (err == ERR_OK)
        memcpy(name, storage.text, storage.size + 1);
    return err;
}

uint64_t http_database_held_ms(const struct http_conn *conn)
{
    return conn->write.since_ns == 0 ? 0 : (clk_now_ns() - conn->write.since_ns) / NS_PER_MS;
}

enum err http_database_resolve(struct http_conn *conn, char *name)
{
    char policy[HTTP_URL_MAX + 1];
    enum err err = read_name(conn, "rp", policy);

    return err != ERR_OK ? err : resolve(conn, policy, name);
}

enum err http_database_read(struct http_conn *conn, char *name)
{
    const char *parameter = conn->write.dialect == HTTP_V2 ? "bucket" : "db";
    char policy[HTTP_URL_MAX + 1], *slash;
    enum err err = read_name(conn, parameter, name);

    if (err != ERR_OK)
        return err;
    slash = conn->write.dialect == HTTP_V2 ? strchr(name, '/') : NULL;
    if (slash != NULL) {
        *slash = '\0';
        (void)snprintf(policy, sizeof policy, "%s", slash + 1);
    }
    if (name[0] == '\0')
        (void)snprintf(name, HTTP_URL_MAX + 1, "default");
    err = check_name(parameter, name);
    if (err != ERR_OK)
        return err;
    return slash != NULL ? resolve(conn, policy, name) : http_database_resolve(conn, name);
}
