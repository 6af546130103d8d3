/*
 * rejoin_first.c - a node whose log is empty: is it new, or has it lost its disk?
 *
 * The other nodes are asked whether they have ever heard of this one (state/rejoin_heard.c).
 *
 *     one of them has                  all have answered, none has
 *                    |                               |
 *              lost: --rejoin                     a first start
 *
 * Otherwise the node waits, and says for which others.
 *
 * ALL       A majority of empty nodes is not enough: two of three nodes that lose their disks while
 *           the third is down would found a second site.
 * JOINING   With cluster.join, or the id of a site in its directory, a blank node founds nothing.
 *           It waits until a site map lists it, and then gets its replicas as after a lost disk. In
 *           a site without a map it may still be a late founder, once another node has begun.
 * MAP       A site that has a map was founded, so empty nodes alone prove nothing. A node
 *           still starts its groups if ALL members say that it has never taken part, and either the
 *           map is still that of the founding (a new site gets it before a slow founder has
 *           finished asking), or all have only restored state. Anything else counts as a lost disk.
 * WITH      The node that begins first is asked later by those that it had asked: it was empty when
 *           it found them empty, and that has to go on counting. So each start has a random number,
 *           and a node remembers with which ones it began.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/repair/rejoin_internal.h"
#include "node/worker/worker.h"
#include "storage/base/buf.h"
#include "storage/base/log_line.h"

enum {
    /* After this time a node that runs has answered. One that cluster.nodes does not list has
     * called, which takes up to one and a half times LINK_RETRY_MS_MAX. */
    LINKS_MS = 1600,
    OFTEN_MS = 20,       /* Pause between two rounds of questions, at first. */
    OFTEN_FOR_MS = 5000, /* Questions come often for this time after the start. */
    SELDOM_MS = 300,     /* Pause between two rounds after that time. */
    TELL_MS = 60000,     /* Pause between two lines in the log about what is waited for. */
};

static enum err ask(struct rejoin_thread *thread, uint64_t server, struct fetch_known *ret_known)
{
    const struct fetch_piece piece = {.shard = FETCH_META,
                                      .kind = FETCH_KIND_KNOWN,
                                      .number = thread->rejoin->first.start,
                                      .size = FETCH_KNOWN_SIZE,
                                      .length = FETCH_KNOWN_SIZE};
    struct buf *bytes = NULL;
    enum err err = fetcher_piece(&thread->fetcher, server, &piece, 0, &bytes);

    if (err == ERR_OK)
        err = fetch_get_known(bytes->bytes, bytes->size, ret_known);
    buf_unref(bytes);
    return err;
}

/* The result of one round. */
struct census {
    uint64_t with[OPTIONS_NODES_MAX]; /* As in struct rejoin_first. */
    uint32_t begun;                   /* Nodes that have answered, and whose logs are not empty. */
    uint32_t missed;                  /* Nodes that have not answered. */
    uint32_t empty;                   /* Nodes whose logs are empty, this one included. */
    uint64_t known_by;                /* A node that has heard of us; 0: none. */
    char missing[64];
};

/* Ask all other nodes once. ERR_CANCELED: this node stops. */
static enum err ask_all(struct rejoin_thread *thread, struct census *ret_census)
{
    const struct members *members = &thread->node->members;
    struct census census = {.empty = 1};

    MEMBERS_EACH (slot, server, members) {
        int index = rejoin_heard_index(thread->rejoin, server);
        struct fetch_known known;
        size_t used = strlen(census.missing);
        enum err err;

        if (server == thread->node->server)
            continue;
        err = ask(thread, server, &known);
        if (err == ERR_CANCELED)
            return err;
        if (err != ERR_OK) {
            census.missed++;
            (void)snprintf(census.missing + used, sizeof census.missing - used, " %" PRIu64,
                           server);
        } else if (known.knows) {
            census.known_by = server;
        } else if (known.begins) {
            if (index >= 0)
                census.with[index] = known.start;
            census.empty++;
        } else {
            census.begun++;
        }
    }
    *ret_census = census;
    return ERR_OK;
}

/* Write down that no other node was ever heard of. Then the groups may start. */
static enum err begin(struct rejoin *rejoin, const struct census *census)
{
    struct node *node = rejoin->node;
    enum err err = node->witness == NULL ? ERR_OK : restart_history_begin(node->witness, 0);

    if (err == ERR_OK)
        err = rejoin_heard_begin(rejoin, census->with);
    if (err != ERR_OK)
        return err;
    log_info(
        "this node is starting for the first time: no other node has seen it before, and %" PRIu32
        " of %" PRIu32 " nodes have empty logs",
        census->empty, node->members.count);
    for (uint32_t i = 0; i < node->worker_count; i++)
        wakeup_send(&node->workers[i].bell);
    return ERR_OK;
}

enum verdict { WAIT, FIRST_START, LOST };

static bool links_had_time(const struct rejoin *rejoin)
{
    return worker_now_ms() - rejoin->first.begin_ms >= LINKS_MS;
}

static enum verdict wait_for(const struct census *census)
{
    (void)err_set(ERR_UNAVAILABLE,
                  "the log is empty: waiting to learn whether this node ran before, from node%s; a "
                  "new site begins once all nodes in cluster.nodes run",
                  census->missing);
    return WAIT;
}

static enum verdict wait_for_site(const struct rejoin *rejoin)
{
    if (rejoin->first.recalled)
        (void)err_set(ERR_UNAVAILABLE,
                      "waiting to join a site of which this node was a member. If that site is "
                      "gone, found a new one: restart without cluster.join, after deleting %s",
                      rejoin->node->options.node.membership_file);
    else
        (void)err_set(ERR_UNAVAILABLE,
                      "waiting to join a site: no node in cluster.nodes has sent a site map yet. "
                      "The site must be running");
    return WAIT;
}

static enum verdict judge_without_map(struct rejoin *rejoin, const struct census *census)
{
    const struct node *node = rejoin->node;

    if (census->known_by != 0)
        return LOST;
    if (trust_refused(node, true) > 0)
        return WAIT; /* That node may have the rows of this site. */
    if (node->site_id != 0 || (rejoin->first.joins && census->begun == 0))
        return wait_for_site(rejoin);
    atomic_store(&rejoin->first.abstains, false);
    return census->missed == 0 ? FIRST_START : wait_for(census);
}

/* Whether the groups that this node would bootstrap are those that the founders bootstrapped. */
static bool is_as_founded(const struct rejoin *rejoin)
{
    const struct node *node = rejoin->node;
    const struct site_map *map = members_lock(&node->members);
    uint32_t all = site_map_sets(map).all;
    bool same = map->retired_count == 0 && map->node_count == node->options.cluster.node_count;

    for (uint32_t at = 0; at < map->node_count; at++)
        same &= rejoin_heard_index(rejoin, map->nodes[at].id) >= 0;
    /* Only entry 1, the first configuration, names all founders without having been changed. */
    for (uint32_t g = 0; g < map->group_count; g++)
        same &= map->groups[g].voters == all && map->groups[g].index <= 1;
    members_unlock(&node->members);
    return same;
}

static enum verdict judge_with_map(struct rejoin *rejoin, const struct census *census)
{
    const struct node *node = rejoin->node;
    bool restored = rejoin->first.has_state && census->begun == 0;

    if (census->known_by != 0)
        return LOST;
    if (census->missed == 0)
        return restored || is_as_founded(rejoin) ? FIRST_START : LOST;
    if (trust_refused(node, true) > 0 && census->begun == 0)
        return WAIT;
    return census->begun > 0 && links_had_time(rejoin) ? LOST : wait_for(census);
}

static enum verdict judge_joining(struct rejoin *rejoin)
{
    const struct node *node = rejoin->node;
    bool listed = site_map_node(members_lock(&node->members), node->server) != NULL;

    members_unlock(&node->members);
    if (!listed) {
        (void)err_set(ERR_UNAVAILABLE,
                      "waiting to be added to the site: run millrace cluster add %" PRIu64 " HOST",
                      node->server);
        return WAIT;
    }
    atomic_store(&rejoin->first.abstains, false);
    return LOST;
}

static bool is_joining(const struct rejoin *rejoin)
{
    const struct members *members = &rejoin->node->members;
    const struct site_map *map = members_lock(members);
    bool joining = map->version != 0 &&
                   (rejoin->first.joins || site_map_node(map, rejoin->node->server) == NULL);

    members_unlock(members);
    return joining;
}

static void wait(struct rejoin *rejoin)
{
    uint64_t waited_ms = worker_now_ms() - rejoin->first.begin_ms;

    if (waited_ms > LINKS_MS ||
        (rejoin->first.joins && members_version(&rejoin->node->members) != 0))
        log_every(TELL_MS, LOG_WARN, "cannot start any group yet: %s", err_detail());
    (void)pthread_mutex_lock(&rejoin->lock);
    (void)snprintf(rejoin->first.what, sizeof rejoin->first.what, "%s", err_detail());
    (void)pthread_mutex_unlock(&rejoin->lock);
    rejoin_sleep(rejoin, waited_ms < OFTEN_FOR_MS ? OFTEN_MS : SELDOM_MS);
}

static void log_lost(const struct rejoin *rejoin, const struct census *census)
{
    if (census->known_by != 0)
        log_warn("this node's log is empty, but node %" PRIu64
                 " has seen it before: all its groups will rejoin from the other nodes",
                 census->known_by);
    else
        log_info("this node's log is empty, and version %" PRIu64
                 " of the site map lists it: it will copy its replicas from the other nodes",
                 members_version(&rejoin->node->members));
}

bool rejoin_first_ask(struct rejoin_thread *thread)
{
    struct rejoin *rejoin = thread->rejoin;
    const struct members *members = &thread->node->members;

    while (!rejoin_is_stopping(rejoin)) {
        uint64_t version = members_version(members);
        bool joining = is_joining(rejoin);
        struct census census = {0};
        enum verdict verdict;

        if (!joining && ask_all(thread, &census) == ERR_CANCELED)
            return false;
        if (members_version(members) != version)
            continue; /* Other nodes may have to be asked. */
        verdict = joining        ? judge_joining(rejoin)
                  : version != 0 ? judge_with_map(rejoin, &census)
                                 : judge_without_map(rejoin, &census);
        if (verdict == LOST) {
            log_lost(rejoin, &census);
            return true;
        }
        if (verdict == FIRST_START && begin(rejoin, &census) == ERR_OK)
            return false;
        wait(rejoin);
    }
    return false;
}
