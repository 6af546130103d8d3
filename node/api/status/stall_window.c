#include "node/api/status/stall_window.h"

#include "storage/base/integers.h"

static struct stall_summary summarize(const struct stall_window *window, uint64_t now_ms)
{
    struct stall_summary summary = {.window_ms =
                                        min_u64(now_ms - window->first_ms, STALL_WINDOW_MS)};

    for (uint32_t at = 0; at < STALL_WINDOW_SAMPLES; at++) {
        uint64_t stalled_ms = window->samples[at].stalled_ms;

        if (window->samples[at].at_ms + STALL_WINDOW_MS <= now_ms)
            continue;
        summary.stalled_ms += stalled_ms;
        summary.longest_ms = max_u64(summary.longest_ms, stalled_ms);
        summary.stalls += stalled_ms >= STALL_WINDOW_STALL_MS;
    }
    return summary;
}

struct stall_summary stall_window_add(struct stall_window *window, struct stall_totals totals)
{
    if (window->first_ms == 0 || totals.late_ms < window->last.late_ms ||
        totals.cpu_ms < window->last.cpu_ms) {
        *window = (struct stall_window){.first_ms = totals.now_ms};
    } else {
        uint64_t late_ms = totals.late_ms - window->last.late_ms;
        uint64_t at = window->count++ % STALL_WINDOW_SAMPLES;

        window->samples[at].at_ms = totals.now_ms;
        window->samples[at].stalled_ms =
            late_ms - min_u64(late_ms, totals.cpu_ms - window->last.cpu_ms);
    }
    window->last = totals;
    return summarize(window, totals.now_ms);
}
