/*
 * uplink_destination.h - where an uplink's rows are at its center, as its own site knows it.
 *
 * A node needs this to say how to delete those rows, but it cannot read gateway.yaml, and only the
 * center knows a bound tag. The sender therefore stores it after each claim, so that it is also
 * known while the link or the gateway is down. It is a state in the site's registry (registry.h),
 * under the uplink's name and UPLINK_DESTINATION_SUFFIX, which no uplink's name can contain.
 *
 *     u8 version, u8 is_site, i64 guarded_ns, string into, string tag, then a string for each table
 *
 * Memory   A decoded struct borrows from the bytes, which are untrusted.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_UPLINK_DESTINATION_H
#define CLIENT_COMMON_PROTOCOL_UPLINK_DESTINATION_H

#include "client/common/protocol/registry_wire.h"

#define UPLINK_DESTINATION_SUFFIX "/destination"

enum { UPLINK_DESTINATION_VERSION = 1 };

struct uplink_destination {
    bool is_site; /* Otherwise the center takes line protocol. */
    /* Before this time the center may have rows that the site has lost, and the site does not
     * overwrite them (uplink_record.h). INT64_MIN if there is no such time. */
    int64_t guarded_ns;
    struct slice into; /* "DATABASE[/POLICY]" at the center. */
    struct slice tag;  /* "NAME=VALUE", or empty. */
    /* The tables that are sent, each as bytes_put_string() writes it. Empty stands for all. */
    struct slice tables;
};

/** Encode a destination in at most REGISTRY_STATE_MAX bytes. A list of tables that does not fit is
 * left out, so the uplink then appears to send all. */
void uplink_destination_put(const struct uplink_destination *destination, struct bytes *out);
/** Decode one. No text of the result contains a NUL. Errors: ERR_VERSION, ERR_INVALID. */
MUST_CHECK enum err uplink_destination_get(struct slice state,
                                           struct uplink_destination *ret_destination);

/** Whether a tag of the site gets one more underscore at the center, because it is the name of the
 * uplink's tag followed by any number of underscores. `own` is empty if the uplink adds no tag. */
bool uplink_destination_renames(struct slice own, struct slice name);

#endif
