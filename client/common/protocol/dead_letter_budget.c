#include "client/common/protocol/dead_letter_budget.h"

#include <inttypes.h>
#include <stdatomic.h>

#include "storage/base/integers.h"
#include "storage/base/name_pattern.h"
#include "storage/text/quote.h"

enum group { SIMILAR_CLIENTS, CLIENT, SIMILAR_TOPICS, TOPIC, GROUPS };

static _Atomic uint64_t space_bound, space_bytes;
static atomic_bool space_is_sealed;

struct dead_letter_space dead_letter_budget_space(void)
{
    return (struct dead_letter_space){atomic_load(&space_bound), atomic_load(&space_bytes),
                                      atomic_load(&space_is_sealed)};
}

void dead_letter_budget_set_space(struct dead_letter_space space)
{
    atomic_store(&space_bound, space.bound);
    atomic_store(&space_bytes, space.bytes);
    atomic_store(&space_is_sealed, space.is_sealed);
}

static uint64_t *counter_of(struct dead_letter_budget *budget, uint64_t hash, unsigned row)
{
    return &budget->counters[row][(hash >> (32 * row)) % DEAD_LETTER_BUDGET_COUNTERS];
}

/* The most that a group may use in all: so many quarters of what the others leave of `limit`. */
static uint64_t share_of(uint64_t limit, uint64_t used_by_all, uint64_t used, unsigned quarters)
{
    uint64_t others = used_by_all - min_u64(used, used_by_all);

    return (limit - min_u64(others, limit)) / 4 * quarters;
}

static bool take_share(struct dead_letter_budget *budget, uint64_t bound,
                       const struct dead_letter *letter, uint64_t now_ms)
{
    uint64_t client = name_pattern_exact(CLIENT, letter->source), size = dead_letter_size(letter);
    uint64_t hashes[GROUPS] = {name_pattern_hash(SIMILAR_CLIENTS, letter->source), client,
                               name_pattern_hash(client + SIMILAR_TOPICS, letter->topic),
                               name_pattern_exact(client + TOPIC, letter->topic)};
    uint64_t used[GROUPS], limits[GROUPS];

    if (now_ms >= budget->end_ms) {
        memset(budget->counters, 0, sizeof budget->counters);
        budget->total = 0;
        budget->end_ms = now_ms + DEAD_LETTER_BUDGET_DAY_MS;
    }
    for (size_t i = 0; i < GROUPS; i++) {
        hashes[i] = key_hash(&hashes[i], sizeof *hashes); /* Both halves must be well mixed. */
        used[i] = min_u64(*counter_of(budget, hashes[i], 0), *counter_of(budget, hashes[i], 1));
    }
    limits[SIMILAR_CLIENTS] =
        share_of(DEAD_LETTER_BUDGET_CLIENTS * bound, budget->total, used[SIMILAR_CLIENTS], 3);
    limits[CLIENT] = bound;
    limits[SIMILAR_TOPICS] = share_of(bound, used[CLIENT], used[SIMILAR_TOPICS], 3);
    limits[TOPIC] = share_of(bound, used[CLIENT], used[TOPIC], 2);
    for (size_t i = 0; i < GROUPS; i++) {
        if (used[i] + size > limits[i])
            return false;
    }
    for (size_t i = 0; i < GROUPS; i++) {
        *counter_of(budget, hashes[i], 0) += size;
        *counter_of(budget, hashes[i], 1) += size;
    }
    budget->total += size;
    return true;
}

enum err dead_letter_budget_take(struct dead_letter_budget *budget, struct dead_letter_space space,
                                 uint64_t bound, const char *setting,
                                 const struct dead_letter *letter, uint64_t now_ms)
{
    uint64_t size = dead_letter_size(letter), used;

    if (bound == 0)
        return err_set(ERR_LIMIT, "%s is 0", setting);
    if (space.is_sealed || space.bytes != budget->sealed)
        budget->unsealed = 0;
    budget->sealed = space.bytes;
    used = space.bytes + budget->unsealed + size;
    if (space.bound > 0 && used > space.bound)
        return err_set(ERR_LIMIT,
                       "the kept messages fill their %" PRIu64 " MiB of the smallest disk; replay "
                       "and delete them",
                       space.bound >> 20);
    if ((used > space.bound / 2 || bound < DEAD_LETTER_BUDGET_BOUND) &&
        !take_share(budget, bound, letter, now_ms))
        return err_set(ERR_LIMIT,
                       "topic \"%s\" has used its share of %s for the day; correct the device or "
                       "its rule, or raise the setting",
                       quote(letter->topic).text, setting);
    budget->unsealed += size;
    return ERR_OK;
}
