/*
 * uplink_report.h - what an uplink tells its center of its site, and when
 * (client/common/protocol/fleet_wire.h). It does no I/O.
 *
 * DISCLOSURE  The center gets the kind, severity, start and count of every problem. But a text may
 *             quote names and rows, so it gets only the texts of problems that are
 *
 *                 of the nodes themselves: down, without a leader, disk, clock, certificate
 *                 of this uplink
 *                 of its database, if it sends all tables of that
 *
 * BUDGET      A report is sent only if it has news, and a number in a text is news once an hour.
 *             All reports together take at most UPLINK_REPORT_BYTES_PER_S, after a burst, however
 *             often the problems change or the link breaks.
 * Thread      One at a time. It reads no clock.
 */
#ifndef CLIENT_UPLINK_UPLINK_REPORT_H
#define CLIENT_UPLINK_UPLINK_REPORT_H

#include <jansson.h>

#include "client/common/protocol/fleet_wire.h"
#include "client/uplink/uplink_config.h"

enum {
    UPLINK_REPORT_POLL_MS = 10000, /* How often to read the site's status. */
    UPLINK_REPORT_BYTES_PER_S = 2,
    UPLINK_REPORT_BURST = 4 * FLEET_SUMMARY_MAX,
    UPLINK_REPORT_OVERHEAD = 100, /* The headers of a frame, TLS and TCP. */
};

/** What the center was sent. A zeroed struct is valid. */
struct uplink_report {
    bool is_sent;         /* The next members describe what the present connection has carried. */
    uint64_t news, texts; /* Hashes: of the problems without their texts, and of the summary. */
    uint64_t texts_ms;    /* When that summary was sent. */
    int64_t lag_s, backlog_rows;
    uint64_t paid_ms; /* When the budget has paid for all reports. */
};

/** The uplink has a new connection, whose node knows nothing of the site. */
static inline void uplink_report_reset(struct uplink_report *report)
{
    report->is_sent = false;
}

/**
 * Decide whether to send a report now, and if so append it to `out`.
 *
 * storage   The storage name of the uplink's database.
 * status    That of any node of the site; NULL if it could not be read, which is reported too.
 */
bool uplink_report_next(struct uplink_report *report, const struct uplink_config *config,
                        const char *storage, const json_t *status, uint64_t now_ms,
                        struct bytes *out);

#endif
