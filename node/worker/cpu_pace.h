/*
 * cpu_pace.h - limits the CPU time of queries and compactions while writers need it.
 *
 * Each kind of work has a credit, from which its CPU time is subtracted, and pauses without credit.
 * While writes keep the node busy, the credit grows by the work's share, and by the machine's idle
 * time. A full credit lets a dashboard open without delay, and no pause lasts for more than half a
 * second. docs/adr/query-execution.md has the reasons.
 *
 * Thread   Any. One thread at a time may use a struct cpu_pace.
 */
#ifndef NODE_WORKER_CPU_PACE_H
#define NODE_WORKER_CPU_PACE_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define CPU_PACE_FULL_NS INT64_C(100000000)

enum { CPU_PACE_TICK_MS = 100 }; /* How often cpu_pace_pass() is meant to be called. */

enum cpu_pace_work { CPU_PACE_QUERIES, CPU_PACE_COMPACTIONS };

struct cpu_pace_clocks {
    int64_t wall_ns, others_ns; /* As in struct cpu_pace_span. */
    double idle_s;              /* 0: the kernel does not report it. */
};

/** What happened between two ticks. */
struct cpu_pace_span {
    int64_t wall_ns;
    int64_t others_ns; /* CPU time of all threads of the node, except for those of the work. */
    int64_t idle_ns;   /* Idle time, summed over all CPUs. */
    uint64_t points_per_s;
};

/** A zeroed struct is valid. */
struct cpu_pace {
    int64_t credit_ns;
    uint32_t busy_ticks;   /* For how many more ticks the node counts as busy. */
    uint32_t paused_ticks; /* How many ticks in a row have left it without credit. */
};

/** The CPU time that a clock of a thread or process shows. */
int64_t cpu_pace_time_ns(clockid_t clock);
/** Read the clocks. `work_ns` is the CPU time of the threads that are paced. */
struct cpu_pace_clocks cpu_pace_read(int64_t work_ns);
struct cpu_pace_span cpu_pace_between(const struct cpu_pace_clocks *then,
                                      const struct cpu_pace_clocks *now, uint64_t points_per_s);

/** Update one of the `credits` credits among which a kind of work divides its share. */
void cpu_pace_pass(struct cpu_pace *pace, const struct cpu_pace_span *span, enum cpu_pace_work work,
                   uint32_t credits);

static inline bool cpu_pace_pauses(const struct cpu_pace *pace)
{
    return pace->busy_ticks > 0 && pace->credit_ns <= 0;
}

#endif
