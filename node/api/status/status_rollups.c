/*
 * The continuous queries in a node's status and metrics. Only the meta leader has any
 * (node/rollups/state/rollup_status.h).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/api/status/status_internal.h"
#include "node/rollups/state/rollup_status.h"
#include "node/worker/report_table.h"
#include "storage/text/quote.h"

/* A round may be long, but one that fails is soon retried. */
enum { ROUND_PATIENCE_MS = 300 * 1000, RETRY_PATIENCE_MS = 10 * 1000 };

struct rollup_view {
    struct rollup_status status;
    bool is_due;
    uint64_t overdue_ms, overdue_s;
    char notice[2 * ERR_DETAIL_MAX];
};

struct rollup_views {
    int64_t now_ns;
    struct rollup_view *items; /* Owned. */
    uint32_t count, capacity;
};

/* ---- Reading --------------------------------------------------------------------------------- */

static void write_notice(struct rollup_view *query)
{
    const struct rollup_lost *lost = &query->status.lost;
    struct rollup_range kept = query->status.kept;
    size_t size;

    if (lost->count > 0)
        (void)snprintf(query->notice, sizeof query->notice,
                       "%" PRIu64 " window%s from %s to %s could not be updated, since rows had "
                       "expired or were pruned (use SELECT INTO, or RELEASE FROZEN WINDOWS for "
                       "those that SHOW FROZEN WINDOWS lists)",
                       lost->count, lost->count == 1 ? "" : "s",
                       quote_time(lost->range.from_ns).text, quote_time(lost->range.to_ns).text);
    size = strlen(query->notice);
    if (!rollup_windows_is_empty(kept))
        (void)snprintf(query->notice + size, sizeof query->notice - size,
                       "%sresults from %s to %s may include deleted rows, since a delete has no "
                       "complete record: repeat it in the target",
                       size > 0 ? "; " : "", quote_time(kept.from_ns).text,
                       quote_time(kept.to_ns).text);
}

static void add_queries(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct rollup_status *statuses = record;
    struct rollup_views *queries = ctx;

    (void)key;
    for (size_t i = 0; i < size / sizeof *statuses; i++) {
        struct rollup_view query = {.status = statuses[i],
                                    .is_due = queries->now_ns >= statuses[i].due_ns};

        if (query.is_due)
            query.overdue_ms = (uint64_t)(queries->now_ns - query.status.due_ns) / NS_PER_MS;
        query.overdue_s = query.overdue_ms / 1000;
        write_notice(&query);
        if (ARRAY_GROW(queries->items, queries->capacity, queries->count, 4))
            queries->items[queries->count++] = query;
    }
}

/* The caller frees the items. Without memory, some are missing. */
static struct rollup_views read_queries(const struct node *node)
{
    struct rollup_views queries = {.now_ns = site_time_now(&node->time)};

    (void)report_table_each(REPORT_ROLLUPS, 0, add_queries, &queries);
    return queries;
}

/* ---- Status and metrics ---------------------------------------------------------------------- */

#define QUERY(member) FIGURE(struct rollup_view, member)
static const struct figure query_figures[] = {
    {QUERY(status.database), "database", .label = "database"},
    {QUERY(status.name), "name", .label = "query"},
    {QUERY(status.complete_ns), "complete_ns"},
    {QUERY(overdue_s), "overdue_s", "millrace_rollup_overdue_seconds",
     "How long a continuous query has been behind its schedule; only on the meta leader"},
    {QUERY(status.backlog), "backlog_windows", "millrace_rollup_backlog_windows",
     "Windows that a continuous query has yet to compute; only on the meta leader"},
    {QUERY(status.backlog_rows), "backlog_rows", "millrace_rollup_backlog_rows",
     "Estimated rows of its source that a continuous query has yet to read; only on the meta "
     "leader"},
    {QUERY(status.lost.count), NULL, "millrace_rollup_lost_windows",
     "Windows that a continuous query could not update; only on the meta leader"},
    {QUERY(status.windows), "windows"},
    {QUERY(status.skipped), "skipped_windows"},
    {QUERY(status.rows), "rows"},
    {QUERY(status.rejected), "rejected_rows"},
    {QUERY(status.rejection), "rejection"},
    {QUERY(status.error), "error"},
    {QUERY(notice), "notice"},
    {0},
};

static json_t *range_json(struct rollup_range range)
{
    if (rollup_windows_is_empty(range))
        return json_null();
    return json_pack("{s:I, s:I}", "first_ns", (json_int_t)range.from_ns, "last_ns",
                     (json_int_t)range.to_ns - 1);
}

json_t *status_rollups_json(const struct node *node)
{
    struct rollup_views queries = read_queries(node);
    json_t *list = json_array();

    STATUS_EACH (query, queries) {
        json_t *json = figure_json(query_figures, query);
        json_t *lost = range_json(query->status.lost.range);

        if (json_is_object(lost))
            figure_set(lost, "count", json_integer((json_int_t)query->status.lost.count));
        figure_set(json, "lost", lost);
        figure_set(json, "not_cleared", range_json(query->status.kept));
        (void)json_array_append_new(list, json);
    }
    free(queries.items);
    return list;
}

void status_rollups_metrics(const struct node *node, struct bytes *out)
{
    struct rollup_views queries = read_queries(node);

    figure_list_metrics(query_figures, STATUS_ITEMS(queries), out);
    free(queries.items);
}

/* ---- Flows ----------------------------------------------------------------------------------- */

static void describe_rounds(const struct rollup_view *query, struct flow *ret_flow)
{
    const struct rollup_status *status = &query->status;
    bool has_failed = status->error[0] != '\0';

    flow_init(ret_flow, FLOW_ROLLUP, status->database, status->name);
    ret_flow->state = query->is_due || has_failed ? FLOW_WORKING : FLOW_IDLE;
    ret_flow->has_succeeded = status->complete_ns != 0;
    ret_flow->quiet_ms = worker_now_ms() - status->worked_ms;
    if (!has_failed)
        ret_flow->quiet_ms = min_u64(ret_flow->quiet_ms, query->overdue_ms);
    ret_flow->patience_ms = has_failed ? RETRY_PATIENCE_MS : ROUND_PATIENCE_MS;
    flow_set_text(ret_flow->cause, "%s", status->error);
    if (!rollup_windows_is_empty(status->kept))
        flow_set_text(ret_flow->warning, "%s", query->notice);
    ret_flow->lost = status->rejected;
    flow_set_text(ret_flow->loss, "its target rejected rows: %s", status->rejection);
}

static void describe_frozen_windows(const struct rollup_view *query, struct flow *ret_flow)
{
    flow_init(ret_flow, FLOW_ROLLUP, query->status.database, query->status.name);
    ret_flow->state = FLOW_IDLE;
    STATUS_SET_TEXT(ret_flow->part, "frozen windows");
    ret_flow->lost = query->status.lost.count;
    flow_set_text(ret_flow->loss, "%s", query->notice);
    flow_set_text(ret_flow->remedy, "keep the rows of its source for as long as late ones arrive");
}

void status_rollups_flows(const struct node *node, uint64_t process, config_gateways_flow_fn take,
                          void *ctx)
{
    struct rollup_views queries = read_queries(node);
    struct flow flow;

    STATUS_EACH (query, queries) {
        describe_rounds(query, &flow);
        take(ctx, process, &flow);
        describe_frozen_windows(query, &flow);
        take(ctx, 0, &flow);
    }
    free(queries.items);
}
