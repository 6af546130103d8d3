/*
 * gateway_report.h - what a gateway and the meta leader exchange in CONFIG_FLOWS (config_wire.h).
 *
 *    the report   names the gateway's process, and the work that only it does
 *    the plan     what to scrape after `millrace monitor on`; empty while that is off, and for a
 *                 client that was not made for a gateway
 *
 * BYTES    See "CONFIG" in docs/internals/protocol.md.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_GATEWAY_REPORT_H
#define CLIENT_COMMON_PROTOCOL_GATEWAY_REPORT_H

#include "client/common/protocol/site_map.h"
#include "storage/base/types.h"

enum {
    GATEWAY_REPORT_MS = 2000,
    /* A gateway that has not reported for this long counts as down, and its problems as gone. */
    GATEWAY_REPORT_VALID_MS = 10000,
    GATEWAY_REPORT_HOST_MAX = 127, /* Bytes, like the next one. */
    GATEWAY_REPORT_EXAMPLE_MAX = 511,
    GATEWAY_PLAN_MEMBERS_MAX = SITE_NODES_MAX + 96,
    GATEWAY_PLAN_EVERY_MIN_MS = 100,
};

struct gateway_report {
    uint64_t process; /* It is random, and tells apart the gateways that share a client. */
    /* A gateway that has not joined its site describes its sources, so that the leader notices when
     * it stops. The other members are set only then. */
    bool has_sources;
    uint32_t sources; /* Their hash. */
    char host[GATEWAY_REPORT_HOST_MAX + 1];
    char database[NAME_SIZE_MAX + 1],
        example[GATEWAY_REPORT_EXAMPLE_MAX + 1]; /* Those of one source. */
};

void gateway_report_put(const struct gateway_report *report, struct bytes *out);
/** Decode untrusted bytes. After ERR_INVALID, the result is undefined. */
MUST_CHECK enum err gateway_report_get(struct slice bytes, struct gateway_report *ret_report);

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
