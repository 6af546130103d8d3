#include "replication/raft/guards.h"

static bool on(const struct group *group, uint64_t guard)
{
    return (group->options.guards_off & guard) == 0;
}

/* ---- Messages coming in -------------------------------------------------------------------- */

/* N1 OLDTERM, S0. The core answers an AppendEntries of an older term with `rejected` 0 if its prev
 * was 0, and an uninitialised last_log_index. To a leader that was elected again meanwhile this
 * says "I have everything". It takes votes that overtake entries, as they do in our links. Seen: a
 * leader with a false match, and replicas that differ.
 * Rule: do not step; refuse with our term, rejected 1, last 0. */
bool guard_oldterm(const struct group *group, uint64_t term)
{
    return on(group, GUARD_OLDTERM) && term < group->raft.current_term;
}

/* N17 SAMETERM, S0. A leader that gets an AppendEntries of its own term writes into the wrong
 * member of a union. Raft makes it impossible; a lost vote record or a forged message does not.
 * Rule: two leaders of one term are a broken contract: stop the group. */
bool guard_sameterm(const struct group *group, uint64_t term)
{
    return on(group, GUARD_SAMETERM) && group_is_leader(group) && term == group->raft.current_term;
}

/* N4 and N14 PRUNED, S0. The core looks for prev in its list of terms only. If we pruned past it,
 * it refuses for ever if prev > 0, and the follower is stuck. If prev = 0, it takes every pruned
 * entry for a missing one and appends them at a wrong index, beyond the array. Seen: segmentation
 * faults in the simulator. A first batch sent twice and a quick seal are enough.
 * Rule: everything up to our snapshot is committed, so the leader's log has the same: skip the
 * entries up to there, which may be all of them. */
uint32_t guard_pruned(const struct group *group, struct group_append *append)
{
    const struct raft_trail *trail = &group->raft.trail;
    uint64_t skip;

    if (!on(group, GUARD_PRUNED) || append->prev_index >= trail->snapshot.index ||
        append->prev_index > trail->offset)
        return 0;
    skip = trail->snapshot.index - append->prev_index;
    append->prev_index = trail->snapshot.index;
    append->prev_term = trail->snapshot.term;
    return skip < append->count ? (uint32_t)skip : append->count;
}

/* N3 SPLIT, S0. A follower takes the index of the first new entry of a batch for the index of the
 * RAFT_CHANGE in it. Then the configuration is never reported as committed, and not rolled back
 * when the entry is cut. Seen in 38 % of simulated clusters with membership changes.
 * Rule: a RAFT_CHANGE is the first entry of its step. */
uint32_t guard_split(const struct group *group, const struct group_append *append, uint32_t at)
{
    if (!on(group, GUARD_SPLIT))
        return append->count;
    for (uint32_t end = at + 1; end < append->count; end++) {
        if (append->entries[end].type == GROUP_CHANGE)
            return end;
    }
    return append->count;
}

/* N16 STACK, S0. A second RAFT_CHANGE appended before the first was reported committed makes the
 * core forget the first: its report is ignored, and a rollback of the second goes back too far.
 * Rule: a leader may only append a configuration once the one before is committed. So when one
 * arrives that fits our log, report the older one first. */
uint64_t guard_stack(const struct group *group, const struct group_append *append, uint32_t at)
{
    uint64_t uncommitted = group->raft.configuration_uncommitted_index;
    const struct mirror_slot *slot = mirror_at(&group->mirror, uncommitted);

    if (!on(group, GUARD_STACK) || at >= append->count || slot == NULL ||
        append->entries[at].type != GROUP_CHANGE || uncommitted > append->prev_index)
        return 0;
    if (group_term_at(group, append->prev_index) != append->prev_term || slot->type != GROUP_CHANGE)
        return 0;
    return uncommitted;
}

/* N2 COMMIT, S1. The core sets commit = min(leader's commit, prev + n) without looking at what it
 * had: an old AppendEntries takes the commit index back. Seen in 26 % of simulated clusters.
 * Rule: when the entries end below our commit index, pass our own. */
uint64_t guard_commit(const struct group *group, uint64_t commit, uint64_t last)
{
    uint64_t own = group->raft.commit_index;

    return on(group, GUARD_COMMIT) && last < own && commit > own ? own : commit;
}

/* N7 REJ, S1. In its PROBE state the core believes a refusal that was sent before the follower
 * accepted more: next falls to match or below, the window's arithmetic underflows, and the follower
 * gets no entry again.
 * Rule: a refusal at or below the known match is stale: drop it, unless it tells a newer term. A
 * hint below the match is raised to it. */
bool guard_rejection(const struct group *group, uint64_t from, uint64_t term,
                     struct group_append_result *result)
{
    raft_index match;

    if (!on(group, GUARD_REJ) || result->rejected == 0 || !group_is_leader(group) ||
        raft_match_index(&group->raft, from, &match) != 0)
        return false;
    if (result->rejected <= match)
        return term <= group->raft.current_term;
    if (result->last_index < match)
        result->last_index = match;
    return false;
}

/* BEHIND, S1: ours. The core wants to send a snapshot as soon as the entry after the known match is
 * trimmed, though the follower may have more than it ever acknowledged to this leader. We send no
 * snapshots, so this does not end. Seen in the simulator: a server stuck 10 entries behind a log
 * that had them. The same happens if the entry after the match cannot be read.
 * Rule: meanwhile ask for the entries that the refusals hint at. The first one that both have
 * becomes the match, and the core goes on from there. */
uint64_t guard_behind(const struct group *group, const struct group_peer *peer,
                      const struct group_append_result *result)
{
    raft_index match;

    if (!on(group, GUARD_BEHIND) || result->rejected == 0 || !group_is_leader(group) ||
        raft_match_index(&group->raft, peer->server, &match) != 0 || result->last_index <= match)
        return 0;
    if (match >= peer->unread && (!peer->behind || match >= group->mirror.first))
        return 0;
    return group_term_at(group, result->last_index) != 0 ? result->last_index : 0;
}

/* N6 PREVOTE, S1. The core reads the candidate's fields in whatever state it is. A late pre-vote
 * result raises a follower's term, or a real newer term is overlooked, depending on stray bytes.
 * Rule: only a candidate takes results, and only in the pre-vote those of a pre-vote. A granted
 * pre-vote has to be for the term that we would begin. */
bool guard_vote_result(const struct group *group, uint64_t term,
                       const struct group_vote_result *result)
{
    const struct raft *raft = &group->raft;

    if (!on(group, GUARD_PREVOTE))
        return false;
    if (raft->state != RAFT_CANDIDATE)
        return true;
    if (!result->pre_vote)
        return false;
    return !raft->candidate_state.in_pre_vote ||
           (result->granted && term != raft->current_term + 1);
}

/* N9 VOTE, S1. The core votes only if its own configuration calls it a voter, and a server that is
 * no voter keeps its leader for ever. So a server that does not know of its promotion yet refuses
 * the vote that a restarted leader needs. Seen: no leader for ever in 26 % of the clusters that
 * grow from one voter to two and crash.
 * Rule: a follower that is no voter answers by Raft's own rules, unless it has heard a leader
 * within the election timeout. */
bool guard_vote(struct group *group, uint64_t from, uint64_t term, const struct group_vote *vote,
                uint64_t *ret_term, uint64_t *ret_vote, bool *ret_granted)
{
    struct raft *raft = &group->raft;
    bool has_leader;

    *ret_term = raft->current_term;
    *ret_vote = raft->voted_for;
    *ret_granted = false;
    if (!on(group, GUARD_VOTE) || raft->state != RAFT_FOLLOWER || raft_role(raft) == RAFT_VOTER)
        return false;

    has_leader = raft->follower_state.current_leader.id != 0 &&
                 group_clock(group) - group->leader_heard_ms < raft->election_timeout;
    if (term < raft->current_term || (has_leader && !vote->disrupt_leader))
        return true;
    if (!vote->pre_vote && term > *ret_term) {
        *ret_term = term;
        *ret_vote = 0;
    }
    *ret_granted =
        (vote->pre_vote || *ret_vote == 0 || *ret_vote == from) && group_log_is_as_new(group, vote);
    if (*ret_granted && !vote->pre_vote)
        *ret_vote = from;
    return true;
}

/* ---- Messages going out -------------------------------------------------------------------- */

/* N5 PREVOTE, S1. A refused pre-vote repeats the asker's term. Two servers, one with the longer log
 * and one with the higher term, then refuse each other for ever while the third is down.
 * Rule: a refusal tells our real term. */
uint64_t guard_vote_term(const struct group *group, const struct raft_request_vote_result *result)
{
    uint64_t own = group->raft.current_term;

    return on(group, GUARD_PREVOTE) && result->pre_vote && !result->vote_granted &&
                   own > result->term
               ? own
               : result->term;
}

/* N9b CHGATE, S1. A leader's entries may leave before they are durable here. If a RAFT_CHANGE does,
 * and the leader loses it with its unsynced tail, the servers with it and those without it count
 * different majorities: no leader. Seen in the simulator.
 * Rule: an AppendEntries with a RAFT_CHANGE waits until that entry is durable. */
uint64_t guard_change_gate(const struct group *group, const struct mirror_slot *slot, uint64_t gate)
{
    return on(group, GUARD_CHGATE) && slot->type == GROUP_CHANGE && slot->stream > gate
               ? slot->stream
               : gate;
}

/* GATE, S0: ours by contract. If others have seen a vote or a term that we forget in a crash, one
 * term can get two leaders. Seen with the guard off.
 * Rule: a message leaves when the term and vote are durable that were current when it was made. */
bool guard_gate(const struct group *group, uint64_t gate)
{
    return !on(group, GUARD_GATE) || gate <= group->durable;
}

/* HINT, S2: ours. A follower with entries that the leader lacks hints at the one before the entry
 * that it refused, so the leader asks for one entry after the other.
 * Rule: skip all entries of the refused one's term, but none that is committed: the leader has
 * those. */
uint64_t guard_hint(const struct group *group, uint64_t rejected, uint64_t hint)
{
    uint64_t term = group_term_at(group, rejected);
    uint64_t at = rejected;

    if (!on(group, GUARD_HINT) || rejected == 0 || term == 0)
        return hint;
    while (at > group->raft.commit_index && group_term_at(group, at) == term)
        at--;
    return at < hint ? at : hint;
}

/* PROBE, S2: ours. While the core looks for the last entry that a follower has in common, each try
 * carries a whole window of entries, perhaps read back from the disk, only to be refused. Seen in
 * the simulator: a server that did not catch up in 12 s.
 * Rule: after a refusal ask without entries. If prev is the known match, it will be accepted: then
 * the entries go along, since without them the match would never grow. */
bool guard_probe(const struct group *group, const struct group_peer *peer,
                 const struct group_append *append)
{
    raft_index match;

    return on(group, GUARD_PROBE) && peer->probing &&
           raft_match_index(&group->raft, peer->server, &match) == 0 && append->prev_index > match;
}

/* EMPTIES, S2. With a full window each SUBMIT makes the core send an empty AppendEntries to each
 * follower, all of them the same.
 * Rule: one in half a heartbeat, unless its commit index or prev is new: while we look for what a
 * follower has in common with us, it must not take a heartbeat for each prev. */
bool guard_empties(const struct group *group, const struct group_peer *peer,
                   const struct group_append *append, uint64_t now_ms)
{
    return on(group, GUARD_EMPTIES) && peer->empty_ms != 0 &&
           append->commit == peer->empty_commit && append->prev_index == peer->empty_prev &&
           now_ms - peer->empty_ms < group->options.heartbeat_ms / 2;
}

/* N13 RESEND, S2. When a follower has not answered between two ticks, the core falls back to PROBE
 * and sends everything again that is on its way, at each tick. On a slow link the copies pile up.
 * Seen: a link that was a tenth too thin had a backlog of four seconds after five.
 * Rule: an entry is sent again only after the peer has refused a later message, and never while it
 * waits in our own queues. */
uint32_t guard_resend(const struct group *group, const struct group_peer *peer, bool queued,
                      const struct group_append *append)
{
    uint64_t again;

    if (!on(group, GUARD_RESEND) || (!queued && peer->refused) ||
        append->prev_index >= peer->sent_last)
        return 0;
    again = peer->sent_last - append->prev_index;
    return again < append->count ? (uint32_t)again : append->count;
}

/* OVERTAKE, S2: ours. Heartbeats may overtake entries. The prev of such a heartbeat is an entry
 * that is still on its way: the peer refuses it, and the core falls back to PROBE.
 * Rule: while entries are queued, prev is the last one that the peer is known to have. */
bool guard_overtake(const struct group *group, bool queued)
{
    return on(group, GUARD_OVERTAKE) && queued;
}

/* RESUME, S2. The core falls back to PROBE for a follower that has not responded between two ticks,
 * and only a higher match ends that. Until then, new entries wait for the next heartbeat. While one
 * follower is down, the ticks follow its heartbeats, and so may enclose no message to the other.
 * Seen: every other write of a steady client took 37 ms instead of 2.
 * Rule: a voter that has acknowledged all that it was sent gets the next entries at once. */
uint64_t guard_resume(const struct group *group, const struct group_peer *peer)
{
    const struct raft_server *member;
    raft_index match;

    if (!on(group, GUARD_RESUME) || peer->sent_last >= group->mirror.last || peer->probing ||
        peer->waiting != NULL || raft_match_index(&group->raft, peer->server, &match) != 0 ||
        match < peer->sent_last || match < peer->unread)
        return 0;
    member = group_server(group, peer->server);
    if (member == NULL || member->role != RAFT_VOTER || !group_is_online(group, peer))
        return 0;
    return mirror_at(&group->mirror, match + 1) != NULL && group_term_at(group, match) != 0 ? match
                                                                                            : 0;
}

/* ---- Membership ---------------------------------------------------------------------------- */

/* SELF, S1. The core accepts any configuration. A leader that has removed or demoted itself cannot
 * campaign, so if it steps down while only its own log has that entry, it denies its vote to those
 * who need it, and nobody leads.
 * Rule: a leader does not change its own role. It transfers leadership first. */
bool guard_self(const struct group *group, uint64_t server)
{
    return on(group, GUARD_SELF) && server == group->options.server;
}

/* QUORUM, S1: ours by contract. A configuration applies as soon as it is in the log. If no quorum
 * of its voters can acknowledge it, the group stops, and cannot take it back.
 * Rule: a quorum of the new voters has caught up, and so has a learner that is promoted. */
bool guard_quorum(const struct group *group, bool caught_up)
{
    return on(group, GUARD_QUORUM) && !caught_up;
}

/* SLOT, S1: ours. A server without a slot in `peers` gets no entries, and over time a group meets
 * more servers than it has slots.
 * Rule: a server that is no member gives up its slot. */
bool guard_slot(const struct group *group, const struct group_peer *peer)
{
    return on(group, GUARD_SLOT) && group_server(group, peer->server) == NULL;
}

/* FOUNDER, S0: ours. An empty group that begins with the first configuration votes as if it had
 * promised nothing. A few of those are a quorum of that configuration, and fork the group.
 * Rule: only a founder does so, and only before its first term. */
bool guard_founder(const struct group *group)
{
    bool founder = false;

    for (uint32_t i = 0; i < group->options.voter_count; i++)
        founder |= group->options.voters[i] == group->options.server;
    return group->options.voter_count == 0 ||
           (on(group, GUARD_FOUNDER) && (!founder || group->raft.current_term != 0));
}

/* EXPIRE, S1. The core forgets a leader only by becoming a candidate. So a learner names its last
 * leader forever: its node stays ready, and forwards requests there.
 * Rule: a follower that does not campaign forgets its leader after an election timeout of
 * silence. */
uint64_t guard_expiry_ms(const struct group *group)
{
    const struct raft_server *self;

    if (!on(group, GUARD_EXPIRE) || group->raft.state != RAFT_FOLLOWER ||
        group->raft.follower_state.current_leader.id == 0)
        return UINT64_MAX;
    self = group_server(group, group->options.server);
    if (!group->non_voting && !group->arbiter && self != NULL && self->role == RAFT_VOTER)
        return UINT64_MAX;
    return group->leader_heard_ms + group->options.election_ms;
}

/* RETAIN, S1: ours. A new learner copies a snapshot that is older than what all other servers have.
 * If the next seal trims the entries in between, the copy is useless, and so may every later one
 * be.
 * Rule: until a learner responds, `all_have` is at most the snapshot that the leader had when it
 * met the learner. Followers adopt the lower value, since one of them may lead by then. */
uint64_t guard_retain(const struct group *group, const struct raft_server *server, uint64_t match)
{
    return on(group, GUARD_RETAIN) && group->managed && server->role != RAFT_VOTER && match == 0
               ? group->snapshot.index
               : UINT64_MAX;
}

uint64_t guard_retain_told(const struct group *group, uint64_t all_have)
{
    return (on(group, GUARD_RETAIN) && group->managed) || all_have > group->all_have
               ? all_have
               : group->all_have;
}

/* DEAD, S2: ours. A dead node stays a learner of the meta group until it is retired. Meanwhile
 * every log would stay at its size limit, and the group would never be idle.
 * Rule: a learner that the owner calls dead counts for nothing while it is offline. */
bool guard_dead(const struct group *group, const struct raft_server *server)
{
    if (!on(group, GUARD_DEAD) || server->role == RAFT_VOTER)
        return false;
    for (uint32_t i = 0; i < group->dead_count; i++) {
        if (group->dead_servers[i] == server->id)
            return !group_is_online(group, group_find_peer(group, server->id));
    }
    return false;
}

/* LEARNER, S1. The core lets no learner campaign. If one has the newest log, and a candidate's
 * configuration has it as a voter, it denies a vote that may be needed, and nobody leads. Such a
 * configuration is an earlier leader's uncommitted promotion, or the one before an uncommitted
 * demotion. Seen in 1 of 20,000 simulated sites.
 * Rule: a learner gets no uncommitted entry until the leader has committed one of its own term, and
 * its configuration. A quorum of voters then has logs that supersede those configurations. */
bool guard_learner(const struct group *group, uint64_t server, uint64_t last)
{
    const struct raft_server *member;

    if (!on(group, GUARD_LEARNER) || last <= group->raft.commit_index ||
        (guard_ownterm(group) && group->raft.configuration_uncommitted_index == 0))
        return false;
    member = group_server(group, server);
    return member != NULL && member->role != RAFT_VOTER;
}

/* ---- Start, disk, time --------------------------------------------------------------------- */

/* MUTE, S0: ours. A server that lost its log forgot what it acknowledged. With its vote, a
 * candidate that lacks what was committed thanks to it wins (seen: acknowledged entries lost).
 * Rule: after an install it is non-voting until its log has again all that it can have acknowledged
 * (group_install.c). All its entries came from leaders of until_term and later, so the index and
 * the term of the last one tell how far it has come. */
bool guard_mute(const struct group *group)
{
    uint64_t stored = group->raft.last_stored;

    return on(group, GUARD_MUTE) && stored < group->until &&
           group_term_at(group, stored) <= group->until_term;
}

/* KEEP, S1: ours. A group that waits for another server's state goes on with its own entries if it
 * gives up, or if that state is no newer than its snapshot. Seen: a node that never started again.
 * Rule: a group that is not started releases nothing. */
uint64_t guard_keep(const struct group *group)
{
    return on(group, GUARD_KEEP) ? 0 : UINT64_MAX;
}

/* GAP, S1: ours. Version 0.1.0 does release the entries of a group that has lost its state.
 * Rule: entries that do not follow the snapshot are void. The leader has them. */
bool guard_gap(const struct group *group, uint64_t index)
{
    return on(group, GUARD_GAP) && group->snapshot.index == index &&
           mirror_count(&group->mirror) > 0 && group->mirror.first > index + 1;
}

static bool is_sole(const struct group *group, const struct raft_configuration *configuration)
{
    uint32_t voters = 0, self = 0;

    for (unsigned i = 0; i < configuration->n; i++) {
        if (configuration->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        self += configuration->servers[i].id == group->options.server;
    }
    return voters == 1 && self == 1;
}

/* ALONE, S0: ours. A server that once was the only voter, and rejoins later, comes by the
 * configuration of that time. If it starts there, the core elects it beside the real leader.
 * Rule: who may not vote is never the only voter. The leader's log has a later configuration. */
bool guard_alone(const struct group *group, const struct raft_configuration *configuration)
{
    return on(group, GUARD_ALONE) && group->non_voting && is_sole(group, configuration);
}

/* N8 SOLE, S0. A sole voter elects itself at START, in the stored term. If it had sent entries to a
 * stand-by and then lost them with its unsynced tail, it now makes others with the same index and
 * term. Seen: 43 of 6000 simulated clusters forked. It does the same on a timeout, in a term that
 * it has only heard of, and that another server may lead.
 * Rule: the only voter writes a new term first, and leads that one. */
bool guard_sole(const struct group *group, const struct raft_configuration *configuration)
{
    return on(group, GUARD_SOLE) && is_sole(group, configuration);
}

/* N11 OWNTERM, S0. The core proposes its barrier only if something is uncommitted. A leader without
 * a committed entry of its own term does not know what is committed: it may not serve a read, nor
 * change the membership. Seen: replicas that differ.
 * Rules: propose a barrier if the last entry is of another term; serve reads once that is
 * committed. */
bool guard_needs_barrier(const struct group *group)
{
    return on(group, GUARD_OWNTERM) &&
           group_term_at(group, group->mirror.last) != group->raft.current_term;
}

bool guard_ownterm(const struct group *group)
{
    return !on(group, GUARD_OWNTERM) ||
           group_term_at(group, group->raft.commit_index) == group->raft.current_term;
}

/* STALE, S0: ours by contract. The core believes every PERSISTED_ENTRIES. If an entry was cut and
 * replaced meanwhile, the completion of the old write would acknowledge a new one that is not on
 * the disk.
 * Rule: an entry is stored when its newest write is durable. */
uint64_t guard_stored(const struct group *group)
{
    uint64_t stored = group->raft.last_stored;
    const struct mirror_slot *slot;

    if (!on(group, GUARD_STALE))
        return group->written_index > stored && group->written_index <= group->mirror.last
                   ? group->written_index
                   : stored;
    while ((slot = mirror_at(&group->mirror, stored + 1)) != NULL && slot->stream <= group->durable)
        stored++;
    return stored;
}

/* SNAPSTALE, S0: ours by contract. A RAFT_SNAPSHOT that is not newer than the core's makes the core
 * forget the term of its own.
 * Rule: drop it. */
bool guard_snapshot_stale(const struct group *group, uint64_t index)
{
    return on(group, GUARD_SNAPSTALE) && index <= group->raft.trail.snapshot.index;
}

/* N15 TICK, S1. When a voter becomes a spare, the core keeps the time of the last message to it.
 * Its next timeout stays in the past, our loop spins, and each turn is a tick that triggers N13.
 * Rule: a leader ticks once a heartbeat. */
uint64_t guard_deadline(const struct group *group, uint64_t deadline_ms)
{
    uint64_t earliest = group->ticked_ms + group->raft.heartbeat_timeout;

    return on(group, GUARD_TICK) && group_is_leader(group) && deadline_ms < earliest ? earliest
                                                                                     : deadline_ms;
}

/* N18 DISRUPT, S1. A candidate never goes back to the pre-vote, and after a TimeoutNow it disrupts
 * the leader in all later rounds: if it does not win, it deposes the leader again and again. Seen
 * in 1 of 20,000 simulated clusters.
 * Rule: each round of an election begins with a pre-vote that respects the leader. */
void guard_candidate(struct group *group)
{
    if (!on(group, GUARD_DISRUPT) || group->raft.state != RAFT_CANDIDATE)
        return;
    group->raft.candidate_state.disrupt_leader = false;
    group->raft.candidate_state.in_pre_vote = group->raft.pre_vote;
}
