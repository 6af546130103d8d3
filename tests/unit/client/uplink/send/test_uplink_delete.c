/* The simulation covers the usual deletes. These are the limits that it never reaches. */
#include "client/uplink/send/uplink_delete.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/block/choice.h"
#include "storage/block/row_set.h"

#define SLICE(bytes) ((struct slice){(const char *)(bytes).data, (bytes).size})

static struct uplink_delete plan;
static struct bytes tables, more, encoded;
static uint32_t series_max; /* Higher ids are unknown. */

static void finish(void)
{
    uplink_delete_fini(&plan);
    bytes_fini(&tables);
    bytes_fini(&more);
    bytes_fini(&encoded);
}

TestSuite(uplink_delete, .fini = finish);

static enum err read_series(struct uplink_source *source, const char *table, struct query_page ids,
                            struct columns *tags)
{
    uint32_t at;

    (void)source;
    cr_assert_str_eq(table, "pump");
    for (uint32_t id = ids.series_first; id <= ids.series_last && id <= series_max; id++) {
        char host = (char)('a' + id);

        cr_assert_eq(columns_column(tags, slice_from_text("host"), COLUMN_TAG, FIELD_STRING, &at),
                     ERR_OK);
        cr_assert_eq(columns_row(tags), ERR_OK);
        cr_assert_eq(columns_set_string(tags, at, &host, 1), ERR_OK);
    }
    return ERR_OK;
}

static void make_plan(struct tombstone tombstone, int64_t cutoff_ns)
{
    static const struct uplink_source_ops ops = {.series = read_series};
    struct slice table = slice_from_text("pump");

    bytes_clear(&tables);
    bytes_clear(&encoded);
    choice_set_put(&table, 1, &tables);
    tombstone.table_key = slice_from_text("\1d");
    tombstone.tables = SLICE(tables);
    tombstone_put(&tombstone, &encoded);
    cr_assert_eq(uplink_delete_plan(&plan, SLICE(encoded), &(struct uplink_config){0},
                                    &(struct uplink_source){.ops = &ops}, cutoff_ns),
                 ERR_OK);
}

static bool deletes_host(const char *host)
{
    struct key_parts series = {.tag_count = 1,
                               .tags = {{slice_from_text("host"), slice_from_text(host)}}};

    return choice_has(plan.tombstone.choice, &series);
}

Test(uplink_delete, nothing_before_the_cutoff_is_deleted)
{
    make_plan((struct tombstone){.first_ns = INT64_MIN, .last_ns = 100}, 100);
    cr_assert(!plan.is_empty && plan.tombstone.first_ns == 100);
    make_plan((struct tombstone){.first_ns = INT64_MIN, .last_ns = 100}, 101);
    cr_assert(plan.is_empty);
}

Test(uplink_delete, a_set_of_rows_stays_exact_and_has_the_tags_of_its_series)
{
    struct tombstone rows = {.first_ns = INT64_MIN, .last_ns = INT64_MAX};

    cr_assert(row_set_add(&more, 1, 50) && row_set_add(&more, 1, 51) && row_set_add(&more, 1, 60));
    cr_assert(row_set_add(&more, 3, 20) && row_set_add(&more, 4, 70));
    rows.rows = SLICE(more);
    series_max = 9;
    make_plan(rows, 30);
    cr_assert(plan.tombstone.first_ns == 30 && plan.tombstone.last_ns == 70);
    cr_assert(slice_equal(plan.tombstone.rows, rows.rows) && plan.tombstone.choice.size == 0);
    cr_assert(slice_equal(SLICE(plan.series.columns[0].text), slice_from_text("bde")));
    cr_assert(plan.filter.size > 0 && !plan.is_partial);
    series_max = 3;
    make_plan(rows, INT64_MIN);
    cr_assert(plan.is_partial && plan.series.rows == 2 && !plan.only_refills);
    cr_assert(row_set_has(plan.tombstone.rows, 3, 20) && !row_set_has(plan.tombstone.rows, 4, 70));
    series_max = 0; /* Without its set of rows, the tombstone would delete the whole range. */
    make_plan(rows, INT64_MIN);
    cr_assert(plan.only_refills);
}

Test(uplink_delete, a_choice_that_is_too_long_for_a_filter_is_refilled_without_one)
{
    static char names[3000][8];
    static struct slice hosts[3000];
    size_t begun = choice_begin(CHOICE_IN, &more);

    for (unsigned i = 0; i < 3000; i++)
        hosts[i] = (struct slice){names[i], (size_t)snprintf(names[i], sizeof *names, "%04u", i)};
    bytes_put_string(&more, "host", 4);
    choice_set_put(hosts, 3000, &more);
    choice_end(begun, &more);
    make_plan((struct tombstone){.last_ns = 9, .choice = SLICE(more)}, INT64_MIN);
    cr_assert(plan.filter.size == 0 && deletes_host("2999") && !deletes_host("3000"));
}

Test(uplink_delete, a_refill_has_the_fields_that_the_center_deletes_along_with_one)
{
    struct slice field = slice_from_text("temp");
    bool has_renamed = false;

    choice_set_put(&field, 1, &more);
    make_plan((struct tombstone){.last_ns = 9, .fields = SLICE(more)}, INT64_MIN);
    cr_assert_str_eq(plan.fields[0], "temp");
    for (uint32_t i = 0; i < plan.field_count; i++)
        has_renamed |= strcmp(plan.fields[i], "temp_integer") == 0;
    cr_assert(has_renamed);
}
