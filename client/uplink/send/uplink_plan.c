#include "client/uplink/send/uplink_plan.h"

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum {
    LAG_ROUNDS = 3,
    LAG_MIN_S = 10,
    LIVE_PER_BACKLOG = 4,
    CELL_BYTES = 10, /* A value takes 9 bytes, plus its share of the row's time and tags. */
    PAGE_MIN_BYTES = 4 * 1024,
    LIVE_PAGE_MIN_BYTES = 64 * 1024, /* Live rows should not wait for one response after another. */
    PAGE_MAX_BYTES = 1024 * 1024,
    OWED_MAX = PAGE_MAX_BYTES, /* Neither side can save up more than a few pages. */
};

static int64_t lag_max_ns(int64_t every_ns)
{
    int64_t rounds_ns = LAG_ROUNDS * every_ns;

    return rounds_ns > LAG_MIN_S * NS_PER_S ? rounds_ns : LAG_MIN_S * NS_PER_S;
}

static bool lags(const struct uplink_spans *spans, int64_t site_ns, int64_t every_ns)
{
    return site_ns - spans->span[spans->count - 1].sent_ns > lag_max_ns(every_ns);
}

bool uplink_plan_split(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns)
{
    int64_t split_ns = site_ns - every_ns;

    /* A span that was just split off gets its time to catch up. */
    if (!lags(spans, site_ns, every_ns) ||
        spans->span[spans->count - 1].from_ns > split_ns - lag_max_ns(every_ns))
        return false;
    uplink_spans_split(spans, split_ns);
    return true;
}

static bool is_current(const struct uplink_spans *spans, uint32_t at)
{
    return spans->span[at].upto == 0 && spans->span[at].repeat.upto == 0 &&
           spans->span[at].since >= uplink_spans_reached(&spans->span[spans->count - 1]);
}

bool uplink_plan_join(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns)
{
    uint32_t before = spans->count;

    /* The live span begins in the future after a resend that ends there, or if the clock has gone
     * back. */
    while (spans->span[spans->count - 1].from_ns > site_ns)
        uplink_spans_join(spans, spans->count - 2);
    if (lags(spans, site_ns, every_ns))
        return spans->count < before;
    for (uint32_t i = spans->count - 1; i > 0; i--) {
        if (is_current(spans, i - 1) && is_current(spans, i))
            uplink_spans_join(spans, i - 1);
    }
    return spans->count < before;
}

bool uplink_plan_backlog(const struct uplink_spans *spans, uint32_t *ret_at)
{
    for (uint32_t i = 0; i + 1 < spans->count; i++) {
        if (!is_current(spans, i)) {
            *ret_at = i;
            return true;
        }
    }
    return false;
}

void uplink_plan_progress(const struct uplink_spans *spans, struct uplink_progress *progress)
{
    for (uint32_t i = 0; i < spans->count; i++) {
        const struct uplink_span *span = &spans->span[i];
        int64_t sent_ns = span->sent_ns;

        if (is_current(spans, i))
            sent_ns = max_i64(sent_ns, spans->span[spans->count - 1].sent_ns);
        progress->written_ns = min_i64(progress->written_ns, sent_ns);
        if (sent_ns < uplink_spans_end(spans, i))
            progress->watermark_ns =
                min_i64(progress->watermark_ns, max_i64(sent_ns, span->from_ns));
    }
}

void uplink_plan_count(struct uplink_share *share, bool live, uint64_t values)
{
    int64_t count = values < OWED_MAX ? (int64_t)values : OWED_MAX;

    /* The backlog uses all the bandwidth while no live rows wait. That must not starve it later, so
     * only its last page counts against it. */
    if (live)
        share->owed += count;
    else
        share->owed = (share->owed > 0 ? share->owed : 0) - LIVE_PER_BACKLOG * count;
    if (share->owed > OWED_MAX)
        share->owed = OWED_MAX;
}

uint32_t uplink_plan_page_bytes(uint64_t capacity, bool live)
{
    uint32_t least = live ? LIVE_PAGE_MIN_BYTES : PAGE_MIN_BYTES;

    if (capacity >= PAGE_MAX_BYTES / CELL_BYTES)
        return PAGE_MAX_BYTES;
    return capacity * CELL_BYTES > least ? (uint32_t)capacity * CELL_BYTES : least;
}
