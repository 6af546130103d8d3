/*
 * gateway_stored.h - runs the uplinks of gateway.yaml, and those that the site stores.
 *
 * In a gateway that has joined, a thread polls the site. When an uplink or a token has changed, it
 * stops the stored uplinks, and starts the new set. They continue from their saved positions, as
 * all uplinks do after a reload.
 *
 * FAILURES  While the site does not respond, the last set keeps running. A document that cannot be
 *           used is a problem, but does not keep the others from running.
 * CENTERS   The same poll brings what the site has saved of each center's members and CA, and saves
 *           what this gateway has learned (client/uplink/target/center_directory.h).
 * NAMES     An uplink of the file takes precedence over a stored one of the same name, and reports
 *           the clash as its error.
 * Thread    See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_STORED_H
#define CLIENT_GATEWAY_GATEWAY_STORED_H

#include "client/gateway/gateway_source.h"

extern const struct gateway_source_ops gateway_stored_ops;

#endif
