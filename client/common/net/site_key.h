/*
 * site_key.h - the key that all nodes of a managed site share, and the secrets that it encrypts.
 *
 * The meta group's log and its backups hold secrets, so these are encrypted before they are
 * proposed. The site key itself is in neither.
 *
 *    | u8 format: 1 | 8 bytes: key ID | 12 bytes: random nonce | AES-256-GCM | 16 bytes: tag |
 *
 * The cipher's key and the key ID are derived from the site key with HKDF-SHA256. The ID tells a
 * wrong key from a corrupt secret. The secret's name is authenticated too, so that one secret
 * cannot be passed off as another.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_SITE_KEY_H
#define CLIENT_COMMON_NET_SITE_KEY_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { SITE_KEY_SIZE = 32, SITE_KEY_OVERHEAD = 37 /* The bytes that encryption adds. */ };

struct site_key {
    uint8_t bytes[SITE_KEY_SIZE];
};

/** ERR_IO: the system gives no random bytes. */
MUST_CHECK enum err site_key_make(struct site_key *ret_key);

/** Append the encrypted form of `plain`. ERR_TOO_LARGE, ERR_NO_MEMORY, ERR_IO. */
MUST_CHECK enum err site_key_encrypt(const struct site_key *key, struct slice name,
                                     struct slice plain, struct bytes *out);

/** Decrypt untrusted bytes into an empty buffer, which needs bytes_wipe(). A NUL follows its
 * contents. ERR_DENIED: they were encrypted with another key; ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err site_key_decrypt(const struct site_key *key, struct slice name,
                                     struct slice encrypted, struct bytes *ret_plain);

#endif
