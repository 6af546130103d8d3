#include "storage/catalog/catalog_values.h"

#include <string.h>

#include "storage/base/varint.h"

static uint32_t block_start(const struct catalog_values *values, uint32_t block)
{
    uint32_t start;

    memcpy(&start, values->index + (size_t)block * sizeof start, sizeof start);
    return start;
}

/* False if the bytes of the block are not inside the list. */
static inline bool find_block(const struct catalog_values *values, uint32_t block,
                              const uint8_t **ret_at, const uint8_t **ret_end)
{
    uint64_t start = block_start(values, block);
    uint64_t end = block + 1 < catalog_values_blocks(values->count, values->shift)
                       ? block_start(values, block + 1)
                       : values->size;

    if (start > end || end > values->size)
        return false;
    *ret_at = values->blocks + start;
    *ret_end = values->blocks + end;
    return true;
}

/* Read a number of the list. Nearly always it has one byte. */
static inline const uint8_t *get_size(const uint8_t *at, const uint8_t *end, uint64_t *ret_size)
{
    if (at < end && *at < 0x80) {
        *ret_size = *at;
        return at + 1;
    }
    return varint_get(at, end, ret_size);
}

/* Read the first value of a block, which is stored in full. NULL: it is damaged. */
static inline const uint8_t *first_of_block(const uint8_t *at, const uint8_t *end,
                                            struct slice *ret_value)
{
    uint64_t size = 0;

    at = get_size(at, end, &size);
    if (at == NULL || size > (uint64_t)(end - at) || size > TAG_VALUE_SIZE_MAX)
        return NULL;
    *ret_value = (struct slice){(const char *)at, (size_t)size};
    return at + size;
}

/* Decode values up to the rank before `until`, which is in the block of walk->next. Returns false,
 * and ends the walk, where bytes are wrong. */
static inline bool advance(struct catalog_values_walk *walk, uint32_t until)
{
    const struct catalog_values *values = walk->values;
    const uint8_t *at = walk->at, *end = walk->end, *list_end = values->blocks + values->size;
    bool is_first = walk->next % (1u << values->shift) == 0;
    uint32_t left = until - walk->next;
    size_t size = walk->size;

    walk->next = values->count;
    if (is_first && !find_block(values, (until - 1) >> values->shift, &at, &end))
        return false;
    for (; left > 0; left--, is_first = false) {
        size_t shared = 0, more;
        uint64_t number = 0;

        if (!is_first && end - at >= 2 && (at[0] | at[1]) < 0x80) {
            shared = *at++;
            more = *at++;
        } else {
            if (!is_first && ((at = get_size(at, end, &number)) == NULL || number > size))
                return false;
            shared = (size_t)number;
            if ((at = get_size(at, end, &number)) == NULL || number > TAG_VALUE_SIZE_MAX)
                return false;
            more = (size_t)number;
        }
        if (shared > size || more > (size_t)(end - at) || shared + more > TAG_VALUE_SIZE_MAX)
            return false;
        /* A copy of a constant size needs no call. */
        if (more <= CATALOG_VALUES_COPY && list_end - at >= CATALOG_VALUES_COPY)
            memcpy(walk->text + shared, at, CATALOG_VALUES_COPY);
        else
            memcpy(walk->text + shared, at, more);
        at += more;
        size = shared + more;
    }
    walk->at = at;
    walk->end = end;
    walk->size = (uint32_t)size;
    walk->next = until;
    return true;
}

static void start_block(struct catalog_values_walk *walk, const struct catalog_values *values,
                        uint32_t rank)
{
    walk->values = values;
    walk->at = walk->end = NULL;
    walk->size = 0;
    walk->next = rank >> values->shift << values->shift;
}

void catalog_values_seek(struct catalog_values_walk *walk, const struct catalog_values *values,
                         uint32_t rank)
{
    start_block(walk, values, rank);
    if (rank >= values->count)
        walk->next = values->count;
    else if (walk->next < rank)
        (void)advance(walk, rank);
}

bool catalog_values_next(struct catalog_values_walk *walk, struct slice *ret_value)
{
    if (walk->next >= walk->values->count || !advance(walk, walk->next + 1))
        return false;
    *ret_value = (struct slice){walk->text, walk->size};
    return true;
}

struct slice catalog_values_get(const struct catalog_values *values, uint32_t rank,
                                struct catalog_values_walk *walk)
{
    struct slice value = {NULL, 0};

    if (rank >= values->count)
        return value;
    if (rank % (1u << values->shift) == 0) {
        const uint8_t *at, *end;

        if (find_block(values, rank >> values->shift, &at, &end))
            (void)first_of_block(at, end, &value);
        return value;
    }
    start_block(walk, values, rank);
    return advance(walk, rank + 1) ? (struct slice){walk->text, walk->size} : value;
}

void catalog_values_prefetch(const struct catalog_values *values, uint32_t rank, bool deep)
{
    uint32_t block = rank >> values->shift;

    if (rank >= values->count)
        return;
    if (deep)
        __builtin_prefetch(values->blocks + block_start(values, block));
    else
        __builtin_prefetch(values->index + (size_t)block * sizeof(uint32_t));
}

uint32_t catalog_values_lower_bound(const struct catalog_values *values, struct slice text,
                                    struct catalog_values_walk *walk)
{
    uint32_t low = 0, high = catalog_values_blocks(values->count, values->shift);
    struct slice value;

    /* Find the last block whose first value is not above the text. */
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        const uint8_t *at, *end;

        if (find_block(values, middle, &at, &end) && first_of_block(at, end, &value) != NULL &&
            slice_compare(value, text) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0)
        return 0;
    catalog_values_seek(walk, values, (low - 1) << values->shift);
    while (catalog_values_next(walk, &value)) {
        if (slice_compare(value, text) >= 0)
            return walk->next - 1;
    }
    return values->count;
}

uint32_t catalog_values_upper_bound(const struct catalog_values *values, struct slice text,
                                    struct catalog_values_walk *walk)
{
    uint32_t rank = catalog_values_lower_bound(values, text, walk);
    struct slice found = catalog_values_get(values, rank, walk);

    return rank + (found.data != NULL && slice_equal(found, text));
}
