#include <criterion/criterion.h>

#include "node/write/ingest/evicted_keys.h"

static bool has(const struct evicted_keys *keys, uint64_t wanted)
{
    struct slice key;
    uint64_t tag;

    for (size_t at = 0; evicted_keys_next(keys, &at, &tag, &key);)
        if (tag == wanted)
            return slice_equal(key, (struct slice){(const char *)&tag, sizeof tag});
    return false;
}

Test(evicted_keys, keeps_the_keys_of_a_pipeline_that_never_drains_in_bounded_memory)
{
    enum { IN_FLIGHT = 4, RECORD_BYTES = 17 };
    struct evicted_keys keys = {0};

    for (uint64_t round = 1; round < 100; round++) {
        uint64_t oldest = round > IN_FLIGHT ? round - IN_FLIGHT + 1 : 1;

        evicted_keys_add(&keys, round, (struct slice){(const char *)&round, sizeof round}, round);
        evicted_keys_release(&keys, oldest);
        for (uint64_t needed = oldest; needed <= round; needed++)
            cr_assert(has(&keys, needed));
        cr_assert_leq(evicted_keys_bytes(&keys), 2 * IN_FLIGHT * RECORD_BYTES);
    }
    evicted_keys_release(&keys, UINT64_MAX);
    cr_assert_eq(evicted_keys_bytes(&keys), 0);
    evicted_keys_fini(&keys);
}
