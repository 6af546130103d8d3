#include "client/cli/read/csv_tags.h"

/* The position of the first of `marks` from `at` on that is not escaped, or the list's size. */
static size_t find_mark(struct slice list, size_t at, const char *marks)
{
    for (; at < list.size && (list.data[at] == '\0' || strchr(marks, list.data[at]) == NULL); at++)
        at += list.data[at] == '\\' && at + 1 < list.size && memchr(", =", list.data[at + 1], 3);
    return at;
}

/* The name of the tag that may begin at `at`, with its escapes. It is empty if none can. */
static struct slice name_at(struct slice list, size_t at)
{
    size_t end = find_mark(list, at, ",=");

    return (struct slice){list.data + at, end < list.size && list.data[end] == '=' ? end - at : 0};
}

static struct slice unescape(struct slice text, char *out)
{
    size_t size = 0;

    for (size_t at = 0; at < text.size; at++) {
        at += text.data[at] == '\\' && at + 1 < text.size && memchr(", =", text.data[at + 1], 3);
        out[size++] = text.data[at];
    }
    return (struct slice){out, size};
}

static bool is_listed(struct draft *draft, struct slice name, char *scratch)
{
    name = unescape(name, scratch);
    return draft_is_listed(draft, &name, false);
}

static void see_names(struct csv_tags *tags, struct slice table, struct slice list)
{
    uint64_t table_hash = key_hash(table.data, table.size), names = 0;
    struct slice previous = {"", 0};

    for (size_t at = 0; at < list.size; at = find_mark(list, at, ",") + 1) {
        struct slice name = name_at(list, at);
        size_t common = name.size < previous.size ? name.size : previous.size;

        if (name.size == 0)
            continue;
        tags->is_irregular |= memcmp(name.data, previous.data, common) < 0;
        names = 31 * names + key_hash(name.data, name.size);
        previous = name;
    }
    tags->is_irregular |= table_hash == tags->table && names != tags->names;
    tags->table = table_hash;
    tags->names = names;
}

enum err csv_tags_add(struct csv_tags *tags, struct draft *draft, struct slice list,
                      struct bytes *buffer)
{
    enum err err = ERR_OK;
    bool by_option;
    char *out;

    if (list.size == 0)
        return ERR_OK;
    if (name_at(list, 0).size == 0)
        return err_set(ERR_INVALID, "column \"tags\" has \"%s\": expected TAG=VALUE,...",
                       quote(list).text);
    bytes_clear(buffer);
    out = (char *)bytes_add(buffer, list.size);
    if (out == NULL)
        return err_set(ERR_NO_MEMORY, "tags of %zu bytes", list.size);
    see_names(tags, draft->row.table, list);
    by_option = (tags->is_irregular || draft->surveying) && is_listed(draft, name_at(list, 0), out);
    if (tags->is_irregular && !by_option && !draft->only_counts)
        return err_set(ERR_CANCELED,
                       "the names in the column \"tags\" vary or are not sorted, so a comma in "
                       "\"%s\" or another row may belong to a value: list all tags with --tags",
                       quote(list).text);
    for (size_t at = 0, end; at < list.size && err == ERR_OK; at = end + 1) {
        struct slice name = name_at(list, at), value = {name.data + name.size + 1, 0};

        for (end = find_mark(list, at, ","); end < list.size; end = find_mark(list, end + 1, ",")) {
            struct slice next = name_at(list, end + 1);

            if (next.size > 0 && (!by_option || is_listed(draft, next, out)))
                break;
        }
        value.size = (size_t)(list.data + end - value.data);
        name = unescape(name, out);
        value = unescape(value, out + name.size);
        out += name.size + value.size;
        err = draft_tag(draft, name, value);
    }
    return err;
}
