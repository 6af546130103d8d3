/*
 * stall_window.h - adds up the time in which a worker did not run during the last minute.
 *
 * A worker is also late while it is busy with a long turn, which is no fault of its machine. So
 * each sample counts only the lateness that exceeds the CPU time which the thread has had.
 *
 * Thread   One at a time for each structure, which owns no memory and is valid when zeroed.
 */
#ifndef NODE_API_STATUS_STALL_WINDOW_H
#define NODE_API_STATUS_STALL_WINDOW_H

#include <stdint.h>

enum {
    STALL_WINDOW_SAMPLES = 60,
    STALL_WINDOW_MS = 60000,
    STALL_WINDOW_STALL_MS = 200, /* A sample that has lost this much counts as one stall. */
};

/** The worker's totals so far. If one falls, the worker has been replaced. */
struct stall_totals {
    uint64_t now_ms, late_ms, cpu_ms;
};

struct stall_window {
    struct stall_totals last;
    uint64_t first_ms; /* The time of the first sample; 0: there was none. */
    uint64_t count;    /* The samples since then. */
    struct {
        uint64_t at_ms, stalled_ms;
    } samples[STALL_WINDOW_SAMPLES]; /* A ring. */
};

struct stall_summary {
    uint64_t window_ms; /* The time that the figures cover. */
    uint64_t stalled_ms, longest_ms;
    uint32_t stalls;
};

/** Add a sample, at most once a second. */
struct stall_summary stall_window_add(struct stall_window *window, struct stall_totals totals);

#endif
