#include "node/api/http/http_report.h"

#include <stdio.h>

#include "client/common/net/networks.h"
#include "node/api/http/http_otlp.h"
#include "node/worker/port_flows.h"

static void report(const struct http_conn *conn, enum port_flows_protocol protocol,
                   struct slice database, const char *outcome, const char *problem)
{
    char address[INET6_ADDRSTRLEN] = "a client", text[FLOW_TEXT_MAX + 1];
    struct sockaddr_storage from;
    struct in6_addr sender;

    if (http_access_is_stranger(conn))
        return;
    from = conn_remote(&conn->conn);
    if (from.ss_family != AF_UNSPEC) {
        sender = networks_address(&from);
        (void)networks_format(&sender, address);
    }
    flow_set_text(text, "a write from %s %s: %s", address, outcome, problem);
    port_flows_warn(protocol, database, text);
}

void http_report_response(const struct http_conn *conn, const struct http_answer *response)
{
    const struct http_request *request = &conn->request;
    unsigned status = response->status;
    const struct http_route *route;
    char outcome[64] = "was not stored exactly as sent";
    struct slice database = {request->database, request->database_size};

    if ((status < HTTP_STATUS_BAD_REQUEST && response->problem == NULL) ||
        status == HTTP_STATUS_TOO_MANY_REQUESTS || status == HTTP_STATUS_SERVICE_UNAVAILABLE ||
        request->route == NULL || conn->parser.method == HTTP_GET ||
        conn->parser.method == HTTP_HEAD || conn->parser.method == HTTP_OPTIONS)
        return;
    route = http_route_of_path(conn);
    if (route == NULL || route->body != http_write_body || http_otlp_is_try(route))
        return;
    /* A client may not choose a database that it cannot write to as the place for its text. */
    if (status == HTTP_STATUS_FORBIDDEN)
        database.size = 0;
    if (status >= HTTP_STATUS_BAD_REQUEST)
        (void)snprintf(outcome, sizeof outcome, "got status %u, and may not be sent again", status);
    report(conn,
           route->begin == http_write_begin         ? PORT_FLOWS_HTTP
           : route == http_otlp_route(request->url) ? PORT_FLOWS_OTLP
                                                    : PORT_FLOWS_REMOTE_WRITE,
           database, outcome,
           response->problem != NULL ? response->problem : http_status_reason(status));
}

void http_report_exporter(const struct http_conn *conn, const char *problem)
{
    report(conn, PORT_FLOWS_OTLP, (struct slice){"", 0}, "has failed", problem);
}
