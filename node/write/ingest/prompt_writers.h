/*
 * prompt_writers.h - the connections whose next write is about to arrive.
 *
 * Writers that wait for each response tend to split into two groups that take turns: a wave of
 * blocks (block_sender.h) leaves just before the writers of the previous wave send again. Each row
 * then waits for two commits. If the wave waits briefly for those writers, one commit serves them
 * all.
 *
 * A connection is *prompt* if each of its last PROMPT_WRITERS_STREAK writes followed the previous
 * response within the time that the previous write had taken, and within
 * PROMPT_WRITERS_WAIT_MS_MAX. Nobody waits for any other connection, such as a device that writes
 * on a schedule.
 *
 * Owner    The connection embeds its prompt_writer, and may free it at any time.
 * Thread   The worker's. Zeroed structs are valid.
 */
#ifndef NODE_WRITE_INGEST_PROMPT_WRITERS_H
#define NODE_WRITE_INGEST_PROMPT_WRITERS_H

#include <stdint.h>

#include "node/write/ingest/quiet_writers.h"

enum {
    PROMPT_WRITERS_STREAK = 4,
    /* A wave waits for a prompt writer as long as its last write took, within these limits. */
    PROMPT_WRITERS_WAIT_MS = 2,
    PROMPT_WRITERS_WAIT_MS_MAX = 10,
};

/** One connection. */
struct prompt_writer {
    uint64_t due_ns; /* A write is prompt until this time; 0: the last write has no response yet. */
    uint32_t streak; /* Prompt writes in a row, up to PROMPT_WRITERS_STREAK. */
    uint32_t period; /* The period in which it was counted as expected; 0: it is not. */
    struct quiet_writer quiet;
};

/** The connections of one worker. */
struct prompt_writers {
    uint32_t expected; /* Prompt writers that have a response, and have not written since. */
    uint32_t period;   /* Changes whenever `expected` restarts from zero. */
    uint64_t until_ms; /* When to stop waiting for them. */
};

/** Record that a connection has begun a write. Times in ns are those of clk_now_ns(). */
void prompt_writers_begin(struct prompt_writers *writers, struct prompt_writer *writer,
                          uint64_t now_ns);
/** Record the response to the write that began at `began_ns`. `now_ms` is on the clock of
 * `until_ms`. */
void prompt_writers_respond(struct prompt_writers *writers, struct prompt_writer *writer,
                            uint64_t began_ns, uint64_t now_ns, uint64_t now_ms);

/** The same pair for a writer that is known to be prompt, such as another worker. */
void prompt_writers_arrive(struct prompt_writers *writers, struct prompt_writer *writer);
void prompt_writers_expect(struct prompt_writers *writers, struct prompt_writer *writer,
                           uint64_t took_ms, uint64_t now_ms);

/** Until when to wait for more writes; 0 or a past time: none is expected. */
static inline uint64_t prompt_writers_until(const struct prompt_writers *writers)
{
    return writers->expected > 0 ? writers->until_ms : 0;
}

#endif
