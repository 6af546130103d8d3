#include "node/query/remote_storage/snappy.h"

enum { LITERAL, COPY_1, COPY_2, COPY_4 }; /* The low two bits of a tag. */
enum {
    GROWTH_MAX = 22,   /* Three bytes copy up to 64. */
    LONG_LITERAL = 60, /* From this number in a tag on, 1 to 4 bytes of size follow. */
    WORD = 16,         /* If there is space, short copies move this many bytes at once. */
    COPY_MAX = 64,
};

static enum err refuse(void)
{
    return err_set(ERR_INVALID,
                   "the body is not valid Snappy: use the block format, not the framed format");
}

enum err snappy_size(struct slice block, size_t *ret_size)
{
    struct reader reader = reader_on(block.data, block.size);
    uint64_t size = reader_varint(&reader);

    if (reader.bad || size > UINT32_MAX || size / GROWTH_MAX > reader_left(&reader))
        return refuse();
    *ret_size = (size_t)size;
    return ERR_OK;
}

/* Read a number of `size` bytes. If they are missing, return one that is larger than any block. */
static inline uint64_t take_number(struct reader *in, unsigned size)
{
    uint64_t number = 0;

    if (reader_left(in) < size)
        return UINT64_C(1) << 40;
    for (unsigned i = 0; i < size; i++)
        number |= (uint64_t)*in->at++ << 8 * i;
    return number;
}

/* A copy may overlap its source, in which case it repeats it. */
static inline void copy_back(char *to, size_t distance, size_t size, size_t capacity)
{
    const char *from = to - distance;

    if (distance >= WORD && capacity >= size + WORD) {
        for (size_t at = 0; at < size; at += WORD)
            memcpy(to + at, from + at, WORD);
    } else {
        for (size_t at = 0; at < size; at++)
            to[at] = from[at];
    }
}

/* Decompress the common elements, while the input and the output are so far from their ends that
 * whole words can be moved without checking sizes. Stops before any other or invalid element, and
 * returns the new position in the output. */
static inline size_t unpack_common(struct reader *in, char *out, size_t at, size_t whole)
{
    const uint8_t *from = in->at;

    while (in->end - from > WORD && whole - at >= COPY_MAX) {
        size_t kind = *from & 3u, high = *from >> 2, size = high + 1, distance;

        if (kind == LITERAL && size <= WORD) {
            memcpy(out + at, from + 1, WORD);
            from += 1 + size;
            at += size;
            continue;
        }
        if (kind == COPY_2) {
            distance = from[1] | (size_t)from[2] << 8;
        } else if (kind == COPY_1) {
            size = (high & 7) + 4;
            distance = high >> 3 << 8 | from[1];
        } else {
            break;
        }
        if (distance < WORD || distance > at)
            break;
        for (size_t done = 0; done < size; done += WORD)
            memcpy(out + at + done, out + at + done - distance, WORD);
        from += 1 + kind; /* The distance takes as many bytes as the kind says. */
        at += size;
    }
    in->at = from;
    return at;
}

enum err snappy_unpack(struct slice block, char *out)
{
    struct reader in = reader_on(block.data, block.size);
    uint64_t whole = reader_varint(&in), at = 0;

    while (reader_left(&in) > 0) {
        unsigned kind = *in.at & 3, high = *in.at >> 2;
        uint64_t size = high + 1, distance;

        in.at++;
        if (kind == LITERAL) {
            if (high >= LONG_LITERAL)
                size = take_number(&in, high - LONG_LITERAL + 1) + 1;
            if (size > reader_left(&in) || size > whole - at)
                return refuse();
            memcpy(out + at, in.at, (size_t)size);
            in.at += size;
        } else {
            if (kind == COPY_1) {
                size = (high & 7) + 4;
                distance = high >> 3 << 8 | take_number(&in, 1);
            } else {
                distance = kind == COPY_2 ? take_number(&in, 2) : take_number(&in, 4);
            }
            if (distance == 0 || distance > at || size > whole - at)
                return refuse();
            copy_back(out + at, (size_t)distance, (size_t)size, (size_t)(whole - at));
        }
        at = unpack_common(&in, out, (size_t)(at + size), (size_t)whole);
    }
    return !in.bad && at == whole ? ERR_OK : refuse();
}

void snappy_put_literal(struct bytes *out, struct slice piece)
{
    if (piece.size == 0)
        return;
    bytes_put_u8(out, (LONG_LITERAL + 3) << 2 | LITERAL);
    bytes_put_u32(out, (uint32_t)(piece.size - 1));
    bytes_put(out, piece.data, piece.size);
}
