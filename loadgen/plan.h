/*
 * plan.h - what one run of the load generator has to do: its options, checked.
 */
#ifndef LOADGEN_PLAN_H
#define LOADGEN_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define PLAN_LOCAL_NODE "127.0.0.1:7400"
#define PLAN_DATABASE   "load"

enum plan_protocol {
    PLAN_NATIVE,
    PLAN_HTTP,
    PLAN_MESSAGES,
    PLAN_MQTT,
    PLAN_LIBRARY_MESSAGES,
    PLAN_REMOTE_WRITE
};

enum plan_workload {
    WORKLOAD_RANDOM,
    WORKLOAD_ROWS,
    WORKLOAD_TSBS,
    WORKLOAD_SENSORS,
    WORKLOAD_SINGLE,
    WORKLOAD_LATE,
    WORKLOAD_BURSTS,
    WORKLOAD_NEW_SERIES,
    WORKLOAD_REPLAY,
    WORKLOAD_DEVICES,
    WORKLOAD_IDLE,
    WORKLOAD_METRICS,
    WORKLOAD_SPARSE,
    WORKLOAD_SPARSE_SHARED
};

enum {
    PLAN_WRITERS_MAX = 256,
    PLAN_CONNECTIONS_MAX = 100000,
    PLAN_IN_FLIGHT_MAX = 65536,
    PLAN_MQTT_IN_FLIGHT_MAX = 16384,
    PLAN_UNDER_WAY_MAX = 10000000, /* Messages of all connections; each takes memory. */
    PLAN_RATE_MAX = 1000000000,
    PLAN_SERIES_MAX = 100000000,
    PLAN_FIELDS_MAX = 256,
    PLAN_METRICS_MAX = 65535, /* A table can have so many fields. */
    PLAN_HOST_MAX = 256,
    PLAN_QUERIES_MAX = 100000,
    PLAN_SECONDS_MAX = 86400,
    PLAN_TARGET_RATE = 1200000, /* The transactions a second that Millrace is designed for. */
};

/** Texts are borrowed from the command line. */
struct plan {
    const char *nodes; /* "HOST:PORT,...", the native ports; NULL: as client.conf says. */
    const char *database;
    char target[PLAN_HOST_MAX]; /* The host of a server that is loaded instead; "": none. */
    uint16_t target_port;
    enum plan_protocol protocol;
    enum plan_workload workload;
    const char *replay; /* A file of line protocol, for WORKLOAD_REPLAY. */
    uint32_t series;    /* Number of series that all connections together write. */
    uint32_t fields;    /* Number of fields in each row. */
    uint32_t metrics;   /* Number of tables, or of the fields of a sparse series; else 0. */
    uint32_t batch;     /* Number of rows in each request; of messages in each write. */
    uint32_t connections;
    uint32_t
        writers; /* Threads. Each has series of its own, and but for messages one connection. */
    uint32_t in_flight; /* Messages that a connection may have under way. */
    uint64_t rate;    /* Rows/s of all connections together; 0: as fast as they are acknowledged. */
    uint32_t queries; /* Queries a second beside the writes; 0: none. */
    double duration_s;
    double warmup_s;       /* Comes before the duration, and is left out of rates and latencies. */
    double p99_ms;         /* Look for the highest rate that keeps this P99; 0: run once. */
    const char *retention; /* For which the report computes the disk, as it was given. */
    double retention_s;
    uint64_t seed;
    bool benchmark;   /* Options that are not given are those of the published benchmark. */
    bool text_rows;   /* Native messages go in ROW frames, even to a node that takes ROWS frames. */
    bool verify;      /* Read everything back at the end, and compare. */
    bool quiet;       /* Print no line each second. */
    const char *json; /* File for the summary; NULL: none; "-": standard output. */
    const char *html; /* File for the page; NULL: none. */

    const char *logins;  /* A CSV file with a token for each connection, or NULL. */
    bool follows_leader; /* Devices move to the node that leads all shards, if they reach it. */
    uint64_t failed_max; /* The run fails if more rows than this are not acknowledged. */
    uint32_t on_node;    /* The ID of the node to which all devices connect first, or 0. */
};

/** Whether each row is a message of its own, on one of many connections. */
static inline bool plan_has_devices(const struct plan *plan)
{
    return plan->protocol == PLAN_MESSAGES || plan->protocol == PLAN_MQTT;
}

/** Whether each row is a message of its own, from a device or through libmillrace. */
static inline bool plan_has_messages(const struct plan *plan)
{
    return plan_has_devices(plan) || plan->protocol == PLAN_LIBRARY_MESSAGES;
}

/** Whether libmillrace sends the rows, and finds the nodes by itself. */
static inline bool plan_uses_library(const struct plan *plan)
{
    return plan->protocol == PLAN_NATIVE || plan->protocol == PLAN_LIBRARY_MESSAGES;
}

/** Whether each request over HTTP waits until --rate has filled it. That would hold back the end of
 * a burst, and make a search find that lower rates are slower. A replay has its own limit. */
static inline bool plan_awaits_batches(const struct plan *plan)
{
    return (plan->protocol == PLAN_HTTP || plan->protocol == PLAN_REMOTE_WRITE) && plan->rate > 0 &&
           plan->workload != WORKLOAD_BURSTS && plan->workload != WORKLOAD_REPLAY &&
           plan->p99_ms == 0;
}

/** Whether each connection is a device with its own series, clock and schedule. */
static inline bool plan_is_independent(enum plan_workload workload)
{
    return workload == WORKLOAD_DEVICES || workload == WORKLOAD_IDLE;
}

/** Whether each row has only some of the fields of its series. */
static inline bool plan_is_sparse(enum plan_workload workload)
{
    return workload == WORKLOAD_SPARSE || workload == WORKLOAD_SPARSE_SHARED;
}

/** Read the command line. Returns -1, or the exit code after it printed help or an error. */
int plan_parse(int argc, char **argv, struct plan *ret_plan);

/** Write the command line as a shell takes it, without the token. After plan_parse() took it. */
void plan_print_command(FILE *out, int argc, char **argv);

const char *plan_protocol_name(enum plan_protocol protocol);
const char *plan_workload_name(enum plan_workload workload);

#endif
