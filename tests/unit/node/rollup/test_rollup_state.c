/* The progress of continuous queries in a mark. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/rollup/rollup_list.h"
#include "node/rollup/rollup_state.h"
#include "storage/disk/file.h"

Test(rollup_state, the_golden_state_is_read_and_written_again)
{
    struct rollup_progress progress = {.id = 5, .horizon_ns = INT64_MIN}, other = {.id = 6};
    struct bytes bytes = {0};
    struct slice state;
    uint8_t *golden;

    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/rollup_state_v1.bin", 4096, &golden, &state.size),
        ERR_OK);
    state.data = (const char *)golden;
    cr_assert_eq(rollup_state_producer(state), 77);
    cr_assert_eq(rollup_state_merge(state, &other), ERR_END);
    cr_assert_eq(rollup_state_merge(state, &progress), ERR_OK);
    cr_assert(progress.horizon_ns == 60 && progress.seen.to_ns == 600 &&
              progress.pending.count == 2);
    rollup_state_begin(77, 9, &bytes);
    rollup_state_put(&progress, 1, &bytes);
    cr_assert(slice_equal(rollup_list_of(&bytes), state));
    state.size--;
    cr_assert_eq(rollup_state_merge(state, &progress), ERR_CORRUPT);
    golden[0]++;
    cr_assert_eq(rollup_state_merge(state, &progress), ERR_VERSION);
    bytes_fini(&bytes);
    free(golden);
}

Test(rollup_state, the_most_queries_with_the_most_ranges_fit_and_lose_no_window)
{
    struct rollup_progress progress = {0}, back = {.id = ROLLUPS_PER_SOURCE};
    struct bytes bytes = {0};

    for (int64_t i = 0; i < ROLLUP_RANGES_MAX; i++)
        rollup_windows_add(&progress.pending, (struct rollup_range){2 * i, 2 * i + 1});
    rollup_state_begin(1, 1, &bytes);
    for (progress.id = 1; progress.id <= ROLLUPS_PER_SOURCE; progress.id++)
        rollup_state_put(&progress, ROLLUPS_PER_SOURCE, &bytes);
    cr_assert_leq(bytes.size, ROLLUP_STATE_SIZE_MAX);
    cr_assert_eq(rollup_state_merge(rollup_list_of(&bytes), &back), ERR_OK);
    for (uint32_t i = 0, at = 0; i < ROLLUP_RANGES_MAX; i++) {
        at += back.pending.ranges[at].to_ns <= 2 * i;
        cr_assert(at < back.pending.count && back.pending.ranges[at].from_ns <= 2 * i);
    }
    bytes_fini(&bytes);
}
