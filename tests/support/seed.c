#include "tests/support/seed.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

uint64_t seed_of_run(const char *name)
{
    const char *text = getenv("SEED");
    uint64_t seed = text != NULL ? strtoull(text, NULL, 0) : 1;

    (void)fprintf(stderr, "%s: SEED=%" PRIu64 "\n", name, seed);
    return seed;
}

int seed_rounds(int all)
{
    const char *text = getenv("UNIT_PERCENT");
    int64_t percent = text != NULL ? strtoll(text, NULL, 10) : 25;

    return percent <= 0 ? 1 : (int)((all * percent + 99) / 100);
}

uint64_t seed_next(uint64_t *state)
{
    uint64_t z = *state += 0x9e3779b97f4a7c15u;

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t seed_below(uint64_t *state, uint64_t below)
{
    uint64_t number = seed_next(state);

    return below == 0 ? 0 : number % below;
}
