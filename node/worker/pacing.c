#include "node/worker/pacing.h"

#include <string.h>

#include "node/worker/cpu_pace.h"
#include "node/worker/worker.h"
#include "replication/log/log_pace.h"
#include "storage/block/block.h"
#include "storage/block/entry.h"

static bool has_budget(const struct worker *worker)
{
    return worker->node->options.log.writes_per_day > 0;
}

/* Returns 0 if the record is not a block. A follower has not validated the entry yet, but a
 * wrong row count can only change when it is written, and when other work pauses. */
static uint32_t rows_of(const struct log_record *record)
{
    const struct buf *entry = record->payload;
    struct block_header block;

    if (record->kind != LOG_ENTRY || record->group == META_GROUP || entry == NULL ||
        entry->size < sizeof(struct entry_header) + sizeof block ||
        entry->bytes[offsetof(struct entry_header, kind)] != ENTRY_BLOCK)
        return 0;
    memcpy(&block, entry->bytes + sizeof(struct entry_header), sizeof block);
    return block.rows;
}

uint64_t pacing_append(struct worker *worker, const struct log_record *record)
{
    uint32_t rows = rows_of(record);
    uint64_t stream = log_port_append(worker->log, record);

    cpu_pace_count(rows);
    if (!has_budget(worker))
        return stream;
    /* Even the empty block that opens a producer's sequence is urgent: a bulk load waits for it. */
    if (rows == 0)
        log_pace_mark_urgent(worker->log);
    else if (rows >= WRITE_BUDGET_BULK_ROWS)
        log_pace_mark_bulk(worker->log);
    return stream;
}

void pacing_update(struct worker *worker)
{
    struct pacing *pacing = &worker->pacing;

    if (!has_budget(worker))
        return;
    pacing->schedule = worker->phase == WORKER_RUNNING
                           ? log_pace_state(worker->node->writer).schedule
                           : (struct write_schedule){0};
    pacing->released_at_ms = worker_now_ms() - pacing->schedule.released_ms;
}

static bool holds_records(struct worker *worker, uint64_t now_ms)
{
    struct pacing *pacing = &worker->pacing;
    uint64_t pending_bytes = log_port_pending(worker->log);

    if (pending_bytes >= WRITE_BUDGET_BULK_BYTES || worker->phase != WORKER_RUNNING)
        log_pace_mark_urgent(worker->log);
    if (!pacing_is_active(pacing) || pacing->schedule.open || pending_bytes == 0 ||
        log_pace_is_marked(worker->log))
        return false;
    if (pacing->records_since_ms == 0)
        pacing->records_since_ms = now_ms;
    return pacing->records_since_ms > pacing->released_at_ms;
}

void pacing_flush_log(struct worker *worker)
{
    struct pacing *pacing = &worker->pacing;
    uint64_t now_ms;

    if (!has_budget(worker)) {
        log_port_flush(worker->log);
        return;
    }
    now_ms = worker_now_ms();
    if (!holds_records(worker, now_ms)) {
        pacing->records_since_ms = 0;
        log_port_flush(worker->log);
    }
    if (!pacing_is_active(pacing) || log_port_pending(worker->log) == 0)
        return;
    worker_wake_at(worker, pacing->released_at_ms + pacing->schedule.interval_ms);
    /* A group that loses its leader needs its records before the next release. */
    worker_wake_at(worker, now_ms + worker->node->options.raft.election_ms / 4);
}
