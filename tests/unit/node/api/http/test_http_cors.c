/*
 * What a web page may send, and read.
 */
#include "node/api/http/http_cors.h"
#include "node/api/http/http_internal.h"
#include "tests/unit/node/api/http/http_client.h"

#define FROM_PAGE " HTTP/1.1\r\nOrigin: https://page.example\r\n\r\n"

Test(http_cors, lets_a_page_write_and_shows_it_nothing_else, .init = start, .fini = stop)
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
        {"POST /query?q=DROP+DATABASE+d&p=any" FROM_PAGE, 403, true},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client *client = ask(cases[i].request, cases[i].status);

        cr_assert_eq(raw_has(client, "Access-Control-Allow-Origin: *"), cases[i].readable, "%zu",
                     i);
        cr_assert_eq(raw_has(client, "Access-Control-Allow-Headers: Authorization"), i == 0);
        hang_up(client);
    }
}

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
