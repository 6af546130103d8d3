/*
 * result.h - everything that one run has measured and found.
 *
 * Owner    It owns no memory, and may be copied when the run has ended.
 * Thread   The main one.
 */
#ifndef LOADGEN_RESULT_H
#define LOADGEN_RESULT_H

#include "loadgen/plan.h"
#include "loadgen/timeline.h"
#include "loadgen/usage.h"

enum { RUN_CODES = 32, RUN_TEXT_MAX = 256 };

/* What reading back has found, in rows. */
struct run_verdict {
    bool done; /* Everything was read back; else the counts are incomplete. */
    uint64_t acknowledged;
    uint64_t read;            /* Different rows that came back. */
    uint64_t lost;            /* Acknowledged, but not there. */
    uint64_t doubled;         /* Came back twice, or were applied twice. */
    uint64_t replaced;        /* Were applied again, as a message may that is sent again. */
    uint64_t invented;        /* Came back, but were not written like this. */
    uint64_t unknown;         /* Came back without an acknowledgement: its answer was lost. */
    char first[RUN_TEXT_MAX]; /* The first fault, for people; "": none. */
};

struct result_messages {
    uint64_t connected;   /* Connections that were ready when the run began. */
    uint64_t dropped;     /* Times that one of them broke, or left its node. */
    uint64_t sent_again;  /* Times that a message was. */
    uint64_t misnumbered; /* Answers to messages that were not under way. */
};

struct result {
    struct plan plan;
    struct tally tally;          /* Without the warm-up. Everything else is of the whole run. */
    int64_t began_ns;            /* Since 1970. */
    double load;                 /* The machine's load average at that time. */
    double whole_s;              /* From the start to the last answer. */
    uint64_t sent, acknowledged; /* Rows. */
    struct result_messages messages;
    uint64_t errors[RUN_CODES];    /* By enum millrace_code. */
    char last_error[RUN_TEXT_MAX]; /* "": there was none. */
    double own_cpu_s, nodes_cpu_s;
    double own_share; /* What the generator took of its machine's cores, from 0 to 1. */
    struct run_verdict verdict;
    struct timeline timeline; /* Only for a page. */
    struct usage usage;       /* Only for a page. */
};

/** Whether the site broke a promise, or that could not be checked although it was asked for. */
static inline bool result_has_faults(const struct result *result)
{
    return result->verdict.first[0] != '\0' || result->messages.misnumbered > 0;
}

#endif
