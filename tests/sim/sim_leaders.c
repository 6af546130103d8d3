#include "tests/sim/sim_leaders.h"

#include <string.h>

#include "client/common/protocol/level.h"
#include "node/cluster/membership/leadership.h"
#include "node/cluster/membership/placement.h"
#include "replication/raft/group_announce.h"

enum {
    TICK_MS = 100,
    BY_SLOT_LEVEL = LEVEL_LEADERS_BY_ID - 1,
    SPREAD_LEVEL = LEVEL_ONE_LEADER - 1,
    LOAD = 10,
    SETTLE_MS = SIM_CALENDAR + 3 * LEADERSHIP_REBALANCE_MS,
    WATCH_MS = 2 * LEADERSHIP_REBALANCE_MS,
};

enum rule { ALL_ON, SORT, GATE, UNSEEN, DECLINE, LEARN, GATHER, PRIORITY, RULES_END };

static bool enabled;
static enum rule off;

static struct {
    uint32_t old_level; /* What a machine supports until it is upgraded. */
    uint64_t transfers;
    struct machine {
        struct members members;
        uint32_t site_level; /* As far as it knows. */
        bool old, drained;
        uint64_t followed_ms[SIM_GROUPS_MAX]; /* When it last did not lead, or tried to transfer. */
    } machines[SIM_NODES_MAX];
} site;

bool sim_leaders_choose(const char *rule)
{
    static const char *const names[RULES_END] = {"",        "SORT",  "GATE",   "UNSEEN",
                                                 "DECLINE", "LEARN", "GATHER", "PRIORITY"};

    enabled = true;
    for (int i = SORT; rule != NULL && i < RULES_END; i++)
        if (strcmp(rule, names[i]) == 0)
            off = (enum rule)i;
    return rule == NULL || off != ALL_ON;
}

static void shuffle(struct sim *sim, struct options *options)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        uint32_t other = sim_rand(sim, i + 1);

        options->cluster.nodes[i].id = options->cluster.nodes[other].id;
        options->cluster.nodes[other].id = i + 1;
    }
}

void sim_leaders_begin(struct sim *sim)
{
    struct options options = {.cluster.node_count = sim->node_count};
    bool upgrading, finalized;

    if (!enabled)
        return;
    memset(&site, 0, sizeof site);
    upgrading = sim_chance(sim, 2, 3);
    finalized = !upgrading && sim_chance(sim, 2, 3);
    site.old_level = sim_chance(sim, 1, 2) ? BY_SLOT_LEVEL : SPREAD_LEVEL;
    sim->group_count = SIM_GROUPS_MAX;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        if (i == 0 || !upgrading)
            shuffle(sim, &options);
        options.node.id = i + 1;
        members_init(&site.machines[i].members, &options);
        site.machines[i].site_level = finalized ? LEVEL : site.old_level;
        site.machines[i].old = upgrading && sim_chance(sim, 1, 2);
    }
}

/* ---- What a node does ---------------------------------------------------------------------- */

/* As node/cluster/health/peer_reports.c. */
static void receive_reports(struct sim *sim, uint32_t at)
{
    struct members *members = &site.machines[at].members;

    for (uint32_t slot = 0; slot < members->count; slot++) {
        uint64_t from = members->list[slot].id - 1;
        struct peer_health *health = &members->list[slot].health;
        bool connected = sim->nodes[from].up && !sim->cut[at][from] && !sim->cut[from][at];
        uint32_t level = site.machines[from].old ? site.old_level : LEVEL;

        if (off == LEARN && level > SPREAD_LEVEL)
            level = SPREAD_LEVEL;
        health->level = connected ? level : off == UNSEEN ? LEVEL : 0;
        if (!connected || off == DECLINE)
            continue;
        for (uint32_t k = 0; k < sim->group_count; k++)
            health->seal_request[k] = site.machines[from].drained ? PEER_HEALTH_DECLINES : 0;
        health->reported_ms = sim->now_ms;
    }
}

/* The rule of releases below LEVEL_LEADERS_BY_ID. */
static uint64_t rebalance_by_slot(const struct members *members, const struct group_state *state,
                                  uint64_t now_ms)
{
    const struct member *preferred = &members->list[state->number % members->count];

    for (uint32_t i = 0; i < state->servers; i++)
        if (state->peers[i].server == preferred->id && preferred->id != state->server &&
            state->peers[i].online && state->peers[i].match + LEADERSHIP_LAG_MAX >= state->last &&
            peer_health_seal_request(&preferred->health, state->number, now_ms) == 0)
            return preferred->id;
    return 0;
}

static uint64_t rebalance(const struct machine *machine, const struct group_state *state,
                          uint64_t now_ms)
{
    const struct members *members = &machine->members;
    uint32_t level = off == GATE && !machine->old ? LEVEL : machine->site_level;
    uint64_t preferred = placement_preferred_leader(members, state->number, level);
    uint64_t to = leadership_rebalance(members, state, level, now_ms);

    if ((machine->old && site.old_level == BY_SLOT_LEVEL) || off == SORT)
        return rebalance_by_slot(members, state, now_ms);
    if (off == GATHER && to != preferred)
        return 0;
    if (off == PRIORITY && state->server != preferred && placement_has_one_leader(members, level))
        return leadership_healthy_successor(members, state, level, now_ms);
    return to;
}

static void transfer(struct sim *sim, struct machine *machine, struct sim_replica *replica)
{
    uint64_t *followed_ms = &machine->followed_ms[replica->number];
    struct group_state state;
    uint64_t to;

    group_state(replica->group, &state);
    if (!state.ready) {
        *followed_ms = sim->now_ms;
        return;
    }
    if (machine->drained)
        to = leadership_any_successor(&machine->members, &state, machine->site_level, sim->now_ms);
    else if (sim->now_ms - *followed_ms < LEADERSHIP_REBALANCE_MS)
        to = 0;
    else
        to = rebalance(machine, &state, sim->now_ms);
    if (to == 0)
        return;
    *followed_ms = sim->now_ms;
    site.transfers++;
    sim->counters->transfers += group_transfer(replica->group, to) == ERR_OK;
}

static uint64_t scanner_of(const struct sim *sim, const struct sim_replica *leader)
{
    const struct machine *machine = &site.machines[leader->node->server - 1];
    struct group_state state;

    group_state(leader->group, &state);
    if (!state.ready || leader->number == 0)
        return 0;
    return leadership_scanner(&machine->members, &state, sim->group_count - 1, machine->site_level,
                              sim->now_ms);
}

/* As node/cluster/shard/shard_query.c. Raft's invariants have to hold with these heartbeats. */
static void delegate_scan(const struct sim *sim, struct sim_replica *replica)
{
    uint64_t scanner = scanner_of(sim, replica);

    if (scanner != 0)
        group_announce_commit(replica->group, scanner);
}

static bool has_old_machine(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->node_count; i++)
        if (site.machines[i].old)
            return true;
    return false;
}

void sim_leaders_turn(struct sim *sim)
{
    if (!enabled || sim->now_ms % TICK_MS != 0)
        return;
    for (uint32_t i = 0; i < sim->node_count; i++) {
        struct machine *machine = &site.machines[i];

        if (!sim->calm && sim_chance(sim, 1, 40))
            machine->drained = !machine->drained;
        if (!sim->calm && !sim->nodes[i].up && sim_chance(sim, 1, 40))
            machine->old = false;
        if (!sim->calm && !has_old_machine(sim) && sim_chance(sim, 1, 40))
            machine->site_level = LEVEL;
        if (!sim_node_runs(&sim->nodes[i]))
            continue;
        receive_reports(sim, i);
        for (uint32_t k = 0; k < sim->group_count; k++) {
            delegate_scan(sim, &sim->nodes[i].replicas[k]);
            transfer(sim, machine, &sim->nodes[i].replicas[k]);
        }
    }
}

/* ---- The trial ----------------------------------------------------------------------------- */

/* Without --rejoin, a replica never catches up once the leader's log has left it behind. */
static bool has_left_behind(const struct sim_replica *leader, uint64_t server)
{
    struct group_state state;

    group_state(leader->group, &state);
    for (uint32_t i = 0; i < state.servers; i++)
        if (state.peers[i].server == server)
            return state.peers[i].behind;
    return false;
}

enum trial { UNDISTURBED, DRAINED, CUT, KILLED, FROZEN, TRIALS };

/* The node that has to lead a group at the end of a trial that disturbs `victim`; 0: any may. */
static uint64_t expected_leader(const struct sim *sim, uint32_t group, enum trial trial,
                                uint64_t victim)
{
    uint64_t preferred = group == 0 ? 1 : 1 % sim->node_count + 1;

    if (has_old_machine(sim))
        return trial == UNDISTURBED && site.old_level == SPREAD_LEVEL ? group % sim->node_count + 1
                                                                      : 0;
    if (trial == UNDISTURBED)
        return preferred;
    if (trial == CUT || group == 0)
        return 0;
    for (uint32_t i = 0; i < sim->node_count && trial != DRAINED; i++)
        if (site.machines[i].site_level != LEVEL)
            return 0; /* For all that this one knows, the victim runs an older release. */
    return victim == preferred ? preferred + 1 : preferred;
}

static void check_leaders(struct sim *sim, enum trial trial, uint64_t victim)
{
    for (uint32_t k = 0; k < sim->group_count; k++) {
        struct sim_replica *leader = sim_leader(sim, k);
        uint64_t expected = expected_leader(sim, k, trial, victim);

        if (leader == NULL)
            sim_found(sim, NULL, "LEADERS: a group has no leader");
        else if (site.machines[leader->node->server - 1].drained)
            sim_found(sim, leader, "LEADERS: a drained node leads");
        else if (expected != 0 && leader->node->server != expected &&
                 !has_left_behind(leader, expected))
            sim_found(sim, leader, "LEADERS: the preferred node or its stand-in does not lead");
    }
}

/* The others need a quorum without the victim, so none of them may have been left behind. */
static bool can_lose_a_node(struct sim *sim)
{
    for (uint32_t k = 0; k < sim->group_count; k++) {
        const struct sim_replica *leader = sim_leader(sim, k);

        for (uint64_t server = 1; server <= sim->node_count; server++)
            if (leader == NULL || has_left_behind(leader, server))
                return false;
    }
    return true;
}

static void check_scanners(struct sim *sim, enum trial trial, uint64_t victim)
{
    uint32_t scans[SIM_NODES_MAX + 1] = {0}, shard_count = sim->group_count - 1;
    bool all_can_scan = trial == UNDISTURBED && sim->node_count >= 3 && !has_old_machine(sim) &&
                        can_lose_a_node(sim);

    for (uint32_t k = 1; k < sim->group_count; k++) {
        struct sim_replica *leader = sim_leader(sim, k);
        uint64_t scanner = scanner_of(sim, leader);

        if (scanner == victim && trial != UNDISTURBED && trial != CUT)
            sim_found(sim, leader, "LEADERS: a scan goes to a node that is drained or silent");
        if (++scans[scanner != 0 ? scanner : leader->node->server] > shard_count / 2 &&
            all_can_scan)
            sim_found(sim, leader, "LEADERS: one node scans more than half of the shards");
    }
}

/* Returns the trial that has begun. */
static enum trial disturb(struct sim *sim, enum trial trial, uint32_t a, uint32_t b)
{
    if ((trial == KILLED || trial == FROZEN) && !can_lose_a_node(sim))
        return UNDISTURBED;
    sim->cut[a][b] = sim->cut[b][a] = trial == CUT;
    if (trial == FROZEN)
        sim->nodes[a].paused_until_ms = sim->now_ms + SETTLE_MS + WATCH_MS - SIM_CALENDAR + 1;
    if (trial == KILLED) {
        sim_node_crash(&sim->nodes[a], MEM_DISK_PROCESS);
        sim->nodes[a].start_at_ms = sim->now_ms + SETTLE_MS + WATCH_MS - SIM_CALENDAR + 1;
    }
    return trial;
}

void sim_leaders_trial(struct sim *sim, void (*step)(struct sim *sim, uint32_t load))
{
    enum trial trial;
    uint32_t a, b;

    if (!enabled)
        return;
    trial = sim->node_count < 3 ? UNDISTURBED : (enum trial)sim_rand(sim, TRIALS);
    a = sim_chance(sim, 1, 2) ? 1 % sim->node_count : sim_rand(sim, sim->node_count);
    b = (a + 1) % sim->node_count;
    for (uint32_t i = 0; i < sim->node_count; i++)
        site.machines[i].drained = trial == DRAINED && i == a;
    for (uint32_t ms = 0; ms < SETTLE_MS + WATCH_MS && sim->finding[0] == '\0'; ms++) {
        if (ms == SIM_CALENDAR) /* By now, all delayed messages have arrived. */
            trial = disturb(sim, trial, a, b);
        if (ms == SETTLE_MS)
            site.transfers = 0;
        step(sim, LOAD);
    }
    if (sim->finding[0] == '\0' && site.transfers > 0)
        sim_found(sim, NULL, "LEADERS: leadership keeps moving");
    if (sim->finding[0] == '\0')
        check_leaders(sim, trial, a + 1);
    if (sim->finding[0] == '\0')
        check_scanners(sim, trial, a + 1);
    sim->cut[a][b] = sim->cut[b][a] = false;
    site.machines[a].drained = false;
}
