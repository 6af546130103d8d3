/*
 * The site map goes through the meta group's log, and from peer to peer when a link comes up. Nodes
 * keep links only to those in their map. Reports go from each node to all others.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"
#include "tests/sim/sim_members_internal.h"

enum { REPORT_EVERY_MS = 950 };

/* ---- Maps ---------------------------------------------------------------------------------- */

void sim_members_first_map(struct sim *sim)
{
    struct site_map *map = &sim->members->maps[0];
    uint32_t count = sim->members->founders;

    *map = (struct site_map){
        .site = 1,
        .settings = {.replicas = count > SITE_DEFAULT_REPLICAS ? count : SITE_DEFAULT_REPLICAS,
                     .balance = true,
                     .dead_after_ms = SITE_DEFAULT_DEAD_AFTER_MS},
        .node_count = count,
        .group_count = sim->group_count};
    for (uint32_t at = 0; at < count; at++) {
        map->nodes[at] =
            (struct site_node){.id = at + 1, .native_port = 1, .http_port = 2, .peer_port = 3};
        (void)snprintf(map->nodes[at].host, SITE_HOST_MAX, "n%" PRIu32, at + 1);
    }
    for (uint32_t g = 0; g < map->group_count; g++) {
        map->groups[g].target = map->groups[g].voters = site_map_sets(map).all;
        map->groups[g].leader = (uint8_t)(g % count);
    }
}

uint64_t sim_members_version_at(const struct sim *sim, uint64_t index)
{
    uint64_t version = sim->members->version;

    while (version > 0 && sim->members->map_indexes[version] > index)
        version--;
    return version;
}

void sim_members_take_map(struct sim_node *node, uint64_t version)
{
    struct sim_memory *memory = &sim_member_of(node)->memory;

    if (version > memory->map_version)
        memory->map_version = version;
}

/* The first node to apply an entry decodes it. The others have the same, or the hashes differ. */
void sim_members_applied(struct sim_replica *replica, const struct buf *payload)
{
    struct sim *sim = replica->node->sim;
    struct sim_members *site = sim->members;
    uint64_t index = replica->store.index, version;

    if (payload == NULL)
        return;
    if (index > sim->chains[SIM_META].last) {
        struct site_map *map = &site->maps[site->version + 1];

        if (site->version + 2 == SIM_MAPS_MAX)
            sim_found(sim, replica, "MEMBERS: the map keeps changing");
        else if (site_map_decode(payload->bytes, payload->size, map) != ERR_OK)
            sim_found(sim, replica, err_detail());
        else if (map->version == site->version + 1) {
            site->map_indexes[++site->version] = index;
            sim_members_check_map(sim, map);
        }
    }
    version = sim_members_version_at(sim, index);
    if (version > 0 && site->map_indexes[version] == index &&
        site->maps[version].node_count > site->maps[version - 1].node_count)
        sim_member_of(replica->node)->memory.added_ms = sim->now_ms;
    sim_members_take_map(replica->node, version);
}

/* ---- The meta leader ----------------------------------------------------------------------- */

/* The map of the meta group's state, if this node may propose the next one; otherwise NULL. */
static const struct site_map *map_to_change(const struct sim_node *node)
{
    const struct sim_replica *meta = &node->replicas[SIM_META];

    if (!group_is_ready(meta->group) || group_is_moving(meta->group) ||
        sim_member_of(node)->memory.site_proposed > meta->store.index)
        return NULL;
    return &node->sim->members->maps[sim_members_version_at(node->sim, meta->store.index)];
}

static bool propose(struct sim_node *node, struct site_map *map)
{
    struct bytes body = {0};
    struct buf *entry;
    enum err err;

    map->version++;
    site_map_encode(map, &body);
    entry = buf_from(&body);
    CHECK(entry != NULL);
    err = group_propose(node->replicas[SIM_META].group, &entry, 1,
                        &sim_member_of(node)->memory.site_proposed);
    buf_unref(entry);
    bytes_fini(&body);
    return err == ERR_OK;
}

static bool advance_map(const struct sim_node *node, struct site_map *map)
{
    const struct sim_member *member = sim_member_of(node);
    struct reports_times times = {.now_ms = node->sim->now_ms,
                                  .led_ms = member->memory.led_since_ms,
                                  .added_ms = member->memory.added_ms};

    return reports_advance_map(&member->reports, map, times) ||
           (!sim_members_rule(node->sim, SIM_MEMBERS_CONFIRM) && planner_retire(map));
}

static void lead_site(struct sim_node *node)
{
    struct sim_memory *memory = &sim_member_of(node)->memory;
    const struct site_map *known = map_to_change(node);
    struct site_map map;

    if (group_leader(node->replicas[SIM_META].group) != node->server) {
        memory->led_since_ms = node->sim->now_ms;
        memory->site_proposed = 0;
    }
    if (known == NULL)
        return;
    map = *known;
    if (map.version == 0 || advance_map(node, &map))
        (void)propose(node, &map);
}

bool sim_members_change(struct sim *sim, const struct site_change *change)
{
    struct sim_replica *leader = sim_leader(sim, SIM_META);
    const struct site_map *known;
    struct planner_facts facts;
    struct site_outcome outcome;
    struct site_map map;

    if (leader == NULL || !sim_node_runs(leader->node) ||
        (known = map_to_change(leader->node)) == NULL || known->version == 0)
        return false;
    map = *known;
    reports_facts(&sim_member_of(leader->node)->reports, &map, sim->now_ms, &facts);
    if (site_edit_apply(&map, &facts, change, &outcome) != ERR_OK) {
        sim_members_trace(leader, "refuses a change: %s", err_detail());
        return false;
    }
    return outcome.changed && propose(leader->node, &map);
}

/* ---- Reports ------------------------------------------------------------------------------- */

static struct group_report report_of(const struct sim_replica *replica)
{
    const struct site_map *map = sim_map_of(replica->node);
    struct group_report report = {.leader = replica->node->server, .map_version = map->version};
    struct group_state state;

    if (group_leader(replica->group) != replica->node->server || sim_is_arbiter(replica))
        return (struct group_report){0};
    group_state(replica->group, &state);
    sim_members_check_leader(replica, &state);
    report.term = state.term;
    report.index = state.configuration_committed ? state.configuration_index : 0;
    for (uint32_t i = 0; i < state.servers; i++)
        *(state.peers[i].learner ? &report.learners : &report.voters) |=
            site_map_bit(map, state.peers[i].server);
    return report;
}

static bool is_news(const struct group_report *was, const struct group_report *is)
{
    return is->leader != 0 && (was->term != is->term || was->map_version != is->map_version ||
                               was->index != is->index);
}

static void take_report(struct sim_node *node, uint64_t from, const struct sim_note *note)
{
    struct reports *reports = &sim_member_of(node)->reports;

    reports_put_node(reports, &(struct node_report){.id = from, .at_ms = node->sim->now_ms});
    for (uint32_t g = 0; g < node->sim->group_count; g++) {
        struct group_report report = note->reports[g];

        report.at_ms = node->sim->now_ms;
        if (report.leader != 0)
            (void)reports_put_group(reports, g, &report);
    }
}

static void report(struct sim_node *node)
{
    struct sim_memory *memory = &sim_member_of(node)->memory;
    const struct site_map *map = sim_map_of(node);
    struct sim_note note = {.kind = SIM_NOTE_REPORT};
    bool due = memory->report_at_ms <= node->sim->now_ms;

    if (due)
        memory->report_at_ms = node->sim->now_ms + REPORT_EVERY_MS;
    for (uint32_t g = 0; g < node->sim->group_count; g++) {
        note.reports[g] = report_of(&node->replicas[g]);
        due |= is_news(&memory->holdings[g].reported, &note.reports[g]);
        memory->holdings[g].reported = note.reports[g];
    }
    if (!due)
        return;
    take_report(node, node->server, &note);
    for (uint32_t at = 0; at < map->node_count; at++)
        if (map->nodes[at].id != node->server)
            sim_members_send(&node->replicas[SIM_META], map->nodes[at].id, &note);
}

/* ---- Links --------------------------------------------------------------------------------- */

static bool knows(const struct sim_node *node, uint64_t server)
{
    return site_map_node(sim_map_of(node), server) != NULL;
}

static uint32_t *links_of(const struct sim_node *node)
{
    return &sim_member_of(node)->memory.links;
}

static bool is_linked(const struct sim_node *a, const struct sim_node *b)
{
    return b->up && (*links_of(a) & sim_node_bit(b->server)) != 0 &&
           (*links_of(b) & sim_node_bit(a->server)) != 0;
}

/* In a handshake, the node with the newer map sends it. A link may survive a short partition. */
static void tend_link(struct sim_node *node, struct sim_node *peer, bool changed)
{
    struct sim *sim = node->sim;
    bool cut = sim->cut[node->server - 1][peer->server - 1] ||
               sim->cut[peer->server - 1][node->server - 1];

    if (is_linked(node, peer)) {
        if ((cut && sim_chance(sim, 1, 30)) || (changed && !knows(node, peer->server)))
            *links_of(node) &= ~sim_node_bit(peer->server);
        return;
    }
    if (cut || !sim_node_runs(peer) || !knows(node, peer->server))
        return;
    sim_members_take_map(node, sim_map_of(peer)->version);
    sim_members_take_map(peer, sim_map_of(node)->version);
    if (!knows(node, peer->server) || !knows(node, node->server))
        return;
    *links_of(node) |= sim_node_bit(peer->server);
    *links_of(peer) |= sim_node_bit(node->server);
}

/* The file is written only when the nodes change, so a restart can bring back old targets. */
static void save_map(struct sim_node *node)
{
    struct sim_member *member = sim_member_of(node);
    const struct site_map *map = sim_map_of(node);
    const struct site_map *saved = &node->sim->members->maps[member->saved_map_version];

    if (saved->version == 0 || saved->node_count != map->node_count ||
        saved->retired_count != map->retired_count)
        member->saved_map_version = map->version;
}

void sim_members_tick_site(struct sim_node *node)
{
    struct sim *sim = node->sim;
    struct sim_memory *memory = &sim_member_of(node)->memory;
    bool changed = memory->linked_version != memory->map_version;

    memory->linked_version = memory->map_version;
    for (uint32_t i = 0; i < sim->node_count; i++)
        if (&sim->nodes[i] != node)
            tend_link(node, &sim->nodes[i], changed);
    if (memory->map_version > 0)
        report(node);
    lead_site(node);
    save_map(node);
}

void sim_members_send(const struct sim_replica *from, uint64_t to, const struct sim_note *note)
{
    if ((*links_of(from->node) & sim_node_bit(to)) != 0)
        sim_net_send_note(from->node->sim, from, to, note, sizeof *note);
}

bool sim_members_receive(struct sim *sim, const struct sim_mail *mail)
{
    struct sim_node *node = &sim->nodes[mail->to - 1];
    struct sim_note note;

    if ((*links_of(node) & sim_node_bit(mail->from)) == 0)
        return false;
    if (((sim->members->dead | sim->members->histories[mail->group].wiped) &
         sim_node_bit(mail->from)) != 0 &&
        !mail->note)
        sim_member_of(&sim->nodes[mail->from - 1])->broken_ms = sim->now_ms;
    if (!mail->note)
        return true;
    memcpy(&note, mail->bytes, sizeof note);
    if (note.kind == SIM_NOTE_REPORT)
        take_report(node, mail->from, &note);
    else if (note.kind == SIM_NOTE_REQUEST)
        sim_members_take_request(&node->replicas[mail->group], mail->from, &note);
    else
        sim_members_take_offer(&node->replicas[mail->group], &note);
    return false;
}
