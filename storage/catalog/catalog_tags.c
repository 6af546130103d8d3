#include "storage/catalog/catalog_tags.h"

#include "storage/base/check.h"
#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_run.h"

static bool get_from_key(struct slice key, const char *const *names, uint32_t count,
                         struct slice *values)
{
    struct key_parts parts;

    if (key_parse(key.data, key.size, &parts) != 0)
        return false;
    for (uint32_t i = 0; i < count; i++)
        values[i] = key_tag(&parts, names[i]);
    return true;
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

    CHECK(position != CATALOG_NONE);
    while (--parts > 0 && part[1].position <= position)
        part++;
    if (part->run != NULL &&
        get_from_run(part->run, position - part->position, names, count, buffer, values))
        return ERR_OK;
    if (!get_from_key(catalog_view_key(view, id, buffer), names, count, values))
        return err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    return ERR_OK;
}
