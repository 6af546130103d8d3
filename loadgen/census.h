/*
 * census.h - compares the acknowledged rows of each series with those that are read back.
 *
 * Independent devices take their timestamps from the clock, so a row's time does not reveal its
 * number, which ledger.h needs. A census keeps a count and a digest of the timestamps of each
 * series instead. It finds how many rows a series lacks, but not which ones.
 *
 * Order    The timestamps of a series are positive, and are sent, acknowledged and read in
 *          ascending order. A row after the last acknowledged one may be stored or not.
 * Memory   56 bytes for each series, however long the run is.
 * Thread   One writer for each series, and the main thread after all writers have ended.
 */
#ifndef LOADGEN_CENSUS_H
#define LOADGEN_CENSUS_H

#include "loadgen/result.h"

/** A zeroed census has no series. */
struct census {
    struct census_series *series; /* Owned. */
    uint32_t count;
};

/** Returns false if memory is short. */
bool census_init(struct census *census, uint32_t series_count);
void census_fini(struct census *census);

/** Record that a row is sent for the first time. */
void census_send(struct census *census, uint32_t series, int64_t time_ns);
void census_acknowledge(struct census *census, uint32_t series, int64_t time_ns);

enum census_finding { CENSUS_EXPECTED, CENSUS_DUPLICATE, CENSUS_NEVER_SENT };

/** Record that a row was read back with the right values. */
enum census_finding census_read(struct census *census, uint32_t series, int64_t time_ns,
                                struct run_verdict *verdict);
/** Add the acknowledged and the lost rows to the verdict, and forget what was read. */
void census_conclude(struct census *census, struct run_verdict *verdict);

#endif
