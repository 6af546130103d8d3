/*
 * own_address.h - decides which address a node of a managed site gives as its own.
 *
 * The configured address may be the machine's, or that of a router in front of it. Only the former
 * may be replaced when the machine lacks it, so the node remembers the interface on which it has
 * seen that address. It then takes the first of these that exists:
 *
 *    1. the configured address
 *    2. an address of that interface
 *    3. the address from which it reaches a peer, or else the one that it uses now
 *    4. the machine's only address, if that interface no longer exists
 *
 * KEPT     A name, and an address that the machine was never seen to have, are never replaced.
 * KIND     A replacement is of the same kind (local_addresses.h), and is not transient.
 * PAUSE    A running node moves only after the choice has stood for a pause. Each move doubles the
 *          pause, so that an interface that flaps cannot keep the site map changing.
 * BYTES    See "The node's address" in docs/internals/formats.md.
 * Thread   Any. Nothing here does I/O or reads a clock.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_OWN_ADDRESS_H
#define NODE_CLUSTER_MEMBERSHIP_OWN_ADDRESS_H

#include "client/common/net/local_addresses.h"
#include "client/common/protocol/site_map.h"

#define OWN_ADDRESS_FILE "address"

enum {
    OWN_ADDRESS_PAUSE_MS_MIN = 3000,
    OWN_ADDRESS_PAUSE_MS_MAX = 5 * 60 * 1000,
    OWN_ADDRESS_CALM_MS = 3 * OWN_ADDRESS_PAUSE_MS_MAX, /* Without a move, this resets the pause. */
    OWN_ADDRESS_FILE_MAX = SITE_HOST_MAX + LOCAL_ADDRESSES_INTERFACE_SIZE + 4,
};

enum own_address_state {
    OWN_ADDRESS_LOCAL,    /* The machine has it. */
    OWN_ADDRESS_NAME,     /* It is a name, which is left to the resolver. */
    OWN_ADDRESS_EXTERNAL, /* The machine was never seen to have it, as behind NAT. */
    OWN_ADDRESS_GONE,     /* The machine has lost it, and the node has not moved. */
};

struct own_address {
    char configured[SITE_HOST_MAX];
    /* Where the machine last had `configured`; empty if it never had. The file keeps it. */
    char interface[LOCAL_ADDRESSES_INTERFACE_SIZE];
    char host[SITE_HOST_MAX]; /* The address in use. */
    enum own_address_state state;

    char next[SITE_HOST_MAX]; /* The last choice, which waits for the pause unless it is `host`. */
    uint64_t chosen_ms;       /* Since when that has been the choice. */
    uint64_t moved_ms;        /* When `host` last changed. */
    uint64_t pause_ms;        /* 0 before the first update, which does not wait. */
};

struct own_address_facts {
    struct local_addresses machine;
    bool has_interface;                     /* The remembered interface exists. */
    char source[LOCAL_ADDRESSES_HOST_SIZE]; /* From where a peer is reached; may be empty. */
};

/** Begin with the untrusted contents of the file, which count only if they are about `configured`.
 * `mapped` is the node's host in the site map, or empty. */
void own_address_init(struct own_address *own, const char *configured, const char *mapped,
                      struct slice file);
/** Write the contents of the file, with a NUL. They are empty if there is nothing to remember. */
void own_address_format(const struct own_address *own, char ret_text[OWN_ADDRESS_FILE_MAX]);

/** Apply the rules. Returns whether `host` has changed. */
bool own_address_update(struct own_address *own, const struct own_address_facts *facts,
                        uint64_t now_ms);

#endif
