#include "client/common/net/ca_chain.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "client/common/net/pem_chain.h"
#include "client/common/net/site_ca.h"
#include "client/common/net/tls_keys.h"
#include "storage/base/types.h"

enum { CROSS_BYTES_MAX = 1024 };

/* ---- The client ---------------------------------------------------------------------------- */

enum err ca_chain_announce(SSL_CTX *context)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    bool done = trusted != NULL;

    for (int i = 0; done && i < sk_X509_num(trusted); i++) {
        if (!site_ca_is_one(sk_X509_value(trusted, i)))
            continue;
        done = SSL_CTX_add1_to_CA_list(context, sk_X509_value(trusted, i)) == 1;
        SSL_CTX_set_verify_depth(context, SITE_CA_CROSS_KEPT);
        (void)SSL_CTX_set_max_cert_list(context,
                                        TLS_CHAIN_BYTES_MAX + SITE_CA_CROSS_KEPT * CROSS_BYTES_MAX);
    }
    sk_X509_pop_free(trusted, X509_free);
    return done ? ERR_OK : err_set(ERR_NO_MEMORY, "the names of the trusted CAs");
}

/* ---- The node ------------------------------------------------------------------------------ */

STACK_OF(X509) * ca_chain_split(STACK_OF(X509) * chain)
{
    int count = sk_X509_num(chain) - SITE_CA_CROSS_MAX;
    STACK_OF(X509) *older = count > 0 ? sk_X509_new_reserve(NULL, count) : NULL;

    for (int i = 0; i < count; i++) {
        X509 *cross = sk_X509_delete(chain, SITE_CA_CROSS_MAX);

        if (older == NULL || sk_X509_push(older, cross) <= 0)
            X509_free(cross);
    }
    return older;
}

static bool has_issuer(const STACK_OF(X509_NAME) * names, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_NAME_num(names); i++)
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i), X509_get_issuer_name(certificate)) == 0)
            return true;
    return false;
}

/* OpenSSL calls this once it has read the client's extensions. */
static int extend_cb(SSL *session, void *arg)
{
    STACK_OF(X509) *older = arg;
    int last = 0;

    while (last < sk_X509_num(older) &&
           !has_issuer(SSL_get0_peer_CA_list(session), sk_X509_value(older, last)))
        last++;
    for (int i = 0; last < sk_X509_num(older) && i <= last; i++)
        if (SSL_add1_chain_cert(session, sk_X509_value(older, i)) != 1)
            return 0;
    return 1;
}

void ca_chain_offer(SSL *session, STACK_OF(X509) * older)
{
    if (older != NULL)
        SSL_set_cert_cb(session, extend_cb, older);
}

/* ---- Single CAs ---------------------------------------------------------------------------- */

uint64_t ca_chain_id(const X509_NAME *subject)
{
    const uint8_t *der = NULL;
    size_t size = 0;

    return X509_NAME_get0_der(subject, &der, &size) == 1 ? key_hash(der, size) | 1 : 1;
}

static bool write_pem(const X509 *certificate, char *ret_pem, size_t size)
{
    BIO *memory = BIO_new(BIO_s_mem());
    size_t used = 0;
    bool done = memory != NULL && PEM_write_bio_X509(memory, certificate) == 1 &&
                BIO_ctrl_pending(memory) < size && BIO_read_ex(memory, ret_pem, size, &used) == 1;

    ret_pem[used] = '\0';
    BIO_free(memory);
    return done;
}

enum err ca_chain_read_ca(struct slice pem, char *ret_pem, size_t size, uint64_t *ret_id)
{
    STACK_OF(X509) *all = NULL;
    bool is_valid = pem_chain_read(pem, &all) && sk_X509_num(all) == 1 &&
                    site_ca_is_one(sk_X509_value(all, 0)) &&
                    write_pem(sk_X509_value(all, 0), ret_pem, size);

    if (is_valid)
        *ret_id = ca_chain_id(X509_get_subject_name(sk_X509_value(all, 0)));
    pem_chain_free(all);
    ERR_clear_error();
    return is_valid ? ERR_OK : err_set(ERR_INVALID, "it is not the CA of a managed site");
}
