/*
 * ca_chain.h - lets a client that has missed many rotations of a managed site's CA verify a node.
 *
 * Each CA signs its successor (site_ca.h), so a path leads from any earlier CA to the present one.
 * A node presents only the newest part of it, since small devices and older clients refuse long
 * chains. A client that needs more names its CA in the extension certificate_authorities of TLS
 * 1.3, and the node then presents the path back to that CA.
 *
 * The client trusts nobody whom it did not trust before, and sends nothing until it has verified
 * the whole path.
 *
 * Thread   Any. A chain never changes once it is made.
 */
#ifndef CLIENT_COMMON_NET_CA_CHAIN_H
#define CLIENT_COMMON_NET_CA_CHAIN_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

struct ssl_st;        /* OpenSSL's SSL. */
struct ssl_ctx_st;    /* OpenSSL's SSL_CTX. */
struct stack_st_X509; /* OpenSSL's STACK_OF(X509). */
struct X509_name_st;  /* OpenSSL's X509_NAME. */

/** Have a client name the managed sites' CAs among those that it trusts, and accept long chains if
 * there are any. ERR_NO_MEMORY. */
MUST_CHECK enum err ca_chain_announce(struct ssl_ctx_st *context);

/** Move the cross-certificates that a node presents only on request out of its chain. The caller
 * frees them with pem_chain_free(). NULL: there are none, or there is no memory for them. */
struct stack_st_X509 *ca_chain_split(struct stack_st_X509 *chain);

/** Have a node present as many of those as this client needs. They are borrowed until the handshake
 * has ended, and may be NULL. */
void ca_chain_offer(struct ssl_st *session, struct stack_st_X509 *older);

/** The ID of a CA is a hash of its subject, which includes a part of its pin. It is never 0. */
uint64_t ca_chain_id(const struct X509_name_st *subject);

/** Check that untrusted PEM text has exactly one certificate, that of a managed site's CA, and
 * write it in canonical form, with a NUL. On failure `ret_pem` is undefined. ERR_INVALID. */
MUST_CHECK enum err ca_chain_read_ca(struct slice pem, char *ret_pem, size_t size,
                                     uint64_t *ret_id);

#endif
