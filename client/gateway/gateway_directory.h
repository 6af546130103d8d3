/*
 * gateway_directory.h - keeps a gateway that has joined informed of its site's members and CA.
 *
 * A thread polls the site, and saves each change (client/lib/known_site.h). All other clients of
 * the gateway follow that file.
 *
 * FAILURES  A change that cannot be saved is a problem of the site: a warning for the members, and
 *           a failure for the CA, since the gateway then still trusts the old one.
 * Thread    See gateway_source.h.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_DIRECTORY_H
#define CLIENT_GATEWAY_GATEWAY_DIRECTORY_H

#include "client/gateway/gateway_source.h"

extern const struct gateway_source_ops gateway_directory_ops;

#endif
