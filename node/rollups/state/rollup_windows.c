#include "node/rollups/state/rollup_windows.h"

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define MINUTE_NS (60 * NS_PER_S)
#define ZONE_NS   (15 * MINUTE_NS) /* Every zone's offset since 1980 is a multiple of this. */

static uint64_t distance(int64_t from_ns, int64_t to_ns)
{
    return (uint64_t)to_ns - (uint64_t)from_ns;
}

struct rollup_range rollup_windows_span(struct rollup_range a, struct rollup_range b)
{
    if (rollup_windows_is_empty(a) || rollup_windows_is_empty(b))
        return rollup_windows_is_empty(a) ? b : a;
    return (struct rollup_range){a.from_ns < b.from_ns ? a.from_ns : b.from_ns,
                                 a.to_ns > b.to_ns ? a.to_ns : b.to_ns};
}

struct rollup_range rollup_windows_around(const struct windows *windows, int64_t first_ns,
                                          int64_t last_ns)
{
    int64_t to_ns = windows_next(windows, last_ns);

    return (struct rollup_range){windows_start(windows, first_ns),
                                 to_ns < ROLLUP_END_NS ? to_ns : ROLLUP_END_NS};
}

int64_t rollup_windows_first_whole(const struct windows *windows, int64_t time_ns)
{
    return windows_start(windows, time_ns) == time_ns ? time_ns : windows_next(windows, time_ns);
}

uint64_t rollup_windows_count(const struct windows *windows, struct rollup_range range)
{
    uint64_t width_ns = (uint64_t)windows->every_ns, span_ns = distance(range.from_ns, range.to_ns);

    if (rollup_windows_is_empty(range))
        return 0;
    return span_ns < width_ns ? 1 : span_ns / width_ns + (span_ns % width_ns > width_ns / 2);
}

/* ---- Sets ---------------------------------------------------------------------------------- */

/* Whether the ranges of a set ascend, and none is empty or touches the next. */
static bool is_valid(const struct rollup_windows *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        if (rollup_windows_is_empty(set->ranges[i]) ||
            (i > 0 && set->ranges[i].from_ns <= set->ranges[i - 1].to_ns))
            return false;
    }
    return true;
}

/* Replace the ranges from `first` up to, but not including, `end` with one range. */
static void replace(struct rollup_windows *set, uint32_t first, uint32_t end,
                    struct rollup_range range)
{
    memmove(set->ranges + first + 1, set->ranges + end, (set->count - end) * sizeof range);
    set->ranges[first] = range;
    set->count = set->count - (end - first) + 1;
}

void rollup_windows_coarsen(struct rollup_windows *set, uint32_t count_max)
{
    const struct rollup_range *ranges = set->ranges;

    CHECK(count_max >= 1);
    while (set->count > count_max) {
        uint32_t best = 0;

        for (uint32_t i = 1; i + 1 < set->count; i++) {
            if (distance(ranges[i].to_ns, ranges[i + 1].from_ns) <
                distance(ranges[best].to_ns, ranges[best + 1].from_ns))
                best = i;
        }
        replace(set, best, best + 2, rollup_windows_span(ranges[best], ranges[best + 1]));
    }
}

void rollup_windows_add(struct rollup_windows *set, struct rollup_range range)
{
    uint32_t end = set->count, first;

    if (rollup_windows_is_empty(range))
        return;
    DCHECK(set->count <= ROLLUP_RANGES_MAX);
    while (end > 0 && set->ranges[end - 1].from_ns > range.to_ns)
        end--;
    for (first = end; first > 0 && set->ranges[first - 1].to_ns >= range.from_ns; first--)
        range = rollup_windows_span(range, set->ranges[first - 1]);
    replace(set, first, end, range);
    rollup_windows_coarsen(set, ROLLUP_RANGES_MAX);
    DCHECK(is_valid(set));
}

uint64_t rollup_windows_expire(struct rollup_windows *set, const struct windows *windows,
                               int64_t horizon_ns)
{
    int64_t first_ns = rollup_windows_first_whole(windows, horizon_ns);
    uint64_t removed = 0;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < set->count; i++) {
        struct rollup_range range = set->ranges[i];

        removed += rollup_windows_count(
            windows, rollup_windows_common(range, (struct rollup_range){INT64_MIN, first_ns}));
        range = rollup_windows_common(range, (struct rollup_range){first_ns, INT64_MAX});
        if (!rollup_windows_is_empty(range))
            set->ranges[kept++] = range;
    }
    set->count = kept;
    DCHECK(is_valid(set));
    return removed;
}

struct rollup_range rollup_windows_step(const struct rollup_windows *set,
                                        const struct windows *windows, uint64_t count)
{
    struct rollup_range range;

    CHECK(set->count > 0);
    CHECK(count > 0);
    range = set->ranges[set->count - 1];
    if (count < rollup_windows_count(windows, range)) {
        uint64_t back_ns = 1 + (count - 1) * (uint64_t)windows->every_ns;
        int64_t from_ns = windows_start(windows, (int64_t)((uint64_t)range.to_ns - back_ns));

        range.from_ns = from_ns > range.from_ns ? from_ns : range.from_ns;
    }
    return range;
}

void rollup_windows_done(struct rollup_windows *set, struct rollup_range step)
{
    struct rollup_range *last;

    CHECK(set->count > 0);
    last = &set->ranges[set->count - 1];
    CHECK(last->to_ns == step.to_ns);
    DCHECK(last->from_ns <= step.from_ns);
    DCHECK(!rollup_windows_is_empty(step));
    last->to_ns = step.from_ns;
    set->count -= rollup_windows_is_empty(*last);
}

void rollup_windows_skip(struct rollup_windows *set, const struct windows *windows, uint64_t random,
                         struct rollup_windows *skipped)
{
    uint64_t total = 0, count;
    unsigned bits;

    CHECK(set->count > 0);
    for (uint32_t i = 0; i < set->count; i++)
        total += rollup_windows_count(windows, set->ranges[i]);
    if (total < 2)
        return;
    /* A set may reach back to the beginning of time, so each order of magnitude is as likely. */
    bits = 64 - (unsigned)__builtin_clzll(total);
    count = (random >> 8) % max_u64(total >> (random % 256 % bits), 1);
    while (count > 0) {
        struct rollup_range step = rollup_windows_step(set, windows, count);

        if (step.from_ns == set->ranges[0].from_ns)
            return; /* The counts of windows whose widths vary are estimates. */
        rollup_windows_done(set, step);
        rollup_windows_add(skipped, step);
        count -= min_u64(count, max_u64(rollup_windows_count(windows, step), 1));
    }
}

/* ---- Time ---------------------------------------------------------------------------------- */

int64_t rollup_windows_grain_ns(const struct windows *windows)
{
    int64_t a = windows->every_ns, b = ZONE_NS;

    if (windows->months > 0)
        return ZONE_NS;
    while (windows->zone != NULL && b != 0) {
        int64_t rest = a % b;

        a = b;
        b = rest;
    }
    return a;
}

static int64_t default_every_ns(int64_t width_ns)
{
    if (width_ns <= MINUTE_NS)
        return width_ns > NS_PER_S ? width_ns : NS_PER_S;
    return width_ns / 10 > MINUTE_NS ? width_ns / 10 : MINUTE_NS;
}

int64_t rollup_windows_next_round(const struct windows *windows, int64_t every_ns, int64_t now_ns)
{
    struct windows rounds = {.every_ns =
                                 every_ns > 0 ? every_ns : default_every_ns(windows->every_ns),
                             .offset_ns = windows->offset_ns,
                             .zone = windows->zone};
    int64_t next_ns, end_ns = windows_next(windows, now_ns);

    rounds.offset_ns %= rounds.every_ns;
    next_ns = windows_next(&rounds, now_ns);
    return rounds.every_ns <= windows->every_ns && end_ns < next_ns ? end_ns : next_ns;
}
