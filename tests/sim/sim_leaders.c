#include <string.h>

#include "node/cluster/membership/leadership.h"
#include "replication/raft/disk_health.h"
#include "replication/raft/group_announce.h"
#include "replication/raft/group_timeout.h"
#include "storage/base/check.h"
#include "tests/sim/sim_leaders_internal.h"

enum {
    TICK_MS = LEADER_HEALTH_TICK_MS,
    BROKER_MS = 2500, /* The product waits longer for a broker. */
    LEAVE_AGAIN_MS = 1000,
    LARGE_REPLICAS = 3,
};

enum rule { ALL_ON, DECLINE, GATHER, UNWELL, PROBATION, INVITE, STALL, RULES_END };

static bool enabled;
static enum rule off;
static struct sim_leaders site;

bool sim_leaders_choose(const char *rule)
{
    static const char *const names[RULES_END] = {"",          "DECLINE", "GATHER", "UNWELL",
                                                 "PROBATION", "INVITE",  "STALL"};

    enabled = true;
    for (int i = DECLINE; rule != NULL && i < RULES_END; i++)
        if (strcmp(rule, names[i]) == 0)
            off = (enum rule)i;
    return rule == NULL || off != ALL_ON;
}

bool sim_leaders_are_on(void)
{
    return enabled;
}

struct sim_leaders *sim_leaders_site(void)
{
    return &site;
}

static void shuffle(struct sim *sim, struct options *options)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        uint32_t other = sim_rand(sim, i + 1);

        options->cluster.nodes[i].id = options->cluster.nodes[other].id;
        options->cluster.nodes[other].id = i + 1;
    }
}

/* All nodes still vote in all groups, but the map says that the site is large. */
static void spread_leaders(const struct sim *sim, struct members *members)
{
    struct site_map *map = &members->map;

    members->version = map->version = 1;
    map->settings.replicas = LARGE_REPLICAS;
    for (uint32_t at = 0; at < sim->node_count; at++)
        map->nodes[at] = (struct site_node){.id = at + 1};
    for (uint32_t k = 0; k < sim->group_count; k++)
        map->groups[k] =
            (struct site_group){.target = (1u << sim->node_count) - 1, .leader = (uint8_t)k};
}

void sim_leaders_begin(struct sim *sim)
{
    struct options options = {.cluster.node_count = sim->node_count};

    if (!enabled)
        return;
    memset(&site, 0, sizeof site);
    site.is_large = sim->node_count > LARGE_REPLICAS && sim_chance(sim, 3, 4);
    sim->group_count = SIM_GROUPS_MAX;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        shuffle(sim, &options);
        options.node.id = i + 1;
        members_init(&site.machines[i].members, &options);
        if (site.is_large)
            spread_leaders(sim, &site.machines[i].members);
    }
}

/* ---- Reports ------------------------------------------------------------------------------- */

/* As node/cluster/health/peer_reports.c. */
static void receive_declines(struct sim *sim, uint32_t at)
{
    struct members *members = &site.machines[at].members;

    for (uint32_t slot = 0; slot < members->count; slot++) {
        uint64_t from = members->list[slot].id - 1;
        struct peer_health *health = &members->list[slot].health;
        bool connected = sim->nodes[from].up && !sim->cut[at][from] && !sim->cut[from][at];

        if (!connected || off == DECLINE)
            continue;
        for (uint32_t k = 0; k < sim->group_count; k++)
            health->seal_request[k] = site.machines[from].drained ? PEER_HEALTH_DECLINES : 0;
        health->reported_ms = sim->now_ms;
    }
}

/* As node/cluster/health/disk_watch.c. */
static void assess(struct sim *sim, struct sim_node *node, struct sim_machine *machine)
{
    static const uint32_t ignored[RULES_END] = {
        [GATHER] = PEER_GATHERS, [UNWELL] = PEER_UNWELL, [PROBATION] = PEER_ON_PROBATION};
    struct leader_facts facts = {
        .now_ms = sim->now_ms,
        .election_ms = SIM_ELECTION_MS,
        .meta_leader = group_leader(node->replicas[0].group),
        .first_shard_leader = group_leader(node->replicas[1].group),
        .lacks_broker = site.lacks_broker && off != INVITE,
    };

    leader_health_assess(&machine->health, &machine->members, &facts);
    MEMBERS_EACH (slot, id, &machine->members) {
        struct leader_report report = leader_health_report(&machine->health, slot);
        struct bytes bytes = {0};

        machine->members.list[slot].health.rating &= ~ignored[off];
        if (id == node->server)
            continue;
        leader_health_put_report(&report, &bytes);
        CHECK(!bytes.failed);
        sim_net_send_note(sim, &node->replicas[0], id, bytes.data, bytes.size);
        bytes_fini(&bytes);
    }
}

bool sim_leaders_receive(struct sim *sim, const struct sim_mail *mail)
{
    struct sim_machine *machine = &site.machines[mail->to - 1];
    struct leader_report report;

    if (!enabled || !mail->note)
        return true;
    CHECK(leader_health_get_report(reader_on(mail->bytes, mail->size), &report) == ERR_OK);
    leader_health_receive(&machine->health, &machine->members, mail->from, &report, sim->now_ms);
    return false;
}

/* ---- Transfers ----------------------------------------------------------------------------- */

/* As node/cluster/replica/replica_hand_over.c. */
static uint64_t choose(const struct sim *sim, const struct sim_machine *machine,
                       const struct group_state *state)
{
    const struct members *members = &machine->members;
    uint64_t now_ms = sim->now_ms, led_ms = now_ms - machine->followed_ms[state->number];
    uint64_t tried_ms = now_ms - machine->tried_ms[state->number];

    if (machine->drained)
        return leadership_any_successor(members, state, now_ms);
    if (site.lacks_broker && state->number == 0)
        return led_ms >= BROKER_MS ? leadership_next_successor(members, state, now_ms) : 0;
    if (leadership_is_unwell(members))
        return tried_ms >= LEAVE_AGAIN_MS ? leadership_better_successor(members, state, now_ms) : 0;
    return led_ms >= LEADERSHIP_SETTLE_MS && tried_ms >= LEADERSHIP_RETRY_MS
               ? leadership_rebalance(members, state, now_ms)
               : 0;
}

/* Whether a slow leader has tried to transfer in vain. */
static bool is_stuck(const struct sim *sim, const struct sim_machine *machine,
                     const struct group_state *state)
{
    uint64_t tried_ms = machine->tried_ms[state->number];

    return leadership_is_slow(&machine->members) && leadership_is_unwell(&machine->members) &&
           tried_ms > machine->followed_ms[state->number] &&
           sim->now_ms >= tried_ms + 2 * (uint64_t)SIM_ELECTION_MS &&
           disk_health_can_be_spared(state);
}

static void transfer(struct sim *sim, struct sim_machine *machine, struct sim_replica *replica)
{
    struct group_state state;
    uint64_t to;

    group_state(replica->group, &state);
    if (!state.ready) {
        machine->followed_ms[replica->number] = sim->now_ms;
        return;
    }
    if (group_is_moving(replica->group))
        return;
    if (is_stuck(sim, machine, &state)) {
        group_resign(replica->group);
        sim_node_spread_news(replica->node);
        return;
    }
    to = choose(sim, machine, &state);
    if (to == 0)
        return;
    machine->tried_ms[replica->number] = sim->now_ms;
    sim->counters->transfers += group_transfer(replica->group, to) == ERR_OK;
}

uint64_t sim_leaders_scanner(const struct sim *sim, const struct sim_replica *leader)
{
    const struct sim_machine *machine = &site.machines[leader->node->server - 1];
    struct group_state state;

    group_state(leader->group, &state);
    if (!state.ready || leader->number == 0)
        return 0;
    return leadership_scanner(&machine->members, &state, sim->group_count - 1, sim->now_ms);
}

/* As node/worker_turn.c. Raft's invariants have to hold with early campaigns, and with the
 * heartbeats that delegated scans cause. */
static void tick(struct sim *sim, struct sim_node *node, struct sim_machine *machine)
{
    uint64_t stalled_ms = sim->now_ms - machine->tick_ms;

    machine->tick_ms = sim->now_ms + TICK_MS;
    receive_declines(sim, (uint32_t)node->server - 1);
    assess(sim, node, machine);
    for (uint32_t k = 0; k < sim->group_count; k++) {
        struct sim_replica *replica = &node->replicas[k];
        uint64_t scanner = sim_leaders_scanner(sim, replica);

        if (stalled_ms > 0 && off != STALL)
            group_stalled(replica->group, stalled_ms);
        if (sim->now_ms < machine->started_ms + SIM_ELECTION_MS)
            group_campaign_early(replica->group);
        if (scanner != 0)
            group_announce_commit(replica->group, scanner);
        transfer(sim, machine, replica);
    }
}

void sim_leaders_turn(struct sim *sim)
{
    for (uint32_t i = 0; enabled && i < sim->node_count; i++) {
        struct sim_machine *machine = &site.machines[i];
        struct sim_node *node = &sim->nodes[i];

        if (!sim->calm && sim_chance(sim, 1, 40 * TICK_MS))
            machine->drained = !machine->drained;
        if (!node->up && machine->tick_ms != 0) {
            machine->health = (struct leader_health){0};
            machine->tick_ms = 0;
        }
        if (!sim_node_runs(node))
            continue;
        if (machine->tick_ms == 0)
            machine->started_ms = machine->tick_ms = sim->now_ms + sim_rand(sim, TICK_MS);
        if (machine->tick_ms <= sim->now_ms)
            tick(sim, node, machine);
    }
}
