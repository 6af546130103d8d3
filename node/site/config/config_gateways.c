#include "node/site/config/config_gateways.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/common/monitoring/monitoring_document.h"
#include "client/common/protocol/gateway_mark.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/replica/replica.h"
#include "node/worker/node.h"

enum { PROBLEMS_MAX = 64 };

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

static uint64_t leading_since_ms; /* It is 0 while this node is not the meta leader. */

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

static void keep_problems(const struct worker *worker, struct slice client,
                          const struct gateway_problems *report, uint64_t now_ms)
{
    struct kept *kept;

    for (kept = problems; kept < problems + PROBLEMS_MAX; kept++) {
        if (kept->process == report->process)
            kept->until_ms = 0;
    }
    kept = problems;
    for (const struct gateway_problem *at = report->all; at < report->all + report->count; at++) {
        while (kept < problems + PROBLEMS_MAX && kept->until_ms > now_ms)
            kept++;
        if (kept == problems + PROBLEMS_MAX || !gateway_report_is_kind(at->kind) ||
            !may_write(worker, client, at->database))
            continue;
        kept->process = report->process;
        kept->until_ms = now_ms + GATEWAY_REPORT_VALID_MS;
        kept->count = at->count;
        copy_text(kept->kind, at->kind);
        copy_text(kept->database, at->database);
        copy_text(kept->name, at->name);
        copy_text(kept->error, at->error);
    }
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
    struct gateway_problems decoded;
    struct monitoring monitoring;
    enum err err = gateway_report_get(report, &decoded);

    if (err != ERR_OK)
        return err;
    keep_problems(worker, client, &decoded, now_ms);
    bytes_clear(out);
    if (!gateway_mark_exists(documents, client))
        return ERR_OK;
    *find_heard(hash) = (struct heard){hash, now_ms + GATEWAY_REPORT_VALID_MS};
    err = monitoring_document_find(documents, &monitoring);
    if (err == ERR_OK)
        put_plan(worker, &monitoring, client, now_ms, out);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* ---- Status -------------------------------------------------------------------------------- */

static bool hears_any(uint64_t now_ms)
{
    for (const struct heard *at = heard; at < heard + GATEWAY_MARKS_MAX; at++) {
        if (now_ms < at->until_ms)
            return true;
    }
    return false;
}

void config_gateways_problems(const struct worker *worker, config_gateways_fn take, void *ctx)
{
    struct node *node = worker->node;
    uint64_t now_ms = worker_now_ms();
    struct monitoring monitoring;

    if (!replica_leads(replica_of(node, META_GROUP))) {
        leading_since_ms = 0;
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
    if (!is_new_leader(now_ms) && !hears_any(now_ms) &&
        monitoring_document_find(&meta_state(node->meta)->documents, &monitoring) == ERR_OK)
        take(ctx, &(struct gateway_problem){
                      slice_from_text("monitoring"), slice_from_text(monitoring.database),
                      slice_from_text(""),
                      slice_from_text("no gateway runs; start millrace-gateway on the nodes"), 1});
}
