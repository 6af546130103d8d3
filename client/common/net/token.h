/*
 * token.h - the secret by which a client without a certificate is known.
 *
 *    | "mrt_" | 16 hex digits of either case: 71.3 bits | 10 characters of base 58: 58.5 bits |
 *
 * Some firmware keeps only 30 characters of a password. Clients of all releases recognize a token
 * by the prefix and 16 hex digits, and then keep it out of their error messages (url.c).
 *
 * Nodes store and send only the SHA-256 of the text, and never parse it. So all releases accept
 * both this form and that of 0.6.0 and earlier, which has 64 hex digits.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_TOKEN_H
#define CLIENT_COMMON_NET_TOKEN_H

#include <stddef.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

#define TOKEN_PREFIX "mrt_"

enum {
    TOKEN_SIZE = 30,
    TOKEN_OLD_SIZE = 68,
    TOKEN_HEAD_SIZE = 20, /* The prefix and 16 digits. No two random tokens share them. */
    TOKEN_HASH_SIZE = 32,
};

/** Make a token, with a NUL after it. ERR_IO: the system gives no random bytes. */
MUST_CHECK enum err token_make(char ret_token[TOKEN_SIZE + 1]);

/** Check a token that was made earlier: it has either form, and does not look typed by a person.
 * ERR_INVALID, whose text does not quote it. */
MUST_CHECK enum err token_check(const char *token, size_t size);

/** The SHA-256 of any text that was given as a token. ERR_NO_MEMORY. */
MUST_CHECK enum err token_hash(const char *token, size_t size, uint8_t ret_hash[TOKEN_HASH_SIZE]);

#endif
