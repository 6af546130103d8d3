/*
 * run.h - one run: the writers, what they count, and what all of them share.
 *
 *    main --starts--> writer threads --rows--> nodes
 *      |                 | counters (one set for each writer), ledger, latencies
 *      '--now and then---'  struct result      at the end: verify.c
 *
 * Thread    `plan` and `workload` are set before the writers start, the times before run_begin()
 *           returns. A writer's counters
 *           are increased by its own thread and, when acknowledgements arrive, by its client's
 *           thread. Both add with atomics, the main thread reads.
 */
#ifndef LOADGEN_RUN_H
#define LOADGEN_RUN_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "client/lib/login.h"
#include "client/millrace.h"
#include "loadgen/census.h"
#include "loadgen/histogram.h"
#include "loadgen/ledger.h"
#include "loadgen/plan.h"
#include "loadgen/result.h"
#include "loadgen/roster.h"
#include "loadgen/token_list.h"
#include "loadgen/workload.h"

/* A writer wakes up for rows that are due at most this often. Each time costs the nodes' cores. */
enum { RUN_TICK_NS = 200000 };

struct run;

struct run_writer {
    struct run *run;
    uint32_t number; /* From 0; also its place in run->writers. */
    pthread_t thread;
    bool started;                            /* `thread` exists and is to be joined. */
    bool begun;                              /* It has called run_begin(). */
    uint64_t now_ns;                         /* When run_pace() last looked at the clock. */
    uint64_t woke_ns;                        /* When it last ended a sleep. */
    uint64_t ended_ns;                       /* When its last answer came; 0: it has not ended. */
    struct result_messages messages;         /* For the main thread when this one has ended. */
    struct result_devices devices;           /* Likewise. */
    uint64_t sent;                           /* Rows that were sent. Set when the thread ends. */
    _Atomic uint64_t rows, points, requests; /* Counts of what was acknowledged. */
    _Atomic uint64_t errors[RUN_CODES];      /* Failed requests by enum millrace_code. The last one
                                                counts all codes that are too high as well. */
    _Atomic uint64_t failed_wait_ns; /* The longest that a row has waited before it failed. */
    struct histogram latency;        /* Latencies of acknowledged requests, in nanoseconds. */
    struct ledger ledger;            /* Which of its rows were acknowledged and read back. */
    pthread_mutex_t text_lock;       /* Guards `text`. */
    char text[RUN_TEXT_MAX];         /* The last error, for people; "": none. */
};

struct run {
    struct plan plan;
    struct workload workload;
    struct millrace *client;     /* For status and reading back; NULL with a target. */
    struct login login;          /* For own sockets; libmillrace finds the same by itself. */
    struct token_list logins;    /* The tokens of plan.logins, by connection. */
    struct census census;        /* It replaces the ledgers for independent devices. */
    struct tls *tls;             /* Owned, for own sockets; NULL: no TLS. */
    struct roster roster;        /* While the writers run, the thread of usage.h updates it. */
    int port_offset;             /* From a node's native port to the one that devices use. */
    bool names_database;         /* MQTT clients name the plan's database (mqtt_load.h). */
    bool was_empty;              /* That database had no rows before the first run. */
    uint64_t start_ns, end_ns;   /* When the writers start and stop. Monotonic. */
    pthread_mutex_t gate;        /* The main thread holds it until these times are set. */
    atomic_uint begun;           /* Writers that wait for that, or have. */
    atomic_bool stop;            /* The user interrupted: writers stop at once. */
    atomic_uint ended;           /* Writers whose threads have ended. */
    struct run_writer *writers;  /* Owned, plan.writers of them. */
    pthread_mutex_t replay_lock; /* Guards `replay_at` and `replay_rows`. */
    const char *replay;          /* The file to be replayed, mapped; NULL: rows are generated. */
    size_t replay_size;          /* Bytes of the file. */
    size_t replay_at;            /* Bytes of it that writers have taken. */
    uint64_t replay_rows;        /* The lines among them that are neither empty nor comments. */
    _Atomic size_t replay_sent;  /* The bytes among them that were due before the run ended. */
    uint64_t slots;       /* Of the workload, that the writers have used. Set at their end. */
    uint64_t strays;      /* Rows of earlier runs of a search that failed, and may still arrive. */
    uint64_t rows_before; /* Rows that all shards had applied before the run. */
};

/** Start all writers, measure into a zeroed result, and wait until the last one has ended. */
void run_writers(struct run *run, struct result *result);

/** What a writer's thread runs, by protocol. */
void native_writer(struct run_writer *writer);
void http_writer(struct run_writer *writer);
void devices_writer(struct run_writer *writer);
void library_messages_writer(struct run_writer *writer);

/** Say that this writer has connected, and wait for the others. */
void run_begin(struct run_writer *writer);
/** Count what was acknowledged. */
void run_count(struct run_writer *writer, uint64_t rows, uint64_t points, uint64_t requests);

/** Count an error of a request and keep its text. Any thread. */
void run_error(struct run_writer *writer, enum millrace_code code, const char *text);
/** Note that a row has failed for good, after waiting since `since_ns`. Any thread. */
void run_fail(struct run_writer *writer, uint64_t since_ns);
/** Whether the next rows would be rejected as well, after one was rejected with this code. */
static inline bool run_is_lasting(enum millrace_code code)
{
    return code == MILLRACE_VERSION || code == MILLRACE_DENIED || code == MILLRACE_INVALID ||
           code == MILLRACE_TYPE_CONFLICT || code == MILLRACE_NOT_FOUND;
}
/** Sleep until row `row` of this writer is due. False when the run is over. */
bool run_pace(struct run_writer *writer, uint64_t row);
/** When row `row` is due, monotonic; 0 without a rate. The rows of a replay are numbered in the
 * order of the file, whichever writer sends them. */
uint64_t run_due_ns(const struct run_writer *writer, uint64_t row);
/** Take the next lines of the file to be replayed, at most plan.batch, and sleep until the last row
 * among them is due. Returns their bytes, or 0 at the end of the file or of the run. */
size_t run_replay(struct run_writer *writer, const char **ret_text, uint64_t *ret_last_row);

/** Prepare the census of independent devices, and let their workload begin after the rows of
 * earlier runs, which may be ahead of the clock. Returns false after printing an error. */
bool verify_prepare(struct run *run);
/** Read everything back. False if that failed; ret_verdict->first says why. */
bool verify_run(struct run *run, struct run_verdict *ret_verdict);
/** Rows that all shards have applied, and the CPU time of all nodes since they were first seen. */
MUST_CHECK enum err verify_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms);

#endif
