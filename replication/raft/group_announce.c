#include "replication/raft/group_announce.h"

#include "replication/raft/group_internal.h"
#include "replication/raft/outbox.h"

void group_announce_commit(struct group *group, uint64_t server)
{
    const struct group_peer *peer;
    raft_index match;

    THREAD_OWNED(&group->owner);
    if (group->dead || !group_is_leader(group))
        return;
    peer = group_peer(group, server);
    if (peer == NULL || raft_match_index(&group->raft, server, &match) != 0 ||
        group_term_at(group, match) == 0)
        return;
    if (peer->empty_commit == group->raft.commit_index && peer->empty_prev == match)
        return;
    outbox_probe(group, server, match);
    outbox_flush(group);
}
