#include "storage/block/removal_entry.h"

#include "storage/base/buf.h"
#include "storage/base/check.h"
#include "storage/block/entry.h"

void removal_entry_put_item(const struct removal_entry_item *item, struct bytes *items)
{
    bytes_put_string(items, item->key.database.data, item->key.database.size);
    bytes_put_u8(items, (uint8_t)item->key.kind);
    bytes_put_string(items, item->key.name.data, item->key.name.size);
    bytes_put_u64(items, item->unread.count);
    bytes_put_u64(items, (uint64_t)item->unread.first_ns);
    bytes_put_u64(items, (uint64_t)item->unread.last_ns);
    bytes_put_string(items, item->removal.data, item->removal.size);
}

struct buf *removal_entry_new(uint32_t shard, uint64_t index, struct slice items)
{
    struct entry_header header = {.kind = ENTRY_REMOVAL, .shard = shard};
    struct bytes bytes = {0};
    struct buf *entry;

    bytes_put_u64(&bytes, index);
    bytes_put(&bytes, items.data, items.size);
    CHECK(sizeof header + bytes.size <= ENTRY_SIZE_MAX);
    entry = entry_new(header, &bytes);
    bytes_fini(&bytes);
    return entry;
}

bool removal_entry_next(struct reader *items, struct removal_entry_item *ret_item)
{
    struct removal_entry_item item = {0};

    if (reader_left(items) == 0)
        return false;
    item.key.database = reader_slice(items, NAME_SIZE_MAX);
    item.key.kind = (enum mark_kind)reader_u8(items);
    item.key.name = reader_slice(items, MARK_NAME_MAX);
    item.unread.count = reader_u64(items);
    item.unread.first_ns = (int64_t)reader_u64(items);
    item.unread.last_ns = (int64_t)reader_u64(items);
    item.removal = reader_slice(items, REMOVAL_SIZE_MAX);
    items->bad |= item.unread.first_ns > item.unread.last_ns;
    if (!items->bad)
        *ret_item = item;
    return !items->bad;
}

static bool is_result_of(struct slice bytes, uint64_t index)
{
    struct removal removal;

    return removal_get(bytes, &removal) == ERR_OK && removal.tombstone.index == index &&
           (removal.flags & (REMOVAL_PENDING | REMOVAL_HIDDEN)) == 0;
}

enum err removal_entry_read(const struct buf *entry, struct removal_entry *ret)
{
    struct reader reader = reader_on(entry->bytes, entry->size);
    struct removal_entry_item item;
    struct removal_entry read;

    (void)reader_take(&reader, sizeof(struct entry_header));
    read.index = reader_u64(&reader);
    read.items = reader;
    while (removal_entry_next(&reader, &item))
        reader.bad |= item.removal.size > 0 && !is_result_of(item.removal, read.index);
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "an entry with deleted rows of %u bytes is malformed",
                       entry->size);
    *ret = read;
    return ERR_OK;
}
