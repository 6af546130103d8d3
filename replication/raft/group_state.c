#include "replication/raft/group_alone.h"
#include "replication/raft/group_disk.h"
#include "replication/raft/group_internal.h"

uint64_t group_leader(const struct group *group)
{
    const struct raft *raft = &group->raft;

    if (group_is_leader(group))
        return group->options.server;
    return raft->state == RAFT_FOLLOWER ? raft->follower_state.current_leader.id : 0;
}

static struct group_member look_at(const struct group *group, const struct raft_server *server)
{
    const struct group_peer *peer = group_find_peer(group, server->id);
    struct group_member member = {
        .server = server->id,
        .online = server->id == group->options.server || group_is_online(group, peer),
        .learner = server->role != RAFT_VOTER,
        .non_voting = server->role != RAFT_VOTER,
        .caught_up = group_has_caught_up(group, server->id),
    };
    raft_index match = 0;

    if (group_is_leader(group))
        (void)raft_match_index(&group->raft, server->id, &match);
    member.match = match;
    if (peer != NULL) {
        member.non_voting |= peer->non_voting;
        member.behind = match < peer->unread || (peer->behind && match < group->mirror.first);
        member.forgot = group_peer_forgot(group, peer);
    }
    return member;
}

static void look_at_peers(const struct group *group, struct group_state *state)
{
    const struct raft_configuration *configuration = &group->raft.configuration;

    for (unsigned i = 0; i < configuration->n; i++) {
        state->peers[i] = look_at(group, &configuration->servers[i]);
        state->voters += !state->peers[i].learner;
    }
    state->servers = configuration->n;
}

/* The others may elect a successor one timeout after our last heartbeat, and their response to it
 * may have been held for a third of that (group_idle.h). The core steps down only later. */
static bool is_isolated(const struct group *group, const struct group_state *state)
{
    uint32_t heard = 0;

    for (uint32_t i = 0; i < state->servers; i++) {
        const struct group_peer *peer = group_find_peer(group, state->peers[i].server);

        heard += !state->peers[i].learner &&
                 (state->peers[i].server == state->server ||
                  (peer != NULL &&
                   group_since_ms(group, peer->heard_ms) <= group->options.election_ms / 2));
    }
    return heard <= state->voters / 2;
}

void group_state(const struct group *group, struct group_state *ret_state)
{
    const struct raft *raft = &group->raft;

    THREAD_OWNED(&group->owner);
    *ret_state = (struct group_state){
        .number = group->options.number,
        .server = group->options.server,
        .leader = group_leader(group),
        .term = raft->current_term,
        .first = group->mirror.first,
        .last = group->mirror.last,
        .last_term = group_term_at(group, group->mirror.last),
        .commit = group->commit,
        .applied = group->applied,
        .durable = raft->last_stored,
        .snapshot = group->snapshot.index,
        .all_have = group->all_have,
        .cached_bytes = group->mirror.cached_bytes,
        .inflight_bytes = group->uncommitted_bytes,
        .behind = !group_is_leader(group) && group->leader_commit > group->applied
                      ? group->leader_commit - group->applied
                      : 0,
        .silent_ms = group_since_ms(group, group->leader_heard_ms),
        .non_voting = group->non_voting || group_stands_by(group, group->options.server),
        .lacks = group->lacks_term != 0 && group->lacks_term == raft->current_term,
        .leading = !group->dead && group_is_leader(group),
        .ready = group_is_ready(group),
        .configuration_index = group_configuration_index(group),
        .configuration_committed = group->started && raft->configuration_uncommitted_index == 0,
    };
    look_at_peers(group, ret_state);
    ret_state->isolated = ret_state->leading && is_isolated(group, ret_state);
}

uint64_t group_backlog_bytes(const struct group *group)
{
    return group->backlog_bytes;
}
