/*
 * tls_keys_loan.h - lets a library that makes its own TLS connections use keys with a `host`.
 *
 * The library's OpenSSL context then shows our certificate, and leaves the check of the server to
 * tls_keys.c. So the same CAs, strength and time (tls_time.h) apply as on our own connections.
 *
 * Thread   Any, with one thread for each loan.
 */
#ifndef CLIENT_COMMON_NET_TLS_KEYS_LOAN_H
#define CLIENT_COMMON_NET_TLS_KEYS_LOAN_H

#include "client/common/net/tls_keys.h"

struct tls_keys_loan {
    struct tls_keys *keys;   /* The borrower holds a count. */
    struct err_note refusal; /* Why the server's certificate was refused; ERR_OK: it was not. */
};

/** Initialize OpenSSL before another library does. Returns the start of the name of a version whose
 * contexts fit, such as "OpenSSL/3.". */
const char *tls_keys_loan_prepare(void);

/** Set up a client's context, which borrows `loan` for all its connections. ERR_INVALID. */
MUST_CHECK enum err tls_keys_loan_apply(struct tls_keys_loan *loan, struct ssl_ctx_st *context);

#endif
