/*
 * writers.h - what the past writes of connections say about their next ones, for block_due.h.
 *
 * A connection's *pause* lasts from a response to its next write.
 *
 * PROMPT    Its last WRITERS_STREAK pauses were no longer than the writes before them had taken, or
 *           than WRITERS_EXPECT_MS_MAX. After a response, its next write is expected.
 * PATIENCE  A device that is silent for a second does not miss a tenth of it. Its write may wait
 *           for an eighth of the shorter of its last two pauses, and for log.commit_delay at most.
 * Owner     The connection embeds its writer_timing, and may free it at any time.
 * Thread    The worker's. Workers add up their counts once a tick, in one atomic counter. Zeroed
 *           structs are valid.
 */
#ifndef NODE_WRITE_INGEST_WRITERS_H
#define NODE_WRITE_INGEST_WRITERS_H

#include <stdint.h>

enum {
    WRITERS_STREAK = 4,
    /* A prompt writer is expected for as long as its last write took, within these limits. */
    WRITERS_EXPECT_MS = 2,
    WRITERS_EXPECT_MS_MAX = 10,
    WRITERS_RATE_MS = 1000, /* The rate of patient writes is measured over this time. */
};

/** One connection. */
struct writer_timing {
    uint64_t responded_ns; /* When its pause began; 0: it has written since, or is new. */
    uint32_t took_us;      /* How long its last write took. */
    uint32_t pause_us;     /* Its last pause, plus 1; 0: it has had none. */
    uint32_t round;        /* The round in which it was counted as expected; 0: it is not. */
    uint16_t patience_ms;  /* How long its writes may wait. */
    uint16_t streak;       /* Prompt writes in a row, up to WRITERS_STREAK. */
};

/** The connections of one worker. */
struct writers {
    uint32_t expected;      /* Prompt writers that have a response, and have not written since. */
    uint32_t round;         /* Changes whenever `expected` restarts from zero. */
    uint64_t until_ms;      /* When to stop waiting for them (worker_now_ms()). */
    uint32_t patient;       /* Writes with patience since the last tick. */
    uint32_t patient_per_s; /* Their rate on all workers. */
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
