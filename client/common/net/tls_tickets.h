/*
 * tls_tickets.h - session tickets, with which a client resumes TLS without a full handshake.
 *
 * INVARIANT  A ticket carries no identity. A client that has presented a certificate gets none, so
 *            every certificate is verified on every connection, and so is every token.
 * KEYS       The keys that encrypt tickets are random, stay in memory, and belong to one tls_keys.
 *            So a new certificate, CA or deny list invalidates all tickets. With TLS 1.2, such a
 *            key would decrypt recorded sessions. It therefore issues tickets for one period of
 *            TLS_TICKETS_LIFETIME_S, accepts them for another, and is erased at the next use.
 * Thread     Any.
 */
#ifndef CLIENT_COMMON_NET_TLS_TICKETS_H
#define CLIENT_COMMON_NET_TLS_TICKETS_H

#include "client/common/net/tls_keys.h"

enum { TLS_TICKETS_LIFETIME_S = 12 * 3600 };

/** Prepare a context, whose sessions use no tickets until tls_tickets_allow(). The result must
 * outlive those sessions. NULL: there is no memory. */
struct tls_tickets *tls_tickets_new(struct ssl_ctx_st *context);
void tls_tickets_free(struct tls_tickets *tickets); /* NULL is allowed. */

/** Before its handshake, let a client's session issue tickets, and accept those of `side`. */
void tls_tickets_allow(struct ssl_st *session, enum tls_side side);

/** After any handshake, write a ticket if one is due. False: the session has failed. */
MUST_CHECK bool tls_tickets_issue(struct ssl_st *session);

#endif
