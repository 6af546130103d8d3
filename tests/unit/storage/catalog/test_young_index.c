/* A search with the index finds what comparing all keys does, and compares only a few. */
#include "storage/catalog/young_index.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/catalog/catalog_young.h"
#include "storage/scan/scan_match.h"
#include "tests/support/seed.h"

enum { SERIES = 3000, TAGS = 3 };

static const char *const names[TAGS] = {"device", "hall", "line"}, *const tables[] = {"a", "b"};
static const struct scan_limits limits = {.memory_bytes = 1 << 20};
static struct catalog *catalog;

static void set_up(void)
{
    cr_assert_eq(catalog_new(&catalog), ERR_OK);
}

static void tear_down(void)
{
    catalog_free(catalog);
}

TestSuite(young_index, .init = set_up, .fini = tear_down);

/* Add a tentative series. Some have no line. */
static void add_series(const char *table, uint32_t device, uint32_t hall, uint32_t line)
{
    const uint32_t numbers[TAGS] = {device, hall, line};
    char values[TAGS][16], key[128];
    struct tag tags[TAGS];
    size_t size;

    for (int i = 0; i < TAGS; i++) {
        (void)snprintf(values[i], sizeof values[i], "%u", numbers[i]);
        tags[i] = (struct tag){slice_from_text(names[i]), slice_from_text(values[i])};
    }
    size = key_write(slice_from_text("db"), slice_from_text(table), tags, TAGS - (line == 0), key,
                     sizeof key);
    cr_assert_eq(catalog_add(catalog, (struct slice){key, size}, key_table_size(key, size),
                             key_hash(key, size)),
                 ERR_OK);
}

static void add_plant(void)
{
    for (uint32_t i = 0; i < SERIES; i++) {
        add_series("a", i, i % 2, 1);
        catalog_confirm(catalog);
    }
}

static void check_search(uint64_t *seed, const struct catalog_view *view)
{
    static const uint32_t spans[TAGS] = {SERIES, 4, 50};
    static uint32_t all[SERIES];
    struct query query = {.database = "db", .table = tables[seed_below(seed, 2)]};
    struct scan_match found, expected;
    uint32_t first = 0, count = view->count;
    char values[TAGS][16];

    for (uint64_t left = 1 + seed_below(seed, TAGS); left-- > 0; query.where_count++) {
        uint64_t tag = seed_below(seed, TAGS);

        (void)snprintf(values[left], sizeof values[left], "%u",
                       (uint32_t)seed_below(seed, spans[tag]));
        query.where[query.where_count] =
            (struct query_match){names[tag], seed_below(seed, 10) == 0 ? "" : values[left],
                                 seed_below(seed, 5) == 0 ? QUERY_NOT_EQUAL : QUERY_EQUAL};
    }
    if (seed_below(seed, 3) == 0) {
        first = (uint32_t)seed_below(seed, count);
        count = 1 + (uint32_t)seed_below(seed, count - first);
        query.page = (struct query_page){true, 0, first, first + count - 1};
    }
    for (uint32_t i = 0; i < count; i++)
        all[i] = first + i;
    cr_assert_eq(scan_match_find(view, &query, &limits, &found), ERR_OK);
    cr_assert_eq(scan_match_find_among(view, all, count, &query, &limits, &expected), ERR_OK);
    cr_assert_eq(found.count, expected.count);
    cr_assert(found.count == 0 || memcmp(found.ids, expected.ids, found.count * sizeof *all) == 0);
    scan_match_fini(&found);
    scan_match_fini(&expected);
}

Test(young_index, searches_of_old_and_new_views_agree_with_all_keys_while_series_come)
{
    uint64_t seed = seed_of_run("young_index");
    struct catalog_view old = {0};

    for (uint32_t i = 0; i < SERIES; i++) {
        struct catalog_view view;

        add_series(tables[seed_below(&seed, 2)], i, (uint32_t)seed_below(&seed, 4), i / 9 % 50);
        catalog_confirm(catalog);
        if (seed_below(&seed, 4) != 0)
            continue;
        add_series("a", SERIES, 0, 0); /* The next series reuses its number. */
        view = catalog_view(catalog);
        check_search(&seed, &view);
        if (old.count > 0)
            check_search(&seed, &old);
        catalog_retract(catalog, i + 1);
        if (seed_below(&seed, 20) == 0) {
            catalog_view_fini(&old);
            old = catalog_view_share(&view);
        }
        catalog_view_fini(&view);
    }
    catalog_view_fini(&old);
}

Test(young_index, the_rarest_tag_decides_how_many_keys_are_compared)
{
    struct query query = {"db", "a",
                          .where = {{"hall", "1", QUERY_EQUAL},
                                    {"device", "77", QUERY_EQUAL},
                                    {"line", "1", QUERY_EQUAL}},
                          .where_count = 3};
    struct catalog_view view;
    struct scan_match match;
    uint64_t bytes;

    add_plant();
    view = catalog_view(catalog);
    bytes = catalog_new_bytes(catalog);
    cr_assert_eq(scan_match_find_few(&view, &query, YOUNG_INDEX_GROUP, &limits, &match), ERR_OK);
    cr_assert(match.count == 1 && match.ids[0] == 77);
    scan_match_fini(&match);
    cr_assert_gt(catalog_new_bytes(catalog), bytes, "the memory of the index is counted");
    cr_assert_lt(catalog_new_bytes(catalog), bytes + 32 * SERIES);
    query.where_count = 1;
    cr_assert_eq(scan_match_find_few(&view, &query, YOUNG_INDEX_GROUP, &limits, &match), ERR_END);
    catalog_view_fini(&view);
}

Test(young_index, a_search_keeps_to_its_limits)
{
    struct query query = {"db", "a", .where = {{"device", "77", QUERY_EQUAL}}, .where_count = 1};
    atomic_bool is_canceled = true;
    struct young_index_search search = {&query, SERIES, SERIES - 1, YOUNG_INDEX_GROUP,
                                        &(struct scan_limits){.cancel = &is_canceled}};
    struct catalog_young *young;
    struct catalog_view view;
    struct bytes firsts;

    add_plant();
    view = catalog_view(catalog);
    young = catalog_view_parts(&view, &(uint32_t){0})->young;
    cr_assert_eq(young_index_find(young, &search, &firsts), ERR_END);
    search.new_max = SERIES;
    cr_assert_eq(young_index_find(young, &search, &firsts), ERR_CANCELED);
    is_canceled = false;
    cr_assert_eq(young_index_find(young, &search, &firsts), ERR_OK);
    cr_assert(firsts.size == 4 && memcmp(firsts.data, &(uint32_t){64}, 4) == 0);
    bytes_fini(&firsts);
    query.where[0] = (struct query_match){"line", "1", QUERY_EQUAL};
    cr_assert_eq(young_index_find(young, &search, &firsts), ERR_END);
    catalog_view_fini(&view);
}
