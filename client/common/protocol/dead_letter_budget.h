/*
 * dead_letter_budget.h - decides whether there is space for another dead letter.
 *
 * All letters of a site may take a part of its smallest disk, the *space*. While half of that is
 * free, each letter is kept. In the other half, each process gives a client a daily *bound*.
 *
 * A broker is one client with many devices, and a device may put an ID into its topic or into its
 * identifier. So that no offender starves its neighbors, each group below gets only a share of what
 * the others have left in the group above it. "Similar" is as in storage/base/name_pattern.h.
 *
 *     the process           16 times the bound
 *     similar clients       3/4 of the rest
 *     one client            the bound
 *     its similar topics    3/4 of the rest
 *     one topic             1/2 of the rest
 *
 * The groups share fixed counters (a count-min sketch). A collision can only lower a share, so the
 * bounds always hold.
 *
 * The shares also apply if the space is unknown, as at a site of 0.14.0, or the user has lowered
 * the bound. The site measures only its segments, so a process adds what it has kept since those
 * last changed. It does not know the unsealed letters of others, which can exceed the space.
 *
 * Memory   Fixed, 128 KiB.
 * Thread   One at a time for a budget.
 */
#ifndef CLIENT_COMMON_PROTOCOL_DEAD_LETTER_BUDGET_H
#define CLIENT_COMMON_PROTOCOL_DEAD_LETTER_BUDGET_H

#include "client/common/protocol/dead_letter.h"

enum {
    DEAD_LETTER_BUDGET_BOUND = 8 * 1024 * 1024, /* The default of the settings rejected_bytes. */
    DEAD_LETTER_BUDGET_CLIENTS = 16,
    DEAD_LETTER_BUDGET_DAY_MS = 24 * 3600 * 1000,
    DEAD_LETTER_BUDGET_COUNTERS = 8192,
};

/** What the meta leader has last measured. Zeroed, it is unknown. */
struct dead_letter_space {
    uint64_t bound; /* For the letters of all databases together, in bytes. */
    uint64_t bytes; /* Of their segments, in one copy of each shard. */
    bool is_sealed; /* All letters are in those segments. */
};

/** The space as this process has last heard of it. Any thread; a reader may see parts of two. */
struct dead_letter_space dead_letter_budget_space(void);
void dead_letter_budget_set_space(struct dead_letter_space space);

/** Zeroed, it is unused. */
struct dead_letter_budget {
    uint64_t end_ms; /* Of the day, which begins with its first letter. */
    uint64_t total;
    uint64_t sealed, unsealed; /* The last `bytes` of the space, and what was kept since. */
    uint64_t counters[2][DEAD_LETTER_BUDGET_COUNTERS];
};

/**
 * Charge a letter to the space, its source and its topic.
 *
 * bound    bytes a day for one client, below 2^56
 * setting  the name of `bound`, for the error
 * now_ms   of a monotonic clock
 * Errors   ERR_LIMIT: it does not fit, and nothing is charged
 */
MUST_CHECK enum err dead_letter_budget_take(struct dead_letter_budget *budget,
                                            struct dead_letter_space space, uint64_t bound,
                                            const char *setting, const struct dead_letter *letter,
                                            uint64_t now_ms);

#endif
