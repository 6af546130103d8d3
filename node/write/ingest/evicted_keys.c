#include "node/write/ingest/evicted_keys.h"

#include "storage/base/check.h"
#include "storage/base/types.h"

void evicted_keys_fini(struct evicted_keys *keys)
{
    bytes_fini(&keys->older.list);
    bytes_fini(&keys->newer.list);
    *keys = (struct evicted_keys){0};
}

void evicted_keys_add(struct evicted_keys *keys, uint64_t cache_tag, struct slice key,
                      uint64_t round)
{
    struct bytes *list = &keys->newer.list;
    size_t size = list->size;

    bytes_put_u64(list, cache_tag);
    bytes_put_slice(list, key);
    if (list->failed) {
        list->size = size;
        list->failed = false;
    }
    if (round > keys->newer.round)
        keys->newer.round = round;
}

void evicted_keys_release(struct evicted_keys *keys, uint64_t round)
{
    while (keys->older.round < round && (keys->older.round != 0 || keys->newer.round != 0)) {
        bytes_fini(&keys->older.list);
        keys->older = keys->newer;
        keys->newer = (struct evicted_keys_generation){0};
    }
}

bool evicted_keys_next(const struct evicted_keys *keys, size_t *at, uint64_t *ret_cache_tag,
                       struct slice *ret_key)
{
    bool is_older = *at < keys->older.list.size;
    const struct bytes *list = is_older ? &keys->older.list : &keys->newer.list;
    size_t offset = is_older ? *at : *at - keys->older.list.size;
    struct reader reader;

    if (offset == list->size)
        return false;
    reader = reader_on(list->data + offset, list->size - offset);
    *ret_cache_tag = reader_u64(&reader);
    *ret_key = reader_slice(&reader, KEY_SIZE_MAX);
    CHECK(!reader.bad);
    *at += list->size - offset - reader_left(&reader);
    return true;
}
