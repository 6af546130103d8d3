#include "storage/catalog/catalog_tags.h"

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_run.h"

static inline struct slice take_text(struct slice *rest)
{
    struct reader reader;
    struct slice text;

    if (rest->size > 0 && (uint8_t)*rest->data < min_u64(rest->size, 0x80)) {
        text = (struct slice){rest->data + 1, (uint8_t)*rest->data};
        *rest = (struct slice){text.data + text.size, rest->size - 1 - text.size};
        return text;
    }
    reader = reader_on(rest->data, rest->size);
    text = reader_slice(&reader, SIZE_MAX);
    *rest = (struct slice){(const char *)reader.at, reader.bad ? 0 : reader_left(&reader)};
    return text;
}

struct slice catalog_tags_find(struct slice key, const char *name)
{
    (void)take_text(&key); /* The database. */
    (void)take_text(&key); /* The table. */
    while (key.size > 0) {
        struct slice own = take_text(&key), value = take_text(&key);

        /* Only a NUL is shown as another byte, so the first one rules out most tags. */
        if ((own.size == 0 || *own.data == *name || *own.data == '\0') &&
            shown_name_is(own, slice_from_text(name)))
            return value;
    }
    return (struct slice){"", 0};
}

/* Returns false if the run is corrupt, or if names repeat so that the buffer is too small. */
static bool get_from_run(const struct catalog_run *run, uint32_t at, const char *const *names,
                         uint32_t count, char *buffer, struct slice *values)
{
    struct catalog_values_walk walk;
    struct catalog_codes codes;
    size_t used = 0;

    if (!catalog_run_codes(run, at, &codes))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct slice name = slice_from_text(names[i]);
        const struct catalog_run_shape *shape = codes.shape;
        uint32_t tag = 0;

        while (tag < shape->tags && !shown_name_is(run->names[shape->names[tag]].name, name))
            tag++;
        values[i] = tag == shape->tags ? (struct slice){"", 0}
                                       : catalog_values_get(&run->names[shape->names[tag]].values,
                                                            codes.ranks[tag], &walk);
        if (values[i].data == NULL || values[i].size > KEY_SIZE_MAX - used)
            return false;
        if (values[i].data == walk.text)
            values[i].data = memcpy(buffer + used, walk.text, values[i].size);
        used += values[i].size;
    }
    return true;
}

enum err catalog_tags_get(const struct catalog_view *view, uint32_t id, const char *const *names,
                          uint32_t count, char *buffer, struct slice *values)
{
    uint32_t parts = 0, position = catalog_view_position(view, id);
    const struct catalog_part *part = catalog_view_parts(view, &parts);
    struct slice key;

    CHECK(position != CATALOG_NONE);
    while (--parts > 0 && part[1].position <= position)
        part++;
    if (part->run != NULL &&
        get_from_run(part->run, position - part->position, names, count, buffer, values))
        return ERR_OK;
    key = catalog_view_key(view, id, buffer);
    if (key.size == 0)
        return err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    for (uint32_t i = 0; i < count; i++)
        values[i] = catalog_tags_find(key, names[i]);
    return ERR_OK;
}
