/*
 * wave.h - decides when the rows of messages leave their client.
 *
 * A lone row must leave at once, so a shard's rows normally wait only while others of that shard
 * are in flight, as in Nagle's algorithm. Under a heavy load, that makes a commit for each shard
 * and round trip, and the site spends its time on syncs and small blocks. So while WAVE_BUSY_ROWS
 * rows lack their results, the rows of all shards wait, and leave together as a *wave*.
 *
 * Larger waves are cheaper, but a caller sends only so many rows before it waits for their results,
 * and does not say how many. The most that have lacked their results at once is an estimate of that
 * *window*. A wave is full with half of it, so that the caller can fill the next one meanwhile. It
 * also leaves when one of its batches is full. A wave that stops filling, or takes
 * WAVE_WAIT_NS_MAX, is *late*, and leaves as it is.
 *
 * Thread   One at a time. It reads no clock, and allocates no memory.
 */
#ifndef CLIENT_LIB_WAVE_H
#define CLIENT_LIB_WAVE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    WAVE_BUSY_ROWS = 2048,
    WAVE_PAUSE_NS = 900 * 1000, /* A wave without a new row for this long has stopped filling. */
    WAVE_WAIT_NS_MAX = 5 * 1000 * 1000,
};

/** A zeroed struct has no rows. */
struct wave {
    uint64_t waiting;   /* Rows that were added, and not yet sent. */
    uint64_t in_flight; /* Rows that were sent, and have no result. */
    uint64_t window;    /* At least `waiting` + `in_flight`. */
    uint64_t added;     /* All rows so far. */
    uint64_t seen;      /* The value of `added` at the last wave_check_late(). */
    uint64_t seen_ns;   /* When wave_check_late() first saw that value. */
};

/** Whether rows wait for a wave, even if their shard has none in flight. */
static inline bool wave_is_gathering(const struct wave *wave)
{
    return wave->waiting + wave->in_flight >= WAVE_BUSY_ROWS;
}

/** Whether all waiting rows must leave now. */
static inline bool wave_is_full(const struct wave *wave)
{
    return wave->waiting >= wave->window / 2 && wave_is_gathering(wave);
}

/** Count a new row. */
static inline void wave_add(struct wave *wave)
{
    wave->added++;
    wave->waiting++;
    if (wave->window < wave->waiting + wave->in_flight)
        wave->window = wave->waiting + wave->in_flight;
}

/** Take back the last row, which could not be added after all. */
static inline void wave_withdraw(struct wave *wave)
{
    wave->waiting--;
}

/** Count rows that were sent, for whatever reason. */
void wave_sent(struct wave *wave, uint32_t rows);
/** Count rows that have their results. */
void wave_completed(struct wave *wave, uint32_t rows);

/** Whether a wave that began at `since_ns` is late. Call it about once a millisecond while rows
 * wait for a wave, and send them if it returns true. */
bool wave_check_late(struct wave *wave, uint64_t since_ns, uint64_t now_ns);

#endif
