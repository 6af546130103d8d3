#include "node/api/status/status_otlp.h"

#include <inttypes.h>

#include "node/api/status/status_tasks.h"
#include "storage/base/metric.h"

/* Exporters send every minute by default, so the problem lasts from one request to the next. */
enum { SHOWN_MS = 10 * 60 * 1000 };

void status_otlp_add_problems(json_t *problems, uint64_t now_ms)
{
    /* The counters when the problem began, and at the last call. Only worker 0 uses them. */
    static struct {
        uint64_t points, requests;
    } first, last;
    static uint64_t until_ms;
    uint64_t points = metric_sum(METRIC_OTLP_REJECTED), requests = metric_sum(METRIC_OTLP_FAILED);

    if (now_ms >= until_ms)
        first = last;
    if (points != last.points || requests != last.requests)
        until_ms = now_ms + SHOWN_MS;
    last.points = points;
    last.requests = requests;
    if (now_ms >= until_ms)
        return;
    points -= first.points;
    requests -= first.requests;
    status_tasks_add(problems, "otlp", json_string(""), json_string(""),
                     (json_int_t)points + (json_int_t)requests,
                     json_sprintf("rejected data points: %" PRIu64 ", failed requests: %" PRIu64
                                  "; search the node's log for \"otlp:\"",
                                  points, requests));
}
