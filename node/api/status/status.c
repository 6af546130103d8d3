#include "node/api/status/status.h"

#include <inttypes.h>

#include "client/common/protocol/site_recovery.h"
#include "node/api/status/status_internal.h"
#include "node/cluster/health/link_watch.h"
#include "node/cluster/health/site_reports.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/group_name.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/site/authority/authority.h"
#include "node/worker/memory.h"

enum { REPORT_MS = 1000 };

/* ---- Reports --------------------------------------------------------------------------------- */

/* A node copies one shard at a time, but those that it has copied stay listed until they vote. */
static void note_copy(void *arg, const struct rejoin_progress *progress)
{
    struct replicas_report *report = arg;

    if (progress->group == META_GROUP || progress->bytes_total == 0 ||
        report->copied_bytes < report->copy_bytes)
        return;
    report->copy_group = progress->group;
    report->copied_bytes = progress->bytes_done;
    report->copy_bytes = progress->bytes_total;
}

static void describe_copy(struct node *node)
{
    struct replicas_report report = {.intact = site_reports_replicas(node)->intact};

    rejoin_each(node->rejoin, note_copy, &report);
    *site_reports_replicas(node) = report;
}

void status_tick(struct worker *worker, uint64_t now_ms)
{
    static uint64_t ms_before; /* Only worker 0 uses this. */
    struct node *node = worker->node;
    struct status_facts *facts;

    if (worker->number != 0)
        return;
    describe_copy(node);
    status_uplinks_tick(worker, now_ms);
    facts = now_ms - ms_before >= REPORT_MS ? status_facts_new(worker) : NULL;
    if (facts == NULL)
        return;
    status_rates_measure(facts, now_ms - ms_before);
    status_share_send(worker, facts);
    site_reports_replicas(node)->intact = facts->scrub.damaged == 0 && facts->groups_have_caught_up;
    status_facts_free(facts);
    ms_before = now_ms;
}

/* ---- Readiness ------------------------------------------------------------------------------- */

/* A leader's heartbeats can arrive although nothing gets back to it, so it is not enough to know
 * the leader. */
static enum err check_leader(const struct node *node, uint32_t group)
{
    uint64_t leader = /* Acquire: pairs with the release of replica.c's publish(). */
        atomic_load_explicit(&node->leaders[group], memory_order_acquire);

    if (leader == node->server)
        return atomic_load_explicit(&node->takes_writes[group], memory_order_relaxed)
                   ? ERR_OK
                   : err_set(ERR_UNAVAILABLE, "this node leads %s, but is still applying its log",
                             group_name(group).text);
    leader = node_leader(node, group);
    if (leader == 0 && trust_refused(node, true) > 0)
        return err_wrap(ERR_UNAVAILABLE, "%s has no leader", group_name(group).text);
    if (leader == 0)
        return err_set(
            ERR_UNAVAILABLE,
            "%s has no leader known to this node; a majority of its nodes must be up and "
            "reach each other",
            group_name(group).text);
    if (!link_watch_reaches(node, leader))
        return err_set(ERR_UNAVAILABLE, "this node cannot reach node %" PRIu64 ", which leads %s",
                       leader, group_name(group).text);
    return ERR_OK;
}

static bool is_awaited(const struct node *node, uint32_t group)
{
    bool is = site_recovery_awaits_group(members_lock(&node->members), group);

    members_unlock(&node->members);
    return is;
}

static enum err check_restored(const struct node *node)
{
    const struct site_map *map = members_lock(&node->members);
    uint32_t group = site_recovery_first_awaited(map);
    uint64_t keeper = site_map_first_id(map, map->groups[group].voters);

    members_unlock(&node->members);
    if (group == 0)
        return ERR_OK;
    return err_set(ERR_NOT_FOUND,
                   "the restore is incomplete: node %" PRIu64 " has not joined with shard %" PRIu32,
                   keeper, shard_of_group(group));
}

static enum err check_ready(const struct node *node)
{
    uint32_t group;

    if (atomic_load_explicit(&node->stopping, memory_order_relaxed))
        return err_set(ERR_UNAVAILABLE, "the node is shutting down");
    /* The worker of the admin port can be running before those that listen for clients. */
    if (atomic_load(&node->workers_started) < node->worker_count)
        return err_set(ERR_UNAVAILABLE, "the node is still starting its workers");
    if (live_settings_check_available(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (authority_check_ready(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (log_writer_is_short(node->writer))
        return err_set(ERR_DISK_FULL, "the log disk is full");
    if (trust_refused(node, false) >
        (rejoin_holds(node->rejoin) ? 0 : (node->members.count - 1) / 2) +
            trust_refused_as_weaker(node))
        return err_wrap(ERR_UNAVAILABLE, "connections to other nodes are refused");
    if (rejoin_check_held(node->rejoin) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (trust_check(node, node->server) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (rejoin_blocks_ready(node->rejoin, &group))
        return err_set(ERR_UNAVAILABLE, "%s is rejoining with the state of the other nodes",
                       group_name(group).text);
    for (uint32_t g = 0; g < node->groups; g++) {
        if (check_leader(node, g) != ERR_OK && !is_awaited(node, g))
            return ERR_UNAVAILABLE;
    }
    if (founding_check_ready(node) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (atomic_load(&node->workers_unsure) > 0)
        return err_set(ERR_UNAVAILABLE, "this node has not yet loaded the list of databases");
    return memory_check_ready();
}

enum err status_ready(const struct node *node)
{
    struct err_note why;

    err_save(&why, check_ready(node));
    if (why.code == ERR_OK)
        return check_restored(node);
    /* The likely cause comes first, since a long message is truncated. */
    if (why.code == ERR_UNAVAILABLE && !node->options.tls.managed && status_tls_has_problem(node))
        return err_set(why.code, "%s; %s", err_detail(), why.detail);
    return err_restore(&why);
}
