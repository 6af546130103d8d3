/*
 * gateway_coap.h - stores the POST and PUT requests of CoAP devices, with the path as the topic.
 *
 *     request --> client/common/payload --> gateway_writer.h --commit--> response
 *
 * ACK        It waits for the commit and carries the response, because small clients read nothing
 *            else. After a second, or at a retransmission, an empty ACK is sent instead. That
 *            promises nothing, and the response follows separately.
 * RESPONSES  2.04: all rows are committed, or there are none. 4.xx: the request can never be stored
 *            whole. 5.03: a retry may succeed, and some rows may be stored already.
 * REPEATS    A retransmission of a request that is pending or stored is not stored again. After a
 *            failure it is tried again with the first arrival time, so its rows replace themselves.
 * KEEPING    A request that is rejected, too large or loses values is committed as a dead letter
 *            (client/common/protocol/dead_letter.h) before its response, or else counted as
 *            discarded.
 * LIMITS     A request is one datagram: block-wise transfers are refused. Pending requests, peers
 *            and responses that await their ACK are bounded.
 * RECORDS    There is one for each database. A request that is refused or kept is a warning for ten
 *            minutes, as on a node's port. Losses are the rows that the site rejects, values that
 *            are left out and not kept, and a request that fails although it is not confirmable.
 *            A device that has stopped has its own (gateway_coap_senders.h).
 * RELOAD     If the address is unchanged, the socket and the record of recent requests are kept.
 * Thread     See gateway_source.h. One thread of its own makes all other calls to libcoap.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_COAP_H
#define CLIENT_GATEWAY_GATEWAY_COAP_H

#include "client/gateway/gateway_source.h"

struct gateway_coap;

extern const struct gateway_source_ops gateway_coap_ops;

/** Return the name and the value of counter `at`, or NULL if there are no more. Any thread may call
 * it. */
const char *gateway_coap_count(struct gateway_coap *coap, uint32_t at, uint64_t *ret_count);

enum gateway_coap_loss {
    GATEWAY_COAP_LEFT_OUT,    /* Values that decoding has lost. */
    GATEWAY_COAP_BAD_QUALITY, /* Values that their source marks as bad or stale. */
    GATEWAY_COAP_KEPT,        /* Requests that are kept as dead letters. */
    GATEWAY_COAP_DISCARDED,   /* Requests that should have been kept, and are not. */
    GATEWAY_COAP_IMPLAUSIBLE, /* Rows that got the arrival time instead of their own. */
    GATEWAY_COAP_LOSSES
};

/** Return one of these counters, which count from the start. Any thread may call it. */
uint64_t gateway_coap_loss(const struct gateway_coap *coap, enum gateway_coap_loss loss);

#endif
