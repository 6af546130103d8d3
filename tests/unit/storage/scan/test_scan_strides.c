/*
 * Long runs at fixed intervals, with gaps, as sensors write them. Their windows are found by
 * arithmetic, and must have the rows that a plain model puts into them.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/scan/scan.h"
#include "tests/support/seed.h"
#include "tests/support/store_rig.h"

enum { HOSTS = 7, TICKS = 4000, TICK_NS = 1000, QUERIES = 40 };

static char names[HOSTS][4];
static uint64_t model[HOSTS][TICKS]; /* 0: there is no row. */

/* Write one block with the rows of all hosts from tick `first` to `end` - 1. */
static void write_ticks(struct store_rig *replica, uint32_t first, uint32_t end, uint64_t *chance)
{
    static struct entries_value values[HOSTS * TICKS];
    uint32_t count = 0;

    for (uint32_t host = 0; host < HOSTS; host++) {
        (void)snprintf(names[host], sizeof names[host], "%u", host);
        for (uint32_t at = first + host; at < end; at += host < 5 ? 1 : 3) {
            model[host][at] = 1 + seed_below(chance, 1000);
            values[count++] = (struct entries_value){
                "t", names[host], TICK_NS * (int64_t)at, "v", FIELD_INT, model[host][at], NULL, 0};
            at += seed_below(chance, 300) == 0 ? (uint32_t)seed_below(chance, 50) : 0;
        }
    }
    store_rig_write(replica, &(struct entries_from){0}, values, count);
}

static struct query random_query(uint64_t *chance)
{
    static const enum query_agg aggs[] = {QUERY_SUM, QUERY_COUNT, QUERY_MAX, QUERY_LAST};
    struct query query = {.database = "db", .table = "t", .but = true};

    query.agg = aggs[seed_below(chance, 4)];
    query.from_ns = (int64_t)seed_below(chance, TICKS / 2) * TICK_NS + (int64_t)(*chance % 3) - 1;
    query.to_ns = query.from_ns + (int64_t)seed_below(chance, TICKS) * TICK_NS;
    query.to_ns += (int64_t)seed_below(chance, 3);
    query.every_ns = (int64_t)(1 + seed_below(chance, 2u << seed_below(chance, 12))) * TICK_NS / 2;
    query.origin_ns = -query.every_ns - (int64_t)seed_below(chance, 3);
    query.where_count = (uint32_t)seed_below(chance, 2);
    query.where[0] = (struct query_match){"host", names[seed_below(chance, HOSTS)],
                                          seed_below(chance, 2) ? QUERY_EQUAL : QUERY_NOT_EQUAL};
    return query;
}

static int64_t window_of(const struct query *query, uint32_t tick)
{
    int64_t time_ns = TICK_NS * (int64_t)tick;

    return time_ns - (time_ns - query->origin_ns) % query->every_ns;
}

/* The model's result for the window that starts with *tick, which then is in the next window. */
static uint64_t aggregate_window(const struct query *query, uint32_t host, uint32_t *tick)
{
    uint64_t result = 0;

    for (int64_t window = window_of(query, *tick);
         *tick < TICKS && window_of(query, *tick) == window; ++*tick) {
        int64_t time_ns = TICK_NS * (int64_t)*tick;
        uint64_t value = model[host][*tick];

        if (value == 0 || time_ns < query->from_ns || time_ns >= query->to_ns)
            continue;
        if (query->agg == QUERY_SUM || query->agg == QUERY_COUNT)
            result += query->agg == QUERY_SUM ? value : 1;
        else if (query->agg == QUERY_LAST || value > result)
            result = value;
    }
    return result;
}

static void assert_model(const struct query *query, const struct columns *found)
{
    uint32_t row = 0;
    bool same = true;

    for (uint32_t host = 0; host < HOSTS; host++) {
        if (query->where_count > 0 &&
            (query->where[0].value == names[host]) != (query->where[0].op == QUERY_EQUAL))
            continue;
        for (uint32_t tick = 0; tick < TICKS && same;) {
            int64_t window = window_of(query, tick);
            uint64_t result = aggregate_window(query, host, &tick);

            if (result == 0)
                continue;
            same = row < found->rows && found->columns[0].values[row] == (uint64_t)window &&
                   found->columns[2].values[row] == result;
            row++;
        }
        cr_assert(same, "aggregate %u, host %u, row %u", query->agg, host, row - 1);
    }
    cr_assert_eq(found->rows, row);
}

static void compare(struct store_rig *replica, uint64_t *chance)
{
    struct scan_limits limits = {.memory_bytes = 1 << 24};
    struct snapshot *snapshot = contents_snapshot(replica->store);

    for (int i = 0; i < QUERIES; i++) {
        struct query query = random_query(chance);
        struct aggregate *aggregate;
        struct columns found;

        cr_assert_eq(aggregate_new(&query, UINT64_MAX, &aggregate), ERR_OK);
        cr_assert_eq(scan_aggregate(snapshot, &query, &limits, aggregate), ERR_OK);
        cr_assert_eq(aggregate_finish(aggregate, &found), ERR_OK);
        assert_model(&query, &found);
        columns_fini(&found);
        aggregate_free(aggregate);
    }
    snapshot_free(snapshot);
}

Test(scan_strides, give_the_windows_of_the_model_in_blocks_and_segments)
{
    uint64_t chance = seed_of_run("scan_strides");
    struct store_rig replica;

    store_rig_init(&replica);
    cr_assert_eq(store_rig_open(&replica), ERR_OK);
    write_ticks(&replica, 0, 60, &chance); /* Short runs are stored as differences. */
    write_ticks(&replica, 60, 500, &chance);
    write_ticks(&replica, 500, 3000, &chance);
    compare(&replica, &chance);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    compare(&replica, &chance);
    write_ticks(&replica, 3000, TICKS, &chance);
    write_ticks(&replica, 1000, 1400, &chance); /* These overwrite rows of the segment. */
    compare(&replica, &chance);
    cr_assert_eq(store_rig_seal(&replica), ERR_OK);
    compare(&replica, &chance);
    store_rig_fini(&replica);
}
