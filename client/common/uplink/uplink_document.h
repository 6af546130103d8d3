/*
 * uplink_document.h - a stored uplink: the document uplinks/NAME, which all gateways of a site run.
 *
 *     database: plant                        with the other keys of uplink_keys.h
 *     to: hq.example.com:7400
 *     center: spiffe://millrace/site/hq      only a node of this site gets the token
 *     token: {secret: uplink-hq}
 *     proxy: {secret: uplink-hq.proxy}       optional; or its URL, if that has no login
 *     invitation: 5f0c11d2                   optional; see uplink_identity.h
 *     ca: |
 *       -----BEGIN CERTIFICATE-----
 *
 * INVARIANTS  A document names no file and no socket, since it applies on every gateway's machine.
 *             Its secrets' names begin with "uplink-", so gateways can get no other secret.
 * Memory      The YAML document owns the results.
 * Thread      That of the YAML document.
 */
#ifndef CLIENT_COMMON_UPLINK_UPLINK_DOCUMENT_H
#define CLIENT_COMMON_UPLINK_UPLINK_DOCUMENT_H

#include "client/common/protocol/documents.h"
#include "client/common/uplink/uplink_keys.h"

#define UPLINK_DOCUMENT_PREFIX "uplinks/"
#define UPLINK_DOCUMENT_SECRET "uplink-"
#define UPLINK_DOCUMENT_PROXY  ".proxy" /* `join` appends it to the name of the token's secret. */

/* Gateways read the documents this often. */
enum { UPLINK_DOCUMENT_POLL_MS = 1000 };

enum { UPLINK_DOCUMENT_SECRETS = 2 };

struct uplink_document {
    struct yaml_value root;
    const char *name; /* Without the prefix. */
    struct uplink_keys keys;
    const char *to; /* "HOST[:PORT],..." */
    const char *center, *ca;
    const char *invitation;                   /* Empty if absent. */
    char secret[DOCUMENT_NAME_MAX + 1];       /* The whole name of the token's document. */
    const char *proxy;                        /* Its URL; NULL if that is absent or a secret. */
    char proxy_secret[DOCUMENT_NAME_MAX + 1]; /* Like `secret`; empty if there is none. */
};

/** Parse the document `name`, which begins with the prefix. `yaml` must have no error yet, and is
 * of no further use after one. ERR_INVALID names the place; ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_document_parse(struct yaml_config *yaml, const char *name,
                                          struct slice body, struct uplink_document *ret_uplink);

/** Parse a document, and also check its certificate. The same errors. */
MUST_CHECK enum err uplink_document_check(const char *name, struct slice body);

/** Find the documents in `all` that have the token and the proxy of this uplink. NULL: there is
 * none, or the uplink cannot be parsed. */
void uplink_document_secrets(const struct documents *all, const struct document *uplink,
                             const struct document *ret_secrets[UPLINK_DOCUMENT_SECRETS]);

/** Whether an uplink in `all` other than `except` names this secret, or cannot be parsed. */
bool uplink_document_shares(const struct documents *all, const struct document *except,
                            const char *secret);

/** Read the key `proxy` of an uplink as a URL without a login, or NULL if it is absent. `instead`
 * says in an error where a login belongs. */
const char *uplink_document_read_proxy(struct yaml_value value, const char *instead);

#endif
