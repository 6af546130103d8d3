/*
 * scan_limits.h - how much memory and time a query may take, and how it is told to stop.
 *
 * Whatever may work long for a query calls scan_check() now and then, and returns its error.
 *
 * Thread   The limits do not change during a scan, so that any thread may read them. The two flags
 *          are set by other threads. `*values_left` belongs to the scan's thread.
 */
#ifndef STORAGE_QUERY_SCAN_LIMITS_H
#define STORAGE_QUERY_SCAN_LIMITS_H

#include <stdatomic.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct scan_limits {
    /* Bytes that the collected rows of a scan may take. Blocks being decoded and a batch being
     * built take a few MiB more. */
    uint64_t memory_bytes;
    uint64_t result_bytes;     /* Bytes of all batches of a scan together; ERR_LIMIT above it. */
    uint64_t page_bytes;       /* A page of results ends once it has that many bytes. */
    uint64_t deadline_ns;      /* On the clock of clk_now_ns(); ERR_TIMEOUT after it. 0: none. */
    const atomic_bool *cancel; /* True once the answer is not needed any more. NULL: never. */
    const atomic_bool *stop;   /* True once all scans have to end. NULL: never. */
    /* How many more values the scan may read; NULL: any number. Before it reads a table, the scan
     * subtracts an estimate. If the result is negative, it ends with ERR_TOO_LARGE. */
    double *values_left;
    int64_t now_ns;    /* The site's time, for last values (present.h). 0: it is unknown. */
    bool takes_packed; /* The callback of a scan of rows takes packed columns (columns.h). */
};

/**
 * Whether the scan may go on. Reads the clock: call it once a block, not once a row.
 *
 * Errors   ERR_CANCELED: one of the flags is set; ERR_TIMEOUT: the deadline has passed
 */
MUST_CHECK enum err scan_check(const struct scan_limits *limits);

/** Called by scan_check(), which therefore must not be called with a lock. It may sleep. */
typedef void (*scan_pause_cb)(void *arg, const struct scan_limits *limits);
/** Set that function for all scans of this thread. NULL: there is none, as at first. */
void scan_set_pause(scan_pause_cb pause, void *arg);

/** Subtract an estimate of further work from `values_left`, before it is done. ERR_TOO_LARGE. */
MUST_CHECK enum err scan_charge(const struct scan_limits *limits, double values);

#endif
