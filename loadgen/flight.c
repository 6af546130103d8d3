#include "loadgen/flight.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum { FETCH_AHEAD = 64 }; /* Messages. Their slots have left the cache when the results come. */

bool flight_init(struct flight *flight, uint32_t most, uint64_t first)
{
    uint32_t size = 1;

    while (size < 2 * most)
        size *= 2;
    *flight = (struct flight){.oldest = first, .next = first, .mask = size - 1, .left = most};
    flight->slots = calloc(size, sizeof *flight->slots);
    return flight->slots != NULL;
}

void flight_fini(struct flight *flight)
{
    free(flight->slots);
}

uint32_t flight_available(const struct flight *flight)
{
    uint32_t slots = flight->mask + 1 - (uint32_t)(flight->next - flight->oldest);

    return slots < flight->left ? slots : flight->left;
}

void flight_add(struct flight *flight, struct flight_message first, uint32_t count)
{
    struct flight_message *slots = flight->slots;
    uint32_t next = (uint32_t)flight->next, mask = flight->mask;

    CHECK(count <= flight_available(flight));
    for (uint32_t i = 0; i < count; i++)
        slots[(next + i) & mask] = (struct flight_message){first.row + i, first.since_ns};
    flight->left -= count;
    flight->next += count;
}

const struct flight_message *flight_find(const struct flight *flight, uint64_t number)
{
    const struct flight_message *slot = &flight->slots[number & flight->mask];

    return number >= flight->oldest && number < flight->next && slot->since_ns != 0 ? slot : NULL;
}

uint32_t flight_take(struct flight *flight, uint64_t number, uint32_t count_max,
                     struct flight_message *ret_first)
{
    const struct flight_message *found = flight_find(flight, number);
    struct flight_message *slots = flight->slots, first;
    uint32_t count = 0, mask = flight->mask;

    if (found == NULL || count_max == 0)
        return 0;
    first = *found;
    __builtin_prefetch(&slots[(number + FETCH_AHEAD) & mask], 1);
    count_max = (uint32_t)min_u64(count_max, flight->next - number);
    for (; count < count_max; count++) {
        struct flight_message *slot = &slots[(number + count) & mask];

        if (slot->since_ns != first.since_ns || slot->row != first.row + count)
            break;
        slot->since_ns = 0;
    }
    flight->left += count;
    if (number == flight->oldest) {
        flight->oldest += count;
        while (!flight_is_empty(flight) && slots[flight->oldest & mask].since_ns == 0)
            flight->oldest++;
    }
    *ret_first = first;
    return count;
}

uint64_t flight_earliest_ns(const struct flight *flight)
{
    uint64_t earliest_ns = UINT64_MAX;

    for (uint64_t number = flight->oldest; number < flight->next; number++) {
        const struct flight_message *message = flight_find(flight, number);

        if (message != NULL && message->since_ns < earliest_ns)
            earliest_ns = message->since_ns;
    }
    return earliest_ns;
}
