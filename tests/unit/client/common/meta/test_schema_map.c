/*
 * The schema map: what is added is found, types never change, and its file notices damage.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/common/meta/meta_state.h"
#include "client/common/meta/schema_map.h"

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static void fill(struct schema_map *map, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char table[32], field[32];

        (void)snprintf(table, sizeof table, "table%u", i % 7);
        (void)snprintf(field, sizeof field, "field%u", i);
        cr_assert_eq(schema_map_add(map, text(table), text(field),
                                    (enum field_type)(1 + i % (FIELD_TYPE_END - 1))),
                     ERR_OK);
    }
}

Test(schema_map, finds_what_was_added_after_it_has_grown)
{
    struct schema_map map = {0};

    fill(&map, 5000);
    cr_assert_eq(map.fields.totals.fields, 5000);
    for (unsigned i = 0; i < 5000; i++) {
        char table[32], field[32];

        (void)snprintf(table, sizeof table, "table%u", i % 7);
        (void)snprintf(field, sizeof field, "field%u", i);
        cr_assert_eq(schema_map_find(&map, text(table), text(field)), 1 + i % (FIELD_TYPE_END - 1));
    }
    cr_assert_eq(schema_map_find(&map, text("table0"), text("field1")), 0);
    schema_map_fini(&map);
}

Test(schema_map, the_first_type_of_a_field_stays)
{
    struct schema_map map = {0};

    cr_assert_eq(schema_map_find(&map, text("t"), text("f")), 0);
    cr_assert_eq(schema_map_add(&map, text("t"), text("f"), FIELD_INT), ERR_OK);
    cr_assert_eq(schema_map_add(&map, text("t"), text("f"), FIELD_STRING), ERR_OK);
    cr_assert_eq(schema_map_find(&map, text("t"), text("f")), FIELD_INT);
    cr_assert_eq(map.fields.totals.fields, 1);
    schema_map_fini(&map);
}

Test(schema_map, a_table_and_a_field_are_not_mixed_up)
{
    struct schema_map map = {0};

    cr_assert_eq(schema_map_add(&map, text("ab"), text("c"), FIELD_INT), ERR_OK);
    cr_assert_eq(schema_map_add(&map, text("c"), text("ab"), FIELD_BOOL), ERR_OK);
    cr_assert_eq(schema_map_find(&map, text("a"), text("bc")), 0);
    cr_assert_eq(schema_map_find(&map, text("ab"), text("c")), FIELD_INT);
    cr_assert_eq(schema_map_find(&map, text("c"), text("ab")), FIELD_BOOL);
    schema_map_fini(&map);
}

Test(schema_map, databases_are_kept_once_and_bounded)
{
    struct schema_map map = {0};
    char name[32];

    for (int i = 0; i < SCHEMA_RECORDS_MAX; i++) {
        (void)snprintf(name, sizeof name, "db%d", i);
        cr_assert_eq(schema_map_add_database(&map, text(name)), ERR_OK);
    }
    cr_assert_eq(schema_map_add_database(&map, text("db7")), ERR_OK);
    cr_assert_eq(map.database_count, SCHEMA_RECORDS_MAX);
    cr_assert_eq(schema_map_add_database(&map, text("one more")), ERR_LIMIT);
    cr_assert(schema_map_has_database(&map, text("db4095")));
    cr_assert_not(schema_map_has_database(&map, text("db")));

    /* The database that was dropped first gives up its place. */
    for (uint64_t i = 0; i < 2; i++)
        cr_assert_eq(
            schema_map_set_database(&map, text(i == 0 ? "db7" : "db9"),
                                    &(struct schema_database){.drop = 9 - i, .dropped = true}),
            ERR_OK);
    cr_assert_eq(schema_map_add_database(&map, text("one more")), ERR_OK);
    cr_assert_null(schema_map_database(&map, text("db9")));
    cr_assert(schema_map_database(&map, text("db7"))->dropped);
    cr_assert_eq(map.dropped_count, 1);
    cr_assert(schema_map_has_database(&map, text("one more")));
    cr_assert_str_eq(schema_map_live(&map, SCHEMA_RECORDS_MAX - 2)->name, "one more");
    schema_map_fini(&map);
}

Test(schema_map, the_live_databases_are_listed_without_the_dropped_ones)
{
    const struct schema_database dropped = {.drop = 9, .dropped = true}, again = {.drop = 9};
    struct schema_map map = {0};

    cr_assert_eq(schema_map_set_database(&map, text("gone"), &dropped), ERR_OK);
    cr_assert_eq(schema_map_add_database(&map, text("a")), ERR_OK);
    cr_assert_eq(schema_map_add_database(&map, text("b")), ERR_OK);
    cr_assert_eq(schema_map_set_database(&map, text("a"), &dropped), ERR_OK);
    cr_assert_eq(schema_map_set_database(&map, text("a"), &dropped), ERR_OK);
    cr_assert_eq(schema_map_live_count(&map), 1);
    cr_assert_str_eq(schema_map_live(&map, 0)->name, "b");

    cr_assert_eq(schema_map_set_database(&map, text("a"), &again), ERR_OK);
    cr_assert_eq(schema_map_live_count(&map), 2);
    cr_assert_str_eq(schema_map_live(&map, 1)->name, "a");
    schema_map_fini(&map);
}

Test(schema_map, a_dropped_database_keeps_its_place_and_forgets_its_cutoffs)
{
    const struct schema_database dropped = {.retention_ns = 5, .drop = 9, .dropped = true};
    const struct schema_database again = {.drop = 9};
    struct schema_map map = {0};

    cr_assert_eq(schema_map_add_database(&map, text("plant")), ERR_OK);
    cr_assert_eq(schema_map_cut(&map, text("plant"), 2, 4, 77), ERR_OK);
    cr_assert_eq(schema_map_database(&map, text("plant"))->cutoffs_ns[2], 77);
    cr_assert_eq(schema_map_database(&map, text("plant"))->cutoffs_ns[1], INT64_MIN);
    cr_assert_eq(schema_map_set_database(&map, text("plant"), &dropped), ERR_OK);
    cr_assert_not(schema_map_has_database(&map, text("plant")));
    cr_assert_null(schema_map_database(&map, text("plant"))->cutoffs_ns);
    cr_assert_eq(map.dropped_count, 1);
    cr_assert_eq(schema_map_add_database(&map, text("plant")), ERR_OK);
    cr_assert_not(schema_map_has_database(&map, text("plant")), "only an order makes it again");
    cr_assert_eq(schema_map_set_database(&map, text("plant"), &again), ERR_OK);
    cr_assert(schema_map_has_database(&map, text("plant")));
    cr_assert_eq(map.dropped_count, 0);
    cr_assert_eq(map.database_count, 1);
    schema_map_fini(&map);
}

Test(schema_map, windows_are_a_24th_of_the_retention_or_less)
{
    const int64_t minute_ns = INT64_C(60000000000);

    cr_assert_eq(schema_map_window_ns(0), 1440 * minute_ns);
    cr_assert_eq(schema_map_window_ns(1), minute_ns);
    cr_assert_eq(schema_map_window_ns(60 * 60 * UINT64_C(1000000000)), 2 * minute_ns);
    cr_assert_eq(schema_map_window_ns(24 * 60 * 60 * UINT64_C(1000000000)), 60 * minute_ns);
    cr_assert_eq(schema_map_window_ns(30 * 86400 * UINT64_C(1000000000)), 1440 * minute_ns);
}

Test(meta, what_is_saved_comes_back)
{
    struct meta_state state = {.applied = 4711, .level = 1}, back;
    struct bytes bytes = {0};

    fill(&state.map, 300);
    cr_assert_eq(schema_map_add_database(&state.map, text("plant")), ERR_OK);
    meta_encode(&state, &bytes);
    cr_assert_eq(meta_decode(bytes.data, bytes.size, &back), ERR_OK);
    cr_assert_eq(back.applied, 4711);
    cr_assert_eq(back.map.fields.totals.fields, state.map.fields.totals.fields);
    cr_assert(schema_map_has_database(&back.map, text("plant")));
    for (uint32_t i = 0; i < state.map.fields.totals.tables; i++) {
        const struct field_table *table = state.map.fields.tables[i];
        struct field_entry field;

        for (uint32_t cursor = 0; field_types_next(table, &cursor, &field);)
            cr_assert_eq(schema_map_find(&back.map, field_types_key(table), field.name),
                         field.type);
    }
    schema_map_fini(&state.map);
    schema_map_fini(&back.map);
    bytes_fini(&bytes);
}

Test(meta, every_flipped_bit_and_every_cut_is_noticed)
{
    struct meta_state state = {.applied = 9, .level = 2}, back;
    struct bytes bytes = {0};

    fill(&state.map, 5);
    cr_assert_eq(schema_map_add_database(&state.map, text("plant")), ERR_OK);
    meta_encode(&state, &bytes);
    for (size_t bit = 0; bit < bytes.size * 8; bit++) {
        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        cr_assert_eq(meta_decode(bytes.data, bytes.size, &back), ERR_CORRUPT);
        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(meta_decode(bytes.data, size, &back), ERR_CORRUPT);
    schema_map_fini(&state.map);
    bytes_fini(&bytes);
}

static struct slice key_of(unsigned database, unsigned table, char room[static 8])
{
    (void)snprintf(room, 8, "\1%u\1%u", database % 10, table % 10);
    return (struct slice){room, 4};
}

Test(schema_map, finds_all_fields_but_the_forgotten)
{
    const struct slice none = {"", 0};
    struct schema_map map = {0};
    char key[8];

    for (unsigned i = 0; i < 3000; i++) /* As full as it gets, so that searches are long. */
        cr_assert_eq(schema_map_add(&map, key_of(i % 3, i % 5, key),
                                    (struct slice){(char *)&i, sizeof i}, FIELD_INT),
                     ERR_OK);
    schema_map_forget(&map, (struct slice){"1", 1}, none);
    schema_map_forget(&map, none, key_of(2, 4, key));
    cr_assert_eq(map.fields.totals.fields, 1800);
    for (unsigned i = 0; i < 3000; i++)
        cr_assert_eq(
            schema_map_find(&map, key_of(i % 3, i % 5, key), (struct slice){(char *)&i, sizeof i}),
            i % 3 == 1 || i % 15 == 14 ? 0 : FIELD_INT, "%u", i);
    schema_map_fini(&map);
}
