#include "node/cluster/membership/site_edit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/site_recovery.h"
#include "node/cluster/membership/group_name.h"
#include "storage/base/types.h"

enum { META = 0, FIRST_SHARD = 1 };
enum { DEFAULT_NATIVE_PORT = 7400, DEFAULT_HTTP_PORT = 7401, DEFAULT_PEER_PORT = 7402 };

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

static uint32_t data_nodes(const struct site_map *map)
{
    struct site_sets sets = site_map_sets(map);

    return site_count(sets.all & ~sets.arbiters & ~sets.leaving);
}

static bool has_arbiter(const struct site_map *map)
{
    struct site_sets sets = site_map_sets(map);

    return (sets.arbiters & ~sets.leaving) != 0;
}

/* ---- add ----------------------------------------------------------------------------------- */

static bool is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "localhost") == 0 ||
           strcmp(host, "::1") == 0;
}

static enum err check_address(const struct site_map *map, const struct site_node *node, bool is_new)
{
    if (node->host[0] == '\0' || node->host[strspn(node->host, NAME_CHARACTERS ":%")] != '\0')
        return err_set(ERR_INVALID, "the host must be an IP address or a DNS name");
    if (strchr(node->host, ':') != NULL && strchr(node->host, ':') == strrchr(node->host, ':'))
        return err_set(ERR_INVALID, "give the host without a port; the ports have their own flags");
    if (node->native_port == node->http_port || node->native_port == node->peer_port ||
        node->http_port == node->peer_port)
        return err_set(ERR_INVALID, "node %" PRIu64 " would use the same port twice", node->id);
    for (uint32_t at = 0; at < map->node_count; at++) {
        const struct site_node *other = &map->nodes[at];

        if (other->id == node->id)
            continue;
        if (strcmp(other->host, node->host) == 0 && other->peer_port == node->peer_port)
            return err_set(ERR_INVALID,
                           "node %" PRIu64 " already has the address %s:%u; remove it first, or "
                           "choose other ports",
                           other->id, other->host, other->peer_port);
        if (is_new && is_loopback(other->host) && !is_loopback(node->host))
            return err_set(ERR_INVALID,
                           "%s cannot reach node %" PRIu64 " at %s; first give that node its "
                           "network address with millrace cluster add %" PRIu64 " HOST",
                           node->host, other->id, other->host, other->id);
    }
    return ERR_OK;
}

static enum err check_new(const struct site_map *map, const struct site_node *node)
{
    if (node->id == 0 || node->id > UINT16_MAX)
        return err_set(ERR_INVALID, "a node id must be from 1 to %u", (unsigned)UINT16_MAX);
    if (site_map_is_retired(map, node->id))
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " was removed, and ids are never reused; give the node a "
                       "new id and an empty data directory",
                       node->id);
    if (map->node_count == SITE_NODES_MAX)
        return err_set(ERR_LIMIT, "a site has at most %d nodes", (int)SITE_NODES_MAX);
    return ERR_OK;
}

static enum err check_arbiter(const struct site_map *map)
{
    if (has_arbiter(map))
        return err_set(ERR_LIMIT, "the site already has an arbiter; remove that one first");
    if (data_nodes(map) != 2)
        return err_set(ERR_LIMIT,
                       "an arbiter needs exactly two data nodes, but the site has %" PRIu32,
                       data_nodes(map));
    if (map->settings.replicas == 1)
        return err_set(ERR_LIMIT, "an arbiter is of no use with a replication factor of 1; first "
                                  "run millrace cluster set --replicas 3");
    return ERR_OK;
}

static uint16_t port_or(uint16_t given, uint16_t otherwise)
{
    return given != 0 ? given : otherwise;
}

uint64_t site_edit_address(const struct site_node *node)
{
    return (key_hash(node->host, strlen(node->host)) ^ (uint64_t)node->peer_port << 1) | 1;
}

/* A mistyped id would cut a running member off, and may cost the site its quorum. So a member that
 * responds gets only the address that it gives itself. The exception is a single node that leaves
 * loopback in order to grow: it has no peers to lose. */
static enum err check_move(const struct site_map *map, const struct planner_facts *facts,
                           const struct site_node *known, const struct site_node *node)
{
    uint32_t at = (uint32_t)(known - map->nodes);
    uint64_t address = site_edit_address(node);

    if (site_recovery_awaits(known) || address == site_edit_address(known) ||
        address == facts->addresses[at] || (facts->down & site_bit(at)) != 0 ||
        (map->node_count == 1 && is_loopback(known->host) && !is_loopback(node->host)))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "node %" PRIu64 " is running at %s:%u; give a new node an unused ID. To move "
                   "this one, first stop it, or restart it with the new address in its "
                   "cluster.nodes",
                   known->id, known->host, known->peer_port);
}

static bool changes_key(const struct site_node *known, const struct site_node *given)
{
    return site_map_node_has_key(given) &&
           (known == NULL || memcmp(known->key, given->key, sizeof given->key) != 0);
}

/* In a managed site a node without a key could never connect. */
static enum err check_key(const struct site_map *map, const struct planner_facts *facts,
                          const struct site_node *known, const struct site_node *given)
{
    bool is_used = site_map_had_key(map, given->key);

    if (site_map_has_keys(map) && !site_map_node_has_key(given) &&
        (known == NULL || !site_map_node_has_key(known)))
        return err_set(ERR_INVALID,
                       "this site is managed, and has no key for node %" PRIu64 "; run millrace "
                       "cluster invite, and then millrace join on that machine",
                       given->id);
    if (!changes_key(known, given))
        return ERR_OK;
    for (uint32_t at = 0; at < map->node_count; at++)
        is_used |= memcmp(map->nodes[at].key, given->key, sizeof given->key) == 0;
    if (is_used)
        return err_set(ERR_INVALID, "the key of this machine is or was that of a member; move its "
                                    "data directory away, and join again");
    if (known != NULL && site_map_node_has_key(known) &&
        (facts->down & site_map_bit(map, known->id)) == 0)
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " is running at %s:%u, and cannot be replaced; stop it "
                       "first, or invite a new node",
                       known->id, known->host, known->peer_port);
    return ERR_OK;
}

static enum err add(struct site_map *map, const struct planner_facts *facts,
                    const struct site_change *change)
{
    const struct site_node *given = &change->node, *known = site_map_node(map, given->id);
    bool arbiter = (change->flags & SITE_ARBITER) != 0;
    struct site_node node = {.id = given->id, .arbiter = arbiter};
    enum err err = known == NULL ? check_new(map, given) : ERR_OK;

    if (err == ERR_OK)
        err = check_key(map, facts, known, given);
    if (known != NULL)
        node = *known;
    if (err == ERR_OK && arbiter && !node.arbiter)
        err = err_set(ERR_INVALID,
                      "node %" PRIu64 " is a data node, and cannot become an arbiter; remove it, "
                      "and add it with a new id",
                      node.id);
    if (err == ERR_OK && node.arbiter && (known == NULL || known->leaving))
        err = check_arbiter(map);
    if (err != ERR_OK)
        return err;
    memcpy(node.host, given->host, sizeof node.host);
    node.native_port = port_or(given->native_port, port_or(node.native_port, DEFAULT_NATIVE_PORT));
    node.http_port = port_or(given->http_port, port_or(node.http_port, DEFAULT_HTTP_PORT));
    node.peer_port = port_or(given->peer_port, port_or(node.peer_port, DEFAULT_PEER_PORT));
    node.leaving = false;
    if ((change->flags & SITE_HAS_ZONE) != 0)
        memcpy(node.zone, given->zone, sizeof node.zone);
    if (node.zone[strspn(node.zone, NAME_CHARACTERS)] != '\0')
        return err_set(ERR_INVALID, "a zone may contain only letters, digits, '.', '-' and '_'");
    err = check_address(map, &node, known == NULL || site_recovery_awaits(known));
    if (err == ERR_OK && known != NULL)
        err = check_move(map, facts, known, &node);
    if (err != ERR_OK)
        return err;
    if (changes_key(known, given)) {
        memcpy(node.key, given->key, sizeof node.key);
        if (known != NULL)
            site_map_drop_key(map, (uint32_t)(known - map->nodes));
    }
    map->nodes[known == NULL ? map->node_count++ : (uint32_t)(known - map->nodes)] = node;
    return ERR_OK;
}

/* ---- remove and set ------------------------------------------------------------------------ */

static enum err mark_leaving(struct site_map *map, const struct site_change *change)
{
    for (uint32_t i = 0; i < change->id_count; i++) {
        uint32_t node = site_map_bit(map, change->ids[i]);

        if (node == 0 && !site_map_is_retired(map, change->ids[i]))
            return err_set(ERR_NOT_FOUND, "the site has no node %" PRIu64, change->ids[i]);
        SITE_EACH (at, node)
            map->nodes[at].leaving = true;
    }
    return data_nodes(map) == 0 ? err_set(ERR_LIMIT, "the last data node cannot be removed")
                                : ERR_OK;
}

static enum err set(struct site_map *map, const struct site_change *change)
{
    struct site_settings *settings = &map->settings;
    uint32_t before = settings->replicas, nodes = data_nodes(map);
    enum err err;

    if ((change->flags & SITE_HAS_REPLICAS) != 0)
        settings->replicas = change->settings.replicas;
    if ((change->flags & SITE_HAS_BALANCE) != 0)
        settings->balance = change->settings.balance;
    if ((change->flags & SITE_HAS_DEAD_AFTER) != 0)
        settings->dead_after_ms = change->settings.dead_after_ms;
    if ((change->flags & SITE_HAS_MOVE_RATE) != 0)
        settings->move_rate = change->settings.move_rate;
    err = site_map_check_settings(settings);
    /* Two nodes may return to the default, with which each has a copy. */
    if (err == ERR_OK && settings->replicas > before && settings->replicas > nodes &&
        settings->replicas != SITE_DEFAULT_REPLICAS)
        err = err_set(ERR_LIMIT,
                      "%" PRIu32 " replicas need as many data nodes, but the site has %" PRIu32
                      "; add nodes first",
                      settings->replicas, nodes);
    return err;
}

/* ---- The forecast -------------------------------------------------------------------------- */

static void list_move(const struct site_map *map, const struct planner_facts *facts,
                      const struct planner_move *move, struct site_outcome *outcome)
{
    bool copies = (move->to & ~site_map_sets(map).arbiters) != 0;
    struct site_move listed = {.shard = move->group - FIRST_SHARD,
                               .from = site_map_first_id(map, move->from),
                               .to = site_map_first_id(map, move->to),
                               .bytes = copies ? facts->group_bytes[move->group] : 0};

    if (move->group == META || (move->from | move->to) == 0)
        return;
    if (outcome->move_count < SITE_MOVES_LISTED)
        outcome->moves[outcome->move_count] = listed;
    outcome->move_count++;
    outcome->move_bytes += listed.bytes;
}

static bool has_quorum(uint32_t voters, uint32_t live)
{
    return site_count(voters & live) > site_count(voters) / 2;
}

/* Pretend that a group has reached its target. Its leader gets there only if the voters have a
 * quorum both before and after. */
static void finish_move(struct site_map *map, struct planner_facts *facts, uint32_t g)
{
    struct site_group *group = &map->groups[g];
    uint32_t live = ~facts->down & ~site_map_sets(map).dead;
    uint64_t bytes = g == META ? 0 : facts->group_bytes[g];

    if (!has_quorum(group->voters, live) || !has_quorum(group->target, live))
        return;
    SITE_EACH (at, group->target & ~group->voters)
        facts->disks[at].free_bytes -=
            bytes < facts->disks[at].free_bytes ? bytes : facts->disks[at].free_bytes;
    SITE_EACH (at, group->voters & ~group->target)
        facts->disks[at].free_bytes += bytes;
    group->voters = group->target;
    group->learners = site_map_holders(map, g) & ~group->target;
}

/* Run the planner to its end. */
static void forecast(struct site_map *map, struct planner_facts *facts,
                     struct site_outcome *outcome)
{
    struct planner_move move;

    for (uint32_t g = 0; g < map->group_count; g++)
        finish_move(map, facts, g);
    while (planner_step(map, facts, &move)) {
        list_move(map, facts, &move, outcome);
        finish_move(map, facts, move.group);
    }
    /* The change is not to blame for replicas that remain on dead nodes. */
    for (uint32_t at = 0; at < map->node_count; at++) {
        facts->down |= map->nodes[at].dead ? site_bit(at) : 0;
        map->nodes[at].dead = false;
    }
}

/* ---- Refusals ------------------------------------------------------------------------------ */

struct phrase {
    char text[96];
};

/* "node 3 does not respond", or "nodes 3, 5 do not respond". */
static struct phrase name_silent(const struct site_map *map, uint32_t nodes)
{
    enum { NAMED_MAX = 8 };
    bool one = site_count(nodes) == 1;
    struct phrase phrase;
    uint32_t named = 0;
    int used = snprintf(phrase.text, sizeof phrase.text, one ? "node" : "nodes");

    SITE_EACH (at, nodes)
        if (named++ < NAMED_MAX)
            used += snprintf(phrase.text + used, sizeof phrase.text - (size_t)used, "%s %u",
                             named > 1 ? "," : "", (unsigned)(uint16_t)map->nodes[at].id);
    (void)snprintf(phrase.text + used, sizeof phrase.text - (size_t)used, "%s %s not respond",
                   named > NAMED_MAX ? " and others" : "", one ? "does" : "do");
    return phrase;
}

/* A group cannot move to voters without a live quorum. Nor may it give up live copies for one that
 * cannot be verified, unless that one is dead and already counts as lost. */
static enum err check_staying(const struct site_map *before, const struct site_map *end,
                              uint32_t down)
{
    struct site_sets sets = site_map_sets(before);
    uint32_t live_data = ~down & ~sets.arbiters;

    for (uint32_t g = 0; g < end->group_count; g++) {
        uint32_t was = before->groups[g].target, target = end->groups[g].target;
        uint32_t silent = target & down;

        if (target == was)
            continue;
        if (has_quorum(target, ~down))
            silent &= g != META && site_count(target & live_data) < site_count(was & live_data)
                          ? ~sets.dead
                          : 0;
        if (silent != 0)
            return err_set(ERR_LIMIT,
                           "%s, but must stay in %s; start the nodes that are down, or remove them "
                           "as well",
                           name_silent(end, silent).text, group_name(g).text);
    }
    return ERR_OK;
}

static enum err check_end(const struct site_map *end, const struct planner_facts *facts)
{
    uint32_t group;
    enum planner_wait wait = planner_waits_for(end, facts, &group);
    uint32_t silent = facts->down & (wait == PLANNER_QUORUM ? end->groups[group].voters
                                                            : ~site_map_sets(end).leaving);
    struct group_name name = group_name(group);
    struct phrase cause = name_silent(end, silent);

    switch (wait) {
    case PLANNER_QUORUM:
        return err_set(ERR_LIMIT,
                       "%s has no quorum, so it cannot move: %s; bring its nodes back, or see "
                       "millrace node recover",
                       name.text, cause.text);
    case PLANNER_NODES:
        return err_set(ERR_LIMIT,
                       "too few nodes are up to hold the replicas of %s%s%s; start the nodes that "
                       "are down, or remove them as well",
                       name.text, silent != 0 ? ": " : "", silent != 0 ? cause.text : "");
    case PLANNER_SPACE:
        return err_set(ERR_LIMIT,
                       "no node has room for %s and the space that it must keep free; add a node "
                       "or free some space",
                       name.text);
    default:
        return ERR_OK;
    }
}

/* The most voters that a shard has or is about to have. */
static uint32_t voters_now(const struct site_map *map, uint32_t among)
{
    uint32_t most = 0;

    for (uint32_t g = FIRST_SHARD; g < map->group_count; g++) {
        uint32_t count = site_count(map->groups[g].target & among);

        most = count > most ? count : most;
    }
    return most;
}

static enum err check_copies(const struct site_map *before, const struct site_map *after)
{
    struct site_sets sets = site_map_sets(before);
    uint32_t copies = voters_now(before, ~sets.arbiters);
    uint32_t voters = voters_now(before, sets.all), remaining = data_nodes(after);

    if (remaining < copies && remaining < after->settings.replicas)
        return err_set(ERR_LIMIT,
                       "each shard would have %" PRIu32 " copies instead of %" PRIu32
                       "; add a node first, or pass --fewer-copies",
                       remaining, copies);
    if (planner_wanted(after, FIRST_SHARD) == 2 && voters == 3)
        return err_set(ERR_LIMIT, "without the arbiter, writes stop when either node fails; add a "
                                  "node first, or pass --fewer-copies");
    return ERR_OK;
}

static const char *warning_for(const struct site_map *map)
{
    uint32_t voters = planner_wanted(map, FIRST_SHARD);

    if (voters == 2)
        return "with two nodes, writes stop while either is down; add a third node or an arbiter "
               "for automatic failover";
    if (has_arbiter(map) && (data_nodes(map) != 2 || voters == 1))
        return "the arbiter is used only beside exactly two data nodes that both have every shard; "
               "it can be removed";
    if (voters == 1 && data_nodes(map) > 1)
        return "with a replication factor of 1, a shard is lost with the disk of its node";
    if ((uint64_t)voters * (map->group_count - FIRST_SHARD) < data_nodes(map))
        return "the site has more nodes than replicas, so some nodes store no shard";
    return "";
}

static bool same_nodes_and_settings(const struct site_map *a, const struct site_map *b)
{
    bool same = a->node_count == b->node_count && a->settings.replicas == b->settings.replicas &&
                a->settings.balance == b->settings.balance &&
                a->settings.dead_after_ms == b->settings.dead_after_ms &&
                a->settings.move_rate == b->settings.move_rate;

    for (uint32_t at = 0; same && at < a->node_count; at++) {
        const struct site_node *x = &a->nodes[at], *y = &b->nodes[at];

        same = strcmp(x->host, y->host) == 0 && strcmp(x->zone, y->zone) == 0 &&
               x->native_port == y->native_port && x->http_port == y->http_port &&
               x->peer_port == y->peer_port && x->leaving == y->leaving &&
               memcmp(x->key, y->key, sizeof x->key) == 0;
    }
    return same;
}

bool site_edit_needs_probe(const struct site_map *map, const struct site_change *change)
{
    const struct site_node *known = site_map_node(map, change->node.id);

    if (change->verb == SITE_SET)
        return (change->flags & SITE_HAS_REPLICAS) != 0 &&
               change->settings.replicas != map->settings.replicas;
    if (change->verb == SITE_ADD)
        return known != NULL && !site_recovery_awaits(known) &&
               (changes_key(known, &change->node) || strcmp(known->host, change->node.host) != 0 ||
                port_or(change->node.peer_port, known->peer_port) != known->peer_port);
    return true;
}

enum err site_edit_apply(struct site_map *map, const struct planner_facts *facts,
                         const struct site_change *change, struct site_outcome *ret_outcome)
{
    struct site_map after = *map, end;
    struct planner_facts facts_at_end = *facts;
    enum err err = change->verb == SITE_ADD      ? add(&after, facts, change)
                   : change->verb == SITE_REMOVE ? mark_leaving(&after, change)
                                                 : set(&after, change);

    if (err != ERR_OK)
        return err;
    *ret_outcome = (struct site_outcome){.changed = !same_nodes_and_settings(map, &after)};
    end = after;
    forecast(&end, &facts_at_end, ret_outcome);
    if (ret_outcome->changed && change->verb == SITE_REMOVE &&
        (change->flags & SITE_FEWER_COPIES) == 0)
        err = check_copies(map, &after);
    if (err == ERR_OK && ret_outcome->changed &&
        (change->verb == SITE_REMOVE || after.settings.replicas != map->settings.replicas)) {
        err = check_end(&end, &facts_at_end);
        if (err == ERR_OK)
            err = check_staying(map, &end, facts_at_end.down);
    }
    if (err != ERR_OK)
        return err;
    (void)snprintf(ret_outcome->warning, sizeof ret_outcome->warning, "%s", warning_for(&after));
    if (ret_outcome->warning[0] == '\0' && data_nodes(&after) > data_nodes(map))
        (void)site_change_adds_no_capacity(data_nodes(&after), after.group_count - FIRST_SHARD,
                                           after.settings.replicas, ret_outcome->warning);
    *map = after;
    return ERR_OK;
}

/* ---- revoke -------------------------------------------------------------------------------- */

enum err site_edit_revoke(struct site_map *map, uint32_t down, uint64_t id)
{
    uint32_t node = site_map_bit(map, id), at;

    if (node == 0)
        return err_set(ERR_NOT_FOUND, "the site has no node %" PRIu64, id);
    at = (uint32_t)__builtin_ctz(node);
    for (uint32_t g = 0; g < map->group_count; g++) {
        uint32_t voters = map->groups[g].voters;

        if ((voters & node) != 0 && !has_quorum(voters, ~down & ~node))
            return err_set(ERR_LIMIT,
                           "%s has no quorum without node %" PRIu64 "; start the other nodes. If "
                           "that cannot help, run millrace node recover --lost %" PRIu64
                           ", and then this command again",
                           group_name(g).text, id, id);
    }
    if (!map->nodes[at].arbiter && !map->nodes[at].leaving && data_nodes(map) == 1)
        return err_set(ERR_LIMIT, "all other data nodes are leaving; first keep one of them, with "
                                  "millrace cluster add");
    map->nodes[at].leaving = true;
    site_map_drop_key(map, at);
    return ERR_OK;
}
