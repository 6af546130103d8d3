/*
 * tls_choice.h - the further certificates of a managed node, and which one a client gets.
 *
 * A browser checks every name of a certificate against the constraints of its CA, and not only the
 * one that it has requested. So it cannot use the node's own certificate, which has all the names
 * of the machine, and gets a *narrow* one for the same key. The first line that applies counts:
 *
 *    The client sends                     and gets                                on
 *    a name of a server_cert              that one                                HTTP, MQTT
 *    a name of a narrow certificate       that one                                HTTP
 *    a name of the node's certificate     that one                                HTTP, MQTT
 *    a name under a server_cert's "*."    that one                                HTTP, MQTT
 *    no name, as for an IP address        the narrow one for the local address    HTTP
 *    anything else                        the node's certificate
 *
 * Peers and the native port always get the node's certificate.
 *
 * Owner    The tls_keys that it is given to. From then on it does not change.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_TLS_CHOICE_H
#define CLIENT_COMMON_NET_TLS_CHOICE_H

#include <netinet/in.h>

#include "client/common/net/server_cert.h"

enum { TLS_CHOICE_NARROW_MAX = 64 };

struct tls_choice;
struct x509_st; /* OpenSSL's X509. */

/** NULL: there is no memory. */
struct tls_choice *tls_choice_new(void);
void tls_choice_free(struct tls_choice *choice); /* NULL is allowed. */

/** Take over one of at most SERVER_CERT_MAX certificates. The first that has a name serves it. */
void tls_choice_add_server(struct tls_choice *choice, struct server_cert *cert);
/** Add the first certificate of `pem` as the narrow one for a DNS name or IP address. It must be
 * for the node's key, and from the CA of the node's certificate. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err tls_choice_add_narrow(struct tls_choice *choice, struct slice name,
                                          struct slice pem);

/** Before the handshake of an HTTP client, choose by the local address of its connection, in the
 * form of networks.h. False: there is no memory. */
MUST_CHECK bool tls_choice_by_address(const struct tls_choice *choice, struct ssl_st *session,
                                      const struct in6_addr *local);
/** During the handshake, choose again if the client has sent a name. `own` is the node's
 * certificate. False: there is no memory. */
MUST_CHECK bool tls_choice_by_name(const struct tls_choice *choice, struct ssl_st *session,
                                   bool is_http, struct x509_st *own);

#endif
