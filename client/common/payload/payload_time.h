/*
 * payload_time.h - whether to believe a device's timestamp, and which member of a record has it.
 *
 * PLAUSIBLE  A timestamp counts from two years before the message's arrival to a day after it. If
 *            the site's time is unknown, it counts from 2023 on. A rule can trust all timestamps.
 *            That of a will never counts.
 * UPTIMES    An uptime in ms reads as a plausible time for 17 hours of its third week. So the
 *            implausible timestamps of each topic are watched, and those that advance 1,000 or
 *            1,000,000 times as fast as the site's clock stay implausible within that range. This
 *            takes two messages to the same `struct payload`, at least two seconds apart.
 * AHEAD      The site's clock may have jumped years ahead. So a timestamp that is too old, but at
 *            most a year before the time that has surely passed, raises a doubt, and its message is
 *            kept. No timestamp is in that range while the site is sure of its clock.
 * Memory     Fixed. The topic that was heard longest ago is forgotten first.
 * Thread     That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_TIME_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_TIME_H

#include "client/common/payload/payload_build.h"

#define PAYLOAD_TIME_NO_OFFSET \
    "it has no UTC offset, so it is not the row's timestamp; set zone in a rule"

enum payload_time_kind {
    PAYLOAD_TIME_KNOWN,
    PAYLOAD_TIME_LOCAL, /* It has no UTC offset, and the rule has no zone. It is read as UTC. */
    PAYLOAD_TIME_UNSET, /* A date that only a clock which was never set would give. */
    PAYLOAD_TIME_OTHER,
};

/** Read any node. `time` is set for the first two kinds. */
enum payload_time_kind payload_time_classify(const struct payload_mapping *rule,
                                             const struct json_node *node,
                                             struct payload_time *time);

/** Whether a positive time is from two years before a known arrival to a day after it. */
bool payload_time_is_in_range(int64_t time_ns, int64_t arrival_ns);

/** Whether a row of the current message may have this time. One that is not its own must not be
 * far from the arrival either. */
bool payload_time_is_plausible(struct payload *payload, struct payload_time time);

/** Read a Unix timestamp, or a date and time, without checking that it is plausible. Returns why
 * the node is neither, or NULL. */
const char *payload_time_read(const struct payload_mapping *rule, const struct json_node *node,
                              struct payload_time *ret_time);

/**
 * Find the timestamp of a record, or leave `time` as it is. Its member is marked as used, and so
 * are those that repeat it or that `time: arrival` disregards. Any other stays a field.
 *
 * Returns a node that the caller has to store although the rule's `fields` lack it, or NULL.
 */
struct json_node *payload_time_find(struct payload *payload, struct json_node *record,
                                    struct payload_time *time);

/** Whether a timestamp is so close to its message's arrival that it is plausible in any case. */
bool payload_time_is_current(int64_t time_ns, int64_t arrival_ns);

#endif
