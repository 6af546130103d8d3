#include "client/common/net/key_pair.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>

enum err key_pair_make(struct bytes *ret_der)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    int size = key == NULL ? 0 : i2d_PrivateKey(key, NULL);
    uint8_t *at = size > 0 ? bytes_add(ret_der, (size_t)size) : NULL;
    bool done = at != NULL && i2d_PrivateKey(key, &at) == size;

    EVP_PKEY_free(key);
    ERR_clear_error();
    return done ? ERR_OK : err_set(size > 0 ? ERR_NO_MEMORY : ERR_IO, "cannot make a private key");
}

EVP_PKEY *key_pair_decode(struct slice der)
{
    const uint8_t *at = (const uint8_t *)der.data;
    EVP_PKEY *key = der.size == 0 ? NULL : d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, (long)der.size);

    ERR_clear_error();
    return key;
}

bool key_pair_hash_public(const EVP_PKEY *key, uint8_t ret_hash[KEY_PAIR_HASH_SIZE])
{
    uint8_t *der = NULL;
    int size = key == NULL ? 0 : i2d_PUBKEY(key, &der);
    bool done = size > 0 && EVP_Digest(der, (size_t)size, ret_hash, NULL, EVP_sha256(), NULL) == 1;

    OPENSSL_free(der);
    return done;
}

enum err key_pair_hash(struct slice der, uint8_t ret_hash[KEY_PAIR_HASH_SIZE])
{
    EVP_PKEY *key = key_pair_decode(der);
    bool done = key_pair_hash_public(key, ret_hash);

    EVP_PKEY_free(key);
    return done ? ERR_OK : err_set(ERR_CORRUPT, "the private key is corrupt");
}
