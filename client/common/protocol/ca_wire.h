/*
 * ca_wire.h - the payloads of FRAME_CA and FRAME_CA_OK, with which an admin shows or rotates the CA
 * of a managed site, or revokes a node. Sending a request twice has the same effect as sending it
 * once. For the bytes, see docs/internals/protocol.md.
 *
 * Errors   The decoders take untrusted bytes, from which their results borrow. ERR_INVALID.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_CA_WIRE_H
#define CLIENT_COMMON_PROTOCOL_CA_WIRE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { CA_PIN_SIZE = 32, CA_CROSS_MAX = 3 /* A further rotation drops the oldest one. */ };

/* These numbers are part of the protocol. */
enum ca_op { CA_SHOW = 1, CA_ROTATE = 2, CA_REVOKE = 3, CA_SHOW_BROWSER = 4 };

struct ca_request {
    enum ca_op op;
    uint8_t pin[CA_PIN_SIZE]; /* CA_ROTATE: of the CA to replace. Any other one stays. */
    uint64_t node;            /* CA_REVOKE */
};

/** What an operator has to look at after a revocation. */
enum ca_list {
    CA_UNHEARD, /* The members that may still trust the revoked key. */
    CA_NODES,
    CA_ADMINS,
    CA_SECRETS,
    CA_UPLINKS,
    CA_LISTS,
};

struct ca_response {
    uint8_t pin[CA_PIN_SIZE];
    uint8_t cross_count;
    bool is_exposed;  /* A revoked node has the key of this CA, so it is about to be replaced. */
    struct slice pem; /* For CA_SHOW_BROWSER, with name constraints. */
    struct slice lists[CA_LISTS]; /* Names with ", " between them. Empty but for CA_REVOKE. */
};

void ca_wire_put_request(const struct ca_request *request, struct bytes *out);
MUST_CHECK enum err ca_wire_get_request(struct slice bytes, struct ca_request *ret_request);

void ca_wire_put_response(const struct ca_response *response, struct bytes *out);
MUST_CHECK enum err ca_wire_get_response(struct slice bytes, struct ca_response *ret_response);

#endif
