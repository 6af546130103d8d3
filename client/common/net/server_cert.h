/*
 * server_cert.h - a certificate of the operator's own, which a managed site serves beside its own.
 *
 * It is one PEM text with the certificate, the CAs above it in order, and the key, at any place.
 * The root may be left out, so whether clients trust the chain cannot be checked here.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_SERVER_CERT_H
#define CLIENT_COMMON_NET_SERVER_CERT_H

#include "client/common/net/tls_time.h"
#include "storage/base/bytes.h"

enum { SERVER_CERT_MAX = 8 /* In one site. */ };

struct server_cert;
struct ssl_st; /* OpenSSL's SSL. */

/** Parse untrusted text, and check all but the dates: that the key fits and is strong enough, that
 * each CA has signed the certificate before it, and that it is for servers and has a DNS name.
 * ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err server_cert_new(struct slice pem, struct server_cert **ret_cert);
void server_cert_free(struct server_cert *cert); /* NULL is allowed. */

/** The period in which the whole chain is valid. */
struct tls_period server_cert_period(const struct server_cert *cert);
/** Whether it has this DNS name itself, or, if `by_wildcard`, also a wildcard for it. */
bool server_cert_has_name(const struct server_cert *cert, struct slice name, bool by_wildcard);
/** Make it the only certificate of a session. False: there is no memory. */
MUST_CHECK bool server_cert_use(const struct server_cert *cert, struct ssl_st *session);

#endif
