/*
 * replica.h - this node's replica of one Raft group.
 *
 * A replica connects a Raft group (replication/raft/group.h) to the log, the links and its worker.
 * It proposes entries, confirms reads, transfers leadership, releases the log, and serves nodes
 * that rejoin. What the entries mean is up to its state machine, which it knows only through
 * struct replica_ops. There are three of those: node/cluster/meta for group 0, node/cluster/shard
 * for the rest, and replica_arbiter.c in place of node/cluster/shard on an arbiter.
 *
 *    replica_new() -> replica_replay() for each record -> replica_start() -> replica_free()
 *
 *    state machine --replica_propose()--> group --committed and durable here--> ops->apply()
 *
 * LIFE     A node has a struct replica for every group, whether it stores that group or not.
 *
 *              absent --the map assigns it--> staging --its copy is complete--> running
 *                 ^                              ^                                 |
 *                 '---- it was removed ----------'---- it fell behind --- closing <'
 *
 *          Absent and staging replicas are both REPLICA_STOPPED. They have no state in memory, and
 *          do not vote. Their folders belong to the rejoin thread
 *          (node/cluster/repair/state/rejoin.h).
 * LEADER   When leadership is lost, entries in flight may still be committed by the next leader.
 *          The state machine must not report them as rejected.
 * Memory   The worker owns its replicas, and each replica owns its group and its state machine.
 * Thread   The worker that owns the group (node_owner()), unless a function says otherwise.
 */
#ifndef NODE_CLUSTER_REPLICA_REPLICA_H
#define NODE_CLUSTER_REPLICA_REPLICA_H

#include "node/cluster/membership/move.h"
#include "node/cluster/replica/command_history.h"
#include "node/cluster/replica/replica_age.h"
#include "node/worker/router_request.h"
#include "node/worker/worker.h"
#include "replication/raft/group.h"

struct replica;

/** How far a state machine has come, as log indexes. */
struct replica_progress {
    uint64_t applied;
    uint64_t saved;  /* The state on disk covers the entries up to here. */
    bool backlogged; /* One save is waiting for another. */
};

/** What a replica needs from its state machine. `machine` is what open() has stored. */
struct replica_ops {
    /* Set replica->machine and, unless the replica is REPLICA_STOPPED, load the saved state. This
     * and close() may be called on any thread, while the worker is not running. */
    enum err (*open)(struct replica *replica);
    void (*close)(void *machine);
    /* Read the saved state of a stopped replica, for take(). It blocks, and runs on the rejoin
     * thread. ERR_CORRUPT: it cannot be read, or does not end at an entry from `low` to `high`. */
    enum err (*load)(void *machine, uint64_t low, uint64_t high);
    void (*take)(void *machine);
    /* The replica is closing: end its background work. Called until it returns true, which means
     * that nothing uses the saved state any more. */
    bool (*release)(void *machine);
    struct replica_progress (*progress)(const void *machine);
    /* Encode the state for a node that rejoins, and return the last entry that it covers. */
    enum err (*encode)(void *machine, struct bytes *out, uint64_t *ret_index);
    /* Apply the next entry. Payload and errors are those of group_io.apply. */
    enum err (*apply)(void *machine, uint64_t index, struct buf *payload);
    /* Leadership is lost. Requests and reads that depend on it must end. */
    void (*step_down)(void *machine);
    /* The node is shutting down. All requests and reads must end. */
    void (*cancel)(void *machine);
    /* Every 100 ms once the group has started, after its status snapshot was published. */
    void (*tick)(void *machine, const struct board_group *status, uint64_t now_ms);

    /* The rest may be NULL. */

    /* Save the state soon. NULL: a replica cannot save on its own, because the leader commands each
     * save through the log (replica_wants_save()). */
    void (*save)(void *machine);
    /* The group is about to start. */
    void (*before_start)(void *machine);
    /* Count entry 1, the first configuration, as applied: a snapshot has replaced it. */
    enum err (*skip_first_entry)(void *machine);
    /* An error if nothing may be proposed for now, whichever node leads. */
    enum err (*check)(const void *machine);
    /* Every 100 ms, before the status snapshot is published: fill in its figures, and return
     * whether the state has corrupt files. */
    bool (*inspect)(void *machine, struct board_group *status, uint64_t now_ms);
    /* At the end of each turn of the worker, after the leader was published. */
    void (*end_turn)(void *machine);
};

/** The time from the start of the group until it knows a leader and has applied what that leader
 * has committed. */
struct replica_startup {
    bool done;
    uint64_t began_ns; /* When the group was started. */
    uint64_t led_ns;   /* When a leader became known; 0: none is. */
    uint64_t from;     /* The last entry that was applied before the start. */
    uint64_t apply_ns; /* Time spent applying entries. */
};

/** The snapshot on offer to a node that rejoins. It is kept while that node requests it. */
struct replica_offer {
    struct bytes bytes; /* Owned; empty: nothing is offered. */
    uint64_t hash;
    uint64_t requested_ms; /* When it was last requested. */
};

/** All the state that an arbiter has for a shard (replica_arbiter.c). */
struct replica_arbiter {
    uint64_t unsaved_bytes; /* The size of the entries applied since the last snapshot record. */
    uint64_t saved_ms;      /* When that record was written. */
    uint64_t all_had;       /* The highest `all_have` since the group has two data voters. */
    bool single_copy;       /* The shard is counted in METRIC_ARBITER_SINGLE_COPY. */
};

enum replica_phase {
    REPLICA_RUNNING, /* Or about to be started with the node. */
    REPLICA_HELD,    /* It is not known yet whether this node founds a site: rejoin_holds(). */
    REPLICA_CLOSING, /* Its group has stopped, but its state is still in use. */
    REPLICA_STOPPED,
};

/** The leader of the meta group subscribes to MQTT brokers and evaluates rules. The modules that do
 * so report here why another node would be a better leader. Other groups leave it zeroed. */
struct replica_tasks {
    const char *unreachable_broker; /* One that another leader should try, or NULL. */
    uint64_t left_for_broker_ms;    /* When leadership was last handed over for that; 0: never. */
    /* Sets of members' slots: those whose rule files have rules and no errors, and those whose
     * files have errors. A member that has not reported is in neither. */
    uint64_t valid_rule_files, invalid_rule_files;
    uint64_t without_settings; /* Those that cannot apply the stored settings: in neither set. */
};

struct replica {
    struct worker *worker;
    uint32_t number; /* The group's number; see shard_of_group(). */
    struct group *group;
    const struct replica_ops *ops;
    void *machine;
    bool is_arbiter; /* The machine is an arbiter's, so node_hosts() is false even while it runs. */
    struct replica_arbiter arbiter;

    /* ---- Starting and stopping (replica_open.c, replica_lifecycle.c) ---- */

    enum replica_phase phase;
    bool has_no_state; /* Set by ops->open(): it found no saved state, and has created none. */
    /* Set by ops->open(): the replay drops the payloads of entries up to here from memory. */
    uint64_t evict_to;
    struct replica_startup startup;

    /* ---- Leading (replica.c, replica_command.c, replica_hand_over.c) ---- */

    uint64_t led_since_ms;  /* When this node became the leader; 0: it does not lead. */
    uint64_t sent_home_ms;  /* When it last tried a transfer to the group's home; 0: never. */
    uint64_t unwell_ms;     /* When it first tried to hand over for being unwell; 0: it is well. */
    uint64_t resigned_ms;   /* When it last stepped down because that had failed; 0: never. */
    uint64_t deposed_ms;    /* When it ceased to lead; 0 once its backlog is no concern. */
    uint64_t last_proposed; /* The last entry proposed since then; 0: none. */
    struct replica_age age;
    struct replica_read *reads; /* Owned. Reads that wait for a quorum to confirm the leader. */
    uint64_t read_token;        /* The token of the latest read. */
    uint64_t clock; /* The ID of its clock for deadlines, which changes when it ceases to lead. */
    struct command_history history;
    bool entry_is_void; /* Set by ops->apply(): the entry was rejected, and has changed nothing. */
    uint64_t ticket_issued, ticket_accepted; /* The tickets between the two are valid. */
    uint64_t left_ms;  /* When this leader last tried to hand over, except to rebalance. */
    uint64_t left_for; /* The node that it last tried to hand over to for a move; 0: none. */
    struct replica_tasks tasks;

    /* ---- The log (replica_log.c) ---- */

    uint64_t kept_after;   /* The log was told that the group needs no entry up to this one. */
    uint64_t requested_ms; /* When the state was last saved to release a corrupt log file. */
    /* The time since which followers have lacked entries that this node has only in a corrupt log
     * file; 0 if they lack none. */
    uint64_t lacking_ms;

    /* ---- Rejoining (replica_rejoin.c) ---- */

    bool installed; /* The group started from a fetched snapshot, and may not vote yet. */
    /* The time since which the leader's log has seemed to begin after ours; 0 if it does not. */
    uint64_t lacks_ms;
    struct replica_offer offer;
    /* As leader: the members that say that they have no log, but still count as having one. */
    uint64_t lost[GROUP_SERVERS_MAX];
    uint32_t lost_count;
    uint64_t learner_needs; /* As leader: a learner or backup needs a save up to this entry. */

    /* ---- Verifying (replica_verify.c) ---- */

    struct move_round round; /* As leader: the replicas that stay and are being verified. */
    uint64_t polled_ms;      /* When they were last sent a request. */
    uint64_t verified_ms;    /* The scrub's value of this name for this shard, at the last tick. */
};

/** The replica of a group. Any thread may look it up, but only its worker may use it once that
 * runs. */
static inline struct replica *replica_of(const struct node *node, uint32_t group)
{
    return node->workers[node_owner(node, group)].replicas[group];
}

static inline bool replica_runs(const struct replica *replica)
{
    return replica->phase == REPLICA_RUNNING;
}

/** The worker's first replica; NULL if it owns no group. */
static inline struct replica *replica_first(const struct worker *worker)
{
    return worker->number < worker->node->groups ? worker->replicas[worker->number] : NULL;
}

/** The worker's next replica; NULL after the last one. */
static inline struct replica *replica_next(const struct replica *replica)
{
    const struct worker *worker = replica->worker;
    uint32_t next = replica->number + node_owners(worker->node);

    return next < worker->node->groups ? worker->replicas[next] : NULL;
}

/** Loop over the replicas of a worker. */
#define REPLICA_EACH(name, of) \
    for (struct replica *name = replica_first(of); (name) != NULL; (name) = replica_next(name))

static inline struct replica_progress replica_progress(const struct replica *replica)
{
    return replica->ops->progress(replica->machine);
}

/** The node that leads the group, as last published; 0: unknown. */
static inline uint64_t replica_leader(const struct replica *replica)
{
    return node_leader(replica->worker->node, replica->number);
}

/* ---- For the node and its workers ----------------------------------------------------------- */

/** Open the state machine, or an arbiter's instead, and create the group. Any thread, but the same
 * for all replicas of a worker. */
MUST_CHECK enum err replica_new(struct worker *worker, uint32_t number,
                                const struct replica_ops *ops, struct replica **ret_replica);
/** No job of the replica or its state machine may be in a pool. */
void replica_free(struct replica *replica);
/** Take a record of the log, before the start. */
MUST_CHECK enum err replica_replay(struct replica *replica, const struct log_record *record);
/** After the replay: decide by the log and the directory whether the replica runs. `log_is_empty`:
 * no group has a record. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err replica_decide(struct replica *replica, bool log_is_empty);
/** Before the workers run: keep the replica from starting until replica_end_hold(). */
void replica_hold(struct replica *replica);
/** Start the group, from a fetched snapshot if it rejoins. Does nothing unless replica_runs(). */
MUST_CHECK enum err replica_start(struct replica *replica);
/** The hold is over: start the group as a founder, unless it has to be copied. */
MUST_CHECK enum err replica_end_hold(struct replica *replica);
/** On the rejoin thread: as ops->load(). An arbiter has nothing to load. */
static inline MUST_CHECK enum err replica_load(struct replica *replica, uint64_t low, uint64_t high)
{
    if (node_is_arbiter_of(replica->worker->node, replica->number))
        return ERR_OK;
    return replica->ops->load(replica->machine, low, high);
}
/** When the worker is woken, execute the rejoin thread's command if it is for this worker. */
void replica_take_command(struct worker *worker);

/** At the end of each turn: publish the leader to all workers. */
void replica_end_turn(struct replica *replica, uint64_t now_ms);
/** Every 100 ms: publish the status snapshot, release the log, follow the site map, and transfer
 * leadership if that is due. */
void replica_tick(struct replica *replica, uint64_t now_ms);
/** Transfer leadership to another node. Call it again until this node no longer leads. Returns
 * false if it does not lead, or no other node can. */
bool replica_hand_over(struct replica *replica);

/* ---- For the router ------------------------------------------------------------------------- */

/** Whether a node of 0.14.0 puts a command of this type into a FRAME_ORDER. Any thread. */
static inline bool replica_takes_ticket(uint16_t frame)
{
    return frame == FRAME_DATABASE || frame == FRAME_DELETE || frame == FRAME_FORGET ||
           frame == FRAME_CHANGE;
}
/** Check a command before its state machine gets it. False: the request has ended, because this
 * node does not lead, the command is late, or an earlier copy of it is or may be in the log. */
bool replica_admit_command(struct replica *replica, struct order_request *request);
/** Respond to FRAME_APPLIED, whichever node leads. ERR_UNAVAILABLE: the group has not started. */
void replica_serve_applied(struct replica *replica, struct order_request *request);
/** Respond to a node that rejoins: with the group's state, or a piece of its snapshot. */
void replica_serve_rejoin(struct replica *replica, struct piece_request *request);

/* ---- For state machines --------------------------------------------------------------------- */

/** When a client should retry while there is no leader. An election takes some tenths of a
 * second. */
enum { REPLICA_RETRY_ELECTION_MS = 50 };
/** The same while this node leads, but has not applied the first entry of its term. */
enum { REPLICA_RETRY_READY_MS = 10 };

/** Whether this node leads, has applied all earlier terms, and is neither transferring leadership
 * nor closing. */
bool replica_leads(const struct replica *replica);
/** Whether this node may respond as the leader. If not, the response is set to ERR_NOT_LEADER or
 * ERR_UNAVAILABLE. */
bool replica_can_read(const struct replica *replica, struct answer *ret_answer);
/** The same for proposing an entry, which also requires old_level_check(). */
bool replica_can_propose(const struct replica *replica, struct answer *ret_answer);
/** Propose an entry. Takes a reference on success. Errors as group_propose(), and for a shard as
 * old_level_check(). */
MUST_CHECK enum err replica_propose(struct replica *replica, struct buf *entry,
                                    uint64_t *ret_index);
/** The same for the entry of an order, whose `wait_index` is set. The entry gets the ID of its
 * command, so `*entry` is replaced if it is shared. Further errors: ERR_BUSY, ERR_TIMEOUT and
 * ERR_INVALID, for the reasons of replica_admit_command(). */
MUST_CHECK enum err replica_propose_command(struct replica *replica, struct order_request *request,
                                            struct buf **entry);

/** Have a quorum confirm that this node leads. done() is called exactly once, possibly before this
 * returns, unless the result is ERR_NO_MEMORY. */
MUST_CHECK enum err replica_read(struct replica *replica,
                                 void (*done)(void *machine, void *arg, bool confirmed), void *arg);
/** End all waiting reads as not confirmed. */
void replica_fail_reads(struct replica *replica);
/** How long ago this replica last had everything that was acknowledged, as replica_age_update(). */
uint64_t replica_age_ms(struct replica *replica, const struct group_state *state);

/** From ops->open(): the saved state cannot be repaired, so the group rejoins with that of another
 * node. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err replica_lose_state(struct replica *replica);
/** Whether some node needs the state saved beyond `saved`, so that it can remove a corrupt log
 * file or start as a learner. It leaves a pause between two saves. */
bool replica_wants_save(struct replica *replica, const struct group_state *state, uint64_t saved,
                        uint64_t now_ms);
/** Transfer leadership because of corrupt files, if a healthy node can take over. It tries at most
 * once a second. */
void replica_leave(struct replica *replica, const struct group_state *state, uint64_t now_ms);

#endif
