/* meta_lag.c - whether a query may trust this replica of the meta group. */
#include "node/shard/meta_internal.h"
#include "node/shard/shard_internal.h"

bool meta_may_lag(struct meta *meta)
{
    uint64_t election_ms = meta->shard->worker->node->options.raft.election_ms;
    struct group_state state;

    group_state(meta->shard->group, &state);
    return state.applied != state.last || state.behind > 0 ||
           replica_age_look(&meta->shard->age, &state, election_ms, worker_now_ms()) > election_ms;
}
