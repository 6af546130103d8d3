/*
 * audit_origin.h - finds out who is at the other end of a connection, for the audit trail.
 *
 * Thread   The connection's.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_ORIGIN_H
#define NODE_SITE_AUDIT_AUDIT_ORIGIN_H

#include <netinet/in.h>
#include <sys/types.h>

#include "node/site/audit/audit_entry.h"

struct conn;

/** What the kernel knows of the other end. It is cheap to get, and outlives the connection. */
struct audit_peer {
    const char *port; /* Static. */
    bool is_local;    /* It uses the admin socket. */
    uid_t user;       /* If it is local; -1: unknown. */
    struct in6_addr address;
};

struct audit_peer audit_origin_peer(const struct conn *conn, const char *port);

/** `client` may be empty. At the admin socket it is ignored, and /etc/passwd is read instead. */
struct audit_origin audit_origin_of(const struct audit_peer *peer, const char *client);

#endif
