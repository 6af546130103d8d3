/*
 * The restart history among a node's facts, with the advice for an operator: which rows may be
 * missing, and where to run a recovery.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "client/common/protocol/site_recovery.h"
#include "node/api/status/status_internal.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/repair/recovery.h"
#include "storage/text/number_text.h"

static void note(struct status_facts *facts, const char *format, ...) PRINTF_LIKE(2, 3);

static void note(struct status_facts *facts, const char *format, ...)
{
    struct status_text text;
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text.text, sizeof text.text, format, args);
    va_end(args);
    STATUS_ADD(facts, history.notes, text);
}

static void note_missing(struct status_facts *facts, const struct restart_history_view *own)
{
    char time[NUMBER_TEXT_SIZE];

    number_text_utc((int64_t)own->current_s, 0, time);
    if (own->current_s == 0 || time[0] == '\0')
        note(facts, "has %" PRIu64 " entries; rows of any time may be missing here", own->entries);
    else
        note(facts, "has %" PRIu64 " entries; rows acknowledged after %s may be missing here",
             own->entries, time);
}

static void note_recovery(struct status_facts *facts, const struct recovery_site *site)
{
    bool may_retire = facts->site != NULL && site->away[0] != '\0';

    if (site->by_group)
        note(facts,
             "a group has lost its quorum; if no majority comes back with its data, run here: "
             "millrace node recover%s%s",
             may_retire ? " --lost " : "", site->away);
    else
        note(facts,
             "has the most of the nodes that are up; if no majority comes back with its data, run "
             "here: millrace node recover%s%s%s",
             may_retire ? " (with --lost " : "", may_retire ? site->away : "",
             may_retire ? ", if they will not be replaced)" : "");
}

static void note_own(const struct node *node, struct status_facts *facts,
                     const struct restart_history_view *own, const struct recovery_site *site)
{
    uint32_t voters = facts->history.voters, count = facts->history.nodes.count;
    /* A recovery gives up data, and is no cure for a node that its peers cannot find, or refuse. */
    bool is_stuck = site->stuck && !facts->address.is_at_fault && trust_refused(node, true) == 0 &&
                    (facts->site == NULL || site_recovery_awaited(&facts->site->map) == 0);

    if (own->standing == RESTART_STALE)
        note(facts, "keeps its data, and begins again when all others are up and serve");
    if (own->standing == RESTART_STALE || (is_stuck && own->standing != RESTART_EMPTY))
        note_missing(facts, own);
    if (is_stuck && (site->by_group ? own->standing != RESTART_EMPTY : site->most == facts->server))
        note_recovery(facts, site);
    /* With a map, a group also has fewer voters than nodes by design, and while nodes are added. */
    if (voters < count && !site->by_group &&
        (facts->site == NULL || (own->generation.number > 0 && site->away[0] != '\0')))
        note(facts,
             "only %" PRIu32 " of %" PRIu32
             " nodes hold the data: start the others, with empty directories",
             voters, count);
}

/* No replica of these has survived a recovery. */
static void note_lost_shards(struct status_facts *facts)
{
    STATUS_EACH (group, facts->shards) {
        uint64_t restorer = site_recovery_restorer(&facts->site->map, group->number);

        if (restorer == 0)
            continue;
        STATUS_ADD(facts, history.lost_shards, group->shard);
        note(facts,
             "shard %" PRIu32 " is down, since no replica has survived: stop node %" PRIu64
             ", run millrace restore --shards %" PRIu32 " BACKUP DATA_DIR there, and start it",
             group->shard, restorer, group->shard);
    }
}

void status_history_gather(struct node *node, struct status_facts *facts)
{
    static const char *const names[] = {
        [RESTART_AWAY] = "away",   [RESTART_STARTING] = "starts", [RESTART_GOOD] = "good",
        [RESTART_EMPTY] = "empty", [RESTART_STALE] = "old copy",  [RESTART_DIVERGED] = "parted"};
    struct status_history *history = &facts->history;
    struct restart_history_view own;
    struct recovery_site site;

    history->generation = trust_generation(node);
    history->is_shown = node->members.count > 1 || history->generation > 0;
    if (!history->is_shown)
        return;
    MEMBERS_EACH (slot, id, &node->members) {
        struct restart_history_view view = restart_history_view(node->witness, id);
        struct status_standing standing = {id, view.entries, names[view.standing]};

        STATUS_ADD(facts, history.nodes, standing);
        history->stale_nodes += view.standing == RESTART_STALE;
        history->diverged_nodes += view.standing == RESTART_DIVERGED;
        if (view.standing == RESTART_DIVERGED)
            note(facts,
                 "node %" PRIu64 " has another history: each may have rows that the other lacks",
                 id);
    }
    own = restart_history_view(node->witness, node->server);
    site = recovery_assess(node);
    history->state = names[own.standing];
    history->whole_s = own.current_s;
    history->is_stuck = site.stuck;
    note_own(node, facts, &own, &site);
    if (facts->site != NULL)
        note_lost_shards(facts);
}
