/*
 * mqtt_trouble.h - the two ways in which this node can lose MQTT data, for its status and alerts.
 *
 * DISCARDED  A message that should be kept as a dead letter (client/common/protocol/dead_letter.h)
 *            is not: it exceeds the node's budget, or cannot be stored. The last cause is
 *            remembered.
 * BLOCKED    Connections are closed because their messages cannot be stored. This is recorded for
 *            each *route*, a client's login with a database. It ends with the route's next commit,
 *            or when nobody has tried for a while, since the device may be at another node now.
 *
 * Owner    Both are reports (node/worker/report_table.h), which has the latest routes.
 * Thread   Any.
 */
#ifndef NODE_WRITE_MQTT_MQTT_TROUBLE_H
#define NODE_WRITE_MQTT_MQTT_TROUBLE_H

#include "client/common/protocol/dead_letter.h"
#include "node/write/mqtt/mqtt_stats.h"

enum {
    MQTT_TROUBLE_BLOCKED_MAX = 8,      /* The capacity of REPORT_MQTT_BLOCKED. */
    MQTT_TROUBLE_LASTING_MS = 300000,  /* For a missing permission or database. */
    MQTT_TROUBLE_TRANSIENT_MS = 30000, /* For a cause that passes by itself. */
};

/** The texts are as in `struct mqtt_rejection`. */
struct mqtt_trouble {
    uint64_t at_ms; /* When it last occurred; 0: never. */
    uint64_t route;
    enum err code;
    char source[MQTT_SOURCE_MAX];
    char cause[ERR_DETAIL_MAX];
    char reason[ERR_DETAIL_MAX]; /* Why a discarded message should have been kept. */
};

/** Whether a failure needs an operator, so that retries are of no use. */
static inline bool mqtt_trouble_is_lasting(enum err code)
{
    return code == ERR_DENIED || code == ERR_NOT_FOUND || code == ERR_INVALID;
}

/** Charge a letter to the budget. Those that are kept only for a doubt have one of their own, and
 * half of the space, so that they displace no loss. `bound` is mqtt.rejected_bytes. ERR_LIMIT. */
MUST_CHECK enum err mqtt_trouble_charge(const struct dead_letter *letter, uint64_t bound,
                                        uint64_t now_ms);
/** Remember and log that a message is not kept. err_detail() has the cause. */
void mqtt_trouble_discard(const char *source, struct slice topic, const char *reason, enum err code,
                          uint64_t now_ms);
struct mqtt_trouble mqtt_trouble_last_discard(void);

/** A connection is closed, for the cause in err_detail(). */
void mqtt_trouble_block(uint64_t route, const char *source, enum err code, uint64_t now_ms);
/** Whether any route may be blocked. This takes no lock. */
bool mqtt_trouble_is_blocked(void);
/** Rows of a route are committed. */
void mqtt_trouble_unblock(uint64_t route);
/** Copy the blocked routes. Returns their number. */
uint32_t mqtt_trouble_blocked(uint64_t now_ms,
                              struct mqtt_trouble ret_all[MQTT_TROUBLE_BLOCKED_MAX]);

#endif
