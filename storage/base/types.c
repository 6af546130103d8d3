#include "storage/base/types.h"

#include <stdbool.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/shown_name.h"
#include "storage/base/varint.h"

const char *field_type_name(unsigned type)
{
    static const char *const names[FIELD_TYPE_END] = {
        [FIELD_FLOAT] = "float",  [FIELD_INT] = "integer",   [FIELD_UINT] = "unsigned",
        [FIELD_BOOL] = "boolean", [FIELD_STRING] = "string",
    };

    return type < FIELD_TYPE_END && names[type] != NULL ? names[type] : "unknown";
}

uint64_t key_hash(const void *key, size_t size)
{
    return XXH3_64bits(key, size);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static uint8_t *put_any_slice(uint8_t *at, const uint8_t *end, struct slice slice)
{
    uint8_t size[VARINT_SIZE_MAX];
    size_t size_size = (size_t)(varint_put(size, slice.size) - size);

    if (at == NULL || size_size > (size_t)(end - at) || slice.size > (size_t)(end - at) - size_size)
        return NULL;
    memcpy(at, size, size_size);
    if (slice.size > 0)
        memcpy(at + size_size, slice.data, slice.size);
    return at + size_size + slice.size;
}

/* Copy the first and the last `word` bytes of a slice. They may overlap. */
static inline __attribute__((always_inline)) void copy_ends(uint8_t *to, struct slice from,
                                                            size_t word)
{
    memcpy(to, from.data, word);
    memcpy(to + from.size - word, from.data + from.size - word, word);
}

/* Returns the byte after the slice. NULL: it does not fit, or an earlier one did not. Most names
 * are so short that calling memcpy() would take longer than copying them. */
static inline __attribute__((always_inline)) uint8_t *put_slice(uint8_t *at, const uint8_t *end,
                                                                struct slice slice)
{
    if (at == NULL || slice.size == 0 || slice.size > 16 || slice.size >= (size_t)(end - at))
        return put_any_slice(at, end, slice);
    *at++ = (uint8_t)slice.size;
    if (slice.size >= 8)
        copy_ends(at, slice, 8);
    else if (slice.size >= 4)
        copy_ends(at, slice, 4);
    else if (slice.size >= 2)
        copy_ends(at, slice, 2);
    else
        *at = (uint8_t)slice.data[0];
    return at + slice.size;
}

/* As slice_compare(). The names of tags usually differ in their first byte. */
static inline int compare_names(struct slice a, struct slice b)
{
    if (a.size > 0 && b.size > 0 && a.data[0] != b.data[0])
        return (uint8_t)a.data[0] - (uint8_t)b.data[0];
    return slice_compare(a, b);
}

size_t key_write_table(struct slice database, struct slice table, void *out, size_t room)
{
    uint8_t *start = out;
    uint8_t *at = put_slice(start, start + room, database);

    at = put_slice(at, start + room, table);
    return at == NULL ? 0 : (size_t)(at - start);
}

size_t key_write(struct slice database, struct slice table, const struct tag *tags,
                 size_t tag_count, void *out, size_t room)
{
    const struct tag *sorted[TAG_COUNT_MAX];
    uint8_t *start = out;
    const uint8_t *end = start + room;
    uint8_t *at;

    CHECK(tag_count <= TAG_COUNT_MAX);

    /* There are few tags, and clients nearly always send them sorted: one comparison for each. */
    for (size_t i = 0; i < tag_count; i++) {
        size_t place = i;
        int order = 1;

        while (place > 0 && (order = compare_names(tags[i].name, sorted[place - 1]->name)) < 0) {
            sorted[place] = sorted[place - 1];
            place--;
        }
        if (order == 0)
            return 0;
        sorted[place] = &tags[i];
    }

    at = put_slice(start, end, database);
    at = put_slice(at, end, table);
    for (size_t i = 0; i < tag_count; i++) {
        at = put_slice(at, end, sorted[i]->name);
        at = put_slice(at, end, sorted[i]->value);
    }
    return at == NULL ? 0 : (size_t)(at - start);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static const uint8_t *get_long_slice(const uint8_t *at, const uint8_t *end, size_t size_max,
                                     struct slice *ret_slice)
{
    uint8_t shortest[VARINT_SIZE_MAX];
    uint64_t size = 0;
    const uint8_t *after = varint_get(at, end, &size);

    if (after == NULL || size > size_max || size > (size_t)(end - after))
        return NULL;
    /* 0x81 0x00 means 1 just as 0x01 does. If both were allowed, one series could have two keys. */
    if (varint_put(shortest, size) - shortest != after - at)
        return NULL;
    *ret_slice = (struct slice){(const char *)after, (size_t)size};
    return after + size;
}

/* Returns the byte after the slice. NULL: it is damaged, or an earlier one was. */
static inline __attribute__((always_inline)) const uint8_t *
get_slice(const uint8_t *at, const uint8_t *end, size_t size_max, struct slice *ret_slice)
{
    size_t size;

    if (at == NULL || at >= end)
        return NULL;
    if (*at >= 0x80) /* Rare: a size of more than one byte. */
        return get_long_slice(at, end, size_max, ret_slice);
    size = *at++;
    if (size > (size_t)(end - at))
        return NULL;
    *ret_slice = (struct slice){(const char *)at, size};
    return at + size;
}

bool key_is_table(struct slice key)
{
    struct reader r = reader_on(key.data, key.size);
    size_t database_size, table_size;

    reader_string(&r, NAME_SIZE_MAX, &database_size);
    reader_string(&r, NAME_SIZE_MAX, &table_size);
    return reader_done(&r) && database_size > 0 && table_size > 0;
}

size_t key_table_size(const void *key, size_t size)
{
    const uint8_t *start = key;
    struct slice piece;
    const uint8_t *at = get_slice(start, start + size, NAME_SIZE_MAX, &piece);

    at = get_slice(at, start + size, NAME_SIZE_MAX, &piece);
    CHECK(at != NULL);
    return (size_t)(at - start);
}

int key_parse(const void *key, size_t size, struct key_parts *ret_parts)
{
    const uint8_t *at = key;
    const uint8_t *end = at + size;

    if (size > KEY_SIZE_MAX)
        return -1;
    ret_parts->tag_count = 0;
    at = get_slice(at, end, NAME_SIZE_MAX, &ret_parts->database);
    at = get_slice(at, end, NAME_SIZE_MAX, &ret_parts->table);
    if (at == NULL)
        return -1;
    ret_parts->table_key_size = (size_t)(at - (const uint8_t *)key);

    while (at != end) {
        struct tag *tag = &ret_parts->tags[ret_parts->tag_count];

        if (ret_parts->tag_count == TAG_COUNT_MAX)
            return -1;
        at = get_slice(at, end, NAME_SIZE_MAX, &tag->name);
        at = get_slice(at, end, TAG_VALUE_SIZE_MAX, &tag->value);
        if (at == NULL)
            return -1;
        if (ret_parts->tag_count > 0 && slice_compare(tag[-1].name, tag->name) >= 0)
            return -1;
        ret_parts->tag_count++;
    }
    return 0;
}

struct slice key_tag(const struct key_parts *parts, const char *name)
{
    size_t size = strlen(name);

    for (size_t i = 0; i < parts->tag_count; i++) {
        struct slice tag = parts->tags[i].name;

        if (shown_name_is(tag, (struct slice){name, size}))
            return parts->tags[i].value;
    }
    return (struct slice){"", 0};
}
