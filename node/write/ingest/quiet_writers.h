/*
 * quiet_writers.h - the connections whose writes may wait to share a commit.
 *
 * Each commit writes a page on every node, so devices that report independently wear flash out
 * with very little data. A device that is silent for a second does not miss a tenth of it.
 *
 * A connection's *silence* lasts from a response to its next write. That write may wait for an
 * eighth of the shorter of the last two silences, and for log.commit_delay at most. A new
 * connection, and one that writes again as soon as it has a response, therefore never waits. Nor
 * does anyone while the node gets so few quiet writes that they would not share commits.
 *
 * Waits end at multiples of the delay on the wall clock, so that all nodes send at once. A wrong
 * clock costs more commits, but cannot lengthen a wait.
 *
 * Owner    The connection embeds its quiet_writer, and may free it at any time.
 * Thread   The worker's. Workers add up their counts once a tick, in one atomic counter. Zeroed
 *          structs are valid.
 */
#ifndef NODE_WRITE_INGEST_QUIET_WRITERS_H
#define NODE_WRITE_INGEST_QUIET_WRITERS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    QUIET_WRITERS_SILENCE_PARTS = 8,
    QUIET_WRITERS_DELAY_MS_MIN = 10, /* A connection that allows less is not quiet. */
    QUIET_WRITERS_PER_S = 10,        /* Writes wait only above this rate. */
    QUIET_WRITERS_PERIOD_MS = 1000,  /* The rate is measured over this time. */
};

/** One connection. */
struct quiet_writer {
    uint64_t responded_ms; /* When its silence began; 0: it has written since, or is new. */
    uint32_t silence_ms;   /* Its last silence, plus 1; 0: it has had none. */
    uint32_t patience_ms;  /* How long its writes may wait. */
};

/** The connections of one worker. */
struct quiet_writers {
    uint32_t writes;     /* Quiet writes since the last tick. */
    uint32_t node_start; /* The count of all workers when the period began. It wraps. */
    uint64_t start_ms;   /* When that was. */
    bool are_many;       /* The last period had more than QUIET_WRITERS_PER_S. */
};

/** Record that a connection has begun a write. Returns the interval at whose next multiple the
 * write has to leave, which is at most `delay_ms`; 0: it must not wait. */
uint32_t quiet_writers_begin(struct quiet_writers *writers, struct quiet_writer *writer,
                             uint32_t delay_ms, uint64_t now_ms);

static inline void quiet_writers_respond(struct quiet_writer *writer, uint64_t now_ms)
{
    writer->responded_ms = now_ms;
}

void quiet_writers_tick(struct quiet_writers *writers, uint64_t now_ms);

#endif
