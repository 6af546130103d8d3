#include "client/uplink/target/target_name.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/access.h"
#include "client/common/protocol/uplink_destination.h"
#include "storage/base/check.h"
#include "storage/block/series_selector.h"
#include "storage/text/quote.h"

static_assert((int)TARGET_TAG_MAX == (int)ACCESS_TAG_MAX, "any bound tag fits");

enum err target_name_parse(struct slice text, struct target_tag *ret_tag)
{
    struct tag tag;

    if (!access_split_tag(text, &tag))
        return err_set(ERR_INVALID, "invalid tag \"%s\": " ACCESS_TAG_RULE, quote(text).text);
    memset(ret_tag, 0, sizeof *ret_tag);
    memcpy(ret_tag->name, tag.name.data, tag.name.size);
    memcpy(ret_tag->value, tag.value.data, tag.value.size);
    return ERR_OK;
}

/* Join `name`, an underscore and `suffix`. */
static struct slice extend(struct slice name, const char *suffix, char buffer[TARGET_NAME_SIZE])
{
    size_t size = name.size + 1 + strlen(suffix);

    CHECK(size < TARGET_NAME_SIZE);
    memcpy(buffer, name.data, name.size);
    buffer[name.size] = '_';
    memcpy(buffer + name.size + 1, suffix, strlen(suffix) + 1);
    return (struct slice){buffer, size};
}

struct slice target_name_tag(const struct target_tag *tag, struct slice name,
                             char buffer[TARGET_NAME_SIZE])
{
    return uplink_destination_renames(slice_from_text(tag->name), name) ? extend(name, "", buffer)
                                                                        : name;
}

struct slice target_name_field(struct slice name, enum field_type type,
                               char buffer[TARGET_NAME_SIZE])
{
    return name.size > NAME_SIZE_MAX ? name : extend(name, field_type_name(type), buffer);
}

void target_name_fields(struct slice set, struct bytes *out)
{
    uint32_t count = series_selector_set_count(set), all = 0;
    struct slice *names = calloc((size_t)count * FIELD_TYPE_END + 1, sizeof *names);
    struct bytes texts = {0};
    char buffer[TARGET_NAME_SIZE];
    size_t at = 0;

    for (uint32_t i = 0; i < count && names != NULL; i++) {
        for (unsigned type = 0; type < FIELD_TYPE_END; type++) {
            struct slice name = series_selector_set_text(set, i);

            if (type != 0)
                name = target_name_field(name, (enum field_type)type, buffer);
            bytes_put(&texts, name.data, name.size);
            names[all++].size = name.size;
        }
    }
    if (names == NULL || texts.failed) {
        out->failed = true;
    } else {
        for (uint32_t i = 0; i < all; at += names[i++].size)
            names[i].data = texts.size == 0 ? "" : (const char *)texts.data + at;
        series_selector_set_put(names, series_selector_set_sort(names, all), out);
    }
    bytes_fini(&texts);
    free(names);
}

/* Translate the next part of a selector. The recursion is bounded, because a valid selector has a
 * limited depth. */
static void put_next(const struct target_tag *tag, struct reader *reader, struct bytes *out)
{
    struct series_selector_part part = series_selector_next(reader);
    size_t begun = series_selector_begin((enum series_selector_kind)part.kind, out);

    if (part.kind <= SERIES_SELECTOR_NOT_IN) {
        char buffer[TARGET_NAME_SIZE];
        struct slice name = target_name_tag(tag, part.tag, buffer);

        bytes_put_string(out, name.data, name.size);
        bytes_put(out, part.set.data, part.set.size);
    } else {
        while (reader_left(&part.operands) > 0)
            put_next(tag, &part.operands, out);
    }
    series_selector_end(begun, out);
}

void target_name_choice(const struct target_tag *tag, struct slice choice, struct bytes *out)
{
    struct reader reader = reader_on(choice.data, choice.size);
    struct slice value = slice_from_text(tag->value);
    size_t all, own;

    if (tag->name[0] == '\0') {
        bytes_put(out, choice.data, choice.size);
        return;
    }
    all = series_selector_begin(SERIES_SELECTOR_ALL, out);
    own = series_selector_begin(SERIES_SELECTOR_IN, out);
    bytes_put_string(out, tag->name, strlen(tag->name));
    series_selector_set_put(&value, 1, out);
    series_selector_end(own, out);
    if (choice.size > 0)
        put_next(tag, &reader, out);
    series_selector_end(all, out);
}
