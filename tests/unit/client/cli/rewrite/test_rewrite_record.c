/*
 * The formats of a rewrite's progress and of the history.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/cli/rewrite/rewrite_record.h"
#include "storage/disk/file.h"

#define TEXT(literal) ((struct slice){literal, sizeof(literal) - 1})
#define TIMES_TWO     TEXT("\1v\0\0\0\0\0\0\0\x40")

static struct rewrite_entry scaling(struct slice conditions)
{
    return (struct rewrite_entry){.storage = TEXT("plant"),
                                  .table = TEXT("meter"),
                                  .options = TEXT(" --scale v=2"),
                                  .conditions = conditions,
                                  .scales = TIMES_TWO,
                                  .from_ns = -5,
                                  .to_ns = 100,
                                  .time_ns = 7};
}

static void assert_golden(const char *path, const struct bytes *bytes)
{
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), path, 4096, &golden, &size), ERR_OK);
    cr_assert(slice_equal(bytes_text(bytes), (struct slice){(char *)golden, size}));
    free(golden);
}

Test(rewrite_record, writes_and_reads_the_golden_progress)
{
    struct rewrite_progress progress = {
        scaling(TEXT("\2id\0\0017")), 1, 2, 3, REWRITE_MARKED, 4, 5, 6};
    struct bytes first = {0}, second = {0};

    rewrite_record_put_progress(&progress, &first);
    assert_golden(GOLDEN_DIR "/rewrite_progress_v1.bin", &first);
    for (size_t size = 0; size < first.size; size++)
        cr_assert_eq(
            rewrite_record_get_progress((struct slice){(char *)first.data, size}, &progress),
            ERR_CORRUPT);
    progress = (struct rewrite_progress){0};
    cr_assert_eq(rewrite_record_get_progress(bytes_text(&first), &progress), ERR_OK);
    rewrite_record_put_progress(&progress, &second);
    cr_assert(slice_equal(bytes_text(&first), bytes_text(&second)));
    first.data[0]++;
    cr_assert_eq(rewrite_record_get_progress(bytes_text(&first), &progress), ERR_VERSION);
    bytes_fini(&first);
    bytes_fini(&second);
}

Test(rewrite_record, writes_and_reads_the_golden_cursor)
{
    struct rewrite_cursor cursor = {1, 2, {3, 4}, {5, 6}, 7, 8, 9, 10}, read = {0};
    struct bytes first = {0}, second = {0};

    rewrite_record_put_cursor(&cursor, &first);
    assert_golden(GOLDEN_DIR "/rewrite_cursor_v1.bin", &first);
    cr_assert(
        !rewrite_record_get_cursor((struct slice){(char *)first.data, first.size - 1}, &read));
    cr_assert(rewrite_record_get_cursor(bytes_text(&first), &read));
    rewrite_record_put_cursor(&read, &second);
    cr_assert(slice_equal(bytes_text(&first), bytes_text(&second)));
    bytes_fini(&first);
    bytes_fini(&second);
}

Test(rewrite_record, a_full_history_forgets_the_oldest_moves_first)
{
    static const char options[1000];
    struct rewrite_entry entry = scaling(TEXT(""));
    struct reader history = {0};
    struct bytes stored = {0};

    for (int64_t i = 0; i < 300; i++) {
        struct bytes next = {0};

        rewrite_record_put_history(history, &entry, &next);
        if (i == 0)
            assert_golden(GOLDEN_DIR "/rewrite_history_v1.bin", &next);
        bytes_fini(&stored);
        stored = next;
        cr_assert_eq(rewrite_record_get_history(bytes_text(&stored), &history), ERR_OK);
        cr_assert_lt(stored.size, REWRITE_HISTORY_SIZE_MAX + 2 * sizeof options);
        entry.options = (struct slice){options, sizeof options};
        entry.scales = TEXT("");
        entry.time_ns = i + 1;
    }
    cr_assert(rewrite_record_next(&history, &entry) && entry.scales.size > 0);
    cr_assert(rewrite_record_next(&history, &entry) && entry.time_ns > 150);
    while (rewrite_record_next(&history, &entry))
        continue;
    cr_assert_eq(entry.time_ns, 299);
    bytes_fini(&stored);
}

Test(rewrite_record, scales_overlap_unless_times_or_series_are_disjoint)
{
    struct rewrite_entry all = scaling(TEXT("")), later = all, other_factor = all;
    struct rewrite_entry seven = scaling(TEXT("\2id\0\0017")), eight = scaling(TEXT("\2id\0\0018"));
    struct rewrite_entry not_seven = scaling(TEXT("\2id\1\0017"));

    later.from_ns = all.to_ns;
    later.to_ns = INT64_MAX;
    other_factor.scales = TEXT("\1v\0\0\0\0\0\0\xe0\x3f");
    cr_assert(rewrite_record_overlaps(&all, &seven) && rewrite_record_overlaps(&seven, &seven));
    cr_assert(rewrite_record_overlaps(&eight, &not_seven));
    cr_assert(!rewrite_record_overlaps(&seven, &eight));
    cr_assert(!rewrite_record_overlaps(&seven, &not_seven));
    cr_assert(!rewrite_record_overlaps(&all, &later));
    cr_assert(!rewrite_record_overlaps(&all, &other_factor));
}
