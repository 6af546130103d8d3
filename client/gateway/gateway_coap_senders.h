/*
 * gateway_coap_senders.h - the CoAP devices that have delivered, and are now refused.
 *
 * CoAP has no login, so a device is known by its address. As at a node's ports, it has stopped when
 * it is refused again and again although a delivery is overdue. That ends with its next delivery,
 * or when it no longer tries.
 *
 * LIMITS   Only a delivery takes a place, so refused senders displace nobody. Of the devices whose
 *          addresses have the same hash, the GATEWAY_COAP_SENDERS_WAYS latest are known.
 * Memory   A zeroed struct is valid.
 * Thread   One at a time. It reads no clock.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_COAP_SENDERS_H
#define CLIENT_GATEWAY_GATEWAY_COAP_SENDERS_H

#include <netinet/in.h>

#include "client/common/protocol/flow.h"

enum { GATEWAY_COAP_SENDERS_SETS = 512, GATEWAY_COAP_SENDERS_WAYS = 4 };

struct gateway_coap_senders {
    struct gateway_coap_sender {
        struct in6_addr address;
        uint64_t delivered_ms;      /* 0: the place is free. */
        uint64_t interval_ms;       /* The longest recent time between two deliveries. */
        uint64_t first_ms, last_ms; /* Of its refusals since then. */
        uint32_t refusals;
        char cause[160];
        const char *database; /* Borrowed: that of its last delivery, since a record needs one. */
    } all[GATEWAY_COAP_SENDERS_SETS][GATEWAY_COAP_SENDERS_WAYS];
};

/** A request is refused for `cause`. If that is NULL, its rows are stored in `database`, a name
 * that must outlast `senders`. */
void gateway_coap_senders_note(struct gateway_coap_senders *senders, const struct in6_addr *address,
                               const char *database, const char *cause, uint64_t now_ms);

/** Pass a record with this name to `take` for each device that has stopped. */
void gateway_coap_senders_flows(const struct gateway_coap_senders *senders, const char *name,
                                uint64_t now_ms, flow_fn take, void *ctx);

#endif
