/*
 * The life of a replica, without a restart of its node.
 *
 *     absent --the map wants it--> requests --offer--> copies --install--> running
 *        ^                             ^                                    |  |
 *        |                             '-------the leader's log is gone-----'  |
 *        '--store deleted<--LOG_DROP durable<--its removal is committed--------'
 *
 * `rejoin.state` is what the node has on its disk, and `rejoin.waiting` says that the group is not
 * started. A node that has lost its disk finds all its replicas absent.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replication/raft/group_arbiter.h"
#include "replication/raft/group_message.h"
#include "storage/base/check.h"
#include "tests/sim/sim_members_internal.h"

enum {
    REQUEST_EVERY_MS = 250,
    COPY_MS = 500,       /* A copy takes at most this long. */
    LOST_VALID_MS = 600, /* For so long a leader remembers that a node has no log. */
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
        if (!group_is_empty(replica->group) || replica->rejoin.state == SIM_READY ||
            (member->founds && state.term == 0))
            continue;
        if ((member->founds || node->server > sim->members->founders) &&
            group_start(replica->group, 0) != ERR_NOT_FOUND)
            sim_found(sim, replica, "MEMBERS: an absent replica starts");
        set_state(replica, SIM_WHOLE);
        replica->rejoin.waiting = true;
        replica->store = (struct sim_store){0};
    }
}

/* ---- The leader's side of staging ---------------------------------------------------------- */

void sim_members_take_request(struct sim_replica *replica, uint64_t from,
                              const struct sim_note *note)
{
    struct sim *sim = replica->node->sim;
    struct sim_read read = {.requester = from, .attempt = note->attempt, .empty = note->empty};

    if (group_leader(replica->group) != replica->node->server || sim_is_arbiter(replica))
        return;
    if (!note->empty) { /* A quorum may need this very node, so it cannot wait for one. */
        sim_members_respond(replica, &read);
        return;
    }
    if (sim_members_rule(sim, SIM_MEMBERS_LOST))
        sim_holding_of(replica)->lost_at_ms[from - 1] = sim->now_ms;
    sim_check_begin_read(replica, read);
}

void sim_members_respond(struct sim_replica *replica, const struct sim_read *read)
{
    struct sim *sim = replica->node->sim;
    struct sim_note note = {.kind = SIM_NOTE_OFFER, .attempt = read->attempt};
    struct group_install *install = &note.offer.install;
    struct group_state state;
    struct buf *configuration;

    group_state(replica->group, &state);
    sim_members_check_leader(replica, &state);
    if (read->empty && sim_members_rule(sim, SIM_MEMBERS_ADMIT) &&
        !move_admits(&state, read->requester))
        return;
    sim_holding_of(replica)->lost_at_ms[read->requester - 1] = 0;
    install->index = replica->store.sealed_index > 0 ? replica->store.sealed_index : 1;
    install->until = state.last;
    install->until_term = state.term;
    if (group_snapshot_at(replica->group, install->index, &install->term,
                          &install->configuration_index, &configuration) != ERR_OK)
        return;
    CHECK(configuration->size <= SIM_CONFIGURATION_MAX);
    memcpy(note.offer.configuration, configuration->bytes, configuration->size);
    install->configuration_size = configuration->size;
    buf_unref(configuration);
    note.offer.hash = sim->chains[replica->number].hash[install->index];
    sim_members_send(replica, read->requester, &note);
}

/* ---- Staging ------------------------------------------------------------------------------- */

static bool is_wanted(const struct sim_replica *replica)
{
    const struct site_map *map = sim_map_of(replica->node);
    const struct site_group *group = &map->groups[replica->number];

    return map->version > 0 && (site_map_bit(map, replica->node->server) &
                                (site_map_holders(map, replica->number) | group->voters)) != 0;
}

static void request(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);
    uint64_t leader = reports_group(&sim_member_of(replica->node)->reports, replica->number).leader;
    struct sim_note note = {.kind = SIM_NOTE_REQUEST, .empty = group_is_empty(replica->group)};

    if (holding->attempt == 0)
        holding->attempt = ++sim->serial;
    note.attempt = holding->attempt;
    holding->request_at_ms = sim->now_ms + REQUEST_EVERY_MS;
    if (leader != 0 && leader != replica->node->server)
        sim_members_send(replica, leader, &note);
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

static void install(struct sim_replica *replica, const struct sim_offer *offer)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;
    struct group_install install = offer->install;
    struct group_state own;

    group_state(replica->group, &own);
    if (own.term > install.until_term)
        return;
    if (!group_is_empty(replica->group) && !rejoin->bare) {
        if (install.index <= own.last && install.term == own.last_term)
            return;
        if (own.last < install.until)
            install.until = own.last;
    }
    if (install.index <= own.snapshot || install.index < replica->store.sealed_index)
        return;
    sim_members_trace(replica, "installs snapshot %" PRIu64 ", until %" PRIu64, install.index,
                      install.until);
    if (group_is_empty(replica->group))
        sim_members_check_no_voter(replica, "MEMBERS: a voter starts without its log");
    set_state(replica, SIM_READY);
    rejoin->was_lost = group_is_empty(replica->group);
    rejoin->configuration = buf_new(install.configuration_size);
    CHECK(rejoin->configuration != NULL);
    memcpy(rejoin->configuration->bytes, offer->configuration, install.configuration_size);
    install.configuration = rejoin->configuration->bytes;
    rejoin->install = install;
    replica->store = (struct sim_store){.sealed_index = install.index, .sealed_hash = offer->hash};
    if (replica->number == SIM_META)
        sim_members_take_map(replica->node, sim_members_version_at(sim, install.index));
    sim->members->histories[replica->number].wiped &= ~sim_node_bit(replica->node->server);
    sim->counters->staged++;
    start(replica);
}

static void stage(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_holding *holding = sim_holding_of(replica);
    struct sim_rejoin *rejoin = &replica->rejoin;

    if (holding->fetched_at_ms != 0) {
        if (holding->fetched_at_ms > sim->now_ms)
            return;
        holding->fetched_at_ms = 0;
        install(replica, &holding->offer);
    } else if (rejoin->state == SIM_BEHIND && sim->now_ms - rejoin->begun_ms > GIVE_UP_MS) {
        sim_members_trace(replica, "starts again with its own log"); /* Its vote may be needed. */
        rejoin->state = rejoin->bare ? SIM_READY : SIM_WHOLE;
        sim_node_crash(replica->node, MEM_DISK_PROCESS);
    } else if (holding->request_at_ms <= sim->now_ms &&
               (rejoin->state == SIM_BEHIND || is_wanted(replica))) {
        request(replica);
    }
}

static void watch_lag(struct sim_replica *replica, const struct group_state *state)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;

    if (rejoin->state == SIM_READY && group_may_vote(replica->group))
        set_state(replica, SIM_WHOLE);
    if (!state->lacks) {
        rejoin->lacks_since_ms = 0;
    } else if (rejoin->lacks_since_ms == 0) {
        rejoin->lacks_since_ms = sim->now_ms;
    } else if (sim->now_ms - rejoin->lacks_since_ms > LACKS_MS) {
        sim_members_trace(replica, "is behind");
        sim_members_check_behind(replica, state);
        group_stop(replica->group);
        rejoin->bare = rejoin->state == SIM_READY;
        rejoin->state = SIM_BEHIND;
        rejoin->waiting = true;
        rejoin->begun_ms = sim->now_ms;
        rejoin->lacks_since_ms = 0;
        sim->counters->fell_behind++;
    }
}

/* ---- Dropping ------------------------------------------------------------------------------ */

static bool may_drop(const struct sim_replica *replica, const struct group_state *state)
{
    const struct sim *sim = replica->node->sim;
    const struct site_map *map = sim_map_of(replica->node);
    struct group_report report =
        reports_group(&sim_member_of(replica->node)->reports, state->number);

    if (!sim_members_rule(sim, SIM_MEMBERS_DROP))
        return map->version > 0 && site_map_node(map, state->server) != NULL && !is_wanted(replica);
    return move_may_drop(map, sim_members_rule(sim, SIM_MEMBERS_REPORT) ? &report : NULL, state);
}

static void drop(struct sim_replica *replica)
{
    struct sim_holding *holding = sim_holding_of(replica);

    sim_members_trace(replica, "drops its replica");
    sim_members_check_no_voter(replica, "MEMBERS: a voter deletes its replica");
    group_drop(replica->group);
    replica->rejoin.waiting = true;
    holding->dropping = true;
    holding->attempt = holding->fetched_at_ms = 0;
    replica->node->sim->counters->dropped++;
    if (!sim_members_rule(replica->node->sim, SIM_MEMBERS_SYNC))
        replica->store = (struct sim_store){0};
}

static void finish_drop(struct sim_replica *replica)
{
    if (!group_is_durable(replica->group))
        return;
    set_state(replica, SIM_WHOLE);
    replica->store = (struct sim_store){0};
    sim_holding_of(replica)->dropping = false;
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
    for (uint32_t i = 0; state->ready && i < sim->node_count; i++)
        if (holding->lost_at_ms[i] != 0 && sim->now_ms - holding->lost_at_ms[i] < LOST_VALID_MS)
            lost[lost_count++] = i + 1;
    if (!sim_members_rule(sim, SIM_MEMBERS_FENCE) && state->ready) {
        static struct site_map unfenced;

        unfenced = *map;
        unfenced.groups[state->number].index = UINT64_MAX;
        map = &unfenced;
    }
    move = move_tick(replica->group, map, lost, lost_count);
    if (move.kind != MOVE_NONE)
        sim_members_trace(replica, "map %" PRIu64 ": %s %" PRIu64, map->version, move_text(&move),
                          move.server);
    if (move.kind == MOVE_CHANGE) {
        group_state(replica->group, state);
        sim_members_check_leader(replica, state);
    } else if (move.kind == MOVE_TRANSFER) {
        to = move.server;
    } else if (sim->now_ms - holding->followed_ms >= REBALANCE_MS) {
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

    if (sim_holding_of(replica)->dropping) {
        finish_drop(replica);
        return;
    }
    if (group_is_empty(replica->group)) {
        stage(replica);
        return;
    }
    group_state(replica->group, &state);
    sim_members_check_leader(replica, &state);
    if (may_drop(replica, &state)) {
        drop(replica);
    } else if (replica->rejoin.waiting) {
        stage(replica);
    } else {
        sim_check_state(replica, &state);
        sim_members_check_running(replica, &state);
        meet_former_members(replica);
        if (sim_map_of(replica->node)->version > 0)
            move_members(replica, &state);
        watch_lag(replica, &state);
    }
}
