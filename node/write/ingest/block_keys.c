#include "node/write/ingest/block_keys.h"

#include <stdlib.h>

struct missing_key {
    uint64_t cache_tag; /* First, for array_compare_u64(). */
    uint32_t at;        /* The position of its ID in the list. */
};

static void find_evicted(const struct block_sender *sender, struct missing_key *missing,
                         uint32_t count, struct forgotten_ids *list)
{
    struct slice key;
    uint64_t tag;
    size_t at = 0;

    qsort(missing, count, sizeof *missing, array_compare_u64);
    while (evicted_keys_next(&sender->evicted, &at, &tag, &key)) {
        const struct missing_key *found =
            bsearch(&tag, missing, count, sizeof *missing, array_compare_u64);

        if (found != NULL)
            forgotten_ids_set_key(list, found->at, key);
    }
}

void block_keys_find(struct block_sender *sender, const struct block_series *series, uint32_t count,
                     struct forgotten_ids *list)
{
    struct missing_key *missing = malloc((count + 1u) * sizeof *missing);
    uint32_t missing_count = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = forgotten_ids_find(list, series[i].id);
        struct slice key;

        if (at == list->count || series[i].cache_tag == 0)
            continue;
        key = sender->forget_id(sender->ctx, series[i].cache_tag, series[i].id);
        if (key.data != NULL)
            forgotten_ids_set_key(list, at, key);
        else if (missing != NULL)
            missing[missing_count++] = (struct missing_key){series[i].cache_tag, at};
    }
    if (missing_count > 0)
        find_evicted(sender, missing, missing_count, list);
    free(missing);
}
