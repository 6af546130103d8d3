#include "tests/sitesim/runtime/library/clocks.h"

#include <sys/resource.h>
#include <sys/time.h>
#include <sys/timex.h>

#include "storage/base/integers.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

/* Reading a clock takes time, so that a loop which waits for it ends. */
#define READING_NS 100

enum { RESIDENT_KIB = 32000 };

static bool is_wall(clockid_t clock)
{
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ||
           clock == CLOCK_REALTIME_ALARM || clock == CLOCK_TAI;
}

static int64_t offset_ns(clockid_t clock)
{
    const struct host *host = self_host();

    if (is_wall(clock))
        return SIMULATION_EPOCH_S * NS_PER_S - SIMULATION_START_NS + host->clock_offset_ns;
    return clock == CLOCK_BOOTTIME ? host->suspended_ns : 0;
}

static struct timespec timespec_of(int64_t ns)
{
    return (struct timespec){.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};
}

int64_t clocks_ns_of(const struct timespec *duration)
{
    if (duration == NULL)
        return -1;
    if (duration->tv_sec >= NEVER / NS_PER_S)
        return NEVER;
    return duration->tv_sec * NS_PER_S + duration->tv_nsec;
}

int64_t clocks_deadline_ns(clockid_t clock, const struct timespec *time)
{
    if (time == NULL || clocks_ns_of(time) == NEVER)
        return NEVER;
    return clocks_ns_of(time) - offset_ns(clock);
}

/* ---- Reading ---- */

struct timespec clocks_read(clockid_t clock)
{
    struct thread *thread = self_thread();
    struct timespec now;

    simulation->now_ns += READING_NS;
    thread->cpu_ns += READING_NS;
    scheduler_process_of(thread)->cpu_ns += READING_NS;
    if (clock == CLOCK_THREAD_CPUTIME_ID)
        return timespec_of(thread->cpu_ns);
    if (clock == CLOCK_PROCESS_CPUTIME_ID)
        return timespec_of(scheduler_process_of(thread)->cpu_ns);
    now = timespec_of(simulation->now_ns + offset_ns(clock));
    if (is_wall(clock) && self_host()->clock_is_coarse)
        now.tv_nsec = 0;
    return now;
}

HOOK(int, clock_gettime, clockid_t clock, struct timespec *ret_now)
{
    *ret_now = clocks_read(clock);
    return 0;
}

HOOK(int, timespec_get, struct timespec *ret_now, int base)
{
    *ret_now = clocks_read(CLOCK_REALTIME);
    return base;
}

HOOK(int, clock_getres, clockid_t clock, struct timespec *ret_resolution)
{
    (void)clock;
    if (ret_resolution != NULL)
        *ret_resolution = timespec_of(1);
    return 0;
}

static struct timeval timeval_of(struct timespec time)
{
    return (struct timeval){.tv_sec = time.tv_sec, .tv_usec = time.tv_nsec / NS_PER_US};
}

HOOK(int, gettimeofday, struct timeval *ret_now, void *zone)
{
    (void)zone;
    *ret_now = timeval_of(clocks_read(CLOCK_REALTIME));
    return 0;
}

HOOK(time_t, time, time_t *ret_now)
{
    time_t now = clocks_read(CLOCK_REALTIME).tv_sec;

    if (ret_now != NULL)
        *ret_now = now;
    return now;
}

HOOK(int, adjtimex, struct timex *ret_state)
{
    bool is_synchronized = self_host()->clock_is_synchronized != 0;

    *ret_state = (struct timex){.status = is_synchronized ? 0 : STA_UNSYNC};
    return is_synchronized ? TIME_OK : TIME_ERROR;
}

HOOK(int, getrusage, int who, struct rusage *ret_usage)
{
    clockid_t clock = who == RUSAGE_THREAD ? CLOCK_THREAD_CPUTIME_ID : CLOCK_PROCESS_CPUTIME_ID;

    *ret_usage =
        (struct rusage){.ru_utime = timeval_of(clocks_read(clock)), .ru_maxrss = RESIDENT_KIB};
    return 0;
}

/* ---- Sleeping ---- */

/* Returns 0 or -EINTR. `ret_left` may be NULL. */
static int sleep_until(int64_t deadline_ns, struct timespec *ret_left)
{
    do {
        if (self_wait(KEY_TIME, deadline_ns) < SELF_RESTARTED)
            continue;
        if (ret_left != NULL)
            *ret_left = timespec_of(max_i64(deadline_ns - simulation->now_ns, 0));
        return -EINTR;
    } while (simulation->now_ns < deadline_ns);
    return 0;
}

HOOK(int, clock_nanosleep, clockid_t clock, int flags, const struct timespec *time,
     struct timespec *ret_left)
{
    if (flags & TIMER_ABSTIME)
        return -sleep_until(clocks_deadline_ns(clock, time), NULL);
    return -sleep_until(self_after(clocks_ns_of(time)), ret_left);
}

HOOK(int, nanosleep, const struct timespec *duration, struct timespec *ret_left)
{
    return hook_status(sleep_until(self_after(clocks_ns_of(duration)), ret_left));
}

HOOK(int, usleep, unsigned duration_us)
{
    return hook_status(sleep_until(self_after(duration_us * NS_PER_US), NULL));
}

HOOK(unsigned, sleep, unsigned duration_s)
{
    struct timespec left = {0};

    (void)sleep_until(self_after(duration_s * NS_PER_S), &left);
    return (unsigned)left.tv_sec;
}

HOOK(int, pause, void)
{
    return hook_status(sleep_until(NEVER, NULL));
}

HOOK(int, sched_yield, void)
{
    self_sleep_until(self_after(0));
    return 0;
}
