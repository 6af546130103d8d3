/*
 * write_budget.h - the policy that limits how much small commits write to flash.
 *
 * A commit writes at least one page of the log, however small it is. The budget is a token bucket
 * of bytes. While it has tokens, nothing is delayed. Once it is empty, commits are *paced*: they
 * share one write per interval. docs/adr/small-commits.md has the reasons.
 *
 *         release   write    late write                          release   write
 *     -------|--------|----------|----------------------------------|--------|------> time of day
 *            '------ open -------'    workers hold rows and records
 *
 * SCHEDULE   Writes happen at multiples of the interval on the wall clock, so that all nodes sync
 *            at once. Workers release what they hold slightly earlier, which lets it reach every
 *            log in time. What arrives too late gets a second write if the budget can afford one.
 * CLOCKS     The bucket follows a monotonic clock. The wall clock only sets the phase, so a jump
 *            neither adds tokens nor makes a wait longer than one interval.
 * DEBT       Writes that cannot wait or that span several pages overdraw the bucket. Debt makes the
 *            interval two or four times as long, and is limited to 45 seconds of the budget.
 * BULK       Bulk writes are neither delayed nor charged. A few small writes may follow at once,
 *            because a bulk request usually ends with small blocks.
 * SHARE      The log gets four fifths of the budget. The rest is left for the node's other files.
 *            Manifests can be large whatever the load is, so they are also taken from the bucket.
 *
 * Thread     One at a time. Nothing here fails, allocates, reads a clock or does I/O.
 */
#ifndef REPLICATION_LOG_WRITE_BUDGET_H
#define REPLICATION_LOG_WRITE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum {
    WRITE_BUDGET_INTERVAL_MS_MAX = 1000,
    /* A block with this many rows is bulk: one page for it is a fair price. */
    WRITE_BUDGET_BULK_ROWS = 64,
    /* A write of this size is bulk too, since waiting for more would save little padding. */
    WRITE_BUDGET_BULK_BYTES = 32 * 1024,
};

struct write_budget {
    /* Tokens are thousandths of a byte, so that a millisecond earns a whole number of them. */
    int64_t tokens;     /* Negative in debt. */
    int64_t tokens_max; /* The depth of the bucket. */
    int64_t tokens_per_ms;
    uint64_t now_ms;  /* The monotonic time up to which tokens have been earned. */
    uint32_t base_ms; /* The interval without debt. */
    bool paced;       /* The bucket ran empty and has not recovered yet. */

    uint32_t tail_writes;   /* Small writes that may still follow the last bulk write at once. */
    uint64_t tail_until_ms; /* When they expire. */
};

/** Where a moment lies in the schedule. All zero if commits are not paced. */
struct write_schedule {
    uint32_t interval_ms;
    uint32_t released_ms; /* Time since the last release; less than `interval_ms`. */
    bool open;            /* Workers pass records on to the log writer as they come. */
    uint32_t wait_ms;     /* How long a small write has to wait; at most `interval_ms`. */
    bool imminent;        /* A scheduled write is so close that bulk blocks wait for it, too. */
};

/**
 * Start a budget of `bytes_per_day`, which must be at least 1 MB and at most 1 TiB, with a bucket
 * of `burst_bytes`, at most 1 TiB. Unless it is `full`, the bucket starts with five minutes of the
 * budget, so that restarts do not refill it.
 */
void write_budget_init(struct write_budget *budget, uint64_t bytes_per_day, uint64_t burst_bytes,
                       bool full, uint64_t now_ms);

/** Earn the tokens for the time since the last call. An earlier `now_ms` changes nothing. */
void write_budget_advance(struct write_budget *budget, uint64_t now_ms);
/** Pay for a write of `bytes`, including its padding. */
void write_budget_charge(struct write_budget *budget, uint64_t bytes);
/** Pay for a write to another file, as far as the bucket has tokens. */
void write_budget_charge_file(struct write_budget *budget, uint64_t bytes);
/** Note that a bulk block has just been written. */
void write_budget_note_bulk(struct write_budget *budget);

/** The schedule at the time of day `wall_ms`, which may have any value. */
struct write_schedule write_budget_schedule(const struct write_budget *budget, int64_t wall_ms);
/** The time between paced writes, or 0 if commits are not paced. */
uint32_t write_budget_interval_ms(const struct write_budget *budget);
/** The bytes in the bucket; 0 in debt. */
uint64_t write_budget_left_bytes(const struct write_budget *budget);
/** Whether the debt keeps growing at the longest interval, so that the budget is not being met. */
bool write_budget_is_exceeded(const struct write_budget *budget);

/** The interval at which a node with this budget can afford to rewrite a small file, such as its
 * restart history. */
uint32_t write_budget_file_interval_ms(uint64_t bytes_per_day);

#endif
