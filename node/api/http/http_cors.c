#include "node/api/http/http_cors.h"

#include <string.h>
#include <strings.h>

#include "client/common/net/name_list.h"
#include "node/api/http/http_internal.h"

/* ---- Headers ------------------------------------------------------------------------------- */

static void note_host(struct http_cors *cors, const char *host)
{
    size_t size = strlen(host);

    if (cors->has_host)
        cors->is_mixed |= strcasecmp(cors->host, host) != 0;
    else if (size < sizeof cors->host)
        memcpy(cors->host, host, size + 1);
    cors->has_host = true;
}

void http_cors_header(struct http_cors *cors, const char *field, const char *value)
{
    if (strcasecmp(field, "Host") == 0) {
        note_host(cors, value);
    } else if (strcasecmp(field, "Origin") == 0) {
        const char *mark = strstr(value, "://"); /* That of a local file is "null". */

        note_host(cors, mark != NULL ? mark + strlen("://") : "");
    } else if (strcasecmp(field, "User-Agent") == 0) {
        cors->is_mozilla = text_starts_with(value, "Mozilla/5.0") &&
                           strstr(value, "PowerShell/") == NULL &&
                           strstr(value, "(compatible") == NULL;
    } else if (strcmp(field, "Connection") == 0) {
        cors->keeps_alive = strcmp(value, "keep-alive") == 0;
    } else if (strcasecmp(field, "Accept-Language") == 0) {
        cors->has_language = true;
    } else if (strcasecmp(field, "Sec-Fetch-Site") == 0) {
        cors->is_cross_site = text_has_suffix(value, "-site");
    } else if (strcasecmp(field, "Sec-Fetch-Dest") == 0) {
        cors->is_document = strcmp(value, "document") == 0;
    }
}

/* ---- Without authentication ---------------------------------------------------------------- */

/* Some browsers let a script choose its User-Agent, but none lets it remove Accept-Language, or
 * change "Connection: keep-alive". Programs that send the former spell the latter otherwise
 * (Node.js, WinHTTP), or omit it (Grafana's proxy). */
static bool is_browser(const struct http_request *request)
{
    const struct http_cors *cors = &request->cors;

    return request->from_page || cors->is_mozilla || (cors->has_language && cors->keeps_alive);
}

/* Anybody can make a public name point at a node, but not one of these. */
static bool is_safe_host(const char *host, const char *listed)
{
    static const char *const suffixes[] = {".localhost", ".local", ".internal", ".home.arpa",
                                           ".lan"};
    size_t size = strcspn(host, ":"); /* Of an IPv6 address, this leaves a part without a dot. */
    struct slice name;

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        size_t suffix = strlen(suffixes[i]);

        if (size > suffix && strncasecmp(host + size - suffix, suffixes[i], suffix) == 0)
            return true;
    }
    while (listed != NULL && name_list_next(&listed, &name)) {
        if (name.size == size && strncasecmp(host, name.data, size) == 0)
            return true;
    }
    return size > 0 && (memchr(host, '.', size) == NULL || strspn(host, "0123456789.") == size);
}

static const char *object_to_foreign_page(const struct http_conn *conn)
{
    const struct http_cors *cors = &conn->request.cors;

    if ((conn->request.from_page && (cors->is_mixed || cors->host[0] == '\0')) ||
        (cors->is_cross_site && !cors->is_document))
        return "a node without authentication refuses requests from other web pages: set "
               "access.required, and give the page a token; a proxy must pass on Host with its "
               "port";
    if (cors->has_host && is_browser(&conn->request) && conn->conn.tls == NULL &&
        !is_safe_host(cors->host, conn->server->options.browser_names))
        return "a node without authentication refuses browsers that use a public DNS name: open "
               "it at its IP address, add the name to listen.browser_names, or set access.required";
    return NULL;
}

/* ---- Routes -------------------------------------------------------------------------------- */

static bool is_at(const struct http_conn *conn, const char *path)
{
    size_t size = strlen(path);

    return !conn->server->options.admin && strcspn(conn->request.url, "?") == size &&
           memcmp(conn->request.url, path, size) == 0;
}

bool http_cors_is_open(const struct http_conn *conn)
{
    static const char *const paths[] = {"/write",    "/api/v2/write", "/api/v3/write_lp",
                                        "/query",    "/ping",         "/health",
                                        "/settings", "/v1/metrics"};

    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        if (is_at(conn, paths[i]))
            return conn->server->handlers.judge != NULL;
    }
    return false;
}

const char *http_cors_headers(const struct http_conn *conn)
{
    if (!conn->request.from_page || !http_cors_is_open(conn))
        return "";
    return "Access-Control-Allow-Origin: *\r\nAccess-Control-Expose-Headers: *\r\n";
}

const char *http_cors_objection(const struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    bool authenticates = conn->server->handlers.judge != NULL;
    const char *objection = authenticates ? NULL : object_to_foreign_page(conn);

    if (objection != NULL)
        return objection;
    if (!request->from_page || conn->parser.method == HTTP_OPTIONS || !is_at(conn, "/query"))
        return NULL;
    if (authenticates && request->key.kind == ACCESS_TOKEN && !request->is_basic)
        return NULL;
    return "a cross-origin request (Origin header) to /query requires a site with access.required, "
           "and \"Authorization: Token ...\" or p=";
}
