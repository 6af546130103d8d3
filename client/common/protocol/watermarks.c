#include "client/common/protocol/watermarks.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { IS_ESTIMATED = 1, IS_CLOSED = 2, IS_IN_DOUBT = 4, FLAGS_END = 8 };

/* ---- Items --------------------------------------------------------------------------------- */

void watermarks_put_tag(struct tag tag, struct bytes *tags)
{
    bytes_put_slice(tags, tag.name);
    bytes_put_slice(tags, tag.value);
}

static struct tag read_tag(struct reader *reader)
{
    struct tag tag = {.name = reader_slice(reader, KEY_SIZE_MAX)};

    tag.value = reader_slice(reader, KEY_SIZE_MAX);
    return tag;
}

bool watermarks_next_tag(struct slice *tags, struct tag *ret_tag)
{
    struct reader reader = reader_on(tags->data, tags->size);

    if (tags->size == 0)
        return false;
    *ret_tag = read_tag(&reader);
    CHECK(!reader.bad);
    *tags = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return true;
}

void watermarks_put(const struct watermark *watermark, struct bytes *out)
{
    bytes_put_slice(out, watermark->tags);
    bytes_put_varint(out, (uint64_t)watermark->time_ms);
    bytes_put_u8(out, (uint8_t)(watermark->is_estimated * IS_ESTIMATED |
                                watermark->is_closed * IS_CLOSED |
                                watermark->is_in_doubt * IS_IN_DOUBT));
}

static struct watermark read_item(struct reader *reader, uint32_t tags_min, uint32_t tags_max)
{
    struct slice text = reader_slice(reader, WATERMARKS_UPSTREAM_MAX);
    struct reader tags = reader_on(text.data, text.size);
    uint64_t time_ms = reader_varint(reader);
    unsigned flags = reader_u8(reader), count = 0;

    for (; reader_left(&tags) > 0 && count <= tags_max; count++)
        (void)read_tag(&tags);
    reader->bad |= tags.bad || count < tags_min || count > tags_max ||
                   time_ms > WATERMARKS_MS_MAX || flags >= FLAGS_END;
    return (struct watermark){text, (int64_t)time_ms, (flags & IS_ESTIMATED) != 0,
                              (flags & IS_CLOSED) != 0, (flags & IS_IN_DOUBT) != 0};
}

bool watermarks_next(struct reader *reader, struct watermark *ret_watermark)
{
    if (reader->bad || reader_left(reader) == 0)
        return false;
    *ret_watermark = read_item(reader, 1, WATERMARKS_DEPTH_MAX);
    return !reader->bad;
}

bool watermarks_are_valid(struct slice upstream)
{
    struct reader reader = reader_on(upstream.data, upstream.size);
    struct watermark item;

    while (watermarks_next(&reader, &item))
        continue;
    return !reader.bad && upstream.size <= WATERMARKS_UPSTREAM_MAX;
}

/* ---- Lists --------------------------------------------------------------------------------- */

void watermarks_put_head(uint64_t installation, struct bytes *out)
{
    bytes_put_u8(out, WATERMARKS_VERSION);
    bytes_put_u64(out, installation);
}

void watermarks_put_source(const struct watermarks_source *source, struct bytes *out)
{
    bytes_put_u64(out, source->id);
    bytes_put_slice(out, source->storage);
    watermarks_put(&source->own, out);
    bytes_put_slice(out, source->upstream);
}

struct reader watermarks_open(struct slice list)
{
    struct reader reader = reader_on(list.data, list.size);

    if (list.size > 0 && reader_u8(&reader) != WATERMARKS_VERSION)
        reader.bad = true;
    if (list.size > 0)
        (void)reader_u64(&reader);
    return reader;
}

bool watermarks_is_foreign(struct slice list, uint64_t installation)
{
    struct reader reader = reader_on(list.data, list.size);

    (void)reader_u8(&reader);
    return reader_u64(&reader) != installation;
}

bool watermarks_next_source(struct reader *reader, struct watermarks_source *ret_source)
{
    if (reader->bad || reader_left(reader) == 0)
        return false;
    ret_source->id = reader_u64(reader);
    ret_source->storage = reader_slice(reader, NAME_SIZE_MAX);
    ret_source->own = read_item(reader, 0, 1);
    ret_source->upstream = reader_slice(reader, WATERMARKS_UPSTREAM_MAX);
    reader->bad |= !watermarks_are_valid(ret_source->upstream);
    return !reader->bad;
}

/* ---- Building an index --------------------------------------------------------------------- */

struct slot {
    uint64_t key; /* It comes first, for sorting. */
    uint32_t entry;
};

struct watermarks {
    atomic_uint references;
    uint32_t count;
    struct bytes bytes;               /* For each entry, its database and then its item. */
    struct watermarks_entry *entries; /* Owned. */
    struct slot *slots;               /* Owned: one for each entry, by key. */
};

/* The key of an entry is that of its database, extended by each of its tags. */
static uint64_t extend_key(uint64_t key, struct tag tag)
{
    uint64_t words[] = {key, key_hash(tag.name.data, tag.name.size),
                        key_hash(tag.value.data, tag.value.size)};

    return key_hash(words, sizeof words);
}

static void put_entry(struct watermarks *index, struct slice storage, const struct watermark *item)
{
    bytes_put_slice(&index->bytes, storage);
    watermarks_put(item, &index->bytes);
    index->count++;
}

/* A site's rows cannot be complete for longer than those of the center that passes them on. */
static void put_entries(struct watermarks *index, const struct watermarks_source *source)
{
    struct reader upstream = reader_on(source->upstream.data, source->upstream.size);
    struct bytes tags = {0};
    struct watermark item;

    if (source->own.tags.size > 0)
        put_entry(index, source->storage, &source->own);
    while (watermarks_next(&upstream, &item)) {
        bytes_clear(&tags);
        bytes_put(&tags, source->own.tags.data, source->own.tags.size);
        bytes_put(&tags, item.tags.data, item.tags.size);
        index->bytes.failed |= tags.failed;
        item.tags = bytes_text(&tags);
        item.time_ms = min_i64(item.time_ms, source->own.time_ms);
        item.is_in_doubt = false;
        item.is_closed |= source->own.is_closed;
        put_entry(index, source->storage, &item);
    }
    bytes_fini(&tags);
}

static int compare_series(const struct watermarks_entry *a, const struct watermarks_entry *b)
{
    int order = slice_compare(a->storage, b->storage);

    return order != 0 ? order : slice_compare(a->watermark.tags, b->watermark.tags);
}

/* Among entries with the same tags, the one that counts comes first. */
static int compare_entries(const void *left, const void *right)
{
    const struct watermarks_entry *a = left, *b = right;
    int order = compare_series(a, b);

    if (order != 0 || a->watermark.is_closed != b->watermark.is_closed)
        return order != 0 ? order : a->watermark.is_closed - b->watermark.is_closed;
    return (a->watermark.time_ms > b->watermark.time_ms) -
           (a->watermark.time_ms < b->watermark.time_ms);
}

static void sort_entries(struct watermarks *index)
{
    struct reader reader = reader_on(index->bytes.data, index->bytes.size);
    uint32_t count = 0;

    for (uint32_t i = 0; i < index->count; i++) {
        index->entries[i].storage = reader_slice(&reader, NAME_SIZE_MAX);
        index->entries[i].watermark = read_item(&reader, 1, 1 + WATERMARKS_DEPTH_MAX);
        if (reader.bad) /* Its tags have become too long, so no series can have them. */
            index->count = i;
    }
    qsort(index->entries, index->count, sizeof *index->entries, compare_entries);
    for (uint32_t i = 0; i < index->count; i++) {
        struct watermarks_entry entry = index->entries[i];
        uint64_t key = key_hash(entry.storage.data, entry.storage.size);
        struct slice tags = entry.watermark.tags;

        if (count > 0 && compare_series(&index->entries[count - 1], &entry) == 0)
            continue;
        for (struct tag tag; watermarks_next_tag(&tags, &tag);)
            key = extend_key(key, tag);
        index->slots[count] = (struct slot){key, count};
        index->entries[count++] = entry;
    }
    index->count = count;
    qsort(index->slots, count, sizeof *index->slots, array_compare_u64);
}

static enum err new_index(struct slice list, bool is_in_doubt, struct watermarks **ret_index)
{
    struct watermarks *index = calloc(1, sizeof *index);
    struct reader reader = watermarks_open(list);
    struct watermarks_source source;

    if (index == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the watermarks of the sites");
    atomic_init(&index->references, 1);
    while (watermarks_next_source(&reader, &source)) {
        if ((is_in_doubt || source.own.is_in_doubt) && !source.own.is_closed)
            source.own.time_ms = 0;
        source.own.is_in_doubt = false;
        put_entries(index, &source);
    }
    index->entries = calloc((size_t)index->count + 1, sizeof *index->entries);
    index->slots = calloc((size_t)index->count + 1, sizeof *index->slots);
    if (reader.bad || index->bytes.failed || index->entries == NULL || index->slots == NULL) {
        watermarks_unref(index);
        return reader.bad ? err_set(ERR_INVALID, "the watermarks of the sites are malformed")
                          : err_set(ERR_NO_MEMORY, "no memory for the watermarks of the sites");
    }
    sort_entries(index);
    *ret_index = index;
    return ERR_OK;
}

enum err watermarks_new(struct slice list, struct watermarks **ret_index)
{
    return new_index(list, false, ret_index);
}

enum err watermarks_new_stored(struct slice list, uint64_t installation,
                               struct watermarks **ret_index)
{
    return new_index(list, watermarks_is_foreign(list, installation), ret_index);
}

struct watermarks *watermarks_ref(struct watermarks *index)
{
    if (index != NULL)
        atomic_fetch_add(&index->references, 1);
    return index;
}

void watermarks_unref(struct watermarks *index)
{
    if (index == NULL || atomic_fetch_sub(&index->references, 1) > 1)
        return;
    bytes_fini(&index->bytes);
    free(index->entries);
    free(index->slots);
    free(index);
}

/* ---- Reading an index ---------------------------------------------------------------------- */

const struct watermarks_entry *watermarks_entries(const struct watermarks *index,
                                                  uint32_t *ret_count)
{
    *ret_count = index != NULL ? index->count : 0;
    return index != NULL ? index->entries : NULL;
}

void watermarks_find(const struct watermarks *index, const char *storage, const struct tag *tags,
                     uint32_t count, struct watermarks_end *end)
{
    /* The keys of the entries that have matched. Each is tried with one more tag. */
    uint64_t keys[4 * WATERMARKS_DEPTH_MAX];
    uint32_t key_count = 0;

    if (index != NULL)
        keys[key_count++] = key_hash(storage, strlen(storage));
    for (uint32_t at = 0; at < key_count; at++) {
        for (uint32_t i = 0; i < count; i++) {
            uint64_t key = extend_key(keys[at], tags[i]);
            const struct slot *slot =
                bsearch(&key, index->slots, index->count, sizeof *slot, array_compare_u64);
            const struct watermark *found;
            int64_t *end_ns;

            if (slot == NULL)
                continue;
            found = &index->entries[slot->entry].watermark;
            end_ns = found->is_closed ? &end->closed_ns : &end->open_ns;
            *end_ns = min_i64(*end_ns, found->time_ms * NS_PER_MS);
            if (key_count < sizeof keys / sizeof *keys)
                keys[key_count++] = key;
        }
    }
}
