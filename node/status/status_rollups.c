/*
 * The continuous queries in a node's status and metrics. Only the meta leader has any
 * (node/rollup/rollup_board.h).
 */
#include "node/rollup/rollup_board.h"
#include "node/status/status_internal.h"
#include "storage/base/metric.h"
#include "storage/text/quoted_text.h"

struct listing {
    int64_t now_ns;
    json_t *list;
};

/* A name need not be UTF-8, and an error may be cut within a character. */
json_t *status_text_json(const char *text)
{
    struct bytes quoted = {0};
    json_t *json;

    quoted_text_json(&quoted, slice_from_text(text));
    json = json_loadb((const char *)quoted.data, quoted.size, JSON_DECODE_ANY, NULL);
    bytes_fini(&quoted);
    return json;
}

static void add_status(void *ctx, const struct rollup_status *status)
{
    const struct listing *listing = ctx;
    int64_t overdue_ns = listing->now_ns > status->due_ns ? listing->now_ns - status->due_ns : 0;

    (void)json_array_append_new(
        listing->list,
        json_pack("{s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "database",
                  status_text_json(status->database), "name", status_text_json(status->name),
                  "complete_ns", (json_int_t)status->complete_ns, "overdue_s",
                  (json_int_t)(overdue_ns / 1000000000), "backlog_windows",
                  (json_int_t)status->backlog, "windows", (json_int_t)status->windows,
                  "skipped_windows", (json_int_t)status->skipped, "rows", (json_int_t)status->rows,
                  "rejected_rows", (json_int_t)status->rejected, "rejection",
                  status_text_json(status->rejection), "error", status_text_json(status->error)));
}

json_t *status_rollups_json(const struct node *node)
{
    struct listing listing = {site_time_now(&node->time), json_array()};

    rollup_board_each(add_status, &listing);
    return listing.list;
}

static void put_label(struct bytes *out, const char *start, const char *value)
{
    bytes_put_text(out, start);
    bytes_put_u8(out, '"');
    for (; *value != '\0'; value++) {
        if (*value == '"' || *value == '\\' || *value == '\n')
            bytes_put_u8(out, '\\');
        bytes_put_u8(out, *value == '\n' ? 'n' : (uint8_t)*value);
    }
    bytes_put_u8(out, '"');
}

void status_rollups_metrics(const struct node *node, struct bytes *out)
{
    static const struct {
        const char *name, *member, *help;
    } gauges[] = {
        {"millrace_rollup_overdue_seconds", "overdue_s",
         "How long ago a continuous query was due without catching up; only on the meta leader"},
        {"millrace_rollup_backlog_windows", "backlog_windows",
         "Windows that a continuous query has yet to compute; only on the meta leader"},
    };
    json_t *list = status_rollups_json(node), *query;
    size_t at;

    for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++) {
        metric_put_header(out, gauges[i].name, "gauge", gauges[i].help);
        json_array_foreach(list, at, query)
        {
            metric_put_sample(out, "%s", gauges[i].name);
            put_label(out, "{database=", json_string_value(json_object_get(query, "database")));
            put_label(out, ",query=", json_string_value(json_object_get(query, "name")));
            metric_put_sample(out, "} %" JSON_INTEGER_FORMAT "\n",
                              json_integer_value(json_object_get(query, gauges[i].member)));
        }
    }
    json_decref(list);
}
