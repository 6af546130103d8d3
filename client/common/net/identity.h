/*
 * identity.h - who a certificate speaks for: one SPIFFE ID, read by the rules of X.509-SVID.
 *
 *     spiffe://DOMAIN/site/SITE/node/N      a node: N is its node.id
 *     spiffe://DOMAIN/site/SITE/client/C    a client
 *
 * RULES    A certificate has exactly one URI among its names, and that is the identity. Its common
 *          name and addresses say nothing. It signs no others: no CA, no such key usage. Its key
 *          may sign, and both sides of TLS are among its extended uses.
 * LIMITS   255 bytes for the domain, 63 for SITE and C: letters, digits, '.', '-' and '_', so that
 *          an identity can stand in a log or a path as it is. N is from 1 to 65535, as node.id.
 * TRUST    None: whether the certificate is to be believed, tls_keys.h decides.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_IDENTITY_H
#define CLIENT_COMMON_NET_IDENTITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "client/common/net/key_pair.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    IDENTITY_DOMAIN_MAX = 255,
    IDENTITY_NAME_MAX = 63, /* For a site and for a client, in bytes. */
    IDENTITY_URI_MAX = 9 + IDENTITY_DOMAIN_MAX + 6 + IDENTITY_NAME_MAX + 8 + IDENTITY_NAME_MAX,
};

struct x509_st; /* OpenSSL's X509. */

struct identity {
    char uri[IDENTITY_URI_MAX + 1];
    uint32_t site_at;                /* Where SITE begins in `uri`. */
    uint32_t site_size;              /* The size of SITE in bytes. */
    uint32_t name_at;                /* Where N or C begins in `uri`. */
    uint64_t node;                   /* N; 0: this is a client. */
    uint8_t key[KEY_PAIR_HASH_SIZE]; /* Of the other side of a session; otherwise zeros. */
};

/** Read an identity. ERR_INVALID says what is wrong with it. */
MUST_CHECK enum err identity_parse(const char *uri, size_t size, struct identity *ret_identity);

/** Get the identity that a certificate speaks for. ERR_INVALID names the rule that it breaks. */
MUST_CHECK enum err identity_of(struct x509_st *certificate, struct identity *ret_identity);

/** Whether both are of the same site of the same domain. */
bool identity_same_site(const struct identity *a, const struct identity *b);

/** SITE, borrowed from the identity. */
struct slice identity_site(const struct identity *identity);

#endif
