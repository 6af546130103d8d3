#include <criterion/criterion.h>

#include "storage/compaction/seal_due.h"

Test(seal_due, comes_within_a_cycle_of_the_least_age_and_then_once_a_cycle)
{
    for (uint32_t shard = 0; shard < 64; shard++)
        for (uint64_t since_ms = 0; since_ms < 2 * SEAL_DUE_CYCLE_MS; since_ms += 499) {
            uint64_t due_ms = seal_due_ms(shard, since_ms);

            cr_assert_geq(due_ms, since_ms + SEAL_DUE_AGE_MIN_MS);
            cr_assert_lt(due_ms, since_ms + SEAL_DUE_AGE_MIN_MS + SEAL_DUE_CYCLE_MS);
            cr_assert_eq(seal_due_ms(shard, due_ms + 1500), due_ms + SEAL_DUE_CYCLE_MS);
        }
}

Test(seal_due, keeps_shards_apart_that_began_together)
{
    for (uint32_t shards = 2; shards <= 32; shards++)
        for (uint32_t other = 0; other + 1 < shards; other++) {
            uint64_t a_ms = seal_due_ms(shards - 1, 12345), b_ms = seal_due_ms(other, 12345);

            cr_assert_geq(a_ms > b_ms ? a_ms - b_ms : b_ms - a_ms, SEAL_DUE_CYCLE_MS / shards / 3);
        }
}
