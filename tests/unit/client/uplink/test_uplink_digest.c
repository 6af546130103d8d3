#include "client/uplink/uplink_digest.h"

#include <criterion/criterion.h>
#include <string.h>

static struct uplink_digests site, center;

static void tear_down(void)
{
    uplink_digest_fini(&site);
    uplink_digest_fini(&center);
}

TestSuite(uplink_digest, .fini = tear_down);

static void put(struct columns *columns, const char *name, enum column_kind kind, uint64_t bits,
                const char *text)
{
    enum field_type type = text != NULL          ? FIELD_STRING
                           : kind == COLUMN_TIME ? FIELD_INT
                                                 : FIELD_UINT;
    uint32_t at;

    cr_assert_eq(columns_column(columns, slice_from_text(name), kind, type, &at), ERR_OK);
    if (text != NULL)
        cr_assert_eq(columns_set_string(columns, at, text, strlen(text)), ERR_OK);
    else
        columns_set(columns, at, bits);
}

static void add(struct uplink_digests *digests, int64_t window_ns, const char *field,
                const char *type, uint64_t count, uint64_t hash)
{
    struct millrace_result result = {0};

    cr_assert_eq(columns_row(&result.columns), ERR_OK);
    put(&result.columns, "time", COLUMN_TIME, (uint64_t)window_ns, NULL);
    put(&result.columns, "field", COLUMN_TAG, 0, field);
    put(&result.columns, "type", COLUMN_TAG, 0, type);
    put(&result.columns, "count", COLUMN_FIELD, count, NULL);
    put(&result.columns, "hash", COLUMN_FIELD, hash, NULL);
    cr_assert_eq(result_order(&result, NULL, 0, 0), ERR_OK);
    cr_assert_eq(uplink_digest_add(digests, &result), ERR_OK, "%s", err_detail());
    result_fini(&result);
}

/* INT64_MAX: there is none. */
static int64_t difference_from(int64_t from_ns)
{
    int64_t window_ns = INT64_MAX;

    (void)uplink_digest_next_difference(&site, &center, from_ns, &window_ns);
    return window_ns;
}

Test(uplink_digest, shards_and_renamed_fields_add_up)
{
    add(&site, 0, "temp", "integer", 1, UINT64_MAX);
    add(&site, 0, "temp", "integer", 2, 11);
    add(&center, 0, "temp_integer", "integer", 2, 4);
    add(&center, 0, "temp", "integer", 1, 6);
    cr_assert_eq(difference_from(INT64_MIN), INT64_MAX);
    cr_assert_eq(uplink_digest_at(&site, 0).count, 3);
}

Test(uplink_digest, finds_each_kind_of_difference_in_order)
{
    add(&site, 60, "a", "float", 1, 5); /* Equal. */
    add(&center, 60, "a", "float", 1, 5);
    add(&site, 50, "a", "float", 1, 5);
    add(&center, 50, "a", "integer", 1, 5);
    add(&site, 40, "a", "float", 1, 5);
    add(&center, 40, "a_integer", "float", 1, 5);
    add(&site, 30, "a", "float", 1, 5);
    add(&center, 30, "a", "float", 1, 6);
    add(&site, 20, "a", "float", 1, 5);
    add(&center, 10, "a", "float", 1, 5);
    for (int64_t window_ns = 10; window_ns <= 50; window_ns += 10)
        cr_assert_eq(difference_from(window_ns - 9), window_ns);
    cr_assert_eq(difference_from(51), INT64_MAX);
}

Test(uplink_digest, windows_end_at_multiples_also_at_the_extremes)
{
    cr_assert_eq(uplink_digest_window_end(0, 10), 10);
    cr_assert_eq(uplink_digest_window_end(-1, 10), 0);
    cr_assert_eq(uplink_digest_window_end(INT64_MIN, 10), INT64_MIN + 8);
    cr_assert_eq(uplink_digest_window_end(INT64_MAX - 1, 10), INT64_MAX);
}
