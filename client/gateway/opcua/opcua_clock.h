/*
 * opcua_clock.h - gives each sample its time, by the site's clock.
 *
 * OFFSET   The clock of a PLC is often unset, or runs in local time. If its responses prove it more
 *          than 5 s off, its timestamps are corrected by whole seconds. The correction then stays
 *          until it is 2 s off, so that a sample that is read twice gets the same time.
 * CHOICE   A sample has its source timestamp, else the server's, else the time of arrival. A
 *          timestamp is skipped if it is unset, before 1971, more than a minute ahead, or the same
 *          as in the variable's last sample, whose row it would replace. So is one that would
 *          reverse the order of a good and a bad sample.
 * Thread   One at a time. It reads no clock.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_CLOCK_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_CLOCK_H

#include <open62541/types.h>

/** Zeroed, it corrects nothing. */
struct opcua_clock {
    int64_t offset_s;   /* The server's time minus the site's. */
    int64_t previous_s; /* The offset before the last change, which queued samples still have. */
};

/** What is known of a variable's last sample. Zeroed, there was none. */
struct opcua_stamps {
    UA_DateTime source, server;
    int64_t time_ns;
    bool is_bad;
    bool is_stuck; /* Its source timestamp was the same as the one before. */
};

/** Take the timestamp of a response, and the site's times of the request and the response. */
void opcua_clock_observe(struct opcua_clock *clock, UA_DateTime stamp, int64_t sent_ns,
                         int64_t received_ns);

/** Convert a timestamp of the server. Returns 0 if it is unset or implausible. */
int64_t opcua_clock_to_site(const struct opcua_clock *clock, UA_DateTime stamp, int64_t now_ns);
UA_DateTime opcua_clock_to_server(const struct opcua_clock *clock, int64_t time_ns);

/** Choose the time of a sample, and update `last`. The first sample of a subscription may be the
 * last one of an earlier subscription, so it may have the same time. */
int64_t opcua_clock_stamp(const struct opcua_clock *clock, struct opcua_stamps *last,
                          const UA_DataValue *sample, bool is_first, int64_t now_ns);

#endif
