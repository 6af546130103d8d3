#include "node/site/invitations/join_limiter.h"

#include <string.h>

static bool is_source(const struct join_limiter_source *source, const struct in6_addr *address)
{
    return memcmp(&source->address, address, sizeof *address) == 0;
}

/* The slot of an address, or else the one that it would take. */
static uint32_t slot_of(const struct join_limiter *limiter, const struct in6_addr *address)
{
    uint32_t least = 0;

    for (uint32_t at = 0; at < JOIN_LIMITER_SOURCES; at++) {
        if (is_source(&limiter->sources[at], address))
            return at;
        if (limiter->sources[at].clear_ms < limiter->sources[least].clear_ms)
            least = at;
    }
    return least;
}

bool join_limiter_allows(const struct join_limiter *limiter, const struct in6_addr *address,
                         uint64_t now_ms)
{
    const struct join_limiter_source *source = &limiter->sources[slot_of(limiter, address)];

    return !is_source(source, address) ||
           source->clear_ms <=
               now_ms + (uint64_t)(JOIN_LIMITER_BURST - 1) * JOIN_LIMITER_INTERVAL_MS;
}

void join_limiter_count_failure(struct join_limiter *limiter, const struct in6_addr *address,
                                uint64_t now_ms)
{
    struct join_limiter_source *source = &limiter->sources[slot_of(limiter, address)];

    if (!is_source(source, address) || source->clear_ms < now_ms)
        *source = (struct join_limiter_source){*address, now_ms};
    source->clear_ms += JOIN_LIMITER_INTERVAL_MS;
}
