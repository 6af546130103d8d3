/*
 * What a worker holds back. The test supplies the clock, the schedule and the log port.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "node/worker/worker.h"
#include "replication/log/log_pace.h"
#include "storage/block/block.h"
#include "storage/block/entry.h"

static uint64_t now_ms = 1000;
static int64_t wall_offset_ms;
static struct write_budget budget;
static struct {
    uint64_t pending_bytes;
    bool urgent, bulk, flushed;
} port;
static struct node node;
static struct worker worker = {.node = &node};

uint64_t worker_now_ms(void)
{
    return now_ms;
}

struct log_pace_state log_pace_state(struct log_writer *writer)
{
    (void)writer;
    return (struct log_pace_state){
        .schedule = write_budget_schedule(&budget, (int64_t)now_ms + wall_offset_ms)};
}

uint64_t log_port_append(struct log_port *log, const struct log_record *record)
{
    (void)log;
    port.pending_bytes += sizeof *record;
    buf_unref(record->payload);
    return 1;
}

void log_port_flush(struct log_port *log)
{
    (void)log;
    port.flushed = true;
}

uint64_t log_port_pending(const struct log_port *log)
{
    (void)log;
    return port.pending_bytes;
}

void log_pace_mark_urgent(struct log_port *log)
{
    (void)log;
    port.urgent = true;
}

void log_pace_mark_bulk(struct log_port *log)
{
    (void)log;
    port.bulk = true;
}

bool log_pace_is_marked(const struct log_port *log)
{
    (void)log;
    return port.urgent || port.bulk;
}

/* Writes are due every 100 ms, and the worker is halfway between two. */
static void setup(void)
{
    node.options.log.writes_per_day = UINT64_C(4800000000);
    node.options.raft.election_ms = 300;
    write_budget_init(&budget, node.options.log.writes_per_day, 0, true, 0);
    now_ms = 1050;
    worker.wake_ms = UINT64_MAX;
}

TestSuite(pacing, .init = setup);

static void append(uint32_t group, enum entry_kind kind, uint32_t rows)
{
    struct entry_header entry = {.kind = (uint8_t)kind};
    struct block_header block = {.rows = rows};
    struct buf *payload = buf_new(sizeof entry + sizeof block);

    cr_assert_not_null(payload);
    memcpy(payload->bytes, &entry, sizeof entry);
    memcpy(payload->bytes + sizeof entry, &block, sizeof block);
    payload->size = payload->capacity;
    (void)pacing_append(
        &worker, &(struct log_record){.group = group, .kind = LOG_ENTRY, .payload = payload});
}

static bool flushes_at(uint64_t time_ms)
{
    now_ms = time_ms;
    port.flushed = false;
    worker.wake_ms = UINT64_MAX;
    pacing_update(&worker);
    pacing_flush_log(&worker);
    return port.flushed;
}

Test(pacing, small_blocks_are_held_until_the_release_even_if_the_turn_is_late)
{
    append(1, ENTRY_BLOCK, 1);
    cr_assert_not(flushes_at(1050));
    cr_assert_eq(worker.wake_ms, 1095);
    cr_assert_not(flushes_at(1094));
    cr_assert(flushes_at(1150));
}

Test(pacing, no_jump_of_the_clock_holds_records_for_more_than_an_interval)
{
    append(1, ENTRY_BLOCK, 1);
    cr_assert_not(flushes_at(1050));
    for (uint64_t time_ms = 1051; !flushes_at(time_ms); time_ms++) {
        cr_assert_lt(time_ms, 1150);
        wall_offset_ms--;
    }
    cr_assert(port.flushed);
}

Test(pacing, only_small_blocks_are_held)
{
    append(1, ENTRY_SEAL, 1);
    cr_assert(port.urgent && flushes_at(1050));
    port.urgent = false;
    append(1, ENTRY_BLOCK, 0);
    cr_assert(port.urgent && flushes_at(1050));
    port.urgent = false;
    append(META_GROUP, ENTRY_BLOCK, 1);
    cr_assert(port.urgent && flushes_at(1050));
    port.urgent = false;
    (void)pacing_append(&worker, &(struct log_record){.group = 1, .kind = LOG_TERM});
    cr_assert(port.urgent && flushes_at(1050));
    port.urgent = false;
    append(1, ENTRY_BLOCK, WRITE_BUDGET_BULK_ROWS);
    cr_assert(port.bulk && !port.urgent && flushes_at(1050));
    port.bulk = false;
    cr_assert_not(flushes_at(1050));
    port.pending_bytes = WRITE_BUDGET_BULK_BYTES;
    cr_assert(flushes_at(1050) && port.urgent);
}

Test(pacing, nothing_is_held_while_the_worker_stops)
{
    append(1, ENTRY_BLOCK, 1);
    worker.phase = WORKER_HANDING_OVER;
    cr_assert(flushes_at(1050) && port.urgent);
    cr_assert_not(pacing_is_active(&worker.pacing));
}

Test(pacing, a_long_interval_is_interrupted_to_look_for_a_lost_leader)
{
    write_budget_init(&budget, UINT64_C(1000000000), 0, true, 0);
    append(1, ENTRY_BLOCK, 1);
    cr_assert_not(flushes_at(1050));
    cr_assert_eq(worker.wake_ms, 1050 + 300 / 4);
}
