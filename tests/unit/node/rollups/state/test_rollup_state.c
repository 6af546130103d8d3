/* The progress of continuous queries in a mark. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/meta/rollup_list.h"
#include "node/rollups/state/rollup_state.h"
#include "storage/disk/file.h"

/* Returns its head, which borrows from *ret_golden. */
static struct rollup_head check_golden(const char *path, struct rollup_progress *progress,
                                       uint8_t **ret_golden)
{
    struct rollup_progress other = {.id = 6}, ignored = *progress;
    struct rollup_head head;
    struct bytes bytes = {0};
    struct slice state;

    cr_assert_eq(disk_read_all(disk_system(), path, 4096, ret_golden, &state.size), ERR_OK);
    state.data = (const char *)*ret_golden;
    cr_assert_eq(rollup_state_head(state, &head), ERR_OK);
    cr_assert(head.producer == 77 && head.epoch == 9);
    cr_assert_eq(rollup_state_merge(state, &other), ERR_END);
    cr_assert_eq(rollup_state_merge(state, progress), ERR_OK);
    cr_assert(progress->horizon_ns == 60 && progress->seen.to_ns == 600 &&
              progress->pending.count == 2);
    rollup_state_begin(&head, &bytes);
    rollup_state_put(&head, progress, 1, &bytes);
    cr_assert(slice_equal(bytes_slice(&bytes), state));
    state.size--;
    cr_assert_eq(rollup_state_merge(state, &ignored), ERR_CORRUPT);
    **ret_golden = ROLLUP_STATE_VERSION + 1;
    cr_assert_eq(rollup_state_merge(state, &ignored), ERR_VERSION);
    bytes_fini(&bytes);
    return head;
}

Test(rollup_state, version_1_is_read_and_written_again_and_releases_no_rows)
{
    struct rollup_progress progress = {.id = 5, .horizon_ns = INT64_MIN};
    uint8_t *golden;
    struct rollup_head head = check_golden(GOLDEN_DIR "/rollup_state_v1.bin", &progress, &golden);

    cr_assert(head.checked_ns == INT64_MIN && head.needed_ns == INT64_MIN && head.frozen.size == 0);
    free(golden);
}

Test(rollup_state, version_2_is_read_and_written_again)
{
    struct rollup_progress progress = {.id = 5, .horizon_ns = INT64_MIN};
    uint8_t *golden;
    struct rollup_head head = check_golden(GOLDEN_DIR "/rollup_state_v2.bin", &progress, &golden);
    struct reader frozen = reader_on(head.frozen.data, head.frozen.size);
    struct rollup_frozen item;

    cr_assert(head.checked_ns == 1000 && head.needed_ns == 120 && head.working_ns == 480);
    cr_assert(progress.lost.count == 2 && progress.lost.range.to_ns == 120);
    cr_assert(rollup_frozen_next(&frozen, &item) && !item.is_series && item.last_ns == 89);
    cr_assert(rollup_frozen_next(&frozen, &item) && item.is_series && item.first_ns == 200);
    free(golden);
}

Test(rollup_state, the_most_queries_with_the_most_ranges_fit_and_lose_no_window)
{
    struct rollup_progress progress = {0}, back = {.id = ROLLUPS_PER_SOURCE};
    struct rollup_frozen item = {.table = {"t", 1}, .is_series = true};
    struct rollup_head head = {.version = ROLLUP_STATE_VERSION};
    struct bytes bytes = {0}, frozen = {0};

    for (int64_t i = 0; i < ROLLUP_RANGES_MAX; i++)
        rollup_windows_add(&progress.pending, (struct rollup_range){2 * i, 2 * i + 1});
    while (frozen.size < ROLLUP_FROZEN_SIZE_MAX - 32) {
        item.first_ns = item.last_ns += 2;
        rollup_frozen_add(&frozen, &item, (struct rollup_present){INT64_MAX, INT64_MAX});
    }
    head.frozen = bytes_slice(&frozen);
    rollup_state_begin(&head, &bytes);
    for (progress.id = 1; progress.id <= ROLLUPS_PER_SOURCE; progress.id++)
        rollup_state_put(&head, &progress, ROLLUPS_PER_SOURCE, &bytes);
    cr_assert_leq(bytes.size, ROLLUP_STATE_SIZE_MAX);
    cr_assert_eq(rollup_state_merge(bytes_slice(&bytes), &back), ERR_OK);
    for (uint32_t i = 0, at = 0; i < ROLLUP_RANGES_MAX; i++) {
        at += back.pending.ranges[at].to_ns <= 2 * i;
        cr_assert(at < back.pending.count && back.pending.ranges[at].from_ns <= 2 * i);
    }
    bytes_fini(&frozen);
    bytes_fini(&bytes);
}
