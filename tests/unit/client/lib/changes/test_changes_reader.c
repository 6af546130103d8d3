/* Places and lists of tables, with scripted responses in place of client/lib/query.h. */
#include "client/lib/changes/changes_reader.h"

#include <criterion/criterion.h>

#include "client/lib/client.h"
#include "client/lib/query.h"

struct response {
    enum err err;
    bool has_rows;
    struct query_place next;
};

static struct io io;
static struct millrace m = {.io = &io};
static const struct changes_range range = {"db", 1, 7, 9, 100, 200, 0, NULL};
static const struct response *script;
static struct query requests[4];
static unsigned asked_count;
static uint64_t applied_index = 9;
static struct changes_tables tables;

static void tear_down(void)
{
    changes_reader_fini(&tables);
}

TestSuite(changes_reader, .fini = tear_down);

enum err query_page(const struct query_requester *caller, const struct query *query,
                    millrace_part_cb on_part, void *ctx, struct query_place *ret_next)
{
    struct response response = script[asked_count];

    (void)caller;
    requests[asked_count++] = *query;
    if (response.has_rows)
        (void)on_part(ctx, NULL);
    *ret_next = response.next;
    return response.err;
}

static void add_table(struct columns *columns, const char *name, uint64_t number)
{
    static const char *const fields[] = {"values", "time_min", "time_max"};
    uint32_t at;

    cr_assert_eq(columns_row(columns), ERR_OK);
    cr_assert_eq(columns_column(columns, slice_from_text("table"), COLUMN_TAG, FIELD_STRING, &at),
                 ERR_OK);
    cr_assert_eq(columns_set_string(columns, at, name, strlen(name)), ERR_OK);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(
            columns_column(columns, slice_from_text(fields[i]), COLUMN_FIELD, FIELD_UINT, &at),
            ERR_OK);
        columns_set(columns, at, number + i);
    }
}

enum err query_fetch(struct query_requester *caller, const struct query *query,
                     struct millrace_result *result)
{
    (void)caller;
    requests[0] = *query;
    if (script != NULL)
        return err_set(script->err, "refused");
    add_table(&result->columns, "valve", 110);
    add_table(&result->columns, "pump", 120);
    result->state.applied_index = applied_index;
    return result_order(result, NULL, 0, 0);
}

static int take_part(void *ctx, const struct millrace_result *part)
{
    (void)ctx, (void)part;
    return 0;
}

static enum err read_page(const struct response *responses, struct query_place *place)
{
    script = responses;
    asked_count = 0;
    return changes_reader_page(
        &m, &range, &(struct changes_page){.table = "pump", .on_part = take_part}, place);
}

Test(changes_reader, tables_are_sorted_and_summed_up)
{
    cr_assert_eq(changes_reader_tables(&m, &range, &tables), ERR_OK);
    cr_assert(requests->page.shard == 1 && requests->changes.since == 7 &&
              requests->changes.upto == 9);
    cr_assert(tables.count == 2 && tables.values == 230 && tables.time_min_ns == 111);
    cr_assert_str_eq(tables.tables[0].name, "pump");
    cr_assert_eq(tables.tables[0].time_max_ns, 122);
    applied_index = 0;
    cr_assert_eq(changes_reader_tables(&m, &range, &tables), ERR_INVALID);
    cr_assert_eq(tables.count, 0);
}

Test(changes_reader, the_rest_of_a_series_is_read_by_itself_and_empty_pages_are_skipped)
{
    static const struct response responses[] = {{ERR_OK, false, {QUERY_PLACE_END, 0}},
                                                {ERR_OK, true, {8, 130}}};
    struct query_place place = {5, 150};

    cr_assert_eq(read_page(responses, &place), ERR_OK);
    cr_assert(asked_count == 2 && place.series == 8 && place.time_ns == 130);
    cr_assert(requests[0].page.series_first == 5 && requests[0].page.series_last == 5);
    cr_assert(requests[1].page.series_first == 6 && requests[1].page.series_last == UINT32_MAX);
    cr_assert(requests[0].from_ns == 150 && requests[1].from_ns == 100);
}

Test(changes_reader, the_place_stays_after_an_error_or_a_page_that_goes_back)
{
    static const struct response fails[] = {{ERR_OK, false, {QUERY_PLACE_END, 0}},
                                            {ERR_TIMEOUT, true, {8, 130}}};
    static const struct response goes_back = {ERR_OK, true, {5, 150}};
    struct query_place place = {5, 150};

    cr_assert_eq(read_page(fails, &place), ERR_TIMEOUT);
    cr_assert_eq(read_page(&goes_back, &place), ERR_INVALID);
    cr_assert(place.series == 5 && place.time_ns == 150);
}
