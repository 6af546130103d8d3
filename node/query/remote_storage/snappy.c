#include "node/query/remote_storage/snappy.h"

#include <snappy-c.h>

enum {
    GROWTH_MAX = 22,       /* Three bytes copy up to 64. */
    LITERAL_TAG = 63 << 2, /* A literal whose size, less one, follows in four bytes. */
};

static enum err refuse(void)
{
    return err_set(ERR_INVALID,
                   "the body is not valid Snappy: use the block format, not the framed format");
}

enum err snappy_size(struct slice block, size_t *ret_size)
{
    size_t size;

    if (snappy_uncompressed_length(block.data, block.size, &size) != SNAPPY_OK ||
        size / GROWTH_MAX >= block.size)
        return refuse();
    *ret_size = size;
    return ERR_OK;
}

enum err snappy_unpack(struct slice block, char *out, size_t size)
{
    return snappy_uncompress(block.data, block.size, out, &size) == SNAPPY_OK ? ERR_OK : refuse();
}

void snappy_put_literal(struct bytes *out, struct slice piece)
{
    if (piece.size == 0)
        return;
    bytes_put_u8(out, LITERAL_TAG);
    bytes_put_u32(out, (uint32_t)(piece.size - 1));
    bytes_put(out, piece.data, piece.size);
}
