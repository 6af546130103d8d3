#include "node/api/status/status_health.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "node/api/status/stall_window.h"
#include "node/cluster/health/link_watch.h"
#include "node/worker/report_table.h"
#include "storage/base/clk.h"

/* A link is slow if its delay can cause an election, but a short timeout does not make it so. */
enum { SLOW_MS_MIN = 300 };

/* ---- Observing ----------------------------------------------------------------------------- */

/* A healthy link is left out, so that the reports of a large site stay small. */
static void add_link(const struct node *node, uint64_t peer, const struct link_health *health,
                     uint64_t now_ms, json_t *links)
{
    struct link_summary summary =
        link_health_summary(health, max_u64(node->options.raft.election_ms, SLOW_MS_MIN), now_ms);
    char error[ERR_DETAIL_MAX];

    if (link_health_is_reached(health) && summary.outages + summary.lossy_s + summary.slow_s == 0)
        return;
    if (health->is_up || !link_book_failure(node->book, peer, error))
        error[0] = '\0';
    (void)json_array_append_new(
        links,
        json_pack("{s:I, s:b, s:o, s:I, s:i, s:i, s:i, s:i, s:I}", "server", (json_int_t)peer,
                  "connected", health->is_up, "error", problem_text(error), "silent_s",
                  (json_int_t)(health->silent_ms / 1000), "outages", (int)summary.outages,
                  "lossy_s", (int)summary.lossy_s, "loss_percent", (int)summary.loss_percent,
                  "slow_s", (int)summary.slow_s, "delay_ms", (json_int_t)summary.delay_ms));
}

json_t *status_health_observe(struct worker *worker, uint64_t now_ms)
{
    static struct stall_window window; /* Only worker 0 uses this. */
    struct stall_summary stalls =
        stall_window_add(&window, (struct stall_totals){now_ms, atomic_load(&worker->stalled_ms),
                                                        (uint64_t)clk_thread_ms()});
    json_t *heard = json_array(), *links = json_array();

    MEMBERS_EACH (slot, id, &worker->node->members) {
        const struct link_health *health = link_watch_health(worker, id);

        if (health == NULL)
            continue;
        if (link_health_is_steady(health, now_ms))
            (void)json_array_append_new(heard, json_integer((json_int_t)id));
        add_link(worker->node, id, health, now_ms, links);
    }
    return json_pack("{s:o, s:o, s:I, s:I, s:I, s:i}", "hears", heard, "links", links, "window_ms",
                     (json_int_t)stalls.window_ms, "stalled_ms", (json_int_t)stalls.stalled_ms,
                     "longest_stall_ms", (json_int_t)stalls.longest_ms, "stalls",
                     (int)stalls.stalls);
}

/* ---- The reports of all nodes -------------------------------------------------------------- */

/* A REPORT_HEALTH is the time of its arrival, followed by the JSON. */
void status_health_put(uint64_t server, const json_t *report, uint64_t now_ms)
{
    char *text = json_is_object(report) ? json_dumps(report, JSON_COMPACT) : NULL;
    struct bytes record = {0};

    if (text == NULL)
        return;
    bytes_put(&record, &now_ms, sizeof now_ms);
    bytes_put_text(&record, text);
    if (!record.failed && record.size <= STATUS_HEALTH_BYTES_MAX)
        report_table_put(
            (struct report_slot){REPORT_HEALTH, server, now_ms, STATUS_HEALTH_VALID_MS},
            record.data, record.size);
    bytes_fini(&record);
    free(text);
}

struct health_list {
    json_t *reports;
    uint64_t now_ms;
};

static void add_report(void *ctx, uint64_t server, const void *record, size_t size)
{
    const struct health_list *list = ctx;
    const uint64_t *at_ms = record;
    json_t *report = json_loadb((const char *)(at_ms + 1), size - sizeof *at_ms, 0, NULL);

    problem_set(report, "server", (int64_t)server);
    problem_set(report, "age_ms", (int64_t)(list->now_ms - min_u64(*at_ms, list->now_ms)));
    (void)json_array_append_new(list->reports, report);
}

json_t *status_health_json(uint64_t now_ms)
{
    struct health_list list = {json_array(), now_ms};

    (void)report_table_each(REPORT_HEALTH, now_ms, add_report, &list);
    return list.reports;
}
