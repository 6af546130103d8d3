/*
 * A query of the whole site: every shard is asked until it has answered or the time is up, and the
 * asker is told once. Routers, shards and the clock are played.
 */
#include "node/cluster/routing/query.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/routing/query_followers.h"
#include "node/cluster/routing/query_snapshot.h"
#include "node/cluster/routing/router.h"
#include "node/cluster/shard/shard.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/aggregate/aggregate.h"
#include "storage/base/buf.h"
#include "storage/query/columns.h"
#include "tests/support/partial_site.h"

enum { SHARDS = 3, HERE = 2, HELD_MAX = 80, QUERY_MS = 5000 };

/* ---- What a query calls -------------------------------------------------------------------- */

static uint64_t now_ms = 1000;
static struct query_request *held[HELD_MAX]; /* Asked, and not answered. */
static unsigned held_count, asked_total, canceled_count;
static bool at_once;         /* Answer from within router_query(), */
static enum err at_once_how; /* with that. */

uint64_t worker_now_ms(void)
{
    return now_ms;
}

static uint64_t link_down;

bool links_is_up(const struct links *links, uint64_t to)
{
    (void)links;
    return to != link_down;
}

static struct pool_job *pooled; /* Given to the pool, and not run. */
static enum query_work pooled_queue;

void query_pool_run(struct worker *worker, enum query_work queue, struct pool_job *job)
{
    (void)worker;
    cr_assert_null(pooled);
    pooled = job;
    pooled_queue = queue;
}

void shard_scan_tick(struct worker *worker)
{
    (void)worker;
}

void router_free_query(struct query_request *request)
{
    for (uint32_t i = 0; i < request->part_count; i++)
        buf_unref(request->parts[i].bytes);
    free(request->parts);
    free(request);
}

static void end_request(struct query_request *request, enum err code)
{
    request->route.answer.code = code;
    (void)snprintf(request->route.answer.text, sizeof request->route.answer.text, "shard %u: %s",
                   request->shard, err_name(code));
    request->route.done(&request->route);
}

void router_query(struct worker *worker, struct query_request *request)
{
    (void)worker;
    asked_total++;
    if (at_once) {
        end_request(request, at_once_how);
        return;
    }
    cr_assert_lt(held_count, HELD_MAX);
    held[held_count++] = request;
}

static unsigned renewals;
static uint64_t renewed_server, renewed_index;

void router_renew(struct worker *worker, uint64_t server, uint32_t shard, uint64_t index)
{
    (void)worker;
    (void)shard;
    renewals++;
    renewed_server = server;
    renewed_index = index;
}

static struct query_request *take(unsigned at)
{
    struct query_request *request = held[at];

    cr_assert_lt(at, held_count);
    held_count--;
    memmove(held + at, held + at + 1, (held_count - at) * sizeof(struct query_request *));
    return request;
}

static bool reads_hang; /* A canceled request is not given back. */

void router_cancel(struct worker *worker, struct query_request *request)
{
    unsigned at = 0;

    (void)worker;
    while (at < held_count && held[at] != request)
        at++;
    canceled_count++;
    if (!reads_hang)
        end_request(take(at), ERR_CANCELED);
}

/* ---- The asker ----------------------------------------------------------------------------- */

static _Atomic uint64_t leaders[SHARDS + 1];
static struct node node = {
    .server = HERE, .shards = SHARDS, .groups = SHARDS + 1, .leaders = leaders};
static struct worker worker = {.node = &node};
static unsigned end_count, batch_count;
static uint64_t batch_rows;
static struct message_query_end end;
static char end_text[ERR_DETAIL_MAX];
static struct query_run *run;

static void set_up(void)
{
    node.members.count = 3;
    for (uint32_t i = 0; i < 3; i++)
        node.members.list[i].id = i + 1;
    node.options.limits.query_bytes = 1 << 20;
    node.options.limits.query_time_ms = QUERY_MS;
    cr_assert_eq(query_open(&worker), ERR_OK);
}

static void tear_down(void)
{
    cr_assert_eq(held_count, 0);
    cr_assert_eq(worker.requests, 0);
    parts_free(&worker.parts);
}

TestSuite(query, .init = set_up, .fini = tear_down);

static void batch_cb(void *ctx, struct buf *bytes)
{
    struct columns columns = {0};

    (void)ctx;
    cr_assert_eq(end_count, 0, "behind the end");
    cr_assert_eq(columns_decode(bytes->bytes, bytes->size, &columns), ERR_OK, "%s", err_detail());
    batch_count++;
    batch_rows += columns.rows;
    columns_fini(&columns);
}

static void end_cb(void *ctx, const struct message_query_end *of)
{
    (void)ctx;
    end_count++;
    end = *of;
    (void)snprintf(end_text, sizeof end_text, "%.*s", (int)of->text.size, of->text.data);
    run = NULL;
}

static struct message_query plain(void)
{
    return (struct message_query){
        .query = {.database = "db", .table = "t", .from_ns = INT64_MIN, .to_ns = INT64_MAX}};
}

static enum err start(struct message_query message)
{
    static const struct query_sink sink = {.batch = batch_cb, .end = end_cb};

    return query_start(&worker, &message, &sink, &run);
}

static void start_good(struct message_query message)
{
    cr_assert_eq(start(message), ERR_OK, "%s", err_detail());
}

/* Rows as a shard sends them. */
static void add_rows(struct query_request *request, uint32_t rows)
{
    struct columns columns = {0};
    struct bytes bytes = {0};
    struct buf *buf;
    uint32_t at;

    cr_assert_eq(columns_column(&columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at),
                 ERR_OK);
    for (uint32_t i = 0; i < rows; i++) {
        cr_assert_eq(columns_row(&columns), ERR_OK);
        columns_set(&columns, at, i);
    }
    columns_encode(&columns, &bytes);
    columns_fini(&columns);
    buf = buf_new((uint32_t)bytes.size);
    memcpy(buf->bytes, bytes.data, bytes.size);
    buf->size = (uint32_t)bytes.size;
    bytes_fini(&bytes);
    request->parts = realloc(request->parts, (request->part_count + 1) * sizeof *request->parts);
    request->parts[request->part_count++] = (struct query_part){buf, false};
    request->rows += rows;
    request->bytes += buf->size;
}

static void answer(unsigned at, enum err code)
{
    end_request(take(at), code);
}

static void answer_rows(unsigned at, uint32_t rows)
{
    struct query_request *request = take(at);

    add_rows(request, rows);
    end_request(request, ERR_OK);
}

static void tick(uint64_t ms)
{
    now_ms += ms;
    parts_tick(&worker.parts, now_ms);
}

/* ---- Answers ------------------------------------------------------------------------------- */

Test(query, asks_every_shard_and_passes_rows_on_as_they_come)
{
    start_good(plain());
    cr_assert_eq(held_count, SHARDS);
    for (uint32_t i = 0; i < SHARDS; i++) {
        cr_assert_eq(held[i]->shard, i);
        cr_assert_eq(held[i]->timeout_ms, QUERY_MS);
        cr_assert_not(held[i]->local);
    }
    answer_rows(1, 5);
    cr_assert_eq(batch_rows, 5);
    held[0]->stale_ms = 7;
    answer_rows(0, 2);
    cr_assert_eq(end_count, 0);
    answer(0, ERR_OK);
    cr_assert_eq(end_count, 1);
    cr_assert_eq(end.code, ERR_OK);
    cr_assert_eq(end.rows, 7);
    cr_assert_eq(end.stale_ms, 7);
}

Test(query, a_page_is_asked_of_its_shard_alone)
{
    struct message_query message = plain();

    message.query.page = (struct query_page){.on = true, .shard = 2, .series_last = UINT32_MAX};
    start_good(message);
    cr_assert_eq(held_count, 1);
    cr_assert_eq(held[0]->shard, 2);
    held[0]->next = (struct query_place){5, 77};
    answer_rows(0, 3);
    cr_assert_eq(end.next.series, 5);
    cr_assert_eq(end.next.time_ns, 77);
    message.query.page.shard = SHARDS;
    cr_assert_eq(start(message), ERR_INVALID);
    cr_assert_str_eq(err_detail(), "cannot read a page of shard 3: this site has 3 shards");
}

Test(query, cuts_rows_at_the_limit_that_was_asked_for)
{
    struct message_query message = plain();

    message.query.limit = 6;
    start_good(message);
    answer_rows(0, 4);
    answer_rows(0, 4);
    answer_rows(0, 4);
    cr_assert_eq(batch_rows, 6);
    cr_assert_eq(batch_count, 2);
    cr_assert_eq(end.rows, 6);
}

Test(query, may_end_before_query_start_returns)
{
    at_once = true;
    start_good(plain());
    cr_assert_null(run);
    cr_assert_eq(end_count, 1);
    cr_assert_eq(end.code, ERR_OK);
    at_once_how = ERR_LIMIT;
    start_good(plain());
    cr_assert_null(run);
    cr_assert_eq(end_count, 2);
    cr_assert_eq(end.code, ERR_LIMIT);
    cr_assert_eq(asked_total, SHARDS + 1, "the first one's error ends it");
}

/* ---- Asking again -------------------------------------------------------------------------- */

Test(query, asks_again_where_nobody_leads_for_the_moment)
{
    static const enum err passing[] = {ERR_NOT_LEADER, ERR_UNAVAILABLE, ERR_BUSY, ERR_CANCELED};

    start_good(plain());
    answer(1, ERR_OK);
    answer(1, ERR_OK);
    for (size_t i = 0; i < sizeof passing / sizeof *passing; i++) {
        answer(0, passing[i]);
        tick(49);
        cr_assert_eq(held_count, 0);
        tick(1);
        cr_assert_eq(held_count, 1);
        cr_assert_eq(held[0]->shard, 0);
    }
    cr_assert_eq(held[0]->timeout_ms, QUERY_MS - 4 * 50, "what is left of its time");
    answer_rows(0, 1);
    cr_assert_eq(end.code, ERR_OK);
    cr_assert_eq(end.rows, 1);
}

Test(query, gives_up_when_its_time_is_up)
{
    struct message_query message = plain();

    message.timeout_ms = 200;
    start_good(message);
    answer(1, ERR_OK);
    answer(1, ERR_OK);
    while (end_count == 0) {
        cr_assert_eq(held_count, 1);
        answer(0, ERR_NOT_LEADER);
        tick(60);
    }
    cr_assert_eq(end.code, ERR_UNAVAILABLE, "who leads is not the asker's business");
    cr_assert_str_eq(end_text, "shard 0: not leader");
    cr_assert_leq(now_ms, 1000 + 200 + 60);
    message.timeout_ms = UINT32_MAX; /* No more than the node allows. */
    start_good(message);
    cr_assert_eq(held[0]->timeout_ms, QUERY_MS);
    query_abandon(run);
}

/* Another node answers instead, or has mended them soon. */
static void set_corrupt_everywhere(bool corrupt)
{
    for (uint32_t slot = 0; slot < node.members.count; slot++) {
        struct peer_health *health = &node.members.list[slot].health;

        health->reported_ms = UINT64_MAX / 2; /* It does not expire during the test. */
        for (uint32_t group = 1; group <= node.shards; group++)
            health->corrupt[group] = corrupt;
    }
}

Test(query, asks_again_where_files_are_damaged_unless_they_are_everywhere)
{
    start_good(plain());
    answer(1, ERR_OK);
    answer(1, ERR_OK);
    set_corrupt_everywhere(true);
    answer(0, ERR_CORRUPT);
    tick(50);
    answer(0, ERR_IO);
    cr_assert_eq(end_count, 0, "it may be mended by now");
    set_corrupt_everywhere(false);
    tick(3000);
    answer(0, ERR_CORRUPT);
    cr_assert_eq(end_count, 0);
    tick(50);
    set_corrupt_everywhere(true);
    answer(0, ERR_CORRUPT);
    cr_assert_eq(end_count, 1);
    cr_assert_eq(end.code, ERR_CORRUPT);
}

Test(query, one_node_alone_has_nobody_to_ask_instead)
{
    node.members.count = 1;
    node.members.list[0].id = HERE;
    node.members.list[1].id = node.members.list[2].id = 0;
    start_good(plain());
    answer(0, ERR_CORRUPT);
    cr_assert_eq(end.code, ERR_CORRUPT);
}

Test(query, any_replica_will_do_the_own_one_first)
{
    static const uint64_t nodes[] = {0, 3, 1, 0}; /* 0: this one, which is 2. */
    struct message_query message = plain();

    message.query.consistency = QUERY_ANY;
    start_good(message);
    answer(1, ERR_OK);
    answer(1, ERR_OK);
    for (size_t i = 0; i < 4; i++) {
        cr_assert(held[0]->local);
        cr_assert_eq(held[0]->at, nodes[i], "try %zu: %lu", i, (unsigned long)held[0]->at);
        answer(0, ERR_UNAVAILABLE);
        tick(50);
    }
    answer(0, ERR_OK);
    cr_assert_eq(end.code, ERR_OK);
}

/* The nodes that a page of shard 0 is requested from, one digit for each attempt. */
static unsigned tried_for_any(unsigned attempts)
{
    struct message_query message = plain();
    unsigned digits = 0;

    message.query.consistency = QUERY_ANY;
    message.query.page.on = true;
    start_good(message);
    for (unsigned i = 0; i < attempts; i++) {
        digits = digits * 10 + (unsigned)held[0]->at;
        answer(0, i + 1 < attempts ? ERR_NOT_LEADER : ERR_OK);
        tick(50);
    }
    cr_assert_eq(end.code, ERR_OK);
    return digits;
}

Test(query, without_a_replica_any_goes_to_the_voters_that_respond_and_then_to_the_leader)
{
    partial_site(&node, 6, site_bit(2) | site_bit(3) | site_bit(4));
    for (uint64_t id = 1; id <= 6; id++)
        reports_put_node(&node.reports, &(struct node_report){.id = id, .at_ms = now_ms});
    cr_assert_eq(tried_for_any(4), 5345);
    node.absent[group_of_shard(0)] = false;
    cr_assert_eq(tried_for_any(4), 5345, "a learner here may be far behind");
    link_down = 3;
    leaders[group_of_shard(0)] = 6;
    cr_assert_eq(tried_for_any(4), 4564);
    reports_put_node(&node.reports, &(struct node_report){.id = 4});
    cr_assert_eq(tried_for_any(2), 56);
}

/* ---- Failing ------------------------------------------------------------------------------- */

Test(query, one_shards_error_ends_the_others)
{
    start_good(plain());
    answer(1, ERR_LIMIT);
    cr_assert_eq(canceled_count, 2);
    cr_assert_eq(held_count, 0);
    cr_assert_eq(end_count, 1);
    cr_assert_eq(end.code, ERR_LIMIT);
    cr_assert_str_eq(end_text, "shard 1: limit");
}

Test(query, has_no_result_that_is_larger_than_allowed)
{
    start_good(plain());
    held[0]->bytes = 1 << 20;
    answer(0, ERR_OK);
    cr_assert_eq(end_count, 0);
    answer_rows(0, 1);
    cr_assert_eq(end.code, ERR_LIMIT);
    cr_assert_not_null(strstr(end_text, "larger than limits.query_bytes (1048576)"), "%s",
                       end_text);
    cr_assert_eq(batch_count, 0);
}

Test(query, takes_no_rows_for_an_aggregate)
{
    struct message_query message = plain();

    message.query.agg = QUERY_COUNT;
    start_good(message);
    answer_rows(1, 1);
    cr_assert_eq(end.code, ERR_INVALID);
    cr_assert_str_eq(end_text, "shard 1 returned the wrong kind of result");
}

Test(query, who_left_is_told_nothing_and_his_scans_end)
{
    start_good(plain());
    answer_rows(0, 1);
    query_abandon(run);
    cr_assert_eq(canceled_count, 2);
    cr_assert_eq(end_count, 0);
    cr_assert_eq(batch_count, 1);
    start_good(plain()); /* One that is to be asked again, and nothing under way. */
    while (held_count > 0)
        answer(0, ERR_UNAVAILABLE);
    query_abandon(run);
    cr_assert_eq(worker.requests, 0);
    tick(100);
    cr_assert_eq(held_count, 0);
    cr_assert_eq(end_count, 0);
}

/* ---- Refusals ------------------------------------------------------------------------------ */

Test(query, refuses_what_makes_no_sense)
{
    static const struct {
        const char *says;
        struct query query;
    } bad[] = {
        {"the query does not name a table", {.database = "db", .to_ns = 1}},
        {"the query does not name a table", {.database = "db", .table = "", .to_ns = 1}},
        {"the query does not name a database", {.table = "t", .to_ns = 1}},
        {"unknown aggregate (9) or consistency level (0)",
         {.database = "db", .table = "t", .to_ns = 1, .agg = QUERY_AGG_END}},
        {"unknown aggregate (0) or consistency level (3)",
         {.database = "db", .table = "t", .to_ns = 1, .consistency = 3}},
        {"from (5) must be before to (5)",
         {.database = "db", .table = "t", .from_ns = 5, .to_ns = 5}},
        {"\"every\" requires an aggregate and must be positive",
         {.database = "db", .table = "t", .to_ns = 1, .every_ns = 1}},
        {"\"every\" requires an aggregate and must be positive",
         {.database = "db", .table = "t", .to_ns = 1, .agg = QUERY_MEAN, .every_ns = -1}},
        {"\"last\" cannot be combined with an aggregate",
         {.database = "db", .table = "t", .to_ns = 1, .agg = QUERY_MEAN, .last = true}},
    };

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_assert_eq(start((struct message_query){.query = bad[i].query}), ERR_INVALID);
        cr_assert_str_eq(err_detail(), bad[i].says);
    }
    cr_assert_eq(asked_total, 0);
}

Test(query, has_an_end_to_queries_at_one_time)
{
    const struct query_sink statement = {.batch = batch_cb, .end = end_cb, .is_statement = true};
    struct message_query message = plain();
    struct query_run *runs[QUERY_RUNS_MAX];

    node.shards = 1;
    for (unsigned i = 0; i < QUERY_RUNS_MAX; i++) {
        start_good(plain());
        runs[i] = run;
    }
    cr_assert_eq(start(plain()), ERR_BUSY);
    cr_assert_str_eq(err_detail(), "64 queries are already running; retry later");
    cr_assert_eq(query_start(&worker, &message, &statement, &run), ERR_OK, "it has its own limit");
    query_abandon(run);
    cr_assert_eq(start(plain()), ERR_BUSY);
    for (unsigned i = 0; i < QUERY_RUNS_MAX; i++) /* In another order than they began. */
        query_abandon(runs[(i * 7) % QUERY_RUNS_MAX]);
    start_good(plain());
    query_abandon(run);
}

Test(query, a_large_aggregate_asks_again_when_it_has_memory)
{
    struct message_query message = plain();
    uint64_t others = 0;

    memory_hold(BUDGET_AGGREGATES, &others, memory_budget(BUDGET_AGGREGATES));
    message.query.agg = QUERY_COUNT;
    start_good(message);
    held[0]->bytes = MEMORY_SMALL + 1;
    while (held_count > 0)
        answer(0, ERR_OK);
    tick(100);
    cr_assert_eq(held_count + end_count, 0);
    memory_hold(BUDGET_AGGREGATES, &others, 0);
    tick(100);
    cr_assert_eq(held_count, 1);
    cr_assert_gt(memory_used(BUDGET_AGGREGATES), 0);
    answer(0, ERR_OK);
    cr_assert_eq(end_count, 1);
    cr_assert_eq(end.code, ERR_OK);
    cr_assert_eq(memory_used(BUDGET_AGGREGATES), 0);
}

/* ---- Merging ------------------------------------------------------------------------------- */

/* Answer with a count in each of so many windows, less `cut` bytes. */
static void answer_counts(uint32_t windows, size_t cut)
{
    struct query_request *request = take(0);
    struct aggregate_cell one = {.count = 1};
    struct aggregate *aggregate;
    struct bytes bytes = {0};
    uint32_t group, field;

    cr_assert_eq(aggregate_new(request->query, UINT64_MAX, &aggregate), ERR_OK);
    cr_assert_eq(aggregate_group(aggregate, NULL, &group), ERR_OK);
    cr_assert_eq(aggregate_field(aggregate, (struct slice){"v", 1}, FIELD_INT, &field), ERR_OK);
    for (uint32_t i = 0; i < windows; i++)
        cr_assert_eq(aggregate_part(aggregate, group, i, field, &one), ERR_OK);
    aggregate_encode(aggregate, &bytes);
    aggregate_free(aggregate);
    bytes.size -= cut;
    request->parts = malloc(sizeof *request->parts);
    request->parts[request->part_count++] = (struct query_part){buf_from(&bytes), true};
    bytes_fini(&bytes);
    end_request(request, ERR_OK);
}

Test(query, merges_large_aggregates_in_the_pool_and_outlives_that_work)
{
    static const struct {
        uint32_t windows, cut;
        bool abandoned;
        unsigned jobs, rows;
    } cases[] = {{9, 0, false, 0, 9},
                 {4000, 0, false, 2, 4000},
                 {4000, 1, false, 1, 0},
                 {4000, 0, true, 1, 0}};
    struct message_query message = plain();

    message.query.agg = QUERY_COUNT;
    message.query.every_ns = 1;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        unsigned jobs = 0;

        batch_rows = end_count = 0;
        start_good(message);
        while (held_count > 0)
            answer_counts(cases[i].windows, cases[i].cut);
        if (cases[i].abandoned)
            query_abandon(run);
        for (; pooled != NULL; jobs++) {
            struct pool_job *job = pooled;

            tick(1);
            cr_assert_eq(worker.requests, 1);
            cr_assert_eq(pooled_queue, QUERY_WORK_EXPRESS);
            pooled = NULL;
            job->run(job);
            job->done(job);
        }
        cr_assert_eq(jobs, cases[i].jobs);
        cr_assert_eq(batch_rows, cases[i].rows);
        cr_assert_eq(end_count, !cases[i].abandoned);
        cr_assert(cases[i].abandoned || end.code == (cases[i].cut > 0 ? ERR_INVALID : ERR_OK));
    }
}

static void whole_cb(void *ctx, struct columns *columns)
{
    (void)ctx;
    cr_assert_eq(columns->columns[0].values[columns->rows - 1], columns->rows - 1);
    cr_assert_eq(columns->columns[1].values[columns->rows - 1], 1);
    batch_rows += columns->rows;
}

/* A job would have to discard the work, and to query the shards again for each part. */
Test(query, only_an_encoded_aggregate_is_limited_to_the_rows_of_a_batch, .timeout = 120)
{
    struct message_query message = plain();

    node.options.limits.query_bytes = 256 << 20;
    message.query.agg = QUERY_COUNT;
    message.query.every_ns = 1;
    for (int is_whole = 0; is_whole <= 1; is_whole++) {
        struct query_sink sink = {
            .batch = batch_cb, .end = end_cb, .whole = is_whole ? whole_cb : NULL};

        batch_rows = end_count = asked_total = 0;
        cr_assert_eq(query_start(&worker, &message, &sink, &run), ERR_OK);
        answer_counts(COLUMNS_ROWS_MAX + 1, 0);
        while (held_count > 0)
            answer(0, ERR_OK);
        while (pooled != NULL) {
            struct pool_job *job = pooled;

            cr_assert_eq(pooled_queue, QUERY_WORK_STEP);
            pooled = NULL;
            job->run(job);
            job->done(job);
        }
        cr_assert_eq(end.code, is_whole ? ERR_OK : ERR_LIMIT, "%s", end_text);
        cr_assert_eq(batch_rows, is_whole ? COLUMNS_ROWS_MAX + 1 : 0);
        cr_assert_eq(asked_total, SHARDS);
    }
}

Test(query, passes_on_a_slice_of_this_node_as_columns_unless_it_fails)
{
    struct query_sink sink = {.batch = batch_cb, .end = end_cb, .whole = whole_cb};
    struct message_query message = plain();

    message.query.page = (struct query_page){.on = true, .shard = 1};
    message.query.slice = (struct query_slice){.on = true, .bytes = 1000};
    for (int fails = 0; fails <= 1; fails++) {
        struct query_request *request;

        batch_rows = end_count = 0;
        cr_assert_eq(query_start(&worker, &message, &sink, &run), ERR_OK, "%s", err_detail());
        request = take(0);
        cr_assert_eq(columns_row(request->slice), ERR_OK);
        cr_assert_eq(columns_set_field(request->slice, "a", FIELD_INT, 0), ERR_OK);
        cr_assert_eq(columns_set_field(request->slice, "b", FIELD_INT, 1), ERR_OK);
        end_request(request, fails ? ERR_LIMIT : ERR_OK);
        cr_assert_eq(end_count, 1);
        cr_assert_eq(batch_rows, !fails);
        cr_assert_eq(end.rows, !fails);
    }
}

/* ---- Snapshots ----------------------------------------------------------------------------- */

enum { HOLDER = 3, INDEX = 40 };

/* A query of shard 1 alone, whose request is then in held[0]. */
static void start_in(struct query_snapshot *snapshot)
{
    struct query_sink sink = {.batch = batch_cb, .end = end_cb, .snapshot = snapshot};
    struct message_query message = plain();

    message.query.page = (struct query_page){.on = true, .shard = 1};
    end_count = 0;
    cr_assert_eq(query_start(&worker, &message, &sink, &run), ERR_OK);
    cr_assert(held[0]->in_snapshot);
}

static struct query_snapshot *opened_snapshot(void)
{
    struct query_snapshot *snapshot = query_snapshot_new(SHARDS);

    start_in(snapshot);
    cr_assert_eq(held[0]->index, 0);
    cr_assert_not(held[0]->local, "the first query goes to the leader");
    held[0]->route.peer = HOLDER;
    held[0]->state.applied_index = INDEX;
    answer(0, ERR_OK);
    return snapshot;
}

Test(query, a_snapshot_stays_with_its_replica_until_that_fails)
{
    struct query_snapshot *snapshot = opened_snapshot();

    start_in(snapshot);
    cr_assert_eq(held[0]->at, HOLDER);
    answer(0, ERR_BUSY);
    tick(100);
    cr_assert_eq(held[0]->at, HOLDER);
    answer(0, ERR_UNAVAILABLE);
    tick(100);
    cr_assert_eq(held[0]->index, INDEX, "any other replica has to read the same rows");
    answer(0, ERR_TOO_OLD);
    cr_assert_eq(end.code, ERR_TOO_OLD);
    free(snapshot);
}

Test(query, only_a_long_statement_renews_its_snapshot)
{
    struct query_snapshot *snapshot = opened_snapshot();

    query_snapshot_tick(snapshot, &worker, now_ms + 100);
    cr_assert_eq(renewals, 0);
    query_snapshot_tick(snapshot, &worker, now_ms + 300);
    query_snapshot_tick(snapshot, &worker, now_ms + 400);
    cr_assert_eq(renewals, 1);
    cr_assert_eq(renewed_server, HOLDER);
    cr_assert_eq(renewed_index, INDEX);
    free(snapshot);
}

/* ---- Delegated scans ----------------------------------------------------------------------- */

enum { FOLLOWER = 1, LATE_MS = QUERY_FOLLOWERS_WAIT_MS_MIN };

static void expect_request_at(uint64_t server)
{
    cr_assert_eq(held_count, 1);
    cr_assert_eq(held[0]->at, server);
    cr_assert_eq(held[0]->index, INDEX);
    cr_assert_eq(held[0]->query->consistency, QUERY_ANY, "it must not be delegated again");
    held[0]->route.peer = server;
    held[0]->state.applied_index = INDEX;
}

static void name_follower(void)
{
    held[0]->route.peer = HOLDER;
    held[0]->route.answer.leader = FOLLOWER;
    held[0]->state.applied_index = INDEX;
    answer(0, ERR_NOT_LEADER);
}

static void delegate(void)
{
    name_follower();
    expect_request_at(FOLLOWER);
}

static void start_page(void)
{
    struct message_query message = plain();

    message.query.page = (struct query_page){.on = true, .shard = 1};
    end_count = 0;
    start_good(message);
}

static void start_delegated(void)
{
    start_page();
    delegate();
}

/* The follower's request is then held[0], and the leader's held[1]. */
static void start_race(void)
{
    start_delegated();
    tick(LATE_MS - 1);
    cr_assert_eq(held_count, 1);
    tick(1);
    tick(0);
    cr_assert_eq(held_count, 2);
    cr_assert(held[1]->at == HOLDER && held[1]->index == INDEX);
    cr_assert_eq(held[1]->query->consistency, QUERY_ANY);
}

Test(query, a_delegated_scan_goes_to_the_follower_and_the_client_sees_no_difference)
{
    start_delegated();
    answer_rows(0, 5);
    cr_assert(end_count == 1 && end.code == ERR_OK && end.rows == 5);
    cr_assert_eq(end.state.applied_index, 0);
}

Test(query, a_follower_that_fails_is_replaced_by_the_leader_at_once)
{
    static const enum err codes[] = {ERR_UNAVAILABLE, ERR_TOO_OLD,  ERR_CORRUPT,
                                     ERR_NOT_LEADER,  ERR_CANCELED, ERR_BUSY,
                                     ERR_NO_MEMORY,   ERR_LIMIT,    ERR_TIMEOUT};

    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        start_delegated();
        answer(0, codes[i]);
        expect_request_at(HOLDER);
        answer_rows(0, 5);
        cr_assert(end_count == 1 && end.code == ERR_OK && end.rows == 5);
    }
    start_delegated();
    answer(0, ERR_LIMIT);
    answer(0, ERR_LIMIT);
    cr_assert_eq(end.code, ERR_LIMIT, "the leader's limit is final");
}

Test(query, the_leader_wins_against_a_late_follower_which_then_gets_no_further_page)
{
    start_race();
    add_rows(held[0], 3);
    answer_rows(1, 5);
    cr_assert(end_count == 1 && end.code == ERR_OK && batch_rows == 5 && canceled_count == 1);
    start_page();
    name_follower();
    expect_request_at(HOLDER);
    answer(0, ERR_OK);
}

Test(query, a_long_scan_runs_twice_only_once_and_keeps_the_rows_on_the_leader)
{
    start_race();
    tick(1000);
    answer_rows(0, 5);
    cr_assert(end_count == 1 && batch_rows == 5 && canceled_count == 1);
    start_delegated();
    tick(LATE_MS + 1000);
    tick(100);
    expect_request_at(FOLLOWER);
    cr_assert(renewals == 1 && renewed_server == HOLDER && renewed_index == INDEX);
    tick(QUERY_MS / 3 - LATE_MS - 1100);
    cr_assert_eq(held_count, 2, "the leader needs the rest of the query's time");
    answer(1, ERR_OK);
}

Test(query, ends_before_a_loser_that_hangs_and_ignores_its_rows)
{
    reads_hang = true;
    start_race();
    answer_rows(1, 5);
    cr_assert(end_count == 1 && end.code == ERR_OK && worker.requests == 0);
    cr_assert_str_eq(held[0]->query->table, "t");
    answer_rows(0, 3);
    cr_assert(end_count == 1 && batch_rows == 5);
}

Test(query, an_error_in_a_race_leaves_the_scan_to_the_other_node)
{
    start_race();
    answer(0, ERR_IO);
    tick(1000);
    expect_request_at(HOLDER);
    answer(0, ERR_LIMIT);
    cr_assert_eq(end.code, ERR_LIMIT);

    start_race();
    answer(1, ERR_BUSY);
    tick(LATE_MS - 1);
    expect_request_at(FOLLOWER);
    tick(1);
    answer_rows(1, 5);
    cr_assert(end_count == 1 && end.code == ERR_OK && batch_rows == 5);
}

Test(query, abandoning_a_race_cancels_both_scans)
{
    start_race();
    query_abandon(run);
    cr_assert(canceled_count == 2 && end_count == 0);
}

Test(query, times_out_although_a_read_hangs_on_this_node)
{
    reads_hang = true;
    start_page();
    tick(QUERY_MS);
    cr_assert_eq(end_count, 0, "the scan reports its own timeout");
    tick(QUERY_MS);
    cr_assert(end_count == 1 && end.code == ERR_TIMEOUT && canceled_count == 1);
    cr_assert_not_null(strstr(end_text, "node 2"), "%s", end_text);
    answer(0, ERR_CANCELED);
}

Test(query, begins_anew_if_the_leader_has_lost_the_delegated_index_too)
{
    start_delegated();
    answer(0, ERR_TOO_OLD);
    answer(0, ERR_TOO_OLD);
    tick(100);
    cr_assert(held[0]->index == 0 && !held[0]->local && !held[0]->in_snapshot);
    answer(0, ERR_OK);
    cr_assert_eq(end.code, ERR_OK);
}

Test(query, a_statement_stays_with_the_leader_that_has_delegated_its_scan)
{
    struct query_snapshot *snapshot = query_snapshot_new(SHARDS);

    start_in(snapshot);
    delegate();
    answer(0, ERR_OK);
    start_in(snapshot);
    cr_assert(held[0]->at == HOLDER && held[0]->index == INDEX);
    delegate();
    answer(0, ERR_TOO_OLD);
    answer(0, ERR_TOO_OLD);
    cr_assert_eq(end.code, ERR_TOO_OLD, "it never sees other rows");
    free(snapshot);
}
