/*
 * cpu_pace.h - limits the CPU time of compactions while writers need it.
 *
 * The compactor has a credit, from which its CPU time is subtracted, and pauses without credit.
 * While writes keep the node busy, the credit grows by a tenth of a CPU, and by the *spare* time:
 * what the machine spends idle or on work of a low priority, as far as this process may use it. No
 * pause lasts for more than half a second. docs/adr/compaction.md has the reasons.
 *
 * Thread   Any. One thread at a time may use a struct cpu_pace.
 */
#ifndef NODE_WORKER_CPU_PACE_H
#define NODE_WORKER_CPU_PACE_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

enum { CPU_PACE_TICK_MS = 100 }; /* How often cpu_pace_pass() is meant to be called. */

/** Readings of the clocks, or the differences between two readings. */
struct cpu_pace_clocks {
    int64_t wall_ns;
    int64_t own_ns;    /* CPU time of the compactor. */
    int64_t others_ns; /* CPU time of all other threads of the node. */
    /* The time of all the host's CPUs that was idle or had a low priority; 0: it is not known. */
    int64_t unused_ns;
};

/** Set `cores`, and zero the rest. */
struct cpu_pace {
    uint32_t cores; /* How many the process may use, by its affinity and its quota. */
    int64_t credit_ns;
    uint32_t busy_ticks;         /* For how many more ticks the node counts as busy. */
    struct cpu_pace_clocks seen; /* At the last tick. */
};

/** The CPU time that a clock of a thread or process shows. */
int64_t cpu_pace_time_ns(clockid_t clock);
/** Read the clocks, on the compactor's thread. */
struct cpu_pace_clocks cpu_pace_read(void);

/** Add to the credit for the time since the last tick. */
void cpu_pace_pass(struct cpu_pace *pace, const struct cpu_pace_clocks *now, uint64_t points_per_s);

static inline bool cpu_pace_pauses(const struct cpu_pace *pace)
{
    return pace->busy_ticks > 0 && pace->credit_ns <= 0;
}

#endif
