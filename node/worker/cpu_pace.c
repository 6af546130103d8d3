#include "node/worker/cpu_pace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/clk.h"

enum {
    /* A node is busy if it stores this many points per second and uses this fraction of a CPU. */
    BUSY_POINTS_PER_S = 1000,
    BUSY_PARTS = 12,
    /* It stays busy for this long, so that one slow fsync does not end the state. */
    BUSY_TICKS = 10,
    /* Queries get this fraction of the time that the other threads use. Workers and clients spend
     * about as much again on a query, so the total stays below a tenth. */
    QUERY_PARTS = 20,
    /* Compactions get this fraction of a CPU. A fraction of the others' time would grow during each
     * seal, just when writers have the least. */
    COMPACTION_PARTS = 10,
    SPARE_PARTS = 2, /* Writers that wait for the disk leave this fraction of a CPU idle. */
    DEBT_TICKS = 4,
};

/* ---- Clocks -------------------------------------------------------------------------------- */

int64_t cpu_pace_time_ns(clockid_t clock)
{
    struct timespec time = {0};

    (void)clock_gettime(clock, &time);
    return time.tv_sec * (int64_t)NS_PER_S + time.tv_nsec;
}

static double idle_s(void)
{
    FILE *file = fopen("/proc/uptime", "re");
    char line[64] = "", *second;

    if (file == NULL)
        return 0;
    second = fgets(line, sizeof line, file) != NULL ? strchr(line, ' ') : NULL;
    (void)fclose(file);
    return second == NULL ? 0 : strtod(second, NULL);
}

struct cpu_pace_clocks cpu_pace_read(int64_t work_ns)
{
    int64_t all_ns = cpu_pace_time_ns(CLOCK_PROCESS_CPUTIME_ID);

    return (struct cpu_pace_clocks){
        .wall_ns = (int64_t)clk_now_ns(), .others_ns = all_ns - work_ns, .idle_s = idle_s()};
}

struct cpu_pace_span cpu_pace_between(const struct cpu_pace_clocks *then,
                                      const struct cpu_pace_clocks *now, uint64_t points_per_s)
{
    struct cpu_pace_span span = {.wall_ns = now->wall_ns - then->wall_ns,
                                 .others_ns = now->others_ns - then->others_ns,
                                 .points_per_s = points_per_s};

    if (then->idle_s > 0 && now->idle_s > then->idle_s)
        span.idle_ns = (int64_t)((now->idle_s - then->idle_s) * 1e9);
    return span;
}

/* ---- Credit -------------------------------------------------------------------------------- */

void cpu_pace_pass(struct cpu_pace *pace, const struct cpu_pace_span *span, enum cpu_pace_work work,
                   uint32_t credits)
{
    int64_t share_ns =
        work == CPU_PACE_QUERIES ? span->others_ns / QUERY_PARTS : span->wall_ns / COMPACTION_PARTS;
    int64_t spare_ns = span->idle_ns - span->wall_ns / SPARE_PARTS;
    int64_t gain_ns = (share_ns + (spare_ns > 0 ? spare_ns : 0)) / credits;

    if (span->points_per_s < BUSY_POINTS_PER_S)
        pace->busy_ticks = 0;
    else if (span->others_ns >= span->wall_ns / BUSY_PARTS && span->idle_ns < span->wall_ns)
        pace->busy_ticks = BUSY_TICKS;
    else if (pace->busy_ticks > 0)
        pace->busy_ticks--;
    if (pace->credit_ns < -DEBT_TICKS * gain_ns)
        pace->credit_ns = -DEBT_TICKS * gain_ns;
    pace->credit_ns += gain_ns;
    if (pace->credit_ns > CPU_PACE_FULL_NS)
        pace->credit_ns = CPU_PACE_FULL_NS;
    /* Jobs that never pause are charged too, such as the check of segments after a delete. They can
     * renew a debt in every tick, and would keep the others waiting forever. */
    pace->paused_ticks = cpu_pace_pauses(pace) ? pace->paused_ticks + 1 : 0;
    if (pace->paused_ticks > DEBT_TICKS) {
        pace->credit_ns = gain_ns > 0 ? gain_ns : 1;
        pace->paused_ticks = 0;
    }
}
