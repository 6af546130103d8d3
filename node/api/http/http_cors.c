/*
 * http_cors.c - what a web page from another origin may request through its visitor's browser.
 *
 * A node often has no authentication, and a browser on the same network runs scripts from anywhere.
 * The browser marks their requests with an `Origin` header, and these rules apply to them:
 *
 *   writes, /ping, /health, /settings   Any page may send them and read the response. A browser
 *                                       sends a plain POST without a preflight request anyway.
 *   /query                              It requires access.required, and a token that the page
 *                                       itself presents. A browser adds certificates and Basic
 *                                       passwords for any page, so they prove nothing.
 *   other routes, and the admin port    The browser hides the response from the page.
 */
#include "node/api/http/http_cors.h"

#include <string.h>

#include "node/api/http/http_internal.h"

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
            return true;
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

    if (!request->from_page || conn->parser.method == HTTP_OPTIONS || !is_at(conn, "/query"))
        return NULL;
    if (conn->server->handlers.judge != NULL && request->key.kind == ACCESS_TOKEN &&
        !request->is_basic)
        return NULL;
    return "a cross-origin request (Origin header) to /query requires a site with access.required, "
           "and \"Authorization: Token ...\" or p=";
}
