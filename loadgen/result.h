/*
 * result.h - everything that one run has measured and found.
 *
 * Owner    It owns no memory, and may be copied when the run has ended.
 * Thread   The main one.
 */
#ifndef LOADGEN_RESULT_H
#define LOADGEN_RESULT_H

#include "loadgen/database.h"
#include "loadgen/plan.h"
#include "loadgen/timeline.h"
#include "loadgen/usage.h"

enum { RUN_CODES = 32, RUN_TEXT_MAX = 256 };

/* What the verification found when it read the rows back. All counts are in rows. */
struct run_verdict {
    bool done; /* Everything was read back. Otherwise the counts are incomplete. */
    uint64_t acknowledged;
    uint64_t read;    /* The distinct rows that came back. */
    uint64_t lost;    /* Acknowledged, but missing. */
    uint64_t doubled; /* Returned twice, or known to be applied twice. */
    /* Applied again, which is allowed for a message that was sent again. */
    uint64_t replaced;
    /* Applied beyond those, on a site whose other tables may have got them from other clients. */
    uint64_t surplus;
    uint64_t invented;        /* Returned, but never written in this form. */
    uint64_t unknown;         /* Returned, although the acknowledgment never arrived. */
    char first[RUN_TEXT_MAX]; /* A description of the first fault, or "". */
};

struct result_messages {
    uint64_t connected;   /* Connections that were ready when the run began. */
    uint64_t dropped;     /* How often a connection broke, or left its node. */
    uint64_t on_leader;   /* Connections that were on the leader of all shards at the end. */
    uint64_t sent_again;  /* How often a message was sent again. */
    uint64_t misnumbered; /* Responses to messages that were not in flight. */
    /* Native messages that were sent in ROWS frames and in ROW frames, including resent ones. */
    uint64_t binary, text;
};

/* What independent devices have experienced. */
struct result_devices {
    uint64_t first_attempts; /* Attempts to connect by devices that had never been connected. */
    uint64_t disconnected;   /* Devices that lost a connection at least once. */
    uint64_t attempts;       /* Their attempts to connect again, including the successful ones. */
    uint64_t offline;        /* Those of them that have not connected again. */
    uint64_t outage_ns;      /* The longest time from a lost connection to the next CONNACK. */
    int64_t ahead_ms;        /* The most by which a timestamp was ahead of the clock. */
};

static inline double result_attempts_per_device(const struct result_devices *devices)
{
    return devices->disconnected > 0 ? (double)devices->attempts / (double)devices->disconnected
                                     : 0;
}

/* The newest value of a series, its means over the run, and the mean of all the newest rows. */
enum result_query_kind {
    RESULT_QUERY_LATEST,
    RESULT_QUERY_CHART,
    RESULT_QUERY_OVERVIEW,
    RESULT_QUERY_KINDS
};

static inline const char *result_query_name(uint32_t kind)
{
    return (const char *const[RESULT_QUERY_KINDS]){"latest", "chart", "overview"}[kind];
}

/* The queries beside the writes. Only the errors include the warm-up. */
struct result_queries {
    struct histogram latency[RESULT_QUERY_KINDS]; /* Of those that succeeded, in nanoseconds. */
    uint64_t rows[RESULT_QUERY_KINDS];            /* The rows that they returned. */
    uint64_t errors;
    char last_error[RUN_TEXT_MAX]; /* It is "" if there was no error. */
};

struct result {
    struct plan plan;
    struct tally tally;              /* It excludes the warm-up. */
    struct timeline_seconds seconds; /* So does this, unlike all other members. */
    int64_t began_ns;                /* The start of the run, since 1970. */
    double load;                     /* The machine's load average at that time. */
    double whole_s;                  /* The time from the start to the last response. */
    uint64_t sent, acknowledged;     /* Rows. */
    uint64_t failed_wait_ns;         /* The longest that a row has waited before it failed. */
    uint64_t replay_left;            /* The bytes of a replayed file that the run did not reach. */
    struct result_messages messages;
    struct result_devices devices;
    struct result_queries queries;
    uint64_t errors[RUN_CODES];    /* By enum millrace_code. */
    char last_error[RUN_TEXT_MAX]; /* It is "" if there was no error. */
    double own_cpu_s, nodes_cpu_s;
    double own_share; /* The share of its machine's cores that the generator used, 0 to 1. */
    struct run_verdict verdict;
    struct timeline timeline; /* Filled only for an HTML page. */
    struct usage usage;
    struct database_size size; /* Zeroed unless all its rows are those of this program. */
};

/** The rows that were rejected for good, or were never acknowledged. */
static inline uint64_t result_failed(const struct result *result)
{
    return result->sent - result->acknowledged;
}

/** The longest wait for a row's result, even if that was a failure. */
static inline double result_longest_wait_ms(const struct result *result)
{
    double acknowledged_ms = tally_ms(&result->tally, 100);
    double failed_ms = (double)result->failed_wait_ns / 1e6;

    return failed_ms > acknowledged_ms ? failed_ms : acknowledged_ms;
}

/** Whether the site broke a guarantee, or a requested verification could not be completed. */
static inline bool result_has_faults(const struct result *result)
{
    return result->verdict.first[0] != '\0' || result->messages.misnumbered > 0;
}

#endif
