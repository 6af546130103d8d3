/*
 * The site's list of problems (client/common/monitoring/problem.h), in status and metrics.
 *
 * Once a second, worker 0 reads the records of this node's flows, and sends its findings to all
 * peers. A request adds those of the peers to this node's. What follows from its own facts, it
 * finds anew, so that the list agrees with the rest of the response.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/monitoring/problem_health.h"
#include "client/common/uplink/uplink_document.h"
#include "node/api/status/problem_status.h"
#include "node/api/status/status_hold.h"
#include "node/api/status/status_internal.h"
#include "node/api/status/status_kept.h"
#include "node/api/status/status_limits.h"
#include "node/api/status/status_private.h"
#include "node/api/status/status_tasks.h"
#include "node/cluster/replica/replica.h"
#include "node/cluster/routing/query_followers.h"
#include "node/deliveries/deliveries.h"
#include "node/rules/schedule/notifier_flows.h"
#include "node/rules/schedule/ruler_flows.h"
#include "node/site/audit/audit.h"
#include "node/site/config/config_backups.h"
#include "node/site/config/config_gateways.h"
#include "node/site/config/config_problems.h"
#include "node/site/fleet/fleet_service.h"
#include "node/site/tokens/token_watch.h"
#include "node/worker/port_flows.h"
#include "node/worker/report_table.h"
#include "node/write/mqtt/mqtt_flows.h"
#include "storage/base/metric.h"
#include "storage/base/rand.h"

enum {
    NODE_FINDINGS_MAX = 96,
    SITE_FINDINGS_MAX = 256,
    GROUP_SHARE = 4,
    UPLINK_START_S = 40, /* A gateway has read a new uplink by then, and the shards know it. */
};

/* Worker 0 replaces these keys of REPORT_FINDINGS every second. */
enum kept {
    KEPT_OF_FLOWS, /* The findings of this node's flows. */
    KEPT_STARTS,   /* For each ID: when it was first found, on both clocks. */
    KEPT_HOLD,     /* See status_hold_save(). */
};

static struct status_hold hold; /* Only worker 0 uses this. */

/* This takes ownership of `json`. */
static void keep(enum kept key, json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);

    if (text != NULL)
        report_table_put((struct report_slot){.kind = REPORT_FINDINGS, .key = key}, text,
                         strlen(text));
    free(text);
    json_decref(json);
}

struct loading {
    enum kept key;
    json_t *json;
};

static void load_if_wanted(void *ctx, uint64_t key, const void *text, size_t size)
{
    struct loading *loading = ctx;

    if (key == loading->key)
        loading->json = json_loadb(text, size, 0, NULL);
}

/* The caller owns the result, which is NULL in the first second. */
static json_t *load(enum kept key)
{
    struct loading loading = {.key = key};

    (void)report_table_each(REPORT_FINDINGS, 0, load_if_wanted, &loading);
    return loading.json;
}

static int64_t time_of(const struct status_facts *facts)
{
    return facts->clock.unix_ms / 1000;
}

/* It is 0 while no meta leader is known. */
static uint64_t term_of(const struct status_facts *facts)
{
    return facts->meta.leader != 0 ? facts->meta.snapshot.group.term : 0;
}

/* A clock that jumps ahead must not make losses expire, so they go by the time of retention. */
static int64_t guarded_time_of(const struct status_facts *facts)
{
    return facts->clock.retention_waits ? 0 : time_of(facts) - facts->clock.retention_late_s;
}

/* ---- Flows --------------------------------------------------------------------------------- */

static void add_counted_flow(void *site, uint64_t process, const struct flow *flow)
{
    struct problem_origin origin = *(const struct problem_origin *)site;
    size_t first = json_array_size(origin.list);
    const char *host;

    origin.process = process;
    status_hold_note(&hold, flow);
    problem_flow_add(&origin, flow);
    /* "task_problems" names a gateway by its machine. */
    host = json_array_size(origin.list) > first ? config_gateways_host(process) : NULL;
    for (size_t at = first; host != NULL && at < json_array_size(origin.list); at++)
        (void)json_object_set_new(json_array_get(origin.list, at), "host", problem_text(host));
}

/* Every node has ports and audit entries of its own. Its other flows work for the whole site. */
static void add_own_flow(void *node, const struct flow *flow)
{
    struct problem_origin origin = *(const struct problem_origin *)node;

    origin.server = flow->kind == FLOW_PORT || flow->kind == FLOW_AUDIT ? origin.server : 0;
    status_hold_note(&hold, flow);
    problem_flow_add(&origin, flow);
}

/* A sender is the same problem on whichever node it is refused. */
static void add_sender(void *site, const struct flow *flow)
{
    const struct problem_origin *origin = site;

    problem_flow_add(site, flow);
    problem_set(json_array_get(origin->list, json_array_size(origin->list) - 1), "grace_s",
                DELIVERIES_GRACE_S);
}

static bool has_marks(const struct status_facts *facts, const char *name)
{
    STATUS_EACH (uplink, facts->uplinks) {
        if (strcmp(uplink->name, name) == 0)
            return true;
    }
    return false;
}

/* The shards know nothing of an uplink that has never run, or of those that write to this site. */
static void add_unmarked_uplinks(struct node *node, const struct status_facts *facts,
                                 struct problem_origin origin)
{
    uint32_t count;
    const struct document *stored =
        documents_with_prefix(&meta_state(node->meta)->documents, UPLINK_DOCUMENT_PREFIX, &count);
    struct flow flow;

    flow_init(&flow, FLOW_UPLINK, "", "sources");
    flow.failing = (uint32_t)metric_sum(METRIC_SOURCES_REFUSED);
    flow.state = flow.failing > 0 ? FLOW_FAILING : FLOW_IDLE;
    flow_set_text(flow.cause,
                  "this site refuses an uplink that is superseded, cloned or in a cycle");
    flow_set_text(flow.remedy, "millrace uplink status names it, and the command that resolves it");
    problem_flow_add(&origin, &flow);
    origin.grace_s = UPLINK_START_S;
    for (uint32_t i = 0; i < count; i++) {
        flow_init(&flow, FLOW_UPLINK, "", stored[i].name + strlen(UPLINK_DOCUMENT_PREFIX));
        flow_set_text(flow.cause, "it has never sent anything from this site's present data");
        flow_set_text(flow.remedy, "start millrace-gateway and read its log, or run millrace "
                                   "uplink remove");
        if (!has_marks(facts, flow.name))
            problem_flow_add(&origin, &flow);
    }
}

/* A size limit evicts the oldest rows, so a device with a wrong year displaces all others. */
static void add_future_rows(void *list, uint64_t key, const void *database, size_t size)
{
    (void)key, (void)size;
    (void)problem_add(
        list,
        (struct problem){.kind = PROBLEM_LIMIT,
                         .subject = "size limit",
                         .database = database,
                         .remedy = "delete them and set limits.future, or raise --retention-bytes"},
        "database %s: rows with future timestamps hold more than half of the size limit in a "
        "shard, so it is exceeded or current rows are evicted early",
        (const char *)database);
}

static void add_late_follower(void *list, uint64_t follower, const void *bytes, size_t size)
{
    const struct query_followers_record *record = bytes;

    (void)size;
    if (record->losses >= QUERY_FOLLOWERS_LOSSES_SHOWN)
        (void)problem_add(list,
                          (struct problem){.kind = PROBLEM_DISK,
                                           .server = (int64_t)follower,
                                           .subject = "scans",
                                           .remedy = "check the node's disk, load and network"},
                          "its scans are repeatedly late, as when reads are slow or hang, so the "
                          "leader runs them");
}

static void add_lost_reports(const struct problem_origin *own)
{
    for (enum report_kind kind = 0; kind < REPORT_KINDS; kind++) {
        const char *what = report_table_lost(kind, worker_now_ms());

        if (what != NULL)
            (void)problem_add(own->list,
                              (struct problem){.kind = PROBLEM_LIMIT,
                                               .server = own->server,
                                               .subject = "problems",
                                               .key = what,
                                               .remedy = "solve those in this list first"},
                              "there are more %s than the node can keep, so some are not listed",
                              what);
    }
}

static json_t *find_of_flows(struct worker *worker, const struct status_facts *facts)
{
    static uint64_t process; /* Only worker 0 uses this. */
    struct problem_origin site = {.list = json_array(), .now_s = time_of(facts)}, own = site;

    if (process == 0)
        rand_entropy(&process, sizeof process);
    own.server = (int64_t)worker->node->server;
    own.process = process;
    status_hold_begin(&hold, term_of(facts), worker_now_ms());
    port_flows_each(add_own_flow, &own);
    audit_flows(worker, add_own_flow, &own);
    mqtt_flows(worker, add_own_flow, &own);
    ruler_flows(add_own_flow, &own);
    notifier_flows(add_own_flow, &own);
    status_rules_add_files(&own);
    /* The counters of continuous queries begin again under each leader. */
    status_rollups_flows(worker->node, process + facts->meta.snapshot.group.term, add_counted_flow,
                         &site);
    config_gateways_flows(worker, add_counted_flow, &site);
    config_backups_tick(worker, facts->disk.is_full, site.list);
    if (replica_leads(replica_of(worker->node, META_GROUP))) {
        add_unmarked_uplinks(worker->node, facts, site);
        fleet_service_add_findings(worker, site.list);
        token_watch_add_findings(worker, site.list);
        status_kept_add_findings(worker, site.list);
        status_hold_add(&hold, site.list, worker_now_ms());
    }
    status_digest_add(worker->node, site.list);
    status_credentials_add(worker, site.now_s, site.list);
    (void)report_table_each(REPORT_FUTURE_ROWS, worker_now_ms(), add_future_rows, site.list);
    (void)report_table_each(REPORT_FOLLOWER, worker_now_ms(), add_late_follower, site.list);
    add_lost_reports(&own);
    status_limits_add(worker->node, facts, site.list);
    deliveries_each(worker_now_ms(), add_sender, &site);
    return site.list;
}

/* ---- Findings ------------------------------------------------------------------------------ */

/* Give each finding from `first` on the time at which it began, and remove those that are still
 * routine. Their starts are added to `next_starts`, unless that is NULL. */
static void date(json_t *list, size_t first, int64_t now_s, json_t *next_starts)
{
    int64_t now_ms = (int64_t)worker_now_ms();
    json_t *starts = json_array_size(list) > first ? load(KEPT_STARTS) : NULL;

    for (size_t at = json_array_size(list); at-- > first;) {
        json_t *finding = json_array_get(list, at);
        const char *id = problem_string(finding, "id");
        const json_t *start = json_object_get(starts, id);
        int64_t found_ms = start != NULL ? problem_integer(start, "ms") : now_ms;
        int64_t since_s = problem_integer(finding, "since_unix_s");

        /* The ledger dates the losses, since one that follows an acknowledgment begins anew. */
        if (start != NULL && json_object_get(finding, "process") == NULL)
            since_s = problem_integer(start, "since_unix_s");
        since_s = since_s != 0 ? since_s : now_s;
        problem_set(finding, "since_unix_s", since_s);
        if (next_starts != NULL)
            (void)json_object_set_new(next_starts, id,
                                      json_pack("{s:I, s:I}", "ms", (json_int_t)found_ms,
                                                "since_unix_s", (json_int_t)since_s));
        if (problem_integer(finding, "grace_s") * 1000 >
            (now_ms > found_ms ? now_ms - found_ms : 0))
            (void)json_array_remove(list, at);
    }
    json_decref(starts);
}

/* Count a finding in its group: its kind, and the first word of its subject that is no node's. */
static int64_t count_in(json_t *groups, const json_t *finding, int64_t step)
{
    const char *subject = problem_string(finding, "subject");
    char group[FLOW_NAME_MAX];

    if (problem_integer(finding, "server") != 0 && text_starts_with(subject, "node"))
        subject += strlen("node") + strspn(subject + strlen("node"), " 0123456789");
    (void)snprintf(group, sizeof group, "%.32s %.*s", problem_string(finding, "kind"),
                   (int)strcspn(subject, " "), subject);
    step += problem_integer(groups, group);
    problem_set(groups, group, step);
    return step;
}

/* Keep `max` findings, losses first and warnings last, and add one that stands for the others. So
 * that a flood of one group hides no other, each keeps GROUP_SHARE for as long as possible. */
static void bound(json_t *list, size_t max, int64_t server)
{
    struct problem rest = {.kind = PROBLEM_LIMIT,
                           .server = server,
                           .subject = "problems",
                           .remedy = "solve those in this list first"};
    json_t *groups = json_object();

    for (size_t at = 0; json_array_size(list) > max && at < json_array_size(list); at++)
        (void)count_in(groups, json_array_get(list, at), 1);
    for (int pass = 0; pass < 6; pass++) {
        for (size_t at = json_array_size(list); at-- > 0 && json_array_size(list) > max;) {
            const json_t *finding = json_array_get(list, at);

            if (problem_fails(finding) + problem_is(finding, PROBLEM_FLOW_LOSS) > pass % 3 ||
                (pass < 3 && count_in(groups, finding, 0) <= GROUP_SHARE))
                continue;
            (void)count_in(groups, finding, -1);
            rest.is_critical |= problem_fails(finding);
            rest.count++;
            (void)json_array_remove(list, at);
        }
    }
    json_decref(groups);
    if (rest.count > 0)
        (void)problem_add(list, rest, "%" PRId64 " more are not listed", rest.count);
}

static json_t *find_own(const struct status_facts *facts, json_t *next_starts)
{
    json_t *list = json_array(), *flows = load(KEPT_OF_FLOWS);

    problem_status_add_node(list, facts);
    (void)json_array_extend(list, flows);
    json_decref(flows);
    bound(list, NODE_FINDINGS_MAX, (int64_t)facts->server);
    date(list, 0, time_of(facts), next_starts);
    return list;
}

/* An unconfirmed site withholds the leases of these flows, so their remedies would mislead. */
static void remove_withheld(json_t *list, size_t first)
{
    static const enum flow_kind kinds[] = {FLOW_BUS, FLOW_OPCUA, FLOW_UPLINK};
    bool is_unconfirmed = false;

    for (size_t at = 0; at < json_array_size(list); at++)
        is_unconfirmed |= config_problems_is_unconfirmed(json_array_get(list, at));
    for (size_t at = json_array_size(list); is_unconfirmed && at-- > first;) {
        const json_t *finding = json_array_get(list, at);
        bool is_withheld = false;

        for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
            is_withheld |=
                text_starts_with(problem_string(finding, "subject"), flow_kind_name(kinds[i]));
        if (is_withheld && problem_is(finding, PROBLEM_FLOW_STOPPED))
            (void)json_array_remove(list, at);
    }
}

static void add_others(json_t *list, const struct status_facts *facts, json_t *next_starts)
{
    json_t *held = load(KEPT_HOLD);
    size_t first;

    status_tasks_add_findings(list, facts->server, worker_now_ms());
    for (size_t at = json_array_size(list); at-- > 0;) {
        if (problem_health_is_symptom(facts->survey, json_array_get(list, at)))
            (void)json_array_remove(list, at);
    }
    remove_withheld(list, 0);
    bound(list, SITE_FINDINGS_MAX, 0);
    first = json_array_size(list);
    problem_status_add_site(list, facts);
    remove_withheld(list, first);
    date(list, first, time_of(facts), next_starts);
    status_hold_bridge(held, term_of(facts), list, worker_now_ms());
    json_decref(held);
}

json_t *status_problems_tick(struct worker *worker, const struct status_facts *facts)
{
    json_t *next_starts = json_object(), *own, *all;

    keep(KEPT_OF_FLOWS, find_of_flows(worker, facts));
    own = find_own(facts, next_starts);
    all = json_copy(own);
    add_others(all, facts, next_starts);
    keep(KEPT_STARTS, next_starts);
    status_hold_end(&hold, all, worker_now_ms());
    keep(KEPT_HOLD, status_hold_save(&hold));
    config_problems_update(worker->node, all, guarded_time_of(facts));
    return own;
}

/* ---- Reports ------------------------------------------------------------------------------- */

static json_t *list_problems(const struct status_facts *facts)
{
    json_t *findings = find_own(facts, NULL), *list;

    add_others(findings, facts, NULL);
    list = findings != NULL ? config_problems_list(findings, guarded_time_of(facts)) : NULL;
    json_decref(findings);
    return list;
}

json_t *status_problems_json(struct worker *worker, const struct status_facts *facts,
                             const struct access_key *key)
{
    json_t *list = list_problems(facts);

    for (size_t at = 0; at < json_array_size(list); at++) {
        json_t *problem = json_array_get(list, at);

        if (problem_flag(problem, "private") && !status_private_hide(worker, key, problem)) {
            json_decref(list);
            return NULL;
        }
        problem_strip(problem);
    }
    return list;
}

static void put_gauge(const json_t *list, bool is_acknowledged, const char *name, const char *help,
                      struct bytes *out)
{
    static const char *const labels[][2] = {{"{id=", "id"},
                                            {",kind=", "kind"},
                                            {",severity=", "severity"},
                                            {",subject=", "subject"},
                                            {",database=", "database"}};

    metric_put_header(out, name, "gauge", help);
    for (size_t at = 0; at < json_array_size(list); at++) {
        const json_t *problem = json_array_get(list, at);

        if (problem_flag(problem, "acknowledged") != is_acknowledged)
            continue;
        bytes_put_text(out, name);
        for (size_t i = 0; i < sizeof labels / sizeof *labels; i++)
            metric_put_label(out, labels[i][0],
                             slice_from_text(problem_string(problem, labels[i][1])));
        bytes_put_text(out, "} 1\n");
    }
}

void status_problems_metrics(const struct status_facts *facts, struct bytes *out)
{
    json_t *list = list_problems(facts);

    out->failed |= list == NULL;
    put_gauge(list, false, "millrace_problem",
              "1 for each problem of the site that is not acknowledged", out);
    put_gauge(list, true, "millrace_problem_acknowledged",
              "1 for each problem of the site that is acknowledged", out);
    json_decref(list);
}
