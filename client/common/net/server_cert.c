#include "client/common/net/server_cert.h"

#include <stdlib.h>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "client/common/net/pem_chain.h"

enum { SECURITY_LEVEL = 2, CAS_MAX = 8 };

struct server_cert {
    X509 *certificate;
    STACK_OF(X509) * cas;
    EVP_PKEY *key;
    struct tls_period period;
};

/* ---- Checks -------------------------------------------------------------------------------- */

static enum err read_parts(struct slice pem, struct server_cert *cert)
{
    if (!pem_chain_read(pem, &cert->cas))
        return err_set(ERR_INVALID, "a certificate in it is corrupt or cut off");
    if (sk_X509_num(cert->cas) <= 0)
        return err_set(ERR_INVALID, "it has no PEM certificate");
    if (sk_X509_num(cert->cas) > 1 + CAS_MAX)
        return err_set(ERR_INVALID, "it has more than %d CAs; give only the chain", CAS_MAX);
    cert->period = pem_chain_period(cert->cas);
    cert->certificate = sk_X509_shift(cert->cas);
    cert->key = pem_chain_read_key(pem);
    if (cert->key == NULL && slice_contains(pem, "ENCRYPTED"))
        return err_set(ERR_INVALID, "its key has a passphrase; decrypt it with openssl pkey");
    if (cert->key == NULL)
        return err_set(ERR_INVALID, "it has no private key; append the key to the certificates");
    if (X509_check_private_key(cert->certificate, cert->key) != 1)
        return err_set(ERR_INVALID, "its key does not belong to its first certificate; put the "
                                    "server's certificate before the CAs");
    return ERR_OK;
}

static bool has_dns_name(const X509 *certificate)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool found = false;

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        found |= sk_GENERAL_NAME_value(names, i)->type == GEN_DNS;
    GENERAL_NAMES_free(names);
    return found;
}

static enum err check_chain(const struct server_cert *cert)
{
    X509 *below = cert->certificate;

    if (X509_check_purpose(below, X509_PURPOSE_SSL_SERVER, 0) != 1)
        return err_set(ERR_INVALID, "its key usage does not allow a TLS server");
    if (!has_dns_name(below))
        return err_set(ERR_INVALID, "it has no DNS name as a subject alternative name, and clients "
                                    "can choose it only by such a name");
    for (int i = 0; i < sk_X509_num(cert->cas); i++) {
        X509 *ca = sk_X509_value(cert->cas, i);

        if (X509_check_ca(ca) == 0 || X509_check_issued(ca, below) != X509_V_OK ||
            X509_verify(below, X509_get0_pubkey(ca)) != 1)
            return err_set(ERR_INVALID,
                           "its certificate %d is not the CA that has signed certificate %d; each "
                           "must be followed by its issuer",
                           i + 2, i + 1);
        below = ca;
    }
    return ERR_OK;
}

/* OpenSSL checks the strength of keys and signatures only when they are put to use. */
static enum err check_strength(const struct server_cert *cert)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    bool is_usable;

    if (context == NULL)
        return err_set(ERR_NO_MEMORY, "a certificate");
    SSL_CTX_set_security_level(context, SECURITY_LEVEL);
    is_usable = SSL_CTX_use_cert_and_key(context, cert->certificate, cert->key, cert->cas, 1) == 1;
    SSL_CTX_free(context);
    return is_usable ? ERR_OK
                     : err_set(ERR_INVALID, "it is too weak; it needs RSA of 2048 bits or a curve "
                                            "of 224, and no SHA-1");
}

enum err server_cert_new(struct slice pem, struct server_cert **ret_cert)
{
    struct server_cert *cert = calloc(1, sizeof *cert);
    enum err err = cert != NULL ? read_parts(pem, cert) : err_set(ERR_NO_MEMORY, "a certificate");

    if (cert != NULL && err == ERR_OK)
        err = check_chain(cert);
    if (cert != NULL && err == ERR_OK)
        err = check_strength(cert);
    ERR_clear_error();
    if (err == ERR_OK)
        *ret_cert = cert;
    else
        server_cert_free(cert);
    return err;
}

void server_cert_free(struct server_cert *cert)
{
    if (cert == NULL)
        return;
    X509_free(cert->certificate);
    pem_chain_free(cert->cas);
    EVP_PKEY_free(cert->key);
    free(cert);
}

/* ---- Serving ------------------------------------------------------------------------------- */

struct tls_period server_cert_period(const struct server_cert *cert)
{
    return cert->period;
}

bool server_cert_has_name(const struct server_cert *cert, struct slice name, bool by_wildcard)
{
    return pem_chain_has_host(cert->certificate, name, by_wildcard);
}

/* A session keeps a certificate for each type of key, and would pick among them by itself. */
bool server_cert_use(const struct server_cert *cert, SSL *session)
{
    SSL_certs_clear(session);
    return SSL_use_cert_and_key(session, cert->certificate, cert->key, cert->cas, 1) == 1;
}
