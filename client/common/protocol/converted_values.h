/*
 * converted_values.h - keeps a converted value from deciding the type of a field.
 *
 * A writer converts 0.0 for a field that it knows as an integer (field_fit.h). If the table is
 * dropped meanwhile, the block would declare the field as an integer again, although no program has
 * sent one. So a block that may have such values has the flag ENTRY_CONVERTED. The leader only
 * looks up its types, and rejects it with ERR_TYPE_CONFLICT if one is missing.
 *
 *     a node        lets the block's requests retry, so that their input is decoded again
 *     the library   gives the columns the types that its program has sent, and sends the block with
 *                   ENTRY_CONVERTIBLE. The leader declares the missing fields with those types, and
 *                   converts the columns of the fields that exist.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_CONVERTED_VALUES_H
#define CLIENT_COMMON_PROTOCOL_CONVERTED_VALUES_H

#include "storage/block/block_trim.h"

/** The type that a column should have; 0: it stays as it is. */
typedef unsigned (*converted_values_type_fn)(const void *ctx, struct slice table_key,
                                             struct slice field);

/**
 * Copy an entry's block, and convert each column whose new type holds all its values exactly.
 *
 * ret_block  has the same rows, and space for an entry header
 * Errors     ERR_END: no column has changed; ERR_CORRUPT, ERR_LIMIT, ERR_NO_MEMORY
 */
MUST_CHECK enum err converted_values_retype(const struct buf *entry,
                                            converted_values_type_fn type_of, const void *ctx,
                                            struct block_trimmed *ret_block);

#endif
