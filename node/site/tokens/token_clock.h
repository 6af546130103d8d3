/*
 * token_clock.h - the *token time*, by which tokens are dated and expire. It does no I/O.
 *
 * An edge machine may boot in 1970, or years ahead. By the site's time (site_clock.h), the first
 * would revive expired tokens, and the second would lock out every device. So the token time starts
 * from the last one that the meta group has recorded, runs with the steady clock, and follows the
 * site's time only as far as that is credible:
 *
 *     the site's time is                      the token time
 *     ahead by up to TOKEN_CLOCK_LEAP_MS      follows it, since the site may have been off
 *     further ahead, or behind                follows it only if NTP or the operator vouches for it
 *     unknown, or before the year 2025        runs on
 *
 * A clock that was believed may still be corrected later. So only an expiry that the token time has
 * run through is final. One that it has jumped over holds until a vouched clock goes back.
 *
 * INVARIANT  The token time goes back only for a vouched clock, here or on the meta leader.
 * Thread     One at a time. Nothing here fails or allocates.
 */
#ifndef NODE_SITE_TOKENS_TOKEN_CLOCK_H
#define NODE_SITE_TOKENS_TOKEN_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#define TOKEN_CLOCK_LEAP_MS (INT64_C(366) * 86400 * 1000)
/* Smaller differences between two clocks are routine. */
#define TOKEN_CLOCK_NEAR_MS INT64_C(600000)

/** A zeroed struct is valid, and does not know the time. */
struct token_clock {
    int64_t time_ms;     /* Since 1970; 0: it is unknown. */
    int64_t doubted_ms;  /* How far a site's time that is not followed is ahead; else 0. */
    uint32_t jumped_s;   /* The token time after its last jump. It has run steadily since. */
    uint32_t recorded_s; /* As of the last update, like the next member. */
    uint64_t steady_ms;
};

struct token_clock_sample {
    uint64_t steady_ms;
    uint32_t recorded_s; /* The token time in the meta group's state; 0: there is none. */
    int64_t site_ms;     /* Not positive: the site's time is unknown. */
    bool is_vouched;
};

/** Call this several times a minute. */
void token_clock_update(struct token_clock *clock, struct token_clock_sample sample);

/** The token time in seconds; 0: it is unknown. */
uint32_t token_clock_now_s(const struct token_clock *clock);

#endif
