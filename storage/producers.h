/*
 * producers.h - the last applied epoch and sequence of each producer, so that a retry is not
 * applied twice.
 *
 * RULES     Those of entry.h: an epoch begins with sequence 1, and each entry adds 1.
 * BOUNDED   At most `max` producers are remembered. One more pushes out the producer whose last
 *           entry is the oldest in the log: the same one on every replica. A producer that was
 *           pushed out has to begin a new epoch.
 * STORED    u32 count, then for each, oldest entry first: u64 producer, u32 epoch, u64 sequence,
 *           u64 log index.
 *
 * Thread    The worker's.
 */
#ifndef STORAGE_PRODUCERS_H
#define STORAGE_PRODUCERS_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { PRODUCERS_MAX = 1 << 20 };

struct producers;

/** The last entry of a producer. */
struct producer_state {
    uint64_t sequence;
    uint32_t epoch;
};

enum producers_verdict {
    PRODUCERS_NEXT,      /* The entry follows the last one: apply it. */
    PRODUCERS_DUPLICATE, /* The entry was applied before. */
    PRODUCERS_GAP,       /* An entry before it is missing, or its epoch is over or forgotten. */
};

/** Judge an entry by the last one of its producer; `last` NULL: the producer is not known. */
enum producers_verdict producers_judge(const struct producer_state *last, uint32_t epoch,
                                       uint64_t sequence);

/** `max` is 1 to PRODUCERS_MAX. Takes the memory for all of them now. */
MUST_CHECK enum err producers_new(uint32_t max, struct producers **ret_producers);
void producers_free(struct producers *producers); /* NULL is allowed. */

/** The last entry of a producer, or NULL. Borrowed until producers_note(). */
const struct producer_state *producers_find(const struct producers *producers, uint64_t producer);

/** Whether the list is full. Until then, no producer has been pushed out. */
bool producers_is_full(const struct producers *producers);

/** An entry of the producer (not 0) was applied. Its log index is higher than all before. */
void producers_note(struct producers *producers, uint64_t producer,
                    const struct producer_state *state, uint64_t index);

void producers_encode(const struct producers *producers, struct bytes *out);
/** Read what producers_encode() wrote, into an empty list. If there are more than `max`, the oldest
 * are left out. ERR_CORRUPT. */
MUST_CHECK enum err producers_decode(struct producers *producers, struct reader *reader);

#endif
