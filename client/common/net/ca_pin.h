/*
 * ca_pin.h - recognizes a site by two hashes, for a machine that does not have its CA yet.
 *
 * The *pin* is the SHA-256 of a CA's public key, in DER. That CA may also sign for other sites and
 * for clients, so the second hash names the site, and only a certificate of its nodes is accepted.
 *
 * DATES    They are ignored, since a new machine often has no clock. The invitation expires.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_CA_PIN_H
#define CLIENT_COMMON_NET_CA_PIN_H

#include "client/common/net/tls_keys.h"
#include "client/common/protocol/invitation.h"

struct x509_store_ctx_st; /* OpenSSL's X509_STORE_CTX. */

/** Set the two hashes by which others recognize a node with these keys. The pin is that of the
 * highest CA that the node both presents and trusts. For a managed node it is left to the
 * caller, who has the record of the CA. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err ca_pin_describe(const struct tls_keys *keys, struct invitation_site *ret_site);

/** Write the trusted CA that vouches for an unmanaged node as PEM, with a NUL. ERR_INVALID,
 * ERR_TOO_LARGE, ERR_NO_MEMORY. */
MUST_CHECK enum err ca_pin_write_ca(const struct tls_keys *keys, char *ret_pem, size_t size);

/** In a handshake: verify that the presented chain leads from a node of the site to the pinned key,
 * through CAs only. ERR_DENIED says why not; ERR_NO_MEMORY. */
MUST_CHECK enum err ca_pin_verify(const struct invitation_site *site,
                                  struct x509_store_ctx_st *presented, struct identity *ret_node);

#endif
