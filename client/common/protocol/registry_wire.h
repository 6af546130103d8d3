/*
 * registry_wire.h - the payloads of FRAME_REGISTRY and FRAME_REGISTRY_OK (registry.h).
 *
 *     op                  sent to      uses                     response
 *     REGISTRY_GET        own site     database, name, tables   struct registry_view
 *     REGISTRY_SET        own site     these, version, state    the same; see `conflict`
 *     REGISTRY_CLAIM      the center   source, insists          the source, without its hops
 *     REGISTRY_LIST       the center   database; empty: all     u32 count, and its sources likewise
 *     REGISTRY_ACCEPT     the center   id                       u64 id
 *     REGISTRY_SHARE      the center   id                       u64 id
 *     REGISTRY_DISMISS    the center   id                       u64 id
 *
 * The layouts are in docs/internals/protocol.md.
 *
 * Memory   Decoded structures borrow from the bytes, which are untrusted.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_REGISTRY_WIRE_H
#define CLIENT_COMMON_PROTOCOL_REGISTRY_WIRE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    REGISTRY_NAME_MAX = 255, /* The most bytes in the name of an uplink or a host. */
    REGISTRY_TAG_MAX = 511,  /* The most bytes in "NAME=VALUE". */
    REGISTRY_STATE_MAX = 4096,
    REGISTRY_TABLES_SIZE_MAX = 64 * 1024,
    REGISTRY_HOPS_MAX = 4096,
};

/* These numbers are stored. */
enum registry_op {
    REGISTRY_GET = 1,
    REGISTRY_SET = 2,
    REGISTRY_CLAIM = 3,
    REGISTRY_LIST = 4,
    REGISTRY_ACCEPT = 5,
    REGISTRY_SHARE = 6,
    REGISTRY_DISMISS = 7,
    REGISTRY_OP_END
};

/* These numbers are stored. Only an active source may send. */
enum registry_state {
    REGISTRY_ACTIVE = 0,
    REGISTRY_SUPERSEDED = 1, /* Another installation has its tag now. */
    REGISTRY_REFUSED = 2,    /* It was superseded, and has since tried to send. */
    REGISTRY_CLONE = 3,      /* Another copy of its installation has advanced the counter first. */
    REGISTRY_CYCLE = 4,      /* It would send rows that came from the database that it writes. */
    REGISTRY_STATE_END
};

/** A database of some site from which rows have come, and the table that holds them. */
struct registry_hop {
    uint64_t place; /* From registry_place(), with the lowest bit set if uplinks write to it. */
    uint64_t table; /* A hash of the table's name; 0 for any table. */
};

/** An uplink of another site, as its center knows it. */
struct registry_source {
    /* ---- What the sender claims ---- */

    struct slice into;           /* The center's database, as the sender has configured it. */
    struct slice tag;            /* "NAME=VALUE", or empty. */
    struct slice name, database; /* The uplink's name and database at its own site. */
    struct slice host;           /* The gateway's host name. */
    /* A field that is stored under another name. Both are empty if there is none. */
    struct slice table, field;
    struct slice hops;       /* An array of struct registry_hop, which may be unaligned. */
    uint64_t installation;   /* registry_installation() of its site. */
    uint64_t origin;         /* The incarnation of its database. */
    uint64_t counter, nonce; /* This claim's place in the chain. The nonce is random, and not 0. */
    uint64_t previous;       /* The nonce of the previous claim; 0 if there was none. */
    /* The token stays the same for as long as the center has everything that it has acknowledged.
     * The sender presents the last one that it got, or 0. */
    uint64_t token;

    /* ---- What the center decides ---- */

    struct slice storage; /* The storage name of `into`. */
    uint64_t incarnation; /* The incarnation of that database. */
    uint64_t id;          /* The ID that operators use; never 0. */
    uint64_t parent; /* The token of another source that `token` continues; 0 if there is none. */
    /* Changes whenever the source replaces another one, whose rows it may lack; 0 if it never
     * has. */
    uint64_t takeover;
    int64_t seen_ns; /* The center's time at the last claim. */
    enum registry_state state;
    bool is_first;  /* The center knew no source with its tag before it. */
    bool is_shared; /* An admin has allowed several installations to use its tag. */
};

struct registry_request {
    enum registry_op op;
    struct slice database, name; /* The storage name, and the name of an uplink. */
    struct slice tables;         /* Table names to look up, each encoded by bytes_put_string(). */
    uint64_t version;   /* The version that the stored state must have; 0 if there must be none. */
    struct slice state; /* Only gateways and the CLI understand it. */
    struct registry_source source;
    /* The sender has made sure that no other gateway of its site has advanced the counter. Unless
     * this is set, a claim that appears to come from a clone changes nothing. */
    bool insists;
    uint64_t id;
};

/** What a site knows about one of its own uplinks. */
struct registry_view {
    uint64_t installation, place;
    uint64_t incarnation; /* The database's incarnation, which changes with each drop. */
    bool exists;          /* Whether the database exists. */
    bool conflict;        /* A REGISTRY_SET found another version, and changed nothing. */
    uint64_t version;     /* The version of `state`; 0 if there is none. */
    struct slice state;
    uint32_t missing_count; /* How many of the request's tables the database lacks. */
    struct slice missing;   /* The first of those tables. */
    struct slice upstream;  /* The hops of all active sources of the database. */
};

void registry_wire_put_request(const struct registry_request *request, struct bytes *out);
/** Decode a request. Errors: ERR_INVALID. */
MUST_CHECK enum err registry_wire_get_request(struct slice bytes, struct registry_request *ret);

void registry_wire_put_view(const struct registry_view *view, struct bytes *out);
/** Decode a view. Errors: ERR_INVALID. */
MUST_CHECK enum err registry_wire_get_view(struct slice bytes, struct registry_view *ret);

void registry_wire_put_source(const struct registry_source *source, struct bytes *out);
/** Read the next source. Invalid bytes set reader->bad. */
void registry_wire_get_source(struct reader *reader, struct registry_source *ret);

/** Whether a source in this state needs the attention of an admin. */
static inline bool registry_wire_is_conflict(enum registry_state state)
{
    return state != REGISTRY_ACTIVE && state != REGISTRY_SUPERSEDED;
}

/** Return the name of a state, for JSON and messages. The string is static. */
const char *registry_wire_state_name(enum registry_state state);

#endif
