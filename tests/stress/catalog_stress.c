/*
 * Scans search and sort the series of one catalog at once, while small budgets keep evicting what
 * they have cached. Every result must be right.
 */
#include <roaring/roaring.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/catalog/catalog_build.h"
#include "storage/catalog/catalog_order.h"
#include "storage/catalog/catalog_ranks.h"
#include "storage/catalog/label_index.h"
#include "storage/query/query.h"
#include "storage/scan/scan_match.h"
#include "tests/support/threads.h"

enum { SERIES = 1000, PARTS = 10, PART_SERIES = SERIES / PARTS, TURNS = 500 };

static const struct scan_limits limits = {.memory_bytes = 1 << 20};
static struct catalog_view view;
static struct catalog_run *run;
static struct label_index *postings;

/* The keys are in the order of the IDs. */
static void add_series(struct catalog *catalog)
{
    for (uint32_t i = 0; i < SERIES; i++) {
        char host[16];
        struct tag tag = {{"host", 4}, {host, (size_t)snprintf(host, sizeof host, "h%03u", i)}};
        char key[64];
        size_t size =
            key_write((struct slice){"d", 1}, (struct slice){"t", 1}, &tag, 1, key, sizeof key);

        CHECK(catalog_add(catalog, (struct slice){key, size}, 4, key_hash(key, size)) == ERR_OK);
        catalog_confirm(catalog);
    }
}

static void match_tags(uint32_t number)
{
    for (uint32_t i = 0; i < TURNS; i++) {
        uint32_t part = (i * 7 + number) % PARTS;
        char pattern[16];
        struct query_match where = {"host", pattern, QUERY_MATCHES};
        struct label_posting *posting;
        struct label_match *match;

        (void)snprintf(pattern, sizeof pattern, "h%u.*", part);
        CHECK(label_match_new(&where, 1, &match) == ERR_OK);
        CHECK(label_index_find(postings, run, 0, match, 0, &limits, &posting) == ERR_OK);
        CHECK(roaring_bitmap_get_cardinality(label_posting_series(posting)) == PART_SERIES);
        CHECK(roaring_bitmap_minimum(label_posting_series(posting)) == part * PART_SERIES);
        label_posting_unref(posting);
        label_match_free(match);
    }
}

static void find_ranks(uint32_t number)
{
    for (uint32_t rank = number; rank < SERIES; rank++) {
        const uint32_t *series;
        uint32_t count;

        CHECK(catalog_ranks_find(run, 0, rank, rank + 1, &limits, &series, &count) == ERR_OK);
        CHECK(count == 1);
        CHECK(series[0] == rank);
    }
}

/* Later pages have more series, so the index of the young part grows while it is searched. */
static void find_young(uint32_t number)
{
    for (uint32_t id = number; id < SERIES; id++) {
        char host[16];
        struct query query = {"d", "t", .where = {{"host", host, QUERY_EQUAL}}, .where_count = 1,
                              .page = {.on = true, .series_last = id}};
        struct scan_match match;

        (void)snprintf(host, sizeof host, "h%03u", id);
        CHECK(scan_match_find(&view, &query, &limits, &match) == ERR_OK);
        CHECK(match.count == 1);
        CHECK(match.ids[0] == id);
        scan_match_fini(&match);
    }
}

static void sort_series(uint32_t number)
{
    static const struct query query;

    for (uint32_t i = 0; i < TURNS / 4; i++) {
        uint32_t first = (i * 7 + number) % PARTS * PART_SERIES, ids[PART_SERIES], found = 0;
        const struct catalog_sorted *sorted;
        struct catalog_order *order;

        for (uint32_t at = 0; at < PART_SERIES; at++)
            ids[at] = first + at;
        CHECK(catalog_order_find(&view, &query, &limits, 0, ids, PART_SERIES, &order) == ERR_OK);
        (void)catalog_order_cache_trim(catalog_view_orders(&view), 0, i % 8 == 0 ? 0 : UINT64_MAX);
        sorted = catalog_order_series(order);
        for (uint32_t at = 0; at < sorted->count; at++) {
            CHECK(at == 0 || sorted->ids[at - 1] < sorted->ids[at]);
            found += sorted->ids[at] - first < PART_SERIES;
        }
        CHECK(found == PART_SERIES);
        catalog_order_unref(order);
    }
}

int main(void)
{
    struct catalog *catalog;

    CHECK(catalog_new(&catalog) == ERR_OK);
    add_series(catalog);
    view = catalog_view(catalog);
    CHECK(catalog_build(&view, 0, SERIES, 0, NULL, &run) == ERR_OK);
    CHECK(label_index_new(1600, &postings) == ERR_OK);
    threads_run(match_tags);
    threads_run(find_ranks);
    threads_run(find_young);
    threads_run(sort_series);
    label_index_free(postings);
    catalog_run_unref(run);
    catalog_view_fini(&view);
    catalog_free(catalog);
    return 0;
}
