/*
 * capacity.h - what each node needs if the load of a run goes on for good.
 *
 *     cores, bytes a day   the node's CPU time and writes after the warm-up, over that time
 *     disk                 values a second x retention x bytes a value x its share of the shards
 *
 * The bytes of a value are those of the run's sealed rows. With few rows for each series and
 * segment, those are mostly overhead that compactions would remove, so the figure of the sizing
 * guide is used instead, except for a replay. A figure that is unknown is NAN.
 *
 * Thread   Any.
 */
#ifndef LOADGEN_CAPACITY_H
#define LOADGEN_CAPACITY_H

#include "loadgen/result.h"

#define CAPACITY_TYPICAL_VALUE_BYTES 4.4

struct capacity_node {
    double peak_memory_bytes, cores, written_bytes_per_day, disk_bytes;
};

struct capacity {
    double value_bytes;
    bool is_measured; /* Otherwise `value_bytes` is the typical figure. */
    struct capacity_node nodes[ROSTER_NODES_MAX]; /* As in the result's `usage`. */
};

/** Whether a run stands for a lasting load. One that stored nothing does not, and neither does a
 * replay at full speed, whose rate is not that of its file. */
bool capacity_applies(const struct result *result);

struct capacity capacity_of(const struct result *result);

/** Where `value_bytes` is from, as a phrase that follows it. Static. */
const char *capacity_source(const struct capacity *capacity);

#endif
