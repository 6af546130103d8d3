#include "client/common/net/ca_pin.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "client/common/net/key_pair.h"
#include "client/common/net/token.h"

enum { SECURITY_LEVEL = 2 }; /* As in tls_keys.c. */

static bool hash_key(const X509 *certificate, uint8_t ret_hash[KEY_PAIR_HASH_SIZE])
{
    return key_pair_hash_public(X509_get0_pubkey(certificate), ret_hash);
}

static enum err hash_site(const struct identity *identity, uint8_t ret_hash[TOKEN_HASH_SIZE])
{
    return token_hash(identity->uri, identity->site_at + identity->site_size, ret_hash);
}

/* The first certificate with this key; NULL: there is none. */
static X509 *find_key(STACK_OF(X509) * certificates, const uint8_t pin[TOKEN_HASH_SIZE])
{
    uint8_t hash[TOKEN_HASH_SIZE];

    for (int i = 0; i < sk_X509_num(certificates); i++) {
        X509 *certificate = sk_X509_value(certificates, i);

        if (hash_key(certificate, hash) && memcmp(hash, pin, sizeof hash) == 0)
            return certificate;
    }
    return NULL;
}

/* Verify a server's certificate. The caller frees the chain, which ends with a certificate of
 * `trusted`. OpenSSL requires each issuer to be a CA. */
static enum err build_chain(X509_STORE *trusted, X509 *leaf, STACK_OF(X509) * others,
                            STACK_OF(X509) * *ret_chain)
{
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    enum err err = ERR_OK;

    if (context == NULL || X509_STORE_CTX_init(context, trusted, leaf, others) != 1 ||
        X509_STORE_CTX_set_default(context, "ssl_server") != 1) {
        X509_STORE_CTX_free(context);
        return err_set(ERR_NO_MEMORY, "a chain of certificates");
    }
    X509_STORE_CTX_set_flags(context, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
    X509_STORE_CTX_set_depth(context, TLS_DEPTH_MAX);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(context), SECURITY_LEVEL);
    if (X509_verify_cert(context) != 1)
        err = err_set(ERR_INVALID, "%s",
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(context)));
    else if (X509_STORE_CTX_get_num_untrusted(context) == 0)
        err = err_set(ERR_INVALID, "no CA has signed it");
    else if ((*ret_chain = X509_STORE_CTX_get1_chain(context)) == NULL)
        err = err_set(ERR_NO_MEMORY, "a chain of certificates");
    X509_STORE_CTX_free(context);
    ERR_clear_error();
    return err;
}

/* ---- The node -------------------------------------------------------------------------------- */

/* `ret_presented` is borrowed. If it is empty, OpenSSL presents the whole chain. */
static enum err own_chain(const struct tls_keys *keys, STACK_OF(X509) * *ret_presented,
                          STACK_OF(X509) * *ret_chain)
{
    enum err err;

    (void)SSL_CTX_get0_chain_certs(keys->context, ret_presented);
    err = build_chain(SSL_CTX_get_cert_store(keys->context),
                      SSL_CTX_get0_certificate(keys->context), *ret_presented, ret_chain);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "the certificate of the meta leader");
}

enum err ca_pin_describe(const struct tls_keys *keys, struct invitation_site *ret_site)
{
    STACK_OF(X509) *presented = NULL, *chain = NULL;
    uint8_t name[TOKEN_HASH_SIZE];
    bool found = false;
    enum err err = hash_site(&keys->own, name);

    if (err == ERR_OK)
        memcpy(ret_site->name_hash, name, sizeof ret_site->name_hash);
    if (err != ERR_OK || keys->is_managed)
        return err;
    err = own_chain(keys, &presented, &chain);
    if (err != ERR_OK)
        return err;
    for (int i = sk_X509_num(chain) - 1; i > 0 && !found; i--)
        found = hash_key(sk_X509_value(chain, i), ret_site->ca_pin) &&
                (sk_X509_num(presented) <= 0 || find_key(presented, ret_site->ca_pin) != NULL);
    sk_X509_pop_free(chain, X509_free);
    return found ? ERR_OK
                 : err_set(ERR_INVALID, "the meta leader does not present its CA; append the CA's "
                                        "certificate to the file tls.cert of each node");
}

enum err ca_pin_write_ca(const struct tls_keys *keys, char *ret_pem, size_t size)
{
    STACK_OF(X509) *presented = NULL, *chain = NULL;
    enum err err = own_chain(keys, &presented, &chain);
    BIO *pem = BIO_new(BIO_s_mem());

    if (err == ERR_OK &&
        (pem == NULL || PEM_write_bio_X509(pem, sk_X509_value(chain, sk_X509_num(chain) - 1)) != 1))
        err = err_set(ERR_NO_MEMORY, "the certificate of the CA");
    if (err == ERR_OK && BIO_ctrl_pending(pem) >= size)
        err = err_set(ERR_TOO_LARGE, "the certificate of the CA exceeds %zu bytes", size);
    if (err == ERR_OK) {
        size_t used = 0;

        (void)BIO_read_ex(pem, ret_pem, size - 1, &used);
        ret_pem[used] = '\0';
    }
    BIO_free(pem);
    sk_X509_pop_free(chain, X509_free);
    return err;
}

/* ---- The joiner ------------------------------------------------------------------------------ */

static enum err check_signed(X509 *ca, X509 *leaf, STACK_OF(X509) * others)
{
    X509_STORE *trusted = X509_STORE_new();
    STACK_OF(X509) *chain = NULL;
    enum err err = trusted != NULL && X509_STORE_add_cert(trusted, ca) == 1
                       ? build_chain(trusted, leaf, others, &chain)
                       : err_set(ERR_NO_MEMORY, "a chain of certificates");

    sk_X509_pop_free(chain, X509_free);
    X509_STORE_free(trusted);
    return err == ERR_INVALID ? err_wrap(ERR_DENIED, "the site's CA does not vouch for it") : err;
}

enum err ca_pin_verify(const struct invitation_site *site, X509_STORE_CTX *presented,
                       struct identity *ret_node)
{
    STACK_OF(X509) *others = X509_STORE_CTX_get0_untrusted(presented);
    X509 *leaf = X509_STORE_CTX_get0_cert(presented), *ca = find_key(others, site->ca_pin);
    uint8_t name[TOKEN_HASH_SIZE];
    enum err err;

    if (ca == NULL)
        return err_set(ERR_DENIED, "it has a different CA than the token: it belongs to another "
                                   "site, or the CA was rotated; get a new invitation");
    err = check_signed(ca, leaf, others);
    if (err == ERR_OK && identity_of(leaf, ret_node) != ERR_OK)
        err = err_wrap(ERR_DENIED, "its certificate");
    if (err == ERR_OK)
        err = hash_site(ret_node, name);
    if (err == ERR_OK &&
        (ret_node->node == 0 || memcmp(name, site->name_hash, sizeof site->name_hash) != 0))
        err = err_set(ERR_DENIED, "it is not a node of the site that made the token, but %s",
                      ret_node->uri);
    return err;
}
