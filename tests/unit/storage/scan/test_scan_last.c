/* Last values of more groups than the query allows. */
#include "storage/scan/scan_last.h"

#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

#include "tests/support/store_rig.h"

enum { HOSTS = 300 };

static struct store_rig rig;

/* A host's number is the time of its value. The values of the last `nans` hosts are NaN. */
static void write_hosts(unsigned nans)
{
    static struct entries_value values[HOSTS];
    static char hosts[HOSTS][8];

    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK, "%s", err_detail());
    for (unsigned i = 0; i < HOSTS; i++) {
        uint64_t bits = float_to_bits(i < HOSTS - nans ? 1 : (double)NAN);

        (void)snprintf(hosts[i], sizeof hosts[i], "h%u", i);
        values[i] = (struct entries_value){"t", hosts[i], i, "v", FIELD_FLOAT, .bits = bits};
    }
    store_rig_write(&rig, &(struct entries_from){0}, values, HOSTS);
    cr_assert_eq(store_rig_seal(&rig), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    store_rig_fini(&rig);
}

TestSuite(scan_last, .fini = tear_down);

/* A scan that fails must not have added a group. */
static void expect(const char *tag, int64_t to_ns, uint32_t groups_max, enum err expected)
{
    struct query query = {"db", "t", {"v"}, 1, .group_by = {tag}, .group_count = 1, .to_ns = to_ns};
    struct scan_limits limits = {.memory_bytes = 16 << 20, .result_bytes = 16 << 20};
    struct snapshot *snapshot;
    struct aggregate *aggregate;

    query.agg = QUERY_LAST;
    query.skip_nan = true;
    query.groups_max = groups_max;
    snapshot = store_snapshot(rig.store, &query);
    cr_assert_not_null(snapshot);
    cr_assert_eq(scan_load(snapshot, &query, &limits), ERR_OK, "%s", err_detail());
    cr_assert_eq(aggregate_new(&query, 1 << 20, &aggregate), ERR_OK);
    cr_assert_eq(scan_aggregate(snapshot, &query, &limits, aggregate), expected, "%u", groups_max);
    cr_assert_eq(aggregate_is_empty(aggregate), expected != ERR_OK);
    aggregate_free(aggregate);
    snapshot_free(snapshot);
}

Test(scan_last, too_many_groups_are_rejected_before_any_is_built)
{
    write_hosts(0);
    expect("host", HOSTS, HOSTS - 1, ERR_LIMIT);
    expect("host", HOSTS, HOSTS, ERR_OK);
    expect("other", HOSTS, 1, ERR_OK);
}

Test(scan_last, series_without_a_value_make_no_groups)
{
    write_hosts(100);
    expect("host", 50, 50, ERR_OK);
    expect("host", 50, 49, ERR_LIMIT);
    expect("host", HOSTS, HOSTS - 101, ERR_LIMIT);
}
