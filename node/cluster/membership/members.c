#include "node/cluster/membership/members.h"

#include <stdio.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "storage/base/check.h"

static_assert((int)OPTIONS_NAME_MAX == (int)SITE_HOST_MAX, "hosts are copied between the two");
static_assert((int)NODE_GROUPS_MAX == (int)SITE_GROUPS_MAX, "a record for each group");

static void set_address(struct site_node *node, const struct options_node *configured)
{
    node->id = configured->id;
    memcpy(node->host, configured->host, sizeof node->host);
    node->native_port = configured->native_port;
    node->http_port = configured->http_port;
    node->peer_port = configured->peer_port;
}

/* The map of a site as it is founded: every node votes in every group. */
static void derive_map(struct members *members, uint32_t groups)
{
    struct site_map *map = &members->map;
    uint32_t count = members->configured_count, by_rank[OPTIONS_NODES_MAX];

    map->settings = (struct site_settings){
        .replicas = count > SITE_DEFAULT_REPLICAS ? count : SITE_DEFAULT_REPLICAS,
        .balance = true,
        .dead_after_ms = SITE_DEFAULT_DEAD_AFTER_MS,
        .move_rate = SITE_DEFAULT_MOVE_RATE};
    map->node_count = count;
    for (uint32_t at = 0; at < count; at++) {
        set_address(&map->nodes[at], &members->configured[at]);
        by_rank[members_rank(members, map->nodes[at].id)] = at;
    }
    map->group_count = groups;
    for (uint32_t g = 0; g < groups; g++) {
        map->groups[g].target = map->groups[g].voters = site_map_sets(map).all;
        map->groups[g].leader = (uint8_t)by_rank[g % count];
    }
}

void members_init(struct members *members, const struct options *options)
{
    uint32_t count = options->cluster.node_count;
    int self;

    CHECK(count >= 1);
    CHECK(count <= SITE_NODES_MAX);
    (void)pthread_mutex_init(&members->lock, NULL);
    members->count = members->configured_count = count;
    memcpy(members->configured, options->cluster.nodes, sizeof members->configured);
    for (uint32_t slot = 0; slot < count; slot++)
        members->list[slot].id = options->cluster.nodes[slot].id;
    self = members_slot(members, options->node.id);
    CHECK(self >= 0);
    members->self = (uint32_t)self;
    atomic_store(&members_own_health(members)->level, LEVEL);
    derive_map(members, options->cluster.shards + 1);
}

/* ---- The map ------------------------------------------------------------------------------- */

const struct site_map *members_lock(const struct members *members)
{
    (void)pthread_mutex_lock((pthread_mutex_t *)&members->lock);
    return &members->map;
}

void members_unlock(const struct members *members)
{
    (void)pthread_mutex_unlock((pthread_mutex_t *)&members->lock);
}

void members_map(const struct members *members, struct site_map *ret_map)
{
    *ret_map = *members_lock(members);
    members_unlock(members);
}

/* `history_sent` belongs to the workers, which reset it when a link comes up. */
static void clear_health(struct peer_health *health)
{
    atomic_store(&health->level, 0);
    atomic_store(&health->rating, 0);
    atomic_store(&health->memory_limit, 0);
    atomic_store(&health->memory_available, 0);
    atomic_store(&health->workers, 0);
    atomic_store(&health->connections, 0);
    atomic_store(&health->devices_max, 0);
    atomic_store(&health->reported_ms, 0);
    atomic_store(&health->probed_ms, 0);
    atomic_store(&health->address, 0);
    atomic_store(&health->map_version, 0);
}

static void assign_slots(struct members *members, const struct site_map *map)
{
    uint32_t count = 0;

    MEMBERS_EACH (slot, id, members)
        if (slot != members->self && site_map_node(map, id) == NULL)
            atomic_store(&members->list[slot].id, 0);
    for (uint32_t at = 0, slot = 0; at < map->node_count; at++) {
        if (members_slot(members, map->nodes[at].id) >= 0)
            continue;
        while (atomic_load(&members->list[slot].id) != 0)
            slot++;
        clear_health(&members->list[slot].health);
        atomic_store(&members->list[slot].id, map->nodes[at].id);
    }
    MEMBERS_EACH (slot, id, members)
        count++;
    DCHECK(atomic_load(&members->list[members->self].id) != 0);
    DCHECK(count <= map->node_count + 1);
    atomic_store(&members->count, count);
}

bool members_set_map(struct members *members, const struct site_map *map)
{
    const struct site_map *known = members_lock(members);
    bool newer = map->version > known->version && (known->version == 0 || map->site == known->site);

    if (newer) {
        const struct site_node *self = site_map_node(map, members->list[members->self].id);

        if (self != NULL && self->arbiter)
            atomic_store(&members->arbiter, true);
        members->map = *map;
        assign_slots(members, map);
        atomic_store(&members->version, map->version);
    }
    members_unlock(members);
    return newer;
}

/* ---- Members ------------------------------------------------------------------------------- */

uint64_t members_next(const struct members *members, uint32_t *slot)
{
    for (; *slot < MEMBERS_MAX; ++*slot) {
        uint64_t id = atomic_load(&members->list[*slot].id);

        if (id != 0)
            return id;
    }
    return 0;
}

bool members_node(const struct members *members, uint64_t id, struct site_node *ret_node)
{
    const struct site_node *mapped = site_map_node(members_lock(members), id);
    struct site_node node = mapped != NULL ? *mapped : (struct site_node){.id = id};

    for (uint32_t i = 0; i < members->configured_count; i++)
        if (members->configured[i].id == id)
            set_address(&node, &members->configured[i]);
    members_unlock(members);
    if (members_slot(members, id) < 0)
        return false;
    *ret_node = node;
    return true;
}

void members_set_own_host(struct members *members, const char *host)
{
    /* The nodes of cluster.nodes got the first slots, and this node keeps its own. */
    struct options_node *own = &members->configured[members->self];

    (void)members_lock(members);
    (void)snprintf(own->host, sizeof own->host, "%s", host);
    members_unlock(members);
}

int members_slot(const struct members *members, uint64_t id)
{
    MEMBERS_EACH (slot, member, members)
        if (member == id)
            return (int)slot;
    return -1;
}

const struct peer_health *members_health(const struct members *members, uint64_t id)
{
    int slot = members_slot(members, id);

    return slot < 0 ? NULL : &members->list[slot].health;
}

uint32_t members_rank(const struct members *members, uint64_t id)
{
    uint32_t rank = 0;

    MEMBERS_EACH (slot, member, members)
        rank += member < id;
    return rank;
}

struct fixed_settings members_fixed_settings(const struct members *members,
                                             const struct options *options)
{
    struct fixed_settings settings = {.shards = options->cluster.shards,
                                      .producers_max = options->storage.producers_max};

    MEMBERS_EACH (slot, id, members)
        fixed_settings_add_node(&settings, id);
    return settings;
}
