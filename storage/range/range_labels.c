#include "storage/range/range_labels.h"

#include <stdlib.h>

#include "storage/base/varint.h"
#include "storage/text/encoding.h"

static const struct slice name_label = {RANGE_LABELS_NAME, sizeof RANGE_LABELS_NAME - 1};

/* ---- Names --------------------------------------------------------------------------------- */

size_t range_labels_put_classic(char *name, size_t size, struct slice part, bool colons)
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

static bool is_ascii(struct slice text)
{
    uint64_t all = 0, word;
    size_t at = 0;

    for (; at + sizeof word <= text.size; at += sizeof word) {
        memcpy(&word, text.data + at, sizeof word);
        all |= word;
    }
    for (; at < text.size; at++)
        all |= (uint8_t)text.data[at];
    return (all & UINT64_C(0x8080808080808080)) == 0;
}

static bool is_utf8(struct slice text)
{
    return is_ascii(text) || encoding_valid(text) == text.size;
}

/* ---- Labels -------------------------------------------------------------------------------- */

/* The names of a series mostly differ in their first byte, which saves a call of memcmp(). */
static inline int compare_names(struct slice one, struct slice other)
{
    if (one.size > 0 && other.size > 0 && one.data[0] != other.data[0])
        return (uint8_t)one.data[0] - (uint8_t)other.data[0];
    return slice_compare(one, other);
}

/* Insert a label in order. Returns false if its name is taken. */
static bool insert(struct range_labels *labels, struct tag label)
{
    uint32_t at = labels->count;
    int order = 1;

    while (at > 0 && (order = compare_names(label.name, labels->labels[at - 1].name)) < 0)
        at--;
    if (order == 0)
        return false;
    for (uint32_t to = labels->count++; to > at; to--)
        labels->labels[to] = labels->labels[to - 1];
    labels->labels[at] = label;
    return true;
}

/* A single value that is not UTF-8 would make Prometheus reject the whole response. So such a value
 * is converted, into *buffer. */
static struct slice as_utf8(struct slice value, char **buffer)
{
    if (is_utf8(value))
        return value;
    value = (struct slice){*buffer, encoding_to_utf8(value, *buffer)};
    *buffer += value.size;
    return value;
}

void range_labels_of(const char *name, const struct tag *tags, uint32_t count, bool classic,
                     struct range_labels *ret_labels)
{
    struct tag own = {name_label, slice_from_text(name)}, renamed[TAG_COUNT_MAX];
    char *buffer = ret_labels->text, spelled[RANGE_NAME_CAPACITY];
    size_t size = 0;
    uint32_t renamed_count = 0;

    ret_labels->labels[0] = own;
    ret_labels->count = 1;
    for (uint32_t i = 0; i < count; i++) {
        struct tag tag = tags[i];
        bool stays =
            classic
                ? slice_equal(tag.name, (struct slice){spelled, range_labels_put_classic(
                                                                    spelled, 0, tag.name, false)})
                : is_utf8(tag.name);

        size += tag.name.size + ENCODING_GROWTH_MAX * tag.value.size;
        if (size > 3 * KEY_SIZE_MAX)
            break; /* No series key is that long, but these tags may come from another node. */
        if (tag.value.size == 0 ||
            (slice_equal(tag.name, own.name) && slice_equal(tag.value, own.value)))
            continue;
        tag.value = as_utf8(tag.value, &buffer);
        if (!stays || !insert(ret_labels, tag))
            renamed[renamed_count++] = tag;
    }
    for (uint32_t i = 0; i < renamed_count; i++) {
        struct tag label = {{buffer, range_labels_put_classic(buffer, 0, renamed[i].name, false)},
                            renamed[i].value};

        while (!insert(ret_labels, label))
            buffer[label.name.size++] = '_';
        buffer += label.name.size;
    }
}

static bool is_selected(struct slice name, const char *const *names, uint32_t count, bool without)
{
    bool is_listed = without && slice_equal(name, name_label);

    for (uint32_t i = 0; i < count && !is_listed; i++) {
        is_listed = (name.size == 0 || names[i][0] == name.data[0]) && /* Saves most strlen()s. */
                    slice_equal(name, slice_from_text(names[i]));
    }
    return is_listed != without;
}

void range_labels_keep(struct range_labels *labels, const char *const *names, uint32_t count,
                       bool without)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < labels->count; i++) {
        if (is_selected(labels->labels[i].name, names, count, without))
            labels->labels[kept++] = labels->labels[i];
    }
    labels->count = kept;
}

/* ---- Encoded labels ------------------------------------------------------------------------ */

static inline uint8_t *put_text(uint8_t *at, struct slice text)
{
    at = varint_put(at, text.size);
    memcpy(at, text.data, text.size);
    return at + text.size;
}

/* Like reader_slice(), but inline for a short text. */
static inline struct slice get_text(struct reader *reader, size_t size_max)
{
    size_t left = reader_left(reader), size = left > 0 ? reader->at[0] : 0;

    if (size >= left || size >= 0x80) {
        struct reader copy = *reader; /* This lets the caller keep its reader in registers. */
        struct slice text = reader_slice(&copy, size_max);

        *reader = copy;
        return text;
    }
    reader->at += 1 + size;
    return (struct slice){(const char *)reader->at - size, size};
}

void range_labels_encode(const struct range_labels *labels, struct bytes *out)
{
    size_t most = 0;
    uint8_t *at;

    for (uint32_t i = 0; i < labels->count; i++)
        most += 2 * VARINT_SIZE_MAX + labels->labels[i].name.size + labels->labels[i].value.size;
    at = most > 0 ? bytes_add(out, most) : NULL;
    if (at == NULL)
        return;
    for (uint32_t i = 0; i < labels->count; i++)
        at = put_text(put_text(at, labels->labels[i].name), labels->labels[i].value);
    out->size = (size_t)(at - out->data);
}

bool range_labels_encode_plain(const char *name, struct slice key, struct bytes *out)
{
    struct reader reader = reader_on(key.data, key.size);
    const uint8_t *tags, *place; /* The label __name__ goes to `place`. */

    if (!is_ascii(key))
        return false;
    (void)get_text(&reader, SIZE_MAX); /* The database. */
    (void)get_text(&reader, SIZE_MAX); /* The table. */
    for (tags = place = reader.at; reader_left(&reader) > 0;) {
        int order = compare_names(get_text(&reader, SIZE_MAX), name_label);

        if (order == 0 || get_text(&reader, SIZE_MAX).size == 0)
            return false;
        place = order < 0 ? reader.at : place;
    }
    if (!reader_done(&reader))
        return false;
    bytes_put(out, tags, (size_t)(place - tags));
    bytes_put_string(out, name_label.data, name_label.size);
    bytes_put_string(out, name, strlen(name));
    bytes_put(out, place, (size_t)(reader.at - place));
    return true;
}

void range_labels_select(struct slice labels, const char *const *names, uint32_t count,
                         bool without, struct bytes *out)
{
    struct reader reader = reader_on(labels.data, labels.size);

    while (reader_left(&reader) > 0) {
        const uint8_t *start = reader.at;
        struct slice name = get_text(&reader, SIZE_MAX);

        (void)get_text(&reader, SIZE_MAX);
        if (is_selected(name, names, count, without))
            bytes_put(out, start, (size_t)(reader.at - start));
    }
}

/* Equal labels must have equal bytes, so a varint that is longer than necessary is invalid too. */
bool range_labels_are_valid(struct slice labels)
{
    struct reader reader = reader_on(labels.data, labels.size);
    struct slice before = {"", 0};
    size_t shortest = 0;

    while (reader_left(&reader) > 0) {
        struct slice name = get_text(&reader, RANGE_NAME_CAPACITY);
        struct slice value = get_text(&reader, 2 * TAG_VALUE_SIZE_MAX);

        if (value.size == 0 || compare_names(before, name) >= 0)
            return false;
        shortest += 2 + name.size + value.size + (name.size >> 7 > 0) + (value.size >> 7 > 0) +
                    (value.size >> 14 > 0);
        before = name;
    }
    return reader_done(&reader) && shortest == labels.size;
}

/* ---- Sorting ------------------------------------------------------------------------------- */

/* Series that are compared mostly share their first labels, so only the first text with a different
 * byte is decoded on both sides. */
int range_labels_compare(struct slice left, struct slice right)
{
    size_t shorter = left.size < right.size ? left.size : right.size, same = 0;
    struct reader one = reader_on(left.data, left.size), other;
    struct slice text;

    while (same + 8 <= shorter && memcmp(left.data + same, right.data + same, 8) == 0)
        same += 8;
    while (same < shorter && left.data[same] == right.data[same])
        same++;
    if (same == shorter)
        return (left.size > shorter) - (right.size > shorter);
    do {
        size_t start = left.size - reader_left(&one);

        other = reader_on(right.data + start, right.size - start);
        text = get_text(&one, SIZE_MAX);
    } while (left.size - reader_left(&one) <= same);
    return slice_compare(text, get_text(&other, SIZE_MAX));
}

/* Neighbors in a sorted list share most of their labels, which qsort() would compare again and
 * again. This merge sort remembers how much each item shares with the one before it. Of the next
 * items of two sorted lists, the one that shares more with the last result comes first. Only if
 * they share as much are their remaining texts compared. */
struct sorted {
    const char *data;
    uint32_t size;
    uint32_t shared; /* The bytes of the leading texts that it shares with the previous item. */
};

/* Compare two items that share `*shared` bytes of texts, and advance that to all they share. */
static inline int compare_from(struct sorted one, struct sorted other, uint32_t *shared)
{
    struct reader left = reader_on(one.data + *shared, one.size - *shared);
    struct reader right = reader_on(other.data + *shared, other.size - *shared);

    while (reader_left(&left) > 0 && reader_left(&right) > 0) {
        struct slice own = get_text(&left, SIZE_MAX), others = get_text(&right, SIZE_MAX);

        if (!slice_equal_short(own, others))
            return slice_compare(own, others);
        *shared = one.size - (uint32_t)reader_left(&left);
    }
    return (reader_left(&left) > 0) - (reader_left(&right) > 0);
}

/* `scratch` has space for count / 2 items. */
static void merge_sort(struct sorted *items, uint32_t count, struct sorted *scratch)
{
    struct sorted *left = scratch, *left_end = scratch + count / 2;
    struct sorted *right = items + count / 2, *right_end = items + count;

    if (count < 2)
        return;
    merge_sort(items, count / 2, scratch);
    merge_sort(right, count - count / 2, scratch);
    memcpy(scratch, items, count / 2 * sizeof *items);
    while (left < left_end && right < right_end) {
        bool takes_right = right->shared > left->shared;

        if (right->shared == left->shared) {
            uint32_t shared = left->shared;

            takes_right = compare_from(*left, *right, &shared) > 0;
            (takes_right ? left : right)->shared = shared;
        }
        *items++ = takes_right ? *right++ : *left++;
    }
    memcpy(items, left, (size_t)(left_end - left) * sizeof *items);
}

bool range_labels_sort(struct slice *labels, uint32_t count)
{
    struct sorted *items = reallocarray(NULL, (size_t)count + count / 2 + 1, sizeof *items);

    if (items == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        items[i] = (struct sorted){labels[i].data, (uint32_t)labels[i].size, 0};
    merge_sort(items, count, items + count);
    for (uint32_t i = 0; i < count; i++)
        labels[i] = (struct slice){items[i].data, items[i].size};
    free(items);
    return true;
}
