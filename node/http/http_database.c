/*
 * http_database.c - which database a write goes to.
 *
 *     db=d&rp=r, bucket=d/r    d/r if there is one and the sender may write to it, else d
 *
 * The policy `autogen` is d itself. Without a name d is `default`.
 */
#include <stdio.h>

#include "node/http/http_internal.h"
#include "node/influxql/influxql_site.h"
#include "storage/base/clk.h"

static enum err check_name(const char *parameter, const char *name)
{
    if (strlen(name) > NAME_SIZE_MAX)
        return err_set(ERR_INVALID, "parameter %s: a name has at most %d bytes", parameter,
                       NAME_SIZE_MAX);
    for (const char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x20 || *at == 0x7f)
            return err_set(ERR_INVALID, "parameter %s: control characters are no name", parameter);
    }
    return ERR_OK;
}

/* Append the policy to the name, if that gives a database. */
static enum err add_policy(struct http_conn *conn, const char *policy, char *name)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    size_t size = strlen(name), whole = size + 1 + strlen(policy);
    enum err err;

    if (policy[0] == '\0' || strcmp(policy, INFLUXQL_AUTOGEN) == 0 || whole > NAME_SIZE_MAX)
        return ERR_OK;
    if (conn->write.since_ns == 0)
        conn->write.since_ns = clk_now_ns();
    name[size] = '/';
    memcpy(name + size + 1, policy, whole - size);
    err = handlers->site->find_policy(handlers->ctx, &conn->request.key,
                                      (struct slice){name, whole}, conn->write.since_ns);
    if (err != ERR_NOT_FOUND)
        return err;
    name[size] = '\0';
    return ERR_OK;
}

enum err http_database_read(struct http_conn *conn, char *name)
{
    const char *parameter = conn->write.dialect == HTTP_V2 ? "bucket" : "db";
    char policy[HTTP_URL_MAX + 1], *slash;
    enum err err;

    if (!http_parameter(conn, parameter, name))
        return err_set(ERR_INVALID, "parameter %s: a %% has to be followed by two digits",
                       parameter);
    slash = conn->write.dialect == HTTP_V2 ? strchr(name, '/') : NULL;
    if (slash != NULL) {
        *slash = '\0';
        (void)snprintf(policy, sizeof policy, "%s", slash + 1);
    } else {
        (void)http_parameter(conn, "rp", policy); /* What cannot be decoded names no policy. */
    }
    if (name[0] == '\0')
        (void)snprintf(name, HTTP_URL_MAX + 1, "default");
    err = check_name(parameter, name);
    return err != ERR_OK ? err : add_policy(conn, policy, name);
}
