/*
 * uplink_document.h - a stored uplink: the document uplinks/NAME, which all gateways of a site run.
 *
 *     database: plant                        with the other keys of uplink_keys.h
 *     to: hq.example.com:7400
 *     center: spiffe://millrace/site/hq      only a node of this site gets the token
 *     token: {secret: uplink-hq}
 *     invitation: 5f0c11d2                   optional; see uplink_identity.h
 *     ca: |
 *       -----BEGIN CERTIFICATE-----
 *
 * INVARIANTS  A document names no file and no socket, since it applies on every gateway's machine.
 *             Its secret's name begins with "uplink-", so gateways can get no other secret.
 * Memory      The YAML document owns the results.
 * Thread      That of the YAML document.
 */
#ifndef CLIENT_COMMON_UPLINK_UPLINK_DOCUMENT_H
#define CLIENT_COMMON_UPLINK_UPLINK_DOCUMENT_H

#include "client/common/protocol/documents.h"
#include "client/common/uplink/uplink_keys.h"

#define UPLINK_DOCUMENT_PREFIX "uplinks/"
#define UPLINK_DOCUMENT_SECRET "uplink-"

/* Gateways read the documents this often. */
enum { UPLINK_DOCUMENT_POLL_MS = 1000 };

struct uplink_document {
    struct yaml_value root;
    const char *name; /* Without the prefix. */
    struct uplink_keys keys;
    const char *to; /* "HOST[:PORT],..." */
    const char *center, *ca;
    const char *invitation;             /* Empty if absent. */
    char secret[DOCUMENT_NAME_MAX + 1]; /* The whole name of the token's document. */
};

/** Parse the document `name`, which begins with the prefix. `yaml` must have no error yet, and is
 * of no further use after one. ERR_INVALID names the place; ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_document_parse(struct yaml_config *yaml, const char *name,
                                          struct slice body, struct uplink_document *ret_uplink);

/** Parse a document, and also check its certificate. The same errors. */
MUST_CHECK enum err uplink_document_check(const char *name, struct slice body);

/** The document in `all` that has the token of this uplink. NULL: there is none, or the uplink
 * cannot be parsed. */
const struct document *uplink_document_secret(const struct documents *all,
                                              const struct document *uplink);

#endif
