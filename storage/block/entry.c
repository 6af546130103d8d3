#include "storage/block/entry.h"

#include <string.h>

#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/base/crc32c.h"
#include "storage/base/types.h"

/* The checksum covers all of the header that follows it. */
enum { CRC_FROM = offsetof(struct entry_header, size) };

static uint32_t sum(const struct entry_header *header)
{
    return crc32c(0, (const uint8_t *)header + CRC_FROM, sizeof *header - CRC_FROM);
}

uint64_t entry_tag_hash(struct slice name, struct slice value)
{
    uint64_t hashes[] = {key_hash(name.data, name.size), key_hash(value.data, value.size)};

    return key_hash(hashes, sizeof hashes) | 1;
}

void entry_stamp(struct entry_header *header)
{
    header->magic = ENTRY_MAGIC;
    header->version = ENTRY_VERSION;
    header->crc = sum(header);
}

enum err entry_write_header(struct buf **entry, struct entry_header *header)
{
    struct buf *own = *entry;

    /* Acquire: one reference is ours, and then what others read of the bytes is over. */
    if (atomic_load_explicit(&own->refs, memory_order_acquire) > 1) {
        struct buf *copy = buf_new(own->size);

        if (copy == NULL)
            return err_set(ERR_NO_MEMORY, "a copy of %u bytes", own->size);
        memcpy(copy->bytes, own->bytes, own->size);
        copy->size = own->size;
        buf_unref(own);
        *entry = own = copy;
    }
    header->size = own->size;
    entry_stamp(header);
    memcpy(own->bytes, header, sizeof *header);
    return ERR_OK;
}

struct buf *entry_new(struct entry_header header, const struct bytes *body)
{
    size_t size = sizeof header + body->size;
    struct buf *entry = body->failed || size > UINT32_MAX ? NULL : buf_new((uint32_t)size);

    if (entry == NULL)
        return NULL;
    entry->size = header.size = (uint32_t)size;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    memcpy(entry->bytes + sizeof header, bytes_text(body).data, body->size);
    return entry;
}

void entry_end_transit(struct buf *entry)
{
    struct entry_header header;

    memcpy(&header, entry->bytes, sizeof header);
    if (header.flags == 0 && header.clock == 0)
        return;
    header.flags = 0;
    header.clock = header.deadline_ms = 0;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
}

static bool has_valid_transit(const struct entry_header *header)
{
    if (header->kind != ENTRY_BLOCK && (header->flags != 0 || header->clock != 0))
        return false;
    if (header->flags == ENTRY_GUARDED)
        return header->clock == 0 && header->producer == 0;
    return (header->flags & ~ENTRY_IN_DOUBT) <= ENTRY_CONVERTIBLE &&
           (header->clock != 0 || header->deadline_ms == 0);
}

enum err entry_check(const void *bytes, size_t size, struct entry_header *ret_header)
{
    struct entry_header header;

    if (size < sizeof header)
        return err_set(ERR_INVALID, "entry: %zu bytes are too few for a header of %zu", size,
                       sizeof header);
    memcpy(&header, bytes, sizeof header);
    if (header.magic != ENTRY_MAGIC)
        return err_set(ERR_INVALID, "entry: magic is 0x%08x, not 0x%08x", header.magic,
                       ENTRY_MAGIC);
    if (header.crc != sum(&header))
        return err_set(ERR_INVALID, "entry: header checksum is 0x%08x, not 0x%08x", sum(&header),
                       header.crc);
    if (header.version != ENTRY_VERSION)
        return err_set(ERR_INVALID,
                       "entry: unsupported version %u, expected %d: upgrade this program",
                       header.version, ENTRY_VERSION);
    if (header.size != size || size > ENTRY_SIZE_MAX)
        return err_set(
            ERR_INVALID,
            "entry: the header says %u bytes, the actual size is %zu, and the limit is %d",
            header.size, size, ENTRY_SIZE_MAX);
    if (header.kind == 0 || header.kind >= ENTRY_KIND_END)
        return err_set(ERR_INVALID, "entry: kind %u is unknown", header.kind);
    if (!has_valid_transit(&header))
        return err_set(ERR_INVALID, "entry: flags or reserved bytes are not zero");
    *ret_header = header;
    return ERR_OK;
}
