/*
 * The HTTP ports of a worker. This file connects the server (node/api/http/http_server.h), which
 * knows nothing about nodes, to the ingest, the query executor and the status reports.
 */
#include <stdio.h>
#include <stdlib.h>

#include "node/api/http/http_move.h"
#include "node/api/http/http_server.h"
#include "node/api/ports/ports.h"
#include "node/api/status/status.h"
#include "node/query/executor/database_list.h"
#include "node/query/executor/query_memory.h"
#include "node/query/executor/query_task.h"
#include "node/site/audit/audit.h"
#include "node/site/audit/audit_tally.h"
#include "node/worker/gate.h"
#include "node/worker/names_budget.h"
#include "node/worker/open_writers.h"
#include "node/worker/quota_status.h"
#include "node/write/decode/decode_blocks.h"
#include "node/write/decode/decode_lines.h"
#include "node/write/decode/decode_samples.h"

struct http_port {
    struct part part;
    struct worker *worker;
    bool admin;
    struct http_server *server; /* Frees itself when it is closed. */
};

/* ---- What the server needs from the node ----------------------------------------------------- */

static enum err http_ready(void *ctx, char *why, size_t capacity)
{
    struct worker *worker = ctx;
    enum err err = status_ready(worker->node);

    if (err != ERR_OK || status_tls_has_problem(worker->node))
        (void)snprintf(why, capacity, "%s", err_detail());
    else if (worker->node->tls == NULL)
        (void)snprintf(why, capacity, "no TLS: tls.cert is not set");
    if (err == ERR_OK) {
        names_budget_warn(why, capacity);
        quota_status_warn(worker->node, why, capacity);
    }
    return err;
}

static bool http_leads(void *ctx)
{
    const struct node *node = ((const struct worker *)ctx)->node;

    for (uint32_t shard = 0; shard < node->shards; shard++)
        if (node_leader(node, group_of_shard(shard)) == node->server)
            return true;
    return false;
}

static enum err http_check_settings(void *ctx)
{
    const struct worker *worker = ctx;

    return live_settings_check_applied(worker->settings);
}

static enum err http_check_access(void *ctx, const struct access_key *key, unsigned roles,
                                  struct slice database, struct allowance **seat)
{
    enum err err = gate_seat(ctx, key, seat);

    return err != ERR_OK ? err : gate_check(ctx, key, roles, database);
}

/* Of the requests of a known client, only those that need an admin or an editor are actions. */
static void note_denial(struct worker *worker, const struct audit_peer *peer,
                        const struct access_key *key, unsigned roles, const char *path)
{
    const struct access_client *client = access_find(&worker->access, key);
    struct audit_origin origin = audit_origin_of(peer, client != NULL ? client->name : "");
    struct audit_action action = {.name = "http request"};

    AUDIT_APPEND(action.object, slice_from_text(path));
    if (client == NULL)
        audit_tally_count(&origin);
    else if ((roles == ACCESS_ADMIN || roles == ACCESS_EDITOR) && audit_is_on(worker))
        audit_note(worker, &origin, &action, ERR_DENIED, err_detail());
}

static void http_denied(void *ctx, const struct conn *conn, const struct access_key *key,
                        unsigned roles, const char *path)
{
    struct audit_peer peer = audit_origin_peer(conn, "http");

    note_denial(ctx, &peer, key, roles, path);
}

static void admin_denied(void *ctx, const struct conn *conn, const struct access_key *key,
                         unsigned roles, const char *path)
{
    struct audit_peer peer = audit_origin_peer(conn, "admin");

    note_denial(ctx, &peer, key, roles, path);
}

static void http_writes(void *ctx, const struct conn *conn, const struct access_key *key)
{
    open_writers_note(ctx, "http", conn, key);
}

static void http_metrics(void *ctx, struct bytes *out)
{
    status_metrics(ctx, out);
}

static void http_status(void *ctx, const struct access_key *key, struct bytes *json)
{
    static const struct access_key trusted = {.kind = ACCESS_TRUSTED};
    const struct worker *worker = ctx;

    status_json(ctx, worker_options(worker)->access.required ? key : &trusted, json);
}

static uint32_t http_wait_s(void *ctx)
{
    const struct worker *worker = ctx;

    return (throughput_backlog_retry_ms(&worker->node->backlog, worker_now_ms()) + 999) / 1000;
}

static struct http_server *data_server_of(struct worker *worker);

static void adopt_connection(struct worker *worker, void *move)
{
    http_move_adopt(worker->phase == WORKER_CLOSING ? NULL : data_server_of(worker), move);
}

static void move_connection(void *ctx, struct http_move *move)
{
    struct worker *worker = ctx;

    worker_call(worker, &worker->node->workers[0], adopt_connection, move);
}

/* Whether a query would change threads here, but not on worker 0. */
static bool is_slower_than_first(const struct worker *worker)
{
    return worker->number != 0 && node_owners(worker->node) == 1 &&
           node_takes_clients(worker->node, 0);
}

static const struct http_site site = {
    .find_policy = database_list_find,
    .hold = query_memory_hold,
    .task_new = query_task_new,
    .task_peek = query_task_peek,
    .task_next = query_task_next,
    .task_free = query_task_free,
};

static struct http_options options_for(struct worker *worker, bool admin)
{
    const struct options *options = &worker->node->options;

    return (struct http_options){
        .host = admin ? options->listen.admin_host : options->listen.host,
        .port = admin ? options->listen.admin_port : options->listen.http_port,
        .reuse_port = !admin,
        .admin = admin,
        .tls = worker->node->tls,
        .tls_demand = worker_options(worker)->tls.demand,
        .body_bytes = options->limits.body_bytes,
        .idle_ms = options->limits.idle_ms,
        .connections_max = node_connections_max(worker->node),
        .connections = &worker->node->connections,
        .version = MILLRACE_VERSION_TEXT,
        .plain_tables = worker_plain_tables(worker),
        .browser_names = options->listen.browser_names,
        .lookback_ms = worker_options(worker)->prometheus.lookback_ms,
    };
}

static struct http_handlers handlers_for(struct worker *worker, bool admin)
{
    return (struct http_handlers){
        .ctx = worker,
        .access = &worker->access,
        .ready = http_ready,
        .leads = http_leads,
        .check_settings = http_check_settings,
        .judge = worker_options(worker)->access.required ? http_check_access : NULL,
        .denied = admin ? admin_denied : http_denied,
        .leave = allowance_leave,
        .writes = http_writes,
        .metrics = http_metrics,
        .status = http_status,
        .wait_s = http_wait_s,
        .move = is_slower_than_first(worker) ? move_connection : NULL,
        .site = &site,
        .ingest = admin ? NULL : ingest_of(worker),
        .begin_lines = decode_lines_begin,
        .begin_blocks = decode_blocks_begin,
        .begin_samples = decode_samples_begin,
        .ingest_input = ingest_input,
        .ingest_abandon = ingest_abandon,
    };
}

/* ---- Life cycle ------------------------------------------------------------------------------ */

static struct http_port *port_of(struct part *part)
{
    return CONTAINER_OF(part, struct http_port, part);
}

static void wake(struct part *part)
{
    http_server_wake(port_of(part)->server);
}

static void reconfigure(struct part *part)
{
    struct http_port *port = port_of(part);
    struct http_options options = options_for(port->worker, port->admin);
    struct http_handlers handlers = handlers_for(port->worker, port->admin);

    http_server_update(port->server, &options, &handlers);
}

static void drain(struct part *part)
{
    http_server_drain(port_of(part)->server);
}

/* The ingest learns of a write only after its headers, and any request may turn out to be one. */
static bool has_writes(struct part *part)
{
    return http_server_is_receiving(port_of(part)->server);
}

static bool has_clients(struct part *part)
{
    return http_server_connections(port_of(part)->server) > 0;
}

static void closed(void *ctx)
{
    struct worker *worker = ctx;

    worker->closing--;
}

static void close_port(struct part *part)
{
    struct http_port *port = port_of(part);

    port->worker->closing++;
    http_server_close(port->server, closed, port->worker);
}

static void free_port(struct part *part)
{
    free(port_of(part));
}

static const struct part_ops data_ops = {.wake = wake,
                                         .reconfigure = reconfigure,
                                         .drain = drain,
                                         .has_writes = has_writes,
                                         .has_clients = has_clients,
                                         .close = close_port,
                                         .free = free_port};

static struct http_server *data_server_of(struct worker *worker)
{
    return port_of(part_find(&worker->parts, &data_ops))->server;
}

static enum err open_port(struct worker *worker, bool admin)
{
    /* The admin port is not drained, so that operators can watch the shutdown. */
    static const struct part_ops admin_ops = {
        .reconfigure = reconfigure, .close = close_port, .free = free_port};
    struct http_options options = options_for(worker, admin);
    struct http_handlers handlers = handlers_for(worker, admin);
    struct http_port *port = calloc(1, sizeof *port);
    enum err err;

    if (port == NULL)
        return err_set(ERR_NO_MEMORY, "an HTTP port");
    port->worker = worker;
    port->admin = admin;
    err = http_server_new(&worker->loop, &options, &handlers, &port->server);
    if (err != ERR_OK) {
        free(port);
        return err;
    }
    part_add(&worker->parts, &port->part, admin ? &admin_ops : &data_ops);
    return ERR_OK;
}

enum err http_port_open(struct worker *worker)
{
    return node_takes_clients(worker->node, worker->number) ? open_port(worker, false) : ERR_OK;
}

enum err http_port_open_admin(struct worker *worker)
{
    return worker->number == 0 ? open_port(worker, true) : ERR_OK;
}
