#include "node/cluster/membership/planner.h"

#include <string.h>

#include "client/common/protocol/site_recovery.h"
#include "node/cluster/membership/planner_space.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

enum { META = 0, FIRST_SHARD = 1, NONE = SITE_NODES_MAX };

/* The sets and counts that all steps need, computed once from the map and the facts. */
struct survey {
    const struct site_map *map;
    const struct planner_facts *facts;
    struct site_sets sets;
    uint32_t unwanted;  /* Nodes that should be in no target. */
    uint32_t up;        /* The other nodes, if they are not down. */
    uint32_t receiving; /* Nodes that wait for a shard. */
    bool shards_settled;
    uint64_t data_bytes;               /* One copy of all shards. */
    uint32_t zone[SITE_NODES_MAX];     /* By node: the nodes of its zone. */
    uint32_t replicas[SITE_NODES_MAX]; /* By node: the shards that have it in their target. */
    uint32_t leaders[SITE_NODES_MAX];  /* By node: the shards that prefer it as their leader. */
};

static uint32_t staying_data_nodes(const struct site_sets *sets)
{
    return site_count(sets->all & ~sets->arbiters & ~sets->leaving);
}

/* An arbiter is useful only as the third vote beside two data nodes. */
static bool needs_arbiter(const struct site_sets *sets)
{
    return (sets->arbiters & ~sets->leaving) != 0 && staying_data_nodes(sets) == 2;
}

/* No site can change without its meta group, so that group gets three voters, or five if there are
 * enough nodes, even when the shards have fewer replicas. */
static uint32_t wanted(const struct site_map *map, const struct site_sets *sets, uint32_t group)
{
    uint32_t nodes = staying_data_nodes(sets) + needs_arbiter(sets);
    uint32_t meta_voters = nodes >= 5 ? 5 : 3;

    if (group == META && map->settings.replicas < meta_voters)
        return min_u32(nodes, meta_voters);
    return min_u32(nodes, map->settings.replicas);
}

uint32_t planner_wanted(const struct site_map *map, uint32_t group)
{
    struct site_sets sets = site_map_sets(map);

    return wanted(map, &sets, group);
}

/* If nodes without a zone shared one, the first node to get a zone would receive every shard. */
static bool share_zone(const struct site_node *a, const struct site_node *b)
{
    return a->zone[0] != '\0' && strcmp(a->zone, b->zone) == 0;
}

static struct survey survey_of(const struct site_map *map, const struct planner_facts *facts)
{
    struct survey survey = {
        .map = map, .facts = facts, .sets = site_map_sets(map), .shards_settled = true};

    survey.unwanted = survey.sets.dead | survey.sets.leaving |
                      (needs_arbiter(&survey.sets) ? 0 : survey.sets.arbiters);
    survey.up = survey.sets.all & ~survey.unwanted & ~facts->down;
    SITE_EACH (a, survey.sets.all)
        SITE_EACH (b, survey.sets.all)
            survey.zone[a] |= share_zone(&map->nodes[a], &map->nodes[b]) ? site_bit(b) : 0;
    for (uint32_t g = FIRST_SHARD; g < map->group_count; g++) {
        const struct site_group *group = &map->groups[g];

        SITE_EACH (at, group->target)
            survey.replicas[at]++;
        survey.leaders[group->leader]++;
        survey.data_bytes += facts->group_bytes[g];
        /* A shard without a quorum or an intact copy must not hold up the other moves. */
        if (!facts->corrupt[g] &&
            site_count(group->voters & ~survey.sets.dead) > site_count(group->voters) / 2)
            survey.receiving |= group->target & ~group->voters;
        survey.shards_settled &= site_map_group_is_settled(map, g);
    }
    return survey;
}

/* ---- Who can take a replica, and who should give one up ------------------------------------ */

static bool has_quorum(const struct survey *survey, uint32_t g)
{
    uint32_t voters = survey->map->groups[g].voters;

    return site_count(voters & ~survey->sets.dead & ~survey->facts->down) > site_count(voters) / 2;
}

static uint64_t reserve_of(const struct survey *survey, uint32_t at)
{
    return min_u64(survey->facts->disks[at].total_bytes / 100 * (100 - PLANNER_DISK_PERCENT_MAX),
                   PLANNER_SPARE_BYTES + survey->data_bytes);
}

uint64_t planner_space_needed(const struct site_map *map, const struct planner_facts *facts,
                              uint32_t at, uint32_t group)
{
    struct survey survey = survey_of(map, facts);

    return reserve_of(&survey, at) + facts->group_bytes[group];
}

/* Whether the node at `at` keeps its reserve of free space after receiving group `g`. A disk of
 * unknown size qualifies, and so does an arbiter, which stores no files. */
static bool has_space(const struct survey *survey, uint32_t at, uint32_t g)
{
    uint64_t total = survey->facts->disks[at].total_bytes;
    uint64_t reserve = reserve_of(survey, at);
    uint64_t free_bytes = survey->facts->disks[at].free_bytes;

    return g == META || total == 0 || survey->map->nodes[at].arbiter ||
           (free_bytes >= reserve && free_bytes - reserve >= survey->facts->group_bytes[g]);
}

/* The nodes outside a group's target that could join it, now or when they are no longer busy. */
static uint32_t candidates(const struct survey *survey, uint32_t g)
{
    const struct site_group *group = &survey->map->groups[g];
    uint32_t found = 0, nodes = survey->up & ~group->target;

    if (wanted(survey->map, &survey->sets, g) < 3)
        nodes &= ~survey->sets.arbiters;
    SITE_EACH (at, nodes)
        if ((group->voters & site_bit(at)) != 0 || has_space(survey, at, g))
            found |= site_bit(at);
    return found;
}

/* A node receives one shard at a time. It needs no copy of a group in which it still votes. */
static bool is_busy(const struct survey *survey, uint32_t at, uint32_t g)
{
    return g != META && (survey->receiving & ~survey->map->groups[g].voters & site_bit(at)) != 0;
}

/* How many other nodes of a set are in the zone of a node. */
static uint32_t neighbors(const struct survey *survey, uint32_t at, uint32_t set)
{
    return site_count(survey->zone[at] & set & ~site_bit(at));
}

/* Return the best node to join `others` in a group's target, even if it is busy, or NONE. */
static uint32_t best_destination(const struct survey *survey, uint32_t g, uint32_t others)
{
    uint32_t best = NONE;
    uint64_t best_cost = UINT64_MAX;

    SITE_EACH (at, candidates(survey, g)) {
        bool must_copy = (survey->map->groups[g].voters & site_bit(at)) == 0;
        /*
         * The criteria are packed into one number, so that a single comparison ranks by all of
         * them. The lowest cost wins. From the most significant:
         *
         *     bits 32-37   nodes of `others` in the same zone
         *     bit 24       the node has no replica yet, and needs a copy
         *     bits 1-11    shards that it has already, at most 1,024
         *     bit 0        it is receiving another shard
         */
        uint64_t cost = (uint64_t)neighbors(survey, at, others) << 32 | (uint64_t)must_copy << 24 |
                        (uint64_t)survey->replicas[at] << 1 | is_busy(survey, at, g);

        if (cost < best_cost) {
            best = at;
            best_cost = cost;
        }
    }
    return best;
}

/* Return the node that a group's target needs least. It may be the last data node, which the caller
 * has to check. */
static uint32_t best_source(const struct survey *survey, uint32_t g)
{
    const struct site_group *group = &survey->map->groups[g];
    uint32_t best = NONE, absent = survey->sets.dead | survey->facts->down | ~group->voters;
    uint64_t best_gain = 0;

    SITE_EACH (at, group->target) {
        uint32_t bit = site_bit(at);
        bool idle_arbiter =
            (survey->sets.arbiters & bit) != 0 && wanted(survey->map, &survey->sets, g) < 3;
        /*
 * The criteria are packed as in best_destination(), but the highest gain wins:
 *
 *     bit 43       an arbiter, in a group of fewer than three voters
 *     bit 42       the node is leaving
 *     bit 41       it is unwanted: leaving, dead, or an arbiter that the site does not need
 *     bit 40       it is dead or down, or does not vote yet
 *     bits 32-37   other nodes of the target in its zone
 *     bits 0-10    shards that it has, at most 1,024
 *
 * A node that is down thus goes before one that is up, whatever their zones and shards.
 */
        uint64_t gain = (uint64_t)idle_arbiter << 43 |
                        (uint64_t)((survey->sets.leaving & bit) != 0) << 42 |
                        (uint64_t)((survey->unwanted & bit) != 0) << 41 |
                        (uint64_t)((absent & bit) != 0) << 40 |
                        (uint64_t)neighbors(survey, at, group->target) << 32 | survey->replicas[at];

        if (best == NONE || gain > best_gain) {
            best = at;
            best_gain = gain;
        }
    }
    return best;
}

/* ---- Steps 1 and 2: the right number of replicas, on nodes that stay ----------------------- */

static bool needs_repair(const struct survey *survey, uint32_t g)
{
    uint32_t target = survey->map->groups[g].target;

    return (target & survey->unwanted) != 0 ||
           site_count(target) != wanted(survey->map, &survey->sets, g);
}

/* Add the best destination to a group's target, in place of the set `from`, which may be empty. If
 * that node is busy, wait for it: a worse one would need another move later. */
static bool join(const struct survey *survey, uint32_t g, uint32_t from, struct planner_move *move)
{
    uint32_t others = survey->map->groups[g].target & ~from;
    uint32_t to = best_destination(survey, g, others & ~survey->unwanted);

    if (to == NONE || is_busy(survey, to, g) ||
        ((others | site_bit(to)) & ~survey->sets.arbiters) == 0)
        return false;
    *move = (struct planner_move){.group = g, .from = from, .to = site_bit(to)};
    return true;
}

static bool repair(const struct survey *survey, uint32_t g, struct planner_move *move)
{
    uint32_t target = survey->map->groups[g].target;
    uint32_t count = wanted(survey->map, &survey->sets, g), from;

    if (site_count(target) < count)
        return join(survey, g, 0, move);
    from = site_bit(best_source(survey, g));
    if (site_count(target) == count)
        return join(survey, g, from, move);
    if ((target & ~from & ~survey->sets.arbiters) == 0)
        return join(survey, g, from, move);
    *move = (struct planner_move){.group = g, .from = from};
    return true;
}

/* Groups with the fewest live replicas go first. */
static bool find_repair(const struct survey *survey, struct planner_move *ret_move)
{
    uint32_t fewest = UINT32_MAX;

    for (uint32_t g = 0; g < survey->map->group_count; g++) {
        uint32_t live = site_count(survey->map->groups[g].target & ~survey->sets.dead);

        if (live < fewest && needs_repair(survey, g) && has_quorum(survey, g) &&
            repair(survey, g, ret_move))
            fewest = live;
    }
    return fewest != UINT32_MAX;
}

/* ---- Step 3: zones ------------------------------------------------------------------------- */

/* A group is moved for the sake of zones or balance only while it is settled and needs no
 * repair. */
static bool may_move(const struct survey *survey, uint32_t g)
{
    const struct site_group *group = &survey->map->groups[g];

    return group->voters == group->target && (g == META || group->learners == 0) &&
           !needs_repair(survey, g);
}

static bool find_spread(const struct survey *survey, struct planner_move *ret_move)
{
    for (uint32_t g = 0; g < survey->map->group_count; g++) {
        uint32_t target = survey->map->groups[g].target, from, to;

        if (!may_move(survey, g))
            continue;
        from = best_source(survey, g);
        if (neighbors(survey, from, target) == 0)
            continue;
        to = best_destination(survey, g, target & ~site_bit(from));
        if (to == NONE || is_busy(survey, to, g) ||
            neighbors(survey, to, target & ~site_bit(from)) >= neighbors(survey, from, target))
            continue;
        *ret_move = (struct planner_move){.group = g, .from = site_bit(from), .to = site_bit(to)};
        return true;
    }
    return false;
}

/* ---- Steps 4 and 5: balance ---------------------------------------------------------------- */

/* via[a][b] is a shard that can pass a replica or its leadership from node a to b. 0: none. */
struct routes {
    uint16_t via[SITE_NODES_MAX][SITE_NODES_MAX];
};

static void route_replicas(const struct survey *survey, struct routes *routes)
{
    for (uint32_t g = FIRST_SHARD; g < survey->map->group_count; g++) {
        uint32_t target = survey->map->groups[g].target;

        if (!may_move(survey, g))
            continue;
        SITE_EACH (to, candidates(survey, g) & ~survey->receiving & ~survey->sets.arbiters)
            SITE_EACH (from, target & ~survey->sets.arbiters)
                if (routes->via[from][to] == 0 && neighbors(survey, to, target & ~site_bit(from)) <=
                                                      neighbors(survey, from, target))
                    routes->via[from][to] = (uint16_t)g;
    }
}

static void route_leaders(const struct survey *survey, struct routes *routes)
{
    for (uint32_t g = FIRST_SHARD; g < survey->map->group_count; g++) {
        const struct site_group *group = &survey->map->groups[g];

        SITE_EACH (to, group->target & survey->up & ~survey->sets.arbiters)
            routes->via[group->leader][to] = (uint16_t)g;
    }
}

/* A path from a node to one whose count is lower by two or more. */
struct path {
    uint32_t length, gain;
    uint32_t from, next; /* Its first hop. */
};

/* Search breadth first, and keep the shortest path, then the one that evens out the most. */
static void search_from(const struct routes *routes, const uint32_t *counts, uint32_t nodes,
                        uint32_t from, struct path *best)
{
    uint32_t first_hop[SITE_NODES_MAX], front = site_bit(from), seen = front;

    for (uint32_t length = 1; front != 0 && length <= best->length; length++) {
        uint32_t reached = 0;

        SITE_EACH (at, front) {
            SITE_EACH (to, nodes & ~seen & ~reached) {
                uint32_t gain = counts[from] > counts[to] ? counts[from] - counts[to] : 0;

                if (routes->via[at][to] == 0)
                    continue;
                reached |= site_bit(to);
                first_hop[to] = at == from ? to : first_hop[at];
                if (gain >= 2 && (length < best->length || gain > best->gain))
                    *best = (struct path){length, gain, from, first_hop[to]};
            }
        }
        seen |= reached;
        front = reached;
    }
}

/* Find a move that evens out `counts`. Zones and targets may leave no direct route from a node that
 * has too many to one that has too few, so this searches for a path through other nodes, and
 * returns its first hop. That hop leaves the counts no less even, and the path shorter. While
 * shards are still moving, only direct routes are used. */
static bool find_hop(const struct survey *survey, const uint32_t *counts,
                     void (*route)(const struct survey *survey, struct routes *routes),
                     struct planner_move *ret_move)
{
    uint32_t nodes = survey->up & ~survey->sets.arbiters, most = 0, fewest = UINT32_MAX;
    struct path best = {.length = survey->shards_settled ? SITE_NODES_MAX : 1};
    struct routes routes = {0};

    SITE_EACH (at, nodes) {
        most = counts[at] > most ? counts[at] : most;
        fewest = min_u32(counts[at], fewest);
    }
    if (nodes == 0 || most - fewest < 2)
        return false;
    route(survey, &routes);
    SITE_EACH (from, nodes)
        search_from(&routes, counts, nodes, from, &best);
    if (best.gain == 0)
        return false;
    *ret_move = (struct planner_move){.group = routes.via[best.from][best.next],
                                      .from = site_bit(best.from),
                                      .to = site_bit(best.next)};
    return true;
}

/* ---- The step ------------------------------------------------------------------------------ */

/* Keep the preferred leader while it can lead. Otherwise take the node that leads the fewest. */
static uint8_t leader_of(const struct survey *survey, const struct site_group *group)
{
    uint32_t data = group->target & ~survey->sets.arbiters, best = NONE;
    uint32_t able = (data & ~survey->unwanted) != 0 ? data & ~survey->unwanted : data;

    CHECK(able != 0);
    if ((able & site_bit(group->leader)) != 0)
        return group->leader;
    SITE_EACH (at, able)
        if (best == NONE || survey->leaders[at] < survey->leaders[best])
            best = at;
    return (uint8_t)best;
}

static bool is_paused(const struct survey *survey)
{
    return (survey->facts->down & ~survey->unwanted) != 0;
}

/* Find the next step. With `from` and `to` empty, `ret_leader` is the group's new preference. */
static bool find_step(const struct survey *survey, struct planner_move *ret_move,
                      uint8_t *ret_leader)
{
    bool balance = survey->map->settings.balance && !is_paused(survey);
    struct site_group after;

    if (find_repair(survey, ret_move) ||
        (balance && (find_spread(survey, ret_move) ||
                     find_hop(survey, survey->replicas, route_replicas, ret_move)))) {
        after = survey->map->groups[ret_move->group];
        after.target = (after.target & ~ret_move->from) | ret_move->to;
        *ret_leader = leader_of(survey, &after);
        return true;
    }
    if (!balance || !survey->shards_settled ||
        !find_hop(survey, survey->leaders, route_leaders, ret_move))
        return false;
    *ret_leader = (uint8_t)__builtin_ctz(ret_move->to);
    ret_move->from = ret_move->to = 0;
    return true;
}

/* Check the invariants of planner.h for a step that has not been made yet. */
static void check_step(const struct survey *survey, const struct planner_move *move)
{
    uint32_t g = move->group, target = survey->map->groups[g].target;

    DCHECK(site_count(move->from) <= 1);
    DCHECK(site_count(move->to) <= 1);
    DCHECK((move->from & ~target) == 0);
    DCHECK((move->from | move->to) == 0 || has_quorum(survey, g));
    if (move->to != 0) {
        DCHECK((move->to & candidates(survey, g)) != 0);
        DCHECK(!is_busy(survey, (uint32_t)__builtin_ctz(move->to), g));
    } else {
        DCHECK(move->from == 0 || site_count(target) > wanted(survey->map, &survey->sets, g));
    }
}

bool planner_step(struct site_map *map, const struct planner_facts *facts,
                  struct planner_move *ret_move)
{
    struct survey survey = survey_of(map, facts);
    struct site_group *group;
    uint8_t leader;

    if (site_recovery_first_awaited(map) != 0 || !find_step(&survey, ret_move, &leader))
        return false;
    check_step(&survey, ret_move);
    group = &map->groups[ret_move->group];
    group->target = (group->target & ~ret_move->from) | ret_move->to;
    group->leader = leader;
    DCHECK((group->target & ~survey.sets.arbiters & site_bit(leader)) != 0);
    return true;
}

bool planner_retire(struct site_map *map)
{
    uint32_t idle = site_map_sets(map).leaving;

    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct site_group *group = &map->groups[g];

        idle &= ~(group->target | group->voters | (g == META ? 0 : group->learners));
    }
    for (uint32_t at = map->node_count; at-- > 0;)
        if ((idle & site_bit(at)) != 0)
            site_map_retire(map, at);
    return idle != 0;
}

enum planner_wait planner_waits_for(const struct site_map *map, const struct planner_facts *facts,
                                    uint32_t *ret_group)
{
    struct survey survey = survey_of(map, facts);
    struct planner_move move;
    uint8_t leader;

    *ret_group = site_recovery_first_awaited(map);
    if (*ret_group != 0)
        return PLANNER_QUORUM;
    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct site_group *group = &map->groups[g];
        uint32_t missing = site_map_holders(map, g) & ~group->voters & ~group->learners;

        *ret_group = g;
        /* A node that is dead or leaving need not become a learner of the meta group. */
        if (g == META ? group->voters != group->target ||
                            (missing & ~survey.sets.dead & ~survey.sets.leaving) != 0
                      : !site_map_group_is_settled(map, g))
            return has_quorum(&survey, g) ? PLANNER_MOVING : PLANNER_QUORUM;
    }
    if (find_step(&survey, &move, &leader)) {
        *ret_group = move.group;
        return PLANNER_MOVING;
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        *ret_group = g;
        if (!needs_repair(&survey, g))
            continue;
        if (!has_quorum(&survey, g))
            return PLANNER_QUORUM;
        return (survey.up & ~survey.sets.arbiters & ~map->groups[g].target) != 0 ? PLANNER_SPACE
                                                                                 : PLANNER_NODES;
    }
    *ret_group = META;
    if (survey.sets.leaving != 0)
        return PLANNER_MOVING;
    return map->settings.balance && is_paused(&survey) ? PLANNER_PAUSED : PLANNER_SETTLED;
}
