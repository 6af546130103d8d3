#include "node/worker/old_level.h"

#include "client/common/protocol/level.h"
#include "node/worker/node.h"
#include "storage/base/audit_key.h"

static const char *remedy(const struct old_level *old)
{
    if (atomic_load(&old->has_risen))
        return "this node has not saved the new level yet; if that lasts, check its log and its "
               "disk";
    if (atomic_load(&old->has_name_conflict))
        return "export and drop the database " AUDIT_KEY_STORAGE
               ", whose name the audit trail needs";
    if (atomic_load(&old->is_refused))
        return "a node of release 0.14.0 leads, and waits for all others; start or upgrade "
               "those that millrace status lists";
    return "it rises as soon as a majority of its nodes runs this release";
}

enum err old_level_check(const struct node *node)
{
    if (node_level(node) >= LEVEL_OLDEST)
        return ERR_OK;
    return err_set(ERR_UNAVAILABLE,
                   "the site is at feature level %u, but serves only from %d on: %s",
                   node_level(node), (int)LEVEL_OLDEST, remedy(&node->old_level));
}
