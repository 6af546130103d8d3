/*
 * When rows leave their builders, and their way to the worker that gathers them. block_sender.h
 * has the rules.
 */
#include "node/worker/memory.h"
#include "node/write/ingest/ingest_internal.h"
#include "storage/base/integers.h"

/* ---- Batches of other workers ---------------------------------------------------------------- */

void ingest_gather(struct worker *worker, void *arg)
{
    struct block_batch *batch = arg;
    struct ingest *ingest = ingest_of(worker);
    struct block_sender *sender = &ingest->senders[batch->origin->shard];

    prompt_writers_arrive(&ingest->writers, &ingest->workers[batch->origin->worker->number]);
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
                prompt_writers_expect(&ingest->writers,
                                      &ingest->workers[batch->origin->worker->number],
                                      now_ms - min_u64(batch->since_ms, now_ms), now_ms);
            block_sender_return(&ingest->senders[i], batch);
        }
    }
}

/* ---- Waves ----------------------------------------------------------------------------------- */

/* Until when to wait for the responses to the last wave; 0: all have arrived. */
static uint64_t find_flight_end(const struct ingest *ingest)
{
    uint64_t end_ms = 0;

    for (uint32_t i = 0; i < ingest->sender_count; i++)
        end_ms = max_u64(end_ms, block_sender_wave_end(&ingest->senders[i]));
    return end_ms;
}

/* After those responses, the next wave waits for the prompt writers that got them. Both together
 * take no longer than the last wave's limit. */
static uint64_t find_writers_end(const struct ingest *ingest)
{
    uint64_t end_ms = 0;

    for (uint32_t i = 0; i < ingest->sender_count; i++)
        end_ms = max_u64(end_ms, ingest->senders[i].wave_end_ms);
    return min_u64(end_ms, prompt_writers_until(&ingest->writers));
}

/* ---- Rows that nobody waits for -------------------------------------------------------------- */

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
    sender->awaits_bodies = awaits_bodies(sender);
    for (; sender->shares_timed < sender->share_count; sender->shares_timed++)
        block_sender_release_by(sender, sender->shares[sender->shares_timed].request->release_ms);
}

void ingest_flush_senders(struct ingest *ingest, uint64_t now_ms)
{
    uint64_t flight_end_ms = find_flight_end(ingest), wave_end_ms = 0;
    bool has_prompt_writers;

    return_batches(ingest, now_ms, flight_end_ms);
    /* Without prompt writers, waves would save few syncs and only add latency. */
    has_prompt_writers = now_ms <= ingest->writers.until_ms + BLOCK_SENDER_WAVE_MS;
    if (has_prompt_writers)
        wave_end_ms = max_u64(flight_end_ms, find_writers_end(ingest));
    for (uint32_t i = 0; i < ingest->sender_count; i++) {
        struct block_sender *sender = &ingest->senders[i];
        const struct block_batch *finished = sender->finished;

        sender->has_prompt_writers = has_prompt_writers;
        follow_requests(sender);
        worker_wake_at(ingest->worker, block_sender_flush(sender, now_ms, wave_end_ms));
        if (sender->finished != finished)
            worker_wake_at(ingest->worker, now_ms);
    }
}
