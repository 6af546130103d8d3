/*
 * decode_blocks.h - a request whose rows are columns, which a client copies instead of printing.
 *
 *     input = { { COLUMN }, BLOCK }       items of client/common/protocol/statement.h
 *
 * The COLUMN items name the fields of the next block. Its columns are the times, the heads, and
 * those fields, none of which is of the kind STATEMENT_NULL. A head is a string with the table and
 * the tags, as they begin a line. Each row is stored or rejected as its line would be, and is
 * numbered from 1. A NaN is a null, and a row without a value is skipped like a blank line.
 *
 * Limits   Rows share names and strings, so a short input can stand for many long lines. Each row
 *          therefore counts with its head, and with the name and the size of each value, toward
 *          limits.line_bytes, limits.body_bytes and the client's rate.
 * Errors   A malformed item, or too much in all, fails the request. Earlier rows may be stored.
 * Memory   The whole input is kept.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_DECODE_BLOCKS_H
#define NODE_WRITE_DECODE_DECODE_BLOCKS_H

#include "node/write/ingest/ingest.h"

/** An `ingest_begin_fn`. The input follows with ingest_input(). `all_or_nothing` is ERR_INVALID. */
MUST_CHECK enum err decode_blocks_begin(struct ingest *ingest, const struct ingest_options *options,
                                        ingest_done_cb done, void *ctx,
                                        struct ingest_request **ret_request);

#endif
