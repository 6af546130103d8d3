/* Tables with as many fields as a segment holds, or more: WIDE in merge.h. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "storage/store_internal.h"
#include "tests/support/store_rig.h"

static struct store_rig replica;

static void set_up(void)
{
    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&replica);
}

TestSuite(merge_wide, .init = set_up, .fini = tear_down);

/* Write the fields from `first` to before `end` into one row of table "cpu". */
static void write_fields(uint32_t first, uint32_t end, enum field_type type)
{
    static struct entries_value values[FIELD_COUNT_MAX];
    static char names[FIELD_COUNT_MAX][16];

    while (first < end) {
        uint32_t count = 0;

        for (; count < FIELD_COUNT_MAX && first < end; count++, first++) {
            (void)snprintf(names[count], sizeof names[count], "f%u", first);
            values[count] =
                (struct entries_value){"cpu", "a", 1, names[count], type, first, NULL, 0};
        }
        store_rig_write(&replica, &(struct entries_from){0}, values, count);
    }
}

static void write_other(const char *table, uint64_t value)
{
    store_rig_write(&replica, &(struct entries_from){0},
                    &(struct entries_value){table, "a", 1, "v", FIELD_INT, value, NULL, 0}, 1);
}

static void apply(struct buf *entry)
{
    enum store_outcome outcome;

    cr_assert_eq(store_rig_apply(&replica, entry, &outcome), ERR_OK, "%s", err_detail());
}

static void seal(void)
{
    cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
}

static void merge_all(void)
{
    struct seal_compaction compaction = {.count = replica.store->segment_count};

    for (uint32_t i = 0; i < compaction.count; i++)
        compaction.inputs[i] = segment_info(replica.store->segments[i])->number;
    apply(entries_compact(0, 0, &compaction, 1));
}

static const struct segment_info *only_segment(void)
{
    cr_assert_eq(replica.store->segment_count, 1);
    return segment_info(replica.store->segments[0]);
}

static void expect_values(size_t count, const char *line)
{
    struct contents contents;

    cr_assert_eq(store_rig_read(&replica, &contents), ERR_OK, "%s", err_detail());
    cr_assert_eq(contents.count, count);
    cr_assert(contents_have(&contents, line), "the last is %s", contents.lines[count - 1]);
    contents_fini(&contents);
}

Test(merge_wide, a_name_is_another_field_with_each_type)
{
    write_fields(0, 100, FIELD_INT);
    write_fields(50, 100, FIELD_UINT);
    write_fields(70, 80, FIELD_INT);
    seal();
    cr_assert_eq(only_segment()->points, 150);
}

Test(merge_wide, a_field_that_was_deleted_leaves_its_place_to_another)
{
    write_fields(0, SEGMENT_FIELDS_MAX, FIELD_INT);
    seal();
    cr_assert_eq(only_segment()->points, SEGMENT_FIELDS_MAX);
    apply(entries_delete_part(
        &(struct entries_part){.field = "f7", .first_ns = INT64_MIN, .last_ns = INT64_MAX}));
    write_fields(SEGMENT_FIELDS_MAX, SEGMENT_FIELDS_MAX + 1, FIELD_INT);
    seal();
    merge_all();
    cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
    cr_assert_eq(only_segment()->points, SEGMENT_FIELDS_MAX);
}

Test(merge_wide, too_many_fields_are_sealed_in_parts_and_compacted_after_a_drop)
{
    static const char later[] = "db/net host=a 00000000000000000001 v integer 2";

    write_other("net", 1);
    write_fields(0, SEGMENT_FIELDS_MAX + 1, FIELD_INT);
    write_other("net", 2);
    seal();
    cr_assert_eq(replica.store->segment_count, 2);
    store_rig_close(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK, "%s", err_detail());
    expect_values(SEGMENT_FIELDS_MAX + 2, later);

    merge_all();
    apply(entries_delete(0, 0, "cpu", NULL, 5, INT64_MAX));
    apply(entries_delete(0, 0, "disk", NULL, INT64_MIN, INT64_MAX));
    cr_assert_eq(store_rig_compact(&replica), ERR_TOO_LARGE);
    cr_assert(strstr(err_detail(), "needs 65536 for \"cpu\" in database \"db\""), "%s",
              err_detail());

    apply(entries_delete(0, 0, "cpu", NULL, INT64_MIN, INT64_MAX));
    cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
    expect_values(1, later);
    replica.store->compact_retry_ns = 0; /* The failure would delay the check. */
    cr_assert_eq(store_rig_prove(&replica, replica.log_count), ERR_OK, "%s", err_detail());
    cr_assert(segment_proof(replica.store->segments[0]).hit, "its rows still have to be erased");
    merge_all();
    cr_assert_eq(store_rig_compact(&replica), ERR_OK, "%s", err_detail());
    cr_assert_eq(only_segment()->rows, 1);
    expect_values(1, later);
}
