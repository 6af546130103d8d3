#include "replication/log/log_pace.h"

#include <errno.h>
#include <inttypes.h>
#include <time.h>

#include "replication/log/log_format.h"
#include "replication/log/log_writer_internal.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { PACED_LINE_MS = 60 * 60 * 1000 }; /* The interval between log lines about pacing. */

static uint64_t now_ms(void)
{
    return clk_now_ns() / NS_PER_MS;
}

void log_pace_enable(struct log_writer *writer, uint64_t bytes_per_day, uint64_t burst_bytes,
                     bool full)
{
    write_budget_init(&writer->pace.budget, bytes_per_day, burst_bytes, full, now_ms());
    /* Pairs with the acquire load in is_enabled(). */
    atomic_store_explicit(&writer->pace.enabled, true, memory_order_release);
}

static bool is_enabled(const struct log_writer *writer)
{
    /* Pairs with the release store in log_pace_enable(). */
    return atomic_load_explicit(&writer->pace.enabled, memory_order_acquire);
}

struct log_pace_state log_pace_state(struct log_writer *writer)
{
    struct log_pace *pace = &writer->pace;
    struct write_budget budget;
    uint64_t paced_writes;

    if (!is_enabled(writer))
        return (struct log_pace_state){0};
    (void)pthread_mutex_lock(&pace->lock);
    budget = pace->budget;
    paced_writes = pace->paced_writes;
    (void)pthread_mutex_unlock(&pace->lock);
    write_budget_advance(&budget, now_ms());
    return (struct log_pace_state){write_budget_schedule(&budget, clk_wall_ns() / NS_PER_MS),
                                   write_budget_left_bytes(&budget),
                                   write_budget_is_exceeded(&budget), paced_writes};
}

void log_pace_charge_file(struct log_writer *writer, uint64_t bytes)
{
    struct log_pace *pace = &writer->pace;

    if (!is_enabled(writer))
        return;
    (void)pthread_mutex_lock(&pace->lock);
    write_budget_advance(&pace->budget, now_ms());
    write_budget_charge_file(&pace->budget, bytes);
    (void)pthread_mutex_unlock(&pace->lock);
}

/* ---- The port's thread --------------------------------------------------------------------- */

/* The writing thread may already be waiting with the marked records, so it is woken. */
static void mark(struct log_port *port, _Atomic uint64_t *stream)
{
    THREAD_OWNED(&port->owner);
    if (atomic_exchange(stream, port->last_stream) != port->last_stream && port->in_flight > 0)
        (void)sem_post(&port->writer->bell);
}

void log_pace_mark_urgent(struct log_port *port)
{
    mark(port, &port->urgent_stream);
}

void log_pace_mark_bulk(struct log_port *port)
{
    port->filling->bulk = true;
    mark(port, &port->bulk_stream);
}

bool log_pace_is_marked(const struct log_port *port)
{
    THREAD_OWNED(&port->owner);
    return atomic_load(&port->urgent_stream) > port->durable_stream ||
           atomic_load(&port->bulk_stream) > port->durable_stream;
}

/* ---- The writing thread -------------------------------------------------------------------- */

struct queued {
    bool any, urgent, bulk;
};

static struct queued find_queued(struct log_writer *writer)
{
    struct queued queued = {0};

    for (uint32_t p = 0; p < writer->port_count; p++) {
        struct log_port *port = &writer->ports[p];
        const void *slot;
        uint64_t first;

        mailbox_answer(&port->queued);
        if (ring_peek(&port->queued.ring, 1, &slot) == 0)
            continue;
        first = (*(struct batch *const *)slot)->first_stream;
        queued.any = true;
        queued.urgent |= atomic_load(&port->urgent_stream) >= first;
        queued.bulk |= atomic_load(&port->bulk_stream) >= first;
    }
    return queued;
}

/* A bulk block normally ends the wait. If the scheduled write is imminent, it waits for that
 * instead, which saves a write. */
static bool can_wait(const struct log_writer *writer, struct queued queued, bool imminent)
{
    return !queued.urgent && (!queued.bulk || imminent) && !atomic_load(&writer->probe) &&
           !atomic_load(&writer->stopping);
}

bool log_pace_wait(struct log_writer *writer)
{
    struct write_schedule schedule;
    struct timespec until;
    struct queued queued;
    uint64_t until_ns;

    if (!is_enabled(writer))
        return true;
    writer->pace.waited = false;
    queued = find_queued(writer);
    if (!queued.any)
        return false;
    schedule = log_pace_state(writer).schedule;
    if (schedule.wait_ms == 0)
        return true;
    until_ns = clk_now_ns() + schedule.wait_ms * (uint64_t)NS_PER_MS;
    until = (struct timespec){(time_t)(until_ns / NS_PER_S), (long)(until_ns % NS_PER_S)};
    while (!writer->pace.waited && can_wait(writer, queued, schedule.imminent)) {
        if (sem_clockwait(&writer->bell, CLOCK_MONOTONIC, &until) != 0)
            CHECK(errno == ETIMEDOUT || errno == EINTR);
        writer->pace.waited = clk_now_ns() >= until_ns;
        queued = find_queued(writer);
    }
    return true;
}

/* Bulk writes are free: the budget is meant to limit padding, not the amount of data. */
void log_pace_charge(struct log_writer *writer)
{
    struct log_pace *pace = &writer->pace;
    uint64_t bytes = 0;
    uint32_t interval_ms;
    bool bulk = false;

    if (!is_enabled(writer))
        return;
    for (size_t t = 0; t < writer->taken_count; t++) {
        const struct batch *batch = writer->taken[t].batch;

        bulk |= batch->bulk;
        for (uint32_t i = 0; i < batch->count; i++) {
            const struct buf *payload = batch->records[i].payload;

            bytes += log_record_bytes(payload == NULL ? 0 : payload->size);
        }
    }
    (void)pthread_mutex_lock(&pace->lock);
    write_budget_advance(&pace->budget, now_ms());
    /* A large block in a scheduled write may consist of gathered rows, so it is not exempt. */
    if (bytes < WRITE_BUDGET_BULK_BYTES && (!bulk || pace->waited))
        write_budget_charge(&pace->budget, log_align(bytes));
    if (bulk)
        write_budget_note_bulk(&pace->budget);
    pace->paced_writes += pace->waited;
    interval_ms = write_budget_interval_ms(&pace->budget);
    (void)pthread_mutex_unlock(&pace->lock);
    if (pace->waited && interval_ms > 0)
        log_every(PACED_LINE_MS, LOG_WARN,
                  "the write budget is used up, so small commits share one write every %" PRIu32
                  " ms; if that is too slow, write larger batches or raise log.writes_per_day",
                  interval_ms);
}
