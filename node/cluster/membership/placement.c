#include "node/cluster/membership/placement.h"

#include "client/common/protocol/level.h"

enum { FIRST_SHARD = 1 }; /* The group of shard 0. */

struct placement placement_with(const struct members *members, uint32_t group, unsigned roles)
{
    struct placement placement = {0};
    const struct site_map *map;
    uint32_t set;

    if (members_version(members) == 0) {
        MEMBERS_EACH (slot, id, members)
            if ((roles & (PLACEMENT_VOTERS | PLACEMENT_TARGET)) != 0)
                placement.replicas[placement.count++] = id;
        return placement;
    }
    map = members_lock(members);
    set = ((roles & PLACEMENT_VOTERS) != 0 ? map->groups[group].voters : 0) |
          ((roles & PLACEMENT_LEARNERS) != 0 ? map->groups[group].learners : 0) |
          ((roles & PLACEMENT_TARGET) != 0 ? site_map_holders(map, group) : 0);
    SITE_EACH (at, set)
        if (!map->nodes[at].arbiter || group == 0 || (roles & PLACEMENT_ARBITERS) != 0)
            placement.replicas[placement.count++] = map->nodes[at].id;
    members_unlock(members);
    return placement;
}

struct placement placement_of(const struct members *members, uint32_t group)
{
    return placement_with(members, group, PLACEMENT_VOTERS);
}

bool placement_has(const struct placement *placement, uint64_t id)
{
    for (uint32_t i = 0; i < placement->count; i++)
        if (placement->replicas[i] == id)
            return true;
    return false;
}

static uint64_t member_of_rank(const struct members *members, uint32_t rank)
{
    uint32_t slot = 0;

    while (members_rank(members, members->list[slot].id) != rank)
        slot++;
    return members->list[slot].id;
}

/* Whether the nodes apply a rule that came with a feature level. */
enum agreement { NONE_APPLIES, ALL_APPLY, UNKNOWN };

static enum agreement agreement_on(const struct members *members, uint32_t rule_level,
                                   uint32_t site_level)
{
    enum agreement agreement = ALL_APPLY;

    if (site_level >= rule_level)
        return ALL_APPLY;
    MEMBERS_EACH (slot, id, members) {
        uint32_t level = atomic_load(&members->list[slot].health.level);

        if (level == 0)
            agreement = UNKNOWN;
        else if (level < rule_level)
            return NONE_APPLIES;
    }
    return agreement;
}

static uint64_t choose(enum agreement agreement, uint64_t by_new_rule, uint64_t by_old_rule)
{
    if (agreement == UNKNOWN && by_new_rule != by_old_rule)
        return 0;
    return agreement == ALL_APPLY ? by_new_rule : by_old_rule;
}

/* The preferred leader if leaders are spread over the nodes. */
static uint64_t spread_leader(const struct members *members, const struct site_map *map,
                              uint32_t group, uint32_t site_level)
{
    if (map->version != 0)
        return map->nodes[map->groups[group].leader].id;
    return choose(agreement_on(members, LEVEL_LEADERS_BY_ID, site_level),
                  member_of_rank(members, group % members->count),
                  members->list[group % members->count].id);
}

/* This counts nodes instead of comparing targets, so that leaders do not spread for the time in
 * which a second or third node receives its shards. */
static enum agreement agreement_on_one_leader(const struct members *members,
                                              const struct site_map *map, uint32_t site_level)
{
    struct site_sets sets = site_map_sets(map);
    uint32_t data_nodes = sets.all & ~sets.arbiters & ~sets.dead & ~sets.leaving;

    if (map->version != 0 && site_count(data_nodes) > map->settings.replicas)
        return NONE_APPLIES;
    return agreement_on(members, LEVEL_ONE_LEADER, site_level);
}

bool placement_has_one_leader(const struct members *members, uint32_t site_level)
{
    enum agreement agreement = agreement_on_one_leader(members, members_lock(members), site_level);

    members_unlock(members);
    return agreement == ALL_APPLY;
}

/* Whether a shard's target includes the preferred leader of shard 0. */
static bool may_follow_first_shard(const struct site_map *map, uint32_t group)
{
    return map->version == 0 ||
           (map->groups[group].target & site_bit(map->groups[FIRST_SHARD].leader)) != 0;
}

uint64_t placement_preferred_leader(const struct members *members, uint32_t group,
                                    uint32_t site_level)
{
    const struct site_map *map = members_lock(members);
    uint64_t preferred = spread_leader(members, map, group, site_level);

    if (group > FIRST_SHARD && may_follow_first_shard(map, group))
        preferred = choose(agreement_on_one_leader(members, map, site_level),
                           spread_leader(members, map, FIRST_SHARD, site_level), preferred);
    members_unlock(members);
    return preferred;
}

bool placement_is_corrupt(const struct members *members, uint32_t group, uint64_t id,
                          uint64_t now_ms)
{
    const struct peer_health *health = members_health(members, id);

    if (health == &members->list[members->self].health)
        return atomic_load(&health->corrupt[group]);
    return health != NULL && peer_health_is_corrupt(health, group, now_ms);
}

bool placement_is_corrupt_everywhere(const struct members *members, uint32_t group, uint64_t now_ms)
{
    struct placement placement = placement_of(members, group);

    for (uint32_t i = 0; i < placement.count; i++)
        if (!placement_is_corrupt(members, group, placement.replicas[i], now_ms))
            return false;
    return placement.count > 0;
}
