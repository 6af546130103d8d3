/*
 * site_ca.h - the CA of a managed site, and the certificates that nodes sign with it.
 *
 * The CA only identifies nodes to clients. It is stored as a *record*, with an encrypted key:
 *
 *    | u8 format | string: the key | u8 count | count strings: certificates in DER |
 *
 * The first certificate is self-signed. The others are *cross-certificates*, newest first: each
 * rotation has the old CA sign the new one, so a client that trusts an earlier CA still finds a
 * path. A node presents those, or the self-signed one if there are none. Format 1 has at most
 * SITE_CA_CROSS_MAX of them. Format 2 has more, which a node presents on request (ca_chain.h).
 *
 * DATES    Everything is valid from 1970 to 9999, unless a node's certificate is given a period.
 * BYTES    The same inputs give the same certificate, byte for byte, in every run and release,
 *          because a browser ties its exception to those bytes. A unit test pins them.
 * PIN      The hash of the CA's key (key_pair.h).
 * Errors   ERR_NO_MEMORY; ERR_CORRUPT for a malformed record; ERR_DENIED if it was encrypted with
 *          another site key.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_SITE_CA_H
#define CLIENT_COMMON_NET_SITE_CA_H

#include "client/common/net/browser_names.h"
#include "client/common/net/key_pair.h"
#include "client/common/net/site_key.h"

#define SITE_CA_DOCUMENT "site/ca"
#define SITE_CA_DOMAIN   "millrace" /* The trust domain in the SPIFFE IDs of nodes. */

enum {
    SITE_CA_CROSS_MAX = 3,     /* Clients of all releases accept this many (TLS_DEPTH_MAX). */
    SITE_CA_CROSS_KEPT = 32,   /* A record keeps this many. */
    SITE_CA_RECORD_MAX = 8192, /* Bytes of a record of format 1, and of each string in any. */
};

struct x509_st; /* OpenSSL's X509. */

struct site_ca_info {
    uint8_t pin[KEY_PAIR_HASH_SIZE];
    uint32_t cross_count; /* Those that every client gets, at most SITE_CA_CROSS_MAX. */
};

/** The CAs that the present one descends from, newest first, each as by ca_chain_id(). */
struct site_ca_formers {
    uint32_t count;
    uint64_t ids[SITE_CA_CROSS_KEPT];
};

/** Append the record of a new CA. `name` is for people, and may be cut. Unless `previous` is empty,
 * the CA of that record signs the new one. */
MUST_CHECK enum err site_ca_make(const struct site_key *key, const char *name,
                                 struct slice previous, struct bytes *out);

/** As site_ca_make(), but keep up to `cross_max` cross-certificates, at most SITE_CA_CROSS_KEPT. */
MUST_CHECK enum err site_ca_rotate(const struct site_key *key, const char *name,
                                   struct slice previous, uint32_t cross_max, struct bytes *out);

/** Check the form of an untrusted record, and describe it. */
MUST_CHECK enum err site_ca_describe(struct slice record, struct site_ca_info *ret_info);
MUST_CHECK enum err site_ca_list_formers(struct slice record, struct site_ca_formers *ret_formers);
/** Check that the site key decrypts the CA's key. */
MUST_CHECK enum err site_ca_check_key(const struct site_key *key, struct slice record);
/** Append the self-signed certificate as PEM, for clients to trust. */
MUST_CHECK enum err site_ca_put_pem(struct slice record, struct bytes *out);
/** Append another form of that certificate, valid only for TLS servers with these names. */
MUST_CHECK enum err site_ca_put_browser_pem(const struct site_key *key, struct slice record,
                                            const struct browser_names *names, struct bytes *out);

/** Whether a certificate has the subject of any managed site's CA, present or former. */
bool site_ca_is_one(const struct x509_st *certificate);
/** Whether PEM text begins with the CA that the Debian package makes for its first node. */
bool site_ca_is_packaged(struct slice pem);

/* ---- The certificates of nodes ------------------------------------------------------------- */

struct site_ca_request {
    struct slice node_key; /* As key_pair_make() gives it. */
    const char *site;      /* cluster.id */
    uint64_t node;
    const char *names;        /* DNS names and IP addresses, with commas. Others are skipped. */
    int64_t begins_s, ends_s; /* Both 0: it is undated. */
    bool is_narrow;           /* For browsers: an IPv4 address is not also a DNS name. */
};

/** Check that each of these names, with commas between them, can be certified. ERR_INVALID. */
MUST_CHECK enum err site_ca_check_names(const char *names);

/** Append a node's certificate and the chain above it, as PEM. With an empty record, it is
 * self-signed, which is enough for peers. */
MUST_CHECK enum err site_ca_issue(const struct site_key *key, struct slice record,
                                  const struct site_ca_request *request, struct bytes *out);

#endif
