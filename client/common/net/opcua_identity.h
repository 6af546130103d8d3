/*
 * opcua_identity.h - the certificate with which the gateway presents itself to OPC UA servers.
 *
 * An operator has to trust the certificate on every server, so it is never created or replaced
 * implicitly. It names no host, so that all gateways of a site can share it.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_OPCUA_IDENTITY_H
#define CLIENT_COMMON_NET_OPCUA_IDENTITY_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { OPCUA_IDENTITY_DER_MAX = 4096, OPCUA_IDENTITY_URI_MAX = 256, OPCUA_SHA256_DIGITS = 64 };

/** A SHA-256 hash, in lowercase hexadecimal. */
struct opcua_fingerprint {
    char text[OPCUA_SHA256_DIGITS + 1];
};

struct opcua_identity {
    const char *cert_path, *key_path; /* Borrowed. The other members are zero until it is loaded. */
    size_t cert_size, key_size;
    uint8_t cert[OPCUA_IDENTITY_DER_MAX], key[OPCUA_IDENTITY_DER_MAX];
    char uri[OPCUA_IDENTITY_URI_MAX]; /* The application's URI, from the certificate. */
    struct opcua_fingerprint fingerprint;
};

/** Write both files, unless both exist. ERR_INVALID: only one exists; ERR_IO. */
MUST_CHECK enum err opcua_identity_create(const struct opcua_identity *identity, bool *ret_is_new);
/** Read both files, in DER or PEM, and check that they belong together. ERR_INVALID, ERR_IO. */
MUST_CHECK enum err opcua_identity_load(struct opcua_identity *identity);

/** The fingerprint of the first certificate of a chain in DER. It is empty if there is none. */
struct opcua_fingerprint opcua_identity_fingerprint(struct slice chain);

#endif
