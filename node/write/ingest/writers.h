/*
 * writers.h - what the past writes of connections say about their next ones, for block_due.h.
 *
 * A connection's *pause* lasts from a response to its next write.
 *
 * PROMPT    Its last WRITERS_STREAK pauses were no longer than the writes before them had taken, or
 *           than WRITERS_EXPECT_MS_MAX. After a response, its next write is expected.
 * PATIENCE  A device that is silent for a second does not miss a tenth of it. A write may wait for
 *           an eighth of the shorter of its connection's last two pauses. One that keeps to a fixed
 *           period loses nothing by waiting, so its write may also wait for half of that period, up
 *           to WRITERS_SCHEDULED_MS_MAX. log.commit_delay limits both. No write has patience for a
 *           while if waits keep ending without a second write.
 * Owner     The connection embeds its writer_timing, and may free it at any time.
 * Thread    The worker's. All workers count patient writes together. Zeroed structs are valid.
 */
#ifndef NODE_WRITE_INGEST_WRITERS_H
#define NODE_WRITE_INGEST_WRITERS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    WRITERS_STREAK = 4,
    /* A prompt writer is expected for as long as its last write took, within these limits. */
    WRITERS_EXPECT_MS = 2,
    WRITERS_EXPECT_MS_MAX = 10,
    WRITERS_SCHEDULED_MS_MAX = 10,
    /* After this many waits in a row without a second write, patience is suspended. */
    WRITERS_ALONE_MAX = 16,
    WRITERS_SUSPEND_MS = 30000,
    WRITERS_RATE_MS = 1000, /* The rate of patient writes is measured over this time. */
};

/** One connection. */
struct writer_timing {
    uint64_t responded_ns; /* When its pause began; 0: it has written since, or is new. */
    uint32_t took_us;      /* How long its last write took. */
    uint32_t pause_us;     /* Its last pause, plus 1; 0: it has had none. */
    uint32_t round;        /* The round in which it was counted as expected; 0: it is not. */
    uint32_t number;       /* The node's count of writes after its last one. */
    uint16_t patience_ms;  /* How long its writes may wait. */
    uint8_t streak;        /* Prompt writes in a row, up to WRITERS_STREAK. */

    bool keeps_period;  /* Otherwise the period is being measured. */
    uint32_t period_us; /* The mean time between writes, as last measured; 0: it never was. */
    int64_t sum_us;     /* How late it is for that period, or the time of the measurement so far. */
    uint16_t count;     /* Its writes since `keeps_period` changed. */
    uint8_t failures;   /* Measurements in a row that it soon departed from. */
};

/** The connections of one worker. */
struct writers {
    uint32_t expected;      /* Prompt writers that have a response, and have not written since. */
    uint32_t round;         /* Changes whenever `expected` restarts from zero. */
    uint64_t until_ms;      /* When to stop waiting for them (worker_now_ms()). */
    uint32_t patient_per_s; /* The rate of writes with patience, on all workers. */
    uint32_t start_count;   /* The count of all workers when the measurement began. It wraps. */
    uint64_t start_ms;      /* When that was. */
};

/** Record that a connection has begun a write, and set its patience to `delay_ms` or less. Times in
 * ns are those of clk_now_ns(). */
void writers_begin(struct writers *writers, struct writer_timing *writer, uint32_t delay_ms,
                   uint64_t now_ns);
/** Record the response to the write that began at `began_ns`. */
void writers_respond(struct writers *writers, struct writer_timing *writer, uint64_t began_ns,
                     uint64_t now_ns, uint64_t now_ms);

/** The same pair for a writer that is known to be prompt, such as another worker. */
void writers_arrive(struct writers *writers, struct writer_timing *writer);
void writers_expect(struct writers *writers, struct writer_timing *writer, uint64_t took_ms,
                    uint64_t now_ms);

void writers_tick(struct writers *writers, uint64_t now_ms);

#endif
