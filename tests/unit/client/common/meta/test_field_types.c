/*
 * The map of field types agrees with a plain array through additions and removals.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "client/common/meta/field_types.h"

enum { TABLES = 300, FIELDS = 40, NAME_BUFFER_SIZE = 16 };

static struct field_types types;
static unsigned expected[TABLES][FIELDS];

static struct slice name_of(unsigned number, char buffer[static NAME_BUFFER_SIZE])
{
    return (struct slice){buffer, (size_t)snprintf(buffer, NAME_BUFFER_SIZE, "n%u", number)};
}

static void check_map(void)
{
    struct field_totals sum = {0};
    char key_buffer[NAME_BUFFER_SIZE], field_buffer[NAME_BUFFER_SIZE];

    for (unsigned t = 0; t < TABLES; t++) {
        struct slice key = name_of(t, key_buffer);
        uint32_t before = sum.fields;

        for (unsigned f = 0; f < FIELDS; f++) {
            struct slice field = name_of(f, field_buffer);

            if (field_types_find(&types, key, field) != expected[t][f])
                cr_assert_fail("field %u of table %u has the wrong type", f, t);
            if (expected[t][f] == 0)
                continue;
            sum.fields++;
            sum.name_bytes += field.size;
            sum.field_key_bytes += key.size;
        }
        cr_assert_eq(field_types_table(&types, key) != NULL, sum.fields > before);
        sum.tables += sum.fields > before;
        sum.key_bytes += sum.fields > before ? key.size : 0;
    }
    cr_assert_eq(memcmp(&types.totals, &sum, sizeof sum), 0);
}

/* Tables get from 1 to FIELDS fields, so that some have an index and some do not. */
static void fill(void)
{
    char key[NAME_BUFFER_SIZE], field[NAME_BUFFER_SIZE];

    for (unsigned f = 0; f < FIELDS; f++) {
        for (unsigned t = 0; t < TABLES; t++) {
            if (f > t % FIELDS)
                continue;
            expected[t][f] = 1 + (t + f) % (FIELD_TYPE_END - 1);
            cr_assert_eq(field_types_add(&types, name_of(t, key), name_of(f, field),
                                         (enum field_type)expected[t][f]),
                         ERR_OK);
        }
    }
    check_map();
}

Test(field_types, removing_fields_keeps_the_others_and_removes_empty_tables)
{
    char key[NAME_BUFFER_SIZE], field[NAME_BUFFER_SIZE];

    fill();
    for (unsigned step = 0; step < FIELDS; step++) {
        unsigned f = step * 7 % FIELDS;

        for (unsigned t = 0; t < TABLES; t++) {
            field_types_remove_field(&types, name_of(t, key), name_of(f, field));
            expected[t][f] = 0;
        }
        check_map();
    }
    cr_assert_eq(types.totals.tables, 0);
    field_types_fini(&types);
}

Test(field_types, removing_tables_keeps_the_others_and_shrinks_the_map)
{
    char key[NAME_BUFFER_SIZE];

    fill();
    for (unsigned step = 0; step < TABLES; step++) {
        unsigned t = step * 7 % TABLES;

        field_types_remove_table(&types, name_of(t, key));
        field_types_remove_table(&types, name_of(t, key));
        memset(expected[t], 0, sizeof expected[t]);
        if (step % 20 == 19)
            check_map();
    }
    cr_assert_lt(types.capacity, TABLES / 4);
    fill();
    field_types_fini(&types);
}
