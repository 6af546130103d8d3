/* The table of routes, and the routes that need no file of their own. */
#include <stdio.h>
#include <string.h>

#include "node/api/http/http_alarms.h"
#include "node/api/http/http_cors.h"
#include "node/api/http/http_dashboards.h"
#include "node/api/http/http_fleet.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/http_otlp.h"
#include "node/api/http/http_problems.h"
#include "node/api/http/http_promql.h"
#include "node/api/http/http_webhooks.h"

static void answer_json(struct http_conn *conn, unsigned status, const char *headers,
                        struct bytes *body)
{
    bytes_put_text(body, "\n");
    http_answer(conn, &(struct http_answer){.status = status,
                                            .type = "application/json",
                                            .headers = headers,
                                            .body = {(const char *)body->data, body->size}});
    bytes_fini(body);
}

/* ---- Errors -------------------------------------------------------------------------------- */

/* Clients of InfluxDB 1.x read "error", those of 2.x "code" and "message". */
void http_route_error(struct http_conn *conn, unsigned status, const char *headers,
                      const char *text)
{
    struct bytes body = {0};

    if (http_otlp_error(conn, status, headers, text))
        return;
    bytes_put_text(&body, "{\"code\":");
    http_put_json_string(&body, http_status_code(status));
    bytes_put_text(&body, ",\"message\":");
    http_put_json_string(&body, text);
    bytes_put_text(&body, ",\"error\":");
    http_put_json_string(&body, text);
    bytes_put_text(&body, "}\n");
    http_answer(conn, &(struct http_answer){.status = status,
                                            .type = "application/json",
                                            .headers = headers,
                                            .body = bytes_text(&body),
                                            .problem = text});
    bytes_fini(&body);
}

/* ---- The short pages ----------------------------------------------------------------------- */

static void ping(struct http_conn *conn)
{
    char verbose[HTTP_URL_MAX + 1];
    struct bytes body = {0};

    if (!http_parameter(conn, "verbose", verbose) || verbose[0] == '\0' ||
        strcmp(verbose, "0") == 0 || strcmp(verbose, "false") == 0) {
        http_answer(conn, &(struct http_answer){.status = HTTP_STATUS_NO_CONTENT});
        return;
    }
    bytes_put_text(&body, "{\"version\":\"1.8-millrace");
    bytes_put_text(&body, conn->server->options.version);
    bytes_put_text(&body, "\"}");
    answer_json(conn, HTTP_STATUS_OK, NULL, &body);
}

/* QuestDB's clients ask this first, without their token. Version 1 is text; later ones are not. */
static void protocol_settings(struct http_conn *conn)
{
    struct bytes body = {0};

    bytes_put_text(&body, "{\"config\":{\"line.proto.support.versions\":[1]}}");
    answer_json(conn, HTTP_STATUS_OK, NULL, &body);
}

/* Only says that the process runs and its loop turns. */
static void health(struct http_conn *conn)
{
    struct bytes body = {0};

    bytes_put_text(&body,
                   "{\"name\":\"millrace\",\"status\":\"pass\",\"message\":\"alive\",\"checks\":[],"
                   "\"version\":");
    http_put_json_string(&body, conn->server->options.version);
    bytes_put_text(&body, "}");
    answer_json(conn, HTTP_STATUS_OK, NULL, &body);
}

static void answer_unavailable(struct http_conn *conn, const char *state, const char *why)
{
    struct bytes body = {0};

    bytes_put_text(&body, "{\"status\":");
    http_put_json_string(&body, state);
    bytes_put_text(&body, ",\"reason\":");
    http_put_json_string(&body, why);
    bytes_put_text(&body, "}");
    answer_json(conn, HTTP_STATUS_SERVICE_UNAVAILABLE, "Retry-After: 1\r\n", &body);
}

/* Says whether a write that is sent now can be acknowledged. */
static void ready(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct bytes body = {0};
    char why[ERR_DETAIL_MAX] = "";

    if (handlers->ready(handlers->ctx, why, sizeof why) == ERR_OK) {
        bytes_put_text(&body, "{\"status\":\"ready\"");
        if (why[0] != '\0') {
            bytes_put_text(&body, ",\"note\":");
            http_put_json_string(&body, why);
        }
        bytes_put_text(&body, "}");
        answer_json(conn, HTTP_STATUS_OK, NULL, &body);
        return;
    }
    answer_unavailable(conn, "not ready", why);
}

/* Says whether the node is ready, and also leads. A load balancer can then spare writes a hop. */
static void ready_leader(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;

    if (handlers->leads != NULL && handlers->leads(handlers->ctx))
        ready(conn);
    else
        answer_unavailable(conn, "not leader",
                           "this node leads no shard; /ready says whether it takes writes");
}

static void metrics(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct bytes body = {0};

    handlers->metrics(handlers->ctx, &body);
    http_answer(conn, &(struct http_answer){.status = HTTP_STATUS_OK,
                                            .type = "text/plain; version=0.0.4; charset=utf-8",
                                            .body = {(const char *)body.data, body.size}});
    bytes_fini(&body);
}

static void status(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct bytes body = {0};

    handlers->status(handlers->ctx, &conn->request.key, &body);
    answer_json(conn, HTTP_STATUS_OK, NULL, &body);
}

/* Needs no rights, since a browser asks without the token. */
static void allow_page(struct http_conn *conn)
{
    /* The star does not cover Authorization. */
    static const char headers[] = "Access-Control-Allow-Methods: GET, HEAD, POST\r\n"
                                  "Access-Control-Allow-Headers: Authorization, *\r\n"
                                  "Access-Control-Max-Age: 3600\r\n";

    http_answer(conn, &(struct http_answer){.status = HTTP_STATUS_NO_CONTENT, .headers = headers});
}

/* What replaces an endpoint of InfluxDB 2.x. */
static const char *alternative_to(struct slice path)
{
    if (slice_equal(path, slice_from_text("/api/v2/query")))
        return "; Millrace has no Flux, so send InfluxQL to /query";
    if (slice_equal(path, slice_from_text("/api/v2/delete")))
        return "; send an InfluxQL DELETE to /query, or run millrace delete";
    return "";
}

static void not_found(struct http_conn *conn)
{
    struct slice path = {conn->request.url, strcspn(conn->request.url, "?")};
    char text[ERR_DETAIL_MAX];

    (void)snprintf(text, sizeof text, "no such endpoint: %.*s%s", (int)path.size, path.data,
                   alternative_to(path));
    http_route_error(conn, HTTP_STATUS_NOT_FOUND, NULL, text);
}

/* ---- The table ----------------------------------------------------------------------------- */

#define METHOD(method) (1u << HTTP_##method)

static const struct http_route data_routes[] = {
    {"/write", METHOD(POST), http_write_begin, http_write_body, http_write_end, ACCESS_WRITER},
    {"/api/v2/write", METHOD(POST), http_write_begin, http_write_body, http_write_end,
     ACCESS_WRITER},
    {"/api/v3/write_lp", METHOD(POST), http_write_begin, http_write_body, http_write_end,
     ACCESS_WRITER},
    {"/query", METHOD(GET) | METHOD(POST), NULL, http_query_body, http_query_end,
     ACCESS_READER | ACCESS_WRITER},
    {"/ping", METHOD(GET) | METHOD(HEAD), NULL, NULL, ping, 0},
    {"/settings", METHOD(GET) | METHOD(HEAD), NULL, NULL, protocol_settings, 0},
    {"/health", METHOD(GET) | METHOD(HEAD), NULL, NULL, health, 0},
    {"/ready", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready, 0},
    {"/leader", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready_leader, 0},
    {"/-/healthy", METHOD(GET) | METHOD(HEAD), NULL, NULL, health, 0},
    {"/-/ready", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready, 0},
    {"/metrics", METHOD(GET) | METHOD(HEAD), NULL, NULL, metrics, ACCESS_READER},
    {"/", METHOD(GET) | METHOD(HEAD), NULL, NULL, http_page_end, 0},
    {"/page/status", METHOD(GET) | METHOD(HEAD), NULL, NULL, status, ACCESS_READER},
    {"/page/dashboards", METHOD(GET) | METHOD(POST), http_dashboards_begin, http_dashboards_body,
     http_dashboards_end, ACCESS_READER},
    {"/page/alarms", METHOD(GET) | METHOD(POST), http_alarms_begin, http_alarms_body,
     http_alarms_end, ACCESS_READER},
    {"/page/alarms/preview", METHOD(POST), NULL, http_alarms_body, http_alarms_preview,
     ACCESS_READER},
    {"/page/webhooks", METHOD(GET) | METHOD(POST), http_webhooks_begin, http_webhooks_body,
     http_webhooks_end, ACCESS_READER},
    {"/page/problems", METHOD(GET) | METHOD(POST), http_problems_begin, NULL, http_problems_end,
     ACCESS_READER},
    {"/page/fleet", METHOD(GET), NULL, NULL, http_fleet_end, ACCESS_ADMIN},
    {NULL, 0, NULL, NULL, NULL, 0},
};

static const struct http_route admin_routes[] = {
    {"/ping", METHOD(GET) | METHOD(HEAD), NULL, NULL, ping, 0},
    {"/health", METHOD(GET) | METHOD(HEAD), NULL, NULL, health, 0},
    {"/ready", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready, 0},
    {"/leader", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready_leader, 0},
    {"/-/healthy", METHOD(GET) | METHOD(HEAD), NULL, NULL, health, 0},
    {"/-/ready", METHOD(GET) | METHOD(HEAD), NULL, NULL, ready, 0},
    {"/metrics", METHOD(GET) | METHOD(HEAD), NULL, NULL, metrics, ACCESS_READER},
    {"/status", METHOD(GET) | METHOD(HEAD), NULL, NULL, status, ACCESS_READER},
    {NULL, 0, NULL, NULL, NULL, 0},
};

const struct http_route *http_route_of_path(const struct http_conn *conn)
{
    const struct http_route *route = conn->server->options.admin ? admin_routes : data_routes;
    struct slice path = http_prometheus_path(conn->request.url);

    /* Clients of Prometheus append its health checks to a base URL, which may name a database. */
    if (strncmp(path.data, "/-/", 3) != 0)
        path = (struct slice){conn->request.url, strcspn(conn->request.url, "?")};
    while (route->path != NULL && !slice_equal(path, slice_from_text(route->path)))
        route++;
    if (route->path != NULL)
        return route;
    if (conn->server->options.admin)
        return NULL;
    route = http_otlp_route(conn->request.url);
    return route != NULL ? route : http_prometheus_route(conn->request.url);
}

static void wrong_method(struct http_conn *conn)
{
    const struct http_route *route = http_route_of_path(conn);
    bool post = (route->methods & METHOD(POST)) != 0;
    bool get = (route->methods & METHOD(GET)) != 0;
    char text[ERR_DETAIL_MAX];

    (void)snprintf(text, sizeof text, "%s accepts %s, not %s", route->path,
                   !get   ? "POST"
                   : post ? "GET or POST"
                          : "GET or HEAD",
                   llhttp_method_name((llhttp_method_t)conn->parser.method));
    http_route_error(conn, HTTP_STATUS_METHOD_NOT_ALLOWED,
                     !get   ? "Allow: POST\r\n"
                     : post ? "Allow: GET, POST\r\n"
                            : "Allow: GET, HEAD\r\n",
                     text);
}

const struct http_route *http_route_find(const struct http_conn *conn)
{
    static const struct http_route none = {"", 0, NULL, NULL, not_found, 0};
    static const struct http_route other = {"", 0, NULL, NULL, wrong_method, 0};
    static const struct http_route preflight = {"", 0, NULL, NULL, allow_page, 0};
    const struct http_route *route = http_route_of_path(conn);

    if (route == NULL || (route->end == http_page_end && !conn->request.page.wanted))
        return &none;
    if (conn->parser.method == HTTP_OPTIONS && http_cors_is_open(conn))
        return &preflight;
    return conn->parser.method < 32 && (route->methods >> conn->parser.method & 1) != 0 ? route
                                                                                        : &other;
}
