#include "client/gateway/opcua/opcua_session.h"

#include <open62541/client_config_default.h>
#include <open62541/plugin/pki_default.h>
#include <open62541/plugin/securitypolicy_default.h>
#include <stdio.h>

#include "client/common/protocol/gateway_flows.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

#define POLICY "http://opcfoundation.org/UA/SecurityPolicy#"

enum {
    POLL_MS = 100, /* The time between checks for cancellation. */
    CLOSE_MS = 1000,
    NONCE_SIZE = 32,
};

typedef UA_StatusCode (*policy_init_fn)(UA_SecurityPolicy *policy, UA_ByteString cert,
                                        UA_ByteString key, const UA_Logger *logger);

/* A request in flight. */
struct pending {
    void *response;
    const UA_DataType *type;
    bool is_done;
};

/* The library does not change the strings of a request. */
static UA_String borrow(const char *text)
{
    return (UA_String){strlen(text), (UA_Byte *)(uintptr_t)text};
}

/* ---- Errors -------------------------------------------------------------------------------- */

static enum err classify(UA_StatusCode status)
{
    switch (status) {
    case UA_STATUSCODE_BADTIMEOUT:
    case UA_STATUSCODE_BADCOMMUNICATIONERROR:
    case UA_STATUSCODE_BADCONNECTIONCLOSED:
    case UA_STATUSCODE_BADCONNECTIONREJECTED:
    case UA_STATUSCODE_BADDISCONNECT:
    case UA_STATUSCODE_BADNOTCONNECTED:
    case UA_STATUSCODE_BADSECURECHANNELCLOSED:
    case UA_STATUSCODE_BADSECURECHANNELIDINVALID:
    case UA_STATUSCODE_BADSERVERHALTED:
    case UA_STATUSCODE_BADSERVERNOTCONNECTED:
    case UA_STATUSCODE_BADSHUTDOWN:
        return ERR_UNAVAILABLE;
    case UA_STATUSCODE_BADNOSUBSCRIPTION:
    case UA_STATUSCODE_BADSESSIONCLOSED:
    case UA_STATUSCODE_BADSESSIONIDINVALID:
    case UA_STATUSCODE_BADSESSIONNOTACTIVATED:
    case UA_STATUSCODE_BADSUBSCRIPTIONIDINVALID:
        return ERR_NOT_FOUND;
    default:
        return UA_StatusCode_isBad(status) ? ERR_INVALID : ERR_OK;
    }
}

static enum err unreachable(const struct opcua_session *session)
{
    const char *url = session->server->url, *code = UA_StatusCode_name(session->status);

    if (session->contact == OPCUA_CONTACT_FAILED)
        return err_set(ERR_UNAVAILABLE,
                       "%s accepts connections, but opens no OPC UA channel (%s); check the port, "
                       "and the server's log",
                       url, code);
    return err_set(ERR_UNAVAILABLE,
                   GATEWAY_FLOWS_UNREACHABLE " to %s (%s); check the url, the network, and that "
                                             "the OPC UA server is enabled",
                   url, code);
}

/* Servers reject an unknown certificate with many different codes, or just hang up. */
static enum err explain_refusal(const struct opcua_session *session)
{
    const struct opcua_server *server = session->server;
    const char *code = UA_StatusCode_name(session->status);

    switch (session->status) {
    case UA_STATUSCODE_BADTIMEOUT:
    case UA_STATUSCODE_BADCONNECTIONREJECTED:
    case UA_STATUSCODE_BADSERVERHALTED:
        return unreachable(session);
    case UA_STATUSCODE_BADTOOMANYSESSIONS:
    case UA_STATUSCODE_BADTCPSERVERTOOBUSY:
    case UA_STATUSCODE_BADTCPNOTENOUGHRESOURCES:
        return err_set(ERR_INVALID, "the server accepts no more clients (%s); close another", code);
    case UA_STATUSCODE_BADUSERACCESSDENIED:
    case UA_STATUSCODE_BADIDENTITYTOKENINVALID:
    case UA_STATUSCODE_BADIDENTITYTOKENREJECTED:
        return err_set(ERR_DENIED, "the server denied the login (%s); check user and password_file",
                       code);
    default:
        if (server->pin_count == 0)
            return err_set(ERR_INVALID, "the server refused the session (%s); see its log", code);
        return err_set(ERR_DENIED,
                       "the server refused the connection (%s); trust the gateway's "
                       "certificate on the server: millrace-gateway, SHA-256 %s",
                       code, server->identity->fingerprint.text);
    }
}

/* ---- Requests ------------------------------------------------------------------------------ */

static uint32_t timeout_ms(const struct opcua_session *session)
{
    return (uint32_t)(session->server->timeout_ns / NS_PER_MS);
}

/* The library has one timeout for its own requests, such as the login, and for closing. Closing
 * blocks and cannot be canceled, so it gets a short one. */
static void disconnect(struct opcua_session *session)
{
    UA_ClientConfig *config = UA_Client_getConfig(session->client);

    config->timeout = CLOSE_MS;
    (void)UA_Client_disconnectSecureChannel(session->client);
    config->timeout = timeout_ms(session);
    session->is_connected = false;
}

/* Let the library work for a moment. */
static UA_StatusCode iterate(struct opcua_session *session, uint64_t deadline_ms)
{
    const struct opcua_host *host = &session->host;

    if (clk_coarse_ms() > deadline_ms ||
        (host->is_canceled != NULL && host->is_canceled(host->ctx)))
        return UA_STATUSCODE_BADTIMEOUT;
    return UA_Client_run_iterate(session->client, POLL_MS);
}

static void on_response(UA_Client *client, void *ctx, UA_UInt32 id, void *response)
{
    struct pending *pending = ctx;

    (void)client;
    (void)id;
    memcpy(pending->response, response, pending->type->memSize);
    UA_init(response, pending->type);
    pending->is_done = true;
}

/* The library's blocking calls cannot be canceled. Closing the channel completes a request, so the
 * library keeps no pointer to `pending`. Returns false if there was no response. */
static bool exchange(struct opcua_session *session, UA_RequestHeader *request,
                     const UA_DataType *type, struct pending *pending)
{
    uint64_t deadline_ms = clk_coarse_ms() + request->timeoutHint;
    UA_StatusCode status = __UA_Client_AsyncService(session->client, request, type, on_response,
                                                    pending->type, pending, NULL);
    bool is_sent = status == UA_STATUSCODE_GOOD, has_response;

    while (status == UA_STATUSCODE_GOOD && !pending->is_done)
        status = iterate(session, deadline_ms);
    has_response = pending->is_done;
    if (status != UA_STATUSCODE_GOOD)
        disconnect(session);
    CHECK(pending->is_done == is_sent);
    session->status =
        has_response ? ((const UA_ResponseHeader *)pending->response)->serviceResult : status;
    return has_response;
}

enum err opcua_session_call(struct opcua_session *session, void *request,
                            const UA_DataType *request_type, void *ret_response,
                            const UA_DataType *response_type)
{
    UA_RequestHeader *header = request;
    struct pending pending = {ret_response, response_type, false};
    int64_t sent_ns = opcua_session_now_ns(session);
    enum err err;

    UA_init(ret_response, response_type);
    if (header->timeoutHint == 0)
        header->timeoutHint = timeout_ms(session);
    err = exchange(session, header, request_type, &pending) ? classify(session->status)
                                                            : ERR_UNAVAILABLE;
    if (err == ERR_OK) {
        opcua_clock_observe(&session->clock, ((const UA_ResponseHeader *)ret_response)->timestamp,
                            sent_ns, opcua_session_now_ns(session));
        return ERR_OK;
    }
    UA_clear(ret_response, response_type);
    if (err != ERR_UNAVAILABLE)
        return err_set(err, "the server refused a %s (%s)", request_type->typeName,
                       UA_StatusCode_name(session->status));
    disconnect(session);
    return unreachable(session);
}

bool opcua_session_shrink(struct opcua_session *session, size_t count)
{
    bool shrinks = count > 1 && (session->status == UA_STATUSCODE_BADTOOMANYOPERATIONS ||
                                 session->status == UA_STATUSCODE_BADREQUESTTOOLARGE ||
                                 opcua_session_is_too_large(session->status));

    if (shrinks)
        session->batch = (uint32_t)count / 2;
    return shrinks;
}

enum err opcua_session_read(struct opcua_session *session, const UA_NodeId *ids, size_t count,
                            UA_AttributeId attribute, UA_ReadResponse *ret_response)
{
    UA_ReadValueId items[OPCUA_BATCH_MAX];
    /* A server that has a value in its cache need not request it from a slow device. */
    UA_ReadRequest request = {.maxAge = UA_INT32_MAX,
                              .nodesToRead = items,
                              .nodesToReadSize = count,
                              .timestampsToReturn = UA_TIMESTAMPSTORETURN_BOTH};
    enum err err;

    CHECK(count <= OPCUA_BATCH_MAX);
    for (size_t i = 0; i < count; i++)
        items[i] = (UA_ReadValueId){.nodeId = ids[i], .attributeId = attribute};
    err = OPCUA_CALL(session, READ, &request, ret_response);
    if (err != ERR_OK || ret_response->resultsSize == count)
        return err;
    UA_ReadResponse_clear(ret_response);
    return err_set(ERR_INVALID, "the server's response to a Read has the wrong number of results");
}

/* ---- Channels ------------------------------------------------------------------------------ */

PRINTF_LIKE(4, 0)
static void on_log(void *ctx, UA_LogLevel level, UA_LogCategory category, const char *format,
                   va_list arguments)
{
    char text[LOG_LINE_MAX];

    (void)ctx;
    (void)category;
    if (level >= UA_LOGLEVEL_WARNING && log_line_on(LOG_DEBUG) &&
        vsnprintf(text, sizeof text, format, arguments) > 0)
        log_line_write(LOG_DEBUG, "open62541: %s", text);
}

static UA_Logger logger = {.log = on_log};

static bool is_pinned(const struct opcua_server *server, UA_ByteString certificate)
{
    struct opcua_fingerprint actual = opcua_identity_fingerprint(opcua_session_slice(certificate));
    bool found = false;

    for (uint32_t i = 0; i < server->pin_count; i++)
        found |= strcmp(server->pins[i].text, actual.text) == 0;
    return found;
}

static UA_StatusCode verify(const UA_CertificateVerification *verification,
                            const UA_ByteString *certificate)
{
    const struct opcua_session *session = verification->context;

    return is_pinned(session->server, *certificate) ? UA_STATUSCODE_GOOD
                                                    : UA_STATUSCODE_BADCERTIFICATEUNTRUSTED;
}

/* These are built on SHA-1, so they never secure a channel. But many servers want one of them for
 * the password, which the channel then encrypts once more. */
static policy_init_fn find_old_policy(UA_String policy)
{
    struct slice uri = opcua_session_slice(policy);

    if (slice_is(uri, POLICY "Basic256"))
        return UA_SecurityPolicy_Basic256;
    return slice_is(uri, POLICY "Basic128Rsa15") ? UA_SecurityPolicy_Basic128Rsa15 : NULL;
}

static UA_StatusCode add_policy(UA_SecurityPolicy **policies, size_t *count, policy_init_fn init,
                                UA_ByteString cert, UA_ByteString key)
{
    UA_SecurityPolicy *grown = UA_realloc(*policies, (*count + 1) * sizeof *grown);
    UA_StatusCode status;

    if (grown == NULL)
        return UA_STATUSCODE_BADOUTOFMEMORY;
    *policies = grown;
    status = init(&grown[*count], cert, key, &logger);
    *count += status == UA_STATUSCODE_GOOD;
    return status;
}

static UA_StatusCode configure_security(struct opcua_session *session, UA_ClientConfig *config,
                                        const UA_UserTokenPolicy *login)
{
    const struct opcua_server *server = session->server;
    const struct opcua_identity *identity = server->identity;
    UA_ByteString cert = {identity->cert_size, (UA_Byte *)(uintptr_t)identity->cert};
    UA_ByteString key = {identity->key_size, (UA_Byte *)(uintptr_t)identity->key};
    policy_init_fn old = find_old_policy(login->securityPolicyUri);
    UA_StatusCode status =
        UA_ClientConfig_setDefaultEncryption(config, cert, key, NULL, 0, NULL, 0);

    UA_CertificateVerification_AcceptAll(&config->certificateVerification);
    config->certificateVerification.context = session;
    config->certificateVerification.verifyCertificate = verify;
    /* The library looks for the password's policy in both lists. */
    if (status == UA_STATUSCODE_GOOD && old != NULL)
        status =
            add_policy(&config->securityPolicies, &config->securityPoliciesSize, old, cert, key);
    if (status == UA_STATUSCODE_GOOD && old != NULL)
        status = add_policy(&config->authSecurityPolicies, &config->authSecurityPoliciesSize, old,
                            cert, key);
    if (status == UA_STATUSCODE_GOOD && server->user[0] != '\0')
        status = UA_ClientConfig_setAuthenticationUsername(config, server->user, server->password);
    return status;
}

static enum err new_client(struct opcua_session *session, const UA_EndpointDescription *endpoint)
{
    bool is_secure = endpoint->securityMode == UA_MESSAGESECURITYMODE_SIGNANDENCRYPT;
    UA_EndpointDescription own = *endpoint;
    UA_ClientConfig config = {
        .logging = &logger,
        .timeout = timeout_ms(session),
        .noNewSession = true,
        .noReconnect = true,
        /* The library calls FindServers on each new client, and closes the channel under our
         * request if the server advertises another URL. With this filter it finds no server. */
        .applicationUri = UA_String_fromChars("urn:millrace:none"),
        .clientDescription = {.applicationUri =
                                  UA_String_fromChars(is_secure ? session->server->identity->uri
                                                                : "urn:millrace:gateway"),
                              .applicationName.text = UA_String_fromChars("millrace-gateway")}};
    UA_StatusCode status = is_secure
                               ? configure_security(session, &config, endpoint->userIdentityTokens)
                               : UA_ClientConfig_setDefault(&config);

    CHECK(session->client == NULL);
    own.endpointUrl = borrow(session->server->url);
    config.localConnectionConfig.localMaxMessageSize = OPCUA_MESSAGE_MAX;
    if (status == UA_STATUSCODE_GOOD &&
        UA_EndpointDescription_copy(&own, &config.endpoint) == UA_STATUSCODE_GOOD)
        session->client = UA_Client_newWithConfig(&config);
    if (session->client != NULL)
        return ERR_OK;
    UA_ClientConfig_clear(&config);
    return err_set(ERR_NO_MEMORY, "cannot create an OPC UA client (%s)",
                   UA_StatusCode_name(status));
}

static bool is_ready(struct opcua_session *session, bool has_session)
{
    UA_SecureChannelState channel;
    UA_SessionState state;

    UA_Client_getState(session->client, &channel, &state, NULL);
    return channel == UA_SECURECHANNELSTATE_OPEN &&
           (!has_session || state == UA_SESSIONSTATE_ACTIVATED);
}

static enum opcua_contact contact_of(struct opcua_session *session)
{
    UA_SecureChannelState channel;

    UA_Client_getState(session->client, &channel, NULL, NULL);
    if (session->status == UA_STATUSCODE_GOOD)
        return OPCUA_CONTACT_MADE;
    if (session->status == UA_STATUSCODE_BADTIMEOUT && channel == UA_SECURECHANNELSTATE_HEL_SENT)
        return OPCUA_CONTACT_FAILED;
    return classify(session->status) == ERR_UNAVAILABLE ? OPCUA_CONTACT_NONE : OPCUA_CONTACT_FAILED;
}

/* Wait for the handshake that has begun with `status`. */
static bool await_ready(struct opcua_session *session, UA_StatusCode status, bool has_session)
{
    uint64_t deadline_ms = clk_coarse_ms() + timeout_ms(session);

    while (status == UA_STATUSCODE_GOOD && !is_ready(session, has_session))
        status = iterate(session, deadline_ms);
    session->status = status;
    session->is_connected = status == UA_STATUSCODE_GOOD;
    if (!has_session)
        session->contact = contact_of(session);
    if (!session->is_connected)
        disconnect(session);
    return session->is_connected;
}

static bool open_channel(struct opcua_session *session)
{
    return await_ready(
        session, UA_Client_connectSecureChannelAsync(session->client, session->server->url), false);
}

static void forget_token(struct opcua_session *session)
{
    UA_NodeId_clear(&session->token);
    UA_ByteString_clear(&session->nonce);
    session->is_nonce_in_doubt = false;
}

static void delete_client(struct opcua_session *session)
{
    if (session->client != NULL) {
        UA_Client_getConfig(session->client)->timeout = CLOSE_MS;
        UA_Client_delete(session->client);
    }
    forget_token(session);
    session->client = NULL;
    session->is_connected = false;
}

void opcua_session_close(struct opcua_session *session)
{
    delete_client(session);
    session->is_replaced = false;
}

/* ---- Endpoints ----------------------------------------------------------------------------- */

enum err opcua_session_endpoints(struct opcua_session *session,
                                 UA_GetEndpointsResponse *ret_response)
{
    UA_EndpointDescription discovery = {.securityMode = UA_MESSAGESECURITYMODE_NONE,
                                        .securityPolicyUri = borrow(POLICY "None")};
    UA_GetEndpointsRequest request = {.endpointUrl = borrow(session->server->url)};
    enum err err = new_client(session, &discovery);

    if (err == ERR_OK)
        err = open_channel(session) ? OPCUA_CALL(session, GETENDPOINTS, &request, ret_response)
                                    : unreachable(session);
    delete_client(session);
    return err;
}

static bool is_strong(UA_String policy)
{
    struct slice uri = opcua_session_slice(policy);

    return slice_is(uri, POLICY "Basic256Sha256") ||
           slice_is(uri, POLICY "Aes128_Sha256_RsaOaep") ||
           slice_is(uri, POLICY "Aes256_Sha256_RsaPss");
}

static const UA_UserTokenPolicy *find_login(const UA_EndpointDescription *endpoint, bool has_user)
{
    const UA_UserTokenPolicy *old = NULL;

    for (size_t i = 0; i < endpoint->userIdentityTokensSize; i++) {
        const UA_UserTokenPolicy *login = &endpoint->userIdentityTokens[i];
        UA_String policy = login->securityPolicyUri;

        if (login->tokenType != (has_user ? UA_USERTOKENTYPE_USERNAME : UA_USERTOKENTYPE_ANONYMOUS))
            continue;
        if (!has_user || policy.length == 0 || is_strong(policy) ||
            slice_is(opcua_session_slice(policy), POLICY "None"))
            return login;
        if (old == NULL && find_old_policy(policy) != NULL)
            old = login;
    }
    return old;
}

bool opcua_session_can_use(const UA_EndpointDescription *endpoint, bool is_secure, bool has_user)
{
    struct slice transport = opcua_session_slice(endpoint->transportProfileUri);

    if (find_login(endpoint, has_user) == NULL ||
        (transport.size > 0 && !slice_contains(transport, "uatcp-uasc-uabinary")))
        return false;
    if (is_secure)
        return endpoint->securityMode == UA_MESSAGESECURITYMODE_SIGNANDENCRYPT &&
               is_strong(endpoint->securityPolicyUri);
    return !has_user && endpoint->securityMode == UA_MESSAGESECURITYMODE_NONE &&
           slice_is(opcua_session_slice(endpoint->securityPolicyUri), POLICY "None");
}

/* A server may append the certificates of its issuers to its own. One with an RSA key begins with a
 * tag, and with its length in two bytes. */
static UA_ByteString leaf_of(UA_ByteString chain)
{
    if (chain.length > 4 && chain.data[1] == 0x82)
        chain.length = min_size(chain.length, 4 + (size_t)(chain.data[2] << 8 | chain.data[3]));
    return chain;
}

static enum err use_endpoint(struct opcua_session *session, UA_EndpointDescription endpoint)
{
    UA_UserTokenPolicy login = *find_login(&endpoint, session->server->user[0] != '\0');

    endpoint.serverCertificate = leaf_of(endpoint.serverCertificate);
    /* Release 1.4.11 wants to have this policy even when there is nothing to encrypt. */
    if (login.tokenType == UA_USERTOKENTYPE_ANONYMOUS)
        login.securityPolicyUri = UA_STRING_NULL;
    endpoint.userIdentityTokens = &login;
    endpoint.userIdentityTokensSize = 1;
    return new_client(session, &endpoint);
}

/* Make a client for the best endpoint that may be used. */
static enum err choose_endpoint(struct opcua_session *session, const UA_GetEndpointsResponse *list)
{
    const struct opcua_server *server = session->server;
    const UA_EndpointDescription *best = NULL, *unknown = NULL;
    bool is_secure = server->pin_count > 0, has_user = server->user[0] != '\0';

    for (size_t i = 0; i < list->endpointsSize; i++) {
        const UA_EndpointDescription *endpoint = &list->endpoints[i];

        if (!opcua_session_can_use(endpoint, is_secure, has_user))
            continue;
        if (is_secure && !is_pinned(server, endpoint->serverCertificate))
            unknown = endpoint;
        else if (best == NULL || endpoint->securityLevel > best->securityLevel)
            best = endpoint;
    }
    if (best != NULL)
        return use_endpoint(session, *best);
    session->is_untrusted = unknown != NULL;
    if (unknown != NULL)
        return err_set(
            ERR_DENIED,
            "the server's certificate has the SHA-256 %s; if the server "
            "itself shows the same, put it into server_sha256",
            opcua_identity_fingerprint(opcua_session_slice(unknown->serverCertificate)).text);
    return err_set(ERR_DENIED,
                   "the server has no endpoint %s that accepts %s; millrace-gateway "
                   "browse URL lists what it has",
                   is_secure ? "with SignAndEncrypt and SHA-256" : "without security",
                   has_user ? "a password" : "a client without user and password_file");
}

/* ---- Sessions ------------------------------------------------------------------------------ */

/* The policy of the channel, or NULL if it has no security. */
static UA_SecurityPolicy *find_policy(const UA_ClientConfig *config)
{
    for (size_t i = 0; i < config->securityPoliciesSize; i++) {
        UA_SecurityPolicy *policy = &config->securityPolicies[i];

        if (is_strong(policy->policyUri) &&
            UA_String_equal(&policy->policyUri, &config->endpoint.securityPolicyUri))
            return policy;
    }
    return NULL;
}

/* The server has to sign our certificate and nonce with the key of the pinned certificate. */
static bool is_signed(const UA_SecurityPolicy *policy, const UA_ByteString *pinned,
                      const UA_CreateSessionRequest *request,
                      const UA_CreateSessionResponse *response)
{
    UA_ByteString leaf = leaf_of(response->serverCertificate);
    struct bytes challenge = {0};
    void *context = NULL;
    bool is_valid = false;

    bytes_put(&challenge, request->clientCertificate.data, request->clientCertificate.length);
    bytes_put(&challenge, request->clientNonce.data, request->clientNonce.length);
    if (!challenge.failed && UA_ByteString_equal(&leaf, pinned) &&
        policy->channelModule.newContext(policy, pinned, &context) == UA_STATUSCODE_GOOD) {
        is_valid = policy->asymmetricModule.cryptoModule.signatureAlgorithm.verify(
                       context, &(UA_ByteString){challenge.size, challenge.data},
                       &response->serverSignature.signature) == UA_STATUSCODE_GOOD;
        policy->channelModule.deleteContext(context);
    }
    bytes_fini(&challenge);
    return is_valid;
}

/* Activate a session on the open channel, and keep what the next activation needs. */
static bool activate(struct opcua_session *session, UA_NodeId token, UA_ByteString nonce)
{
    if (!await_ready(session, UA_Client_activateSessionAsync(session->client, token, nonce), true))
        return false;
    forget_token(session);
    /* Without memory for them, the next activation fails, and a new session begins. */
    (void)UA_Client_getSessionAuthenticationToken(session->client, &session->token,
                                                  &session->nonce);
    return true;
}

/* The library needs the server's own certificate for the channel, but then compares the whole chain
 * in the response to CreateSession with it. So it only gets to activate the session. */
static bool create_session(struct opcua_session *session)
{
    UA_ClientConfig *config = UA_Client_getConfig(session->client);
    const UA_SecurityPolicy *policy = find_policy(config);
    UA_Byte nonce[NONCE_SIZE];
    UA_CreateSessionRequest request = {.clientDescription = config->clientDescription,
                                       .endpointUrl = config->endpoint.endpointUrl,
                                       .sessionName = borrow("millrace-gateway"),
                                       .requestedSessionTimeout = OPCUA_SESSION_TIMEOUT_S * 1000,
                                       .maxResponseMessageSize = OPCUA_MESSAGE_MAX};
    UA_CreateSessionResponse response;
    bool is_active;

    if (policy != NULL) {
        request.clientCertificate = policy->localCertificate;
        request.clientNonce = (UA_ByteString){sizeof nonce, nonce};
        session->status =
            policy->symmetricModule.generateNonce(policy->policyContext, &request.clientNonce);
    }
    if (session->status != UA_STATUSCODE_GOOD ||
        OPCUA_CALL(session, CREATESESSION, &request, &response) != ERR_OK)
        return false;
    is_active = policy == NULL ||
                        is_signed(policy, &config->endpoint.serverCertificate, &request, &response)
                    ? activate(session, response.authenticationToken, response.serverNonce)
                    : await_ready(session, UA_STATUSCODE_BADAPPLICATIONSIGNATUREINVALID, true);
    UA_CreateSessionResponse_clear(&response);
    return is_active;
}

/* A server need not state its limits, so opcua_session_shrink() also finds them by trial. */
static void read_limits(struct opcua_session *session)
{
    const UA_NodeId ids[] = {
        UA_NODEID_NUMERIC(0, UA_NS0ID_SERVER_SERVERCAPABILITIES_OPERATIONLIMITS_MAXNODESPERREAD),
        UA_NODEID_NUMERIC(0, UA_NS0ID_SERVER_SERVERCAPABILITIES_OPERATIONLIMITS_MAXNODESPERBROWSE),
        UA_NODEID_NUMERIC(
            0, UA_NS0ID_SERVER_SERVERCAPABILITIES_OPERATIONLIMITS_MAXMONITOREDITEMSPERCALL)};
    UA_ReadResponse response;

    session->batch = OPCUA_BATCH_MAX;
    if (opcua_session_read(session, ids, sizeof ids / sizeof *ids, UA_ATTRIBUTEID_VALUE,
                           &response) != ERR_OK)
        return;
    for (size_t i = 0; i < response.resultsSize; i++) {
        const UA_Variant *value = &response.results[i].value;
        uint32_t limit = UA_Variant_hasScalarType(value, OPCUA_TYPE(UINT32))
                             ? *(const uint32_t *)value->data
                             : 0;

        if (limit > 0 && limit < session->batch)
            session->batch = limit;
    }
    UA_ReadResponse_clear(&response);
}

static enum err open_session(struct opcua_session *session)
{
    UA_GetEndpointsResponse endpoints;
    enum err err = opcua_session_endpoints(session, &endpoints);

    if (err != ERR_OK)
        return err;
    err = choose_endpoint(session, &endpoints);
    UA_GetEndpointsResponse_clear(&endpoints);
    if (err == ERR_OK && !(open_channel(session) && create_session(session)))
        err = explain_refusal(session);
    if (err == ERR_OK)
        read_limits(session);
    else
        delete_client(session);
    return err;
}

/* Returns ERR_END if the server still has the session, but only another can continue it. */
static enum err resume(struct opcua_session *session)
{
    bool has_channel;

    /* There is no channel, so this only makes the library forget the session. */
    (void)UA_Client_disconnect(session->client);
    has_channel = open_channel(session);
    if (has_channel && activate(session, session->token, session->nonce))
        return ERR_OK;
    if (classify(session->status) == ERR_UNAVAILABLE) {
        session->is_nonce_in_doubt |= has_channel;
        return unreachable(session);
    }
    /* After a restart of the server, the IDs of our subscriptions may be another client's. */
    if (has_channel && session->is_nonce_in_doubt && classify(session->status) != ERR_NOT_FOUND)
        return ERR_END;
    return err_set(ERR_NOT_FOUND,
                   "the server has ended the session (%s); if that recurs, see its log",
                   UA_StatusCode_name(session->status));
}

enum err opcua_session_connect(struct opcua_session *session)
{
    enum err err;

    session->is_untrusted = false;
    if (session->client != NULL) {
        err = resume(session);
        if (err != ERR_END)
            return err;
        delete_client(session);
        session->is_replaced = true;
    }
    err = open_session(session);
    /* A server that hangs up looks like a link that fails. It has refused us only if it then lists
     * its endpoints, and hangs up again. */
    if (err != ERR_OK && err != ERR_UNAVAILABLE && classify(session->status) == ERR_UNAVAILABLE)
        err = open_session(session);
    return err;
}
