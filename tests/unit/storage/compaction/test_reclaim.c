/* The estimate of replaced rows, and the merges that free them. */
#include "storage/compaction/reclaim.h"

#include <criterion/criterion.h>
#include <string.h>

#include "tests/support/seed.h"

enum { SEGMENTS_MAX = 200, WINDOW = 100, BYTES = 1000 };

static struct compact_segment segments[SEGMENTS_MAX];
static struct seal_compaction merges[SEGMENTS_MAX];
static uint32_t count;

static void add(uint64_t index, int64_t first_ns, int64_t last_ns, uint64_t bytes)
{
    segments[count] =
        (struct compact_segment){.number = count + 1,
                                 .last_index = index,
                                 .bytes = bytes,
                                 .window_first_ns = first_ns / WINDOW * WINDOW,
                                 .window_last_ns = last_ns / WINDOW * WINDOW + WINDOW - 1,
                                 .time_min_ns = first_ns,
                                 .time_max_ns = last_ns};
    count++;
}

static struct reclaim plan(uint64_t bytes_max)
{
    struct reclaim reclaim = {.size_limit = 4 * BYTES,
                              .bytes_max = bytes_max,
                              .compactions = merges,
                              .capacity = SEGMENTS_MAX};
    struct compact_segment copy[SEGMENTS_MAX];

    memcpy(copy, segments, sizeof copy);
    reclaim_plan(&reclaim, copy, count);
    return reclaim;
}

Test(reclaim, a_repeated_range_is_merged_with_what_it_replaces)
{
    static const int64_t starts[] = {0, 10, 20, 10, 20, 30};

    for (uint32_t i = 0; i < 6; i++)
        add(i + 1, starts[i], starts[i] + 9, BYTES);
    cr_assert_eq(plan(UINT32_MAX).replaced_bytes, 2 * BYTES);
    cr_assert(merges[0].count == 4 && merges[0].inputs[0] == 2);
    cr_assert_eq(plan(2 * BYTES).replaced_bytes, 0, "no merge could free them");
}

Test(reclaim, a_stream_with_late_rows_is_not_merged_into_one_segment)
{
    for (uint32_t i = 0; i < 6; i++)
        add(i + 1, i * 10, i * 10 + 15, BYTES);
    cr_assert_eq(plan(UINT32_MAX).replaced_bytes, 0);
}

Test(reclaim, a_small_correction_does_not_rewrite_a_large_segment)
{
    add(1, 0, 99, 100 * BYTES);
    add(2, 5, 5, BYTES);
    cr_assert_eq(plan(UINT32_MAX).replaced_bytes, BYTES);
    cr_assert_eq(plan(UINT32_MAX).count, 0);
}

Test(reclaim, replicas_accept_every_planned_merge)
{
    uint64_t seed = seed_of_run("reclaim");
    uint32_t planned = 0, at[SEAL_INPUTS_MAX];

    for (int round = 0; round < 100; round++) {
        uint64_t index = 1, bytes_max = BYTES * (1 + seed_below(&seed, 200));
        uint64_t width = 1 + seed_below(&seed, WINDOW);
        bool taken[SEGMENTS_MAX] = {0};
        struct reclaim reclaim;

        for (count = 0; count < SEGMENTS_MAX; index += seed_below(&seed, 2)) {
            int64_t first_ns = (int64_t)seed_below(&seed, 10 * WINDOW);

            add(index, first_ns, first_ns + (int64_t)seed_below(&seed, width),
                seed_below(&seed, 3) * BYTES);
        }
        reclaim = plan(bytes_max);
        for (uint32_t i = 0; i < reclaim.count; i++, planned++) {
            uint64_t bytes = 0;

            cr_assert(compact_plan_allows(segments, count, &merges[i], at));
            for (uint32_t n = 0; n < merges[i].count; n++) {
                if (taken[at[n]])
                    cr_assert_fail("segment %u is in two merges", at[n]);
                taken[at[n]] = true;
                bytes += segments[at[n]].bytes;
            }
            cr_assert_leq(bytes, bytes_max);
        }
    }
    cr_assert_gt(planned, 0);
}
