/*
 * pem_chain.h - certificates and keys in PEM text, as OpenSSL's objects. For this folder only.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_PEM_CHAIN_H
#define CLIENT_COMMON_NET_PEM_CHAIN_H

#include <openssl/x509.h>

#include "client/common/net/tls_time.h"
#include "storage/base/bytes.h"

/** Read the certificates of untrusted text, and skip all else. The result needs pem_chain_free(),
 * and is empty or NULL if there are none. False: it has only those before a corrupt one. */
bool pem_chain_read(struct slice pem, STACK_OF(X509) * *ret_chain);
void pem_chain_free(STACK_OF(X509) * chain); /* NULL is allowed. */
/** The first private key, which the caller frees. NULL: there is none without a passphrase. */
EVP_PKEY *pem_chain_read_key(struct slice pem);

/** The validity period of a certificate. It is empty if a date cannot be read. */
struct tls_period pem_chain_period_of(const X509 *certificate);
/** The period in which all certificates of a chain are valid. It must have one. */
struct tls_period pem_chain_period(STACK_OF(X509) * chain);

/** Whether a certificate has this DNS name itself, or, if `by_wildcard`, also a wildcard for it. */
bool pem_chain_has_host(X509 *certificate, struct slice name, bool by_wildcard);

#endif
