#include "node/site/config/config_gateways.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/common/monitoring/monitoring_document.h"
#include "client/common/protocol/gateway_mark.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/replica/replica.h"
#include "node/site/config/config_roster.h"
#include "node/worker/node.h"
#include "storage/text/quote.h"

enum { PROBLEMS_MAX = 64 };

static_assert((int)ACCESS_NAME_MAX <= (int)GATEWAY_REPORT_NAME_MAX, "a client names a problem");

static struct kept {
    uint64_t process, until_ms;
    uint32_t count;
    char kind[GATEWAY_REPORT_KIND_MAX + 1], database[NAME_SIZE_MAX + 1];
    char name[GATEWAY_REPORT_NAME_MAX + 1], error[GATEWAY_REPORT_ERROR_MAX + 1];
} problems[PROBLEMS_MAX];

static struct heard {
    uint64_t client; /* A hash of its name. */
    uint64_t until_ms;
} heard[GATEWAY_MARKS_MAX];

static struct config_roster roster;
static uint64_t monitored_until_ms; /* Until then, a gateway that follows the plan counts as up. */
static uint64_t leading_since_ms;   /* It is 0 while this node is not the meta leader. */

/* ---- Reports ------------------------------------------------------------------------------- */

static bool may_write(const struct worker *worker, struct slice client, struct slice database)
{
    struct access_key key = {.kind = ACCESS_CERTIFICATE};

    (void)snprintf(key.name, sizeof key.name, "%.*s", (int)client.size, client.data);
    return client.size == 0 || !worker_options(worker)->access.required ||
           access_judge(&worker->access, &key, ACCESS_WRITER, database) == ERR_OK;
}

/* The decoder has checked that the text fits. */
static void copy_text(char *to, struct slice text)
{
    memcpy(to, text.data, text.size);
    to[text.size] = '\0';
}

static void forget_problems(uint64_t process)
{
    for (struct kept *kept = problems; kept < problems + PROBLEMS_MAX; kept++) {
        if (kept->process == process)
            kept->until_ms = 0;
    }
}

static void keep_problem(uint64_t process, const struct gateway_problem *problem, uint64_t now_ms)
{
    struct kept *kept = problems;

    while (kept < problems + PROBLEMS_MAX && kept->until_ms > now_ms)
        kept++;
    if (kept == problems + PROBLEMS_MAX)
        return;
    kept->process = process;
    kept->until_ms = now_ms + GATEWAY_REPORT_VALID_MS;
    kept->count = problem->count;
    copy_text(kept->kind, problem->kind);
    copy_text(kept->database, problem->database);
    copy_text(kept->name, problem->name);
    copy_text(kept->error, problem->error);
}

/* A gateway that lacks a role collects nothing, so the status must show it. But such a client may
 * neither choose the text nor crowd out the problems of others, so it gets a single fixed one. */
static void keep_denial(struct slice client, struct slice database, uint64_t now_ms)
{
    uint64_t hash = key_hash(client.data, client.size);
    char error[GATEWAY_REPORT_ERROR_MAX + 1];
    struct quote shown = quote(database);

    (void)snprintf(error, sizeof error,
                   "its client may not write to the database \"%s\"; correct gateway.yaml, or give "
                   "the client the role writer for it with millrace role set",
                   shown.text);
    forget_problems(hash);
    keep_problem(hash,
                 &(struct gateway_problem){slice_from_text("gateway"), slice_from_text(shown.text),
                                           client, slice_from_text(error), 1},
                 now_ms);
}

/* Returns whether the report is that of a gateway which has not joined. */
static bool keep_report(const struct worker *worker, struct slice client,
                        const struct gateway_problems *report, uint64_t now_ms)
{
    struct gateway_problem running = {0};

    forget_problems(report->process);
    for (const struct gateway_problem *at = report->all; at < report->all + report->count; at++) {
        bool is_allowed = may_write(worker, client, at->database);

        if (slice_is(at->kind, GATEWAY_REPORT_RUNNING)) {
            /* This is no denial, since the rules for CoAP may never use its default database.
             * Without a database, only admins see the text. */
            running = *at;
            running.database.size = is_allowed ? running.database.size : 0;
        } else if (gateway_report_is_kind(at->kind) && is_allowed) {
            keep_problem(report->process, at, now_ms);
        } else if (gateway_report_is_kind(at->kind)) {
            keep_denial(client, at->database, now_ms);
        }
    }
    config_roster_note(&roster, report->process, running.kind.size > 0 ? &running : NULL, now_ms);
    return running.kind.size > 0;
}

/* Return the entry of a client, or else the oldest. */
static struct heard *find_heard(uint64_t client)
{
    struct heard *oldest = heard;

    for (struct heard *at = heard; at < heard + GATEWAY_MARKS_MAX; at++) {
        if (at->client == client)
            return at;
        oldest = at->until_ms < oldest->until_ms ? at : oldest;
    }
    return oldest;
}

static bool is_new_leader(uint64_t now_ms)
{
    return leading_since_ms == 0 || now_ms < leading_since_ms + GATEWAY_REPORT_VALID_MS;
}

static bool is_heard(struct slice client, uint64_t now_ms)
{
    uint64_t hash = key_hash(client.data, client.size);
    const struct heard *entry = find_heard(hash);

    return entry->client == hash && now_ms < entry->until_ms;
}

/* ---- Plans --------------------------------------------------------------------------------- */

/* A node's gateway keeps its client when the node is removed, but is not expected to run. */
static bool is_of_former_node(const struct site_map *map, struct slice client)
{
    char name[ACCESS_NAME_MAX + 1];

    for (uint32_t i = 0; i < map->retired_count; i++) {
        (void)snprintf(name, sizeof name, "gateway-%" PRIu64, map->retired[i]);
        if (slice_is(client, name))
            return true;
    }
    return false;
}

static void add_silent(const struct meta_state *state, uint64_t now_ms, struct gateway_plan *plan)
{
    uint32_t count;
    const struct document *marks =
        documents_with_prefix(&state->documents, GATEWAY_MARK_PREFIX, &count);

    for (uint32_t i = 0; i < count && plan->count < GATEWAY_PLAN_MEMBERS_MAX; i++) {
        struct slice client = gateway_mark_client(&marks[i]);

        if (!is_heard(client, now_ms) && !is_of_former_node(&state->site, client))
            plan->members[plan->count++] = (struct gateway_member){.name = client};
    }
}

static void put_plan(const struct worker *worker, const struct monitoring *monitoring,
                     struct slice client, uint64_t now_ms, struct bytes *out)
{
    const struct meta_state *state = meta_state(worker->node->meta);
    const char *site = worker_options(worker)->site.name;
    struct gateway_plan plan = {
        .database = slice_from_text(monitoring->database),
        .site = slice_from_text(site[0] != '\0' ? site : worker->node->options.cluster.id),
        .client = client,
        .every_ms = monitoring->every_ms};
    char names[SITE_NODES_MAX][sizeof "node-18446744073709551615"];
    char addresses[SITE_NODES_MAX][SITE_HOST_MAX + sizeof "[]:65535"];

    for (uint32_t i = 0; i < state->site.node_count; i++) {
        const struct site_node *node = &state->site.nodes[i];
        bool is_ipv6 = strchr(node->host, ':') != NULL;

        (void)snprintf(names[i], sizeof names[i], "node-%" PRIu64, node->id);
        (void)snprintf(addresses[i], sizeof addresses[i], "%s%s%s:%u", is_ipv6 ? "[" : "",
                       node->host, is_ipv6 ? "]" : "", node->http_port);
        plan.members[plan.count++] =
            (struct gateway_member){slice_from_text(names[i]), slice_from_text(addresses[i])};
    }
    if (!is_new_leader(now_ms))
        add_silent(state, now_ms, &plan);
    gateway_report_put_plan(&plan, out);
}

enum err config_gateways_serve(const struct worker *worker, struct slice client,
                               struct slice report, struct bytes *out)
{
    const struct documents *documents = &meta_state(worker->node->meta)->documents;
    uint64_t now_ms = worker_now_ms(), hash = key_hash(client.data, client.size);
    bool follows_plan;
    struct gateway_problems decoded;
    struct monitoring monitoring;
    enum err err = gateway_report_get(report, &decoded);

    if (err != ERR_OK)
        return err;
    follows_plan = !keep_report(worker, client, &decoded, now_ms);
    bytes_clear(out);
    if (!gateway_mark_exists(documents, client))
        return ERR_OK;
    *find_heard(hash) = (struct heard){hash, now_ms + GATEWAY_REPORT_VALID_MS};
    if (follows_plan)
        monitored_until_ms = now_ms + GATEWAY_REPORT_VALID_MS;
    err = monitoring_document_find(documents, &monitoring);
    if (err == ERR_OK)
        put_plan(worker, &monitoring, client, now_ms, out);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* ---- Status -------------------------------------------------------------------------------- */

static void give(config_gateways_fn take, void *ctx, const char *kind, const char *database,
                 const char *name, const char *error)
{
    take(ctx, &(struct gateway_problem){slice_from_text(kind), slice_from_text(database),
                                        slice_from_text(name), slice_from_text(error), 1});
}

static void give_stopped(const struct meta_state *state, uint64_t now_ms, config_gateways_fn take,
                         void *ctx)
{
    char error[2 * GATEWAY_REPORT_ERROR_MAX];
    struct gateway_plan silent = {0};

    add_silent(state, now_ms, &silent);
    for (uint32_t i = 0; i < silent.count; i++) {
        const char *client = silent.members[i].name.data; /* It ends the name of its mark. */

        (void)snprintf(error, sizeof error,
                       "the site does not hear from it; start millrace-gateway on its machine and "
                       "read its log, or if it is gone for good, run millrace role drop %s",
                       client);
        give(take, ctx, "gateway", "", client, error);
    }
    config_roster_sweep(&roster, now_ms);
    for (const struct config_roster_entry *at = roster.all; at < roster.all + roster.count; at++) {
        if (!config_roster_is_silent(at, now_ms))
            continue;
        (void)snprintf(error, sizeof error,
                       "the site no longer hears from it, and no other gateway has the same "
                       "sources, such as %s; start millrace-gateway there and read its log. If it "
                       "is gone for good, this ends after a day",
                       at->example);
        give(take, ctx, "gateway", at->database, at->host, error);
    }
}

void config_gateways_problems(const struct worker *worker, config_gateways_fn take, void *ctx)
{
    struct node *node = worker->node;
    uint64_t now_ms = worker_now_ms();
    struct monitoring monitoring;

    if (!replica_leads(replica_of(node, META_GROUP))) {
        leading_since_ms = 0;
        roster.count = 0; /* It would miss the reloads that the next leader hears of. */
        return;
    }
    if (leading_since_ms == 0)
        leading_since_ms = now_ms;
    for (const struct kept *at = problems; at < problems + PROBLEMS_MAX; at++) {
        if (now_ms < at->until_ms)
            take(ctx, &(struct gateway_problem){
                          slice_from_text(at->kind), slice_from_text(at->database),
                          slice_from_text(at->name), slice_from_text(at->error), at->count});
    }
    if (is_new_leader(now_ms))
        return;
    give_stopped(meta_state(node->meta), now_ms, take, ctx);
    if (monitoring_document_find(&meta_state(node->meta)->documents, &monitoring) != ERR_OK)
        return;
    if (!schema_map_has_database(&meta_state(node->meta)->map,
                                 slice_from_text(monitoring.database)))
        give(take, ctx, "monitoring", monitoring.database, "",
             "its database does not exist; run millrace monitor on to create it, or monitor off");
    if (now_ms >= monitored_until_ms)
        give(take, ctx, "monitoring", monitoring.database, "",
             "no gateway runs that can monitor the site; on the nodes, install millrace-gateway, "
             "and run sudo millrace join");
}
