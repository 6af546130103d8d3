/*
 * A shard's part of a query: who may answer, how many scans run at a time, and that each question
 * is answered once, whoever leaves meanwhile. Group, router and pool are played; rows are a real
 * store's.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/base/metric.h"
#include "storage/query/columns.h"
#include "storage/store_history.h"
#include "tests/support/store_rig.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { THREADS = 2, JOBS_MAX = 16, ROWS = 5 };

/* ---- What shard_query.c calls -------------------------------------------------------------- */

static struct pool_job *jobs[JOBS_MAX]; /* In the pool. */
static struct pool_job *express[JOBS_MAX];
static unsigned job_count, express_count, suspects;

bool query_pool_waits_for_others(const struct worker *of, uint32_t signature)
{
    for (unsigned i = 0; i < job_count; i++) {
        if (jobs[i]->signature == signature)
            return false;
    }
    return job_count >= query_pool_threads(of->node);
}

void query_pool_run(struct worker *worker, enum query_work queue, struct pool_job *job)
{
    job->worker = worker;
    if (queue == QUERY_WORK_EXPRESS) {
        cr_assert_lt(express_count, THREADS, "one thread stays free for steps");
        express[express_count++] = job;
        return;
    }
    cr_assert_eq(queue, QUERY_WORK_SCAN);
    cr_assert_lt(job_count, JOBS_MAX);
    jobs[job_count++] = job;
}

void scrub_suspect(struct scrub_list *list, uint32_t shard)
{
    (void)list;
    (void)shard;
    suspects++;
}

/* ---- A shard ------------------------------------------------------------------------------- */

static struct store_rig stored;
static _Atomic uint64_t leaders[2] = {2, 2};
static struct node node = {.server = 1, .shards = 1, .leaders = leaders};
static struct worker worker = {.node = &node};
static const struct replica_ops ops;
static struct shard shard;
static struct replica replica = {.worker = &worker, .number = 1, .ops = &ops, .machine = &shard};
static struct shard shard = {.replica = &replica, .worker = &worker};
static struct query query;
static unsigned done_count;
static struct answer last;
static uint64_t last_rows, last_stale_ms, last_applied;

static void set_up(void)
{
    struct entries_value values[ROWS];

    for (int i = 0; i < ROWS; i++)
        values[i] = (struct entries_value){"cpu", "a", i, "v", FIELD_INT, 1, NULL, 0};
    store_rig_init(&stored);
    cr_assert_eq(store_rig_open(&stored), ERR_OK, "%s", err_detail());
    store_rig_write(&stored, &(struct entries_from){0}, values, ROWS);
    node.options.pool_threads = THREADS;
    node.options.limits.query_bytes = 1 << 20;
    node.options.limits.query_time_ms = 60000;
    worker.scans_end = &worker.scans;
    /* Unless a test changes these, every scan goes to one of THREADS threads. */
    worker.scanned_ns = UINT32_MAX;
    memory_set_pressure(MEMORY_TIGHT);
    shard.store = stored.store;
    state = (struct group_state){
        .number = 1, .leading = true, .ready = true, .leader = 2, .servers = 3, .silent_ms = 77};
    query =
        (struct query){.database = "db", .table = "cpu", .from_ns = INT64_MIN, .to_ns = INT64_MAX};
}

/* All that was begun has ended. */
static void tear_down(void)
{
    cr_assert_eq(job_count, 0);
    cr_assert_eq(express_count, 0);
    cr_assert_null(worker.scans);
    cr_assert_eq(worker.large_scans + worker.express_scans, 0);
    cr_assert_eq(metric_sum(METRIC_QUERY_WAITING), 0);
    cr_assert_null(replica.reads);
    cr_assert_eq(metric_sum(METRIC_SCAN_OPEN), 0);
    store_rig_fini(&stored);
}

TestSuite(shard_query, .init = set_up, .fini = tear_down);

static void done(struct route *route)
{
    struct query_request *request = (struct query_request *)route;

    done_count++;
    last = route->answer;
    last_rows = request->rows;
    last_stale_ms = request->stale_ms;
    last_applied = request->state.applied_index;
    for (uint32_t i = 0; i < request->part_count; i++)
        buf_unref(request->parts[i].bytes);
    free(request->parts);
    free(request);
}

static struct query_request *ask_with(bool local)
{
    struct query_request *request = calloc(1, sizeof *request);

    request->route.done = done;
    request->query = &query;
    request->local = local;
    shard_query(&shard, request);
    return request;
}

static struct query_request *ask(void)
{
    return ask_with(false);
}

/* The pool has done the oldest job. */
static void run_job(void)
{
    struct pool_job *job = jobs[0];

    cr_assert_gt(job_count, 0);
    job_count--;
    memmove(jobs, jobs + 1, job_count * sizeof(struct pool_job *));
    job->run(job);
    job->done(job);
}

static void run_all(void)
{
    while (job_count > 0)
        run_job();
}

/* ---- Who may answer ------------------------------------------------------------------------ */

Test(shard_query, the_leader_answers_with_all_rows)
{
    (void)ask();
    cr_assert_eq(done_count, 0);
    run_all();
    cr_assert_eq(done_count, 1);
    cr_assert_eq(last.code, ERR_OK, "%s", last.text);
    cr_assert_eq(last_rows, ROWS);
    cr_assert_eq(last_stale_ms, 0);
}

Test(shard_query, who_does_not_lead_says_who_does_unless_any_will_do)
{
    state.leading = state.ready = false;
    (void)ask();
    cr_assert_eq(done_count, 1);
    cr_assert_eq(last.code, ERR_NOT_LEADER);
    cr_assert_eq(last.leader, 2);
    (void)ask_with(true);
    run_all();
    cr_assert_eq(last.code, ERR_OK);
    cr_assert_eq(last_rows, ROWS);
    cr_assert_eq(last_stale_ms, 77, "as old as the leader's last word");
}

Test(shard_query, a_leader_that_has_slept_asks_a_majority_first)
{
    shard.worker->node->options.raft.election_ms = 300;
    (void)ask();
    run_all();
    now_ms += 60000;
    (void)ask();
    cr_assert_eq(job_count, 0);
    replica_read_done(&replica, read_token, false);
    cr_assert_eq(last.code, ERR_UNAVAILABLE);
}

Test(shard_query, a_linearizable_one_waits_for_its_round)
{
    query.consistency = QUERY_LINEARIZABLE;
    (void)ask();
    (void)ask();
    cr_assert_eq(job_count, 0);
    replica_read_done(&replica, read_token, true);
    replica_read_done(&replica, read_token, true); /* It is over. */
    cr_assert_eq(job_count, 1);
    run_all();
    cr_assert_eq(last.code, ERR_OK);
    cr_assert_eq(done_count, 1);
    replica_read_done(&replica, read_token - 1, false);
    cr_assert_eq(done_count, 2);
    cr_assert_eq(last.code, ERR_UNAVAILABLE);
    cr_assert_str_eq(last.text, "shard 0: leadership is not confirmed");
    cr_assert_gt(last.retry_ms, 0);
    read_says = ERR_BUSY; /* There is no round for it. */
    (void)ask();
    cr_assert_eq(done_count, 3);
    cr_assert_eq(last.code, ERR_UNAVAILABLE);
}

Test(shard_query, all_rounds_end_with_leadership)
{
    query.consistency = QUERY_LINEARIZABLE;
    for (unsigned i = 0; i < 5; i++)
        (void)ask();
    replica_fail_reads(&replica);
    cr_assert_eq(done_count, 5);
    cr_assert_eq(last.code, ERR_UNAVAILABLE);
}

/* ---- The pool ------------------------------------------------------------------------------ */

Test(shard_query, no_more_scans_are_in_the_pool_than_it_has_threads)
{
    for (unsigned i = 0; i < 7; i++)
        (void)ask();
    for (unsigned left = 7; left > 0; left--) {
        cr_assert_eq(job_count, left < THREADS ? left : THREADS, "a seal would wait behind them");
        cr_assert_eq(metric_sum(METRIC_SCAN_OPEN), left);
        cr_assert_eq(metric_sum(METRIC_QUERY_WAITING), left - job_count);
        run_job();
    }
    cr_assert_eq(done_count, 7);
    cr_assert_eq(last_rows, ROWS);
}

Test(shard_query, what_nobody_waits_for_ends_before_its_turn)
{
    struct query_request *waiting[3];

    for (unsigned i = 0; i < THREADS; i++)
        (void)ask();
    for (unsigned i = 0; i < 3; i++)
        waiting[i] = ask();
    atomic_store(&waiting[0]->canceled, true);
    atomic_store(&waiting[2]->canceled, true); /* The last one: others come behind it. */
    shard_scan_tick(&worker);
    cr_assert_eq(done_count, 2);
    cr_assert_eq(last.code, ERR_CANCELED);
    cr_assert_eq(last.text[0], 's', "%s", last.text);
    (void)ask();
    run_all();
    cr_assert_eq(done_count, THREADS + 4);
    cr_assert_eq(last.code, ERR_OK);
    cr_assert_eq(metric_sum(METRIC_SCAN_CANCELED), 2);
}

Test(shard_query, a_scan_that_runs_ends_when_nobody_waits_for_it)
{
    struct query_request *request = ask();

    atomic_store(&request->canceled, true);
    run_all();
    cr_assert_eq(last.code, ERR_CANCELED);
    cr_assert_eq(last_rows, 0);
    cr_assert_eq(metric_sum(METRIC_SCAN_CANCELED), 1);
}

Test(shard_query, scans_end_when_the_node_has_no_more_time)
{
    (void)ask();
    atomic_store(&node.closing, true);
    run_all();
    cr_assert_eq(last.code, ERR_CANCELED);
    cr_assert_eq(metric_sum(METRIC_SCAN_CANCELED), 0, "somebody waited for it");
}

/* ---- What is wrong ------------------------------------------------------------------------- */

Test(shard_query, says_which_shard_could_not_answer)
{
    query.field_count = 1;
    query.fields[0] = "v";
    query.agg = QUERY_MEAN;
    node.options.limits.query_bytes = 2; /* Nothing fits. */
    (void)ask();
    run_all();
    cr_assert_eq(last.code, ERR_LIMIT, "%s", last.text);
    cr_assert_eq(strncmp(last.text, "shard 0: ", 9), 0, "%s", last.text);
    cr_assert_eq(suspects, 0);
}

Test(shard_query, damage_that_a_scan_meets_is_looked_for)
{
    cr_assert_eq(store_rig_seal(&stored), ERR_OK, "%s", err_detail());
    mem_disk_flip(stored.disk, "data/00000001.mrs", 100, 1);
    (void)ask();
    run_all();
    cr_assert_eq(last.code, ERR_CORRUPT);
    cr_assert_not_null(strstr(last.text, "data/00000001.mrs"), "%s", last.text);
    cr_assert_eq(suspects, 1);
    (void)ask(); /* Known by now: it does not come to the pool. */
    cr_assert_eq(job_count, 0);
    cr_assert_eq(last.code, ERR_CORRUPT);
    cr_assert_eq(done_count, 2);
}

Test(shard_query, a_large_answer_waits_for_memory_and_a_small_one_passes)
{
    enum { MANY = 8000 };
    static struct entries_value values[MANY];
    uint64_t others = 0;

    memory_hold(BUDGET_RESULTS, &others, memory_budget(BUDGET_RESULTS));
    (void)ask();
    run_all();
    cr_assert_eq(last_rows, ROWS);
    for (int i = 0; i < MANY; i++)
        values[i] =
            (struct entries_value){"cpu", "b", i, "v", FIELD_INT, key_hash(&i, sizeof i), NULL, 0};
    store_rig_write(&stored, &(struct entries_from){0}, values, MANY);
    (void)ask();
    run_all();
    shard_scan_tick(&worker);
    cr_assert_eq(job_count, 0, "it does not scan in vain");
    cr_assert_eq(done_count, 1);
    memory_hold(BUDGET_RESULTS, &others, 0);
    shard_scan_tick(&worker);
    run_all();
    cr_assert_eq(last_rows, ROWS + MANY);
    cr_assert_eq(memory_used(BUDGET_RESULTS), 0);
}

/* ---- Sizes of scans ------------------------------------------------------------------------ */

static void write_host(const char *host, int rows)
{
    static struct entries_value values[BLOCK_ROWS_MAX];
    static int64_t time_ns = ROWS;

    for (int i = 0; i < rows; i++)
        values[i] = (struct entries_value){"cpu", host, time_ns++, "v", FIELD_INT, 1, NULL, 0};
    store_rig_write(&stored, &(struct entries_from){0}, values, (size_t)rows);
}

static void run_express(void)
{
    struct pool_job *job = express[0];

    cr_assert_gt(express_count, 0);
    express_count--;
    memmove(express, express + 1, express_count * sizeof(struct pool_job *));
    job->run(job);
    job->done(job);
}

/* A slow machine may defer any scan, and the result must be the same then. */
static void run_both(void)
{
    while (express_count + job_count > 0)
        express_count > 0 ? run_express() : run_job();
}

static void send_other(const struct query *other)
{
    struct query_request *request = calloc(1, sizeof *request);

    request->route.done = done;
    request->query = other;
    shard_query(&shard, request);
}

/* Whether the worker itself responds in one of many turns. A slow machine misses some. */
static bool needs_no_thread(void)
{
    bool is_done = false;

    memory_set_pressure(MEMORY_AMPLE);
    for (int i = 0; i < 200 && !is_done; i++) {
        unsigned before = done_count;

        worker.turns++;
        (void)ask();
        is_done = done_count > before;
        run_both();
        cr_assert_eq(done_count, before + 1);
        cr_assert_eq(last.code, ERR_OK, "%s", last.text);
    }
    return is_done;
}

static void write_many(void)
{
    for (int rows = 0; rows < 300000; rows += BLOCK_ROWS_MAX)
        write_host("b", BLOCK_ROWS_MAX);
    query.agg = QUERY_SUM;
    query.fields[query.field_count++] = "v";
}

Test(shard_query, a_tiny_scan_runs_on_the_worker_unless_its_pattern_must_be_compiled)
{
    query.where[query.where_count++] = (struct query_match){"host", "a|b", QUERY_MATCHES};
    cr_assert(needs_no_thread());
    cr_assert_eq(last_rows, ROWS);
    query.where[0].value = "a+";
    cr_assert_not(needs_no_thread());
    cr_assert_eq(last_rows, ROWS);
}

static void write_hosts(int count)
{
    static struct entries_value values[BLOCK_ROWS_MAX];
    static char names[BLOCK_ROWS_MAX][16];

    for (int i = 0; i < count; i++) {
        (void)snprintf(names[i % BLOCK_ROWS_MAX], sizeof *names, "h%d", i);
        values[i % BLOCK_ROWS_MAX] =
            (struct entries_value){"cpu", names[i % BLOCK_ROWS_MAX], 0, "v", FIELD_INT, 1, NULL, 0};
        if (i % BLOCK_ROWS_MAX == BLOCK_ROWS_MAX - 1 || i == count - 1)
            store_rig_write(&stored, &(struct entries_from){0}, values,
                            (size_t)(i % BLOCK_ROWS_MAX) + 1);
    }
}

Test(shard_query, a_short_list_runs_on_the_worker_and_a_long_one_at_a_low_priority)
{
    enum { HOSTS = 10000 };

    query.about = QUERY_VALUES;
    query.fields[query.field_count++] = "host";
    cr_assert(needs_no_thread());
    cr_assert_eq(last_rows, 1);
    write_hosts(HOSTS);
    worker.turns++;
    (void)ask();
    if (express_count > 0) /* The worker has run out of time before its estimate. */
        run_express();
    cr_assert_eq(job_count, 1);
    run_both();
    cr_assert_eq(last_rows, HOSTS + 1);
}

Test(shard_query, the_worker_leaves_scans_to_a_thread_once_they_have_filled_its_turn)
{
    memory_set_pressure(MEMORY_AMPLE);
    worker.turns++;
    while (express_count == 0 && done_count < 1000000)
        (void)ask();
    cr_assert_eq(express_count, 1);
    run_both();
    cr_assert_eq(last_rows, ROWS);
}

Test(shard_query, a_large_scan_goes_from_the_worker_straight_to_a_low_priority)
{
    bool is_straight = false;

    write_many();
    memory_set_pressure(MEMORY_AMPLE);
    for (int i = 0; i < 200 && !is_straight; i++) {
        worker.turns++;
        (void)ask();
        cr_assert_eq(express_count + job_count, 1);
        is_straight = job_count == 1;
        run_both();
        cr_assert_eq(last.code, ERR_OK, "%s", last.text);
    }
    cr_assert(is_straight);
}

/* Give every thread of the low priority a scan, and let `more` wait. A list of databases
 * counts as large. */
static void fill_pool(unsigned more)
{
    memory_set_pressure(MEMORY_AMPLE);
    query.about = QUERY_DATABASES;
    for (unsigned i = 0; i < 2 * THREADS + more; i++)
        (void)ask();
    cr_assert_eq(job_count, 2 * THREADS);
    cr_assert_eq(express_count, 0, "scans of one query take equally long");
}

Test(shard_query, a_large_scan_tries_to_pass_those_of_another_query_after_the_small_ones)
{
    struct query small = query, large = query;

    fill_pool(2);
    large.about = QUERY_DATABASES;
    large.from_ns = 1;
    for (int i = 0; i < THREADS + 3; i++)
        send_other(&large);
    cr_assert_eq(express_count, THREADS);
    send_other(&small);
    for (int i = 0; i <= THREADS; i++)
        run_express();
    cr_assert(last_rows == ROWS || metric_sum(METRIC_SCAN_DEFERRED) > 0);
    run_both();
    cr_assert_eq(done_count, 3 * THREADS + 6);
}

Test(shard_query, a_scan_that_exceeds_the_express_limits_runs_again_at_a_low_priority)
{
    struct query other = query;

    write_host("a", 2000);
    other.agg = QUERY_SUM;
    other.every_ns = 1; /* The windows fit into a scan's memory, but not into a quarter of it. */
    fill_pool(0);
    for (int i = 0; i <= THREADS; i++)
        send_other(&other);
    for (int i = 0; i < THREADS; i++)
        run_express();
    cr_assert_eq(done_count, 0);
    cr_assert_eq(metric_sum(METRIC_SCAN_DEFERRED), THREADS);
    cr_assert_eq(express_count, 0, "the last one would fail too");
    run_all();
    cr_assert_eq(done_count, 3 * THREADS + 1);
    cr_assert_eq(last.code, ERR_OK, "%s", last.text);
}

/* ---- Delegated scans ----------------------------------------------------------------------- */

static void ask_at(uint64_t index)
{
    struct query_request *request = calloc(1, sizeof *request);

    *request = (struct query_request){
        .route.done = done, .query = &query, .in_snapshot = true, .index = index};
    shard_query(&shard, request);
}

static enum err result_of_asking(void)
{
    (void)ask_with(query.consistency == QUERY_ANY);
    run_all();
    return last.code;
}

Test(shard_query, the_leader_of_all_shards_delegates_only_large_scans)
{
    node.shards = 4;
    node.members.count = 3;
    state.server = 1;
    for (uint32_t i = 0; i < 3; i++) {
        node.members.list[i].id = state.peers[i].server = i + 1;
        node.members.list[i].health.level = LEVEL;
        state.peers[i].online = true;
    }
    write_many();
    cr_assert_eq(result_of_asking(), ERR_NOT_LEADER);
    cr_assert(last.leader == 2 && announced_to == 2);
    cr_assert_eq(last_applied, store_history_now(stored.store));
    worker.turns++;
    cr_assert_eq(result_of_asking(), ERR_NOT_LEADER, "the worker's estimate counts too");

    query.to_ns = 100000;
    cr_assert_eq(result_of_asking(), ERR_OK, "few times");
    query.to_ns = INT64_MAX;
    query.agg = QUERY_RAW;
    query.limit = 10;
    cr_assert_eq(result_of_asking(), ERR_OK, "few rows");
    query.agg = QUERY_SUM;
    query.limit = 0;
    query.where[query.where_count++] = (struct query_match){"host", "a", QUERY_EQUAL};
    cr_assert_eq(result_of_asking(), ERR_OK, "few series");
    query.where_count = 0;
    query.consistency = QUERY_ANY;
    cr_assert_eq(result_of_asking(), ERR_OK, "it was sent here on purpose");
    query.consistency = QUERY_LEADER;
    state.peers[1].online = state.peers[2].online = false;
    cr_assert_eq(result_of_asking(), ERR_OK, "no follower is healthy");
    cr_assert_eq(metric_sum(METRIC_SCAN_DELEGATED), 2);
}

Test(shard_query, a_follower_waits_for_the_index_and_reads_nothing_after_it)
{
    state.leading = state.ready = false;
    ask_at(store_history_now(stored.store) + 1);
    shard_query_end_turn(&shard);
    cr_assert(job_count == 0 && done_count == 0);
    write_host("a", 1);
    write_host("a", 10);
    shard_query_end_turn(&shard);
    run_all();
    cr_assert_eq(last.code, ERR_OK, "%s", last.text);
    cr_assert_eq(last_rows, ROWS + 1);
}

Test(shard_query, a_follower_that_lags_gives_up_soon)
{
    ask_at(store_history_now(stored.store) + 1);
    cr_assert_eq(done_count, 0);
    now_ms += 100;
    shard_scan_tick(&worker);
    cr_assert_eq(done_count, 1);
    cr_assert_eq(last.code, ERR_UNAVAILABLE);
}
