/*
 * Lists give back the series that were put into them, and any other conditions give none.
 */
#include "storage/query/query_keys.h"

#include <criterion/criterion.h>

#include "storage/base/types.h"

static struct bytes seen, list;

static void stop(void)
{
    bytes_fini(&seen);
    bytes_fini(&list);
}

TestSuite(query_keys, .fini = stop);

static void visit(void *ctx, struct slice key)
{
    struct key_parts parts;

    if (key_parse(key.data, key.size, &parts) != 0)
        cr_assert_fail("the key is not canonical");
    for (size_t i = 0; i < parts.tag_count; i++)
        bytes_put(ctx, parts.tags[i].value.data, parts.tags[i].value.size);
}

/* The tag values of all series, run together. NULL: the conditions do not list series. */
static const char *values_of(const char *b, uint32_t op, const char *a)
{
    struct query query = {.database = "db",
                          .table = "t",
                          .where = {{"c", ".", QUERY_EQUAL}, {"b", b, QUERY_MATCHES}, {"a", a, op}},
                          .where_count = 3,
                          .page.on = true};

    bytes_clear(&seen);
    cr_assert_not(query_keys_each(&query, visit, &seen));
    query_keys_add_hint(&query);
    if (!query_keys_each(&query, visit, &seen))
        return NULL;
    bytes_put_u8(&seen, 0);
    return (const char *)seen.data;
}

Test(query_keys, the_nth_words_make_a_series)
{
    query_keys_put_word(&list, "|(x\\");
    cr_assert_eq(list.size, query_keys_word_size("|(x\\"));
    query_keys_put_word(&list, "y");
    cr_assert_str_eq(values_of((const char *)list.data, QUERY_MATCHES, "1|2"), "1|(x\\.2y.");
}

Test(query_keys, other_conditions_are_left_to_a_scan)
{
    static const char *const patterns[] = {"x", "x|y|z", "x|y.", "x|\\d", "x|y\\", "x|"};

    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        cr_assert_null(values_of(patterns[i], QUERY_MATCHES, "1|2"), "%s", patterns[i]);
    cr_assert_null(values_of("x", QUERY_NOT_EQUAL, "1"));
}

Test(query_keys, the_number_and_size_of_series_are_limited)
{
    static char word[KEY_SIZE_MAX + 2];

    for (int i = 0; i < QUERY_KEYS_MAX; i++)
        query_keys_put_word(&list, "x");
    cr_assert_not_null(values_of((const char *)list.data, QUERY_EQUAL, "1"));
    query_keys_put_word(&list, "x");
    cr_assert_null(values_of((const char *)list.data, QUERY_EQUAL, "1"));
    cr_assert_null(values_of(memset(word, 'x', sizeof word - 1), QUERY_EQUAL, "1"));
}
