/*
 * base64.h - encodes and decodes base64 with the standard alphabet (RFC 4648).
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_BASE64_H
#define STORAGE_TEXT_BASE64_H

#include "storage/base/bytes.h"

/** Decode up to the padding, or to the first byte that is not base64. `out` has room for as many
 * bytes as `text`. Returns how many it got. */
size_t base64_decode(struct slice text, char *out);
/** Append a text as base64, with padding. */
void base64_encode(struct slice text, struct bytes *out);

#endif
