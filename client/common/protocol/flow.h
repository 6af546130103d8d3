/*
 * flow.h - the record of a flow: anything that moves or derives data, on a node or in a gateway.
 *
 * A flow that stops often cannot say so, because the code that would report it is what has stopped.
 * So a record does not report failures. It proves progress, and the site checks it:
 *
 *    FLOW_WORKING   healthy only while its last success is at most `patience_ms` old
 *    FLOW_FAILING   a problem at once
 *    FLOW_IDLE      healthy: it has checked that there is nothing to do
 *    FLOW_STANDBY   healthy: another process is known to do the work
 *
 * A zeroed state is FLOW_WORKING without patience, so a record that nobody fills in is a problem.
 *
 * LOSSES   A loss is a value that was acknowledged, received or promised, and is not stored. `lost`
 *          only grows while its process runs. The site remembers it beyond that, so a flow needs no
 *          rule for how long to show it.
 * Memory   A record has no pointers. Texts end with a NUL, and the functions here cut long ones.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FLOW_H
#define CLIENT_COMMON_PROTOCOL_FLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/types.h"

enum { FLOW_NAME_MAX = 127, FLOW_TEXT_MAX = 511 };

/* The numbers of both enums are sent. */
enum flow_kind {
    FLOW_GATEWAY = 0, /* A gateway itself: its configuration, its leases and its queues. */
    FLOW_BUS = 1,
    FLOW_OPCUA = 2,
    FLOW_SCRAPE = 3,
    FLOW_COAP = 4,
    FLOW_UPLINK = 5,
    /* Only nodes have the remaining kinds. */
    FLOW_PORT = 6,
    FLOW_BROKER = 7,
    FLOW_ROLLUP = 8,
    FLOW_RULE = 9,
    FLOW_WEBHOOK = 10,
    FLOW_ALERTMANAGER = 11,
    FLOW_AUDIT = 12,
    FLOW_KINDS
};

enum flow_state { FLOW_WORKING = 0, FLOW_FAILING = 1, FLOW_IDLE = 2, FLOW_STANDBY = 3 };

struct flow {
    /* These four identify it. */
    enum flow_kind kind;
    char database[NAME_SIZE_MAX + 1]; /* Its readers may see the texts. Empty: only admins may. */
    char name[FLOW_NAME_MAX + 1];
    /* Empty, or a device or target that fails alone, so that it can be acknowledged alone. */
    char part[FLOW_NAME_MAX + 1];

    enum flow_state state;
    bool has_succeeded;
    uint64_t quiet_ms;    /* Since its last success, or else since it was given its work. */
    uint64_t patience_ms; /* The longest time between two successes of a healthy flow. */
    uint32_t failing;     /* The number of things that fail, such as variables. 0 counts as 1. */
    char cause[FLOW_TEXT_MAX + 1];  /* Why it does not succeed, if that is known. */
    char remedy[FLOW_TEXT_MAX + 1]; /* Empty: the usual one for its kind. */

    /* Something that an operator should correct, although the flow works and loses nothing. */
    char warning[FLOW_TEXT_MAX + 1];

    uint64_t lost;                /* Losses since its process started. */
    uint64_t loss_age_ms;         /* Since the last one. */
    char loss[FLOW_TEXT_MAX + 1]; /* What the last one was, and why. */
};

/** `flow` is borrowed for the call. */
typedef void (*flow_fn)(void *ctx, const struct flow *flow);

/** Begin a record, which has yet to prove its progress. */
void flow_init(struct flow *flow, enum flow_kind kind, const char *database, const char *name);

/** Set one of the texts `cause`, `remedy`, `warning` and `loss`. */
__attribute__((format(printf, 2, 3))) void flow_set_text(char text[FLOW_TEXT_MAX + 1],
                                                         const char *format, ...);

/** Whether a flow is a problem. This is the only place that decides it. */
bool flow_has_stopped(const struct flow *flow);

/** The word for a kind in the status, such as "opcua". */
const char *flow_kind_name(enum flow_kind kind);

#endif
