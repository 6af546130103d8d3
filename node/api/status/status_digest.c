/*
 * Finds out whether this node's replica of the meta group disagrees with the others, from the
 * digests (node/cluster/meta/meta_digest.h) in their reports.
 *
 * Each node lists only itself, and only if no more nodes are known to be on its side than against
 * it. So the finding names the node to repair, and in a tie it names both sides.
 *
 * Thread   Worker 0.
 */
#include <inttypes.h>

#include "node/api/status/status_internal.h"
#include "node/api/status/status_tasks.h"
#include "storage/base/log_line.h"

enum {
    GRACE_S = 5, /* By then, a node has compared its digest with those of all others. */
    LINE_MS = 60 * 60 * 1000,
};

/* A verdict stays until the next digest that can be compared, or until the peer reports none. */
static enum meta_digest_verdict update_verdict(const struct node *node, uint32_t slot, uint64_t id)
{
    static enum meta_digest_verdict verdicts[MEMBERS_MAX];
    struct meta_digest own = status_tasks_summary(node->server, worker_now_ms()).digest;
    struct meta_digest other = status_tasks_summary(id, worker_now_ms()).digest;
    enum meta_digest_verdict verdict = meta_digest_compare(node->meta, other);

    if (own.form != META_DIGEST_FORM || other.form != META_DIGEST_FORM)
        verdicts[slot] = META_DIGEST_UNKNOWN;
    else if (verdict != META_DIGEST_UNKNOWN)
        verdicts[slot] = verdict;
    if (verdict == META_DIGEST_DIFFERENT)
        log_every(LINE_MS, LOG_ERROR,
                  "the meta group's state after entry %" PRIu64
                  " differed from that of node %" PRIu64 ": see millrace status",
                  other.index, id);
    return verdicts[slot];
}

void status_digest_add(const struct node *node, json_t *list)
{
    uint64_t differing[MEMBERS_MAX];
    uint32_t count = 0, agreeing = 0;
    char nodes[STATUS_NODES_TEXT_SIZE];
    json_t *finding;

    MEMBERS_EACH (slot, id, &node->members) {
        enum meta_digest_verdict verdict = update_verdict(node, slot, id);

        agreeing += verdict == META_DIGEST_SAME || id == node->server;
        if (verdict == META_DIGEST_DIFFERENT)
            differing[count++] = id;
    }
    if (count < agreeing)
        return;
    status_name_nodes(differing, count, nodes);
    finding = problem_add(
        list,
        (struct problem){
            .kind = PROBLEM_METADATA,
            .server = (int64_t)node->server,
            .is_critical = true,
            .remedy =
                "if all nodes are up and only a minority is listed, stop it, empty meta.mrc and "
                "meta.mrc.copy (do not remove them), and start it; see Repair in the manual"},
        "its databases, field types, clients or stored settings differ from those of %s, although "
        "it has applied the same changes",
        nodes);
    problem_set(finding, "grace_s", GRACE_S);
}
