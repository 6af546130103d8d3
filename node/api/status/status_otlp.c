#include "node/api/status/status_otlp.h"

#include <inttypes.h>

#include "node/api/status/status_tasks.h"
#include "storage/base/metric.h"

/* Exporters send every minute by default, so the problem lasts from one request to the next. */
enum { SHOWN_MS = 10 * 60 * 1000 };

/* A counter, as seen by worker 0. */
struct recent {
    uint64_t first, last; /* Its value when the problem began, and at the last call. */
    uint64_t until_ms;
};

/* How much the counter has grown since its problem began; 0: the problem is over. */
static uint64_t growth(struct recent *recent, uint64_t value, uint64_t now_ms)
{
    if (now_ms >= recent->until_ms)
        recent->first = recent->last;
    if (value != recent->last)
        recent->until_ms = now_ms + SHOWN_MS;
    recent->last = value;
    return value - recent->first;
}

void status_otlp_add_problems(json_t *problems, uint64_t now_ms)
{
    static struct recent rejected, failed, mixed;
    uint64_t points = growth(&rejected, metric_sum(METRIC_OTLP_REJECTED), now_ms);
    uint64_t requests = growth(&failed, metric_sum(METRIC_OTLP_FAILED), now_ms);
    uint64_t conflicts = growth(&mixed, metric_sum(METRIC_OTLP_CONFLICTS), now_ms);

    if (points > 0 || requests > 0)
        status_tasks_add(problems, "otlp", json_string(""), json_string(""),
                         (json_int_t)points + (json_int_t)requests,
                         json_sprintf("rejected data points: %" PRIu64 ", failed requests: %" PRIu64
                                      "; search the node's log for \"otlp:\"",
                                      points, requests));
    if (conflicts > 0)
        status_tasks_add(problems, "otlp", json_string(""), json_string(""), (json_int_t)conflicts,
                         json_string("several streams write to the same series; give each process "
                                     "its own service.instance.id, or set otlp.promote; search the "
                                     "node's log for \"otlp:\""));
}
