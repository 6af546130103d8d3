/*
 * The optional members of a query: each one comes back, and is sent only if it is used.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/message.h"

static char long_text[QUERY_PATTERN_MAX + 1], longest_text[QUERY_LONG_PATTERN_MAX + 1];

/* The float field v as the only computed column. */
#define COMPUTED                                        \
    {                                                   \
        "from_ns.to_ns...\0\1\1v\1\0\1\0\0\1\0\0\0", 29 \
    }

static const struct {
    enum err err;
    struct query query;
} cases[] = {
    {ERR_OK, {.agg = QUERY_MAX}},
    {ERR_OK, {.agg = QUERY_MAX, .origin_ns = -7}},
    {ERR_OK, {.agg = QUERY_MAX, .but = true}},
    {ERR_OK, {.agg = QUERY_MAX, .times = true}},
    {ERR_OK, {.skip_nan = true}},
    {ERR_OK, {.filter = {"\0\1b", 3}}},
    {ERR_OK, {.about = QUERY_LABELS, .table = ""}},
    {ERR_OK, {.where = {{"a", "b", QUERY_FINDS}}, .where_count = 1}},
    {ERR_OK, {.where = {{"a", long_text, QUERY_MATCHES}}, .where_count = 1}},
    {ERR_OK, {.where = {{"a", longest_text, QUERY_MATCHES}}, .where_count = 1}},
    {ERR_INVALID, {.but = true}},
    {ERR_INVALID, {.agg = QUERY_MEAN, .times = true}},
    {ERR_INVALID, {.last = true, .skip_nan = true}},
    {ERR_INVALID, {.filter = {"\0\1", 2}}},
    {ERR_INVALID, {.filter = {"\0\1b", 3}, .about = QUERY_SERIES}},
    {ERR_INVALID, {.table = ""}},
    {ERR_OK,
     {.fields = {"a", "b"},
      .field_count = 2,
      .range = {.on = true, .name = "m", .steps = 1, .more_names = {"n", 2}}}},
    {ERR_INVALID,
     {.fields = {"a"},
      .field_count = 1,
      .range = {.on = true, .name = "m", .steps = 1, .more_names = {"n", 2}}}},
    {ERR_OK,
     {.fields = {"a"},
      .field_count = 1,
      .range = {.on = true, .list = QUERY_SERIES, .name = "m", .steps = 1}}},
    {ERR_OK, {.where = {{"a", "61-6200", QUERY_BETWEEN}}, .where_count = 1}},
    {ERR_INVALID, {.where = {{"a", "61-6", QUERY_BETWEEN}}, .where_count = 1}},
    {ERR_INVALID, {.where = {{"a", "00", QUERY_BETWEEN}}, .where_count = 1}},
    {ERR_OK, {.about = QUERY_TABLES, .table = "", .where = {{"a", "b", 0}}, .where_count = 1}},
    {ERR_OK, {.about = QUERY_SERIES, .list = {.on = true, .count = 1, .after = {"a\0b", 3}}}},
    {ERR_INVALID, {.about = QUERY_SERIES, .list = {.on = true}}},
    {ERR_INVALID, {.list = {.on = true, .count = 1}}},
    {ERR_OK, {.agg = QUERY_MAX, .groups_max = 9}},
    {ERR_OK, {.row_field = true}},
    {ERR_OK, {.agg = QUERY_SUM, .markers = true}},
    {ERR_INVALID, {.last = true, .markers = true}},
    {ERR_OK, {.agg = QUERY_SUM, .groups_max = 9, .row_field = true, .exact_sums = true}},
    {ERR_INVALID, {.last = true, .row_field = true}},
    {ERR_INVALID, {.agg = QUERY_MEAN, .exact_sums = true}},
    {ERR_OK, {.agg = QUERY_MAX, .group_by = {"g"}, .group_count = 1, .tables.names = {"t\0u", 4}}},
    {ERR_INVALID,
     {.agg = QUERY_MAX, .group_by = {"g"}, .group_count = 1, .tables.names = {"t\0t", 4}}},
    {ERR_INVALID,
     {.agg = QUERY_MAX, .group_by = {"g"}, .group_count = 1, .tables.names = {"t\0u", 3}}},
    {ERR_INVALID, {.agg = QUERY_MAX, .tables.names = {"t", 2}}},
    {ERR_OK,
     {.agg = QUERY_MAX, .skip_nan = true, .fields = {"x"}, .field_count = 1, .computed = COMPUTED}},
    {ERR_INVALID, {.agg = QUERY_MAX, .skip_nan = true, .computed = COMPUTED}},
    {ERR_INVALID, {.skip_nan = true, .fields = {"x"}, .field_count = 1, .computed = COMPUTED}},
};

Test(message_query, brings_back_what_makes_sense)
{
    enum { PLAIN_SIZE = 79 }; /* As every release reads it, to the last byte. */

    memset(long_text, 'a', QUERY_PATTERN_MAX);
    memset(longest_text, 'a', QUERY_LONG_PATTERN_MAX);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct query sent = cases[i].query;
        struct message_query back;
        struct bytes bytes = {0};

        sent.database = "d";
        sent.table = sent.table != NULL ? sent.table : "t";
        message_put_query(&sent, 0, 0, &bytes);
        cr_assert_eq(bytes.size == PLAIN_SIZE, i == 0, "%zu: %zu", i, bytes.size);
        cr_assert_eq(message_get_query(bytes.data, bytes.size, &back), cases[i].err, "%zu", i);
        bytes_fini(&bytes);
        if (cases[i].err != ERR_OK)
            continue;
        cr_assert_eq(back.query.origin_ns, sent.origin_ns);
        cr_assert_eq(back.query.but, sent.but);
        cr_assert_eq(back.query.row_field, sent.row_field);
        cr_assert_eq(back.query.markers, sent.markers);
        cr_assert_eq(back.query.exact_sums, sent.exact_sums);
        cr_assert_eq(back.query.times, sent.times);
        cr_assert_eq(back.query.skip_nan, sent.skip_nan);
        cr_assert(sent.filter.size == 0 || slice_equal(back.query.filter, sent.filter));
        cr_assert(sent.where_count == 0 || !strcmp(back.query.where[0].value, sent.where[0].value));
        cr_assert(slice_equal(back.query.list.after, sent.list.after));
        cr_assert(slice_equal(back.query.tables.names, sent.tables.names));
        cr_assert(slice_equal(back.query.range.more_names, sent.range.more_names));
        message_query_fini(&back);
    }
}
