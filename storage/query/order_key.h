/*
 * order_key.h - the tags of a series as bytes that sort as ordered answers do.
 *
 *     the tags that the query groups by | 1 | the other tags
 *     a tag:  its name, each byte inverted | 255 | its value | 2       a byte b below 4 is 3, b + 4
 *
 * So series sort by the values of their tags, taken in the order of the names, and a missing tag
 * sorts first. A key has no NUL. Keys travel between nodes: the format never changes.
 *
 * LABELS   Prometheus compares name, value, name, value, ..., and has __name__ among them. Such a
 *          key begins with 2, a tag is its name | 2 | its value | 2, and the group has an empty
 *          __name__ in its place, which is no tag.
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_ORDER_KEY_H
#define STORAGE_QUERY_ORDER_KEY_H

#include "storage/query/query.h"

enum { ORDER_KEY_MAX = 3 * KEY_SIZE_MAX + 1 }; /* A NUL in a name is shown as three bytes. */

/** The columns of a slice of rows (struct query_slice). */
enum order_column {
    ORDER_TIME,
    ORDER_SERIES, /* Of kind COLUMN_TIME: the number of the slice's first row of the same series. */
    ORDER_KEY,    /* A tag that only such first rows have. */
    ORDER_FIELDS, /* From here on. */
};

struct order_key {
    const char *data; /* Borrowed. */
    uint32_t size;
    uint32_t group_size; /* Bytes at the start that all series of its group have. */
};

/** The tags of a key: those of the group in order of their names, then the others likewise. */
struct order_tags {
    struct tag tags[TAG_COUNT_MAX]; /* They borrow from `text`. */
    uint32_t count, group_count;
    char text[ORDER_KEY_MAX];
};

/** The key of a series, in `room`. */
struct order_key order_key_write(const struct key_parts *parts, const struct query *query,
                                 char room[ORDER_KEY_MAX]);
/** Take any bytes as a key. Those beyond ORDER_KEY_MAX are left out. */
struct order_key order_key_of(struct slice bytes);
/** Take a key apart. Bytes that order_key_write() did not make give odd tags, and do no harm. */
void order_key_read(struct order_key key, struct order_tags *ret_tags);
/** The value of a tag; its size is 0 if there is none. */
struct slice order_key_tag(const struct order_tags *tags, struct slice name);

static inline int order_key_compare(struct order_key a, struct order_key b)
{
    return slice_compare((struct slice){a.data, a.size}, (struct slice){b.data, b.size});
}

static inline int order_key_compare_groups(struct order_key a, struct order_key b)
{
    return slice_compare((struct slice){a.data, a.group_size},
                         (struct slice){b.data, b.group_size});
}

#endif
