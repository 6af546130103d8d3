/*
 * signature.h - deterministic ECDSA signatures with P-256 and SHA-256, as in RFC 6979.
 *
 * An ordinary ECDSA signature has a random nonce, so a certificate that is signed again has other
 * bytes, and a browser forgets its exception for it. Here the nonce is derived from the key and the
 * message. OpenSSL does that itself only from version 3.2 on, and Debian 12 has 3.0.
 *
 * INVARIANT  A signature is verified before it is returned. A faulty one, together with the correct
 *            one for the same nonce, would reveal the key.
 * Thread     Any.
 */
#ifndef CLIENT_COMMON_NET_SIGNATURE_H
#define CLIENT_COMMON_NET_SIGNATURE_H

#include "client/common/net/key_pair.h"

/** Append the signature of `message`, as DER. False: the key is not a private one on a curve of 256
 * bits, or there is no memory. */
MUST_CHECK bool signature_put(struct evp_pkey_st *key, struct slice message, struct bytes *out);

#endif
