/*
 * gateway_report.h - what a gateway and the meta leader exchange in CONFIG_REPORT (config_wire.h).
 *
 *    the report   the gateway's problems, which every node then shows in its status
 *    the plan     what to scrape after `millrace monitor on`; empty while that is off, and for a
 *                 client that was not made for a gateway
 *
 * BYTES    See "CONFIG" in docs/internals/protocol.md.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_GATEWAY_REPORT_H
#define CLIENT_COMMON_PROTOCOL_GATEWAY_REPORT_H

#include "client/common/protocol/site_map.h"

enum {
    GATEWAY_REPORT_MS = 2000,
    /* A gateway that has not reported for this long counts as down, and its problems as gone. */
    GATEWAY_REPORT_VALID_MS = 10000,
    GATEWAY_REPORT_PROBLEMS_MAX = 16,
    GATEWAY_REPORT_KIND_MAX = 31, /* Bytes, like the next two. */
    GATEWAY_REPORT_NAME_MAX = 127,
    GATEWAY_REPORT_ERROR_MAX = 511,
    GATEWAY_PLAN_MEMBERS_MAX = SITE_NODES_MAX + 96,
    GATEWAY_PLAN_EVERY_MIN_MS = 100,
};

/** Whether gateways have this kind of problem. A client must not be able to pass its text off as a
 * node's, since a problem such as `rule_file` makes the meta leader step down. */
static inline bool gateway_report_is_kind(struct slice kind)
{
    return slice_is(kind, "scrape") || slice_is(kind, "opcua") || slice_is(kind, "gateway");
}

/** The kind of an entry that is no problem. A gateway that has not joined its site adds one, so
 * that the leader notices when it stops. `name` is its host, `count` a hash of its sources, and
 * `error` and `database` describe one of them. A leader of release 0.8.0 ignores it. */
#define GATEWAY_REPORT_RUNNING "running"

/** A report that is being written. */
struct gateway_report {
    struct bytes bytes; /* Owned. */
    uint32_t count;     /* The number of problems. */
};

/** `process` is random, and tells apart the gateways that share a client. */
struct gateway_report gateway_report_begin(uint64_t process);

/** Add a problem of the source `name`, unless the report is full. `kind` is one of the above, and
 * `count` the number of things that fail. Long texts are cut. */
void gateway_report_add(struct gateway_report *report, const char *kind, const char *database,
                        const char *name, uint32_t count, const char *error);

/** A report that was read. Its texts are borrowed, and have no NUL. */
struct gateway_problems {
    uint64_t process;
    uint32_t count;
    struct gateway_problem {
        struct slice kind, database, name, error;
        uint32_t count;
    } all[GATEWAY_REPORT_PROBLEMS_MAX];
};

/** Decode untrusted bytes. After ERR_INVALID, the result is undefined. */
MUST_CHECK enum err gateway_report_get(struct slice bytes, struct gateway_problems *ret_problems);

/** Its texts are borrowed, have no NUL, and are not empty, except where it says so. */
struct gateway_plan {
    struct slice database, site;
    struct slice client; /* That of the gateway which gets the plan. */
    uint32_t every_ms;
    uint32_t count;
    struct gateway_member {
        struct slice name;
        struct slice address; /* A node's HTTP port; empty for a gateway that is down. */
    } members[GATEWAY_PLAN_MEMBERS_MAX];
};

void gateway_report_put_plan(const struct gateway_plan *plan, struct bytes *out);
/** Decode untrusted bytes. After ERR_INVALID, the result is undefined. */
MUST_CHECK enum err gateway_report_get_plan(struct slice bytes, struct gateway_plan *ret_plan);

#endif
