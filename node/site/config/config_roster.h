/*
 * config_roster.h - notices that a gateway has stopped, if the site has no record of it.
 *
 * A gateway that has not joined has no mark (gateway_mark.h), so the leader knows it only from its
 * reports. Its silence is a problem unless another gateway does its work. That is one which
 *
 *    has the same sources                                      a standby, or a restart
 *    has started on the same host since                        a restart with an edited file
 *    is new, and names the same source as its example          likewise, in a new container
 *
 * The last two are guesses. So a gateway replaces only one in that way, and none if it has started
 * after one with the same sources fell silent.
 *
 * A machine may be gone for good, so a gateway is forgotten after CONFIG_ROSTER_FORGET_MS.
 *
 * LIMITS   In a full roster, a new gateway replaces the one that has been silent the longest.
 * Thread   One at a time. It reads no clock.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_ROSTER_H
#define NODE_SITE_CONFIG_CONFIG_ROSTER_H

#include "client/common/protocol/gateway_report.h"
#include "storage/base/types.h"

enum { CONFIG_ROSTER_MAX = 128, CONFIG_ROSTER_FORGET_MS = 86400 * 1000 };

/** A zeroed struct is empty and valid. */
struct config_roster {
    uint32_t count;
    struct config_roster_entry {
        uint64_t process;
        uint64_t first_ms, last_ms; /* The times of its first and its latest report. */
        uint32_t sources;           /* A hash of them all. */
        bool has_predecessor;       /* It has replaced a gateway that is forgotten. */
        char host[GATEWAY_REPORT_HOST_MAX + 1];
        char database[NAME_SIZE_MAX + 1], example[GATEWAY_REPORT_EXAMPLE_MAX + 1]; /* One source. */
    } all[CONFIG_ROSTER_MAX];
};

void config_roster_note(struct config_roster *roster, const struct gateway_report *report,
                        uint64_t now_ms);

/** Forget the silent gateways that have a successor, or have been silent for too long. */
void config_roster_sweep(struct config_roster *roster, uint64_t now_ms);

static inline bool config_roster_is_silent(const struct config_roster_entry *entry, uint64_t now_ms)
{
    return now_ms >= entry->last_ms + GATEWAY_REPORT_VALID_MS;
}

#endif
