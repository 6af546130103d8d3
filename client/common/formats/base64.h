/*
 * base64.h - encodes and decodes base64 with the standard alphabet (RFC 4648), through OpenSSL.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_FORMATS_BASE64_H
#define CLIENT_COMMON_FORMATS_BASE64_H

#include "storage/base/bytes.h"

/** Decode up to the padding, or up to the first byte that is not base64. `out` must hold as many
 * bytes as `text`. Returns the number of bytes written. */
size_t base64_decode(struct slice text, char *out);
/** Append a text as base64, with padding. */
void base64_encode(struct slice text, struct bytes *out);

#endif
