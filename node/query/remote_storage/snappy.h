/*
 * snappy.h - Snappy's block format, in which Prometheus compresses its messages.
 *
 *     varint size | literal: tag, bytes | copy: tag, distance back | ...
 *
 * libsnappy decompresses. Responses consist of literals, which can be appended piece by piece.
 *
 * Memory   The caller's.
 * Thread   Any.
 */
#ifndef NODE_QUERY_REMOTE_STORAGE_SNAPPY_H
#define NODE_QUERY_REMOTE_STORAGE_SNAPPY_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

/** Read the decompressed size of a block, which is at most 22 times its own. Fails with
 * ERR_INVALID. */
MUST_CHECK enum err snappy_size(struct slice block, size_t *ret_size);
/** Decompress a block into `size` bytes, as snappy_size() says. Fails with ERR_INVALID. */
MUST_CHECK enum err snappy_unpack(struct slice block, char *out, size_t size);
/** Append less than 4 GiB, uncompressed, to a block that began with its size as a varint. */
void snappy_put_literal(struct bytes *out, struct slice piece);

#endif
