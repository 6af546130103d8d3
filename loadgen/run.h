/*
 * run.h - one run: the writers, what they count, and what all of them share.
 *
 *    main --starts--> writer threads --rows--> nodes
 *      |                 | counters (one set for each writer), ledger, latencies
 *      '--each second----'  report.c      at the end: verify.c
 *
 * Thread    `plan`, `workload` and the times are set before the writers start. A writer's counters
 *           are increased by its own thread and, when acknowledgements arrive, by its client's
 *           thread. Both add with atomics, the main thread reads.
 */
#ifndef LOADGEN_RUN_H
#define LOADGEN_RUN_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "client/login.h"
#include "client/millrace.h"
#include "loadgen/ledger.h"
#include "loadgen/plan.h"
#include "loadgen/workload.h"
#include "storage/base/histogram.h"

enum { RUN_CODES = 32, RUN_TEXT_MAX = 256 };

struct run;

struct run_writer {
    struct run *run;
    uint32_t number; /* From 0; also its place in run->writers. */
    pthread_t thread;
    bool started;                            /* `thread` exists and is to be joined. */
    uint64_t sent;                           /* Rows that were sent. Set when the thread ends. */
    _Atomic uint64_t rows, points, requests; /* Counts of what was acknowledged. */
    _Atomic uint64_t errors[RUN_CODES];      /* Failed requests by enum millrace_code. The last one
                                                counts all codes that are too high as well. */
    struct histogram latency;  /* Latencies of acknowledged requests, in nanoseconds. */
    struct ledger ledger;      /* Which of its rows were acknowledged and read back. */
    pthread_mutex_t text_lock; /* Guards `text`. */
    char text[RUN_TEXT_MAX];   /* The last error, for people; "": none. */
};

struct run_node {
    char host[64];
    uint16_t http_port;
};

struct run {
    struct plan plan;
    struct workload workload;
    struct millrace *client; /* For status and reading back. Main thread. */
    struct login login;      /* For HTTP; libmillrace finds the same by itself. */
    struct tls *tls;         /* Owned, for HTTPS; NULL: plain HTTP. */
    struct run_node nodes[PLAN_NODES_MAX];
    uint32_t node_count;
    uint64_t start_ns, end_ns;   /* When the writers start and stop. Monotonic. */
    double wall_s;               /* Time from the start to the last answer, in seconds. */
    atomic_bool stop;            /* The user interrupted: writers stop at once. */
    atomic_uint ended;           /* Writers whose threads have ended. */
    struct run_writer *writers;  /* Owned, plan.connections of them. */
    pthread_mutex_t replay_lock; /* Guards `replay_at`. */
    const char *replay;          /* The file to be replayed, mapped; NULL: rows are generated. */
    size_t replay_size;          /* Bytes of the file. */
    size_t replay_at;            /* Bytes of it that writers have taken. */
    uint64_t nodes_cpu_ms;       /* CPU time that all nodes used during the run. */
    uint64_t own_cpu_ms;         /* CPU time that this process used during the run. */
    uint64_t rows_before;        /* Rows that all shards had applied before the run. */
};

/* What reading back has found, in rows. */
struct run_verdict {
    bool done; /* Everything was read back; else the counts are incomplete. */
    uint64_t acknowledged;
    uint64_t read;            /* Different rows that came back. */
    uint64_t lost;            /* Acknowledged, but not there. */
    uint64_t doubled;         /* Came back twice, or were applied twice. */
    uint64_t invented;        /* Came back, but were not written like this. */
    uint64_t unknown;         /* Came back without an acknowledgement: its answer was lost. */
    char first[RUN_TEXT_MAX]; /* The first fault, for people; "": none. */
};

/** Start all writers, report each second, and wait until the last one has ended. */
void run_writers(struct run *run);

/** What a writer's thread runs, by protocol. `writer` is its struct run_writer; returns NULL. */
void *native_writer(void *writer);
void *http_writer(void *writer);

/** Count an error of a request and keep its text. Any thread. */
void run_error(struct run_writer *writer, enum millrace_code code, const char *text);
/** Wait until row `row` of this writer is due. False when the run is over. */
bool run_pace(const struct run_writer *writer, uint64_t row);
/** When row `row` is due, monotonic; 0 without a rate. */
uint64_t run_due_ns(const struct run_writer *writer, uint64_t row);
/** The next plan.batch lines of the file to be replayed. Returns their bytes, 0 at its end. Any
 * thread. */
size_t run_replay(struct run *run, const char **ret_text);

/** Read everything back. False if that failed; ret_verdict->first says why. */
bool verify_run(struct run *run, struct run_verdict *ret_verdict);
/** Rows that all shards have applied, and CPU time of all nodes, from the site's status. */
bool verify_status(struct run *run, uint64_t *ret_rows, uint64_t *ret_cpu_ms);

/** One line about the last second. */
void report_progress(const struct run *run, uint64_t second);
/** The summary for people, and the JSON if it was asked for. False if that could not be written. */
bool report_summary(const struct run *run, const struct run_verdict *verdict);

#endif
