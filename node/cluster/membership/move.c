#include "node/cluster/membership/move.h"

#include <string.h>

#include "storage/base/check.h"

enum { META = 0 };

/* A group's members by kind, as sets of their indexes in state->peers. */
struct view {
    const struct site_map *map;
    const struct group_state *state;
    uint32_t all, self, voters, caught_up, dead, lost;
    uint32_t target;  /* They should vote. */
    uint32_t holders; /* They should have a replica. */
    uint32_t arbiters;
    uint32_t
        /* The nodes that should have a replica but are not members. This is a set of the map's
         * nodes. */
        missing;
};

static bool is_listed(const uint64_t *ids, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

static struct view view_of(const struct site_map *map, const struct group_state *state,
                           const uint64_t *lost, uint32_t lost_count)
{
    struct site_sets sets = site_map_sets(map);
    uint32_t target = map->groups[state->number].target;
    uint32_t holders = site_map_holders(map, state->number);
    struct view view = {.map = map, .state = state, .missing = holders & ~(sets.dead & ~target)};

    for (uint32_t i = 0; i < state->servers; i++) {
        const struct group_member *member = &state->peers[i];
        uint32_t node = site_map_bit(map, member->server), bit = site_bit(i);
        /* A learner that has acknowledged nothing can lose its log without harm. */
        bool has_promised = !member->learner || member->match > 0;
        bool has_lost = member->forgot || is_listed(lost, lost_count, member->server);

        view.all |= bit;
        view.self |= member->server == state->server ? bit : 0;
        view.voters |= member->learner ? 0 : bit;
        view.caught_up |= member->caught_up ? bit : 0;
        view.dead |= !member->online && (sets.dead & node) != 0 ? bit : 0;
        view.lost |= has_promised && has_lost ? bit : 0;
        view.target |= (target & node) != 0 ? bit : 0;
        view.holders |= (holders & node) != 0 ? bit : 0;
        view.arbiters |= (sets.arbiters & node) != 0 ? bit : 0;
        view.missing &= ~node;
    }
    view.lost &= ~view.self;
    view.caught_up &= ~view.lost;
    return view;
}

static bool has_quorum(const struct view *view, uint32_t voters)
{
    return site_count(voters & view->caught_up) > site_count(voters) / 2;
}

static bool change(struct move *ret_move, enum group_change kind, uint64_t server)
{
    *ret_move = (struct move){.kind = MOVE_CHANGE, .change = kind, .server = server};
    return true;
}

/* Demote or remove one of these members, if a quorum remains without it. */
static bool find_removal(const struct view *view, uint32_t members, struct move *ret_move)
{
    SITE_EACH (i, members & ~view->self) {
        bool stays = (view->holders & ~view->lost & site_bit(i)) != 0;

        if (has_quorum(view, view->voters & ~site_bit(i)))
            return change(ret_move, stays ? GROUP_DEMOTE : GROUP_REMOVE,
                          view->state->peers[i].server);
    }
    return false;
}

static bool find_addition(const struct view *view, struct move *ret_move)
{
    uint32_t first = view->missing & view->map->groups[view->state->number].target;

    if (view->missing == 0 || view->state->servers == GROUP_SERVERS_MAX ||
        !has_quorum(view, view->voters))
        return false;
    return change(ret_move, GROUP_ADD_LEARNER,
                  view->map->nodes[__builtin_ctz(first != 0 ? first : view->missing)].id);
}

/* A stale map may list a node that has since been retired, and promoting that node would be unsafe.
 * But a node cannot be retired while the map records it as a learner, so wait until the map has the
 * present configuration. The meta leader always has the newest map. */
static bool map_has_configuration(const struct view *view)
{
    return view->state->number == META ||
           view->map->groups[view->state->number].index >= view->state->configuration_index;
}

static bool find_promotion(const struct view *view, struct move *ret_move)
{
    uint32_t ready = view->target & view->caught_up & ~view->voters, dead;

    if (ready == 0 || !map_has_configuration(view))
        return false;
    /* A voter that is merely offline stays until its replacement votes. It may return, and then
     * makes up for another one that fails meanwhile. */
    dead = view->voters & ~view->target & view->dead;
    /* An arbiter brings no copy, so a data node that it replaces is left to step 4. */
    if (view->state->number != META && (ready & ~view->arbiters) == 0)
        dead &= view->arbiters;
    if (find_removal(view, dead, ret_move))
        return true;
    /* Data nodes first: an arbiter's vote should not stand in for a copy that is available. */
    if ((ready & ~view->arbiters) != 0)
        ready &= ~view->arbiters;
    SITE_EACH (i, ready)
        if (has_quorum(view, view->voters | site_bit(i)))
            return change(ret_move, GROUP_PROMOTE, view->state->peers[i].server);
    return false;
}

static bool find_successor(const struct view *view, struct move *ret_move)
{
    uint64_t preferred = view->map->nodes[view->map->groups[view->state->number].leader].id;

    SITE_EACH (i, view->target & view->voters & view->caught_up & ~view->arbiters) {
        uint64_t server = view->state->peers[i].server;

        if (ret_move->kind == MOVE_NONE || server == preferred)
            *ret_move = (struct move){.kind = MOVE_TRANSFER, .server = server};
    }
    return ret_move->kind != MOVE_NONE;
}

/* The data nodes that stay in a shard and can respond, in the order of the map. */
static struct move_round round_of(const struct site_map *map, const struct group_state *state)
{
    struct move_round round = {0};

    SITE_EACH (at, map->groups[state->number].target & ~site_map_sets(map).arbiters) {
        for (uint32_t i = 0; i < state->servers; i++) {
            const struct group_member *member = &state->peers[i];

            if (member->server == map->nodes[at].id &&
                (member->online || member->server == state->server))
                round.nodes[round.count++] = member->server;
        }
    }
    return round;
}

static bool has_same_nodes(const struct move_round *a, const struct move_round *b)
{
    return a->count == b->count && memcmp(a->nodes, b->nodes, a->count * sizeof *a->nodes) == 0;
}

static bool may_take_copy(const struct view *view, const struct move_round *round, uint64_t server)
{
    const struct site_node *node = site_map_node(view->map, server);
    struct move_round needed = round_of(view->map, view->state);

    return view->state->number == META || (node != NULL && node->arbiter) ||
           (round->verified && round->count > 0 && has_same_nodes(round, &needed));
}

/* Step 4. Voters that lag go first, and the leader goes last, after a transfer. */
static bool find_surplus(const struct view *view, const struct move_round *round,
                         struct move *ret_move)
{
    uint32_t surplus = view->voters & ~view->target;

    if (site_count(view->voters & view->target & ~view->lost) <
        site_count(view->map->groups[view->state->number].target))
        return false;
    if (!find_removal(view, surplus & ~view->caught_up, ret_move) &&
        !find_removal(view, surplus, ret_move))
        return surplus == view->self && find_successor(view, ret_move);
    if (!may_take_copy(view, round, ret_move->server))
        ret_move->kind = MOVE_VERIFY;
    return true;
}

/* The member with this ID, as a set. It is empty for a node that is no member. */
static uint32_t member_bit(const struct view *view, uint64_t server)
{
    SITE_EACH (i, view->all)
        if (view->state->peers[i].server == server)
            return site_bit(i);
    return 0;
}

/* Check the invariants of move.h for a step, whichever rule has chosen it. */
static void check_step(const struct view *view, const struct move_round *round, struct move move)
{
    uint32_t member = member_bit(view, move.server);

    DCHECK(move.server != view->state->server);
    if (move.kind == MOVE_TRANSFER) {
        DCHECK((member & view->target & view->voters & ~view->arbiters) != 0);
    } else if (move.change == GROUP_ADD_LEARNER) {
        DCHECK(member == 0);
        DCHECK(has_quorum(view, view->voters));
    } else if (move.change == GROUP_PROMOTE) {
        DCHECK((member & view->target & view->caught_up & ~view->voters) != 0);
        DCHECK(has_quorum(view, view->voters | member));
        DCHECK(map_has_configuration(view));
    } else {
        bool has_copy = (member & view->voters & ~view->lost & ~view->dead) != 0;

        DCHECK(has_quorum(view, view->voters & ~member));
        DCHECK((member & view->target & ~view->lost) == 0);
        DCHECK(move.kind == MOVE_VERIFY || !has_copy || may_take_copy(view, round, move.server));
    }
}

struct move move_next(const struct site_map *map, const struct group_state *state,
                      const uint64_t *lost, uint32_t lost_count, const struct move_round *round)
{
    struct move move = {.kind = MOVE_NONE};
    struct view view;

    if (!state->ready || !state->configuration_committed || map->version == 0)
        return move;
    view = view_of(map, state, lost, lost_count);
    if (state->number != META && (view.self & view.arbiters) != 0)
        return move;
    (void)(find_removal(&view, (view.all & ~view.voters & ~view.holders) | view.lost, &move) ||
           find_addition(&view, &move) || find_promotion(&view, &move) ||
           find_surplus(&view, round, &move));
    if (move.kind != MOVE_NONE)
        check_step(&view, round, move);
    return move;
}

static bool has_all_nodes(const struct move_round *round, const struct move_round *needed)
{
    for (uint32_t i = 0; i < needed->count; i++) {
        if (!is_listed(round->nodes, round->count, needed->nodes[i]))
            return false;
    }
    return true;
}

static bool has_surplus(const struct site_map *map, const struct group_state *state)
{
    struct view view = view_of(map, state, NULL, 0);

    return (view.voters & ~view.target) != 0;
}

void move_update_round(const struct site_map *map, const struct group_state *state,
                       enum move_kind step, uint64_t now_ms, struct move_round *round)
{
    bool may_resume = round->began_ms != 0 && now_ms - round->active_ms < MOVE_ROUND_PAUSE_MS;

    if (step == MOVE_VERIFY) {
        struct move_round needed = round_of(map, state);

        needed.began_ms = needed.active_ms = now_ms;
        if (round->began_ms != 0 && has_same_nodes(round, &needed))
            round->active_ms = now_ms;
        else if (!may_resume || !has_all_nodes(round, &needed))
            *round = needed;
    } else if (step != MOVE_CHANGE && state->configuration_committed &&
               !(may_resume && has_surplus(map, state))) {
        *round = (struct move_round){0};
    }
}

struct move move_tick(struct group *group, const struct site_map *map, const uint64_t *lost,
                      uint32_t lost_count, uint64_t now_ms, struct move_round *round)
{
    uint64_t dead[SITE_NODES_MAX];
    uint32_t dead_count = 0;
    struct group_state state;
    struct move move;

    SITE_EACH (at, site_map_sets(map).dead)
        dead[dead_count++] = map->nodes[at].id;
    group_manage(group, dead, dead_count);
    if (!group_is_ready(group) || group_is_moving(group)) {
        *round = (struct move_round){0};
        return (struct move){.kind = MOVE_NONE};
    }
    group_state(group, &state);
    move = move_next(map, &state, lost, lost_count, round);
    move_update_round(map, &state, move.kind, now_ms, round);
    if (move.kind == MOVE_CHANGE && group_change(group, move.change, move.server) != ERR_OK)
        move.kind = MOVE_NONE; /* The next tick tries again. */
    return move;
}

bool move_admits(const struct group_state *state, uint64_t server)
{
    if (!state->ready || !state->configuration_committed)
        return false;
    for (uint32_t i = 0; i < state->servers; i++) {
        if (state->peers[i].server == server)
            return state->peers[i].learner && state->peers[i].match == 0;
    }
    return false;
}

bool move_may_drop(const struct site_map *map, const struct group_report *report,
                   const struct group_state *state)
{
    const struct site_group *group = &map->groups[state->number];
    uint32_t self = site_map_bit(map, state->server);

    if (map->version == 0 || self == 0 ||
        ((site_map_holders(map, state->number) | group->voters | group->learners) & self) != 0)
        return false;
    if (state->configuration_index <= group->index)
        return true;
    /* The map misses a learner that came and went between two reports. And a deposed leader may
     * have a configuration that was never committed, at any index. */
    return report != NULL && report->map_version == map->version && report->index != 0 &&
           ((report->voters | report->learners) & self) == 0 &&
           (state->configuration_index <= report->index || state->last_term < report->term);
}

const char *move_text(const struct move *move)
{
    static const char *const changes[] = {
        [GROUP_ADD_LEARNER] = "adding learner",
        [GROUP_PROMOTE] = "promoting learner",
        [GROUP_DEMOTE] = "demoting voter",
        [GROUP_REMOVE] = "removing member",
    };

    if (move->kind == MOVE_VERIFY)
        return "verifying the replicas that stay before removing member";
    return move->kind == MOVE_CHANGE ? changes[move->change] : "transferring leadership to node";
}
