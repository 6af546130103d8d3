/*
 * The HTTP ports of a worker: their settings, their handlers and their life cycle. The servers and
 * the status reports are fakes.
 */
#include <criterion/criterion.h>
#include <stddef.h>
#include <string.h>

#include "node/api/http/http_move.h"
#include "node/api/http/http_server.h"
#include "node/api/ports/ports.h"
#include "node/api/status/status.h"
#include "node/write/decode/decode_blocks.h"
#include "node/write/decode/decode_lines.h"
#include "node/write/decode/decode_rows.h"
#include "node/write/decode/decode_samples.h"

enum { SERVERS_MAX = 2 };

static char order[32]; /* A letter for each thing that was done. */
static char fails;     /* What cannot be done. */

static struct node node = {.worker_count = 1};
static struct worker worker = {.node = &node};

static enum err did(char what)
{
    size_t at = strlen(order);

    cr_assert_lt(at + 1, sizeof order);
    order[at] = what;
    return fails == what ? err_set(ERR_IO, "%c: told to", what) : ERR_OK;
}

/* ---- Fakes --------------------------------------------------------------------------------- */

static max_align_t server_places[SERVERS_MAX];
static struct http_options opened[SERVERS_MAX];
static struct http_handlers handlers[SERVERS_MAX];
static unsigned servers;
static void (*http_ends[SERVERS_MAX])(void *ctx);
static void *http_end_ctx[SERVERS_MAX];
static unsigned closes;
static uint32_t connections[SERVERS_MAX];
static bool receiving[SERVERS_MAX];

enum err http_server_new(uv_loop_t *loop, const struct http_options *options,
                         const struct http_handlers *with, struct http_server **ret_server)
{
    cr_assert_eq(loop, &worker.loop);
    cr_assert_lt(servers, SERVERS_MAX);
    opened[servers] = *options;
    handlers[servers] = *with;
    *ret_server = (struct http_server *)&server_places[servers++];
    return did(options->admin ? 'a' : 'h');
}

void http_server_update(struct http_server *server, const struct http_options *options,
                        const struct http_handlers *with)
{
    opened[(max_align_t *)server - server_places] = *options;
    handlers[(max_align_t *)server - server_places] = *with;
}

void http_move_adopt(struct http_server *server, struct http_move *move)
{
    (void)move;
    (void)did(server == (struct http_server *)&server_places[0] ? 'M' : server == NULL ? 'X' : 'A');
}

void http_server_wake(struct http_server *server)
{
    (void)did(server == (struct http_server *)&server_places[0] ? 'W' : 'A');
}

void http_server_drain(struct http_server *server)
{
    (void)did(server == (struct http_server *)&server_places[0] ? 'D' : 'A');
}

void http_server_close(struct http_server *server, void (*closed)(void *ctx), void *ctx)
{
    (void)did(server == (struct http_server *)&server_places[0] ? 'H' : 'A');
    http_end_ctx[closes] = ctx;
    http_ends[closes++] = closed;
}

uint32_t http_server_connections(const struct http_server *server)
{
    return connections[(const max_align_t *)server - server_places];
}

bool http_server_is_receiving(const struct http_server *server)
{
    return receiving[(const max_align_t *)server - server_places];
}

/* Handed on, and not called in here. */
enum err decode_lines_begin(struct ingest *ingest, const struct ingest_options *options,
                            ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    (void)ingest;
    (void)options;
    (void)done;
    (void)ctx;
    (void)ret_request;
    return did('?');
}

enum err decode_blocks_begin(struct ingest *ingest, const struct ingest_options *options,
                             ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    return decode_lines_begin(ingest, options, done, ctx, ret_request);
}

enum err decode_samples_begin(struct ingest *ingest, const struct ingest_options *options,
                              ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    return decode_lines_begin(ingest, options, done, ctx, ret_request);
}

enum err decode_rows_begin(struct ingest *ingest, const struct ingest_options *options,
                           ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    return decode_lines_begin(ingest, options, done, ctx, ret_request);
}

void ingest_input(struct ingest_request *request, const char *text, size_t size, bool last)
{
    (void)request;
    (void)text;
    (void)size;
    (void)last;
    (void)did('?');
}

uint32_t ingest_request_bytes(const struct ingest_request *request)
{
    (void)request;
    return (uint32_t)did('?');
}

void ingest_abandon(struct ingest_request *request)
{
    (void)request;
    (void)did('?');
}

struct ingest *ingest_of(const struct worker *of)
{
    static max_align_t place;

    cr_assert_eq(of, &worker);
    return (struct ingest *)&place;
}

void status_metrics(struct worker *of, struct bytes *out)
{
    cr_assert_eq(of, &worker);
    bytes_put(out, "metrics", 7);
}

void status_json(struct worker *of, const struct access_key *key, struct bytes *out)
{
    (void)key;
    cr_assert_eq(of, &worker);
    bytes_put(out, "status", 6);
}

bool status_tls_has_problem(const struct node *of)
{
    cr_assert_eq(of, &node);
    return false;
}

static enum err ready_says;

enum err status_ready(const struct node *of)
{
    cr_assert_eq(of, &node);
    return ready_says == ERR_OK ? ERR_OK : err_set(ready_says, "shard 3 has no leader");
}

/* ---- Opening ------------------------------------------------------------------------------- */

static void set_up(void)
{
    struct options *options = &node.options;

    (void)snprintf(options->listen.host, sizeof options->listen.host, "10.0.0.1");
    (void)snprintf(options->listen.admin_host, sizeof options->listen.admin_host, "127.0.0.1");
    options->listen.http_port = 7401;
    options->listen.admin_port = 7403;
    options->limits.body_bytes = 12345;
    options->limits.idle_ms = 678;
    options->limits.connections = 9;
}

static void tear_down(void)
{
    parts_free(&worker.parts);
}

TestSuite(http_port, .init = set_up, .fini = tear_down);

static void open_all(void)
{
    cr_assert_eq(http_port_open(&worker), ERR_OK, "%s", err_detail());
    cr_assert_eq(http_port_open_admin(&worker), ERR_OK, "%s", err_detail());
}

static void expect_order(const char *expected)
{
    cr_assert_str_eq(order, expected);
    memset(order, 0, sizeof order);
}

Test(http_port, the_first_worker_alone_has_the_admin_port)
{
    worker.number = 1;
    open_all();
    expect_order("h");
    parts_close(&worker.parts);
    expect_order("H");
    cr_assert_eq(worker.closing, 1);
}

Test(http_port, each_server_has_its_own_address_and_what_the_other_must_not_have)
{
    open_all();
    cr_assert_str_eq(opened[0].host, "10.0.0.1");
    cr_assert(opened[0].port == 7401 && opened[0].reuse_port && !opened[0].admin);
    cr_assert_eq(handlers[0].ingest, ingest_of(&worker));
    /* On two processes of one machine it must not be shared: each would see half. */
    cr_assert_str_eq(opened[1].host, "127.0.0.1");
    cr_assert(opened[1].port == 7403 && !opened[1].reuse_port && opened[1].admin);
    cr_assert_null(handlers[1].ingest, "rows are for the data port");
    for (unsigned i = 0; i < 2; i++) {
        cr_assert(opened[i].body_bytes == 12345 && opened[i].idle_ms == 678);
        cr_assert_eq(opened[i].connections_max, 9);
        cr_assert_eq(opened[i].connections, &node.connections, "one limit for all");
        cr_assert_str_neq(opened[i].version, "");
    }
}

Test(http_port, a_port_that_cannot_listen_reports_why_and_is_not_registered)
{
    fails = 'h';
    cr_assert_eq(http_port_open(&worker), ERR_IO);
    cr_assert_eq(err_detail()[0], 'h');
    fails = 'a';
    cr_assert_eq(http_port_open_admin(&worker), ERR_IO);
    cr_assert_eq(err_detail()[0], 'a');
    parts_close(&worker.parts);
    expect_order("ha");
}

/* ---- What the servers ask ------------------------------------------------------------------ */

Test(http_port, says_why_the_node_is_not_ready_in_the_room_there_is)
{
    char why[64] = "as it was", small[8];

    open_all();
    cr_assert_eq(handlers[0].ready(handlers[0].ctx, why, sizeof why), ERR_OK);
    cr_assert_str_eq(why, "no TLS: tls.cert is not set");
    ready_says = ERR_UNAVAILABLE;
    cr_assert_eq(handlers[1].ready(handlers[1].ctx, why, sizeof why), ERR_UNAVAILABLE);
    cr_assert_str_eq(why, "shard 3 has no leader");
    cr_assert_eq(handlers[0].ready(handlers[0].ctx, small, sizeof small), ERR_UNAVAILABLE);
    cr_assert_str_eq(small, "shard 3");
}

Test(http_port, metrics_and_status_are_not_mixed_up)
{
    struct bytes out = {0};

    open_all();
    for (unsigned i = 0; i < 2; i++) {
        handlers[i].metrics(handlers[i].ctx, &out);
        handlers[i].status(handlers[i].ctx, NULL, &out);
    }
    cr_assert_eq(out.size, 2 * 13);
    cr_assert_eq(memcmp(out.data, "metricsstatusmetricsstatus", out.size), 0);
    bytes_fini(&out);
}

/* ---- Running and stopping ------------------------------------------------------------------ */

Test(http_port, only_the_data_port_is_woken_drained_and_waited_for)
{
    open_all();
    parts_wake(&worker.parts);
    parts_drain(&worker.parts);
    expect_order("haWD");
    connections[1] = 1;
    cr_assert_not(parts_have_clients(&worker.parts));
    connections[0] = 1;
    cr_assert(parts_have_clients(&worker.parts));
    receiving[1] = true;
    cr_assert_not(parts_have_writes(&worker.parts));
    receiving[0] = true;
    cr_assert(parts_have_writes(&worker.parts));
}

Test(http_port, the_worker_waits_until_each_server_has_closed)
{
    open_all();
    parts_close(&worker.parts);
    expect_order("haHA");
    cr_assert_eq(worker.closing, 2);
    for (unsigned i = closes; i-- > 0;)
        http_ends[i](http_end_ctx[i]);
    cr_assert_eq(worker.closing, 0);
}

Test(http_port, connections_move_only_to_a_worker_that_has_all_shards_and_takes_clients)
{
    static const struct {
        uint32_t number, workers, shards;
        bool moves;
    } cases[] = {{1, 2, 4, true}, {0, 2, 4, false}, {1, 2, 8, false}, {1, 8, 4, false}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        worker.number = cases[i].number;
        node.worker_count = cases[i].workers;
        node.shards = cases[i].shards;
        servers = 0;
        cr_assert_eq(http_port_open(&worker), ERR_OK);
        cr_assert_eq(handlers[0].move != NULL, cases[i].moves);
    }
}

Test(http_port, a_worker_that_is_closing_drops_a_connection_that_moves_to_it)
{
    node.workers = &worker; /* It plays both parts. */
    node.worker_count = 2;
    worker.number = 1;
    cr_assert_eq(http_port_open(&worker), ERR_OK);
    handlers[0].move(&worker, NULL);
    worker.phase = WORKER_CLOSING;
    handlers[0].move(&worker, NULL);
    cr_assert_str_eq(order, "hMX");
}
