/*
 * fleet_wire.h - what a center learns of the sites that send to it.
 *
 *    an uplink --SITE_REPORT--> a node of the center --CONTACTS--> the center's meta leader
 *
 * A report names no site. It belongs to the source (registry.h) that its connection has claimed.
 * It has the uplink's lag, and a *summary* of the site's version and problems if that has changed.
 * PROGRESS takes the same way, and has the uplink's watermark (watermarks.h).
 *
 * BYTES    See "Fleet" in docs/internals/protocol.md.
 * Memory   Decoded structures borrow from the bytes. Their texts are bounded, but not checked.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FLEET_WIRE_H
#define CLIENT_COMMON_PROTOCOL_FLEET_WIRE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

/* All but the first are in bytes. */
enum {
    FLEET_PROBLEMS_MAX = 32,
    FLEET_SUMMARY_MAX = 4096,
    FLEET_WORD_MAX = 23, /* A version, or the kind of a problem. */
    FLEET_SUBJECT_MAX = 160,
    FLEET_CAUSE_MAX = 320,
    FLEET_REMEDY_MAX = 200,
};

struct fleet_problem {
    struct slice kind;
    struct slice subject, cause, remedy; /* Empty if the site withholds them. */
    bool is_critical, is_acknowledged;
    int64_t since_s, count; /* Not negative. */
};

struct fleet_summary {
    struct slice version;
    uint32_t count;
    uint32_t omitted; /* How many further problems the site has. */
    struct fleet_problem problems[FLEET_PROBLEMS_MAX];
};

/** Append a summary. Long texts are cut, and the last problems are omitted so that it has at most
 * `size_max` bytes, which is 64 to FLEET_SUMMARY_MAX. */
void fleet_wire_put_summary(const struct fleet_summary *summary, size_t size_max,
                            struct bytes *out);
/** After ERR_INVALID, the result is undefined. */
MUST_CHECK enum err fleet_wire_get_summary(struct slice bytes, struct fleet_summary *ret);

struct fleet_report {
    int64_t lag_s, backlog_rows; /* Not negative. */
    struct slice summary;        /* Empty: it has not changed. */
};

void fleet_wire_put_report(const struct fleet_report *report, struct bytes *out);
/** Decode a report, and check its summary. ERR_INVALID. */
MUST_CHECK enum err fleet_wire_get_report(struct slice bytes, struct fleet_report *ret);

struct fleet_progress {
    int64_t watermark_ms;  /* 0: it has none yet, and the center keeps what it has. */
    struct slice upstream; /* As in struct watermarks_source. */
};

void fleet_wire_put_progress(const struct fleet_progress *progress, struct bytes *out);
/** ERR_INVALID. */
MUST_CHECK enum err fleet_wire_get_progress(struct slice bytes, struct fleet_progress *ret);

/** Append a FLEET request for the watermarks of a database, or of all if `storage` is empty. */
void fleet_wire_put_watermarks_request(struct slice storage, struct bytes *out);
/** Returns false if a FLEET request is of another kind. */
bool fleet_wire_get_watermarks_request(struct slice bytes, struct slice *ret_storage);

/* These numbers are sent. A node of 0.14.0 may also send 0, for a gateway that never reports. */
enum fleet_reporting { FLEET_NOT_YET = 1, FLEET_REPORTED = 2 };

/** A connection of an uplink that is alive. */
struct fleet_contact {
    uint64_t id, nonce;   /* The source, and the claim that this connection has made last. */
    uint32_t quiet_s;     /* Since its last frame. */
    struct slice release; /* That of the gateway. */
    enum fleet_reporting reporting;
    struct fleet_report report; /* Zeroed unless FLEET_REPORTED. */
    bool has_progress;          /* The connection has sent PROGRESS. From LEVEL_WATERMARKS on. */
    struct slice progress;      /* The payload of the latest; empty if the leader has it. */
};

/** The payload of CONTACTS is any number of these. */
void fleet_wire_put_contact(const struct fleet_contact *contact, struct bytes *out);
/** After ERR_INVALID, the result is undefined. */
MUST_CHECK enum err fleet_wire_get_contact(struct reader *reader, struct fleet_contact *ret);

#endif
