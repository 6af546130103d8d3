#include "node/worker/cpu_pace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum {
    /* A node is busy if it stores this many points per second and uses this fraction of a CPU. */
    BUSY_POINTS_PER_S = 1000,
    BUSY_PARTS = 12,
    /* It stays busy for this long, so that one slow fsync does not end the state. */
    BUSY_TICKS = 10,
    /* Compactions get this fraction of a CPU. A fraction of the others' time would grow during each
     * seal, just when writers have the least. */
    SHARE_PARTS = 10,
    SPARE_PARTS = 2, /* Writers that wait for the disk leave this fraction of a CPU idle. */
    DEBT_TICKS = 4,
    CREDIT_NS_MAX = 100 * 1000 * 1000,
};

/* ---- Clocks -------------------------------------------------------------------------------- */

int64_t cpu_pace_time_ns(clockid_t clock)
{
    struct timespec time = {0};

    (void)clock_gettime(clock, &time);
    return time.tv_sec * (int64_t)NS_PER_S + time.tv_nsec;
}

/* The first line of /proc/stat begins with "cpu", and the ticks of user, nice, system and idle. */
static int64_t read_unused_ns(void)
{
    FILE *file = fopen("/proc/stat", "re");
    char line[256], *at = line + sizeof "cpu";
    int64_t ticks[4] = {0};
    bool has_line;

    if (file == NULL)
        return 0;
    has_line = fgets(line, sizeof line, file) != NULL && strncmp(line, "cpu ", sizeof "cpu") == 0;
    (void)fclose(file);
    for (size_t i = 0; has_line && i < sizeof ticks / sizeof *ticks; i++)
        ticks[i] = strtoll(at, &at, 10);
    /* On a large host, the sum wraps after some years. Only differences are used. */
    return (int64_t)((uint64_t)(ticks[1] + ticks[3]) * (NS_PER_S / (uint64_t)sysconf(_SC_CLK_TCK)));
}

struct cpu_pace_clocks cpu_pace_read(void)
{
    int64_t own_ns = cpu_pace_time_ns(CLOCK_THREAD_CPUTIME_ID);

    return (struct cpu_pace_clocks){.wall_ns = (int64_t)clk_now_ns(),
                                    .own_ns = own_ns,
                                    .others_ns =
                                        cpu_pace_time_ns(CLOCK_PROCESS_CPUTIME_ID) - own_ns,
                                    .unused_ns = read_unused_ns()};
}

/* ---- Credit -------------------------------------------------------------------------------- */

/* The kernel reports on all of the host's CPUs, of which a container may use only some. The
 * compactor's own time has a low priority too, but is not spare. */
static int64_t spare_since(const struct cpu_pace *pace, const struct cpu_pace_clocks *now)
{
    const struct cpu_pace_clocks *then = &pace->seen;
    int64_t allowed_ns =
        pace->cores * (now->wall_ns - then->wall_ns) - (now->others_ns - then->others_ns);
    int64_t unused_ns = (int64_t)((uint64_t)now->unused_ns - (uint64_t)then->unused_ns);

    if (then->unused_ns == 0 || now->unused_ns == 0)
        return 0;
    return min_i64(unused_ns, allowed_ns) - (now->own_ns - then->own_ns);
}

void cpu_pace_pass(struct cpu_pace *pace, const struct cpu_pace_clocks *now, uint64_t points_per_s)
{
    int64_t wall_ns = now->wall_ns - pace->seen.wall_ns, spare_ns = spare_since(pace, now);
    int64_t gain_ns = wall_ns / SHARE_PARTS + max_i64(spare_ns - wall_ns / SPARE_PARTS, 0);

    if (points_per_s < BUSY_POINTS_PER_S)
        pace->busy_ticks = 0;
    else if (now->others_ns - pace->seen.others_ns >= wall_ns / BUSY_PARTS && spare_ns < wall_ns)
        pace->busy_ticks = BUSY_TICKS;
    else if (pace->busy_ticks > 0)
        pace->busy_ticks--;
    pace->credit_ns = max_i64(pace->credit_ns, -DEBT_TICKS * gain_ns);
    pace->credit_ns = min_i64(pace->credit_ns + gain_ns, CREDIT_NS_MAX);
    pace->seen = *now;
}
