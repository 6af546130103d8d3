#include "client/common/net/token.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define HEX    "0123456789abcdefABCDEF"
#define BASE58 "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

enum { PREFIX_SIZE = 4, HEX_COUNT = 16, DISTINCT_MIN = 8 };

/* Fill `text` with characters of `alphabet`, all of which are equally likely. */
static enum err fill(char *text, size_t size, const char *alphabet)
{
    size_t count = strlen(alphabet);

    for (size_t at = 0; at < size;) {
        uint8_t bytes[TOKEN_SIZE];

        if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
            return err_set(ERR_IO, "cannot get random bytes from the system");
        for (size_t i = 0; i < sizeof bytes && at < size; i++)
            if (bytes[i] < 256 - 256 % count)
                text[at++] = alphabet[bytes[i] % count];
    }
    return ERR_OK;
}

enum err token_make(char ret_token[TOKEN_SIZE + 1])
{
    char *secret = ret_token + PREFIX_SIZE;
    enum err err = fill(secret, HEX_COUNT, HEX);

    memcpy(ret_token, TOKEN_PREFIX, PREFIX_SIZE);
    ret_token[TOKEN_SIZE] = '\0';
    return err == ERR_OK ? fill(secret + HEX_COUNT, TOKEN_SIZE - PREFIX_SIZE - HEX_COUNT, BASE58)
                         : err;
}

static bool has_form(const char *token, size_t size)
{
    bool has = (size == TOKEN_SIZE || size == TOKEN_OLD_SIZE) &&
               memcmp(token, TOKEN_PREFIX, PREFIX_SIZE) == 0;

    for (size_t at = PREFIX_SIZE; has && at < size; at++)
        has = token[at] != '\0' &&
              strchr(size == TOKEN_SIZE && at >= TOKEN_HEAD_SIZE ? BASE58 : HEX, token[at]) != NULL;
    return has;
}

/* It has few distinct characters, or three quarters of them repeat or count on from the previous
 * one. About one random token in 10^12 does. */
static bool is_weak(const unsigned char *secret, size_t size)
{
    size_t distinct = 1, steps = 0;

    for (size_t at = 1; at < size; at++) {
        distinct += memchr(secret, secret[at], at) == NULL;
        steps += abs(secret[at] - secret[at - 1]) <= 1;
    }
    return distinct < DISTINCT_MIN || 4 * steps >= 3 * size;
}

enum err token_check(const char *token, size_t size)
{
    if (!has_form(token, size))
        return err_set(ERR_INVALID,
                       "the token was cut or changed: expected " TOKEN_PREFIX
                       " and %d characters, as millrace has printed them",
                       TOKEN_SIZE - PREFIX_SIZE);
    if (is_weak((const unsigned char *)token + PREFIX_SIZE, size - PREFIX_SIZE))
        return err_set(ERR_INVALID, "the token is not random; leave it empty to get a new one");
    return ERR_OK;
}

static EVP_MD *sha256;

/* With EVP_sha256(), OpenSSL would look the algorithm up for each request. */
static void fetch_sha256(void)
{
    sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
}

enum err token_hash(const char *token, size_t size, uint8_t ret_hash[TOKEN_HASH_SIZE])
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, fetch_sha256);
    if (EVP_Digest(token, size, ret_hash, NULL, sha256 != NULL ? sha256 : EVP_sha256(), NULL) != 1)
        return err_set(ERR_NO_MEMORY, "the hash of a token");
    return ERR_OK;
}
