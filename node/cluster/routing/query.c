#include "node/cluster/routing/query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/membership/placement.h"
#include "node/cluster/routing/query_followers.h"
#include "node/cluster/routing/query_snapshot.h"
#include "node/cluster/routing/router.h"
#include "node/cluster/shard/shard.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/aggregate/aggregate.h"
#include "storage/base/buf.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"
#include "storage/base/probe.h"
#include "storage/query/columns.h"
#include "storage/query/present.h"

enum {
    ASK_AGAIN_MS = 50,
    /* If files are damaged on every node, they are mended within this time, or probably never. */
    DAMAGED_MS_MAX = 2000,
    /* A scan ends at its deadline, and the router waits 2 s longer for another node. A request that
     * is overdue by more is stuck on this node. */
    OVERDUE_MS = 3000,
    /* A follower alone gets at most this fraction of a query's time, so the leader has enough. */
    FOLLOWER_TIME_SHARE = 3,
    AGGREGATE_GROWS = 8,       /* An aggregate takes about so many times its encoded size. */
    AT_ONCE_BYTES = 32 * 1024, /* So much is merged and finished in about 0.1 ms. */
};

static_assert((int)QUERY_FOLLOWERS_WAIT_MS_MAX < (int)STORE_HISTORY_RENEW_MS,
              "one renewal keeps the leader's rows until a follower is late");

/* The queries that one worker coordinates. */
struct query_runs {
    struct part part;
    struct worker *worker;
    struct query_run *first;
    uint32_t count; /* Without those of statements. */
};

static struct query_runs *runs_of(const struct worker *worker);

/* A scan that a shard's leader has left to a follower. */
struct delegation {
    uint64_t index; /* The log index to read; 0: the scan is not delegated. */
    uint64_t leader;
    uint64_t follower; /* 0: it has failed, so the leader scans after all. */
    uint64_t began_ms;
    uint64_t late_ms;  /* When the leader gets the scan too. */
    uint64_t raced_ms; /* When it last did; 0: never. */
    bool is_renewed;   /* The leader's lease on the index was renewed. */
};

struct shard_ask {
    /* The request under way; NULL: the shard was not asked, or has answered. */
    struct query_request *request;
    /* The same scan on the leader, while `request` is late on a follower; otherwise NULL. */
    struct query_request *rival;
    bool answered;
    uint32_t tries;      /* Nodes that were asked in vain, if any replica will do. */
    uint64_t damaged_ms; /* When the shard first met damaged files; 0: it did not. */
    uint64_t again_ms;   /* When to ask again; 0: not planned. */
    struct delegation delegation;
};

/* Merges the partial aggregates of the shards. A large aggregate takes many milliseconds, during
 * which the worker's writers would wait, so it goes to the pool. Parts are merged as they arrive,
 * so their memory never waits for a shard that waits for memory. A zeroed struct is valid. */
struct query_merge {
    bool encodes; /* The result is wanted in `encoded`, too. */

    struct bytes waiting; /* Pointers to the parts that are not merged yet, each counted. */
    uint64_t bytes;       /* Of all parts so far. */
    bool in_pool;

    /* The pool's, while `in_pool` is set. */
    struct pool_job job;
    struct aggregate *aggregate; /* Owned. NULL once the result is made. */
    struct bytes merging;        /* As `waiting`. */
    bool finishes;
    struct columns result;
    struct bytes encoded;
    enum err err;
    struct err_note note;
};

struct query_run {
    struct query_run *next;
    struct worker *worker;
    struct message_query message;
    struct query_sink sink;   /* The sink's `end` is NULL when the query was abandoned. */
    struct query_merge merge; /* Only for an aggregate. */
    /* Bytes of the budget of aggregates. While it has none of what it needs, no shard is asked. */
    uint64_t needs, has;
    uint64_t started_ns, deadline_ms;
    uint64_t rows, bytes, stale_ms;
    struct query_place place; /* Where the next page begins. */
    struct query_state state;
    uint32_t under_way, left;
    /* Requests that the query no longer waits for. They borrow `message`, so the last one frees the
     * query if that `has_ended`. Only those that a thread of the pool holds stay for long. */
    uint32_t discarded;
    bool has_ended;
    /* The loop over the shards is running, so an answer must not end the query yet. */
    bool starting;
    bool canceled; /* The requests under way were canceled. */
    enum err code;
    char text[ERR_DETAIL_MAX];
    struct shard_ask shards[];
};

/* A request with its query and shard. */
struct run_request {
    struct query_request request; /* First, so that both are freed together. */
    struct query_run *run;
    bool is_discarded;
    struct columns slice;     /* Owned: what `request.slice` points to, unless that is NULL. */
    struct query delegated[]; /* Only if the scan is delegated: a shallow copy of the query. */
};

static bool is_aggregate(const struct query_run *run)
{
    return run->message.query.agg != QUERY_RAW;
}

/* ---- Merging aggregates --------------------------------------------------------------------- */

/* NULL: the list is empty. */
static struct buf *pop_part(struct bytes *parts)
{
    struct buf *part = NULL;

    if (parts->size > 0) {
        parts->size -= sizeof(struct buf *);
        memcpy(&part, parts->data + parts->size, sizeof(struct buf *));
    }
    return part;
}

static void merge_fini(struct query_merge *merge)
{
    CHECK(!merge->in_pool);
    while (merge->waiting.size > 0)
        buf_unref(pop_part(&merge->waiting));
    bytes_fini(&merge->waiting);
    aggregate_free(merge->aggregate);
    columns_fini(&merge->result);
    bytes_fini(&merge->encoded);
}

/* Take a reference to an encoded part. */
static enum err merge_add(struct query_merge *merge, struct buf *part)
{
    bytes_put(&merge->waiting, &part, sizeof(struct buf *));
    if (merge->waiting.failed)
        return err_set(ERR_NO_MEMORY, "a part of an aggregate");
    merge->bytes += buf_ref(part)->size;
    return ERR_OK;
}

static void merge_parts(struct pool_job *job)
{
    struct query_merge *merge = CONTAINER_OF(job, struct query_merge, job);
    struct buf *part;

    while ((part = pop_part(&merge->merging)) != NULL) {
        if (merge->err == ERR_OK)
            merge->err = aggregate_merge(merge->aggregate, part->bytes, part->size);
        buf_unref(part);
    }
    bytes_fini(&merge->merging);
    if (merge->err == ERR_OK && merge->finishes)
        merge->err = merge->encodes ? aggregate_finish(merge->aggregate, &merge->result)
                                    : aggregate_finish_large(merge->aggregate, &merge->result);
    if (merge->err != ERR_OK)
        err_save(&merge->note, merge->err);
    else if (!merge->finishes)
        return;
    aggregate_free(merge->aggregate);
    merge->aggregate = NULL;
    if (merge->encodes && merge->result.rows > 0)
        columns_encode(&merge->result, &merge->encoded);
}

static bool end_if_done(struct query_run *run);

static void merged(struct pool_job *job)
{
    struct query_run *run = CONTAINER_OF(job, struct query_run, merge.job);

    run->merge.in_pool = false;
    (void)end_if_done(run);
}

/* Merge the waiting parts, and produce the result if they are `all`. If `in_pool` is set afterward,
 * the next call reports the pool's errors. */
static enum err merge_waiting(struct worker *worker, struct query_merge *merge, bool all)
{
    if (!merge->in_pool && merge->aggregate != NULL && (all || merge->waiting.size > 0)) {
        merge->merging = merge->waiting;
        merge->waiting = (struct bytes){0};
        merge->finishes = all;
        merge->job = (struct pool_job){.run = merge_parts, .done = merged};
        merge->in_pool = merge->bytes > AT_ONCE_BYTES;
        if (merge->bytes > QUERY_POOL_SHORT_BYTES)
            query_pool_run(worker, QUERY_WORK_STEP, &merge->job);
        else if (merge->in_pool)
            query_pool_run(worker, QUERY_WORK_EXPRESS, &merge->job);
        else
            merge_parts(&merge->job);
    }
    return merge->in_pool || merge->err == ERR_OK ? ERR_OK : err_restore(&merge->note);
}

/* ---- The end ------------------------------------------------------------------------------- */

static void free_if_unused(struct query_run *run)
{
    if (!run->has_ended || run->discarded > 0)
        return;
    message_query_fini(&run->message);
    free(run);
}

static void free_run(struct query_run *run)
{
    struct query_runs *runs = runs_of(run->worker);
    struct query_run **at = &runs->first;

    while (*at != run)
        at = &(*at)->next;
    *at = run->next;
    runs->count -= !run->sink.is_statement;
    run->worker->requests--;
    merge_fini(&run->merge);
    memory_hold(BUDGET_AGGREGATES, &run->has, 0);
    run->has_ended = true;
    free_if_unused(run);
}

/* Cancel the request in `slot`, if any, and do not wait for it: a read that hangs never returns. */
static void discard(struct query_run *run, struct query_request **slot)
{
    struct query_request *request = *slot;

    if (request == NULL)
        return;
    *slot = NULL;
    CONTAINER_OF(request, struct run_request, request)->is_discarded = true;
    run->under_way--;
    run->discarded++;
    router_cancel(run->worker, request);
}

static void fail(struct query_run *run, enum err code, const char *text)
{
    if (run->code != ERR_OK)
        return;
    run->code = code;
    (void)snprintf(run->text, sizeof run->text, "%s", text);
}

static void pass_encoded(struct query_run *run, struct bytes *columns)
{
    struct buf *buf = columns->size > FRAME_PAYLOAD_MAX ? NULL : buf_from(columns);

    if (columns->size > FRAME_PAYLOAD_MAX) {
        fail(
            run, ERR_LIMIT,
            "the result does not fit in one response; request less data, or narrow the time range");
    } else if (buf == NULL) {
        fail(run, ERR_NO_MEMORY, "no memory for the result");
    } else {
        memory_charge(BUDGET_RESULTS, buf);
        run->sink.batch(run->sink.ctx, buf);
        buf_unref(buf);
    }
}

static void pass_aggregate(struct query_run *run)
{
    run->rows = run->merge.result.rows;
    if (run->rows > 0 && run->merge.encodes)
        pass_encoded(run, &run->merge.encoded);
    else if (run->rows > 0)
        run->sink.whole(run->sink.ctx, &run->merge.result);
}

/* The query has failed, or was abandoned. So cancel the requests that are still under way. */
static void cancel_parts(struct query_run *run)
{
    run->canceled = true;
    run->starting = true; /* An answer may come during the loop. It must not free the query. */
    for (uint32_t i = 0; i < run->worker->node->shards; i++) {
        discard(run, &run->shards[i].rival);
        if (run->shards[i].request != NULL)
            router_cancel(run->worker, run->shards[i].request);
    }
    run->starting = false;
}

/* End the query if all shards have answered. True: it has ended, and is freed. */
static bool end_if_done(struct query_run *run)
{
    struct message_query_end end;

    if (run->code == ERR_OK && is_aggregate(run)) {
        enum err err = merge_waiting(run->worker, &run->merge, run->left == 0);

        if (err != ERR_OK)
            fail(run, err, err_detail());
    }
    if (run->code != ERR_OK && run->under_way > 0 && !run->starting && !run->canceled)
        cancel_parts(run);
    if (run->under_way > 0 || run->starting || run->merge.in_pool ||
        (run->left > 0 && run->code == ERR_OK))
        return false;
    if (run->sink.end != NULL) {
        if (run->code == ERR_OK && is_aggregate(run))
            pass_aggregate(run);
        metric_time(METRIC_TIME_QUERY, clk_now_ns() - run->started_ns);
        end = (struct message_query_end){.code = run->code,
                                         .rows = run->rows,
                                         .stale_ms = run->stale_ms,
                                         .text = {run->text, strlen(run->text)},
                                         .next = run->place,
                                         .state = run->state};
        run->sink.end(run->sink.ctx, &end);
    }
    free_run(run);
    return true;
}

/* ---- Memory of aggregates ------------------------------------------------------------------ */

static uint64_t aggregate_max(const struct node *node)
{
    return budget_part(memory_available(), BUDGET_AGGREGATES, 1,
                       node->options.limits.query_bytes / 2);
}

/* A query that has memory never waits for more, so no two wait for each other. */
static bool take_memory(struct query_run *run)
{
    if (run->needs > 0 && run->has == 0 && !memory_fits(BUDGET_AGGREGATES, run->needs))
        return false;
    memory_hold(BUDGET_AGGREGATES, &run->has, run->needs);
    return true;
}

/* Take memory as if all shards answered with as much. Without it the shard is asked again later. */
static void make_room(struct query_run *run, struct query_request *request)
{
    const struct node *node = run->worker->node;
    struct answer *answer = &request->route.answer;
    uint64_t needs = request->bytes * node->shards * AGGREGATE_GROWS;

    if (answer->code != ERR_OK || !is_aggregate(run) || request->bytes <= MEMORY_SMALL)
        return;
    if (needs > run->needs)
        run->needs = needs < aggregate_max(node) ? needs : aggregate_max(node);
    if (take_memory(run))
        return;
    answer->code = memory_refuse(BUDGET_AGGREGATES);
    (void)snprintf(answer->text, sizeof answer->text, "%s", err_detail());
}

/* ---- A shard's answer ---------------------------------------------------------------------- */

/* The most rows of the whole answer; 0: no limit. */
static uint64_t rows_max(const struct query_run *run)
{
    return run->message.query.slice.on ? 0 : run->message.query.limit;
}

static enum err take_rows(struct query_run *run, struct buf *bytes)
{
    uint64_t limit = rows_max(run);
    struct columns columns = {0};
    struct bytes cut = {0};
    enum err err;

    if (bytes->size > FRAME_PAYLOAD_MAX)
        return err_set(ERR_LIMIT,
                       "a row of %u bytes does not fit in one response; request fewer fields",
                       bytes->size);
    if (limit == 0) {
        run->sink.batch(run->sink.ctx, bytes);
        return ERR_OK;
    }
    if (run->rows >= limit)
        return ERR_OK;
    err = columns_decode(bytes->bytes, bytes->size, &columns);
    if (err != ERR_OK)
        return err;
    if (columns.rows > limit - run->rows)
        columns.rows = (uint32_t)(limit - run->rows);
    run->rows += columns.rows;
    columns_encode(&columns, &cut);
    pass_encoded(run, &cut);
    bytes_fini(&cut);
    columns_fini(&columns);
    return ERR_OK;
}

static void take_parts(struct query_run *run, struct query_request *request)
{
    uint64_t bytes_max = run->worker->node->options.limits.query_bytes;

    /* Rows stay in memory until the client has read them, so they are limited. */
    run->bytes += request->bytes;
    if (run->bytes > bytes_max && !is_aggregate(run)) {
        (void)err_set(
            ERR_LIMIT,
            "the result is larger than limits.query_bytes (%llu); request less data at a time",
            (unsigned long long)bytes_max);
        fail(run, ERR_LIMIT, err_detail());
    }
    if (rows_max(run) == 0)
        run->rows += request->rows;
    run->place = request->next;
    if (run->state.applied_index == 0 || request->state.cutoff_ns > run->state.cutoff_ns)
        run->state.cutoff_ns = request->state.cutoff_ns;
    if (request->state.applied_index > run->state.applied_index)
        run->state.applied_index = request->state.applied_index;
    if (request->stale_ms > run->stale_ms)
        run->stale_ms = request->stale_ms;
    for (uint32_t i = 0; i < request->part_count && run->code == ERR_OK; i++) {
        struct query_part *part = &request->parts[i];
        enum err err;

        if (part->aggregate != is_aggregate(run))
            err =
                err_set(ERR_INVALID, "shard %u returned the wrong kind of result", request->shard);
        else if (part->aggregate)
            err = merge_add(&run->merge, part->bytes);
        else
            err = take_rows(run, part->bytes);
        if (err != ERR_OK)
            fail(run, err, err_detail());
    }
    if (request->slice != NULL && request->slice->rows > 0 && run->code == ERR_OK) {
        run->rows += request->slice->rows;
        run->sink.whole(run->sink.ctx, request->slice);
    }
}

/* Whether an error may pass, so that it is worth asking again. ERR_CANCELED: the shard's node
 * stops, and another one will lead. ERR_CORRUPT, ERR_IO: files are damaged there, but another node
 * may answer, or the damage will be mended. */
static bool may_pass(const struct query_run *run, struct shard_ask *shard, enum err code,
                     uint64_t now_ms)
{
    const struct node *node = run->worker->node;
    uint32_t group = (uint32_t)(shard - run->shards) + 1;

    if (code != ERR_CORRUPT && code != ERR_IO)
        return code == ERR_NOT_LEADER || code == ERR_UNAVAILABLE || code == ERR_BUSY ||
               code == ERR_CANCELED;
    if (shard->damaged_ms == 0)
        shard->damaged_ms = now_ms;
    return placement_of(&node->members, group).count > 1 &&
           (now_ms - shard->damaged_ms < DAMAGED_MS_MAX ||
            !placement_is_corrupt_everywhere(&node->members, group, now_ms));
}

static bool is_reachable(const struct worker *worker, uint64_t server, uint32_t group)
{
    const struct node *node = worker->node;

    if (server == node->server)
        return node_hosts(node, group);
    return members_version(&node->members) == 0 ||
           (links_is_up(worker->links, server) &&
            reports_is_valid(reports_node(&node->reports, server).at_ms, worker_now_ms()));
}

/* The node to ask if any replica will do; 0: this one. The voters are tried in turn, beginning with
 * this node or else always with the same one, so that successive queries see the same replica. A
 * learner may be far behind. The leader comes last in case the map is outdated. */
static uint64_t next_node(const struct query_run *run, uint32_t shard)
{
    const struct node *node = run->worker->node;
    uint32_t group = group_of_shard(shard), count = 0, first = 0;
    struct placement voters = placement_of(&node->members, group);
    uint64_t servers[MEMBERS_MAX + 1], leader = node_leader(node, group), server;

    for (uint32_t i = 0; i < voters.count; i++)
        if (is_reachable(run->worker, voters.replicas[i], group))
            servers[count++] = voters.replicas[i];
    while (first < count && servers[first] != node->server)
        first++;
    if (first == count && count > 0)
        first = (uint32_t)((node->server + shard) % count);
    if (leader != 0 && (count == 0 || !placement_has(&voters, leader)))
        servers[count++] = leader;
    server = count == 0 ? node->server : servers[(first + run->shards[shard].tries) % count];
    return server == node->server ? 0 : server;
}

/* The same for a query at a log index. Only the replica that has served it before has a lease. */
static uint64_t next_node_at_index(const struct query_run *run, uint32_t shard)
{
    uint64_t server = run->sink.snapshot->shards[shard].server;

    if (run->shards[shard].tries > 0 || !is_reachable(run->worker, server, group_of_shard(shard)))
        return next_node(run, shard);
    return server == run->worker->node->server ? 0 : server;
}

static void ask_shard(struct query_run *run, uint32_t number, uint64_t now_ms);

/* A follower may have less memory or lower limits than the leader, so none of its errors is final,
 * unless the query's own time is up. */
static bool has_follower_failed(const struct query_run *run, enum err code, uint64_t now_ms)
{
    return code != ERR_OK && (code != ERR_TIMEOUT || now_ms + ASK_AGAIN_MS < run->deadline_ms);
}

static void skip_follower(struct delegation *delegation)
{
    metric_add(METRIC_SCAN_FALLBACKS, delegation->raced_ms == 0);
    delegation->follower = 0;
}

/* Follow a response that delegates a scan, or that of a follower that has failed. True: the shard
 * is to be asked again at once. */
static bool follow_delegation(struct query_run *run, const struct query_request *request,
                              uint64_t server, uint64_t now_ms)
{
    struct delegation *delegation = &run->shards[request->shard].delegation;
    const struct answer *answer = &request->route.answer;
    uint64_t wait_ms;

    if (run->code != ERR_OK || now_ms >= run->deadline_ms)
        return false;
    if (delegation->follower != 0 && has_follower_failed(run, answer->code, now_ms)) {
        skip_follower(delegation);
        return true;
    }
    if (delegation->index != 0 || answer->code != ERR_NOT_LEADER || answer->leader == 0 ||
        request->state.applied_index == 0)
        return false;
    wait_ms = query_followers_wait_ms(answer->leader, now_ms);
    *delegation = (struct delegation){
        .index = request->state.applied_index,
        .leader = server,
        .follower = answer->leader,
        .began_ms = now_ms,
        .late_ms = now_ms + min_u64(wait_ms, (run->deadline_ms - now_ms) / FOLLOWER_TIME_SHARE)};
    if (wait_ms == 0)
        skip_follower(delegation);
    /* The leader keeps a statement's lease, and decides on each of its scans. */
    if (run->sink.snapshot != NULL)
        query_snapshot_record(run->sink.snapshot, request->shard, server, delegation->index,
                              now_ms);
    return true;
}

static void take_response(struct query_run *run, struct query_request *request, uint64_t server,
                          uint64_t now_ms)
{
    struct shard_ask *shard = &run->shards[request->shard];
    const struct answer *answer = &request->route.answer;
    bool was_delegated = shard->delegation.index != 0;
    /* Only a statement depends on that index. Any other query can begin anew. */
    bool owns_index = was_delegated && run->sink.snapshot == NULL;

    shard->delegation = (struct delegation){0};
    make_room(run, request);
    if (answer->code == ERR_OK) {
        shard->answered = true;
        run->left--;
        if (owns_index)
            request->state = (struct query_state){0};
        if (run->sink.snapshot != NULL && !was_delegated)
            query_snapshot_record(run->sink.snapshot, request->shard, server,
                                  request->state.applied_index, now_ms);
        if (run->sink.end != NULL)
            take_parts(run, request);
    } else if ((may_pass(run, shard, answer->code, now_ms) ||
                (owns_index && answer->code == ERR_TOO_OLD)) &&
               now_ms + ASK_AGAIN_MS < run->deadline_ms && run->code == ERR_OK &&
               run->sink.end != NULL) {
        shard->again_ms = now_ms + ASK_AGAIN_MS;
        shard->tries += request->index == 0 || answer->code != ERR_BUSY;
    } else {
        fail(run, answer->code == ERR_NOT_LEADER ? ERR_UNAVAILABLE : answer->code, answer->text);
    }
}

/* Account for a response while a follower has the scan. The first result of a race ends the other
 * request. True: the response is an error, and the other request continues alone. */
static bool settle_race(struct query_run *run, const struct query_request *request, uint64_t now_ms)
{
    struct shard_ask *shard = &run->shards[request->shard];
    struct delegation *delegation = &shard->delegation;
    bool is_race = shard->rival != NULL, is_leader = request == shard->rival;

    CHECK(is_leader || request == shard->request);
    if (!is_leader)
        shard->request = shard->rival;
    shard->rival = NULL;
    if (request->route.answer.code == ERR_OK) {
        query_followers_record(
            (struct query_followers_scan){.follower = delegation->follower,
                                          .began_ms = delegation->began_ms,
                                          .raced_ms = is_race ? delegation->raced_ms : 0,
                                          .ended_ms = now_ms,
                                          .is_lost = is_leader});
        discard(run, &shard->request);
        return false;
    }
    if (is_leader) /* Its error may pass, so it is tried again, at growing intervals. */
        delegation->late_ms = now_ms + (now_ms - delegation->began_ms);
    else if (is_race)
        skip_follower(delegation);
    return is_race;
}

static void take_answer(struct run_request *asked)
{
    struct query_run *run = asked->run;
    uint32_t number = asked->request.shard;
    uint64_t peer = asked->request.route.peer;
    uint64_t server = peer != 0 ? peer : run->worker->node->server;
    uint64_t now_ms = worker_now_ms();

    PROBE(part_received, number);
    run->under_way--;
    if (run->shards[number].delegation.follower == 0)
        run->shards[number].request = NULL;
    else if (settle_race(run, &asked->request, now_ms))
        return;
    CHECK(run->shards[number].request == NULL);
    CHECK(run->shards[number].rival == NULL);
    if (follow_delegation(run, &asked->request, server, now_ms)) {
        bool was_starting = run->starting;

        run->starting = true; /* An answer may come during the call. It must not free the query. */
        ask_shard(run, number, now_ms);
        run->starting = was_starting;
    } else {
        take_response(run, &asked->request, server, now_ms);
    }
}

static void free_request(struct run_request *asked)
{
    columns_fini(&asked->slice);
    router_free_query(&asked->request);
}

static void shard_answered(struct route *route)
{
    struct run_request *asked = (struct run_request *)route;
    struct query_run *run = asked->run;

    if (asked->is_discarded) {
        free_request(asked);
        run->discarded--;
        free_if_unused(run);
        return;
    }
    take_answer(asked);
    free_request(asked);
    (void)end_if_done(run);
}

/* The log index meets the consistency level. With QUERY_ANY, the receiver runs the scan itself. */
static void address_delegated(struct run_request *asked, const struct shard_ask *shard)
{
    const struct delegation *delegation = &shard->delegation;
    uint64_t server = delegation->follower != 0 && shard->request == NULL ? delegation->follower
                                                                          : delegation->leader;

    *asked->delegated = *asked->request.query;
    asked->delegated->consistency = QUERY_ANY;
    asked->request.query = asked->delegated;
    asked->request.in_snapshot = asked->request.local = true;
    asked->request.index = delegation->index;
    asked->request.at = server == asked->run->worker->node->server ? 0 : server;
}

/* If a follower has the shard's scan already, this sends its rival to the leader. */
static void ask_shard(struct query_run *run, uint32_t number, uint64_t now_ms)
{
    bool is_delegated = run->shards[number].delegation.index != 0;
    struct run_request *asked = calloc(1, sizeof *asked + is_delegated * sizeof *asked->delegated);

    run->shards[number].again_ms = 0;
    if (asked == NULL) {
        fail(run, ERR_NO_MEMORY, "no memory to query a shard");
        return;
    }
    asked->run = run;
    asked->request.route =
        (struct route){.kind = ROUTE_QUERY, .origin = run->worker, .done = shard_answered};
    asked->request.shard = number;
    asked->request.query = &run->message.query;
    if (run->sink.whole != NULL && run->message.query.slice.on && run->message.query.page.on)
        asked->request.slice = &asked->slice;
    asked->request.timeout_ms =
        (uint32_t)(run->deadline_ms > now_ms ? run->deadline_ms - now_ms : 1);
    asked->request.in_snapshot = run->sink.snapshot != NULL;
    asked->request.index =
        asked->request.in_snapshot ? run->sink.snapshot->shards[number].index : 0;
    asked->request.local = run->message.query.consistency == QUERY_ANY || asked->request.index != 0;
    if (is_delegated)
        address_delegated(asked, &run->shards[number]);
    else if (asked->request.index != 0)
        asked->request.at = next_node_at_index(run, number);
    else if (asked->request.local)
        asked->request.at = next_node(run, number);
    CHECK(run->shards[number].rival == NULL);
    if (run->shards[number].request == NULL)
        run->shards[number].request = &asked->request;
    else
        run->shards[number].rival = &asked->request;
    run->under_way++;
    router_query(run->worker, &asked->request);
}

/* ---- Starting ------------------------------------------------------------------------------ */

static enum err check(const struct query *query, uint32_t shards)
{
    if (query->table == NULL || (query->about == QUERY_ROWS && query->table[0] == '\0'))
        return err_set(ERR_INVALID, "the query does not name a table");
    if (query->page.on && query->page.shard >= shards)
        return err_set(ERR_INVALID, "cannot read a page of shard %u: this site has %u shards",
                       query->page.shard, shards);
    if (query->database == NULL || query->database[0] == '\0')
        return err_set(ERR_INVALID, "the query does not name a database");
    if (query->agg >= QUERY_AGG_END || query->consistency > QUERY_ANY)
        return err_set(ERR_INVALID, "unknown aggregate (%u) or consistency level (%u)", query->agg,
                       query->consistency);
    if (query->from_ns >= query->to_ns)
        return err_set(ERR_INVALID, "from (%lld) must be before to (%lld)",
                       (long long)query->from_ns, (long long)query->to_ns);
    if (query->every_ns < 0 || (query->every_ns > 0 && query->agg == QUERY_RAW))
        return err_set(ERR_INVALID, "\"every\" requires an aggregate and must be positive");
    if (query->last && query->agg != QUERY_RAW)
        return err_set(ERR_INVALID, "\"last\" cannot be combined with an aggregate");
    return query_check_tail(query);
}

enum err query_start(struct worker *worker, struct message_query *message,
                     const struct query_sink *sink, struct query_run **ret_run)
{
    const struct options_limits *limits = &worker->node->options.limits;
    uint32_t shards = worker->node->shards;
    uint32_t timeout_ms = message->timeout_ms;
    struct query_runs *runs = runs_of(worker);
    struct query_run *run;
    enum err err = check(&message->query, shards);

    if (err == ERR_OK && !sink->is_statement && runs->count >= QUERY_RUNS_MAX)
        err = err_set(ERR_BUSY, "%d queries are already running; retry later", (int)QUERY_RUNS_MAX);
    run = err == ERR_OK ? calloc(1, sizeof *run + shards * sizeof run->shards[0]) : NULL;
    if (err == ERR_OK && run == NULL)
        err = err_set(ERR_NO_MEMORY, "a query");
    if (err == ERR_OK && message->query.agg != QUERY_RAW) {
        /* The aggregate keeps a pointer to the query, so it has to be this copy. */
        run->message = *message;
        run->merge.encodes = sink->whole == NULL;
        err =
            aggregate_new(&run->message.query, aggregate_max(worker->node), &run->merge.aggregate);
        if (err != ERR_OK)
            free(run);
        else if (message->query.agg == QUERY_LAST)
            aggregate_set_horizon(
                run->merge.aggregate,
                present_horizon(&message->query, site_time_now(&worker->node->time)));
    }
    if (err != ERR_OK) {
        message_query_fini(message);
        return err;
    }
    if (timeout_ms == 0 || timeout_ms > limits->query_time_ms)
        timeout_ms = limits->query_time_ms;
    run->worker = worker;
    run->message = *message;
    run->sink = *sink;
    run->started_ns = clk_now_ns();
    run->deadline_ms = worker_now_ms() + timeout_ms;
    run->left = message->query.page.on ? 1 : shards;
    run->starting = true;
    run->next = runs->first;
    runs->first = run;
    runs->count += !sink->is_statement;
    worker->requests++;
    PROBE(query_fans_out, run->left);
    for (uint32_t i = 0; i < shards && run->code == ERR_OK; i++)
        if (!run->message.query.page.on || run->message.query.page.shard == i)
            ask_shard(run, i, worker_now_ms());
    run->starting = false;
    *ret_run = end_if_done(run) ? NULL : run;
    return ERR_OK;
}

void query_abandon(struct query_run *run)
{
    run->sink.end = NULL;
    run->sink.snapshot = NULL;
    metric_add(METRIC_QUERY_CANCELED, 1);
    fail(run, ERR_CANCELED, "the client disconnected");
    (void)end_if_done(run);
}

/* ---- Life cycle ------------------------------------------------------------------------------ */

/* A follower that is frozen, or whose reads hang, keeps its connections and returns no error. */
static void race_if_late(struct query_run *run, uint32_t number, uint64_t now_ms)
{
    struct shard_ask *shard = &run->shards[number];
    struct delegation *delegation = &shard->delegation;

    if (delegation->follower == 0 || shard->request == NULL || shard->rival != NULL)
        return;
    if (now_ms >= delegation->late_ms && now_ms < run->deadline_ms) {
        metric_add(METRIC_SCAN_FALLBACKS, delegation->raced_ms == 0);
        delegation->raced_ms = now_ms;
        ask_shard(run, number, now_ms);
    } else if (!delegation->is_renewed &&
               now_ms >= delegation->began_ms + STORE_HISTORY_READ_MS / 2) {
        delegation->is_renewed = true;
        router_renew(run->worker, delegation->leader, number, delegation->index);
    }
}

/* Do not let a client wait forever for a read that hangs on this node. */
static void end_overdue(struct query_run *run)
{
    for (uint32_t i = 0; i < run->worker->node->shards; i++) {
        if (run->shards[i].request == NULL)
            continue;
        (void)err_set(ERR_TIMEOUT,
                      "shard %u: the query timed out, and node %" PRIu64
                      " has not ended its scan; check that node's disk and load",
                      i,
                      run->shards[i].request->route.peer != 0 ? run->shards[i].request->route.peer
                                                              : run->worker->node->server);
        fail(run, ERR_TIMEOUT, err_detail());
        discard(run, &run->shards[i].rival);
        discard(run, &run->shards[i].request);
    }
}

/* Retry the shards that are due, and fail the queries that have timed out. */
static void tick(struct part *part, uint64_t now_ms)
{
    struct query_runs *runs = CONTAINER_OF(part, struct query_runs, part);
    struct worker *worker = runs->worker;
    struct query_run *next;

    shard_scan_tick(worker);
    for (struct query_run *run = runs->first; run != NULL; run = next) {
        next = run->next;
        if (!take_memory(run) && now_ms < run->deadline_ms && !atomic_load(&worker->node->closing))
            continue;
        run->starting = true; /* An answer may come during the loop. It must not free the query. */
        for (uint32_t i = 0; i < worker->node->shards && run->code == ERR_OK; i++) {
            if (run->shards[i].again_ms != 0 && run->shards[i].again_ms <= now_ms)
                ask_shard(run, i, now_ms);
            race_if_late(run, i, now_ms);
        }
        if (now_ms >= run->deadline_ms + OVERDUE_MS)
            end_overdue(run);
        run->starting = false;
        (void)end_if_done(run);
    }
}

static void free_runs(struct part *part)
{
    free(CONTAINER_OF(part, struct query_runs, part));
}

static const struct part_ops ops = {.tick = tick, .free = free_runs};

static struct query_runs *runs_of(const struct worker *worker)
{
    return CONTAINER_OF(part_find(&worker->parts, &ops), struct query_runs, part);
}

enum err query_open(struct worker *worker)
{
    struct query_runs *runs = calloc(1, sizeof *runs);

    if (runs == NULL)
        return err_set(ERR_NO_MEMORY, "the list of queries");
    runs->worker = worker;
    part_add(&worker->parts, &runs->part, &ops);
    return ERR_OK;
}
