#include "node/rollups/state/rollup_frozen.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

/* How coarsely a list is merged. Items that are equal at the chosen grain become one. BY_TAGS joins
 * only items that cover several series, such as those of repeated pruning. */
enum grain { BY_SPAN, BY_TAGS, BY_SERIES, BY_TABLE, BY_NOTHING };

static void put_item(const struct rollup_frozen *item, struct bytes *out)
{
    bytes_put_string(out, item->table.data, item->table.size);
    bytes_put_u8(out, item->is_series);
    bytes_put_string(out, item->tags.data, item->tags.size);
    bytes_put_u64(out, (uint64_t)item->first_ns);
    bytes_put_u64(out, (uint64_t)item->last_ns);
}

bool rollup_frozen_next(struct reader *list, struct rollup_frozen *ret_item)
{
    struct rollup_frozen item;

    if (reader_left(list) == 0)
        return false;
    item.table = reader_slice(list, SIZE_MAX);
    item.is_series = reader_u8(list) != 0;
    item.tags = reader_slice(list, SIZE_MAX);
    item.first_ns = (int64_t)reader_u64(list);
    item.last_ns = (int64_t)reader_u64(list);
    list->bad |= item.first_ns > item.last_ns ||
                 (item.table.size == 0 && (item.is_series || item.tags.size > 0));
    if (!list->bad)
        *ret_item = item;
    return !list->bad;
}

bool rollup_frozen_next_tag(struct reader *tags, struct tag *ret_tag)
{
    if (reader_left(tags) == 0)
        return false;
    ret_tag->name = reader_slice(tags, SIZE_MAX);
    ret_tag->value = reader_slice(tags, SIZE_MAX);
    return !tags->bad;
}

bool rollup_frozen_has_tag(struct slice tags, struct tag tag)
{
    struct reader reader = reader_on(tags.data, tags.size);
    struct tag own;

    while (rollup_frozen_next_tag(&reader, &own)) {
        if (slice_equal(own.name, tag.name))
            return slice_equal(own.value, tag.value);
    }
    return false;
}

/* Whether `outer` covers every series of `inner`, regardless of their times. */
static bool has_series_of(const struct rollup_frozen *outer, const struct rollup_frozen *inner)
{
    struct reader tags = reader_on(outer->tags.data, outer->tags.size);
    struct tag tag;

    if (outer->table.size > 0 && !slice_equal(outer->table, inner->table))
        return false;
    if (outer->is_series)
        return inner->is_series && slice_equal(outer->tags, inner->tags);
    while (rollup_frozen_next_tag(&tags, &tag)) {
        if (!rollup_frozen_has_tag(inner->tags, tag))
            return false;
    }
    return true;
}

/* Add an item at the given grain. If the list has an item for the same series, and the grain allows
 * it, the times of that item are widened in place: they are the last 16 bytes that were read. */
static void insert(struct bytes *list, struct rollup_frozen item, enum grain grain)
{
    struct reader reader = reader_on(list->data, list->size);
    struct rollup_frozen known;

    if (grain >= BY_TABLE)
        item = (struct rollup_frozen){
            .table = {item.table.data, grain == BY_TABLE ? item.table.size : 0},
            .first_ns = item.first_ns,
            .last_ns = item.last_ns};
    while (rollup_frozen_next(&reader, &known)) {
        int64_t times_ns[] = {item.first_ns < known.first_ns ? item.first_ns : known.first_ns,
                              item.last_ns > known.last_ns ? item.last_ns : known.last_ns};
        bool overlaps = item.first_ns <= known.last_ns && known.first_ns <= item.last_ns;

        if (!has_series_of(&known, &item))
            continue;
        if (times_ns[0] == known.first_ns && times_ns[1] == known.last_ns)
            return;
        if (has_series_of(&item, &known) &&
            (overlaps || grain >= (item.is_series ? BY_SERIES : BY_TAGS))) {
            CHECK(list->data != NULL);
            memcpy(list->data + list->size - reader_left(&reader) - sizeof times_ns, times_ns,
                   sizeof times_ns);
            return;
        }
    }
    put_item(&item, list);
}

/* Merge the items in closed windows at one grain, and the others at another. A merged item ends
 * where one of its parts did. Without the future, it therefore reaches an open window only if that
 * part did. */
static void coarsen(struct bytes *list, enum grain closed, enum grain open,
                    struct rollup_present present)
{
    struct reader reader = reader_on(list->data, list->size);
    struct bytes next = {.failed = list->failed};
    struct rollup_frozen item;

    /* At that grain, one item remains of each kind, which always fits. */
    CHECK(closed <= BY_NOTHING);
    CHECK(open <= BY_NOTHING);
    while (rollup_frozen_next(&reader, &item)) {
        item.last_ns = min_i64(item.last_ns, present.now_ns);
        if (item.first_ns <= item.last_ns)
            insert(&next, item, item.last_ns < present.open_ns ? closed : open);
    }
    bytes_fini(list);
    *list = next;
}

static size_t open_size(const struct bytes *list, int64_t open_ns)
{
    struct reader reader = reader_on(list->data, list->size);
    struct rollup_frozen item;
    size_t size = 0;

    for (size_t left = list->size; rollup_frozen_next(&reader, &item); left = reader_left(&reader))
        size += item.last_ns >= open_ns ? left - reader_left(&reader) : 0;
    return size;
}

void rollup_frozen_add(struct bytes *list, const struct rollup_frozen *item,
                       struct rollup_present present)
{
    enum grain closed = BY_SPAN, open = BY_SPAN;

    DCHECK(present.open_ns <= present.now_ns);
    insert(list, *item, BY_SPAN);
    while (list->size > ROLLUP_FROZEN_SIZE_MAX) {
        if (closed < BY_SERIES)
            open = ++closed;
        else if (open_size(list, present.open_ns) > ROLLUP_FROZEN_OPEN_SIZE_MAX)
            open++;
        else
            closed++;
        coarsen(list, closed, open, present);
    }
}

void rollup_frozen_load(struct bytes *list, struct slice stored, struct rollup_present present)
{
    struct reader reader = reader_on(stored.data, stored.size);
    struct rollup_frozen item;

    if (stored.size == 0 || slice_equal(bytes_slice(list), stored))
        return;
    while (rollup_frozen_next(&reader, &item))
        rollup_frozen_add(list, &item, present);
}

bool rollup_frozen_release(struct slice stored, const struct rollup_frozen *released,
                           struct bytes *out)
{
    struct reader reader = reader_on(stored.data, stored.size);
    struct rollup_frozen item;
    bool changed = false;

    while (rollup_frozen_next(&reader, &item)) {
        struct rollup_frozen before = item;

        if (!has_series_of(released, &item) || item.last_ns < released->first_ns ||
            item.first_ns > released->last_ns) {
            put_item(&item, out);
            continue;
        }
        changed = true;
        if (item.first_ns < released->first_ns) {
            before.last_ns = released->first_ns - 1;
            put_item(&before, out);
        }
        if (item.last_ns > released->last_ns) {
            item.first_ns = released->last_ns + 1;
            put_item(&item, out);
        }
    }
    return changed;
}

void rollup_frozen_expire(struct bytes *list, int64_t cutoff_ns)
{
    struct reader reader = reader_on(list->data, list->size);
    struct bytes next = {.failed = list->failed};
    struct rollup_frozen item;

    while (rollup_frozen_next(&reader, &item)) {
        if (item.last_ns >= cutoff_ns)
            put_item(&item, &next);
    }
    bytes_fini(list);
    *list = next;
}
