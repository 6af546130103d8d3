/*
 * The end of a turn: what the ingest knows for block_due.h, and the batches of other workers.
 */
#include "node/worker/memory.h"
#include "node/write/ingest/ingest_internal.h"

/* ---- Batches of other workers ---------------------------------------------------------------- */

void ingest_gather(struct worker *worker, void *arg)
{
    struct block_batch *batch = arg;
    struct ingest *ingest = ingest_of(worker);
    struct block_sender *sender = &ingest->senders[batch->origin->shard];

    writers_arrive(&ingest->writers, &ingest->workers[batch->origin->worker->number]);
    block_sender_gather(sender, batch);
    if (worker->phase == WORKER_CLOSING) /* No flush follows. */
        block_sender_close(sender);
}

/* A worker with prompt writers waits for its whole wave, so it is woken only once for it. It then
 * counts as a prompt writer itself. */
static void return_batches(struct ingest *ingest, uint64_t now_ms, uint64_t flight_end_ms)
{
    for (uint32_t i = 0; i < ingest->sender_count; i++) {
        struct block_batch **link = &ingest->senders[i].finished, *batch;

        while ((batch = *link) != NULL) {
            if (batch->is_prompt && now_ms < min_u64(flight_end_ms, batch->wave_end_ms)) {
                worker_wake_at(ingest->worker, min_u64(flight_end_ms, batch->wave_end_ms));
                link = &batch->next;
                continue;
            }
            *link = batch->next;
            if (batch->is_prompt)
                writers_expect(&ingest->writers, &ingest->workers[batch->origin->worker->number],
                               now_ms - min_u64(batch->pending.since_ms, now_ms), now_ms);
            block_sender_return(&ingest->senders[i], batch);
        }
    }
}

/* ---- When blocks are due --------------------------------------------------------------------- */

/* Nobody waits yet for rows whose requests are all still receiving their bodies. */
static bool awaits_bodies(const struct block_sender *sender)
{
    for (uint32_t i = 0; i < sender->share_count; i++) {
        const struct ingest_request *request = sender->shares[i].request;

        if (request->input_ended || !ingest_takes_input(request))
            return false;
    }
    return sender->share_count > 0 && sender->gathered == NULL && !memory_is_short();
}

static void follow_requests(struct block_sender *sender)
{
    sender->pending.awaits_bodies = awaits_bodies(sender);
    for (; sender->shares_timed < sender->share_count; sender->shares_timed++) {
        const struct ingest_request *request = sender->shares[sender->shares_timed].request;

        block_due_add(&sender->pending, UINT64_MAX, request->deadline_ms, request->patience_ms);
    }
}

static void add_load(const struct block_sender *sender, struct block_load *load)
{
    load->points += block_builder_points(sender->builder);
    load->shares += sender->share_count;
    load->since_ms = min_u64(load->since_ms, sender->pending.since_ms);
    load->in_flight +=
        sender->points_in_flight + (sender->batch.is_in_flight ? sender->batch.pending.points : 0);
}

void ingest_flush_senders(struct ingest *ingest, uint64_t now_ms)
{
    const struct worker *worker = ingest->worker;
    const struct writers *writers = &ingest->writers;
    struct block_expected expected = {.patient_per_s = writers->patient_per_s};
    struct block_limits limits = {.paced_ms = worker->pacing.schedule.interval_ms,
                                  .released_ms = worker->pacing.released_at_ms,
                                  .bulk_ms = min_u64(ingest->bulk_ms, now_ms),
                                  .wall_offset_ms = ingest->wall_offset_ms,
                                  .is_stopping = worker->phase != WORKER_RUNNING};
    struct block_load load = {.since_ms = UINT64_MAX};
    uint64_t wave_end_ms = 0;

    ingest->bulk_ms = limits.bulk_ms;
    for (uint32_t i = 0; i < ingest->sender_count; i++) {
        expected.flight_end_ms =
            max_u64(expected.flight_end_ms, block_sender_wave_end(&ingest->senders[i]));
        wave_end_ms = max_u64(wave_end_ms, ingest->senders[i].wave_end_ms);
        add_load(&ingest->senders[i], &load);
    }
    block_due_follow_window(&load, now_ms, &ingest->window, &expected);
    return_batches(ingest, now_ms, expected.flight_end_ms);
    expected.has_prompt = now_ms <= writers->until_ms + BLOCK_DUE_WAVE_MS;
    expected.prompt_end_ms = writers->expected > 0 ? min_u64(writers->until_ms, wave_end_ms) : 0;
    for (uint32_t i = 0; i < ingest->sender_count; i++) {
        struct block_sender *sender = &ingest->senders[i];
        const struct block_batch *finished = sender->finished;

        follow_requests(sender);
        worker_wake_at(ingest->worker, block_sender_flush(sender, &expected, &limits, now_ms));
        if (sender->finished != finished)
            worker_wake_at(ingest->worker, now_ms);
    }
}
