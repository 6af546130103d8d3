/* The work for a range of tag values follows its own series, and not those of the shard. */
#include "storage/catalog/catalog_ranks.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/scan/scan_ahead.h"
#include "storage/scan/scan_regions.h"
#include "storage/scan/scan_series.h"
#include "tests/support/store_rig.h"

enum { SERIES = 20000, BLOCK = 2000, STRIDE = 7919 };

static const struct scan_limits limits = {.memory_bytes = 1 << 24};
static struct store_rig replica;
static struct snapshot *snapshot;
static const struct catalog_run *run;
static char hosts[SERIES][8];

/* The order of the hosts is unrelated to that of the IDs. Every fifth belongs to another table. */
static void set_up(void)
{
    static struct entries_value values[BLOCK];
    uint32_t parts = 0;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
    for (uint32_t i = 0; i < SERIES; i++) {
        uint32_t host = i * STRIDE % SERIES;

        (void)snprintf(hosts[host], sizeof hosts[host], "%05u", host);
        values[i % BLOCK] = (struct entries_value){
            host % 5 == 4 ? "u" : "t", hosts[host], 1, "v", FIELD_INT, .bits = host};
        if (i % BLOCK == BLOCK - 1)
            store_rig_write(&replica, &(struct entries_from){0}, values, BLOCK);
    }
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    snapshot = contents_snapshot(replica.store);
    run = catalog_view_parts(snapshot->series, &parts)->run;
    cr_assert_eq(run->header.count, SERIES);
}

static void tear_down(void)
{
    snapshot_free(snapshot);
    store_rig_fini(&replica);
}

TestSuite(catalog_ranks, .init = set_up, .fini = tear_down);

struct work {
    uint32_t chunks, rows;
};

static enum err count_work(void *arg, struct scan_decode *decode)
{
    struct work *work = arg;
    enum err err = scan_decode_runs(decode);

    work->chunks++;
    work->rows += decode->kept;
    return err;
}

/* Read the series of table t whose hosts are in a range, of which there are `series`. */
static struct work read_part(uint32_t first, uint32_t last, uint32_t series)
{
    char range[32];
    struct query query = {"db", "t", .where = {{"host", range, QUERY_BETWEEN}}, .where_count = 1,
                          .to_ns = 2};
    struct scan_regions regions;
    struct work work = {0};

    query_between_write(slice_from_text(hosts[first]), slice_from_text(hosts[last]), range);
    cr_assert_eq(scan_regions_init(&regions, snapshot, &query, &limits), ERR_OK);
    cr_assert_eq(regions.match.count, series);
    cr_assert_eq(scan_decode_region(&regions.decode,
                                    &(struct scan_region){.hi = series, .last_ns = 1}, count_work,
                                    &work),
                 ERR_OK);
    cr_assert_eq(work.rows, series);
    scan_regions_fini(&regions);
    return work;
}

Test(catalog_ranks, a_part_visits_only_its_own_series_and_their_chunks)
{
    const uint32_t *series;
    uint32_t count = 0;

    (void)read_part(0, SERIES / 4 - 1, SERIES / 5);
    cr_assert_null(atomic_load(&run->names[0].ranks), "a wide range needs no list");
    for (uint32_t first = 0; first < SERIES; first += 250) {
        (void)read_part(first, first + 249, 200);
        cr_assert_not_null(atomic_load(&run->names[0].ranks));
        cr_assert_eq(catalog_ranks_find(run, 0, first, first + 250, &limits, &series, &count),
                     ERR_OK);
        cr_assert_eq(count, 250);
        cr_assert_leq(read_part(first, first + 1, 2).chunks, 2);
    }
}

Test(catalog_ranks, many_searches_for_single_values_stop_comparing_all_series)
{
    for (uint32_t host = 0; host < 3 * CATALOG_RANKS_PASSES; host++) {
        struct query query = {"db", "t", .where = {{"host", hosts[host], QUERY_EQUAL}},
                              .where_count = 1};
        struct scan_match match;

        cr_assert_eq(scan_match_find(snapshot->series, &query, &limits, &match), ERR_OK);
        cr_assert_eq(match.count, host % 5 != 4);
        cr_assert(match.count == 0 || match.ids[0] * STRIDE % SERIES == host);
        cr_assert_eq(atomic_load(&run->names[0].ranks) != NULL, host >= CATALOG_RANKS_PASSES);
        scan_match_fini(&match);
    }
}

Test(catalog_ranks, a_page_of_values_searches_only_the_next_series)
{
    struct query query = {
        "db", "t", {"host"}, 1, {{"host", "x", QUERY_NOT_EQUAL}}, 1, .about = QUERY_VALUES};

    for (uint32_t at = 50; at < SERIES; at += 100) {
        for (int descending = 0; descending <= 1; descending++) {
            struct scan_match match;
            bool is_all = false;

            query.list = (struct query_list){.on = true,
                                             .descending = descending,
                                             .resumes = true,
                                             .after = slice_from_text(hosts[at])};
            cr_assert_eq(scan_ahead_find(snapshot->series, &query, 99, &limits, &match, &is_all),
                         ERR_OK);
            cr_assert_eq(is_all, at == (descending ? 50 : SERIES - 50));
            cr_assert_eq(match.count, is_all ? SERIES / 5 * 4 : 80 + (uint32_t)descending);
            scan_match_fini(&match);
        }
    }
}

Test(catalog_ranks, a_series_of_an_unknown_shape_fails_a_range_and_a_list)
{
    uint32_t count = 0, id = 7, shapes = run->header.shapes;
    const struct catalog_part *part = catalog_view_parts(snapshot->series, &count);
    const uint32_t *series;
    struct scan_texts texts;

    part->run->header.shapes = 0;
    cr_assert_eq(catalog_ranks_find(run, 0, 0, 1, &limits, &series, &count), ERR_CORRUPT);
    cr_assert_not_null(strstr(err_detail(), "corrupt at series 0"));
    cr_assert_null(atomic_load(&run->names[0].ranks));
    scan_texts_init(&texts, &(struct query_list){.count = 9, .bytes = 999}, UINT32_MAX);
    cr_assert_eq(scan_series_add(snapshot->series, part, &id, 1, NULL, &limits, &texts),
                 ERR_CORRUPT);
    cr_assert_str_eq(err_detail(), "series 7 has no canonical key");
    scan_texts_fini(&texts);
    part->run->header.shapes = shapes;
}
