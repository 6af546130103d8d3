#include "storage/catalog/position_set.h"

#include <string.h>

#include "storage/base/integers.h"

enum err position_set_copy(const struct buf *set, uint32_t count, struct buf **ret_set)
{
    struct buf *copy = buf_new(count / 8 + 1);

    if (copy == NULL)
        return err_set(ERR_NO_MEMORY, "a bit for each of %u series", count);
    copy->size = count / 8 + 1;
    memset(copy->bytes, 0, copy->size);
    if (set != NULL)
        memcpy(copy->bytes, set->bytes, set->size < copy->size ? set->size : copy->size);
    *ret_set = copy;
    return ERR_OK;
}

enum err position_set_trim(struct buf **set)
{
    struct buf *old = *set, *trimmed = NULL;
    uint32_t size = old != NULL ? old->size : 0;

    while (size > 0 && old->bytes[size - 1] == 0)
        size--;
    if (size > 0 && size == old->size)
        return ERR_OK;
    if (size > 0 && position_set_copy(old, 8 * size - 1, &trimmed) != ERR_OK)
        return ERR_NO_MEMORY;
    buf_unref(old);
    *set = trimmed;
    return ERR_OK;
}

uint32_t position_set_next(const struct buf *set, uint32_t first, uint32_t end)
{
    uint64_t at = first;

    while (set != NULL && at < end && at / 8 < set->size) {
        uint32_t bits = (uint32_t)set->bytes[at / 8] >> at % 8;

        if (bits != 0) {
            at += (uint32_t)__builtin_ctz(bits);
            return at < end ? (uint32_t)at : end;
        }
        at += 8 - at % 8;
    }
    return end;
}

static uint32_t byte_at(const struct buf *set, uint32_t at)
{
    return set != NULL && at < set->size ? set->bytes[at] : 0;
}

uint32_t position_set_next_absent(const struct buf *set, uint32_t first, uint32_t end)
{
    while (first < end && position_set_has(set, first))
        first += first % 8 == 0 && set->bytes[first / 8] == 0xff ? 8 : 1;
    return first < end ? first : end;
}

void position_set_add_from(struct buf *set, const struct buf *from, uint32_t first, uint32_t end)
{
    while (first < end) {
        uint32_t width = min_u32(8 - first % 8, end - first);

        set->bytes[first / 8] |=
            (uint8_t)(byte_at(from, first / 8) & ((1u << width) - 1) << first % 8);
        first += width;
    }
}

void position_set_subtract(struct buf *set, const struct buf *other)
{
    for (uint32_t i = 0; other != NULL && i < other->size && i < set->size; i++)
        set->bytes[i] &= (uint8_t)~other->bytes[i];
}

void position_set_clear(struct buf *set, uint32_t first, uint32_t end)
{
    for (; first < end && first % 8 != 0; first++)
        (void)position_set_remove(set, first);
    for (; first < end && end % 8 != 0; end--)
        (void)position_set_remove(set, end - 1);
    if (first < end)
        memset(set->bytes + first / 8, 0, (end - first) / 8);
}

enum err position_set_squeeze(const struct buf *set, uint32_t count, const struct buf *gone,
                              uint32_t gone_count, struct buf **ret_set)
{
    struct buf *squeezed = NULL;

    /* The worker waits for this, so only the positions that stay in the set are visited. */
    for (uint32_t from = 0, to = 0; set != NULL && from < count; from += 8) {
        uint32_t stay = ~byte_at(gone, from / 8) & ((1u << min_u32(8, count - from)) - 1);

        for (uint32_t bits = byte_at(set, from / 8) & stay; bits != 0; bits &= bits - 1) {
            if (squeezed == NULL &&
                position_set_copy(NULL, count - gone_count, &squeezed) != ERR_OK)
                return ERR_NO_MEMORY;
            position_set_add(squeezed,
                             to + (uint32_t)__builtin_popcount(stay & ~bits & (bits - 1)));
        }
        to += (uint32_t)__builtin_popcount(stay);
    }
    *ret_set = squeezed;
    return ERR_OK;
}
