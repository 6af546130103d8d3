#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/query/query_keys.h"
#include "storage/scan/scan_match.h"
#include "storage/store_damage.h"
#include "storage/store_match.h"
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

TestSuite(store_match, .init = set_up, .fini = tear_down);

static void add_series(const char *table, const char *host)
{
    struct entries_value value = {table, host, 1, "v", FIELD_INT, 1, NULL, 0};

    store_rig_write(&replica, &(struct entries_from){0}, &value, 1);
}

static void add_hosts(uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        char host[16];

        (void)snprintf(host, sizeof host, "h%u", i);
        add_series("cpu", host);
    }
}

static void seal(void)
{
    cr_assert_eq(store_rig_seal(&replica), ERR_OK, "%s", err_detail());
}

static struct query query_of(const char *table, const char *tag, const char *value)
{
    return (struct query){.database = "db",
                          .table = table,
                          .where = {{tag, value, QUERY_EQUAL}},
                          .where_count = tag != NULL,
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX};
}

static bool is_empty(const char *table, const char *tag, const char *value)
{
    struct query query = query_of(table, tag, value);

    return store_match_is_empty(replica.store, &query);
}

Test(store_match, finds_series_before_and_after_a_seal)
{
    cr_assert(is_empty("cpu", NULL, NULL));
    add_series("cpu", "a");
    add_series("mem", "b");
    add_series("other/cpu", "c");
    for (int sealed = 0; sealed < 2; sealed++) {
        cr_assert_not(is_empty("cpu", NULL, NULL));
        cr_assert_not(is_empty("cpu", "host", "a"));
        cr_assert_not(is_empty("cpu", "rack", ""), "a missing tag counts as empty");
        cr_assert(is_empty("cpu", "host", "b"), "that host is in another table");
        cr_assert(is_empty("cpu", "host", "c"), "that host is in another database");
        cr_assert(is_empty("cpu", "host", ""));
        cr_assert(is_empty("cpu", "rack", "a"));
        cr_assert(is_empty("disk", NULL, NULL));
        seal();
    }
}

Test(store_match, searches_every_part_of_the_catalog)
{
    add_hosts(0, 200);
    seal();
    add_hosts(200, 3);
    seal();
    add_hosts(203, 2);
    for (uint32_t i = 0; i < 210; i++) {
        char host[16];

        (void)snprintf(host, sizeof host, "h%u", i);
        cr_assert_eq(is_empty("cpu", "host", host), i >= 205, "%s", host);
    }
}

Test(store_match, a_series_must_meet_all_conditions)
{
    struct query query = query_of("cpu", "host", "h0");

    query.where[query.where_count++] = (struct query_match){"host", "h1", QUERY_EQUAL};
    add_hosts(0, 2);
    cr_assert(store_match_is_empty(replica.store, &query));
    seal();
    cr_assert(store_match_is_empty(replica.store, &query));
}

Test(store_match, leaves_other_kinds_of_queries_to_a_scan)
{
    struct query query = query_of("cpu", "host", "b");

    add_series("cpu", "a");
    for (query.where[0].op = QUERY_NOT_EQUAL; query.where[0].op < QUERY_OP_END; query.where[0].op++)
        cr_assert_not(store_match_is_empty(replica.store, &query));
    query = query_of("", NULL, NULL);
    query.about = QUERY_TABLES;
    cr_assert_not(store_match_is_empty(replica.store, &query));
}

Test(store_match, leaves_many_new_series_to_a_scan_and_then_uses_its_index)
{
    struct query query = query_of("cpu", "host", "none");
    struct snapshot *snapshot;
    struct scan_match match;

    add_hosts(0, STORE_MATCH_YOUNG_MAX + 1);
    cr_assert_not(store_match_is_empty(replica.store, &query));
    snapshot = store_snapshot(replica.store, &query);
    cr_assert_eq(scan_match_find(snapshot->series, &query, &(struct scan_limits){0}, &match),
                 ERR_OK);
    scan_match_fini(&match);
    snapshot_free(snapshot);
    cr_assert(store_match_is_empty(replica.store, &query));
    cr_assert_not(is_empty("cpu", "host", "h700"));
    add_series("cpu", "none");
    cr_assert_not(store_match_is_empty(replica.store, &query));
}

Test(store_match, compares_no_series_of_a_large_catalog)
{
    struct query query = query_of("cpu", "host", "h1");

    add_hosts(0, STORE_MATCH_CHECKS_MAX / QUERY_TAGS_MAX + 1);
    seal();
    query.where[query.where_count++] = (struct query_match){"host", "h2", QUERY_EQUAL};
    cr_assert(store_match_is_empty(replica.store, &query));
    while (query.where_count < QUERY_TAGS_MAX)
        query.where[query.where_count++] = query.where[0];
    cr_assert_not(store_match_is_empty(replica.store, &query));
    query.where[5].value = "none";
    cr_assert(store_match_is_empty(replica.store, &query), "no series has that value");
}

Test(store_match, does_not_trust_a_corrupt_catalog)
{
    add_series("cpu", "a");
    seal();
    store_blame(replica.store, &(struct store_file){.kind = STORE_FILE_CATALOG});
    cr_assert_not(is_empty("cpu", "host", "b"));
}

Test(store_match, looks_up_listed_series_whether_sealed_or_not)
{
    struct query query = query_of("cpu", "host", "h7|h2|absent|h7");
    struct bytes ids;

    add_hosts(0, 5);
    seal();
    add_hosts(5, 5);
    query.where->op = QUERY_MATCHES;
    query.page.on = true;
    cr_assert_not(store_match_keys(replica.store, &query, &ids));
    query_keys_add_hint(&query);
    cr_assert(store_match_keys(replica.store, &query, &ids));
    cr_assert(ids.size == 8 && memcmp(ids.data, (uint32_t[]){2, 7}, 8) == 0);
    bytes_fini(&ids);
    query.table = "mem";
    cr_assert(store_match_keys(replica.store, &query, &ids) && ids.size == 0);
}
