/*
 * What a web page may send, and read.
 */
#include "node/api/http/http_cors.h"
#include "node/api/http/http_internal.h"
#include "tests/unit/node/api/http/http_client.h"

#define FROM_PAGE " HTTP/1.1\r\nOrigin: https://page.example\r\n\r\n"

static enum err check_access(void *ctx, const struct access_key *key, unsigned roles,
                             struct slice database, struct allowance **seat)
{
    (void)ctx;
    (void)key;
    (void)roles;
    (void)database;
    (void)seat;
    return ERR_OK;
}

Test(http_cors, with_authentication_lets_a_page_write_and_shows_it_nothing_else, .init = start,
     .fini = stop)
{
    static const struct {
        const char *request;
        unsigned status;
        bool readable;
    } cases[] = {
        {"OPTIONS /api/v2/write?bucket=b" FROM_PAGE, 204, true},
        {"POST /write" FROM_PAGE, 204, true},
        {"POST /write?precision=x" FROM_PAGE, 400, true},
        {"POST /write HTTP/1.1\r\n\r\n", 204, false},
        {"GET /metrics" FROM_PAGE, 200, false},
        {"OPTIONS /metrics" FROM_PAGE, 405, false},
        {"POST /query?q=DROP+DATABASE+d" FROM_PAGE, 403, true},
    };

    site.server->handlers.judge = check_access;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client *client = ask(cases[i].request, cases[i].status);

        cr_assert_eq(raw_has(client, "Access-Control-Allow-Origin: *"), cases[i].readable, "%zu",
                     i);
        cr_assert_eq(raw_has(client, "Access-Control-Allow-Headers: Authorization"), i == 0);
        hang_up(client);
    }
}

static void expect(const char *target, const char *headers, unsigned status)
{
    char request[1024];
    struct client *client;

    (void)snprintf(request, sizeof request, "%s HTTP/1.1\r\n%s\r\n\r\n", target, headers);
    client = ask(request, status);
    cr_assert_not(raw_has(client, "Access-Control-"), "%s", request);
    hang_up(client);
}

Test(http_cors, without_authentication_refuses_a_page_on_every_route, .init = start, .fini = stop)
{
    static const char *const targets[] = {
        "POST /write", "OPTIONS /write", "POST /api/v1/write", "POST /v1/metrics", "GET /query?q=a",
        "GET /ping",   "GET /metrics",   "GET /page/status",   "GET /none"};

    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        expect(targets[i], "Host: 127.0.0.1\r\nOrigin: https://page.example", 403);
        expect(targets[i], "Host: page.example\r\nUser-Agent: Mozilla/5.0", 403);
    }
}

#define PUBLIC "Host: page.example:7401\r\n"
#define SCRIPT "Connection: keep-alive\r\nAccept-Language: *\r\nUser-Agent: node"

Test(http_cors, tells_foreign_pages_from_its_own_and_from_programs, .init = start, .fini = stop)
{
    static const char *const refused[] = {
        "Origin: null",
        "Host: localhost:7401\r\nOrigin: null",
        "Host: localhost:7401\r\nOrigin: http://localhost:3000",
        "Origin: http://192.0.2.7:7401\r\nHost: 127.0.0.1:7401",
        "Host: 127.0.0.1\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: image",
        "Host: 127.0.0.1\r\nSec-Fetch-Site: same-site\r\nSec-Fetch-Dest: iframe",
        PUBLIC "Origin: http://page.example:7401",
        PUBLIC SCRIPT,
        "Host: a.db.example.com\r\n" SCRIPT,
        "Host: db.example\r\n" SCRIPT,
        "Host: 127.0.0.1.example\r\n" SCRIPT,
    };
    static const char *const served[] = {
        "Host: 127.0.0.1:7401\r\nOrigin: http://127.0.0.1:7401\r\nSec-Fetch-Site: same-origin",
        "Host: 127.0.0.1\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document",
        "Host: [::1]:7401\r\n" SCRIPT,
        "Host: edge1.lan\r\n" SCRIPT,
        "Host: db.example.com:7401\r\n" SCRIPT,
        PUBLIC "User-Agent: curl/8.0",
        PUBLIC "connection: keep-alive\r\naccept-language: *\r\nuser-agent: node",
        PUBLIC "Connection: Keep-Alive\r\nAccept-Language: en-us\r\n"
               "User-Agent: Mozilla/4.0 (compatible; Win32; WinHttp.WinHttpRequest.5)",
        PUBLIC "User-Agent: Grafana/11.0\r\nAccept-Language: de",
        PUBLIC
        "User-Agent: Mozilla/5.0 (Windows NT) WindowsPowerShell/5.1\r\nConnection: Keep-Alive",
    };
    char headers[512];

    site.server->options.browser_names = "a.example, DB.example.com";
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        expect("GET /ping", refused[i], 403);
    for (size_t i = 0; i < sizeof served / sizeof *served; i++)
        expect("GET /ping", served[i], 204);
    /* The start of a long name must not pass for an address. */
    for (int size = 120; size < 300; size += 60) {
        (void)snprintf(headers, sizeof headers, "Host: %0*d.example\r\n" SCRIPT, size, 1);
        expect("GET /ping", headers, 403);
    }
}

Test(http_cors, takes_no_query_on_what_the_browser_adds_by_itself)
{
    static struct http_server server = {.handlers.judge = check_access};
    static struct http_conn conn = {.server = &server,
                                    .request = {.url = "/query", .from_page = true}};

    conn.request.key.kind = ACCESS_CERTIFICATE;
    cr_assert_not_null(http_cors_objection(&conn));
    (void)snprintf(conn.request.value, sizeof conn.request.value, "Token abc");
    http_access_header(&conn.request);
    cr_assert_null(http_cors_objection(&conn));
    (void)snprintf(conn.request.value, sizeof conn.request.value, "Basic dTphYmM=");
    http_access_header(&conn.request);
    cr_assert_not_null(http_cors_objection(&conn));
}
