/*
 * A shard's part of a query. First it decides whether this replica may serve it. Cached last values
 * are returned at once, and so is the empty result of a shard without matching series. Any other
 * query waits for a thread of the pool, takes a snapshot on the worker, and scans it in the pool.
 *
 *    shard_query() --linearizable--> replica_read() --confirmed--.
 *         |                                                      |
 *         '--leader, any------------> start_scan() --at once, or pool--> response
 *
 * A dashboard's panel must not wait for the end of a long scan, but the cost of a scan is unknown
 * until it has run. So a scan that would wait behind other queries is first tried on the express
 * thread, with little time and memory. If that is not enough, it waits like any other (ADR 129).
 *
 * Writes wait for a query that lists its series, so its scan does not pause for them (ADR 159).
 *
 * A node that leads all shards would do all the scanning. So it delegates: if a scan turns out to
 * be large before it reads rows, the response names a follower and the log index of the snapshot.
 * The follower waits until it has applied that index, and returns the same rows that the leader
 * would have (docs/adr/query-execution.md).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/membership/leadership.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "replication/raft/group_announce.h"
#include "storage/aggregate/aggregate.h"
#include "storage/base/clk.h"
#include "storage/base/crc32c.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"
#include "storage/base/probe.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_changes.h"
#include "storage/scan/scan_databases.h"
#include "storage/scan/scan_hash.h"
#include "storage/scan/scan_labels.h"
#include "storage/scan/scan_range.h"
#include "storage/scan/scan_row_set.h"
#include "storage/scan/scan_slice.h"
#include "storage/scan/scan_summary.h"
#include "storage/snapshot/snapshot.h"
#include "storage/store_damage.h"
#include "storage/store_history.h"
#include "storage/store_last.h"
#include "storage/store_marks.h"
#include "storage/store_match.h"

enum {
    RETRY_ROUND_MS = 20,
    PAGE_BYTES = 16 << 20,
    /* Limit for the memory of a page. Rows beyond the page would only be read again for the next
     * one. */
    PAGE_MEMORY = 4 * PAGE_BYTES,
    SMALL_PAGE_MEMORY = 8 << 20, /* The same for a small page. It still holds the largest row. */
    PAGES_AT_ONCE = 4,           /* So many fit the budget of answers, on whichever node asks. */
    EXPRESS_NS = 10 * 1000 * 1000,
    EXPRESS_MEMORY_SHARE = 4, /* An express scan gets this fraction of a scan's memory. */
    /* A scan of more values takes a millisecond or more, which is worth another round trip. An
     * aggregate of stored fields is the fastest, since it often needs no decoding. */
    LARGE_SCAN_VALUES = 1 << 16,
    LARGE_AGGREGATE_VALUES = 1 << 18,
    APPLY_WAIT_MS = 100, /* How long a scan waits for its log index to be applied. */
};

struct scan_task {
    struct scan_task *next; /* In the worker's queue `scans`. */
    struct pool_job job;
    struct shard *shard;
    struct query_request *request;
    struct snapshot *snapshot;
    struct scan_limits limits;
    /* The last values that were found, so that the next query for them needs no scan. */
    struct last_found found;
    struct bytes ids; /* Owned: as from store_match_keys(). Empty: the scan finds the series. */
    uint64_t needs;   /* Its answer found no memory, and it runs again with so much room; or 0. */
    bool is_express;  /* It is in the express queue. */
    bool is_long;     /* It has failed there, or a scan with the same signature has. */
    uint64_t waits_until_ms; /* It waits no longer for its log index. */
    /* The follower that gets the scan if `values_left` becomes negative; 0: it stays here. */
    uint64_t scanner;
    uint64_t index; /* With `scanner`: the log index of the snapshot. */
    double values_left;
    enum err err;
    struct err_note note;
};

/* ---- In the pool --------------------------------------------------------------------------- */

static enum err add_part(struct query_request *request, struct bytes *bytes, bool aggregate)
{
    struct query_part *parts =
        realloc(request->parts, (request->part_count + 1) * sizeof *request->parts);
    struct buf *buf;

    if (parts == NULL)
        return err_set(ERR_NO_MEMORY, "a part of a query's result");
    request->parts = parts; /* Even if the next step fails: the old array is gone. */
    request->bytes += bytes->size;
    if (request->bytes > MEMORY_SMALL && !memory_fits(BUDGET_RESULTS, bytes->size))
        return memory_refuse(BUDGET_RESULTS);
    buf = buf_from(bytes);
    if (buf == NULL)
        return err_set(ERR_NO_MEMORY, "%zu bytes of a query's result", bytes->size);
    memory_charge(BUDGET_RESULTS, buf);
    request->parts[request->part_count++] = (struct query_part){buf, aggregate};
    return ERR_OK;
}

static void drop_parts(struct query_request *request)
{
    while (request->part_count > 0)
        buf_unref(request->parts[--request->part_count].bytes);
    request->bytes = 0;
    request->rows = 0;
}

static enum err take_batch(void *arg, const struct columns *batch)
{
    struct query_request *request = arg;
    struct bytes bytes = {0};
    enum err err;

    columns_encode(batch, &bytes);
    err = add_part(request, &bytes, false);
    request->rows += batch->rows;
    bytes_fini(&bytes);
    return err;
}

static enum err scan_to_aggregate(struct scan_task *task)
{
    struct aggregate *aggregate;
    struct bytes bytes = {0};
    enum err err = aggregate_new(task->request->query, task->limits.memory_bytes, &aggregate);

    if (err != ERR_OK)
        return err;
    if (task->request->query->agg == QUERY_DIGEST)
        err = scan_hash(task->snapshot, task->request->query, &task->limits, aggregate);
    else
        err = scan_aggregate_found(task->snapshot, task->request->query, &task->limits, aggregate,
                                   task->found.wanted ? &task->found : NULL);
    if (err == ERR_OK) {
        aggregate_encode(aggregate, &bytes);
        err = add_part(task->request, &bytes, true);
    }
    bytes_fini(&bytes);
    aggregate_free(aggregate);
    return err;
}

static enum err scan_listed(struct scan_task *task)
{
    struct query query = *task->request->query;

    query.tables.ids = (const void *)task->ids.data;
    query.tables.id_count = (uint32_t)(task->ids.size / sizeof *query.tables.ids);
    return scan_found(task->snapshot, &query, &task->limits, take_batch, task->request,
                      &task->request->next, NULL);
}

static void scan_in_pool(struct pool_job *job)
{
    struct scan_task *task = CONTAINER_OF(job, struct scan_task, job);

    PROBE(scan_begins, task->request->shard);
    task->err = scan_load(task->snapshot, task->request->query, &task->limits);
    if (task->err != ERR_OK) {
        err_save(&task->note, task->err);
        return;
    }
    if (task->ids.size > 0)
        task->err = scan_listed(task);
    else if (task->request->query->agg != QUERY_RAW)
        task->err = scan_to_aggregate(task);
    else if (task->request->query->about == QUERY_DATABASES)
        task->err = scan_databases(task->snapshot, &task->limits, take_batch, task->request);
    else if (task->request->query->about == QUERY_TABLES && task->request->query->changes.on)
        task->err = scan_changes_tables(task->snapshot, task->request->query, &task->limits,
                                        take_batch, task->request);
    else if (task->request->query->about != QUERY_ROWS)
        task->err = scan_labels(task->snapshot, task->request->query, &task->limits, take_batch,
                                task->request);
    else if (task->request->query->range.on)
        task->err = scan_range(task->snapshot, task->request->query, &task->limits, take_batch,
                               task->request);
    else if (task->request->query->functions.size > 0)
        task->err = scan_summary(task->snapshot, task->request->query, &task->limits, take_batch,
                                 task->request);
    else if (task->request->query->row_set)
        task->err = scan_row_set(task->snapshot, task->request->query, &task->limits, take_batch,
                                 task->request, &task->request->next);
    else if (task->request->query->slice.on)
        task->err = scan_slice(task->snapshot, task->request->query, &task->limits, take_batch,
                               task->request, &task->request->next);
    else
        task->err = scan_found(task->snapshot, task->request->query, &task->limits, take_batch,
                               task->request, &task->request->next,
                               task->found.wanted ? &task->found : NULL);
    if (task->err != ERR_OK) {
        err_save(&task->note, task->err);
        /* These come in one part. Of other answers only the beginning is known. */
        if (task->request->query->agg != QUERY_RAW || task->request->query->slice.on)
            task->needs = task->request->bytes;
        drop_parts(task->request);
    }
    PROBE(scan_ends, task->request->shard);
}

static void scan_briefly(struct pool_job *job)
{
    struct scan_task *task = CONTAINER_OF(job, struct scan_task, job);
    struct scan_limits limits = task->limits;

    task->limits.deadline_ns = min_u64(limits.deadline_ns, clk_now_ns() + EXPRESS_NS);
    task->limits.memory_bytes /= EXPRESS_MEMORY_SHARE;
    scan_in_pool(job);
    task->limits = limits;
}

/* ---- On the worker ------------------------------------------------------------------------- */

static void run_scans(struct worker *worker);

/* Answer a request. The detail of `err` is this thread's. */
static void answer(struct shard *shard, struct query_request *request, enum err err)
{
    PROBE(shard_responds, shard->id);
    if (err != ERR_OK) {
        (void)err_wrap(err, "shard %u", shard->id);
        router_fail(shard->worker, &request->route, err_public(err), 0);
    } else {
        router_answer(shard->worker, &request->route);
    }
}

/* Call this at the moment whose rows the response has. */
static void note_state(const struct shard *shard, struct query_request *request)
{
    const struct query *query = request->query;

    if (request->in_snapshot) {
        request->state.applied_index =
            request->index != 0 ? request->index : store_history_now(shard->store);
        store_history_touch(shard->store, request->state.applied_index, worker_now_ms());
    }
    if (!query_tells_state(query))
        return;
    if (query->changes.on)
        store_marks_note_reader(shard->store, slice_from_text(query->database),
                                query->changes.since, query->changes.upto, worker_now_ms());
    request->state.applied_index = store_applied_index(shard->store);
    request->state.cutoff_ns =
        store_database_cutoff(shard->store, slice_from_text(query->database)).before_ns;
}

/* The cache of last values and the search for an empty result know only the present. */
static bool reads_present(const struct shard *shard, const struct query_request *request)
{
    return request->index == 0 || store_history_is_now(shard->store, request->index);
}

/* A query that any replica may serve was sent here on purpose, and writes wait for one that lists
 * its series. Changes and digests cannot be read at a log index. */
static bool may_delegate(const struct scan_task *task)
{
    const struct query *query = task->request->query;

    return query->consistency != QUERY_ANY && query->about == QUERY_ROWS &&
           !query_tells_state(query) && task->ids.size == 0 && replica_leads(task->shard->replica);
}

static void choose_scanner(struct scan_task *task)
{
    const struct node *node = task->shard->worker->node;
    const struct query *query = task->request->query;
    struct group_state state;

    task->scanner = 0;
    if (may_delegate(task)) {
        group_state(task->shard->replica->group, &state);
        task->scanner = leadership_scanner(&node->members, &state, node->shards, node_level(node),
                                           worker_now_ms());
    }
    task->index =
        task->request->index != 0 ? task->request->index : store_history_now(task->shard->store);
    task->values_left = query->agg != QUERY_RAW && query->computed.size == 0
                            ? LARGE_AGGREGATE_VALUES
                            : LARGE_SCAN_VALUES;
    task->limits.values_left = task->scanner != 0 ? &task->values_left : NULL;
}

/* The lease lets the query come back for the same rows if the follower fails. */
static void delegate(struct scan_task *task)
{
    struct shard *shard = task->shard;

    group_announce_commit(shard->replica->group, task->scanner);
    store_history_touch(shard->store, task->index, worker_now_ms());
    task->request->state.applied_index = task->index;
    answer_set(&task->request->route.answer,
               err_set(ERR_NOT_LEADER, "shard %u: node %" PRIu64 " runs this scan", shard->id,
                       task->scanner),
               task->scanner, 0);
    router_answer(shard->worker, &task->request->route);
}

static enum err take_snapshot(struct scan_task *task)
{
    struct store *store = task->shard->store;
    struct query_request *request = task->request;
    enum err err = store_check_damage(store, request->query);

    if (err != ERR_OK)
        return err;
    if (reads_present(task->shard, request))
        store_last_begin(store, request->query, &task->found);
    note_state(task->shard, request);
    choose_scanner(task);
    if (request->in_snapshot)
        return store_history_acquire(store, request->query, request->state.applied_index,
                                     &task->snapshot);
    task->snapshot = store_snapshot(store, request->query);
    return task->snapshot == NULL ? err_set(ERR_NO_MEMORY, "a snapshot") : ERR_OK;
}

static bool is_canceled(const struct scan_task *task)
{
    return atomic_load_explicit(&task->request->canceled, memory_order_relaxed);
}

static void end_scan(struct scan_task *task)
{
    bool is_delegated = task->err == ERR_TOO_LARGE && task->values_left < 0;

    task->shard->tasks--;
    metric_sub(METRIC_SCAN_OPEN, 1);
    metric_add(is_delegated ? METRIC_SCAN_DELEGATED : METRIC_SCAN_ENDED, 1);
    if (task->err == ERR_CANCELED && is_canceled(task))
        metric_add(METRIC_SCAN_CANCELED, 1);
    if (task->err != ERR_OK)
        (void)err_restore(&task->note);
    last_found_fini(&task->found);
    bytes_fini(&task->ids);
    if (is_delegated)
        delegate(task);
    else
        answer(task->shard, task->request, task->err);
    free(task);
}

/* End scans that were canceled, without waiting for their turn. */
static void drop_canceled(struct worker *worker)
{
    struct scan_task **at = &worker->scans;
    struct scan_task *gone = NULL, **gone_end = &gone;

    while (*at != NULL) {
        struct scan_task *task = *at;

        if (!is_canceled(task)) {
            at = &task->next;
            continue;
        }
        *at = task->next;
        task->next = NULL;
        *gone_end = task;
        gone_end = &task->next;
    }
    worker->scans_end = at;
    while (gone != NULL) {
        struct scan_task *task = gone;

        gone = task->next;
        task->err = err_set(ERR_CANCELED, "the request was canceled");
        err_save(&task->note, task->err);
        end_scan(task);
    }
}

static void queue_scan(struct scan_task *task)
{
    struct worker *worker = task->shard->worker;

    task->next = NULL;
    *worker->scans_end = task;
    worker->scans_end = &task->next;
}

/* Queue a scan again that was too long for the express thread. */
static void requeue_long(struct scan_task *task)
{
    metric_add(METRIC_SCAN_DEFERRED, 1);
    last_found_fini(&task->found);
    task->needs = 0;
    queue_scan(task);
    for (struct scan_task *other = task->shard->worker->scans; other != NULL; other = other->next)
        other->is_long |= other->job.signature == task->job.signature;
}

static bool may_be_express(const struct scan_task *task)
{
    return !task->is_long && task->needs == 0 && memory_pressure() == MEMORY_AMPLE &&
           query_pool_waits_for_others(task->shard->worker, task->job.signature);
}

static bool waits_for_memory(const struct scan_task *task)
{
    return task->needs > 0 && !memory_fits(BUDGET_RESULTS, task->needs) &&
           scan_check(&task->limits) == ERR_OK;
}

static bool waits_for_index(const struct scan_task *task)
{
    struct shard *shard = task->shard;
    uint64_t index = task->request->index;

    if (index <= store_history_now(shard->store) || worker_now_ms() >= task->waits_until_ms)
        return false;
    if (shard->awaited_index == 0 || index < shard->awaited_index)
        shard->awaited_index = index;
    return true;
}

static bool is_same_query(const struct scan_task *task, const struct pool_job *job)
{
    return job != NULL && job->run == scan_in_pool &&
           CONTAINER_OF(job, const struct scan_task, job)->request->query == task->request->query;
}

/* Take the first scan that can start off the queue, and set its `is_express`. NULL: there is none.
 * A scan that may be express waits for that thread, rather than behind another worker's scan. */
static struct scan_task *next_scan(struct worker *worker)
{
    bool has_room = worker->scans_running < worker->node->options.pool_threads;
    const struct pool_job *ahead = query_pool_scan_to_follow(worker);
    bool pauses = query_pool_pauses(worker);

    if (!has_room && ahead == NULL && worker->has_express_scan)
        return NULL;
    for (struct scan_task **at = &worker->scans; *at != NULL; at = &(*at)->next) {
        struct scan_task *task = *at;

        if ((pauses && task->ids.size == 0) || waits_for_index(task))
            continue;
        task->is_express = may_be_express(task);
        if (task->is_express ? worker->has_express_scan
                             : !(has_room || is_same_query(task, ahead)) || waits_for_memory(task))
            continue;
        *at = task->next;
        if (*at == NULL)
            worker->scans_end = at;
        return task;
    }
    return NULL;
}

static void scan_finished(struct pool_job *job)
{
    struct scan_task *task = CONTAINER_OF(job, struct scan_task, job);
    struct worker *worker = task->shard->worker;

    snapshot_free(task->snapshot);
    if (task->request->in_snapshot)
        store_history_release(task->shard->store, task->request->state.applied_index,
                              worker_now_ms());
    if (task->is_express)
        worker->has_express_scan = false;
    else
        worker->scans_running--;
    shard_suspect(task->shard, task->err);
    if (task->err == ERR_OK && store_lacks_catalog(task->shard->store)) {
        /* The scan may have used a file that turned out to be damaged. */
        task->err = store_check_damage(task->shard->store, task->request->query);
        err_save(&task->note, task->err);
    }
    if (task->err == ERR_OK && task->found.wanted)
        store_last_learn(task->shard->store, task->request->query, &task->found);
    if (task->is_express && (task->err == ERR_TIMEOUT || task->err == ERR_LIMIT)) {
        requeue_long(task);
    } else if (task->err == ERR_BUSY && scan_check(&task->limits) == ERR_OK) {
        last_found_fini(&task->found);
        if (task->needs == 0 || task->needs > task->limits.result_bytes)
            task->needs = task->limits.result_bytes;
        queue_scan(task);
    } else {
        end_scan(task);
    }
    run_scans(worker);
}

/* Each worker has at most as many scans in the pool as there are threads for them, apart from
 * further shards of the latest query. The others wait here, where they hold no snapshot. */
static void run_scans(struct worker *worker)
{
    drop_canceled(worker);
    for (;;) {
        struct scan_task *task = next_scan(worker);

        if (task == NULL)
            return;
        task->err = take_snapshot(task);
        if (task->err != ERR_OK) {
            err_save(&task->note, task->err);
            end_scan(task);
            continue;
        }
        worker->has_express_scan |= task->is_express;
        worker->scans_running += !task->is_express;
        task->job.run = task->is_express ? scan_briefly : scan_in_pool;
        query_pool_run(worker, task->is_express ? QUERY_QUEUE_EXPRESS : QUERY_QUEUE_SCANS,
                       &task->job);
    }
}

static struct scan_limits limits_of(const struct shard *shard, struct query_request *request)
{
    const struct options_limits *limits = &shard->worker->node->options.limits;
    const struct query_changes *changes = &request->query->changes;
    uint32_t timeout_ms = request->timeout_ms;
    /* A scan may take this twice: for rows, and for an aggregate. */
    uint64_t memory =
        budget_part(memory_limit(), BUDGET_POOL, 2 * shard->worker->node->options.pool_threads,
                    limits->query_bytes / 2);
    uint64_t page = budget_part(memory_site_limit(), BUDGET_RESULTS, PAGES_AT_ONCE, PAGE_BYTES);
    struct scan_limits scan;

    if (timeout_ms == 0 || timeout_ms > limits->query_time_ms)
        timeout_ms = limits->query_time_ms;
    scan = (struct scan_limits){.memory_bytes = memory,
                                .result_bytes = limits->query_bytes / 2,
                                .page_bytes = page,
                                .deadline_ns = clk_now_ns() + (uint64_t)timeout_ms * 1000000,
                                .cancel = &request->canceled,
                                .stop = &shard->worker->node->closing};
    /* A page ends after the row that fills it, so that needs room too. */
    if (scan.page_bytes > scan.result_bytes / 2)
        scan.page_bytes = scan.result_bytes / 2;
    if (request->query->page.on && scan.memory_bytes > PAGE_MEMORY)
        scan.memory_bytes = PAGE_MEMORY;
    if (changes->on && changes->page_bytes > 0 && changes->page_bytes < scan.page_bytes) {
        scan.page_bytes = changes->page_bytes;
        if (scan.memory_bytes > SMALL_PAGE_MEMORY + 2 * scan.page_bytes)
            scan.memory_bytes = SMALL_PAGE_MEMORY + 2 * scan.page_bytes;
    }
    return scan;
}

/* Answer a query for last values that are still known from an earlier one. These are a few series
 * at most, so it is done at once. */
static bool answer_known(struct shard *shard, struct query_request *request,
                         const struct scan_limits *limits)
{
    struct bytes bytes = {0};
    bool known;
    enum err err = store_last_aggregate(shard->store, request->query, limits, &bytes, &known);

    if (!known)
        err = store_last_query(shard->store, request->query, limits, take_batch, request, &known);
    else if (err == ERR_OK)
        err = add_part(request, &bytes, true);
    bytes_fini(&bytes);
    if (!known)
        return false;
    metric_add(METRIC_LAST_KNOWN, 1);
    note_state(shard, request);
    request->next = (struct query_place){.series = QUERY_PLACE_END};
    answer(shard, request, err);
    return true;
}

/* Respond without any part if no series can match. A query for last values still scans once, since
 * the cache then knows its series and needs no search. `ids` gets those that the query lists. */
static bool answer_empty(struct shard *shard, struct query_request *request, struct bytes *ids)
{
    const struct query *query = request->query;
    bool is_empty = store_match_keys(shard->store, query, ids)
                        ? ids->size == 0
                        : !store_last_serves(query) && store_match_is_empty(shard->store, query);

    if (!is_empty)
        return false;
    note_state(shard, request);
    request->next = (struct query_place){.series = QUERY_PLACE_END};
    answer(shard, request, ERR_OK);
    return true;
}

static uint32_t add_text(uint32_t crc, const char *text)
{
    return crc32c(crc, text, strlen(text) + 1);
}

/* The scans of one query take about as long on every shard, so the express thread would only waste
 * time on one that waits for another. They may come from another node, one by one, so they are
 * recognized by what they read. A collision merely makes a scan wait for its turn. */
static uint32_t signature_of(const struct query *query)
{
    const int64_t numbers[] = {query->from_ns, query->to_ns, query->about, query->agg};
    uint32_t crc = crc32c(0, numbers, sizeof numbers);

    crc = add_text(add_text(crc, query->database), query->table);
    for (uint32_t i = 0; i < query->where_count; i++)
        crc = add_text(crc, query->where[i].value);
    return query->filter.size > 0 ? crc32c(crc, query->filter.data, query->filter.size) : crc;
}

static void start_scan(struct shard *shard, struct query_request *request)
{
    struct scan_limits limits = limits_of(shard, request);
    struct bytes ids = {0};
    struct scan_task *task;

    if (reads_present(shard, request) &&
        (answer_known(shard, request, &limits) || answer_empty(shard, request, &ids)))
        return;
    task = calloc(1, sizeof *task);
    if (task == NULL) {
        bytes_fini(&ids);
        router_fail(shard->worker, &request->route,
                    err_set(ERR_NO_MEMORY, "shard %u: a scan", shard->id), 1000);
        return;
    }
    *task = (struct scan_task){
        .job = {.done = scan_finished, .signature = signature_of(request->query)},
        .shard = shard,
        .request = request,
        .limits = limits,
        .ids = ids,
        /* Under a write budget, entries may be applied seconds later. */
        .waits_until_ms =
            pacing_is_active(&shard->worker->pacing) ? 0 : worker_now_ms() + APPLY_WAIT_MS,
    };
    /* A seal may be applied before the scan begins. */
    if (request->index != 0)
        store_history_touch(shard->store, request->index, worker_now_ms());
    shard->tasks++;
    metric_add(METRIC_SCAN_OPEN, 1);
    queue_scan(task);
    run_scans(shard->worker);
}

void shard_renew(struct shard *shard, uint64_t index)
{
    store_history_renew(shard->store, index, worker_now_ms());
}

void shard_scan_tick(struct worker *worker)
{
    run_scans(worker);
}

void shard_query_end_turn(struct shard *shard)
{
    if (shard->awaited_index == 0 ||
        (shard->store != NULL && store_history_now(shard->store) < shard->awaited_index))
        return;
    shard->awaited_index = 0;
    run_scans(shard->worker);
}

static void read_done(void *machine, void *arg, bool confirmed)
{
    struct shard *shard = machine;
    struct query_request *request = arg;

    if (confirmed)
        start_scan(shard, request);
    else
        router_fail(shard->worker, &request->route,
                    err_set(ERR_UNAVAILABLE, "shard %u: leadership is not confirmed", shard->id),
                    RETRY_ROUND_MS);
}

void shard_query(struct shard *shard, struct query_request *request)
{
    struct group_state state;
    uint64_t age_ms;
    enum err err;

    THREAD_OWNED(&shard->worker->owner);
    PROBE(shard_queried, shard->id);
    /* The statement's first query has met its consistency level, and chosen the rows. */
    if (request->index != 0) {
        start_scan(shard, request);
        return;
    }
    group_state(shard->replica->group, &state);
    age_ms = replica_age_ms(shard->replica, &state);
    if (request->local) {
        request->stale_ms = age_ms;
        start_scan(shard, request);
        return;
    }
    if (!replica_can_propose(shard->replica, &request->route.answer)) {
        router_answer(shard->worker, &request->route);
        return;
    }
    if (request->query->consistency != QUERY_LINEARIZABLE && age_ms == 0) {
        start_scan(shard, request);
        return;
    }
    err = replica_read(shard->replica, read_done, request);
    if (err != ERR_OK)
        router_fail(shard->worker, &request->route, err, RETRY_ROUND_MS);
}
