/*
 * block_table.h - find the table of a single-table block without loading the block.
 *
 * The body starts with the key of its first table, so only a few bytes have to be decompressed.
 *
 * Thread    Any.
 */
#ifndef STORAGE_BLOCK_BLOCK_TABLE_H
#define STORAGE_BLOCK_BLOCK_TABLE_H

#include "storage/block/block_reader.h"

enum { BLOCK_TABLE_BUFFER_SIZE = 256 };

/**
 * Get the key of the only table that has rows in the block. The key is not validated.
 *
 * ret_key   borrowed from the block or from `buffer`
 * Returns   false if the block does not have exactly one table, if its body is corrupt, or if the
 *           body is compressed and the key does not fit into `buffer`
 */
bool block_table_key(const struct block_view *view, char buffer[BLOCK_TABLE_BUFFER_SIZE],
                     struct slice *ret_key);

/** As block_table_key(), but also false if the block has a series without rows, which may be of
 * another table. */
bool block_table_key_of_all(const struct block_view *view, char buffer[BLOCK_TABLE_BUFFER_SIZE],
                            struct slice *ret_key);

#endif
