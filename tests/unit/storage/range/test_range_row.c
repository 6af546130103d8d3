/* The rows in which shards respond to range queries. */
#include <criterion/criterion.h>

#include "storage/codec/column_string.h"
#include "storage/range/range_function.h"
#include "storage/range/range_row.h"

#define TEXT(text) ((struct slice){text, sizeof(text) - 1})

enum { STEPS = 9 };

static enum err round_trip(struct slice labels, uint32_t planes, uint32_t steps, uint32_t cut)
{
    double sent[2 * STEPS] = {1, 0, 3, 4, 5, 6, 7, 8, 9, -1, 0, -3, -4, -5, -6, -7, -8, -9};
    double got[4 * STEPS];
    struct columns batch = {0};
    struct slice got_labels;
    enum err err;

    range_set_stale(&sent[1]);
    cr_assert_eq(range_row_put(&batch, labels, sent, 2, STEPS), ERR_OK);
    cr_assert_eq(batch.columns[1].text.size, 2 + 2 * 8 * sizeof(double));
    batch.columns[1].values[0] -= column_string_make(0, cut);
    err = range_row_get(&batch, 0, planes, steps, &got_labels, got);
    cr_assert(err != ERR_OK || (slice_equal(labels, got_labels) && range_is_stale(&got[1])));
    for (uint32_t at = 0; at < 2 * STEPS && err == ERR_OK; at++)
        cr_assert(at % STEPS == 1 || got[at] == sent[at]);
    columns_fini(&batch);
    return err;
}

Test(range_row, a_row_comes_back_and_a_malformed_one_is_refused)
{
    cr_assert_eq(round_trip(TEXT("\1a\1x\1b\2yz"), 2, STEPS, 0), ERR_OK);
    cr_assert_eq(round_trip(TEXT(""), 2, STEPS, 0), ERR_OK);
    cr_assert_eq(round_trip(TEXT(""), 1, STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT(""), 2, 2 * STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT(""), 2, STEPS, 1), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT(""), 2, STEPS, 129), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT("\1b\1x\1a\1x"), 2, STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT("\1a\1x\1a\1y"), 2, STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT("\1a\0"), 2, STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT("\1a\2x"), 2, STEPS, 0), ERR_INVALID);
    cr_assert_eq(round_trip(TEXT("\201\0a\1x"), 2, STEPS, 0), ERR_INVALID);
}
