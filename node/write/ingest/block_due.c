#include "node/write/ingest/block_due.h"

#include "replication/log/write_budget.h"
#include "storage/base/check.h"

enum { GRID_MS = 8 };

/* Waits end at multiples of an interval on the wall clock, so that all workers and nodes commit
 * together. Longer intervals mostly end together with shorter ones. The interval is a little
 * shorter than the patience, which leaves time to pass rows to the shard's owner. */
static uint64_t shared_commit_ms(const struct block_pending *pending, uint64_t wall_offset_ms)
{
    uint32_t interval_ms = GRID_MS;
    uint64_t early_ms;

    CHECK(pending->patience_ms >= BLOCK_DUE_PATIENCE_MS_MIN);
    while (interval_ms >= pending->patience_ms)
        interval_ms /= 2;
    interval_ms *= (pending->patience_ms - 1) / interval_ms;
    early_ms = (pending->deadline_ms + wall_offset_ms) % interval_ms;
    if (pending->goes_to_owner)
        early_ms += pending->patience_ms - interval_ms;
    return pending->deadline_ms - min_u64(early_ms, pending->deadline_ms);
}

void block_due_follow_window(const struct block_load *load, uint64_t now_ms, uint64_t *window,
                             struct block_expected *expected)
{
    *window = min_u64(max_u64(*window, load->points + load->in_flight), BLOCK_DUE_WINDOW_MAX);
    if (*window < BLOCK_DUE_WINDOW_MIN || load->points < BLOCK_DUE_SHARE_POINTS ||
        load->points > load->shares * BLOCK_DUE_SHARE_POINTS)
        return;
    if (load->points >= *window / 2) {
        expected->is_refilled = true;
        *window -= *window / 16; /* A burst must not make all later rows wait longer. */
    } else if (now_ms < load->since_ms + BLOCK_DUE_REFILL_MS) {
        expected->refill_end_ms = load->since_ms + BLOCK_DUE_REFILL_MS;
    } else {
        *window /= 2;
    }
}

uint64_t block_due_ms(const struct block_pending *pending, const struct block_expected *expected,
                      const struct block_limits *limits)
{
    bool is_paced = limits->paced_ms != 0;
    uint64_t due_ms = pending->awaits_bodies ? pending->since_ms + BLOCK_DUE_BODY_MS : 0;

    /* Paced rows that waited for the block in flight would miss the next write of the logs. A bulk
     * request is not paced, and may have rows in any builder. */
    if (is_paced && pending->since_ms > limits->bulk_ms)
        return pending->since_ms > limits->released_ms
                   ? max_u64(due_ms, limits->released_ms + limits->paced_ms)
                   : due_ms;
    if (!limits->is_stopping)
        due_ms = max_u64(due_ms, expected->refill_end_ms);
    if (expected->is_refilled || !block_due_is_small(pending) ||
        (is_paced && pending->rows >= WRITE_BUDGET_BULK_ROWS))
        return due_ms;
    if (pending->follows_block)
        return UINT64_MAX;
    if (!pending->awaits_bodies && !is_paced && !limits->is_stopping &&
        block_due_may_wait(pending->patience_ms, expected->patient_per_s)) {
        uint64_t shared_ms = shared_commit_ms(pending, limits->wall_offset_ms);

        DCHECK(shared_ms <= pending->deadline_ms); /* Whatever the wall clock says. */
        due_ms = max_u64(due_ms, shared_ms);
    }
    /* Without prompt writers, waves would save few syncs and only add latency. */
    if (expected->has_prompt)
        due_ms = max_u64(due_ms, max_u64(expected->flight_end_ms, expected->prompt_end_ms));
    return due_ms;
}
