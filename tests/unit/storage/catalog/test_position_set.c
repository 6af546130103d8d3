/* The operations that work on whole bytes agree with their definitions by single positions. */
#include <criterion/criterion.h>

#include "storage/catalog/position_set.h"
#include "tests/support/seed.h"

enum { ROUNDS = 2000, COUNT_MAX = 70 };

/* Sets are empty, full or mixed, and may be shorter than `count`. */
static struct buf *random_set(uint64_t *random, uint32_t count)
{
    uint64_t eighths = seed_below(random, 9);
    struct buf *set;

    if (seed_below(random, 4) == 0)
        count /= 2;
    cr_assert_eq(position_set_copy(NULL, count, &set), ERR_OK);
    for (uint32_t at = 0; at < count; at++)
        if (seed_below(random, 8) < eighths)
            position_set_add(set, at);
    return set;
}

static void check_ranges(const struct buf *set, const struct buf *other, uint32_t count,
                         uint32_t first, uint32_t end)
{
    struct buf *sum, *rest;
    uint32_t absent = first;

    while (absent < end && position_set_has(set, absent))
        absent++;
    cr_assert_eq(position_set_next_absent(set, first, end), absent);
    cr_assert_eq(position_set_copy(set, count, &sum), ERR_OK);
    cr_assert_eq(position_set_copy(set, count, &rest), ERR_OK);
    position_set_add_from(sum, other, first, end);
    position_set_subtract(rest, other);
    for (uint32_t at = 0; at < count + 8; at++) {
        bool own = position_set_has(set, at), others = position_set_has(other, at);

        if (position_set_has(sum, at) != (own || (others && at >= first && at < end)) ||
            position_set_has(rest, at) != (own && !others))
            cr_assert_fail("position %u", at);
    }
    buf_unref(sum);
    buf_unref(rest);
}

static void check_squeeze(const struct buf *set, const struct buf *gone, uint32_t count)
{
    struct buf *squeezed;
    uint32_t gone_count = 0, to = 0;

    for (uint32_t at = 0; at < count; at++)
        gone_count += position_set_has(gone, at);
    cr_assert_eq(position_set_squeeze(set, count, gone, gone_count, &squeezed), ERR_OK);
    for (uint32_t at = 0; at < count; at++)
        if (!position_set_has(gone, at) &&
            position_set_has(squeezed, to++) != position_set_has(set, at))
            cr_assert_fail("position %u", at);
    cr_assert_eq(position_set_next(squeezed, to, UINT32_MAX), UINT32_MAX);
    cr_assert_eq(squeezed == NULL, position_set_next(squeezed, 0, count) == count);
    buf_unref(squeezed);
}

Test(position_set, operations_on_bytes_agree_with_single_positions)
{
    uint64_t random = seed_of_run("position_set");

    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t count = (uint32_t)seed_below(&random, COUNT_MAX);
        uint32_t end = (uint32_t)seed_below(&random, count + 1);
        struct buf *set = random_set(&random, count), *other = random_set(&random, count);

        check_ranges(set, other, count, (uint32_t)seed_below(&random, end + 1), end);
        check_squeeze(set, other, count);
        buf_unref(set);
        buf_unref(other);
    }
}

Test(position_set, trimming_keeps_the_positions_and_leaves_no_trailing_zero)
{
    uint64_t random = seed_of_run("position_set");

    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct buf *set = random_set(&random, round % COUNT_MAX), *trimmed = buf_ref(set);
        uint32_t size = set->size;
        bool is_equal = position_set_trim(&trimmed) == ERR_OK;

        for (uint32_t at = 0; at < COUNT_MAX; at++)
            is_equal &= position_set_has(trimmed, at) == position_set_has(set, at);
        cr_assert(is_equal && set->size == size, "round %u", round);
        cr_assert(trimmed == NULL || trimmed->bytes[trimmed->size - 1] != 0, "round %u", round);
        buf_unref(trimmed);
        buf_unref(set);
    }
}
