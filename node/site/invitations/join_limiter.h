/*
 * join_limiter.h - limits the failed JOIN requests of each source address.
 *
 * An address may fail JOIN_LIMITER_BURST times at once, and then once a second. There is no limit
 * on all addresses together, and a full table forgets the address that has failed least. So a flood
 * delays only its own source.
 *
 * Thread   One. Nothing here allocates or reads a clock.
 */
#ifndef NODE_SITE_INVITATIONS_JOIN_LIMITER_H
#define NODE_SITE_INVITATIONS_JOIN_LIMITER_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

enum { JOIN_LIMITER_SOURCES = 256, JOIN_LIMITER_BURST = 10, JOIN_LIMITER_INTERVAL_MS = 1000 };

/** A zeroed struct is empty and valid. */
struct join_limiter {
    struct join_limiter_source {
        struct in6_addr address;
        uint64_t clear_ms; /* When all of its failures are forgotten. */
    } sources[JOIN_LIMITER_SOURCES];
};

bool join_limiter_allows(const struct join_limiter *limiter, const struct in6_addr *address,
                         uint64_t now_ms);
void join_limiter_count_failure(struct join_limiter *limiter, const struct in6_addr *address,
                                uint64_t now_ms);

#endif
