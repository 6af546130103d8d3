/*
 * The scheduled backups of the site, in status and metrics. Every node reports all of them, so the
 * age of a backup stays visible while its node is down. Only admins see paths.
 */
#include <inttypes.h>

#include "node/api/status/status_internal.h"
#include "node/site/config/config_backups.h"
#include "storage/base/metric.h"

/* The seconds since the last good backup began; -1: there is none, or its time is not credible. */
static int64_t age_of(const struct config_backups_view *view, const struct schedule_record *record)
{
    int64_t age_s = view->now_s - record->good.started_s;

    if (record->path[0] == '\0' || age_s < -SCHEDULE_SLACK_S)
        return -1;
    return age_s > 0 ? age_s : 0;
}

json_t *status_backups_json(bool is_admin)
{
    struct config_backups_view view;
    json_t *nodes = json_array();

    config_backups_view(&view);
    for (uint32_t i = 0; i < view.schedule.count; i++) {
        const struct schedule_record *record = &view.schedule.records[i];
        int64_t age_s = age_of(&view, record);
        json_t *node =
            json_pack("{s:I, s:b, s:o}", "server", (json_int_t)record->server, "running",
                      record->run_id != 0, "age_s", age_s >= 0 ? json_integer(age_s) : json_null());

        if (record->path[0] != '\0')
            (void)json_object_set_new(node, "on_data_disk", json_boolean(record->on_data_disk));
        if (record->path[0] != '\0' && is_admin)
            (void)json_object_set_new(node, "path", problem_text(record->path));
        (void)json_array_append_new(nodes, node);
    }
    return json_pack("{s:I, s:o}", "every_s", (json_int_t)view.every_s, "nodes", nodes);
}

void status_backups_metrics(struct bytes *out)
{
    struct config_backups_view view;
    int64_t youngest_s = -1;

    config_backups_view(&view);
    for (uint32_t i = 0; i < view.schedule.count; i++) {
        int64_t age_s = age_of(&view, &view.schedule.records[i]);

        if (age_s >= 0 && (youngest_s < 0 || age_s < youngest_s))
            youngest_s = age_s;
    }
    metric_put_header(out, "millrace_backup_age_seconds", "gauge",
                      "Age of the newest good scheduled backup on any node; absent without one");
    if (youngest_s >= 0)
        metric_put_sample(out, "millrace_backup_age_seconds %" PRId64 "\n", youngest_s);
}
