#include "storage/segment/segment_ahead.h"

#include <string.h>

#include "storage/base/integers.h"

void segment_ahead_init(struct segment_ahead *ahead, struct segment *const *segments,
                        uint32_t count, uint64_t memory_bytes)
{
    uint64_t most = min_u64(memory_bytes / SEGMENT_AHEAD_BYTES, SEGMENT_AHEAD_SEGMENTS_MAX);

    ahead->segments = segments;
    ahead->count = (uint32_t)min_u64(count, most);
    memset(ahead->buffers, 0, ahead->count * sizeof *ahead->buffers);
}

void segment_ahead_fini(struct segment_ahead *ahead)
{
    while (ahead->count > 0)
        bytes_fini(&ahead->buffers[--ahead->count].bytes);
}

/* NULL: the segment has none. */
static struct segment_ahead_buffer *find_buffer(struct segment_ahead *ahead,
                                                const struct segment *segment)
{
    for (uint32_t i = 0; ahead != NULL && i < ahead->count; i++)
        if (ahead->segments[i] == segment)
            return &ahead->buffers[i];
    return NULL;
}

static bool has(const struct segment_ahead_buffer *buffer, uint64_t offset, size_t size)
{
    return offset >= buffer->offset && offset - buffer->offset < buffer->bytes.size &&
           size <= buffer->bytes.size - (offset - buffer->offset);
}

/* Whether a buffer is likely to serve several reads like this one. */
static bool is_sequential(const struct segment_ahead_buffer *buffer, uint64_t offset, size_t size)
{
    return buffer->read_end > 0 && offset >= buffer->read_end &&
           offset - buffer->read_end + size <= SEGMENT_AHEAD_BYTES / 4;
}

/* The buffer stays empty if that fails. The caller then reads only its own bytes, so a fault beyond
 * them does not fail the query. */
static void fill(struct segment_ahead_buffer *buffer, const struct segment *segment,
                 uint64_t offset)
{
    uint64_t end = segment_info(segment)->size;
    size_t size = (size_t)min_u64(end - min_u64(end, offset), SEGMENT_AHEAD_BYTES);

    buffer->offset = offset;
    bytes_clear(&buffer->bytes);
    if (bytes_add(&buffer->bytes, size) == NULL ||
        segment_read(segment, offset, buffer->bytes.data, size) != ERR_OK)
        bytes_fini(&buffer->bytes);
}

enum err segment_ahead_read(struct segment_ahead *ahead, const struct segment *segment,
                            uint64_t offset, void *ret_bytes, size_t size)
{
    struct segment_ahead_buffer *buffer = find_buffer(ahead, segment);

    if (buffer == NULL)
        return segment_read(segment, offset, ret_bytes, size);
    if (!has(buffer, offset, size) && is_sequential(buffer, offset, size))
        fill(buffer, segment, offset);
    buffer->read_end = offset + size;
    if (!has(buffer, offset, size))
        return segment_read(segment, offset, ret_bytes, size);
    memcpy(ret_bytes, buffer->bytes.data + (offset - buffer->offset), size);
    return ERR_OK;
}
