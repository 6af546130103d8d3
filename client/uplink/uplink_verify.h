/*
 * uplink_verify.h - finds the hours in which an uplink's center differs from its site.
 *
 *     for each table of either end
 *         split its time into steps that one query can hash
 *         compare the digests of days
 *         where days differ: the site's hours, its marks, the center's hours, the site's again
 *
 * Only digests cross the network, and only rows above the retention cutoffs of both ends count.
 * Nothing is changed at either end.
 *
 * Writes and the uplink continue meanwhile, so unequal digests alone prove nothing. An hour is
 * *different* only if the site's rows stayed the same while the center was read, and the marks
 * showed that the center had acknowledged all of them. Any other hour with unequal digests is
 * *pending*.
 *
 * Thread   Any one, which must have the client and the target to itself. The call blocks.
 */
#ifndef CLIENT_UPLINK_UPLINK_VERIFY_H
#define CLIENT_UPLINK_UPLINK_VERIFY_H

#include <stdatomic.h>

#include "client/uplink/uplink_config.h"

struct millrace;

enum uplink_verdict {
    UPLINK_DIFFERENT,
    UPLINK_PENDING,  /* The site has changes that the center has not acknowledged yet. */
    UPLINK_ARCHIVED, /* The center has more values, because deletes or pruning are not forwarded. */
    UPLINK_VERDICTS
};

/** Adjacent hours of one table whose digests differ, and that have the same verdict. */
struct uplink_difference {
    const char *table; /* Borrowed during the callback. */
    /* The end is exclusive. Both lie within the requested range and above the cutoffs. */
    int64_t from_ns, to_ns;
    enum uplink_verdict verdict;
    uint64_t site_values, center_values;
};

/** What to verify. All pointers are borrowed during the call. */
struct uplink_verify {
    struct millrace *m;    /* The site. */
    struct target *target; /* The center, which must be a Millrace site. It is not claimed. */
    const struct uplink_config *config;
    const char *storage;    /* The storage name of config->target.database. */
    int64_t from_ns, to_ns; /* As in a query: INT64_MIN and INT64_MAX mean no bound. */
    /* The approximate number of values that one query hashes; 0 for 20 million. */
    uint64_t step_values;
    bool splits_missing; /* Hours without any value at the center are not joined with others. */
    const atomic_bool *cancel; /* Checked between requests. It may be NULL. */
    /* Called for each difference, ordered by table and then by time. An error ends the
     * verification. */
    enum err (*on_difference)(void *ctx, const struct uplink_difference *difference);
    void *ctx;
};

struct uplink_verify_totals {
    uint32_t tables;
    uint64_t values;                 /* The values that the site has hashed, each counted once. */
    uint64_t hours[UPLINK_VERDICTS]; /* An hour counts once for each table. */
    int64_t cutoff_ns;               /* The later cutoff of the two ends, or INT64_MIN. */
};

/** Run a verification. Errors: ERR_CANCELED; those of on_difference; and those of either end, which
 * the error's detail names. After an error, *ret_totals and the differences reported so far are
 * still valid. */
MUST_CHECK enum err uplink_verify_run(const struct uplink_verify *verify,
                                      struct uplink_verify_totals *ret_totals);

#endif
