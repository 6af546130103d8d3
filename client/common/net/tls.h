/*
 * tls.h - the keys that a process uses now, taken anew from their files when these change.
 *
 *     files --tls_keys_load()--> keys 1 --> keys 2 --> ...     tls_take(): the newest
 *
 * RELOAD   Each handshake calls tls_look(), as does a loop that has certificates to check, every
 *          TLS_LOOK_MS. The first of them does the work. What changed is checked as a whole
 *          before it counts. If it is wrong, the old keys stay, `report` tells why, and the next
 *          look tries again: a certificate and its key are two files, and change one after the
 *          other. While the time is known, a valid certificate is not replaced by one that has
 *          expired or is not yet valid; a later look takes the latter once it is.
 * TIME     New keys count for new connections at most TLS_LOOK_MS after the last file was written,
 *          and for open ones as much later again. So a certificate is shut out within 10 s.
 * Thread   Any. A look reads a few KiB from disk on the thread that does it.
 */
#ifndef CLIENT_COMMON_NET_TLS_H
#define CLIENT_COMMON_NET_TLS_H

#include "client/common/net/tls_keys.h"

enum { TLS_LOOK_MS = 3000 };

struct tls;

struct tls_options {
    struct tls_files files; /* Copied. */
    /* NULL: no matter. Otherwise our certificate has to be that of node `node` of this site. */
    const char *site;
    uint64_t node;
    /* Changed files were taken over, or were not: err_detail() says why. NULL: nobody wants to
     * know. On any thread that looks. */
    void (*report)(enum err err, const struct tls_keys *keys);
};

/** Read the files. The errors of tls_keys_load(); ERR_INVALID: it is another node's certificate. */
MUST_CHECK enum err tls_new(const struct tls_options *options, struct tls **ret_tls);

/** As tls_new(), with keys that come from no files. Takes over one count of them, also after an
 * error. ERR_NO_MEMORY. */
MUST_CHECK enum err tls_new_with(struct tls_keys *keys, struct tls **ret_tls);
/** Replace such keys. Takes over one count. */
void tls_replace(struct tls *tls, struct tls_keys *keys);

/** Free it, when no connection uses it any more. NULL is allowed. */
void tls_free(struct tls *tls);

/** Get the newest keys, to be given back with tls_keys_unref(). */
struct tls_keys *tls_take(struct tls *tls);

/** If nobody did in the last TLS_LOOK_MS: look whether a file has changed, and take it over. */
void tls_look(struct tls *tls);

/** Read the files now, changed or not. The errors of tls_new(): the old keys stay. */
MUST_CHECK enum err tls_reload(struct tls *tls);

/** The error of the last attempt to read the files; ERR_OK: they are in use. */
MUST_CHECK enum err tls_rejected(struct tls *tls);

#endif
