/*
 * guards.h - private to replication/raft: the fence between libraft 0.22.1 and our data.
 *
 * The core has defects that lose data, fork a group or make it hang. No release fixes them, but all
 * can be kept from doing harm from outside, between the messages and raft_step(). Each guard is one
 * rule; its comment names the defect and how it was seen. tests/unit/replication/raft/test_guards.c
 * reproduces each one, and tests/sim/README.md tells what the simulator finds without it.
 *
 * Tests can switch guards off: group_options.guards_off has the bits of GUARD_TABLE.
 *
 *     S0  data lost, forked, or memory overwritten      S1  stuck for ever      S2  slow
 *
 * Some defects need no guard, since the product does not run into them:
 *
 *     N10      A configuration that is refused in the middle of a SUBMIT leaves entries behind.
 *              group_change.c proposes each one alone.
 *     SHRINK1  Two voters may become one only if that is the leader. The guard SELF implies it.
 *     N12      The capacity threshold makes a leader without heartbeats: ours stays 0.
 *     INST     A repeated InstallSnapshot leaks memory: none reaches the core.
 */
#ifndef REPLICATION_RAFT_GUARDS_H
#define REPLICATION_RAFT_GUARDS_H

#include "replication/raft/group_internal.h"

/* The name of each guard, and its bit in guards_off. */
#define GUARD_TABLE(X) \
    X(OLDTERM, 0)      \
    X(SAMETERM, 1)     \
    X(PRUNED, 2)       \
    X(SOLE, 3)         \
    X(SPLIT, 4)        \
    X(STACK, 5)        \
    X(OWNTERM, 6)      \
    X(COMMIT, 7)       \
    X(REJ, 8)          \
    X(PREVOTE, 9)      \
    X(VOTE, 10)        \
    X(CHGATE, 11)      \
    X(GATE, 12)        \
    X(STALE, 13)       \
    X(SNAPSTALE, 14)   \
    X(TICK, 15)        \
    X(DISRUPT, 16)     \
    X(EMPTIES, 17)     \
    X(RESEND, 18)      \
    X(OVERTAKE, 19)    \
    X(BEHIND, 20)      \
    X(PROBE, 21)       \
    X(HINT, 22)        \
    X(MUTE, 23)        \
    X(KEEP, 24)        \
    X(GAP, 25)         \
    X(ALONE, 26)       \
    X(SELF, 27)        \
    X(QUORUM, 28)      \
    X(SLOT, 29)        \
    X(FOUNDER, 30)     \
    X(EXPIRE, 31)      \
    X(RETAIN, 32)      \
    X(DEAD, 33)        \
    X(LEARNER, 34)     \
    X(RESUME, 35)

/* There are more bits than an enum holds. */
#define GUARD_BIT(name, bit) static const uint64_t GUARD_##name = UINT64_C(1) << (bit);
GUARD_TABLE(GUARD_BIT)

/* ---- Messages coming in -------------------------------------------------------------------- */

/** OLDTERM: this AppendEntries is of an older term: refuse it without the core. */
bool guard_oldterm(const struct group *group, uint64_t term);
/** SAMETERM: it comes from another leader of the term that we lead: the group has to stop. */
bool guard_sameterm(const struct group *group, uint64_t term);
/** PRUNED: move the prev of an AppendEntries up to the start of our log. Returns how many of its
 * entries to skip. */
uint32_t guard_pruned(const struct group *group, struct group_append *append);
/** SPLIT: the end of the entries that may go into one step, beginning at `at`. */
uint32_t guard_split(const struct group *group, const struct group_append *append, uint32_t at);
/** STACK: the index of a configuration to be reported before the entry at `at` goes in; 0: none. */
uint64_t guard_stack(const struct group *group, const struct group_append *append, uint32_t at);
/** COMMIT: the commit index to pass on with entries up to `last`. */
uint64_t guard_commit(const struct group *group, uint64_t commit, uint64_t last);
/** REJ: drop this result. If it is kept, its hint may have been raised. */
bool guard_rejection(const struct group *group, uint64_t from, uint64_t term,
                     struct group_append_result *result);
/** BEHIND: the prev to ask that peer for after this refusal; 0: leave it to the core. */
uint64_t guard_behind(const struct group *group, const struct group_peer *peer,
                      const struct group_append_result *result);
/** PREVOTE: drop this vote result. */
bool guard_vote_result(const struct group *group, uint64_t term,
                       const struct group_vote_result *result);
/** VOTE: answer without the core. If *ret_term or *ret_vote differ from the core's, write them. */
bool guard_vote(struct group *group, uint64_t from, uint64_t term, const struct group_vote *vote,
                uint64_t *ret_term, uint64_t *ret_vote, bool *ret_granted);

/* ---- Messages going out -------------------------------------------------------------------- */

/** PREVOTE: the term to write into a vote result of ours. */
uint64_t guard_vote_term(const struct group *group, const struct raft_request_vote_result *result);
/** CHGATE: the stream number that an AppendEntries with this entry has to wait for. */
uint64_t guard_change_gate(const struct group *group, const struct mirror_slot *slot,
                           uint64_t gate);
/** GATE: a message with this gate may leave. */
bool guard_gate(const struct group *group, uint64_t gate);
/** HINT: where the leader should look next, after our refusal with this hint. */
uint64_t guard_hint(const struct group *group, uint64_t rejected, uint64_t hint);
/** PROBE: leave out the entries, since the peer may refuse their prev. */
bool guard_probe(const struct group *group, const struct group_peer *peer,
                 const struct group_append *append);
/** EMPTIES: drop this empty AppendEntries. */
bool guard_empties(const struct group *group, const struct group_peer *peer,
                   const struct group_append *append, uint64_t now_ms);
/** RESEND: how many of the entries are queued for that peer already. */
uint32_t guard_resend(const struct group *group, const struct group_peer *peer, bool queued,
                      const struct group_append *append);
/** OVERTAKE: this heartbeat needs another prev. */
bool guard_overtake(const struct group *group, bool queued);
/** RESUME: the entry after which to send to that peer without the core; 0: send nothing. */
uint64_t guard_resume(const struct group *group, const struct group_peer *peer);

/* ---- Membership ---------------------------------------------------------------------------- */

/** SELF: refuse a change of this server. */
bool guard_self(const struct group *group, uint64_t server);
/** QUORUM: refuse a change, given whether those whom it needs have caught up. */
bool guard_quorum(const struct group *group, bool caught_up);
/** SLOT: another server may have this peer's slot. */
bool guard_slot(const struct group *group, const struct group_peer *peer);
/** FOUNDER: this empty group must not begin with options.voters. */
bool guard_founder(const struct group *group);
/** EXPIRE: when a follower that does not campaign forgets its leader; UINT64_MAX: it does not. */
uint64_t guard_expiry_ms(const struct group *group);
/** RETAIN: as leader, `all_have` may not exceed this because of a server with this match index. */
uint64_t guard_retain(const struct group *group, const struct raft_server *server, uint64_t match);
/** RETAIN: as follower, our `all_have` after the leader has told us its own. */
uint64_t guard_retain_told(const struct group *group, uint64_t all_have);
/** DEAD: the leader neither keeps entries for this server nor waits for its responses. */
bool guard_dead(const struct group *group, const struct raft_server *server);
/** LEARNER: the entries up to `last` may not go to this server yet. */
bool guard_learner(const struct group *group, uint64_t server, uint64_t last);

/* ---- Start, disk, time --------------------------------------------------------------------- */

/** MUTE: after an install, the log does not have enough yet to vote. */
bool guard_mute(const struct group *group);
/** KEEP: up to where the log may release the entries of a group that is not started. */
uint64_t guard_keep(const struct group *group);
/** GAP: entries are missing after the snapshot, so an install at `index` makes the rest void. */
bool guard_gap(const struct group *group, uint64_t index);
/** ALONE: the core must not start with this configuration, but with this server as a learner. */
bool guard_alone(const struct group *group, const struct raft_configuration *configuration);
/** SOLE: begin a new term before the core elects this server, at a start or on a timeout. */
bool guard_sole(const struct group *group, const struct raft_configuration *configuration);
/** OWNTERM: an entry of the term that we lead is committed. */
bool guard_ownterm(const struct group *group);
/** OWNTERM: a new leader has to propose a barrier of its own. */
bool guard_needs_barrier(const struct group *group);
/** STALE: the last entry that is durable here. */
uint64_t guard_stored(const struct group *group);
/** SNAPSTALE: the core has a snapshot at `index` or a newer one. */
bool guard_snapshot_stale(const struct group *group, uint64_t index);
/** TICK: when to send the next RAFT_TIMEOUT. */
uint64_t guard_deadline(const struct group *group, uint64_t deadline_ms);
/** DISRUPT: to be called before a RAFT_TIMEOUT. */
void guard_candidate(struct group *group);

#endif
