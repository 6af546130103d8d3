/*
 * service_call.h - a request to manage the site, as the client's node forwards it to the meta
 * leader. Only that node knows who the client is, so it puts this before the payload.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SERVICE_CALL_H
#define CLIENT_COMMON_PROTOCOL_SERVICE_CALL_H

#include "client/common/protocol/access.h"
#include "client/common/protocol/frame.h"

struct service_call {
    struct slice client; /* Empty: the admin socket, or an anonymous client. */
    /* It uses the admin socket, or has authenticated as an admin. Where authentication is off,
     * everyone may do what an admin does, but nobody on the network is privileged. */
    bool is_privileged;
    struct slice payload;
};

static inline bool service_call_is_frame(uint16_t type)
{
    return type == FRAME_CONFIG || type == FRAME_CA || type == FRAME_INVITE || type == FRAME_JOIN ||
           type == FRAME_FLEET || type == FRAME_CONTACTS;
}

static inline void service_call_put(const struct service_call *call, struct bytes *out)
{
    bytes_put_slice(out, call->client);
    bytes_put_u8(out, call->is_privileged);
    bytes_put_slice(out, call->payload);
}

/** The result borrows from `bytes`. ERR_INVALID. */
MUST_CHECK static inline enum err service_call_get(struct slice bytes, struct service_call *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);

    ret->client = reader_slice(&reader, ACCESS_NAME_MAX);
    ret->is_privileged = reader_bool(&reader);
    ret->payload = reader_slice(&reader, FRAME_PAYLOAD_MAX);
    return reader_done(&reader) ? ERR_OK : err_set(ERR_INVALID, "malformed forwarded request");
}

#endif
