#include "node/worker/cpu_pace.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <time.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum {
    BUSY_ROWS_PER_S = 1000,
    ALONE_PERCENT = 90,   /* A thread that runs for so much of the time keeps nobody waiting. */
    FASTER_PERCENT = 110, /* A steady rate mostly varies by less. */
    ROUNDING_MS = 2, /* Both clocks are rounded down, and a period must not seem to begin early. */
};

/* These publish nothing else, and a lost update of the length does no harm. */
static _Atomic uint64_t logged_rows;
static _Atomic uint64_t shared_pause_ms = CPU_PACE_PAUSE_MS_MIN;

void cpu_pace_count(uint32_t rows)
{
    atomic_fetch_add_explicit(&logged_rows, rows, memory_order_relaxed);
}

static uint64_t rows_per_s(const struct cpu_pace_clocks *then, const struct cpu_pace_clocks *now)
{
    return (now->rows - then->rows) * 1000 / max_u64(now->now_ms - then->now_ms, 1);
}

/* Compare the pause of the period that has ended with its work. */
static uint64_t adapt_pause(const struct cpu_pace *pace, const struct cpu_pace_clocks *now)
{
    uint64_t pause_ms = atomic_load_explicit(&shared_pause_ms, memory_order_relaxed);

    if (pace->resumed.now_ms == pace->paused.now_ms)
        return pause_ms;
    if (rows_per_s(&pace->paused, &pace->resumed) * 100 >
        rows_per_s(&pace->resumed, now) * FASTER_PERCENT)
        pause_ms = min_u64(2 * pause_ms, CPU_PACE_PAUSE_MS_MAX);
    else
        pause_ms = max_u64(pause_ms - CPU_PACE_PAUSE_MS_MIN, CPU_PACE_PAUSE_MS_MIN);
    atomic_store_explicit(&shared_pause_ms, pause_ms, memory_order_relaxed);
    return pause_ms;
}

/* What is left of a period once the work has got its least, at the pace of the last one. */
static uint64_t spare_ms(const struct cpu_pace *pace, const struct cpu_pace_clocks *now)
{
    uint64_t needed_ms = pace->least_cpu_ms * (now->now_ms - pace->resumed.now_ms) /
                         max_u64(now->cpu_ms - pace->resumed.cpu_ms, 1);

    return CPU_PACE_PERIOD_MS - min_u64(needed_ms, CPU_PACE_PERIOD_MS);
}

static bool competes_with_writers(const struct cpu_pace *pace, const struct cpu_pace_clocks *now)
{
    return rows_per_s(&pace->paused, now) >= BUSY_ROWS_PER_S &&
           (now->cpu_ms - pace->resumed.cpu_ms) * 100 <
               (now->now_ms - pace->resumed.now_ms) * ALONE_PERCENT;
}

uint64_t cpu_pace_begin_period(struct cpu_pace *pace, const struct cpu_pace_clocks *now)
{
    uint64_t past_ms = now->wall_ms % CPU_PACE_PERIOD_MS, pause_ms = 0;
    bool is_first = pace->due_ms == 0;

    if (!is_first && competes_with_writers(pace, now))
        pause_ms = min_u64(adapt_pause(pace, now), spare_ms(pace, now));
    pace->paused = pace->resumed = *now;
    pace->due_ms =
        now->now_ms + (uint64_t)CPU_PACE_PERIOD_MS * (is_first ? 2 : 1) + ROUNDING_MS - past_ms;
    return pause_ms - min_u64(past_ms, pause_ms);
}

static struct cpu_pace_clocks read_clocks(void)
{
    return (struct cpu_pace_clocks){.now_ms = clk_now_ns() / NS_PER_MS,
                                    .wall_ms = (uint64_t)clk_wall_ns() / NS_PER_MS,
                                    .cpu_ms = (uint64_t)clk_thread_ms(),
                                    .rows =
                                        atomic_load_explicit(&logged_rows, memory_order_relaxed)};
}

void cpu_pace_pause(struct cpu_pace *pace)
{
    struct cpu_pace_clocks now;
    uint64_t sleep_ms;

    if (clk_coarse_ms() < pace->due_ms)
        return;
    now = read_clocks();
    sleep_ms = cpu_pace_begin_period(pace, &now);
    if (sleep_ms == 0)
        return;
    (void)nanosleep(&(struct timespec){.tv_nsec = (long)(sleep_ms * NS_PER_MS)}, NULL);
    pace->resumed = read_clocks();
}
