#include "node/prometheus/metric_name.h"

#include "client/wire/encoding.h"
#include "node/prometheus/remote_write.h"
#include "node/prometheus/selector.h"

/* ---- Names --------------------------------------------------------------------------------- */

static struct slice slice_of(const char *text)
{
    return (struct slice){text, strnlen(text, METRIC_NAME_ROOM)};
}

/* Append a part to a name of `size` bytes. Returns its new size. */
static size_t put_classic(char *name, size_t size, struct slice part, bool colons)
{
    for (size_t at = 0; at < part.size && at < NAME_SIZE_MAX; at++) {
        char sign = part.data[at];
        bool digit = '0' <= sign && sign <= '9';

        if (digit && size == 0)
            name[size++] = '_';
        if (digit || ('a' <= (sign | 0x20) && (sign | 0x20) <= 'z') || (colons && sign == ':'))
            name[size++] = sign;
        else if ((sign & 0xc0) != 0x80 || size == 0) /* One for all bytes of a character. */
            name[size++] = '_';
    }
    return size;
}

static bool is_listed(const char *list, const char *name)
{
    while (*list != '\0') {
        struct slice word = {list, strcspn(list, ", ")};

        if (slice_equal(word, slice_of(name)))
            return true;
        list += word.size + strspn(list + word.size, ", ");
    }
    return false;
}

void metric_name_of(const char *table, const char *field, const char *plain_tables,
                    char name[METRIC_NAME_ROOM])
{
    bool has_field = strcmp(field, REMOTE_WRITE_FIELD) != 0;
    size_t size = 0;

    if (!has_field || !is_listed(plain_tables, table))
        size = put_classic(name, size, slice_of(table), true);
    if (has_field && size > 0)
        name[size++] = '_';
    if (has_field)
        size = put_classic(name, size, slice_of(field), true);
    name[size] = '\0';
}

bool metric_name_is_label(struct slice tag, const char *label)
{
    char name[METRIC_NAME_ROOM];

    return slice_equal((struct slice){name, put_classic(name, 0, tag, false)}, slice_of(label));
}

/* ---- Labels -------------------------------------------------------------------------------- */

/* False: its name is taken. */
static bool insert(struct metric_labels *labels, struct tag label)
{
    uint32_t at = labels->count;
    int order = 1;

    while (at > 0 && (order = slice_compare(label.name, labels->labels[at - 1].name)) < 0)
        at--;
    if (order == 0)
        return false;
    memmove(&labels->labels[at + 1], &labels->labels[at], (labels->count++ - at) * sizeof label);
    labels->labels[at] = label;
    return true;
}

/* One value that is not UTF-8 would make Prometheus refuse the whole answer. It is read as Latin-1,
 * into *room. */
static struct slice as_utf8(struct slice value, char **room)
{
    const char *start = *room;

    if (encoding_valid(value) == value.size)
        return value;
    for (size_t at = 0; at < value.size; at++) {
        uint8_t byte = (uint8_t)value.data[at];

        if (byte >= 0x80)
            *(*room)++ = (char)(0xc0 | byte >> 6);
        *(*room)++ = (char)(byte >= 0x80 ? byte & 0xbf : byte);
    }
    return (struct slice){start, (size_t)(*room - start)};
}

void metric_name_labels(const char *name, const struct tag *tags, uint32_t count, bool classic,
                        struct metric_labels *ret_labels)
{
    struct tag own = {slice_of(SELECTOR_NAME), slice_of(name)}, renamed[TAG_COUNT_MAX];
    char *room = ret_labels->text, spelled[METRIC_NAME_ROOM];
    size_t size = 0;
    uint32_t renamed_count = 0;

    ret_labels->labels[0] = own;
    ret_labels->count = 1;
    for (uint32_t i = 0; i < count; i++) {
        struct tag tag = tags[i];
        bool stays =
            classic ? slice_equal(tag.name,
                                  (struct slice){spelled, put_classic(spelled, 0, tag.name, false)})
                    : encoding_valid(tag.name) == tag.name.size;

        size += tag.name.size + 2 * tag.value.size;
        if (size > 3 * KEY_SIZE_MAX)
            break; /* No key has such tags, but they come from another node. */
        if (tag.value.size == 0 ||
            (slice_equal(tag.name, own.name) && slice_equal(tag.value, own.value)))
            continue;
        tag.value = as_utf8(tag.value, &room);
        if (!stays || !insert(ret_labels, tag))
            renamed[renamed_count++] = tag;
    }
    for (uint32_t i = 0; i < renamed_count; i++) {
        struct tag label = {{room, put_classic(room, 0, renamed[i].name, false)}, renamed[i].value};

        while (!insert(ret_labels, label))
            room[label.name.size++] = '_';
        room += label.name.size;
    }
}
