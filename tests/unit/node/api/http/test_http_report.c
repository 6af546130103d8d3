#include "node/api/http/http_report.h"
#include "node/worker/allowance.h"
#include "node/worker/port_flows.h"
#include "tests/unit/node/api/http/http_client.h"

#define REST " HTTP/1.1\r\nContent-Length: 0\r\n\r\n"

struct search {
    const char *protocol, *database, *text;
    unsigned count, found;
};

static void take(void *ctx, const struct flow *flow)
{
    struct search *search = ctx;

    cr_assert_eq(flow->lost, 0, "a sender that gets a response loses nothing in silence");
    search->count++;
    search->found += strcmp(flow->name, search->protocol) == 0 &&
                     strcmp(flow->database, search->database) == 0 &&
                     strstr(flow->warning, search->text) != NULL &&
                     strstr(flow->warning, "127.0.0.1") != NULL;
}

static struct search find(const char *protocol, const char *database, const char *text)
{
    struct search search = {.protocol = protocol, .database = database, .text = text};

    port_flows_each(take, &search);
    return search;
}

Test(http_report, every_refused_write_is_a_warning, .init = start, .fini = stop)
{
    static const struct {
        const char *request;
        unsigned status;
        const char *protocol, *database, *text;
    } cases[] = {
        {"POST /write?db=a" REST, 400, "http", "a", "the ingest says no"},
        {"POST /api/v2/write?bucket=b/r" REST, 400, "http", "b", "the ingest says no"},
        {"POST /api/v3/write_lp?db=c&precision=x" REST, 400, "http", "c", "invalid precision"},
        {"PUT /write" REST, 405, "http", "", "accepts POST"},
        {"POST /write HTTP/1.1\r\nContent-Length: 99999999\r\n\r\n", 413, "http", "", "413"},
        {"POST /prometheus/d/api/v1/write" REST, 400, "remote write", "d", "the ingest says no"},
        {"POST /api/v1/write HTTP/1.1\r\nContent-Type: text/plain\r\nContent-Length: 0\r\n\r\n",
         415, "remote write", "", "Content-Type"},
        {"POST /v1/metrics?db=e" REST, 400, "otlp", "e", "the ingest says no"},
        {"POST /v1/metrics/v1/metrics" REST, 404, "otlp", "", "send OTLP to"},
    };

    site.ingest.result = (struct ingest_result){.code = ERR_INVALID, .text = "the ingest says no"};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        hang_up(ask(cases[i].request, cases[i].status));
        cr_assert_eq(find(cases[i].protocol, cases[i].database, cases[i].text).found, 1, "%s",
                     cases[i].request);
    }
}

Test(http_report, a_write_that_is_stored_inexactly_is_a_warning, .init = start, .fini = stop)
{
    site.ingest.result.warning = "too coarse";
    hang_up(ask("POST /api/v1/write?db=a" REST, 204));
    hang_up(ask("POST /v1/metrics?db=b" REST, 200));
    cr_assert_eq(find("remote write", "a", "too coarse").found, 1);
    cr_assert_eq(find("otlp", "b", "too coarse").found, 1);
}

Test(http_report, successes_retries_and_other_requests_are_none, .init = start, .fini = stop)
{
    hang_up(ask("POST /write" REST, 204));
    hang_up(ask("GET /write" REST, 405));
    hang_up(ask("POST /nothing" REST, 404));
    site.ingest.refuse = ERR_INVALID;
    hang_up(ask("POST /v1/metrics/try" REST, 400));
    site.ingest.refuse = ERR_BUSY;
    hang_up(ask("POST /api/v2/write" REST, 429));
    site.ingest.refuse = ERR_NOT_LEADER;
    hang_up(ask("POST /api/v1/write" REST, 503));
    cr_assert_eq(find("", "", "").count, 0);
}

static enum err check_access(void *ctx, const struct access_key *key, unsigned roles,
                             struct slice database, struct allowance **seat)
{
    static struct allowance known;

    (void)ctx, (void)roles;
    *seat = key->kind == ACCESS_TOKEN ? &known : NULL;
    return *seat != NULL && database.size == 0 ? ERR_OK : err_set(ERR_DENIED, "no permission");
}

static void leave(struct allowance *seat)
{
    (void)seat;
}

Test(http_report, a_client_writes_only_into_what_it_may, .init = start, .fini = stop)
{
    site.server->handlers.judge = check_access;
    site.server->handlers.leave = leave;
    hang_up(ask("POST /write?db=a" REST, 401));
    hang_up(ask("PUT /write?db=a" REST, 405));
    hang_up(ask("POST /v1/metrics/v1/metrics" REST, 404));
    cr_assert_eq(find("", "", "").count, 0);
    hang_up(ask("POST /write?db=a&p=token" REST, 403));
    cr_assert_eq(find("http", "", "no permission").found, 1);
}
