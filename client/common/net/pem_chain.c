#include "client/common/net/pem_chain.h"

#include <time.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "client/common/net/name_list.h"

/* ---- Reading ------------------------------------------------------------------------------- */

/* Without a callback, OpenSSL would prompt at the terminal. */
static int no_passphrase_cb(char *out, int capacity, int writing, void *arg)
{
    (void)out;
    (void)capacity;
    (void)writing;
    (void)arg;
    return -1;
}

static BIO *open_text(struct slice pem)
{
    ERR_clear_error();
    return pem.size == 0 ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size);
}

bool pem_chain_read(struct slice pem, STACK_OF(X509) * *ret_chain)
{
    BIO *memory = open_text(pem);
    STACK_OF(X509) *all = memory == NULL ? NULL : sk_X509_new_null();
    X509 *next = NULL;
    bool is_whole;

    while (all != NULL &&
           (next = PEM_read_bio_X509(memory, NULL, no_passphrase_cb, NULL)) != NULL &&
           sk_X509_push(all, next) > 0)
        continue;
    is_whole = pem.size == 0 || ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    X509_free(next);
    BIO_free(memory);
    ERR_clear_error();
    *ret_chain = all;
    return is_whole;
}

void pem_chain_free(STACK_OF(X509) * chain)
{
    sk_X509_pop_free(chain, X509_free);
}

EVP_PKEY *pem_chain_read_key(struct slice pem)
{
    BIO *memory = open_text(pem);
    EVP_PKEY *key =
        memory == NULL ? NULL : PEM_read_bio_PrivateKey(memory, NULL, no_passphrase_cb, NULL);

    BIO_free(memory);
    ERR_clear_error();
    return key;
}

/* ---- Dates and names ----------------------------------------------------------------------- */

/* A date that cannot be read gives `otherwise_s`. */
static int64_t unix_s(const ASN1_TIME *date, int64_t otherwise_s)
{
    struct tm parts;

    return ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : otherwise_s;
}

struct tls_period pem_chain_period_of(const X509 *certificate)
{
    return (struct tls_period){.begins_s = unix_s(X509_get0_notBefore(certificate), INT64_MAX),
                               .ends_s = unix_s(X509_get0_notAfter(certificate), 0)};
}

struct tls_period pem_chain_period(STACK_OF(X509) * chain)
{
    struct tls_period period = pem_chain_period_of(sk_X509_value(chain, 0));

    for (int i = 1; i < sk_X509_num(chain); i++) {
        struct tls_period ca = pem_chain_period_of(sk_X509_value(chain, i));

        period.limited_by_ca |= ca.begins_s > period.begins_s || ca.ends_s < period.ends_s;
        period.begins_s = ca.begins_s > period.begins_s ? ca.begins_s : period.begins_s;
        period.ends_s = ca.ends_s < period.ends_s ? ca.ends_s : period.ends_s;
    }
    return period;
}

/* OpenSSL would take a name that begins with a dot as a pattern. */
bool pem_chain_has_host(X509 *certificate, struct slice name, bool by_wildcard)
{
    unsigned flags =
        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
        (by_wildcard ? X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS : X509_CHECK_FLAG_NO_WILDCARDS);

    return name_list_is_dns(name) &&
           X509_check_host(certificate, name.data, name.size, flags, NULL) == 1;
}
