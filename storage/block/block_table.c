#include "storage/block/block_table.h"

#include <lz4.h>

/* As block_table_key(). *ret_rest is what follows the key. */
static bool read_key(const struct block_view *view, char buffer[BLOCK_TABLE_BUFFER_SIZE],
                     struct slice *ret_key, struct reader *ret_rest)
{
    const struct block_header *header = &view->header;
    struct reader reader = reader_on(view->body, header->body_size);
    struct slice key;

    if (header->tables != 1)
        return false;
    if (header->body_size != header->body_raw_size) {
        int size =
            LZ4_decompress_safe_partial((const char *)view->body, buffer, (int)header->body_size,
                                        BLOCK_TABLE_BUFFER_SIZE, BLOCK_TABLE_BUFFER_SIZE);

        if (size < 0)
            return false;
        reader = reader_on(buffer, (size_t)size);
    }
    key.data = reader_string(&reader, KEY_SIZE_MAX, &key.size);
    if (reader.bad)
        return false;
    *ret_key = key;
    *ret_rest = reader;
    return true;
}

bool block_table_key(const struct block_view *view, char buffer[BLOCK_TABLE_BUFFER_SIZE],
                     struct slice *ret_key)
{
    struct reader rest;

    return read_key(view, buffer, ret_key, &rest);
}

bool block_table_key_of_all(const struct block_view *view, char buffer[BLOCK_TABLE_BUFFER_SIZE],
                            struct slice *ret_key)
{
    struct reader rest;
    struct slice key;

    if (!read_key(view, buffer, &key, &rest) ||
        reader_varint(&rest) != view->header.known + view->header.fresh || rest.bad)
        return false;
    *ret_key = key;
    return true;
}
