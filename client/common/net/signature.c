/* Only the deprecated ECDSA_sign_ex() takes a nonce. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include "client/common/net/signature.h"

#include <string.h>

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

enum {
    SIZE = 32,    /* Of a hash, a private key and a nonce. */
    DER_MAX = 72, /* Of a signature. */
    /* A candidate is rejected with a probability of 2^-32. */
    CANDIDATES_MAX = 8,
};

/* ---- The nonce: RFC 6979, section 3.2 ------------------------------------------------------ */

struct generator {
    uint8_t k[SIZE];
    struct { /* The input of HMAC is a prefix of this. */
        uint8_t v[SIZE], separator, key[SIZE], hash[SIZE];
    } input;
};

static bool mac(struct generator *generator, size_t input_size, uint8_t result[SIZE])
{
    uint8_t made[SIZE];
    bool done = HMAC(EVP_sha256(), generator->k, SIZE, (const uint8_t *)&generator->input,
                     input_size, made, NULL) != NULL;

    if (done)
        memcpy(result, made, SIZE);
    OPENSSL_cleanse(made, sizeof made);
    return done;
}

/* K = HMAC_K(V || separator [|| key || hash]), and then V = HMAC_K(V). */
static bool update(struct generator *generator, uint8_t separator, bool with_seed)
{
    generator->input.separator = separator;
    return mac(generator, with_seed ? 3 * SIZE + 1 : SIZE + 1, generator->k) &&
           mac(generator, SIZE, generator->input.v);
}

static bool derive_nonce(const EC_KEY *key, const uint8_t hash[SIZE], BN_CTX *context,
                         BIGNUM *nonce)
{
    const BIGNUM *order = EC_GROUP_get0_order(EC_KEY_get0_group(key));
    struct generator generator = {0};
    bool is_found = false, done;

    memset(generator.input.v, 1, SIZE);
    done = BN_bin2bn(hash, SIZE, nonce) != NULL && BN_nnmod(nonce, nonce, order, context) == 1 &&
           BN_bn2binpad(nonce, generator.input.hash, SIZE) == SIZE &&
           BN_bn2binpad(EC_KEY_get0_private_key(key), generator.input.key, SIZE) == SIZE &&
           update(&generator, 0, true) && update(&generator, 1, true);
    BN_set_flags(nonce, BN_FLG_CONSTTIME);
    for (int i = 0; done && !is_found && i < CANDIDATES_MAX; i++) {
        done = (i == 0 || update(&generator, 0, false)) &&
               mac(&generator, SIZE, generator.input.v) &&
               BN_bin2bn(generator.input.v, SIZE, nonce) != NULL;
        is_found = done && !BN_is_zero(nonce) && BN_cmp(nonce, order) < 0;
    }
    OPENSSL_cleanse(&generator, sizeof generator);
    return is_found;
}

/* ---- Signing ------------------------------------------------------------------------------- */

/* OpenSSL takes the nonce as its inverse and as r, the x coordinate of its point. The inverse is
 * nonce^(order - 2), since that takes constant time. */
static bool prepare(const EC_GROUP *group, const BIGNUM *nonce, BN_CTX *context, BIGNUM *inverse,
                    BIGNUM *r)
{
    const BIGNUM *order = EC_GROUP_get0_order(group);
    BIGNUM *exponent = BN_dup(order);
    EC_POINT *point = EC_POINT_new(group);
    bool done = exponent != NULL && point != NULL && BN_sub_word(exponent, 2) == 1 &&
                BN_mod_exp_mont_consttime(inverse, nonce, exponent, order, context, NULL) == 1 &&
                EC_POINT_mul(group, point, nonce, NULL, NULL, context) == 1 &&
                EC_POINT_get_affine_coordinates(group, point, r, NULL, context) == 1 &&
                BN_nnmod(r, r, order, context) == 1;

    EC_POINT_clear_free(point);
    BN_free(exponent);
    return done;
}

bool signature_put(EVP_PKEY *key, struct slice message, struct bytes *out)
{
    EC_KEY *pair = EVP_PKEY_get1_EC_KEY(key);
    BN_CTX *context = BN_CTX_secure_new();
    BIGNUM *nonce = BN_secure_new(), *inverse = BN_secure_new(), *r = BN_new();
    uint8_t hash[SIZE], der[DER_MAX];
    unsigned size = 0;
    bool done = pair != NULL && context != NULL && nonce != NULL && inverse != NULL && r != NULL &&
                EC_KEY_get0_private_key(pair) != NULL &&
                EC_GROUP_order_bits(EC_KEY_get0_group(pair)) == 8 * SIZE &&
                EVP_Digest(message.data, message.size, hash, NULL, EVP_sha256(), NULL) == 1 &&
                derive_nonce(pair, hash, context, nonce) &&
                prepare(EC_KEY_get0_group(pair), nonce, context, inverse, r) &&
                ECDSA_sign_ex(0, hash, SIZE, der, &size, inverse, r, pair) == 1 &&
                ECDSA_verify(0, hash, SIZE, der, (int)size, pair) == 1;

    if (done)
        bytes_put(out, der, size);
    BN_free(r);
    BN_clear_free(inverse);
    BN_clear_free(nonce);
    BN_CTX_free(context);
    EC_KEY_free(pair);
    return done && !out->failed;
}
