#include "storage/catalog/position_set.h"

#include <string.h>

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

    for (uint32_t from = 0, to = 0; set != NULL && from < count; from++) {
        if (position_set_has(gone, from))
            continue;
        if (position_set_has(set, from)) {
            if (squeezed == NULL &&
                position_set_copy(NULL, count - gone_count, &squeezed) != ERR_OK)
                return ERR_NO_MEMORY;
            position_set_add(squeezed, to);
        }
        to++;
    }
    *ret_set = squeezed;
    return ERR_OK;
}
