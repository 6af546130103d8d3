/*
 * tls_keys.h - one certificate with its key, whom it trusts, and whom not: read from files, checked
 * as a whole, and never changed afterwards.
 *
 *     cert, key   our certificate, then those between it and the CA, if there are any; PEM
 *     ca          the CAs that we trust, as many as there are: two while one takes over; PEM
 *     deny        one refused certificate a line: its serial number in hex, or its SPIFFE ID to
 *                 refuse all that were issued for it. '#' begins a comment.
 *
 * CHECKS    The key fits the certificate, and a CA of ours vouches for it: otherwise nobody else
 *           would believe it. Its dates are left to them, since a machine has to start while its
 *           clock is wrong after a power cut.
 * WHO       A certificate is believed if a CA of `ca` vouches for it, it is not denied, and
 *           its dates are acceptable (tls_time.h). A program with a certificate talks only to its
 *           own site. See also identity.h.
 * HOST      Keys with a `host` are for connections to that server only, such as an MQTT broker. Its
 *           certificate must have that name or address, and neither side needs a SPIFFE ID. Our
 *           certificate may come from any CA. TLS 1.2 is accepted.
 * MANAGED   The keys of a managed node are made in memory. They take any certificate from a peer,
 *           which proves only that it has that key: the caller must compare it with the site map.
 *           Clients' certificates count only if they come from `client_cas`.
 * STRENGTH  112 bits at least: RSA of 2048, curves of 224, no SHA-1.
 * Thread    Any. Counted: the last owner frees it.
 */
#ifndef CLIENT_COMMON_NET_TLS_KEYS_H
#define CLIENT_COMMON_NET_TLS_KEYS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/common/net/identity.h"
#include "client/common/net/tls_time.h"

enum {
    TLS_DENY_BYTES_MAX = 1024 * 1024, /* Limit for the file of denied certificates. */
    TLS_CHAIN_BYTES_MAX = 16 * 1024,  /* Limit for all certificates that the other side sends. */
    TLS_DEPTH_MAX = 3,                /* Limit for the CAs between a certificate and `ca`. */
    /* A client of a managed site accepts more of both (ca_chain.h). */
};

struct ssl_st;     /* OpenSSL's SSL. */
struct ssl_ctx_st; /* OpenSSL's SSL_CTX. */

/** Who is at the other end, and which versions of TLS are spoken with it. */
enum tls_side {
    TLS_TO_NODE,     /* We connected to a node, with 1.3, or to the keys' `host`. */
    TLS_FROM_NODE,   /* A node connected to us, and shows its certificate. 1.3. */
    TLS_FROM_CLIENT, /* A client connected to us. It may have a certificate. 1.3. */
    TLS_FROM_WEB,    /* The same over MQTT, where small devices use 1.2. */
    TLS_FROM_HTTP,   /* Likewise, but with the dated certificate, if there is one. */
};

static inline bool tls_keys_is_with_node(enum tls_side side)
{
    return side == TLS_TO_NODE || side == TLS_FROM_NODE;
}

struct tls_files {
    const char *cert; /* NULL: a client that has none. */
    const char *key;
    const char *ca;   /* NULL, only with `host`: the CAs of the system. */
    const char *deny; /* NULL: none is denied. */
    const char *host; /* NULL: the other side belongs to a site. */
};

struct tls_keys {
    atomic_uint owners;
    struct ssl_ctx_st *context;
    struct identity own;      /* "" as its URI: there is no certificate. */
    int64_t expires_s;        /* When our certificate ends, in seconds since 1970. */
    struct tls_period period; /* Of our certificate and the CAs above it. */
    char serial[48];          /* Of our certificate, in hex. */
    char *denied; /* Owned: serial numbers and SPIFFE IDs, each with a '\n' before and after it. */
    char *host;   /* Owned; NULL: the keys are for a site. */
    bool host_is_address;
    struct identity expected; /* Unless its URI is "": the other side must be of the same site. */
    bool is_managed;
    bool serves_clients;         /* Managed keys only: the site's CA has signed them. */
    bool has_client_cas;         /* Managed keys only. */
    struct x509_st *dated;       /* Owned; may be NULL. */
    struct stack_st_X509 *older; /* Owned; may be NULL. Presented on request (ca_chain.h). */
    struct tls_tickets *tickets; /* Owned. */
    struct tls_choice *choice;   /* Owned; may be NULL. Managed keys only. */
};

/** What a managed node's keys are made from. The slices are borrowed. */
struct tls_managed {
    struct slice key;   /* As key_pair_make() gives it. */
    struct slice chain; /* As site_ca_issue() gives it. */
    /* PEM, or empty: another certificate for the key, and the CAs of clients. */
    struct slice dated, client_cas;
    /* May be NULL. tls_keys_make() takes it over, also after an error. */
    struct tls_choice *choice;
};

/** Read and check the files. ERR_INVALID and ERR_IO name the file. */
MUST_CHECK enum err tls_keys_load(const struct tls_files *files, struct tls_keys **ret_keys);

/** Make the keys of a client that trusts the CAs in the PEM text `ca`, and only for the nodes of
 * one site, "spiffe://DOMAIN/site/SITE". ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err tls_keys_trust(const char *ca, const char *site, struct tls_keys **ret_keys);

/** Make the keys of a managed node. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err tls_keys_make(const struct tls_managed *managed, struct tls_keys **ret_keys);
/** Check that PEM text has certificates, and none of a managed site's CA, with whose key any node
 * could issue itself an admin's certificate. ERR_INVALID. */
MUST_CHECK enum err tls_keys_check_client_cas(struct slice pem);

struct tls_keys *tls_keys_ref(struct tls_keys *keys);
void tls_keys_unref(struct tls_keys *keys); /* NULL is allowed. */

/** Begin a session. It checks the other side's certificate with these keys. ERR_NO_MEMORY. */
MUST_CHECK enum err tls_keys_session(struct tls_keys *keys, enum tls_side side,
                                     struct ssl_st **ret_session);

/** The last check of a handshake, once OpenSSL has completed it. ERR_IO: the session must not be
 * used, because the peer's certificate is outside its validity period. */
MUST_CHECK enum err tls_keys_admit(const struct tls_keys *keys, const struct ssl_st *session);

/** Check the other side of a running session once more, now with these keys. ERR_INVALID: it would
 * not be let in today. */
MUST_CHECK enum err tls_keys_check(const struct tls_keys *keys, const struct ssl_st *session);
/** The cheap part of tls_keys_check(). `node`: the other side's id, or 0 for a client. ERR_INVALID:
 * its certificate has expired. */
MUST_CHECK enum err tls_keys_check_end(const struct tls_keys *keys, const struct ssl_st *session,
                                       uint64_t node);

/** When the other side's certificate expires, in seconds since 1970; INT64_MAX: it has none. */
int64_t tls_keys_peer_ends_s(const struct ssl_st *session);

/** Who the other side is. Its URI is "" if it has no certificate. */
void tls_keys_peer(const struct ssl_st *session, struct identity *ret_identity);

/** Make what OpenSSL says about the last failure of a session this thread's error. ERR_IO. */
enum err tls_keys_explain(const struct tls_keys *keys, const struct ssl_st *session,
                          const char *what);

#endif
