/*
 * Batches: small blocks' rows on their way to the worker that owns the shard, and back.
 */
#include "node/worker/mail_queue.h"
#include "node/write/ingest/block_sender_internal.h"
#include "storage/base/metric.h"

/* ---- On the worker that has the rows ------------------------------------------------------- */

static void batch_settled(struct worker *worker, void *arg)
{
    struct block_batch *batch = arg;
    struct block_sender *sender = batch->origin;

    CHECK(sender->worker == worker);
    block_sender_settle(sender, batch->shares, batch->share_count, &batch->answer);
    batch->share_count = 0;
    if (sender_answer_of(batch->answer.code, batch->answer.retry_ms) != SENDER_REFUSED)
        sender->last_refusal = batch->answer;
    if (batch->answer.code == ERR_DISK_FULL)
        block_sender_report_full(sender, &batch->answer);
}

static void batch_returned(struct worker *worker, void *arg)
{
    struct block_batch *batch = arg;
    struct block_sender *sender = batch->origin;

    CHECK(batch->is_in_flight);
    DCHECK(batch->is_settled);
    if (batch->share_count > 0)
        batch_settled(worker, batch);
    sender->bytes -= block_builder_bytes(batch->builder);
    sender->full = false;
    batch->is_in_flight = false;
    worker->requests--;
}

/* The id of a new series, or its rejection, has to reach this worker's cache and requests. Paced
 * rows share one write of the log in any case, and must not wait for the schedule twice. */
static bool can_pass(const struct block_sender *sender)
{
    if (sender->gather == NULL || sender->sender.first != NULL ||
        pacing_is_active(&sender->worker->pacing))
        return false;
    for (uint32_t i = 0; i < sender->series_count; i++) {
        if (sender->series[i].id == BLOCK_ID_NONE)
            return false;
    }
    return true;
}

/* The builder changes places with that of the last batch. */
bool block_sender_pass(struct block_sender *sender, bool is_prompt)
{
    struct worker *worker = sender->worker;
    struct block_batch last = sender->batch;

    CHECK(!last.is_in_flight);
    if (!can_pass(sender) || (last.builder == NULL && block_builder_new(&last.builder) != ERR_OK))
        return false;
    sender->batch = (struct block_batch){.origin = sender,
                                         .builder = sender->builder,
                                         .pending = sender->pending,
                                         .read_ms = sender->read_ms,
                                         .wave_end_ms = sender->wave_end_ms,
                                         .is_prompt = is_prompt,
                                         .has_converted = block_sender_has_converted(sender),
                                         .is_in_flight = true,
                                         .shares = sender->shares,
                                         .share_count = sender->share_count,
                                         .share_capacity = sender->share_capacity,
                                         .key_bytes = sender->key_bytes,
                                         .round = sender->round,
                                         .series = sender->series,
                                         .series_count = sender->series_count,
                                         .series_capacity = sender->series_capacity};
    sender->bytes += block_builder_bytes(sender->builder);
    sender->builder = last.builder;
    sender->shares = last.shares;
    sender->share_capacity = last.share_capacity;
    sender->series = last.series;
    sender->series_capacity = last.series_capacity;
    block_sender_reset(sender);
    worker->requests++;
    mail_queue_add(worker,
                   &worker->node->workers[node_owner(worker->node, group_of_shard(sender->shard))],
                   sender->gather, &sender->batch);
    return true;
}

/* ---- On the worker that owns the shard ----------------------------------------------------- */

static enum err append_rows(struct block_sender *sender, const struct block_builder *rows)
{
    enum err err = block_builder_append(sender->builder, rows);

    if (err == ERR_LIMIT && (err = block_sender_cut(sender)) == ERR_OK)
        err = block_builder_append(sender->builder, rows);
    /* Handles are the builder's numbers, so the new series need them too. */
    for (uint32_t count = block_builder_series_count(sender->builder);
         err == ERR_OK && sender->series_count < count;) {
        if ((err = block_sender_reserve_series(sender)) == ERR_OK)
            sender->series[sender->series_count++] = (struct block_series){0};
    }
    return err;
}

void block_sender_gather(struct block_sender *sender, struct block_batch *batch)
{
    uint32_t retry_ms = 1000;
    enum err err = block_sender_admit(sender, &retry_ms);

    THREAD_OWNED(&sender->worker->owner);
    CHECK(sender->gather == NULL);
    CHECK(batch->next == NULL);
    if (err == ERR_OK)
        err = block_sender_make_space(sender);
    if (err == ERR_OK)
        err = append_rows(sender, batch->builder);
    if (err != ERR_OK) {
        struct answer response = {0};

        answer_set(&response, err, 0, retry_ms);
        block_sender_finish_batches(sender, &batch, &response);
        if (err == ERR_NO_MEMORY) /* The builder may have a part of the batch. */
            block_sender_fail(sender, &response);
        return;
    }
    block_due_add(&sender->pending, batch->pending.since_ms, batch->pending.deadline_ms,
                  batch->pending.patience_ms);
    sender->read_ms = min_u64(sender->read_ms, batch->read_ms);
    sender->key_bytes += batch->key_bytes;
    batch->next = sender->gathered;
    sender->gathered = batch;
    metric_add(METRIC_INGEST_GATHERED, block_builder_rows(batch->builder));
}

/* A block that has timed out may be in flight for much longer, so its batches cannot return yet.
 * Their requests learn of the failure at once. */
void block_sender_settle_batches(struct block_sender *sender, struct block_batch *batch,
                                 const struct answer *response)
{
    for (; batch != NULL; batch = batch->next) {
        if (batch->is_settled)
            continue;
        batch->is_settled = true;
        batch->answer = *response;
        if (response->code != ERR_OK)
            mail_queue_add(sender->worker, batch->origin->worker, batch_settled, batch);
    }
}

void block_sender_finish_batches(struct block_sender *sender, struct block_batch **list,
                                 const struct answer *response)
{
    block_sender_settle_batches(sender, *list, response);
    while (*list != NULL) {
        struct block_batch *batch = *list;

        *list = batch->next;
        batch->next = sender->finished;
        sender->finished = batch;
    }
}

void block_sender_return(struct block_sender *sender, struct block_batch *batch)
{
    CHECK(batch->is_settled);
    mail_queue_add(sender->worker, batch->origin->worker, batch_returned, batch);
}
