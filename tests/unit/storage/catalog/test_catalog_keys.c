/* Keys that are written one after the other, against those that are written alone. */
#include "storage/catalog/catalog_keys.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/catalog/catalog_build.h"
#include "tests/support/seed.h"

enum { PART_SERIES = 1500, PARTS = 3, SERIES = PARTS * PART_SERIES };

/* Each tag changes at a rate of its own, and so do the sizes of the values and the shape. */
static void add(struct catalog *catalog, uint32_t number)
{
    static const uint32_t periods[] = {7, 1, 50, 3, 20};
    char values[5][200], key[KEY_SIZE_MAX];
    struct tag tags[5];
    size_t size;

    for (size_t i = 0; i < 5; i++) {
        uint32_t value = number / periods[i];

        size = (size_t)snprintf(values[i], sizeof values[i], "%0*u", (int)(value % 4 * 50), value);
        tags[i] = (struct tag){{&"abcde"[i], 1}, {values[i], size}};
    }
    size = key_write(slice_from_text("d"), slice_from_text(number / 90 % 2 == 0 ? "t" : "other"),
                     tags, number == 0 ? 0 : 5 - number / 40 % 3, key, sizeof key);
    cr_assert_eq(catalog_add(catalog, (struct slice){key, size}, key_table_size(key, size),
                             key_hash(key, size)),
                 ERR_OK);
    catalog_confirm(catalog);
}

static void seal(struct catalog *catalog, uint32_t end)
{
    struct catalog_view frozen;
    struct catalog_run *run;

    cr_assert_eq(catalog_freeze(catalog, &frozen), ERR_OK);
    cr_assert_eq(catalog_build(&frozen, end - PART_SERIES, end, 0, NULL, &run), ERR_OK, "%s",
                 err_detail());
    cr_assert_eq(catalog_adopt(catalog, run), ERR_OK);
    catalog_run_unref(run);
    catalog_view_fini(&frozen);
}

Test(catalog_keys, gives_the_keys_of_the_view_in_any_order)
{
    static struct catalog_keys keys;
    static char buffer[CATALOG_KEY_ROOM];
    uint64_t seed = seed_of_run("catalog_keys");
    struct catalog_view view;
    struct catalog *catalog;

    cr_assert_eq(catalog_new(&catalog), ERR_OK);
    for (uint32_t number = 0; number < SERIES; number++) {
        if (number > 0 && number % PART_SERIES == 0)
            seal(catalog, number);
        add(catalog, number);
    }
    view = catalog_view(catalog);
    memset(&keys, 0xa5, sizeof keys);
    catalog_keys_init(&keys);
    for (uint32_t round = 0, id = 0; round < 4 * SERIES; round++) {
        struct slice key = catalog_keys_get(&keys, &view, id);

        cr_assert_gt(key.size, 0);
        cr_assert(slice_equal(key, catalog_view_key(&view, id, buffer)), "series %u", id);
        id = (id + (uint32_t)seed_below(&seed, round % 20 == 0 ? SERIES : 4)) % SERIES;
    }
    catalog_view_fini(&view);
    catalog_free(catalog);
}
