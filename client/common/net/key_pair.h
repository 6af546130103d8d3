/*
 * key_pair.h - the private keys of a managed site's nodes and CA, and their hashes.
 *
 * Keys are on the curve P-256, which all TLS clients support, and are stored as DER. A key's hash
 * is the SHA-256 of its SubjectPublicKeyInfo, so it is the same in every certificate of that key.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_KEY_PAIR_H
#define CLIENT_COMMON_NET_KEY_PAIR_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { KEY_PAIR_HASH_SIZE = 32 };

struct evp_pkey_st; /* OpenSSL's EVP_PKEY. */

/** Make a key in an empty buffer, which needs bytes_wipe(). ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err key_pair_make(struct bytes *ret_der);

/** Hash the public half of a stored key. ERR_CORRUPT. */
MUST_CHECK enum err key_pair_hash(struct slice der, uint8_t ret_hash[KEY_PAIR_HASH_SIZE]);

/** Decode a stored key, which the caller frees. NULL: it is corrupt. */
struct evp_pkey_st *key_pair_decode(struct slice der);

/** As key_pair_hash(), for a decoded key, such as that of a certificate. False: `key` is NULL, or
 * there is no memory. */
MUST_CHECK bool key_pair_hash_public(const struct evp_pkey_st *key,
                                     uint8_t ret_hash[KEY_PAIR_HASH_SIZE]);

#endif
