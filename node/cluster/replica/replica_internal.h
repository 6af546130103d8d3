/*
 * replica_internal.h - what the files of a replica share. Each calls only those listed below it.
 *
 *    replica_open.c        creates the group, and connects it to the log and the links
 *    replica_tick.c        what is done every 100 ms
 *    replica_move.c        follows the site map: changes the members, or gives the replica up
 *    replica_verify.c      has the replicas that stay verified before one is removed
 *    replica_lifecycle.c   starts, closes and drops the replica
 *    replica_arbiter.c     the state machine of a shard on an arbiter
 *    replica_command.c     admits commands, and reports progress
 *    replica_log.c         releases the log, and corrupt files of it in particular
 *    replica_rejoin.c      groups that rejoin, on this node and on others
 *    replica_hand_over.c   transfers leadership
 *    replica.c             proposals, reads and changes of the leader
 *    command_history.c     the commands that the group has executed lately
 *    replica_age.c         how stale the replica may be
 *
 * Thread   The replica's worker.
 */
#ifndef NODE_CLUSTER_REPLICA_REPLICA_INTERNAL_H
#define NODE_CLUSTER_REPLICA_REPLICA_INTERNAL_H

#include "node/cluster/replica/replica.h"

/** The member with this id, if the group counts on its log: it votes, or has acknowledged entries.
 * Otherwise NULL. */
static inline const struct group_member *replica_promiser(const struct group_state *state,
                                                          uint64_t server)
{
    for (uint32_t i = 0; i < state->servers; i++)
        if (state->peers[i].server == server)
            return !state->peers[i].learner || state->peers[i].match > 0 ? &state->peers[i] : NULL;
    return NULL;
}

/* ---- replica.c ------------------------------------------------------------------------------ */

/** As group_transfer(), and without waiting for a write budget that the target may have. */
MUST_CHECK enum err replica_transfer(struct replica *replica, uint64_t to);
/** The group has confirmed its leader for the read with that token, or has failed to. */
void replica_read_done(struct replica *replica, uint64_t token, bool confirmed);
void replica_leader_changed(struct replica *replica, bool leading);

/* ---- replica_arbiter.c ---------------------------------------------------------------------- */

extern const struct replica_ops replica_arbiter_ops;

/* ---- replica_command.c ---------------------------------------------------------------------- */

/** The state machine has applied an entry, which may be NULL. Remember its command. */
void replica_note_command(struct replica *replica, const struct buf *entry);

/* ---- replica_hand_over.c -------------------------------------------------------------------- */

/** Every tick: if this node's disk is unhealthy, keep it from leading the group. Returns whether it
 * is. */
bool replica_avoid_disk(struct replica *replica, const struct group_state *state, uint64_t now_ms);
/** Every tick. A former leader's heartbeats can wait behind a full link for many seconds, and keep
 * the followers from an election. So discard them if no new leader appears. */
void replica_end_backlog(struct replica *replica, const struct group_state *state, uint64_t now_ms);
/** Every tick of a leader whose disk and files are healthy: hand over if another node is better. */
void replica_balance(struct replica *replica, const struct group_state *state, uint64_t now_ms);

/* ---- replica_lifecycle.c
 * ------------------------------------------------------------------------- */

/** Stop a running or held replica, and begin to release its state. */
void replica_close(struct replica *replica);
/** Every tick: close the replica if the rejoin thread needs it stopped, and finish closing. */
void replica_lifecycle_tick(struct replica *replica);

/* ---- replica_move.c ------------------------------------------------------------------------- */

/** The worker's copy of the site map, brought up to date. NULL: the site has none. */
const struct site_map *replica_map(struct replica *replica);
/** Every tick of a running replica: close it if it was removed from its group. */
void replica_check_removed(struct replica *replica, const struct site_map *map,
                           const struct group_state *state);
/** Every tick of a running replica: as the leader, take the next step of
 * node/cluster/membership/move.h. Returns whether there was one. */
bool replica_move(struct replica *replica, const struct site_map *map,
                  const struct group_state *state, uint64_t now_ms);

/* ---- replica_log.c -------------------------------------------------------------------------- */

/** Every tick: publish up to which entry the group has to be saved, so that this node can remove
 * its corrupt log files. */
void replica_request_save(struct replica *replica, const struct group_state *state, uint64_t saved);
/** Every tick: a leader whose log cannot supply what followers lack hands over to one that can. */
void replica_leave_for_log(struct replica *replica, const struct group_state *state, uint64_t saved,
                           uint64_t now_ms);
/** Every tick of a state machine that has ops->save(): save it, if some node has requested that. */
void replica_save_for_log(struct replica *replica, const struct group_state *state,
                          uint64_t now_ms);

/* ---- replica_rejoin.c ----------------------------------------------------------------------- */

/** The first entry that other nodes can get from this log. It has all later ones too. */
uint64_t replica_first_readable(const struct replica *replica, const struct group_state *group);
/** Start the group, from a fetched snapshot if it rejoins. As group_start(). */
MUST_CHECK enum err replica_begin(struct replica *replica, uint64_t applied);
/** Every tick: tell the rejoin thread whether this group has fallen behind, or has caught up. */
void replica_rejoin_tick(struct replica *replica, const struct site_map *map,
                         const struct group_state *state, uint64_t now_ms);

#endif
