#include "client/common/net/site_key.h"

#include <limits.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include "storage/base/check.h"

enum {
    FORMAT = 1,
    CIPHER_KEY_SIZE = 32,
    ID_SIZE = 8,
    NONCE_SIZE = 12,
    TAG_SIZE = 16,
    ID_AT = 1,
    NONCE_AT = ID_AT + ID_SIZE,
    HEADER_SIZE = NONCE_AT + NONCE_SIZE,
};

static_assert(HEADER_SIZE + TAG_SIZE == SITE_KEY_OVERHEAD, "the header describes the format");

struct derived {
    uint8_t cipher_key[CIPHER_KEY_SIZE];
    uint8_t id[ID_SIZE];
};

enum err site_key_make(struct site_key *ret_key)
{
    if (RAND_priv_bytes(ret_key->bytes, sizeof ret_key->bytes) != 1)
        return err_set(ERR_IO, "the system gives no random bytes for a key");
    return ERR_OK;
}

static bool derive(const struct site_key *key, struct derived *ret_derived)
{
    static const uint8_t purpose[] = "millrace secrets 1";
    EVP_PKEY_CTX *hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    size_t size = sizeof *ret_derived;
    bool done = hkdf != NULL && EVP_PKEY_derive_init(hkdf) == 1 &&
                EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
                EVP_PKEY_CTX_set1_hkdf_key(hkdf, key->bytes, sizeof key->bytes) == 1 &&
                EVP_PKEY_CTX_add1_hkdf_info(hkdf, purpose, sizeof purpose - 1) == 1 &&
                EVP_PKEY_derive(hkdf, (uint8_t *)ret_derived, &size) == 1;

    EVP_PKEY_CTX_free(hkdf);
    return done;
}

/* Run the cipher over `in`, in either direction. Decrypting reads `tag`; encrypting writes it. */
static bool run_cipher(const struct derived *derived, bool encrypts, const uint8_t *header,
                       struct slice name, struct slice in, uint8_t *out, uint8_t tag[TAG_SIZE])
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int size;
    bool done =
        cipher != NULL &&
        EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, derived->cipher_key, header + NONCE_AT,
                          encrypts) == 1 &&
        EVP_CipherUpdate(cipher, NULL, &size, header, HEADER_SIZE) == 1 &&
        EVP_CipherUpdate(cipher, NULL, &size, (const uint8_t *)name.data, (int)name.size) == 1 &&
        EVP_CipherUpdate(cipher, out, &size, (const uint8_t *)in.data, (int)in.size) == 1 &&
        (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, tag) == 1) &&
        EVP_CipherFinal_ex(cipher, out + in.size, &size) == 1 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, tag) == 1);

    EVP_CIPHER_CTX_free(cipher);
    return done;
}

enum err site_key_encrypt(const struct site_key *key, struct slice name, struct slice plain,
                          struct bytes *out)
{
    struct derived derived;
    uint8_t *header;
    bool done;

    if (plain.size > INT_MAX - SITE_KEY_OVERHEAD)
        return err_set(ERR_TOO_LARGE, "a secret of %zu bytes", plain.size);
    header = bytes_add(out, plain.size + SITE_KEY_OVERHEAD);
    if (header == NULL)
        return err_set(ERR_NO_MEMORY, "a secret of %zu bytes", plain.size);
    done = derive(key, &derived) && RAND_bytes(header + NONCE_AT, NONCE_SIZE) == 1;
    if (done) {
        header[0] = FORMAT;
        memcpy(header + ID_AT, derived.id, ID_SIZE);
        done = run_cipher(&derived, true, header, name, plain, header + HEADER_SIZE,
                          header + HEADER_SIZE + plain.size);
    }
    OPENSSL_cleanse(&derived, sizeof derived);
    return done ? ERR_OK : err_set(ERR_IO, "cannot encrypt %.*s", (int)name.size, name.data);
}

static enum err decrypt(const struct derived *derived, struct slice name, struct slice encrypted,
                        struct bytes *plain)
{
    const uint8_t *header = (const uint8_t *)encrypted.data;
    struct slice text = {encrypted.data + HEADER_SIZE, encrypted.size - SITE_KEY_OVERHEAD};
    uint8_t tag[TAG_SIZE];

    if (memcmp(header + ID_AT, derived->id, ID_SIZE) != 0)
        return err_set(ERR_DENIED, "%.*s was encrypted with another site.key", (int)name.size,
                       name.data);
    if (bytes_add(plain, text.size + 1) == NULL)
        return err_set(ERR_NO_MEMORY, "a secret of %zu bytes", text.size);
    memcpy(tag, text.data + text.size, TAG_SIZE);
    if (!run_cipher(derived, false, header, name, text, plain->data, tag))
        return err_set(ERR_CORRUPT, "%.*s is corrupt", (int)name.size, name.data);
    plain->data[--plain->size] = '\0';
    return ERR_OK;
}

enum err site_key_decrypt(const struct site_key *key, struct slice name, struct slice encrypted,
                          struct bytes *ret_plain)
{
    struct derived derived;
    enum err err;

    CHECK(ret_plain->size == 0);
    if (encrypted.size < SITE_KEY_OVERHEAD || encrypted.size > INT_MAX ||
        encrypted.data[0] != FORMAT)
        return err_set(ERR_CORRUPT, "%.*s is not an encrypted secret", (int)name.size, name.data);
    err = derive(key, &derived) ? decrypt(&derived, name, encrypted, ret_plain)
                                : err_set(ERR_NO_MEMORY, "the key of the site's secrets");
    OPENSSL_cleanse(&derived, sizeof derived);
    if (err != ERR_OK)
        bytes_wipe(ret_plain);
    return err;
}
