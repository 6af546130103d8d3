#include "node/cluster/membership/placement.h"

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

/* This counts nodes instead of comparing targets, so that leaders do not spread for the time in
 * which a second or third node receives its shards. */
bool placement_has_one_leader(const struct members *members)
{
    const struct site_map *map = members_lock(members);
    struct site_sets sets = site_map_sets(map);
    uint32_t data_nodes = sets.all & ~sets.arbiters & ~sets.dead & ~sets.leaving;
    bool has_one = map->version == 0 || site_count(data_nodes) <= map->settings.replicas;

    members_unlock(members);
    return has_one;
}

uint64_t placement_preferred_leader(const struct members *members, uint32_t group)
{
    const struct site_map *map = members_lock(members);
    uint64_t preferred = map->version == 0 ? 0 : map->nodes[map->groups[group].leader].id;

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
