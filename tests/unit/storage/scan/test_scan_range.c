/* Which range queries a shard rejects, and how it reads. See also tests/unit/node/query/promql. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/protocol/message.h"
#include "storage/range/range_fold.h"
#include "storage/range/range_function.h"
#include "storage/scan/scan_range.h"
#include "tests/support/store_rig.h"

static const struct query good = {
    .database = "db",
    .table = "t",
    .fields = {"f"},
    .field_count = 1,
    .from_ns = INT64_MIN,
    .to_ns = INT64_MAX,
    .but = true,
    .range = {.on = true, .function = RANGE_INSTANT, .name = "t_f", .steps = 1000, .range_ms = 9}};

static uint64_t digest; /* Of the last batch. */

static enum err count_rows(void *rows, const struct columns *batch)
{
    digest = key_hash(batch->columns[1].text.data, batch->columns[1].text.size);
    *(uint32_t *)rows += batch->rows;
    return ERR_OK;
}

/* As a node does: decode, then scan. */
static enum err run(struct store_rig *rig, const struct query *query, struct scan_limits limits,
                    uint32_t *rows)
{
    struct message_query received;
    struct snapshot *snapshot;
    struct bytes sent = {0};
    enum err err;

    message_put_query(query, 0, 0, &sent);
    err = message_get_query(sent.data, sent.size, &received);
    bytes_fini(&sent);
    if (err != ERR_OK)
        return err;
    snapshot = store_snapshot(rig->store, &received.query);
    err = scan_load(snapshot, &received.query, &limits);
    if (err == ERR_OK)
        err = scan_range(snapshot, &received.query, &limits, count_rows, rows);
    snapshot_free(snapshot);
    message_query_fini(&received);
    return err;
}

static struct store_rig rig;

static void fill(void)
{
    static char hosts[100][8];
    struct entries_value values[100];

    store_rig_init(&rig);
    cr_assert_eq(store_rig_open(&rig), ERR_OK);
    for (unsigned i = 0; i < 100; i++) {
        (void)snprintf(hosts[i], sizeof hosts[i], "h%u", i);
        values[i] =
            (struct entries_value){.table = "t", .host = hosts[i], .field = "f", .type = FIELD_INT};
    }
    store_rig_write(&rig, &(struct entries_from){0}, values, 100);
}

static void close_rig(void)
{
    store_rig_fini(&rig);
}

TestSuite(scan_range, .init = fill, .fini = close_rig);

Test(scan_range, results_and_groups_stay_within_limits_that_are_named)
{
    const struct scan_limits ample = {.memory_bytes = 1 << 24, .result_bytes = 1 << 24};
    struct query query = good;
    uint32_t rows = 0;

    cr_assert_eq(run(&rig, &query, ample, &rows), ERR_OK, "%s", err_detail());
    cr_assert_eq(rows, 100);
    cr_assert_eq(run(&rig, &query, (struct scan_limits){1 << 24, .result_bytes = 1 << 19}, &rows),
                 ERR_LIMIT);
    cr_assert_not_null(strstr(err_detail(), "limits.query_bytes"));
    for (query.range.aggregation = RANGE_FOLD_SUM, query.range.k = 1;
         query.range.aggregation < RANGE_FOLD_END; query.range.aggregation++) {
        cr_assert_eq(run(&rig, &query, ample, &rows), ERR_OK);
        cr_assert_eq(
            run(&rig, &query, (struct scan_limits){1 << 19, .result_bytes = 1 << 24}, &rows),
            ERR_LIMIT);
        cr_assert_not_null(strstr(err_detail(), "limits.query_bytes"));
    }
}

Test(scan_range, a_query_that_makes_no_sense_is_invalid)
{
    enum { BAD = 19 };
    static struct query bad[BAD];
    uint32_t rows = 0;

    for (int i = 0; i < BAD; i++)
        bad[i] = good;
    bad[0].range.function = RANGE_SAMPLES;
    bad[1].range.function = RANGE_FUNCTION_END;
    bad[2].range.aggregation = RANGE_FOLD_END;
    bad[3].range.aggregation = RANGE_FOLD_TOPK;
    bad[4].range.steps = 0;
    bad[5].range.steps = QUERY_STEPS_MAX + 1;
    bad[6].range.step_ms = INT64_MAX / 1000;
    bad[7].range.first_ms = INT64_MIN;
    bad[8].range.range_ms = -1;
    bad[9].field_count = 0;
    bad[10].range.list = QUERY_VALUES;
    bad[11].range.list = QUERY_TABLES;
    bad[12].about = bad[12].range.list = QUERY_LABELS;
    /* A merged list would ignore the condition that confines a bound client. */
    bad[13].about = bad[13].range.list = QUERY_VALUES;
    bad[13].table = "";
    bad[13].where[bad[13].where_count++] = (struct query_match){"host", "h1", QUERY_EQUAL};
    bad[14].fields[bad[14].field_count++] = "other";
    bad[15].range.more_names = (struct slice){"a", 2};
    bad[16] = bad[17] = bad[14];
    bad[16].range.more_names = (struct slice){"a", 1};
    bad[17].range.more_names = (struct slice){"", 1};
    bad[18].range.list = QUERY_SERIES;
    for (int i = 0; i < BAD; i++)
        cr_assert_eq(
            run(&rig, &bad[i], (struct scan_limits){1 << 24, .result_bytes = 1 << 24}, &rows),
            ERR_INVALID, "query %d", i);
}

/* The rows take several regions, and each segment has two groups. */
Test(scan_range, groups_that_stay_open_give_the_same_result)
{
    enum { SERIES = 70, ROWS = 1000, SEGMENTS = 2 };
    static struct entries_value values[ROWS];
    struct query query = good;
    uint64_t kept_open;
    uint32_t rows = 0;

    for (int segment = 0; segment < SEGMENTS; segment++) {
        for (int series = 0; series < SERIES; series++) {
            char host[16];

            (void)snprintf(host, sizeof host, "h%d", series);
            for (int row = 0; row < ROWS; row++) {
                int ms = 1 + segment * ROWS + row;

                values[row] = (struct entries_value){.table = "t",
                                                     .host = host,
                                                     .field = "f",
                                                     .type = FIELD_INT,
                                                     .time_ns = ms * INT64_C(1000000),
                                                     .bits = (uint64_t)(ms * series)};
            }
            store_rig_write(&rig, &(struct entries_from){0}, values, ROWS);
        }
        cr_assert_eq(store_rig_seal(&rig), ERR_OK);
    }
    query.from_ns = 1;
    query.range.function = RANGE_SUM;
    query.range.first_ms = query.range.step_ms = query.range.range_ms = 100;
    query.range.steps = SEGMENTS * ROWS / 100;
    cr_assert_eq(run(&rig, &query, (struct scan_limits){1 << 24, .result_bytes = 1 << 24}, &rows),
                 ERR_OK);
    kept_open = digest;
    /* That is too little memory to keep groups open. */
    cr_assert_eq(run(&rig, &query, (struct scan_limits){1 << 20, .result_bytes = 1 << 24}, &rows),
                 ERR_OK);
    cr_assert(rows == 2 * SERIES && digest == kept_open);
}
