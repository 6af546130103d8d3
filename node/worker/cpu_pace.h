/*
 * cpu_pace.h - pauses long queries and compactions while they hold back writers.
 *
 *     | pause | work                     | pause         | work             |
 *     '-------- CPU_PACE_PERIOD_MS ------'
 *
 * Writers that keep up look like writers that fall behind, since both send whatever they can. They
 * differ only once they get more time: the latter then write faster. So each period begins with a
 * pause. It doubles if rows entered the log faster during the last one than during the work after
 * it, and otherwise shrinks. Periods follow the time of day, so that all threads of all nodes pause
 * together (docs/adr/query-execution.md).
 *
 * Work does not pause before it has lasted a whole period, while few rows arrive, or while its
 * thread has a core to itself. It keeps at least two fifths of each period.
 *
 * Thread   Any. A struct cpu_pace belongs to the thread whose work it paces. All threads share the
 *          length of the pause.
 */
#ifndef NODE_WORKER_CPU_PACE_H
#define NODE_WORKER_CPU_PACE_H

#include <stdint.h>

enum { CPU_PACE_PERIOD_MS = 500, CPU_PACE_PAUSE_MS_MIN = 50, CPU_PACE_PAUSE_MS_MAX = 300 };

struct cpu_pace_clocks {
    uint64_t now_ms;  /* On a steady clock. */
    uint64_t wall_ms; /* The time of day. */
    uint64_t cpu_ms;  /* The thread's CPU time. */
    uint64_t rows;    /* All that have entered the node's log. */
};

/** A zeroed struct is valid. */
struct cpu_pace {
    uint32_t least_cpu_ms; /* Pauses are cut short, so that the work gets this much in a period. */
    uint64_t due_ms;       /* When the next period begins; 0: the work has just begun. */
    /* At the start of this period, and at the end of its pause. They are equal if it had none. */
    struct cpu_pace_clocks paused, resumed;
};

/** Count rows that have entered the log. */
void cpu_pace_count(uint32_t rows);

/** The thread begins other work. */
static inline void cpu_pace_restart(struct cpu_pace *pace)
{
    pace->due_ms = 0;
}

/** Sleep if a pause is due. Call it every few milliseconds of work, while holding no lock. */
void cpu_pace_pause(struct cpu_pace *pace);

/** The decision of cpu_pace_pause(), at `due_ms` or later. Returns for how long to sleep, which may
 * be 0. After a sleep, the caller sets `resumed`. */
uint64_t cpu_pace_begin_period(struct cpu_pace *pace, const struct cpu_pace_clocks *now);

#endif
