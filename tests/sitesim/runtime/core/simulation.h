/*
 * simulation.h - the state that all processes of one simulation share.
 *
 * It is a file in memory that the launcher creates and each process maps. Only the thread that
 * holds the token (scheduler.h) reads or changes it, so nothing here needs a lock. Its tables refer
 * to each other by index, and index 0 means none. A full table ends the run.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_SIMULATION_H
#define TESTS_SITESIM_RUNTIME_CORE_SIMULATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/rand.h"
#include "tests/sitesim/runtime/core/network.h"
#include "tests/sitesim/runtime/core/scheduler.h"
#include "tests/sitesim/runtime/core/tcp.h"
#include "tests/sitesim/runtime/core/udp.h"

/* The simulation's own files. They must be on the same mount as the files of the hosts. */
#define SIMULATION_DIR   "/tmp/.sitesim"
#define SIMULATION_FILE  SIMULATION_DIR "/state"
#define SIMULATION_STATM SIMULATION_DIR "/statm" /* Stands in for /proc/self/statm. */

/* The monotonic clock begins well above 0, as on a machine that has booted. The wall clock begins
 * on Monday, 2030-01-07. */
#define SIMULATION_START_NS (1000 * NS_PER_S)
#define SIMULATION_EPOCH_S  INT64_C(1893974400)

/* jemalloc would start its thread behind the library, which would then run without the token. */
#define SIMULATION_MALLOC_CONF "background_thread:false"

enum { SIMULATION_CORES = 2, SIMULATION_TEXT_SIZE = 512 };

/* What a test can change about a host. control.py describes each switch. */
#define HOST_SWITCHES(X)     \
    X(is_off)                \
    X(shares_loopback)       \
    X(clock_offset_ns)       \
    X(suspended_ns)          \
    X(clock_is_synchronized) \
    X(clock_is_coarse)       \
    X(preempt_one_in)        \
    X(stall_ns)              \
    X(sync_ns)               \
    X(disk_bytes_per_s)      \
    X(read_ns)               \
    X(disk_is_full)          \
    X(syncs_fail)            \
    X(seals_fail)            \
    X(ignores_syncs)         \
    X(steps_until_power_cut)

struct host {
    HOST_SWITCHES(SWITCH_MEMBER)
    int64_t written_ns; /* When the disk will have taken all writes so far. */
};

struct simulation {
    int64_t now_ns;       /* The monotonic clock of all hosts. */
    struct rand choices;  /* For the order of threads, delays and losses. */
    struct rand entropy;  /* For the programs. */
    uint64_t hash;        /* Of all events so far. */
    int64_t real_start_s; /* The real wall clock, which the kernel gives to the times of files. */
    uint64_t disk_device; /* The file system of /tmp, which is the disk of every host. */
    uint64_t outputs[2];  /* The inodes of the launcher's stdout and stderr, which are outside. */
    char failure[SIMULATION_TEXT_SIZE];    /* Why the simulation cannot go on, or empty. */
    char trace_path[SIMULATION_TEXT_SIZE]; /* The file that gets each event, or empty. */
    struct host hosts[HOSTS];
    struct scheduler scheduler;
    struct network network;
    struct tcp tcp;
    struct udp udp;
};

/* NULL until simulation_create() or simulation_attach(). */
extern struct simulation *simulation;

/** Create and map the state of a new simulation. Returns false, with errno, if that fails. */
bool simulation_create(uint64_t seed);

/** Map the state that the launcher has created, or exit. */
void simulation_attach(void);

/** End the run with this message, because the simulation cannot continue truthfully. */
_Noreturn void simulation_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/** Draw a number from 0 to `bound` - 1. */
int64_t simulation_draw(int64_t bound);

/** Fill a buffer of a program with random bytes. */
void simulation_fill_random(void *bytes, size_t size);

/** Add an event of the current thread to the hash and to the trace. `bytes` may be NULL. */
void simulation_record(const char *event, int64_t detail, const void *bytes, size_t size);

#endif
