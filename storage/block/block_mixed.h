/*
 * block_mixed.h - the keys of mixed sections.
 *
 * A collector such as Prometheus sends a few rows for each of hundreds of tables. A section for
 * each table would cost far more than its rows, on every replica. A *mixed section* therefore has
 * rows of any tables of one database, whose series tell the tables apart. Each of its rows has all
 * its fields, which are numbers or booleans.
 *
 * In a block, its key is only the name of the database, as a string. A builder may have several
 * such sections for a database, so there the key goes on:
 *
 *     string database | 0x80 0x00, which no table key has there | any bytes
 *
 * ORDER    Mixed sections come first, in the order of those keys. A series may have rows in several
 *          sections, of which the later one wins.
 * Thread   Any.
 */
#ifndef STORAGE_BLOCK_BLOCK_MIXED_H
#define STORAGE_BLOCK_BLOCK_MIXED_H

#include "storage/base/bytes.h"

enum { BLOCK_MIXED_FIELDS_MAX = 16 };

/** Begin a builder's key for a mixed section. The caller appends what tells it from others. */
void block_mixed_begin_key(struct slice database, struct bytes *out);

/** The part of a builder's key that a block has; empty if it is a table key. */
struct slice block_mixed_stored_key(struct slice builder_key);

/** Whether the key of a section in a block is that of a mixed one. The bytes may be anything. */
static inline bool block_mixed_is_key(struct slice key)
{
    const uint8_t *bytes = (const uint8_t *)key.data;

    if (key.size < 2)
        return false;
    if (bytes[0] < 0x80)
        return key.size == 1u + bytes[0];
    return bytes[1] > 0 && bytes[1] < 0x80 && key.size == 2u + (bytes[0] & 0x7f) + 128u * bytes[1];
}

#endif
