/*
 * flight.h - the messages that are in flight on one connection, by their numbers.
 *
 * Numbers are consecutive, and each gets one response, in any order. The ring has at least twice as
 * many slots as messages may be in flight, so that one slow response does not stop the others at
 * once.
 *
 * Thread   One at a time.
 */
#ifndef LOADGEN_FLIGHT_H
#define LOADGEN_FLIGHT_H

#include <stdbool.h>
#include <stdint.h>

struct flight_message {
    uint64_t row;
    uint64_t since_ns; /* When its latency began. It is never 0, which marks a free slot. */
};

struct flight {
    struct flight_message *slots; /* Owned: a ring of mask + 1 slots. */
    uint64_t oldest,
        /* The lowest number in flight, which equals `next` if there is none, and the next number to
         * assign. */
        next;
    uint32_t mask;
    uint32_t left; /* How many more messages the window allows. */
};

/** Prepare a window of `most` messages, numbered from `first` on. Returns false if memory is
 * short. */
bool flight_init(struct flight *flight, uint32_t most, uint64_t first);
void flight_fini(struct flight *flight);
/** Return how many messages may be added now. */
uint32_t flight_available(const struct flight *flight);
/** Add `count` messages with consecutive rows, which get the numbers from flight->next on. `count`
 * is at most flight_available(). */
void flight_add(struct flight *flight, struct flight_message first, uint32_t count);
/** Remove the message with this number, and those after it that have consecutive rows and the same
 * start, up to `count_max` in all. Returns how many. That is 0 if the number was never assigned, or
 * was removed before. */
uint32_t flight_take(struct flight *flight, uint64_t number, uint32_t count_max,
                     struct flight_message *ret_first);
/** Return a message that is in flight, or NULL. It is borrowed until the next change. */
const struct flight_message *flight_find(const struct flight *flight, uint64_t number);

/** Return the earliest start of a message in flight, or UINT64_MAX if there is none. */
uint64_t flight_earliest_ns(const struct flight *flight);

static inline bool flight_is_empty(const struct flight *flight)
{
    return flight->oldest == flight->next;
}

#endif
