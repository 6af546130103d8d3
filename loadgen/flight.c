#include "loadgen/flight.h"

#include <stdlib.h>

#include "storage/base/check.h"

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

uint64_t flight_add(struct flight *flight, struct flight_message message)
{
    DCHECK(flight_available(flight) > 0);
    flight->left--;
    flight->slots[flight->next & flight->mask] = message;
    return flight->next++;
}

const struct flight_message *flight_find(const struct flight *flight, uint64_t number)
{
    const struct flight_message *slot = &flight->slots[number & flight->mask];

    return number >= flight->oldest && number < flight->next && slot->since_ns != 0 ? slot : NULL;
}

bool flight_take(struct flight *flight, uint64_t number, struct flight_message *ret_message)
{
    const struct flight_message *message = flight_find(flight, number);

    if (message == NULL)
        return false;
    *ret_message = *message;
    flight->slots[number & flight->mask].since_ns = 0;
    flight->left++;
    while (!flight_is_empty(flight) && flight->slots[flight->oldest & flight->mask].since_ns == 0)
        flight->oldest++;
    return true;
}
