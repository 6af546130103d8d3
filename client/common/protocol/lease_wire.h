/*
 * lease_wire.h - the payloads of FRAME_LEASE and FRAME_LEASE_OK.
 *
 *    FRAME_LEASE      u64 holder, u64 sequence, u16 count, then for each lease: u8 op, string name
 *    FRAME_LEASE_OK   i64 the site's time, u16 count, then for each lease: u8 verdict
 *
 * A lease with a *scope* has 0x80 added to its op, and the strings machine and database after its
 * name.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_LEASE_WIRE_H
#define CLIENT_COMMON_PROTOCOL_LEASE_WIRE_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/base/err.h"

enum { LEASE_NAME_MAX = 255, LEASE_REQUEST_MAX = 256 };

/** A holder may use a lease for this long, counted from before it sent the request. */
#define LEASE_HOLD_NS (UINT64_C(3000) * NS_PER_MS)
/** The leader reserves it for this long, counted from the arrival of the request. */
#define LEASE_RESERVE_NS (LEASE_HOLD_NS + LEASE_HOLD_NS / 10)

/* These numbers are part of the protocol. */
enum lease_op {
    LEASE_ACQUIRE = 1,
    LEASE_RENEW = 2,   /* The sender held the lease when it made the request. */
    LEASE_RELEASE = 3, /* The sender no longer uses the lease. */
    LEASE_DENY = 4,    /* With a scope: a release, by the node, for a client without permission. */
};

/* These numbers are part of the protocol. */
enum lease_verdict {
    LEASE_NOT_HELD = 0, /* Another holder has it or may have it, or it was released. */
    LEASE_GRANTED = 1,
    LEASE_TABLE_FULL = 2, /* The site has its maximum number of leases. */
    /* Only for a lease with a scope. */
    LEASE_DENIED = 3,
    LEASE_TAKEN = 4, /* Another holder has it, and has renewed it just now. */
};

struct lease_request {
    uint64_t holder;   /* Random, not 0, and new for each start of a process. */
    uint64_t sequence; /* Increases with each request of the holder. */
    uint32_t count;
    struct lease_item {
        enum lease_op op;
        struct slice name; /* Borrowed; not empty. */
        /* The scope, borrowed. Without a database there is none. The machine may be empty. */
        struct slice machine, database;
    } items[LEASE_REQUEST_MAX];
};

struct lease_response {
    int64_t time_ns; /* The site's time since 1970; 0 if the leader does not know it. */
    uint32_t count;
    uint8_t verdicts[LEASE_REQUEST_MAX]; /* enum lease_verdict, in the order of the request. */
};

/** The lease of an uplink is named "uplink NAME of DATABASE", cut short at LEASE_NAME_MAX. */
#define LEASE_UPLINK_PREFIX "uplink "
#define LEASE_UPLINK_JOINT  " of "
/** That of a scrape job is named "scrape job NAME". */
#define LEASE_SCRAPE_PREFIX "scrape job "

void lease_wire_put_request(const struct lease_request *request, struct bytes *out);
/** The names borrow `data`. ERR_INVALID, after which `ret_request` is undefined. */
MUST_CHECK enum err lease_wire_get_request(const void *data, size_t size,
                                           struct lease_request *ret_request);

void lease_wire_put_response(const struct lease_response *response, struct bytes *out);
/** ERR_INVALID, after which `ret_response` is undefined. */
MUST_CHECK enum err lease_wire_get_response(const void *data, size_t size,
                                            struct lease_response *ret_response);

#endif
