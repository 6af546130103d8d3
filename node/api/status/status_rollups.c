/*
 * The continuous queries in a node's status and metrics. Only the meta leader has any
 * (node/rollups/state/rollup_status.h). This file also reports the rows that were dropped with
 * their database before a reader had them (node/worker/discards.h).
 */
#include <inttypes.h>
#include <stdio.h>

#include "node/api/status/status_internal.h"
#include "node/rollups/state/rollup_status.h"
#include "node/worker/discards.h"
#include "node/worker/report_table.h"
#include "storage/base/metric.h"
#include "storage/text/quote.h"

struct listing {
    int64_t now_ns;
    json_t *list;
};

struct visitor {
    void (*visit)(void *ctx, const struct rollup_status *status);
    void *ctx;
};

static void visit_statuses(void *ctx, uint64_t key, const void *record, size_t size)
{
    const struct rollup_status *statuses = record;
    const struct visitor *visitor = ctx;

    (void)key;
    for (size_t i = 0; i < size / sizeof *statuses; i++)
        visitor->visit(visitor->ctx, &statuses[i]);
}

static void each_status(void (*visit)(void *ctx, const struct rollup_status *status), void *ctx)
{
    (void)report_table_each(REPORT_ROLLUPS, 0, visit_statuses, &(struct visitor){visit, ctx});
}

static json_t *range_json(struct rollup_range range)
{
    if (rollup_windows_is_empty(range))
        return json_null();
    return json_pack("{s:I, s:I}", "first_ns", (json_int_t)range.from_ns, "last_ns",
                     (json_int_t)range.to_ns - 1);
}

static void put_times(struct rollup_range range, struct bytes *out)
{
    bytes_put_text(out, " from ");
    bytes_put_text(out, quote_time(range.from_ns).text);
    bytes_put_text(out, " to ");
    bytes_put_text(out, quote_time(range.to_ns).text);
}

static json_t *notice_json(const struct rollup_status *status)
{
    struct bytes text = {0};
    char lost[64];
    json_t *json;

    if (status->lost.count > 0) {
        (void)snprintf(lost, sizeof lost, "%" PRIu64 " window%s", status->lost.count,
                       status->lost.count == 1 ? "" : "s");
        bytes_put_text(&text, lost);
        put_times(status->lost.range, &text);
        bytes_put_text(&text, " could not be updated, since rows had expired or were pruned"
                              " (use SELECT INTO, or RELEASE FROZEN WINDOWS for those that SHOW "
                              "FROZEN WINDOWS lists)");
    }
    if (!rollup_windows_is_empty(status->kept)) {
        bytes_put_text(&text, text.size > 0 ? "; results" : "results");
        put_times(status->kept, &text);
        bytes_put_text(&text, " may include deleted rows, since a delete has no complete record: "
                              "repeat it in the target");
    }
    bytes_put_u8(&text, 0);
    json = json_string(text.failed ? "" : (const char *)text.data);
    bytes_fini(&text);
    return json;
}

static void add_status(void *ctx, const struct rollup_status *status)
{
    const struct listing *listing = ctx;
    int64_t overdue_ns = listing->now_ns > status->due_ns ? listing->now_ns - status->due_ns : 0;
    json_t *lost = range_json(status->lost.range);
    json_t *query = json_pack(
        "{s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "database",
        status_text_json(status->database), "name", status_text_json(status->name), "complete_ns",
        (json_int_t)status->complete_ns, "overdue_s", (json_int_t)(overdue_ns / 1000000000),
        "backlog_windows", (json_int_t)status->backlog, "windows", (json_int_t)status->windows,
        "skipped_windows", (json_int_t)status->skipped, "rows", (json_int_t)status->rows,
        "rejected_rows", (json_int_t)status->rejected, "rejection",
        status_text_json(status->rejection), "error", status_text_json(status->error));

    if (json_is_object(lost))
        (void)json_object_set_new(lost, "count", json_integer((json_int_t)status->lost.count));
    (void)json_object_set_new(query, "backlog_rows",
                              json_integer((json_int_t)status->backlog_rows));
    (void)json_object_set_new(query, "lost", lost);
    (void)json_object_set_new(query, "not_cleared", range_json(status->kept));
    (void)json_object_set_new(query, "notice", notice_json(status));
    (void)json_array_append_new(listing->list, query);
}

json_t *status_rollups_json(const struct node *node)
{
    struct listing listing = {site_time_now(&node->time), json_array()};

    each_status(add_status, &listing);
    return listing.list;
}

/* A round may be long, but one that fails is soon retried. */
enum { ROUND_PATIENCE_MS = 300 * 1000, RETRY_PATIENCE_MS = 10 * 1000 };

struct recording {
    int64_t now_ns;
    uint64_t process;
    config_gateways_flow_fn take;
    void *ctx;
};

static void add_records(void *ctx, const struct rollup_status *status)
{
    const struct recording *recording = ctx;
    bool has_failed = status->error[0] != '\0', is_due = recording->now_ns >= status->due_ns;
    uint64_t overdue_ms = is_due ? (uint64_t)(recording->now_ns - status->due_ns) / NS_PER_MS : 0;
    json_t *notice = notice_json(status);
    struct flow flow;

    flow_init(&flow, FLOW_ROLLUP, status->database, status->name);
    flow.state = is_due || has_failed ? FLOW_WORKING : FLOW_IDLE;
    flow.has_succeeded = status->complete_ns != 0;
    flow.quiet_ms = worker_now_ms() - status->worked_ms;
    if (!has_failed && overdue_ms < flow.quiet_ms)
        flow.quiet_ms = overdue_ms;
    flow.patience_ms = has_failed ? RETRY_PATIENCE_MS : ROUND_PATIENCE_MS;
    flow_set_text(flow.cause, "%s", status->error);
    if (!rollup_windows_is_empty(status->kept) && notice != NULL)
        flow_set_text(flow.warning, "%s", json_string_value(notice));
    flow.lost = status->rejected;
    flow_set_text(flow.loss, "its target rejected rows: %s", status->rejection);
    recording->take(recording->ctx, recording->process, &flow);

    flow_init(&flow, FLOW_ROLLUP, status->database, status->name);
    flow.state = FLOW_IDLE;
    (void)snprintf(flow.part, sizeof flow.part, "frozen windows");
    flow.lost = status->lost.count;
    flow_set_text(flow.loss, "%s", notice != NULL ? json_string_value(notice) : "");
    flow_set_text(flow.remedy, "keep the rows of its source for as long as late ones arrive");
    recording->take(recording->ctx, 0, &flow);
    json_decref(notice);
}

void status_rollups_flows(const struct node *node, uint64_t process, config_gateways_flow_fn take,
                          void *ctx)
{
    each_status(add_records, &(struct recording){site_time_now(&node->time), process, take, ctx});
}

static void add_discard(void *list, uint64_t key, const void *record, size_t size)
{
    static const char *const kinds[] = {[MARK_POSITION] = "subscription", [MARK_UPLINK] = "uplink"};
    const struct discard *discard = record;

    (void)key, (void)size;
    (void)json_array_append_new(
        list,
        json_pack("{s:o, s:s, s:o, s:I, s:I}", "database", status_text_json(discard->database),
                  "kind", kinds[discard->kind], "name", status_text_json(discard->name), "rows",
                  (json_int_t)discard->rows, "oldest_ns", (json_int_t)discard->oldest_ns));
}

json_t *status_discards_json(void)
{
    json_t *list = json_array();

    (void)report_table_each(REPORT_DISCARD, 0, add_discard, list);
    return list;
}

void status_rollups_metrics(const struct node *node, struct bytes *out)
{
    static const struct {
        const char *name, *member, *help;
    } gauges[] = {
        {"millrace_rollup_overdue_seconds", "overdue_s",
         "How long a continuous query has been behind its schedule; only on the meta leader"},
        {"millrace_rollup_backlog_windows", "backlog_windows",
         "Windows that a continuous query has yet to compute; only on the meta leader"},
        {"millrace_rollup_backlog_rows", "backlog_rows",
         "Estimated rows of its source that a continuous query has yet to read; only on the meta "
         "leader"},
        {"millrace_rollup_lost_windows", "lost",
         "Windows that a continuous query could not update; only on the meta leader"},
    };
    json_t *list = status_rollups_json(node), *query;
    size_t at;

    for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++) {
        metric_put_header(out, gauges[i].name, "gauge", gauges[i].help);
        json_array_foreach(list, at, query)
        {
            json_t *value = json_object_get(query, gauges[i].member);

            if (json_is_object(value))
                value = json_object_get(value, "count");
            metric_put_sample(out, "%s", gauges[i].name);
            metric_put_label(
                out, "{database=",
                slice_from_text(json_string_value(json_object_get(query, "database"))));
            metric_put_label(
                out, ",query=", slice_from_text(json_string_value(json_object_get(query, "name"))));
            metric_put_sample(out, "} %" JSON_INTEGER_FORMAT "\n", json_integer_value(value));
        }
    }
    json_decref(list);
    metric_put_header(
        out, "millrace_dropped_unread_rows_total", "counter",
        "Estimated rows that this node dropped with a database before a reader had them");
    metric_put_sample(out, "millrace_dropped_unread_rows_total %" PRIu64 "\n", discards_total());
}
