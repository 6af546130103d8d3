/*
 * The figures that follow from comparing the facts of one second with earlier ones.
 *
 * Thread   Worker 0, which alone uses the static variables. Others read its REPORT_RATES.
 */
#include <sys/resource.h>

#include "node/api/status/status_internal.h"
#include "node/api/status/wear.h"
#include "node/worker/report_table.h"

enum { RUSAGE_BLOCK_BYTES = 512 };

/* Prefer the kernel's count, which includes whole pages and all files. A kernel without I/O
 * accounting reports 0, so the node's own counters are the lower bound. */
static void measure_disk(struct status_facts *facts)
{
    static struct wear wear;
    static struct wear_growth growth;
    static uint64_t blocks;
    struct status_rates *rates = &facts->rates;
    uint64_t uptime_ms = (uint64_t)(facts->uptime_s * 1000);
    struct rusage usage;

    /* Add the difference, since the kernel's counter wraps around on 32-bit machines. */
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        blocks += (unsigned long)usage.ru_oublock - (unsigned long)blocks;
    rates->written_bytes = max_u64(facts->log.stored_bytes, blocks * RUSAGE_BLOCK_BYTES);
    rates->written_per_day = wear_update(&wear, rates->written_bytes, uptime_ms);
    if (facts->disk.free_bytes != FIGURE_UNKNOWN)
        (void)wear_update_growth(&growth, (uint64_t)facts->disk.free_bytes, uptime_ms,
                                 &rates->growth_per_day);
}

/* This counts its calls and not the time, so that a stall of this node adds nothing. */
static uint32_t count_commit_wait(const struct status_group *group)
{
    static uint64_t commits[NODE_GROUPS_MAX];
    static uint32_t waits_s[NODE_GROUPS_MAX];
    const struct group_state *state = &group->snapshot.group;

    if (state->commit != commits[group->number] || state->last <= state->commit) {
        commits[group->number] = state->commit;
        waits_s[group->number] = 0;
        return 0;
    }
    return state->leading && group->is_led ? ++waits_s[group->number] : 0;
}

/* A replica that has just been copied arrives with all its points, which must not count as new. */
static uint64_t count_new_points(const struct status_group *shard)
{
    static uint64_t before[NODE_GROUPS_MAX];
    static bool is_known[NODE_GROUPS_MAX];
    uint64_t points = shard->snapshot.store.points;
    uint64_t count = is_known[shard->number] ? points - min_u64(before[shard->number], points) : 0;

    before[shard->number] = points;
    is_known[shard->number] = shard->is_hosted && shard->snapshot.group.applied > 0;
    return count;
}

void status_rates_measure(struct status_facts *facts, uint64_t elapsed_ms)
{
    struct status_rates *rates = &facts->rates;
    uint64_t points = 0;

    measure_disk(facts);
    rates->commit_wait_s = count_commit_wait(&facts->meta);
    STATUS_EACH (shard, facts->shards) {
        rates->commit_wait_s = max_u32(rates->commit_wait_s, count_commit_wait(shard));
        points += count_new_points(shard);
    }
    rates->points_per_s = points * 1000 / elapsed_ms;
    report_table_put((struct report_slot){.kind = REPORT_RATES}, rates, sizeof *rates);
}

struct status_rates status_rates_last(void)
{
    struct status_rates rates = {.growth_per_day = FIGURE_UNKNOWN};
    struct rusage usage;

    (void)report_table_get(REPORT_RATES, 0, 0, sizeof rates, &rates);
    /* A load test divides this by the node's uptime, so it must not be a second old. */
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        rates.written_bytes = max_u64(
            rates.written_bytes, (uint64_t)(unsigned long)usage.ru_oublock * RUSAGE_BLOCK_BYTES);
    return rates;
}
