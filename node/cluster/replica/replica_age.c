#include "node/cluster/replica/replica_age.h"

enum {
    UPDATE_MS = 100,
    DOUBT_ELECTIONS = 3,
};

static uint64_t before(uint64_t now_ms, uint64_t ms)
{
    return now_ms > ms ? now_ms - ms : 0;
}

/* Under load a follower always lacks the newest entries. So it fixes a goal, the leader's progress
 * at one moment, and is as fresh as that moment once it has applied the goal. */
static void follow(struct replica_age *age, const struct group_state *state, uint64_t now_ms)
{
    /* A new leader does not know yet how much of the log is committed: all of it may be. */
    uint64_t committed = state->applied + state->behind;
    uint64_t goal = committed > state->last ? committed : state->last;
    uint64_t heard_ms = before(now_ms, state->silent_ms);

    if ((age->goal_ms == 0 || goal < age->goal) && heard_ms >= age->doubts_until_ms) {
        age->goal = goal;
        age->goal_ms = heard_ms;
    }
    if (age->goal_ms != 0 && state->applied >= age->goal) {
        age->current_ms = age->goal_ms;
        age->goal_ms = 0;
    }
}

uint64_t replica_age_update(struct replica_age *age, const struct group_state *state,
                            uint64_t election_ms, uint64_t now_ms)
{
    if (age->updated_ms != 0 && now_ms - age->updated_ms > UPDATE_MS + election_ms &&
        state->servers > 1)
        age->doubts_until_ms = now_ms + DOUBT_ELECTIONS * election_ms;
    age->updated_ms = now_ms;
    if (state->ready && !state->isolated && now_ms >= age->doubts_until_ms) {
        age->current_ms = before(now_ms, election_ms / 2); /* It would be `isolated` by now. */
        return 0;
    }
    if (!state->leading && state->leader != 0 && !state->lacks && group_has_earlier_terms(state))
        follow(age, state, now_ms);
    else
        age->goal_ms = 0;
    return age->current_ms == 0 ? REPLICA_AGE_UNKNOWN : now_ms - age->current_ms;
}
