/*
 * The states of a replica, as in node/cluster/replica and node/cluster/repair/rejoin_thread.c.
 *
 *     absent --the map wants it--> LOST --admitted, copied--> READY --caught up--> WHOLE
 *        ^                          | ^                         ^                   |  |
 *        '--unwanted: LOG_DROP------' |                         '--copied--BEHIND<--'  |
 *                                     '------its removal is committed------------------'
 *
 * `rejoin.state` is on the node's disk. In LOST, its log and store count for nothing, whether they
 * are lost, being deleted or not there yet. `rejoin.waiting` says that the group is not started.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replication/raft/group_arbiter.h"
#include "replication/raft/group_message.h"
#include "storage/base/check.h"
#include "tests/sim/sim_members_internal.h"

enum {
    REQUEST_EVERY_MS = 120,
    COPY_MS = 500,       /* A copy takes at most this long. */
    LACKS_MS = 500,      /* How long the leader has to say that a replica is behind. */
    GIVE_UP_MS = 1500,   /* How long a replica that is behind waits for an offer. */
    REBALANCE_MS = 1000, /* A node leads for so long before it transfers to the preferred one. */
};

static void set_state(struct sim_replica *replica, enum sim_rejoin_state state)
{
    buf_unref(replica->rejoin.configuration);
    replica->rejoin = (struct sim_rejoin){
        .state = state, .waiting = replica->rejoin.waiting, .begun_ms = replica->node->sim->now_ms};
}

void sim_members_open(struct sim_node *node)
{
    struct sim *sim = node->sim;
    struct sim_member *member = sim_member_of(node);

    member->memory =
        (struct sim_memory){.map_version = member->saved_map_version, .led_since_ms = sim->now_ms};
    memset(member->reports.nodes, 0, sizeof member->reports.nodes);
    memset(member->reports.groups, 0, SIM_GROUPS_MAX * sizeof *member->reports.groups);
    sim_members_take_map(node,
                         sim_members_version_at(sim, node->replicas[SIM_META].store.sealed_index));
    for (uint32_t g = 0; g < sim->group_count; g++) {
        struct sim_replica *replica = &node->replicas[g];
        struct group_state state;

        if (sim_is_arbiter(replica))
            group_set_arbiter(replica->group, sim->lag_max);
        group_state(replica->group, &state);
        if (!group_is_empty(replica->group) || replica->rejoin.state != SIM_WHOLE ||
            (member->founds && state.term == 0))
            continue;
        if ((member->founds || node->server > sim->members->founders) &&
            group_start(replica->group, 0) != ERR_NOT_FOUND)
            sim_found(sim, replica, "MEMBERS: an absent replica starts");
        replica->rejoin.waiting = true;
    }
}

/* ---- The leader's side of staging ---------------------------------------------------------- */

/* The first entry that a follower can get from this log. */
static uint64_t first_entry(const struct sim_replica *replica, const struct group_state *state)
{
    uint64_t first = state->first;
    uint32_t oldest, current;

    if (first > 1 && first <= state->last && state->snapshot != first - 1)
        first++;
    log_range(replica->node->log, &oldest, &current);
    while (first <= replica->store.sealed_index &&
           group_position(replica->group, first) >> 32 < oldest)
        first++;
    return first;
}

static bool may_offer(const struct sim_replica *replica, const struct group_state *state)
{
    return state->ready ||
           (state->leading && sim_members_rule(replica->node->sim, SIM_MEMBERS_EARLY));
}

static void offer(struct sim_replica *replica, const struct group_state *state,
                  const struct sim_read *request)
{
    struct sim_note note = {.kind = SIM_NOTE_OFFER, .attempt = request->attempt};
    struct group_install *install = &note.offer.install;
    struct buf *configuration;

    install->index = replica->store.sealed_index > 0 ? replica->store.sealed_index : 1;
    install->until = state->last;
    install->until_term = state->term;
    if (group_snapshot_at(replica->group, install->index, &install->term,
                          &install->configuration_index, &configuration) != ERR_OK)
        return;
    CHECK(configuration->size <= SIM_CONFIGURATION_MAX);
    memcpy(note.offer.configuration, configuration->bytes, configuration->size);
    install->configuration_size = configuration->size;
    buf_unref(configuration);
    note.offer.hash = replica->node->sim->chains[replica->number].hash[install->index];
    note.offer.first = first_entry(replica, state);
    sim_members_send(replica, request->requester, &note);
}

/* Whether a node without a log may have the snapshot. If not, work towards that. */
static bool admits(struct sim_replica *replica, const struct group_state *state, uint64_t server)
{
    struct sim *sim = replica->node->sim;
    struct sim_store *store = &replica->store;

    sim_members_check_leader(replica, state);
    if (sim_members_rule(sim, SIM_MEMBERS_ADMIT) && !move_admits(state, server)) {
        if (sim_members_rule(sim, SIM_MEMBERS_LOST))
            sim_holding_of(replica)->lost |= sim_node_bit(server);
        return false;
    }
    if (store->sealed_index >= state->configuration_index ||
        !sim_members_rule(sim, SIM_MEMBERS_SEAL))
        return true;
    sim_store_seal(replica);
    return false;
}

void sim_members_take_request(struct sim_replica *replica, uint64_t from,
                              const struct sim_note *note)
{
    struct sim_read request = {.requester = from, .attempt = note->attempt};
    struct group_state state;

    if (group_leader(replica->group) != replica->node->server || sim_is_arbiter(replica))
        return;
    group_state(replica->group, &state);
    if (!note->no_log) {
        if (may_offer(replica, &state))
            offer(replica, &state, &request);
    } else if (state.ready && admits(replica, &state, from)) {
        sim_check_begin_read(replica, request);
    }
}

void sim_members_respond(struct sim_replica *replica, const struct sim_read *read)
{
    struct group_state state;

    group_state(replica->group, &state);
    if (admits(replica, &state, read->requester))
        offer(replica, &state, read);
}

/* ---- Staging ------------------------------------------------------------------------------- */

static bool is_wanted(const struct sim_replica *replica)
{
    const struct site_map *map = sim_map_of(replica->node);

    return replica->number == SIM_META || map->version == 0 ||
           (site_map_bit(map, replica->node->server) & site_map_holders(map, replica->number)) != 0;
}

static bool is_staging(const struct sim_replica *replica)
{
    return replica->rejoin.state == SIM_LOST || replica->rejoin.state == SIM_BEHIND;
}

static bool may_go_on(const struct sim_replica *replica)
{
    return replica->rejoin.state == SIM_BEHIND && !replica->rejoin.bare;
}

/* Send a request to the node that has reported that it leads, or else to all that may. */
static void request(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);
    const struct site_map *map = sim_map_of(replica->node);
    const struct site_group *group = &map->groups[replica->number];
    struct group_report report =
        reports_group(&sim_member_of(replica->node)->reports, replica->number);
    struct sim_note note = {.kind = SIM_NOTE_REQUEST, .no_log = replica->rejoin.state == SIM_LOST};

    if (holding->attempt == 0)
        holding->attempt = ++sim->serial;
    note.attempt = holding->attempt;
    holding->request_at_ms = sim->now_ms + REQUEST_EVERY_MS;
    if (reports_is_valid(report.at_ms, sim->now_ms))
        sim_members_send(replica, report.leader, &note);
    else
        SITE_EACH (at, group->target | group->voters | group->learners)
            sim_members_send(replica, map->nodes[at].id, &note);
}

void sim_members_take_offer(struct sim_replica *replica, const struct sim_note *note)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);

    if (note->attempt != holding->attempt)
        return;
    holding->attempt = 0;
    holding->offer = note->offer;
    holding->fetched_at_ms = sim->now_ms + 1 + sim_rand(sim, sim_chance(sim, 1, 4) ? COPY_MS : 20);
    if (!sim->calm && sim_chance(sim, 1, 30))
        holding->fetched_at_ms += sim_rand(sim, 8 * COPY_MS);
}

static void start(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;

    replica->rejoin.waiting = false;
    replica->commit_seen = 0;
    sim_holding_of(replica)->attempt = 0;
    if (sim_is_arbiter(replica))
        group_set_arbiter(replica->group, sim->lag_max);
    if (sim_store_open(replica) && sim_rejoin_install(replica) &&
        group_start(replica->group, replica->store.index) != ERR_OK)
        sim_found(sim, replica, err_detail());
}

static void give_up(struct sim_replica *replica)
{
    sim_members_trace(replica, "starts again with its own log");
    set_state(replica, SIM_WHOLE);
    start(replica);
}

static void start_staged(struct sim_replica *replica, const struct sim_offer *offer,
                         struct group_install install)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;
    bool was_lost = rejoin->state == SIM_LOST;

    sim_members_trace(replica, "installs snapshot %" PRIu64 ", until %" PRIu64, install.index,
                      install.until);
    if (was_lost)
        sim_members_check_no_voter(replica, "MEMBERS: a voter starts without its log");
    set_state(replica, SIM_READY);
    rejoin->was_lost = was_lost;
    rejoin->configuration = buf_new(install.configuration_size);
    CHECK(rejoin->configuration != NULL);
    memcpy(rejoin->configuration->bytes, offer->configuration, install.configuration_size);
    install.configuration = rejoin->configuration->bytes;
    rejoin->install = install;
    replica->store = (struct sim_store){.sealed_index = install.index, .sealed_hash = offer->hash};
    if (replica->number == SIM_META)
        sim_members_take_map(replica->node, sim_members_version_at(sim, install.index));
    sim->members->histories[replica->number].wiped &= ~sim_node_bit(replica->node->server);
    if (was_lost) /* A copy verifies each file. */
        sim->members->histories[replica->number].corrupt &= ~sim_node_bit(replica->node->server);
    sim->counters->staged++;
    sim_members_aim(sim, sim_node_bit(replica->node->server));
    start(replica);
}

static void take_snapshot(struct sim_replica *replica, const struct sim_offer *offer)
{
    bool lost = replica->rejoin.state == SIM_LOST;
    uint64_t certain = sim_holding_of(replica)->certain;
    struct group_install install = offer->install;
    struct group_state own;

    group_state(replica->group, &own);
    if (!lost && install.until_term < own.term)
        return;
    replica->rejoin.begun_ms = replica->node->sim->now_ms;
    if (may_go_on(replica) && (certain != 0 ? certain : own.last) + 1 >= offer->first) {
        give_up(replica);
        return;
    }
    if (install.until_term < own.term)
        install.until_term = own.term;
    if (lost)
        install.until = 1; /* A new learner has promised nothing. */
    else if (may_go_on(replica))
        install.until = sim_rejoin_promised(replica, &install);
    if (install.index >= own.snapshot)
        start_staged(replica, offer, install);
}

static void stage(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);

    if (holding->fetched_at_ms != 0) {
        if (holding->fetched_at_ms > sim->now_ms)
            return;
        holding->fetched_at_ms = 0;
        take_snapshot(replica, &holding->offer);
    } else if (may_go_on(replica) && sim->now_ms - replica->rejoin.begun_ms > GIVE_UP_MS) {
        give_up(replica); /* Its vote may be what the others lack. */
    } else if (holding->request_at_ms <= sim->now_ms) {
        request(replica);
    }
}

static void stop(struct sim_replica *replica)
{
    struct sim_holding *holding = sim_holding_of(replica);

    group_stop(replica->group);
    replica->rejoin.waiting = true;
    replica->rejoin.begun_ms = replica->node->sim->now_ms;
    replica->rejoin.lacks_since_ms = 0;
    holding->attempt = holding->fetched_at_ms = 0;
}

/* The product queries the leader, whereas the simulator inspects it directly. */
static bool is_behind(const struct sim_replica *replica, uint64_t certain)
{
    const struct sim_replica *leader = sim_leader(replica->node->sim, replica->number);
    struct group_state state;

    if (leader == NULL || sim_is_arbiter(leader))
        return false;
    group_state(leader->group, &state);
    return may_offer(leader, &state) && certain + 1 < first_entry(leader, &state);
}

/* A learner that is to become a voter has not caught up before it is one. */
static bool has_caught_up(const struct sim_replica *replica, const struct group_state *state)
{
    const struct site_map *map = sim_map_of(replica->node);

    return !state->non_voting ||
           (group_may_vote(replica->group) && state->leader != 0 &&
            (map->groups[state->number].target & site_map_bit(map, state->server)) == 0);
}

static void watch_lag(struct sim_replica *replica, const struct group_state *state)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;
    uint64_t certain = sim_members_rule(sim, SIM_MEMBERS_TAIL) ? state->commit : state->last;

    if (rejoin->state == SIM_READY && has_caught_up(replica, state))
        set_state(replica, SIM_WHOLE);
    if (!state->lacks) {
        rejoin->lacks_since_ms = 0;
    } else if (rejoin->lacks_since_ms == 0) {
        rejoin->lacks_since_ms = sim->now_ms;
    } else if (sim->now_ms - rejoin->lacks_since_ms > LACKS_MS && is_behind(replica, certain)) {
        sim_members_trace(replica, "is behind");
        sim_members_check_behind(replica, state);
        rejoin->bare = rejoin->state == SIM_READY && rejoin->install.until > rejoin->install.index;
        rejoin->state = SIM_BEHIND;
        stop(replica);
        sim_holding_of(replica)->certain = certain;
        sim->counters->fell_behind++;
    }
}

/* ---- Dropping ------------------------------------------------------------------------------ */

static bool may_drop(const struct sim_replica *replica, const struct group_state *state)
{
    const struct sim_node *node = replica->node;
    const struct site_map *map = sim_map_of(node);
    struct group_report report;

    if (is_wanted(replica) ||
        sim_members_version_at(node->sim, node->replicas[SIM_META].store.index) != map->version)
        return false;
    report = reports_group(&sim_member_of(node)->reports, state->number);
    return !sim_members_rule(node->sim, SIM_MEMBERS_DROP) ||
           move_may_drop(map, sim_members_rule(node->sim, SIM_MEMBERS_REPORT) ? &report : NULL,
                         state);
}

static void delete_store(struct sim_replica *replica)
{
    sim_members_trace(replica, "deletes its replica");
    sim_members_check_no_voter(replica, "MEMBERS: a voter deletes its replica");
    stop(replica);
    set_state(replica,
              sim_members_rule(replica->node->sim, SIM_MEMBERS_LIST) ? SIM_LOST : SIM_WHOLE);
    replica->store = (struct sim_store){0};
    replica->node->sim->counters->dropped++;
    sim_members_aim(replica->node->sim, sim_node_bit(replica->node->server));
}

static void tick_stopped(struct sim_replica *replica)
{
    const struct sim_node *node = replica->node;
    struct group_state state;

    if ((replica->number != SIM_META && is_staging(&node->replicas[SIM_META])) ||
        !group_is_durable(replica->group))
        return;
    if (is_wanted(replica)) {
        if (!is_staging(replica))
            set_state(replica, SIM_LOST);
        stage(replica);
        return;
    }
    if (replica->rejoin.state == SIM_BEHIND) {
        group_state(replica->group, &state);
        if (may_drop(replica, &state))
            delete_store(replica);
        else if (sim_members_rule(node->sim, SIM_MEMBERS_SURPLUS))
            stage(replica);
        return;
    }
    sim_holding_of(replica)->attempt = sim_holding_of(replica)->fetched_at_ms = 0;
    if (group_is_empty(replica->group))
        set_state(replica, SIM_WHOLE);
    else
        group_drop(replica->group);
}

/* ---- Leading ------------------------------------------------------------------------------- */

static uint64_t preferred_successor(const struct site_map *map, const struct group_state *state)
{
    uint64_t preferred = map->nodes[map->groups[state->number].leader].id;

    for (uint32_t i = 0; i < state->servers; i++)
        if (state->peers[i].server == preferred && preferred != state->server &&
            state->peers[i].caught_up && !state->peers[i].learner)
            return preferred;
    return 0;
}

/* A member that responds has a log, so its request was a late one. */
static uint32_t may_be_lost(const struct group_state *state)
{
    uint32_t nodes = 0;

    for (uint32_t i = 0; i < state->servers; i++)
        if ((!state->peers[i].learner || state->peers[i].match > 0) && !state->peers[i].online)
            nodes |= sim_node_bit(state->peers[i].server);
    return nodes;
}

static void move_members(struct sim_replica *replica, struct group_state *state)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);
    const struct site_map *map = sim_map_of(replica->node);
    uint64_t lost[SIM_NODES_MAX], to = 0;
    uint32_t lost_count = 0;
    struct move move;

    if (!state->ready)
        holding->followed_ms = sim->now_ms;
    if (!state->ready && !sim_members_rule(sim, SIM_MEMBERS_MANAGE))
        return;
    SITE_EACH (server, holding->lost)
        lost[lost_count++] = server;
    if (!sim_members_rule(sim, SIM_MEMBERS_FENCE) && state->ready) {
        static struct site_map unfenced;

        unfenced = *map;
        unfenced.groups[state->number].index = UINT64_MAX;
        map = &unfenced;
    }
    move = sim_members_move(replica, map, lost, lost_count);
    holding->lost &= state->leading ? may_be_lost(state) : 0;
    if (move.kind != MOVE_NONE)
        sim_members_trace(replica, "map %" PRIu64 ": %s %" PRIu64, map->version, move_text(&move),
                          move.server);
    if (move.kind == MOVE_CHANGE) {
        group_state(replica->group, state);
        sim_members_check_leader(replica, state);
        sim_members_aim(sim, sim_node_bit(state->server) | sim_node_bit(move.server));
    } else if (move.kind == MOVE_TRANSFER) {
        to = move.server;
    } else if (move.kind == MOVE_NONE && sim->now_ms - holding->followed_ms >= REBALANCE_MS) {
        to = preferred_successor(map, state);
    }
    if (to == 0)
        return;
    holding->followed_ms = sim->now_ms;
    sim->counters->transfers += group_transfer(replica->group, to) == ERR_OK;
}

/* A run is too short for so many nodes to come and go. A late PONG has no other effect. */
static void meet_former_members(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;

    if (!sim->members->old || !sim_chance(sim, 1, 100))
        return;
    for (uint64_t i = 1; i <= GROUP_SERVERS_MAX; i++) {
        struct group_message *message = group_message_new(GROUP_PONG, 0, 0);

        CHECK(message != NULL);
        group_receive(replica->group, SIM_NODES_MAX + i, message);
    }
}

void sim_members_tick_replica(struct sim_replica *replica)
{
    struct group_state state;

    if (replica->rejoin.waiting) {
        tick_stopped(replica);
        return;
    }
    group_state(replica->group, &state);
    sim_members_check_leader(replica, &state);
    if (may_drop(replica, &state)) {
        delete_store(replica);
        return;
    }
    sim_check_state(replica, &state);
    sim_members_check_running(replica, &state);
    meet_former_members(replica);
    if (sim_map_of(replica->node)->version > 0)
        move_members(replica, &state);
    watch_lag(replica, &state);
}
