#include "client/common/net/token.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <string.h>
#include <sys/random.h>

enum { PREFIX_SIZE = 4, HEX_COUNT = 16 };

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
    static const char base58[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
    char *secret = ret_token + PREFIX_SIZE;
    enum err err = fill(secret, HEX_COUNT, "0123456789abcdefABCDEF");

    memcpy(ret_token, "mrt_", PREFIX_SIZE);
    ret_token[TOKEN_SIZE] = '\0';
    return err == ERR_OK ? fill(secret + HEX_COUNT, TOKEN_SIZE - PREFIX_SIZE - HEX_COUNT, base58)
                         : err;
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
