/*
 * log_pace.h - a write budget (write_budget.h) applied to the log writer.
 *
 * While commits are paced, the writing thread waits for the next scheduled write before it takes
 * what the ports have queued. The wait is not part of log_writer_delay(), so it does not make the
 * disk look slow. It ends early for a marked record, a probe of the disk, and log_writer_stop().
 * Records still become durable in the order of their stream, and only after a sync.
 *
 * Thread   The budget is shared under a lock that is held for a few arithmetic operations.
 */
#ifndef REPLICATION_LOG_LOG_PACE_H
#define REPLICATION_LOG_LOG_PACE_H

#include "replication/log/log_writer.h"
#include "replication/log/write_budget.h"

/** Give the writer a budget, as write_budget_init() describes. Call it at most once, before any
 * port is used. */
void log_pace_enable(struct log_writer *writer, uint64_t bytes_per_day, uint64_t burst_bytes,
                     bool full);

struct log_pace_state {
    struct write_schedule schedule;
    uint64_t left_bytes;   /* What is left in the token bucket. */
    bool exceeded;         /* write_budget_is_exceeded(). */
    uint64_t paced_writes; /* Writes that have waited for the schedule since the start. */
};
/** The state at this moment; all zero without a budget. Any thread. */
struct log_pace_state log_pace_state(struct log_writer *writer);

/** Take bytes that were written to another file out of the bucket. What it does not have falls to
 * the share of the other files, so this causes no debt. Any thread. */
void log_pace_charge_file(struct log_writer *writer, uint64_t bytes);

/* ---- The port's thread --------------------------------------------------------------------- */

/** Write everything that was appended so far without delay, once it is flushed. */
void log_pace_mark_urgent(struct log_port *port);
/** Mark the record that was just appended as a bulk block. Call it before the next flush. */
void log_pace_mark_bulk(struct log_port *port);
/** Whether a marked record is not durable yet, so that log_port_flush() must not be put off. */
bool log_pace_is_marked(const struct log_port *port);

#endif
