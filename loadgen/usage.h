/*
 * usage.h - samples each node's CPU time, memory and writes during a run, from the site's status.
 *
 * The same samples keep the run's roster up to date. Nodes have the same index as in the roster.
 *
 * Limits   When the array is full, every other sample is dropped, and the interval doubles.
 * Thread   One of its own, since a node that hangs delays the status. From usage_start() to
 *          usage_stop(), it alone uses this structure and the run's client.
 */
#ifndef LOADGEN_USAGE_H
#define LOADGEN_USAGE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "loadgen/roster.h"

enum { USAGE_SAMPLES_MAX = 300 };

struct run;

struct usage_sample {
    double at_s; /* From the start of the run. */
    double own_cpu_s;
    double cpu_s[ROSTER_NODES_MAX];        /* Since the node started; NAN if it did not respond. */
    double memory_bytes[ROSTER_NODES_MAX]; /* Resident memory; NAN likewise. */
};

struct usage_counters {
    double seconds, cpu_s, written_bytes;
};

struct usage_node {
    char name[64];
    char address[PLAN_HOST_MAX + 8];
    char version[32]; /* It is "" if the node never responded. */
    uint32_t workers;
    double shard_share;         /* The part of the site's shards that it holds, 0 to 1. */
    double peak_bytes;          /* Its most resident memory during the run. */
    double lifetime_peak_bytes; /* The same since it started, at its last response; 0: none. */
    struct usage_counters last; /* Since it started, at its last response after the warm-up. */
    struct usage_counters used; /* After the warm-up, between responses without a restart. */
};

struct usage {
    struct run *run; /* Borrowed while the thread runs, and otherwise NULL. */
    pthread_t thread;
    atomic_bool stop;
    double every_s;
    uint32_t node_count, count;
    struct usage_node nodes[ROSTER_NODES_MAX];
    struct usage_sample samples[USAGE_SAMPLES_MAX];
};

/** Start sampling into a zeroed structure. If no thread can be started, it gets no samples. */
void usage_start(struct usage *usage, struct run *run, double every_s);
/** Take a last sample, and stop the thread. Does nothing if it was not started. */
void usage_stop(struct usage *usage);

/* ---- The generator's machine ----------------------------------------------------------------- */

/* These functions describe the machine that the generator runs on, and how much of it the generator
 * uses. Any thread may call them. */

/** The number of cores that this process may run on; at least 1. */
uint32_t usage_cores(void);
/** CPU time of this process so far, user and system. */
double usage_own_cpu_s(void);
/** Raise the limit of open files as far as allowed, and return it. */
uint64_t usage_raise_descriptors(void);
/** Describe the machine's name, processor, memory and kernel in one line. */
void usage_describe(char *out, size_t size);

#endif
