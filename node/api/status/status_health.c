#include "node/api/status/status_health.h"

#include <string.h>

#include "node/api/status/stall_window.h"
#include "node/cluster/health/link_watch.h"
#include "node/worker/report_table.h"
#include "storage/base/clk.h"

/* A link is slow if its delay can cause an election, but a short timeout does not make it so. */
enum { SLOW_MS_MIN = 300 };

static_assert((int)MEMBERS_MAX <= (int)SURVEY_NODES_MAX, "a report has space for every member");

/* ---- Observing ----------------------------------------------------------------------------- */

/* A healthy link is left out, so that the reports of a large site stay small. */
static void add_link(const struct node *node, uint64_t peer, const struct link_health *health,
                     uint64_t now_ms, struct survey_report *report)
{
    struct link_summary summary =
        link_health_summary(health, max_u64(node->options.raft.election_ms, SLOW_MS_MIN), now_ms);
    struct survey_link link = {.server = peer,
                               .is_connected = health->is_up,
                               .silent_s = health->silent_ms / 1000,
                               .outages = summary.outages,
                               .lossy_s = summary.lossy_s,
                               .loss_percent = summary.loss_percent,
                               .slow_s = summary.slow_s,
                               .delay_ms = summary.delay_ms};

    if (link_health_is_reached(health) && summary.outages + summary.lossy_s + summary.slow_s == 0)
        return;
    if (health->is_up || !link_book_failure(node->book, peer, link.error))
        link.error[0] = '\0';
    report->links[report->link_count++] = link;
}

json_t *status_health_observe(struct worker *worker, uint64_t now_ms)
{
    static struct stall_window window; /* Only worker 0 uses this. */
    struct stall_summary stalls =
        stall_window_add(&window, (struct stall_totals){now_ms, atomic_load(&worker->stalled_ms),
                                                        (uint64_t)clk_thread_ms()});
    struct survey_report report = {.server = worker->node->server,
                                   .window_ms = stalls.window_ms,
                                   .stalled_ms = stalls.stalled_ms,
                                   .longest_stall_ms = stalls.longest_ms,
                                   .stalls = stalls.stalls};

    MEMBERS_EACH (slot, id, &worker->node->members) {
        const struct link_health *health = link_watch_health(worker, id);

        if (health == NULL)
            continue;
        if (link_health_is_steady(health, now_ms))
            report.heard[report.heard_count++] = id;
        add_link(worker->node, id, health, now_ms, &report);
    }
    return survey_report_json(&report);
}

/* ---- The reports of all nodes -------------------------------------------------------------- */

/* A REPORT_HEALTH. */
struct arrival {
    uint64_t at_ms;
    struct survey_report report;
};

void status_health_put(uint64_t server, const json_t *json, uint64_t now_ms)
{
    struct arrival arrival = {.at_ms = now_ms};

    survey_report_read(json, &arrival.report);
    arrival.report.server = server;
    if (json_is_object(json))
        report_table_put(
            (struct report_slot){REPORT_HEALTH, server, now_ms, STATUS_HEALTH_VALID_MS}, &arrival,
            sizeof arrival);
}

void status_health_get(uint64_t server, uint64_t now_ms, struct survey_report *ret_report)
{
    struct arrival arrival;

    if (!report_table_get(REPORT_HEALTH, server, now_ms, sizeof arrival, &arrival))
        return;
    *ret_report = arrival.report;
    ret_report->age_ms = now_ms - min_u64(arrival.at_ms, now_ms);
}

struct survey *status_health_survey(const struct worker *worker, bool is_ready, uint64_t now_ms)
{
    const struct node *node = worker->node;
    uint32_t capacity = node->members.count; /* A member may be added meanwhile. */
    struct survey *survey = survey_new(capacity);

    if (survey == NULL)
        return NULL;
    survey->server = node->server;
    survey->is_ready = is_ready;
    MEMBERS_EACH (slot, id, &node->members) {
        struct survey_node *next = &survey->nodes[survey->count];
        struct site_node member;

        if (survey->count == capacity || !members_node(&node->members, id, &member))
            continue;
        next->server = id;
        memcpy(next->host, member.host, sizeof next->host);
        next->native_port = member.native_port;
        next->http_port = member.http_port;
        next->is_up = id == node->server || links_is_up(worker->links, id);
        status_health_get(id, now_ms, &next->report);
        survey->count++;
    }
    return survey;
}
