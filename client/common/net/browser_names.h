/*
 * browser_names.h - tls.browser_names: the only names for which browsers trust a managed site.
 *
 *     10.0.0.0/24, 192.0.2.7, plant-7.example.com, edge-1
 *
 * They become the name constraints (RFC 5280, 4.2.1.10) of the CA that browsers get. A DNS name
 * includes its subdomains, unless it has no dot: a host named "dev" must not permit a top-level
 * domain. A form of name that the constraints do not mention is unrestricted, so they always
 * mention IP addresses, DNS names and email addresses.
 *
 * Thread   Any. No name server is consulted.
 */
#ifndef CLIENT_COMMON_NET_BROWSER_NAMES_H
#define CLIENT_COMMON_NET_BROWSER_NAMES_H

#include "client/common/net/networks.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { BROWSER_NAMES_MAX = 32, BROWSER_NAMES_PREFIX_BITS_MIN = 8 };

struct browser_names {
    struct networks networks;
    uint32_t domain_count;
    struct slice domains[BROWSER_NAMES_MAX]; /* Borrowed from the text. */
};

/** Parse entries that are separated by commas or spaces. ERR_INVALID names the wrong one. */
MUST_CHECK enum err browser_names_parse(const char *text, struct browser_names *ret_names);

/** Whether a certificate may have this DNS name or IP address. */
bool browser_names_permit(const struct browser_names *names, struct slice name);

/** Append the constraints in OpenSSL's notation for an extension, and a NUL. */
void browser_names_put_constraints(const struct browser_names *names, struct bytes *out);

#endif
