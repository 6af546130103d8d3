/*
 * Nodes that lose their log, or fall so far behind that no log reaches back to them. Their groups
 * are not started. They ask the others, take the leader's sealed state, and rejoin with it.
 *
 *     whole --log wiped------------> lost ---all others answered--.
 *       ^                                                         +--> fetch --> ready --start--.
 *       |--its leader tells it so-> behind ---its leader answered-'                             |
 *       '------------------------------ may vote again <----------------------------------------'
 *
 * On its disk a node keeps what the product has in its file `rejoin`: the state, and for `ready`
 * the install. Questions cross cuts of the network. Each is answered at a random time after the
 * start: no more can be relied on. Only one node at a time has lost its log.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/raft/group_alone.h"
#include "storage/base/check.h"
#include "storage/compaction/manifest.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_copies.h"

enum {
    ASK_MS = 400,      /* Until a question is answered, at most. */
    FETCH_MS = 600,    /* Until the leader's state is there, at most. */
    HURRY_MS = 4,      /* Instead of both, in a hurry: while old messages are still on their way. */
    CALM_MS = 50,      /* Instead of both, in the calm. */
    LACKS_MS = 500,    /* How long the leader has to say that a replica is behind. */
    GIVE_UP_MS = 1000, /* How long one that is behind looks for a leader. */
    STRIKE_MS = 60,    /* How soon the leader dies after its state was fetched, at most. */
    LOOK_EVERY_MS = 16,
    FILES_MAX = 1024,
    NAME_SIZE = 48
};

static uint32_t soon(const struct sim_node *node, uint32_t most_ms)
{
    if (node->hurry)
        most_ms = HURRY_MS;
    if (node->sim->calm)
        most_ms = CALM_MS;
    return 1 + sim_rand(node->sim, most_ms);
}

static bool is_waiting(const struct sim_replica *replica)
{
    return replica->rejoin.state == SIM_LOST || replica->rejoin.state == SIM_BEHIND;
}

static void restart(struct sim_node *node, enum mem_disk_crash how)
{
    sim_node_crash(node, how);
    node->start_at_ms = node->sim->now_ms + soon(node, 1500);
}

/* ---- Files --------------------------------------------------------------------------------- */

struct names {
    uint32_t count;
    char names[FILES_MAX][NAME_SIZE];
};

static void add_name(void *arg, const char *name)
{
    struct names *names = arg;

    CHECK(names->count < FILES_MAX && strlen(name) < NAME_SIZE);
    memcpy(names->names[names->count++], name, strlen(name) + 1);
}

static void list(struct mem_disk *mem, const char *dir, struct names *ret_names)
{
    const struct disk *disk = mem_disk_table(mem);

    ret_names->count = 0;
    CHECK(disk->make_dir(disk->ctx, dir) == ERR_OK);
    CHECK(disk->sync_dir(disk->ctx, "/") == ERR_OK);
    CHECK(disk->list(disk->ctx, dir, add_name, ret_names) == ERR_OK);
}

static void empty_dir(struct mem_disk *mem, const char *dir)
{
    static struct names names;
    const struct disk *disk = mem_disk_table(mem);

    list(mem, dir, &names);
    for (uint32_t i = 0; i < names.count; i++) {
        char path[2 * NAME_SIZE];

        (void)snprintf(path, sizeof path, "%s/%s", dir, names.names[i]);
        CHECK(disk->remove(disk->ctx, path) == ERR_OK);
    }
    CHECK(disk->sync_dir(disk->ctx, dir) == ERR_OK);
}

static void copy_dir(struct mem_disk *from, struct mem_disk *to, const char *dir)
{
    static struct names names;

    empty_dir(to, dir);
    list(from, dir, &names);
    for (uint32_t i = 0; i < names.count; i++) {
        char path[2 * NAME_SIZE];
        size_t size = 0;
        uint8_t *bytes;

        (void)snprintf(path, sizeof path, "%s/%s", dir, names.names[i]);
        bytes = mem_disk_get(from, path, &size);
        CHECK(bytes != NULL);
        mem_disk_put(to, path, bytes, size);
        free(bytes);
    }
}

/* ---- Faults -------------------------------------------------------------------------------- */

static bool somebody_is_lost(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->node_count; i++) {
        for (uint32_t k = 0; k < sim->group_count; k++) {
            if (sim->nodes[i].replicas[k].rejoin.was_lost)
                return true;
        }
    }
    return sim_copies_is_busy(sim);
}

static void forget_install(struct sim_rejoin *rejoin)
{
    buf_unref(rejoin->configuration);
    rejoin->configuration = NULL;
}

void sim_rejoin_fini(struct sim_node *node)
{
    for (uint32_t k = 0; k < SIM_GROUPS_MAX; k++)
        forget_install(&node->replicas[k].rejoin);
}

void sim_rejoin_lose_log(struct sim_node *node)
{
    empty_dir(node->disk, "/log");
    sim_rejoin_fini(node);
    for (uint32_t k = 0; k < node->sim->group_count; k++) {
        node->replicas[k].rejoin = (struct sim_rejoin){.state = SIM_LOST, .was_lost = true};
        node->replicas[k].applied_most = 0;
    }
}

/* Both copies of a manifest are damaged. The log is whole. */
static void lose_state(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;

    if (replica->rejoin.state != SIM_WHOLE || replica->store.index < 2)
        return;
    replica->node->hurry = false;
    restart(replica->node, MEM_DISK_PROCESS);
    replica->store = (struct sim_store){0};
    replica->rejoin = (struct sim_rejoin){
        .state = SIM_BEHIND, .was_lost = true, .bare = true, .releases = sim_chance(sim, 1, 2)};
    sim->counters->bare++;
}

static void lose(struct sim_node *node)
{
    struct sim *sim = node->sim;
    bool disk_too = sim_chance(sim, 1, 3);

    node->hurry = sim_chance(sim, 2, 3);
    restart(node, sim_chance(sim, 1, 2) ? MEM_DISK_PROCESS : MEM_DISK_TORN);
    if (disk_too) {
        mem_disk_free(node->disk);
        node->disk = mem_disk_new();
    } else {
        empty_dir(node->disk, "/log");
    }
    for (uint32_t k = 0; k < sim->group_count; k++) {
        struct sim_replica *replica = &node->replicas[k];

        forget_install(&replica->rejoin);
        replica->rejoin = (struct sim_rejoin){.state = SIM_LOST, .was_lost = true};
        if (disk_too)
            replica->store = (struct sim_store){0};
        replica->applied_most = 0;
    }
    sim->counters->wiped++;
}

void sim_rejoin_cut_off(struct sim_node *node, uint32_t ms)
{
    struct sim *sim = node->sim;
    uint32_t at = (uint32_t)node->server - 1;

    for (uint32_t i = 0; i < sim->node_count; i++)
        sim->cut[at][i] = sim->cut[i][at] = i != at;
    sim->heal_at_ms = sim->now_ms + ms;
}

/* The others learn at once that the leader is gone, but it goes on leading for a while. */
static void drop_leader(struct sim *sim)
{
    struct sim_replica *leader = sim_leader(sim, sim_rand(sim, sim->group_count));

    if (leader == NULL)
        return;
    sim_node_spread_news(leader->node);
    sim_rejoin_cut_off(leader->node, 200 + sim_rand(sim, 600));
}

/* The others go on without the leader, perhaps with the vote of a node that has just rejoined. */
static void strike_leader(struct sim *sim)
{
    struct sim_replica *leader = sim_leader(sim, sim->strike_group);

    sim->strike_at_ms = 0;
    memset(sim->cut, 0, sizeof sim->cut);
    if (leader != NULL && sim_chance(sim, 1, 2))
        sim_node_crash(leader->node, MEM_DISK_PROCESS);
    else if (leader != NULL)
        sim_rejoin_cut_off(leader->node, 500 + sim_rand(sim, 2500));
}

void sim_rejoin_faults(struct sim *sim)
{
    bool now = sim->lose_at_ms != 0 && sim->lose_at_ms <= sim->now_ms;
    struct sim_node *node = &sim->nodes[now ? sim->lose_node : sim_rand(sim, sim->node_count)];

    if (now)
        sim->lose_at_ms = 0;
    if (sim->node_count >= 3 && node->up && (now || sim_chance(sim, sim->p_lose_log, 10000)) &&
        !somebody_is_lost(sim))
        lose(node);
    if (sim->copies != NULL && node->up && sim_chance(sim, 3, 10000) && !somebody_is_lost(sim))
        lose_state(&node->replicas[sim_rand(sim, sim->group_count)]);
    if (sim_chance(sim, sim->p_lose_log, 10000))
        drop_leader(sim);
    if (sim->strike_at_ms != 0 && sim->strike_at_ms <= sim->now_ms)
        strike_leader(sim);
}

static bool leads_still(const struct sim_replica *replica)
{
    struct group_state state;

    if (!replica->node->up)
        return false;
    group_state(replica->group, &state);
    return state.leading;
}

/* Votes were just given. A voter may lose its log now, while the old leader still leads. */
void sim_rejoin_elected(const struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    uint32_t at = sim_rand(sim, sim->node_count);
    bool two = false;

    for (uint32_t i = 0; i < sim->node_count; i++)
        two |= &sim->nodes[i] != replica->node &&
               leads_still(&sim->nodes[i].replicas[replica->number]);
    if (sim->calm || &sim->nodes[at] == replica->node || !sim_chance(sim, two ? 4 : 1, 6))
        return;
    sim->lose_at_ms = sim->now_ms + 1 + sim_rand(sim, two ? 20 : 60);
    sim->lose_node = at;
}

/* ---- Asking -------------------------------------------------------------------------------- */

static void begin_asking(struct sim_replica *replica)
{
    struct sim_rejoin *rejoin = &replica->rejoin;

    rejoin->asking = true;
    rejoin->fetch_at_ms = 0;
    rejoin->answers = rejoin->standing_by = 0;
    rejoin->term = rejoin->leader = rejoin->leader_term = 0;
    for (uint32_t i = 0; i < replica->node->sim->node_count; i++) {
        rejoin->ask_at_ms[i] = replica->node->sim->now_ms + soon(replica->node, ASK_MS);
        if (&replica->node->sim->nodes[i] == replica->node)
            rejoin->ask_at_ms[i] = UINT64_MAX;
    }
}

/* A node that has lost its log itself cannot answer: it knows of no term. */
static void ask(struct sim_replica *replica, const struct sim_replica *other)
{
    struct sim_rejoin *rejoin = &replica->rejoin;
    uint64_t *ask_at_ms = &rejoin->ask_at_ms[other->node->server - 1];
    struct group_state state;

    if (!sim_node_runs(other->node) || other->rejoin.state == SIM_LOST ||
        !sim_copies_trusts(replica->node, other->node->server) ||
        !sim_copies_trusts(other->node, replica->node->server)) {
        *ask_at_ms += soon(replica->node, ASK_MS);
        return;
    }
    group_state(other->group, &state);
    *ask_at_ms = UINT64_MAX;
    rejoin->answers++;
    if (state.term > rejoin->term)
        rejoin->term = state.term;
    if (state.leading && state.term > rejoin->leader_term) {
        rejoin->leader = state.server;
        rejoin->leader_term = state.term;
        rejoin->last = state.last;
        rejoin->standing_by = 0;
        for (uint32_t i = 0; state.ready && i < state.servers; i++)
            rejoin->standing_by |= (uint32_t)group_stands_by(other->group, i + 1) << i;
    }
}

static bool voters_have_answered(const struct sim_replica *replica)
{
    for (uint32_t i = 0; i < replica->node->sim->node_count; i++) {
        if (replica->rejoin.ask_at_ms[i] != UINT64_MAX &&
            (replica->rejoin.standing_by >> i & 1) == 0)
            return false;
    }
    return true;
}

/* Whether the answers so far name a leader that is good enough to rejoin from. */
static bool know_leader(const struct sim_replica *replica)
{
    const struct sim_rejoin *rejoin = &replica->rejoin;
    const struct sim *sim = replica->node->sim;
    struct group_state state;

    if (rejoin->leader == 0)
        return false;
    if (rejoin->state == SIM_LOST && !sim->options.leader_alone)
        return voters_have_answered(replica) && rejoin->leader_term == rejoin->term;
    group_state(replica->group, &state);
    return rejoin->leader_term >= state.term;
}

/* ---- The leader's state -------------------------------------------------------------------- */

static void take_state(struct sim_replica *replica, struct sim_replica *leading)
{
    struct sim *sim = replica->node->sim;
    char dir[32];

    if (sim->options.store) {
        (void)snprintf(dir, sizeof dir, "/shard-%u", replica->number);
        copy_dir(leading->node->disk, replica->node->disk, dir);
    }
    replica->store = (struct sim_store){.sealed_index = leading->store.sealed_index,
                                        .sealed_hash = leading->store.sealed_hash};
}

/* A seal that lacks a descriptor after it has replaced the manifest leaves the folder ahead of the
 * store. A node offers the manifest in its memory then, but take_state() copies the folder. */
static bool folder_is_ahead(const struct sim_replica *leading)
{
    struct manifest manifest = {0};
    char path[2 * NAME_SIZE];
    size_t size = 0;
    uint8_t *bytes;
    bool is_ahead;

    (void)snprintf(path, sizeof path, "/shard-%u/" MANIFEST_NAME, leading->number);
    bytes = mem_disk_get(leading->node->disk, path, &size);
    is_ahead = bytes != NULL && manifest_decode(bytes, size, &manifest) == ERR_OK &&
               manifest.sealed_index > leading->store.sealed_index;
    manifest_fini(&manifest);
    free(bytes);
    return is_ahead;
}

/* The news that it is behind was old: its log has the leader's last sealed entry. */
static bool has_entry(const struct sim_replica *replica, const struct group_install *install)
{
    struct buf *configuration;
    uint64_t term, index;

    if (group_snapshot_at(replica->group, install->index, &term, &index, &configuration) != ERR_OK)
        return false;
    buf_unref(configuration);
    return term == install->term;
}

uint64_t sim_rejoin_promised(const struct sim_replica *replica, const struct group_install *offer)
{
    struct group_state own;
    uint64_t until = offer->until;

    group_state(replica->group, &own);
    if (own.last < until)
        until = own.last > 0 ? own.last : 1;
    /* Entries that follow the snapshot but are of an earlier term were never committed. */
    return until > offer->index && own.last_term < offer->term ? offer->index : until;
}

static void fetch(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;
    struct sim_replica *leading = &sim->nodes[rejoin->leader - 1].replicas[replica->number];
    struct group_install install = {.until = rejoin->last, .until_term = rejoin->leader_term};

    rejoin->asking = false;
    if (!sim_node_runs(leading->node) || leading->rejoin.waiting ||
        !sim_copies_trusts(replica->node, rejoin->leader) || folder_is_ahead(leading))
        return;
    install.index = leading->store.sealed_index > 0 ? leading->store.sealed_index : 1;
    if (rejoin->bare) {
        struct group_state own;

        group_state(replica->group, &own);
        /* The leader of a quiet shard has sealed no more than we had. A hash can be had for any
         * entry. */
        if (!sim->options.store && !replica->node->ghost && own.snapshot > 0 &&
            (install.index < own.snapshot || sim_chance(sim, 1, 2)))
            install.index = own.snapshot;
        if (install.index < own.snapshot)
            return;
    } else if (rejoin->state == SIM_BEHIND && install.index <= replica->store.sealed_index) {
        rejoin->state = SIM_WHOLE; /* That leader has sealed no more than we: its log may do. */
        return;
    }
    forget_install(rejoin);
    if (group_snapshot_at(leading->group, install.index, &install.term,
                          &install.configuration_index, &rejoin->configuration) != ERR_OK)
        return;
    if (rejoin->state == SIM_BEHIND && !rejoin->was_lost && !rejoin->bare) {
        if (has_entry(replica, &install)) {
            rejoin->state = SIM_WHOLE;
            return;
        }
        install.until = sim_rejoin_promised(replica, &install);
    }
    install.configuration = rejoin->configuration->bytes;
    install.configuration_size = rejoin->configuration->size;
    rejoin->install = install;
    rejoin->state = SIM_READY;
    take_state(replica, leading);
    if (install.index != replica->store.sealed_index &&
        replica->store.sealed_index + install.index > 1)
        replica->store =
            (struct sim_store){.sealed_index = install.index,
                               .sealed_hash = sim->chains[replica->number].hash[install.index]};
    if (!sim->calm && sim_chance(sim, 1, 2)) {
        sim->strike_at_ms = sim->now_ms + 1 + sim_rand(sim, sim_chance(sim, 1, 2) ? 1 : STRIKE_MS);
        sim->strike_group = replica->number;
    }
}

static void turn_waiting(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;

    if (!rejoin->asking)
        begin_asking(replica);
    if (rejoin->fetch_at_ms != 0) {
        if (rejoin->fetch_at_ms <= sim->now_ms)
            fetch(replica);
        return;
    }
    for (uint32_t i = 0; i < sim->node_count; i++) {
        if (rejoin->ask_at_ms[i] <= sim->now_ms)
            ask(replica, &sim->nodes[i].replicas[replica->number]);
    }
    if (rejoin->state == SIM_BEHIND && rejoin->leader == 0 && !rejoin->bare &&
        sim->now_ms - rejoin->begun_ms > GIVE_UP_MS)
        rejoin->state = SIM_WHOLE; /* Its log is good, and its vote may be needed. */
    else if (know_leader(replica))
        rejoin->fetch_at_ms = sim->now_ms + soon(replica->node, FETCH_MS);
    else if (rejoin->answers == sim->node_count - 1 ||
             (sim->copies != NULL && sim->now_ms % GIVE_UP_MS == 0))
        rejoin->asking = false;
}

/* ---- A node's turn ------------------------------------------------------------------------- */

void sim_rejoin_begin(struct sim_replica *replica)
{
    replica->rejoin.waiting = is_waiting(replica);
    replica->rejoin.begun_ms = replica->node->sim->now_ms;
    replica->rejoin.asking = false;
    replica->rejoin.lacks_since_ms = 0;
}

bool sim_rejoin_install(struct sim_replica *replica)
{
    struct sim_rejoin *rejoin = &replica->rejoin;
    struct group_state state;

    if (rejoin->state == SIM_READY && group_install(replica->group, &rejoin->install) != ERR_OK) {
        sim_found(replica->node->sim, replica, err_detail());
        return false;
    }
    /* Before the first seal, entry 1 is installed: a configuration, which the store knows nothing
     * of. */
    group_state(replica->group, &state);
    if (state.snapshot == 1 && replica->store.index == 0)
        CHECK(sim_store_apply(replica, 1, 1, NULL) == ERR_OK);
    return true;
}

/* Returns true when the replica has just been found to be behind. */
static bool look(struct sim_replica *replica)
{
    struct sim *sim = replica->node->sim;
    struct sim_rejoin *rejoin = &replica->rejoin;
    struct group_state state;

    if (rejoin->state == SIM_READY && group_may_vote(replica->group)) {
        rejoin->state = SIM_WHOLE;
        rejoin->was_lost = false;
        forget_install(rejoin);
        sim->counters->rejoined++;
    }
    if (sim->now_ms % LOOK_EVERY_MS != 0)
        return false;
    group_state(replica->group, &state);
    if (!state.lacks)
        rejoin->lacks_since_ms = 0;
    else if (rejoin->lacks_since_ms == 0)
        rejoin->lacks_since_ms = sim->now_ms;
    else if (sim->now_ms - rejoin->lacks_since_ms > LACKS_MS) {
        rejoin->bare = sim->copies != NULL && rejoin->state == SIM_READY;
        rejoin->releases = false;
        rejoin->state = SIM_BEHIND;
        sim->counters->fell_behind++;
        return true;
    }
    return false;
}

void sim_rejoin_turn(struct sim_node *node)
{
    struct sim *sim = node->sim;
    bool fell = false, ready = false, waiting = false;

    for (uint32_t k = 0; k < sim->group_count; k++) {
        struct sim_replica *replica = &node->replicas[k];

        if (is_waiting(replica))
            turn_waiting(replica);
        else if (!replica->rejoin.waiting)
            fell |= look(replica);
        waiting |= is_waiting(replica);
        ready |= replica->rejoin.waiting && !is_waiting(replica);
    }
    if (fell || (ready && !waiting))
        restart(node, sim_chance(sim, 1, 2) ? MEM_DISK_PROCESS : MEM_DISK_TORN);
}
