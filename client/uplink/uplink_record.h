/*
 * uplink_record.h - what a site remembers about one of its uplinks, apart from the position.
 *
 * The record is the uplink's state in the site's registry (registry.h). It is kept apart from the
 * marks, because it has to outlive `millrace uplink forget` and a drop of the database.
 *
 * Version 1 has this format:
 *
 *     u8 version, u8 accepted, u8 guard_due
 *     u64 each: history, counter, previous, nonce, token, takeover, refills, hours_different
 *     i64 each: the guard's end_ns, repair_from_ns and repair_to_ns
 *     string tag, string renamed
 *
 * Thread   Any. Functions that take a struct millrace block.
 */
#ifndef CLIENT_UPLINK_UPLINK_RECORD_H
#define CLIENT_UPLINK_UPLINK_RECORD_H

#include "client/common/protocol/registry_wire.h"
#include "storage/block/mark.h"

struct millrace;

enum { UPLINK_RECORD_VERSION = 1 };

/** The *guarded* timestamps: those at which the center may have better values than a site that has
 * lost history. uplink_fill.h says how such rows are sent. */
struct uplink_guard {
    int64_t end_ns;                       /* Exclusive; INT64_MIN if nothing is guarded. */
    int64_t repair_from_ns, repair_to_ns; /* Exempted by an operator; the end is exclusive. */
    bool is_quiet; /* Values that differ are not reported as refused. This is not stored. */
};

static inline bool uplink_record_is_guarded(const struct uplink_guard *guard, int64_t time_ns)
{
    return time_ns < guard->end_ns &&
           (time_ns < guard->repair_from_ns || time_ns >= guard->repair_to_ns);
}

/* Whether the guard has to be set before the next row is sent. These numbers are stored. */
enum uplink_guard_due {
    UPLINK_GUARD_NOT_DUE = 0,
    /* The uplink is new, so any rows with its tag at the center are those of a predecessor. */
    UPLINK_GUARD_IF_ROWS = 1,
    UPLINK_GUARD_DUE = 2, /* The site is known to have lost history. */
};

struct uplink_record {
    /* A hash of the site's installation and the database's incarnation; 0 if unknown. */
    uint64_t history;
    /* The latest claim (registry_claim.h); 0 if there was none. */
    uint64_t counter, previous, nonce;
    bool accepted; /* The center has accepted that claim. */
    /* From the center's response to it; 0 if the center has given none. */
    uint64_t token, takeover;
    uint64_t refills; /* How often the center has turned out to lack rows. */
    enum uplink_guard_due guard_due;
    struct uplink_guard guard;
    /* The hours that the last verification found different and did not repair. */
    uint64_t hours_different;
    /* The tag with which rows were sent, as "NAME=VALUE"; empty if there is none. */
    char tag[REGISTRY_TAG_MAX + 1];
    /* A notice about a field that the center stores under another name. */
    char renamed[MARK_TEXT_MAX + 1];
};

/** Decode untrusted bytes. Empty bytes yield the initial record of a new uplink. Errors:
 * ERR_VERSION if a later release wrote them; ERR_INVALID. */
MUST_CHECK enum err uplink_record_read(struct slice state, struct uplink_record *ret_record);
void uplink_record_write(const struct uplink_record *record, struct bytes *out);

/** Exempt a range from the guard. It extends an earlier exemption that it touches, and replaces any
 * other. */
void uplink_record_exempt(struct uplink_guard *guard, int64_t from_ns, int64_t to_ns);

/** Send a request to the registry of the client's site, and replace `response`. Errors: those of
 * the node; ERR_TIMEOUT. */
MUST_CHECK enum err uplink_record_call(struct millrace *m, const struct registry_request *request,
                                       struct bytes *response);

/** Allow an uplink to overwrite the center's values in [from_ns, to_ns). Call this before the range
 * is rewound. *ret_guard is set to the previous guard. Errors: those of the functions above;
 * ERR_BUSY. */
MUST_CHECK enum err uplink_record_repair(struct millrace *m, struct mark_key key, int64_t from_ns,
                                         int64_t to_ns, struct uplink_guard *ret_guard);
/** Get the time before which the center may have the only copy of rows, whatever was exempted. It
 * is INT64_MIN if the site has lost no history. Errors as above. */
MUST_CHECK enum err uplink_record_lost_before(struct millrace *m, struct mark_key key,
                                              int64_t *ret_ns);
/** Record that at most so many hours still differ. Errors as above. */
MUST_CHECK enum err uplink_record_lower(struct millrace *m, struct mark_key key,
                                        uint64_t hours_different);

#endif
