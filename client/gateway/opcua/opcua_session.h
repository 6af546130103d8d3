/*
 * opcua_session.h - a session with one OPC UA server, and blocking requests on it.
 *
 * TRUST    open62541 accepts any server if its trust list is empty, and may send a password in
 *          clear. So it is never left to choose: the endpoints are fetched without credentials, and
 *          it gets one whose certificate is pinned, and which encrypts all messages. It always
 *          connects to the configured URL, whatever address the server advertises.
 * RESUME   A session outlives its connection by a minute, and the server queues samples meanwhile.
 *          The library neither reconnects nor replaces the session unless it is told to.
 *          It also forgets a session whose activation fails, so the token and the nonce are kept
 *          here. If the response to an activation is lost, so is the nonce that the next one has to
 *          sign. Only a new session can then take over the subscriptions: see `is_replaced`.
 * Errors   ERR_UNAVAILABLE: the connection is lost, or the request was canceled; ERR_NOT_FOUND: the
 *          server has lost the session or its subscriptions; ERR_DENIED: one side does not trust
 *          the other; ERR_INVALID: the server refused the request.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_SESSION_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_SESSION_H

#include <open62541/client.h>

#include "client/common/formats/line_protocol.h"
#include "client/gateway/opcua/opcua_clock.h"
#include "client/gateway/opcua/opcua_config.h"

#define OPCUA_TYPE(name) (&UA_TYPES[UA_TYPES_##name])
/** Call a service, such as BROWSE. The caller clears the response unless there is an error. */
#define OPCUA_CALL(session, service, request, response)                          \
    opcua_session_call(session, request, OPCUA_TYPE(service##REQUEST), response, \
                       OPCUA_TYPE(service##RESPONSE))

enum {
    OPCUA_BATCH_MAX = 500,
    OPCUA_MESSAGE_MAX = 8 * 1024 * 1024,
    OPCUA_VALUE_LARGE = OPCUA_MESSAGE_MAX / 8, /* A few values of this size break a message. */
    OPCUA_SAMPLE_OVERHEAD = 128, /* The bytes of a sample besides its text or elements, at most. */
    OPCUA_SESSION_TIMEOUT_S = 60,
    OPCUA_ID_MAX = 4096 + 7, /* The bytes of an encoded node ID, as the standard limits them. */
};

/** What the program around a session provides. */
struct opcua_host {
    void *ctx;
    /* The site's time. */
    int64_t (*now_ns)(void *ctx);
    /* Whether to abandon the request in flight. It may be NULL. */
    bool (*is_canceled)(void *ctx);
    /* Take a row. A first or historical value `may_be_old`, even older than the retention. */
    void (*put)(void *ctx, const struct line *row, bool may_be_old);
};

/** How the last attempt to open a channel has ended. */
enum opcua_contact {
    OPCUA_CONTACT_MADE,
    OPCUA_CONTACT_FAILED, /* What took the connection sent nothing, an error or garbage. */
    OPCUA_CONTACT_NONE,   /* Nothing took the connection, or kept it. */
};

/** The caller sets the first two members, and zeroes the others. It must not move while open. */
struct opcua_session {
    const struct opcua_server *server; /* Borrowed. An equal one may replace it between calls. */
    struct opcua_host host;
    struct opcua_clock clock;
    UA_Client *client; /* Owned; NULL while there is no session. */
    UA_NodeId token;   /* Owned, like the nonce: what resumes the session. */
    UA_ByteString nonce;
    bool is_nonce_in_doubt; /* The last activation got no response. */
    bool is_replaced; /* The subscriptions are still in an earlier session. The caller resets it. */
    bool is_connected; /* The session has a channel, as far as is known. */
    bool is_untrusted; /* The last attempt to open it found no pinned certificate. */
    enum opcua_contact contact;
    UA_StatusCode status; /* The outcome of the last request. */
    uint32_t batch;       /* The most operations for one request, from 1 to OPCUA_BATCH_MAX. */
};

static inline struct slice opcua_session_slice(UA_String text)
{
    return (struct slice){text.length > 0 ? (const char *)text.data : "", text.length};
}

static inline int64_t opcua_session_now_ns(const struct opcua_session *session)
{
    return session->host.now_ns(session->host.ctx);
}

/** Halve a number of samples until they fit into a message, if each value has `size` bytes. */
static inline uint32_t opcua_session_fit(uint32_t count, uint32_t size)
{
    while (count > 1 && count * ((uint64_t)size + OPCUA_SAMPLE_OVERHEAD) > OPCUA_MESSAGE_MAX)
        count /= 2;
    return count;
}

/** Whether a server says with this status that a response, or a value in it, does not fit. */
static inline bool opcua_session_is_too_large(UA_StatusCode status)
{
    return status >> 16 == UA_STATUSCODE_BADRESPONSETOOLARGE >> 16 ||
           status >> 16 == UA_STATUSCODE_BADTCPMESSAGETOOLARGE >> 16 ||
           status >> 16 == UA_STATUSCODE_BADENCODINGLIMITSEXCEEDED >> 16;
}

/** Fetch the endpoints, while there is no session. The caller clears the response. */
MUST_CHECK enum err opcua_session_endpoints(struct opcua_session *session,
                                            UA_GetEndpointsResponse *ret_response);
/** Whether this library can use an endpoint, with or without security and a password. */
bool opcua_session_can_use(const UA_EndpointDescription *endpoint, bool is_secure, bool has_user);

/** Open a session, or resume the one that has lost its connection. */
MUST_CHECK enum err opcua_session_connect(struct opcua_session *session);
/** End the session, if there is one. It waits at most a second for the server. */
void opcua_session_close(struct opcua_session *session);

/** Send a request, and wait for its `timeoutHint`, or else for the server's timeout. */
MUST_CHECK enum err opcua_session_call(struct opcua_session *session, void *request,
                                       const UA_DataType *request_type, void *ret_response,
                                       const UA_DataType *response_type);
/** Halve `batch` if the last request, of `count` operations, was refused as too large. */
bool opcua_session_shrink(struct opcua_session *session, size_t count);
/** Read one attribute of at most OPCUA_BATCH_MAX nodes. The response has `count` results. */
MUST_CHECK enum err opcua_session_read(struct opcua_session *session, const UA_NodeId *ids,
                                       size_t count, UA_AttributeId attribute,
                                       UA_ReadResponse *ret_response);

#endif
