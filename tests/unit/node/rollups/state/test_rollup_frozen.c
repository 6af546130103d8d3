/* The list of rows whose windows must not be computed again. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/rollups/state/rollup_frozen.h"
#include "tests/support/seed.h"

enum { OPEN_NS = 1000000, NOW_NS = OPEN_NS + 30 };

static const struct rollup_present present = {OPEN_NS, NOW_NS};

static bool has(const struct bytes *list, struct slice table, struct slice tags, int64_t time_ns)
{
    struct reader reader = reader_on(list->data, list->size);
    struct rollup_frozen item;

    while (rollup_frozen_next(&reader, &item)) {
        if ((item.table.size == 0 || slice_equal(item.table, table)) &&
            (!item.is_series || slice_equal(item.tags, tags)) && item.first_ns <= time_ns &&
            time_ns <= item.last_ns)
            return true;
    }
    cr_assert_not(reader.bad);
    return false;
}

Test(rollup_frozen, a_short_list_is_exact_and_overlapping_ranges_take_one_item)
{
    struct slice t = {"t", 1}, u = {"u", 1}, a = {"\1k\1a", 4}, b = {"\1k\1b", 4};
    struct bytes list = {0};
    size_t size;

    rollup_frozen_add(&list, &(struct rollup_frozen){u, true, a, 5, 5}, present);
    rollup_frozen_add(&list, &(struct rollup_frozen){u, true, a, 50, 50}, present);
    rollup_frozen_add(&list, &(struct rollup_frozen){.table = t, .first_ns = 0, .last_ns = 9},
                      present);
    size = list.size;
    rollup_frozen_add(&list, &(struct rollup_frozen){.table = t, .first_ns = 8, .last_ns = 19},
                      present);
    rollup_frozen_add(&list, &(struct rollup_frozen){t, true, b, 3, 4}, present);
    cr_assert_eq(list.size, size);
    rollup_frozen_add(&list, &(struct rollup_frozen){.table = t, .first_ns = 21, .last_ns = 29},
                      present);
    cr_assert(has(&list, t, b, 19) && has(&list, u, a, 50));
    cr_assert_not(has(&list, t, b, 20) || has(&list, u, a, 6) || has(&list, u, b, 5));
    rollup_frozen_expire(&list, 19);
    cr_assert(has(&list, t, b, 0) && has(&list, u, a, 50) && !has(&list, u, a, 5));
    bytes_fini(&list);
}

Test(rollup_frozen, a_long_list_stays_within_its_size_and_loses_no_row)
{
    static const uint64_t shapes[][2] = {{2, 3}, {3, 900}, {900, 2}}; /* Tables and series. */
    uint64_t first_seed = seed_of_run("rollup_frozen");
    struct bytes list = {0};

    for (size_t run = 0; run < 6; run++) {
        uint64_t seed = first_seed;

        for (unsigned i = 0; i < 1000; i++) {
            char table[16], tags[16];
            struct rollup_frozen item = {.is_series = true};

            (void)snprintf(table, sizeof table, "t%u",
                           (unsigned)seed_below(&seed, shapes[run / 2][0]));
            (void)snprintf(tags, sizeof tags, "\1k\3%03u",
                           (unsigned)seed_below(&seed, shapes[run / 2][1]));
            item.table = slice_from_text(table);
            item.tags = slice_from_text(tags);
            item.first_ns = item.last_ns = (int64_t)seed_below(&seed, 1000000);
            if (run % 2 == 0)
                rollup_frozen_add(&list, &item, present);
            cr_assert(list.size <= ROLLUP_FROZEN_SIZE_MAX &&
                      has(&list, item.table, item.tags, item.first_ns));
        }
        if (run % 2 == 1)
            bytes_fini(&list);
    }
}

/* Only the series "000" of a table loses rows in the open window, except in the last shape. */
Test(rollup_frozen, merging_spares_open_and_future_windows_that_lost_no_row)
{
    static const uint64_t shapes[][2] = {{1, 1}, {2, 3}, {3, 900}, {900, 2}, {3, 900}};
    uint64_t seed = seed_of_run("rollup_frozen");

    for (size_t run = 0; run < 5; run++) {
        struct bytes list = {0};

        for (unsigned i = 0; i < 1000; i++) {
            bool is_open = run == 4 || (run > 0 && seed_below(&seed, 20) == 0);
            struct rollup_frozen item = {.is_series = is_open || seed_below(&seed, 8) > 0};
            char table[16], tags[16];
            struct reader reader;

            (void)snprintf(table, sizeof table, "t%u", (unsigned)seed_below(&seed, shapes[run][0]));
            (void)snprintf(tags, sizeof tags, "\1k\3%03u",
                           is_open && run < 4 ? 0 : (unsigned)seed_below(&seed, shapes[run][1]));
            item.table = slice_from_text(table);
            item.tags = slice_from_text(item.is_series ? tags : "");
            item.first_ns = (int64_t)seed_below(&seed, is_open ? 10 : OPEN_NS);
            if (is_open)
                item.first_ns += OPEN_NS;
            else if (seed_below(&seed, 20) == 0)
                item.first_ns += NOW_NS + 1;
            item.last_ns = item.first_ns;
            rollup_frozen_add(&list, &item, present);
            cr_assert(item.first_ns > NOW_NS || has(&list, item.table, item.tags, item.first_ns));
            for (reader = reader_on(list.data, list.size); rollup_frozen_next(&reader, &item);) {
                bool has_lost = run == 4
                                    ? item.table.size > 0
                                    : run > 0 && item.is_series &&
                                          slice_equal(item.tags, slice_from_text("\1k\003000"));

                if (item.first_ns > NOW_NS ? item.last_ns != item.first_ns
                                           : item.last_ns >= OPEN_NS + (has_lost ? 10 : 0))
                    cr_assert_fail("shape %zu, item %u", run, i);
            }
        }
        bytes_fini(&list);
    }
}

Test(rollup_frozen, a_clock_that_is_set_back_into_a_stored_range_does_not_shorten_it)
{
    struct rollup_frozen item = {.table = {"t", 1}, .first_ns = 5, .last_ns = INT64_MAX};
    struct bytes stored = {0}, list = {0};

    rollup_frozen_add(&stored, &item, present);
    rollup_frozen_load(&list, bytes_slice(&stored), present);
    cr_assert(has(&list, item.table, item.tags, 5) && has(&list, item.table, item.tags, NOW_NS));
    cr_assert(has(&list, item.table, item.tags, INT64_MAX));
    bytes_fini(&stored);
    bytes_fini(&list);
}
