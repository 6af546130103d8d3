/*
 * gateway_coap_port.h - opens the UDP port of CoAP, and gives all its requests to one handler.
 *
 * Thread   The main one, between coap_startup() and coap_cleanup().
 */
#ifndef CLIENT_GATEWAY_GATEWAY_COAP_PORT_H
#define CLIENT_GATEWAY_GATEWAY_COAP_PORT_H

#include <coap3/coap.h>

/* libcoap defines the levels of syslog, two of which have the names of ours. */
#undef LOG_INFO
#undef LOG_DEBUG

#include "client/gateway/gateway_coap_config.h"

/** `ctx` becomes the user data of the handler's resource. The caller frees *ret_context unless it
 * is NULL, also after an error. ERR_IO, ERR_UNAVAILABLE, ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_coap_port_open(const struct gateway_coap_config *config,
                                           coap_method_handler_t handle, void *ctx,
                                           coap_context_t **ret_context);

/** The address of a session's other side. */
struct in6_addr gateway_coap_port_peer(const coap_session_t *session);
/** Add an option whose value is a number. */
void gateway_coap_port_add_number(coap_pdu_t *pdu, coap_option_num_t option, unsigned value);

#endif
