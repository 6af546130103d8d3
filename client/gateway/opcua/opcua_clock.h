/*
 * opcua_clock.h - gives each sample its time, by the site's clock.
 *
 * OFFSET   The clock of a PLC is often unset, or runs in local time. If its responses prove it more
 *          than 5 s off, its timestamps are corrected by whole seconds. The correction then stays
 *          until it is 2 s off, so that a sample that is read twice gets the same time.
 * CHOICE   A variable has one clock. Unless the setting `time` names it, it is the source's until
 *          a live change proves it wrong: its timestamp is implausible, stands still or goes back,
 *          or is more than a minute behind the server's. From then on it is the server's, and if
 *          that is behind too, the time of arrival. A source whose clock has been right may deliver
 *          late, as after an outage, unless the old value has been repeated meanwhile.
 *          A first sample and a change of the status prove nothing, since they may have an old
 *          value. They, and samples without a timestamp, borrow the next clock if they must.
 * ORDER    A live sample never gets the time of the last row or of a repeat, which it would
 *          replace. If it would come shortly before one, it follows it by a nanosecond.
 * RESTART  The first sample of a gateway is compared with the last stored row. If it has the same
 *          value and is no newer, it is that row. If its value differs, it is a change, which
 *          follows that row, and proves the source's clock wrong if its timestamp does not.
 * Thread   One at a time. It reads no clock.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_CLOCK_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_CLOCK_H

#include <open62541/types.h>

#include "client/gateway/opcua/opcua_config.h"
#include "storage/base/clk.h"

/* A sample may take this long from its source to the server, without a doubt about its clock. */
#define OPCUA_LATE_NS (60 * NS_PER_S)

/** Zeroed, it corrects nothing. */
struct opcua_clock {
    int64_t offset_s;   /* The server's time minus the site's. */
    int64_t previous_s; /* The offset before the last change, which queued samples still have. */
};

/** The clock of a variable, and what is known of its last sample. Zeroed, there was none. */
struct opcua_stamps {
    enum opcua_time clock;
    bool is_proven;             /* A live change has had a timely source timestamp. */
    UA_DateTime source, server; /* The last ones that were set. */
    UA_StatusCode status;
    int64_t time_ns;
    int64_t repeated_ns; /* The time of the last repeat. The caller sets it. */
    int64_t taken_ns;    /* That of the last row of another gateway. The caller sets it. */
    int64_t advanced_ns; /* When its source timestamp last changed. */
    int64_t lag_ns;      /* How long after their times its recent changes have become known. */
    int64_t
        error_s; /* The source's time minus the server's, if they disagreed at the last change. */
};

/** The circumstances of a sample. Times are the site's. */
struct opcua_arrival {
    enum opcua_time setting;
    bool is_first; /* It has the current value, which may be old, and is not a change. */
    int64_t now_ns;
    int64_t after_ns;    /* The server did not have the sample yet at this time; or 0. */
    int64_t sampling_ns; /* The server may notice a change this much later. */
    int64_t repeat_ns;
};

/** Take the timestamp of a response, and the site's times of the request and the response. */
void opcua_clock_observe(struct opcua_clock *clock, UA_DateTime stamp, int64_t sent_ns,
                         int64_t received_ns);

/** Convert a timestamp of the server. Returns 0 if it is unset or implausible. */
int64_t opcua_clock_to_site(const struct opcua_clock *clock, UA_DateTime stamp, int64_t now_ns);
UA_DateTime opcua_clock_to_server(const struct opcua_clock *clock, int64_t time_ns);

/** Choose the time of a sample that differs from the last one, and update `last`. */
int64_t opcua_clock_stamp(const struct opcua_clock *clock, struct opcua_stamps *last,
                          const UA_DataValue *sample, const struct opcua_arrival *arrival);
/** Likewise for a gateway's first sample, if the last stored row is at `last->taken_ns`, and has
 * the status `last->status`. `is_same` says that it has the sample's value too. */
int64_t opcua_clock_resume(const struct opcua_clock *clock, struct opcua_stamps *last,
                           const UA_DataValue *sample, const struct opcua_arrival *arrival,
                           bool is_same);

#endif
