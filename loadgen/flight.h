/*
 * flight.h - the messages that are under way on one connection, by their numbers.
 *
 * Numbers are consecutive, and each is answered once, in any order. There are twice as many places
 * as messages may be under way, so that one slow answer does not stop the others at once.
 *
 * Thread   One.
 */
#ifndef LOADGEN_FLIGHT_H
#define LOADGEN_FLIGHT_H

#include <stdbool.h>
#include <stdint.h>

struct flight_message {
    uint64_t row;
    uint64_t since_ns; /* Its latency counts from here; never 0, which marks a free place. */
};

struct flight {
    struct flight_message *places; /* Owned; mask + 1 of them. */
    uint64_t oldest,
        next; /* The lowest number that is under way, or `next`; the next to be given. */
    uint32_t mask;
    uint32_t left; /* So many more may be under way. */
};

/** For `most` messages, numbered from `first` on. False: no memory. */
bool flight_init(struct flight *flight, uint32_t most, uint64_t first);
void flight_fini(struct flight *flight);
/** How many may be added now. */
uint32_t flight_room(const struct flight *flight);
/** Returns its number. There has to be room. */
uint64_t flight_add(struct flight *flight, struct flight_message message);
/** Take a message out. False: that number was never given, or was answered before. */
bool flight_take(struct flight *flight, uint64_t number, struct flight_message *ret_message);

static inline bool flight_is_empty(const struct flight *flight)
{
    return flight->oldest == flight->next;
}

#endif
