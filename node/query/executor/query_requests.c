/*
 * query_requests.c - sends the requests of one step of a job, and collects their complete results.
 *
 * PROBLEM  A job wants to name several queries, and to find their whole results in its next step.
 *          But results arrive in batches on the worker's event loop, which has no time to decode
 *          them. They may be too large, other queries may hold the memory, and all of them must see
 *          the same rows.
 *
 * APPROACH  Up to IN_FLIGHT_MAX requests run at once. The worker only keeps references to their
 *           encoded batches, and checks that the sum would fit the job's account. The job's thread
 *           decodes them before the next step. A merged aggregate, or a slice from this node,
 *           arrives as columns and is charged at once. A result that is too large fails only its
 *           own request, so that the job can request less. Any other error stops the sending, and
 *           is reported for the whole step.
 *
 * EXAMPLE  A step has six requests, each for all three shards, in a new snapshot. Request 0 is sent
 *          alone, because its responses fix the log index of each shard. Then 1 to 4 are sent
 *          together, and 5 follows when one of them ends. If decoding 3 fails with ERR_BUSY and the
 *          job cannot restart, the task pauses and calls query_requests_send() again. That repeats
 *          only request 3, at the same indexes.
 *
 * INVARIANTS
 *
 * -  At most IN_FLIGHT_MAX requests are in flight, and none is sent while it is in flight.
 * -  Nothing is in flight while results are decoded, so the two threads never share the state.
 * -  `encoded` is the total size of the retained batches, and is 0 once all are decoded or dropped.
 * -  A request starts without batches, and a failed one keeps neither batches nor columns. A retry
 *    therefore cannot duplicate rows.
 * -  Until a shard's index is known, at most one request reads that shard (waits_for_index()).
 */
#include "node/query/executor/query_requests.h"

#include <stdlib.h>

#include "node/cluster/routing/query.h"
#include "node/cluster/routing/query_snapshot.h"
#include "storage/base/buf.h"
#include "storage/base/check.h"
#include "storage/base/metric.h"

enum { IN_FLIGHT_MAX = 4, CELL_BYTES = sizeof(uint64_t) + 1 };

static const char what[] = "the responses of the shards";

/* The progress of one request. */
struct request_state {
    struct query_requests *all;
    struct job_request *request;
    struct query_run *run; /* NULL unless it is in flight. */
    struct bytes batches;  /* An array of pointers to reference-counted bufs. */
    bool finished;
};

static struct buf *batch_at(const struct request_state *own, size_t at)
{
    struct buf *batch;

    memcpy(&batch, own->batches.data + at, sizeof(struct buf *));
    return batch;
}

static void drop_batches(struct request_state *own)
{
    for (size_t at = 0; at < own->batches.size; at += sizeof(struct buf *)) {
        own->all->encoded -= batch_at(own, at)->size;
        buf_unref(batch_at(own, at));
    }
    bytes_fini(&own->batches);
}

/* Record the first error of a request, and free its partial result. */
static void fail(struct request_state *own, enum err err)
{
    if (own->request->outcome.code != ERR_OK)
        return;
    err = err == ERR_BUSY && own->request->yields ? ERR_LIMIT : err;
    err_save(&own->request->outcome, err);
    if (err != ERR_LIMIT && own->all->failure.code == ERR_OK)
        err_save(&own->all->failure, err);
    drop_batches(own);
    job_request_clear(own->all->env, own->request);
}

/* Set the account's charge for a request to `bytes`, or to 0 if that fails. */
static enum err charge(struct request_state *own, uint64_t bytes)
{
    struct job_memory *memory = &own->all->env->memory;
    enum err err;

    job_memory_refund(memory, own->request->charged);
    err = job_memory_charge(memory, bytes, what);
    own->request->charged = err == ERR_OK ? bytes : 0;
    return err;
}

/* ---- The snapshot -------------------------------------------------------------------------- */

void query_requests_fini(struct query_requests *requests)
{
    free(requests->snapshot);
    requests->snapshot = NULL;
}

void query_requests_stepped(struct query_requests *requests)
{
    requests->env->snapshot_lost = false;
    if (!requests->env->in_snapshot || requests->env->snapshots != requests->snapshot_number)
        query_requests_fini(requests);
}

void query_requests_tick(struct query_requests *requests, uint64_t now_ms)
{
    if (requests->snapshot != NULL)
        query_snapshot_tick(requests->snapshot, requests->worker, now_ms);
}

static bool reads_shard(const struct query *query, uint32_t shard)
{
    return !query->page.on || query->page.shard == shard;
}

/* A shard's first response chooses its index, so a second query of the shard has to wait for it. */
static bool waits_for_index(const struct query_requests *requests, const struct query *query)
{
    if (requests->snapshot == NULL || requests->in_flight == 0)
        return false;
    for (uint32_t shard = 0; shard < requests->snapshot->shard_count; shard++) {
        if (requests->snapshot->shards[shard].server != 0 || !reads_shard(query, shard))
            continue;
        for (uint32_t i = 0; i < requests->sent; i++)
            if (requests->each[i].run != NULL &&
                reads_shard(&requests->each[i].request->query, shard))
                return true;
    }
    return false;
}

static enum err lose_snapshot(struct query_requests *requests)
{
    if (!requests->env->snapshot_lost)
        metric_add(METRIC_SNAPSHOT_LOST, 1);
    requests->env->snapshot_lost = true;
    return err_set(ERR_UNAVAILABLE,
                   "the snapshot that the statement was reading is no longer available, because a "
                   "node has stopped or is short of memory; run the statement again");
}

/* ---- Sending --------------------------------------------------------------------------------- */

static void take_batch(void *ctx, struct buf *batch)
{
    struct request_state *own = ctx;
    const struct job_memory *memory = &own->all->env->memory;
    /* The node's budget already counts the batches, so test only the job's limit, on a copy of its
     * account. */
    struct job_memory trial = {.limit = memory->limit, .used = memory->used};

    if (job_memory_charge(&trial, own->all->encoded + batch->size, what) != ERR_OK)
        fail(own, ERR_LIMIT);
    if (own->request->outcome.code != ERR_OK)
        return;
    bytes_put(&own->batches, &batch, sizeof(struct buf *));
    if (own->batches.failed)
        fail(own, err_set(ERR_NO_MEMORY, "no memory for %s", what));
    else
        own->all->encoded += buf_ref(batch)->size;
}

static void take_whole(void *ctx, struct columns *columns)
{
    struct request_state *own = ctx;
    enum err err = charge(own, columns_bytes(columns));

    if (err != ERR_OK) {
        fail(own, err);
        return;
    }
    own->request->columns = *columns;
    *columns = (struct columns){0};
}

static void send_more(struct query_requests *requests);

static void take_end(void *ctx, const struct message_query_end *end)
{
    struct request_state *own = ctx;
    struct query_requests *requests = own->all;

    if (end->code == ERR_TOO_OLD && requests->snapshot != NULL)
        fail(own, lose_snapshot(requests));
    else if (end->code != ERR_OK)
        fail(own, err_set((enum err)end->code, "%.*s", (int)end->text.size, end->text.data));
    if (end->stale_ms > requests->env->stale_ms)
        requests->env->stale_ms = end->stale_ms;
    DCHECK(requests->in_flight > 0);
    own->request->next = end->next;
    own->request->state = end->state;
    own->finished = true;
    own->run = NULL;
    requests->in_flight--;
    send_more(requests);
}

static enum err send_one(struct query_requests *requests, struct request_state *own)
{
    struct query_sink sink = {.ctx = own,
                              .batch = take_batch,
                              .end = take_end,
                              .whole = take_whole,
                              .is_statement = true};
    uint64_t now_ms = worker_now_ms();
    struct message_query message;
    /* A canceled scan can outlive the job, so it gets a copy of the query. */
    struct bytes copy = {0};
    enum err err;

    DCHECK(own->run == NULL);
    DCHECK(own->batches.size == 0);
    DCHECK(requests->in_flight < IN_FLIGHT_MAX);
    own->request->outcome.code = ERR_OK;
    if (query_snapshot_serves(&own->request->query))
        sink.snapshot = requests->snapshot;
    /* Deletes and readers of changes must not act on stale rows. A deposed leader could, for
     * example, select a row for deletion by a value that has been overwritten. */
    own->request->query.consistency = own->request->query.row_set || own->request->query.changes.on
                                          ? QUERY_LINEARIZABLE
                                          : requests->consistency;
    message_put_query(
        &own->request->query, 0,
        requests->deadline_ms > now_ms ? (uint32_t)(requests->deadline_ms - now_ms) : 1, &copy);
    err = copy.failed ? err_set(ERR_NO_MEMORY, "no memory to query the shards")
                      : message_get_query(copy.data, copy.size, &message);
    bytes_fini(&copy);
    if (err != ERR_OK)
        return err;
    requests->in_flight++;
    err = query_start(requests->worker, &message, &sink, &own->run);
    requests->in_flight -= err != ERR_OK;
    return err;
}

/* Send requests up to the limit, and call done() once none is in flight. A request can end within
 * query_start(), so `sending` keeps this function from being reentered. */
static void send_more(struct query_requests *requests)
{
    if (requests->sending)
        return;
    requests->sending = true;
    while (requests->sent < requests->count && requests->in_flight < IN_FLIGHT_MAX &&
           requests->failure.code == ERR_OK &&
           !waits_for_index(requests, &requests->each[requests->sent].request->query)) {
        struct request_state *own = &requests->each[requests->sent++];
        enum err err = own->finished && own->request->outcome.code != ERR_BUSY
                           ? ERR_OK
                           : send_one(requests, own);

        if (err != ERR_OK)
            fail(own, err);
    }
    requests->sending = false;
    if (requests->in_flight == 0)
        requests->done(requests);
}

enum err query_requests_begin(struct query_requests *requests)
{
    struct job_env *env = requests->env;

    for (uint32_t i = 0; i < env->request_count; i++)
        job_request_clear(env, &env->requests[i]);
    if (env->in_snapshot && requests->snapshot == NULL) {
        requests->snapshot = query_snapshot_new(env->shards);
        requests->snapshot_number = env->snapshots;
        if (requests->snapshot == NULL)
            return err_set(ERR_NO_MEMORY, "no memory to query the shards");
    }
    /* This is not charged. It is small compared with the requests, which are, and a refusal would
     * cut off a streaming response. */
    requests->each = calloc(env->request_count + (size_t)1, sizeof *requests->each);
    if (requests->each == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to query the shards");
    requests->count = env->request_count;
    for (uint32_t i = 0; i < requests->count; i++)
        requests->each[i] = (struct request_state){.all = requests, .request = &env->requests[i]};
    return ERR_OK;
}

void query_requests_send(struct query_requests *requests)
{
    DCHECK(requests->in_flight == 0);
    requests->sent = 0;
    requests->failure.code = ERR_OK;
    send_more(requests);
}

void query_requests_end(struct query_requests *requests)
{
    requests->sending = true; /* Canceling one request may end another. */
    for (uint32_t i = 0; i < requests->count; i++) {
        if (requests->each[i].run != NULL)
            query_abandon(requests->each[i].run);
        drop_batches(&requests->each[i]);
    }
    DCHECK(requests->encoded == 0);
    free(requests->each);
    requests->each = NULL;
    requests->count = requests->in_flight = 0;
    requests->sending = false;
}

/* ---- Decoding ------------------------------------------------------------------------------ */

static void read_shape(const struct buf *batch, uint64_t *ret_columns, uint64_t *ret_rows)
{
    struct reader head = reader_on(batch->bytes, batch->size);

    (void)reader_u8(&head);
    *ret_columns = (uint32_t)reader_varint(&head);
    *ret_rows = (uint32_t)reader_varint(&head);
}

/* Batches are compressed, so a few bytes can stand for many cells. */
bool query_requests_are_small(const struct query_requests *requests)
{
    enum { BYTES_MAX = 32 * 1024, CELLS_MAX = 2048 };
    uint64_t cells = 0, columns, rows;

    if (requests->encoded > BYTES_MAX)
        return false;
    for (uint32_t i = 0; i < requests->count; i++) {
        const struct request_state *own = &requests->each[i];

        for (size_t at = 0; at < own->batches.size; at += sizeof(struct buf *)) {
            read_shape(batch_at(own, at), &columns, &rows);
            cells += columns * rows;
            if (cells > CELLS_MAX)
                return false;
        }
    }
    return true;
}

/* Append a batch to the result. The account must be charged before memory is allocated, so this
 * first charges an estimate from the batch's header: its cells, its strings, and the growth of the
 * result's arrays. It then corrects the charge. */
static enum err decode_batch(struct request_state *own, const struct buf *batch)
{
    struct columns *all = &own->request->columns, part = {0};
    uint64_t count, rows, bytes, capacity = all->capacity;
    /* A series without tags is a row without columns. */
    bool is_first = all->count == 0 && all->rows == 0;
    enum err err;

    read_shape(batch, &count, &rows);
    while (capacity > 0 && capacity < all->rows + rows)
        capacity *= 2;
    bytes = (count * rows + all->count * (capacity - all->capacity)) * CELL_BYTES + batch->size;
    err = charge(own, own->request->charged + bytes);
    if (err == ERR_OK)
        err = columns_decode(batch->bytes, batch->size, is_first ? all : &part);
    if (err == ERR_OK && (part.count > 0 || part.rows > 0))
        err = columns_append(all, &part);
    columns_fini(&part);
    return err != ERR_OK ? err : charge(own, columns_bytes(all));
}

enum err query_requests_decode(struct query_requests *requests)
{
    DCHECK(requests->in_flight == 0);
    for (uint32_t i = 0; i < requests->count; i++) {
        struct request_state *own = &requests->each[i];

        for (size_t at = 0; at < own->batches.size; at += sizeof(struct buf *)) {
            enum err err = decode_batch(own, batch_at(own, at));

            if (err != ERR_OK)
                fail(own, err);
        }
        drop_batches(own);
    }
    DCHECK(requests->encoded == 0);
    return requests->failure.code == ERR_OK ? ERR_OK : err_restore(&requests->failure);
}
