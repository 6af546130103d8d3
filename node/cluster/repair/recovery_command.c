/*
 * recovery_command.c - `millrace node recover`: checks that the site needs a recovery, and plans
 * it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/site_recovery.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/repair/recovery.h"
#include "node/cluster/repair/state/rejoin.h"

/* Too large for the stack of a worker. */
struct choice {
    struct site_map map;
    struct site_recovery command;
};

/* Whether every data node has every shard, so that any of them can stand for the whole site. */
static bool all_have_all(const struct node *node)
{
    const struct site_map *map = members_lock(&node->members);
    struct site_sets sets = site_map_sets(map);
    uint32_t lacking = 0;

    for (uint32_t g = group_of_shard(0); g < map->group_count; g++)
        lacking |= sets.all & ~sets.arbiters & ~map->groups[g].target;
    members_unlock(&node->members);
    return lacking == 0;
}

static enum err plan(struct node *node, const struct site_recovery *command, bool partial)
{
    struct bytes bytes = {0};
    enum err err;

    site_recovery_encode(command, &bytes);
    err = bytes.failed
              ? err_set(ERR_NO_MEMORY, "the order to recover")
              : restart_history_plan_command(
                    node->witness, (struct slice){(const char *)bytes.data, bytes.size}, partial);
    bytes_fini(&bytes);
    return err;
}

/* ---- Group by group ------------------------------------------------------------------------ */

static uint32_t nodes_that_are(struct node *node, const struct site_map *map,
                               enum restart_history_standing standing)
{
    uint32_t set = 0;

    for (uint32_t at = 0; at < map->node_count; at++)
        set |= restart_history_view(node->witness, map->nodes[at].id).standing == standing
                   ? site_bit(at)
                   : 0;
    return set;
}

static enum err choose(struct node *node, uint32_t lost, bool force, struct choice *choice)
{
    const struct site_map *map = &choice->map;
    struct bytes surveys[SITE_NODES_MAX] = {0};
    struct site_survivors survivors = {.lost = lost,
                                       .empty = nodes_that_are(node, map, RESTART_EMPTY),
                                       .stale = nodes_that_are(node, map, RESTART_STALE) |
                                                nodes_that_are(node, map, RESTART_DIVERGED)};
    bool failed = false;
    enum err err;

    for (uint32_t at = 0; at < map->node_count; at++) {
        restart_history_survey(node->witness, map->nodes[at].id, &surveys[at]);
        survivors.surveys[at] = (struct slice){(const char *)surveys[at].data, surveys[at].size};
        failed |= surveys[at].failed;
    }
    err = failed ? err_set(ERR_NO_MEMORY, "the lists of replicas")
                 : site_recovery_choose(map, &survivors, force, &choice->command);
    for (uint32_t at = 0; at < map->node_count; at++)
        bytes_fini(&surveys[at]);
    return err;
}

/* A shard that is known to have no replica gains nothing from another recovery. */
static bool changes_a_group(const struct choice *choice)
{
    for (uint32_t g = 0; g < choice->map.group_count; g++) {
        if (choice->command.groups[g].anew && (site_recovery_keeper(&choice->command, g) != 0 ||
                                               site_recovery_restorer(&choice->map, g) == 0))
            return true;
    }
    return false;
}

static uint64_t first_id(const struct site_map *map, uint32_t set)
{
    return map->nodes[__builtin_ctz(set)].id;
}

/* The nodes without a connection. The restart history alone would count a node that has just died
 * as present for a few seconds. */
static uint32_t disconnected(const struct node *node, const struct site_map *map)
{
    uint32_t set = 0;

    for (uint32_t at = 0; at < map->node_count; at++) {
        const struct peer_health *health = members_health(&node->members, map->nodes[at].id);

        set |= health == NULL || atomic_load(&health->level) == 0 ? site_bit(at) : 0;
    }
    return set;
}

/* Check that every node that stays is up. Each has to execute the command, and any of them may have
 * the best replica. */
static enum err check_nodes(struct node *node, const struct site_map *map, uint32_t lost,
                            bool force)
{
    uint32_t away = nodes_that_are(node, map, RESTART_AWAY);
    uint32_t starting = nodes_that_are(node, map, RESTART_STARTING) & ~lost;
    uint32_t diverged = nodes_that_are(node, map, RESTART_DIVERGED) & ~lost;

    if ((lost & site_map_bit(map, node->server)) != 0)
        return err_set(ERR_INVALID, "--lost names this node: run the command on a node that stays");
    if ((lost & ~away) != 0)
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " was heard in the last %d s, so it is not lost: stop it "
                       "and retry, or leave it out of --lost",
                       first_id(map, lost & ~away), RESTART_AWAY_MS / 1000);
    if (starting != 0)
        return err_set(ERR_INVALID, "node %" PRIu64 " is still starting; retry",
                       first_id(map, starting));
    away |= disconnected(node, map);
    if ((away & ~lost) != 0)
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " is unreachable, and may have the best replica of a shard: "
                       "start it, or name it in --lost if it is gone for good",
                       first_id(map, away & ~lost));
    if (diverged != 0 && !force)
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " has a different history: use --force to prefer the nodes "
                       "that agree with this one",
                       first_id(map, diverged));
    return ERR_OK;
}

static enum err recover_by_group(struct node *node, const struct recovery_request *request,
                                 struct choice *choice)
{
    const struct site_map *map = &choice->map;
    uint32_t lost = 0;
    enum err err;

    for (uint32_t i = 0; i < request->lost_count; i++) {
        uint64_t id = request->lost[i];

        if (site_map_node(map, id) == NULL && !site_map_is_retired(map, id))
            return err_set(ERR_INVALID, "--lost: the site has no node %" PRIu64, id);
        lost |= site_map_bit(map, id);
    }
    err = check_nodes(node, map, lost, request->force);
    if (err == ERR_OK)
        err = choose(node, lost, request->force, choice);
    if (err == ERR_UNAVAILABLE) /* A client would retry until its timeout, and hide the reason. */
        err = err_wrap(ERR_INVALID, "cannot recover yet");
    if (err == ERR_OK && !request->force && !changes_a_group(choice))
        err = err_set(ERR_INVALID,
                      "no group has lost its quorum: remove nodes with millrace cluster remove, or "
                      "use --force to recover anyway");
    return err == ERR_OK ? plan(node, &choice->command, true) : err;
}

/* ---- The whole site from this node --------------------------------------------------------- */

enum err recovery_check_has_all(const struct node *node)
{
    for (uint32_t g = 0; g < node->groups; g++) {
        if (rejoin_is_staging(node->rejoin, g) || !node_hosts(node, g))
            return err_set(
                ERR_INVALID,
                "cannot recover the site from this node: it lacks the data of group %" PRIu32
                "; use another node, or restore a backup",
                g);
    }
    return ERR_OK;
}

static enum err recover_whole(struct node *node, bool force, struct choice *choice)
{
    struct recovery_site site = recovery_assess(node);
    enum err err = recovery_check_has_all(node);

    if (err != ERR_OK)
        return err;
    if (!force && !site.stuck)
        return err_set(ERR_INVALID,
                       "the site has leaders, or a majority of its nodes is reachable: see "
                       "millrace status, or use --force to recover anyway");
    if (!force && site.most != 0 && site.most != node->server)
        return err_set(ERR_INVALID,
                       "node %" PRIu64
                       " has more data than this node: recover from that node, or use --force",
                       site.most);
    if (choice->map.version == 0)
        return restart_history_plan_alone(node->witness);
    site_recovery_init(&choice->command, &choice->map);
    for (uint32_t g = 0; g < node->groups; g++)
        site_recovery_keep(&choice->command, g, node->server);
    return plan(node, &choice->command, false);
}

enum err recovery_command(struct node *node, const struct recovery_request *request)
{
    struct choice *choice = malloc(sizeof *choice);
    enum err err;

    if (choice == NULL)
        return err_set(ERR_NO_MEMORY, "the order to recover");
    members_map(&node->members, &choice->map);
    if (node->members.count == 1)
        err = err_set(ERR_INVALID, "this site has only one node, so there is no quorum to recover");
    else if (site_map_node(&choice->map, node->server) == NULL)
        err = err_set(ERR_INVALID, "this node is not a member of the site: use another node");
    else if (trust_refused(node, true) > 0) /* It runs, and may serve with others. */
        err = err_wrap(ERR_INVALID, "a recovery could split the site; first stop the refused node");
    else if (request->lost_count == 0 && all_have_all(node))
        err = recover_whole(node, request->force, choice);
    else if (choice->map.version == 0)
        err = err_set(ERR_INVALID, "--lost needs a site map, which this node does not have: use "
                                   "another node, or leave out --lost");
    else
        err = recover_by_group(node, request, choice);
    free(choice);
    return err;
}

/* ---- Status -------------------------------------------------------------------------------- */

static bool needs_recovery(struct node *node)
{
    struct choice *choice = malloc(sizeof *choice);
    bool needs;

    if (choice == NULL)
        return false;
    members_map(&node->members, &choice->map);
    needs =
        choose(node, nodes_that_are(node, &choice->map, RESTART_AWAY), false, choice) == ERR_OK &&
        changes_a_group(choice);
    free(choice);
    return needs;
}

struct recovery_site recovery_assess(struct node *node)
{
    struct recovery_site site = {.by_group = !all_have_all(node)};
    struct restart_history_view own = restart_history_view(node->witness, node->server);
    uint32_t good = 0;
    uint64_t most = 0;

    MEMBERS_EACH (slot, server, &node->members) {
        struct restart_history_view view = restart_history_view(node->witness, server);
        struct site_node member;
        size_t used = strlen(site.away);

        good += view.standing == RESTART_GOOD || view.standing == RESTART_STARTING;
        if (view.standing == RESTART_AWAY)
            (void)snprintf(site.away + used, sizeof site.away - used, "%s%" PRIu64,
                           used > 0 ? "," : "", server);
        if (view.standing == RESTART_AWAY || view.standing == RESTART_EMPTY ||
            (members_node(&node->members, server, &member) && member.arbiter))
            continue;
        if (view.entries > most || (view.entries == most && server == node->server)) {
            most = view.entries;
            site.most = server;
        }
    }
    site.stuck = own.standing != RESTART_STARTING && !own.led &&
                 (site.by_group ? needs_recovery(node) : good <= node->members.count / 2);
    return site;
}
