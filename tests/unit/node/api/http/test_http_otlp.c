/*
 * OTLP requests that wait for long. tests/integration/write/test_opentelemetry.py has the rest.
 */
#include "node/api/http/http_internal.h"
#include "storage/base/metric.h"
#include "tests/unit/node/api/http/http_client.h"

#define REST " HTTP/1.1\r\nContent-Length: 0\r\n\r\n"

static struct client *begin_waiting(const char *request)
{
    struct client *client = dial();

    site.ingest.hold = true;
    say(client, request);
    while (site.ingest.due == NULL)
        turn();
    return client;
}

static void pretend_waited(uint64_t ms)
{
    http_conn_check_time(site.server->conns, site.server->conns->since_ms + ms);
}

Test(http_otlp, a_slow_request_gets_503_only_if_the_node_is_not_ready, .init = start, .fini = stop)
{
    struct client *client = begin_waiting("POST /v1/metrics" REST);

    pretend_waited(60000);
    site.ready = false;
    pretend_waited(4000);
    cr_assert_eq(site.ingest.abandoned, 0);
    pretend_waited(5000);
    cr_assert_eq(site.ingest.abandoned, 1);
    wait_answers(client, 1);
    assert_raw(client, "HTTP/1.1 503 ");
    assert_raw(client, "Retry-After: 1\r\n");
    assert_raw(client, "shard 3 has no");
    cr_assert_eq(metric_sum(METRIC_OTLP_FAILED), 0);
    hang_up(client);
}

Test(http_otlp, a_slow_request_ends_when_its_client_has_left, .init = start, .fini = stop)
{
    hang_up(begin_waiting("POST /v1/metrics" REST));
    while (conn_now_side(&site.server->conns->conn) == CONN_NOW_THERE)
        turn();
    pretend_waited(4000);
    cr_assert_eq(site.ingest.abandoned, 0);
    pretend_waited(5000);
    cr_assert_eq(site.ingest.abandoned, 1);
    cr_assert_eq(metric_sum(METRIC_OTLP_FAILED), 1);
}

Test(http_otlp, other_writes_keep_waiting, .init = start, .fini = stop)
{
    struct client *client = begin_waiting("POST /api/v1/write" REST);

    site.ready = false;
    pretend_waited(60000);
    cr_assert_eq(site.ingest.abandoned, 0);
    hang_up(client);
}
