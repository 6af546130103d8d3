/*
 * sim.h - one simulated cluster: the product's groups, guards, wire format and shared log, on a
 * simulated clock, network and disks, with faults that follow from a seed.
 *
 *     sim_main.c     options, processes, report
 *     sim_run.c      one seed: what happens to the cluster, and when
 *     sim_node.c     a node: what its groups ask for; its log writer; crash and start
 *     sim_store.c    its state machines: a running hash, or the product's store
 *     sim_rejoin.c   nodes that lose their log or fall behind, and rejoin
 *     sim_copies.c   disks that are put back from copies; sites that go on from one node
 *     sim_members.c  sites whose nodes change
 *     sim_settings.c nodes that are started with other settings than the site has
 *     sim_client.c   clients of the product's store, which repeat a batch until it is answered
 *     sim_order.c    deletes, cutoffs and compactions in the product's store
 *     sim_sweep.c    series without rows in it
 *     sim_forget.c   its catalog forgets those
 *     sim_disk.c     disks that are slow, hang or are full
 *     sim_files.c    descriptors that run out
 *     sim_clock.c    clocks that are wrong or jump
 *     sim_net.c      messages on their way
 *     sim_check.c    what must hold, and the findings
 *
 * A seed is one run: the same seed and options give the same run, on any machine.
 */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/protocol/fixed_settings.h"
#include "replication/log/log.h"
#include "replication/log/write_budget.h"
#include "replication/raft/group.h"
#include "storage/base/bytes.h"
#include "storage/base/rand.h"
#include "storage/block/seal_order.h"
#include "storage/store.h"
#include "tests/sim/sim_disk.h"
#include "tests/support/mem_disk.h"

enum {
    SIM_NODES_MAX = 20, /* Over a run of --members. Other modes have up to 5. */
    SIM_GROUPS_MAX = 4,
    SIM_CLIENTS = 3, /* Of each group. */
    SIM_SERIES = 4,  /* Of each client. */
    SIM_KEY_MAX = 64,
    SIM_CALENDAR = 4096, /* A message takes less, in ms. */
    SIM_FINDING_MAX = 160,
    SIM_ELECTION_MS = 300,
    SIM_HEARTBEAT_MS = 60,
    SIM_IDLE_MS = 100,
    SIM_DAY_MS = 200, /* With options.days, the times of rows advance by a day in this time. */
    SIM_LOG_FILE_BYTES = 64 * 1024,
};

/* The database of all rows, the table of most, and that of each client's last series. */
#define SIM_DATABASE   "db"
#define SIM_TABLE      "cpu"
#define SIM_RARE_TABLE "fan"

/* ---- Options and results ------------------------------------------------------------------- */

struct sim_options {
    uint64_t guards_off;
    bool hot;          /* More crashes, more load, more repeated messages. */
    bool idle;         /* Work comes in bursts, and groups are idle in between: group_idle.h. */
    bool paced;        /* Logs have write budgets whose buckets are empty: group_paced.h. */
    bool store;        /* Use the product's store and clients, instead of a running hash. */
    bool days;         /* With `store`: rows cover many days, so that there are spans and piles. */
    bool rejoin;       /* Nodes lose their logs, and leaders keep short ones. */
    bool leader_alone; /* A fault: a node that lost its log asks only the leader, not all voters. */
    bool copies;       /* Also old copies, lost states, and sites that go on from one node. */
    uint32_t witness_off; /* Bits of enum restart_history_rule. */
    bool disks;           /* Disks are slow, hang or are full. */
    enum sim_disk_rule disks_off;
    bool settings;        /* Nodes are started with wrong settings. */
    uint32_t charter_off; /* A rule of sim_settings.c; 0: none. */
    bool members;         /* Nodes are added and removed. */
    uint32_t members_off; /* A rule of sim_members.h; 0: none. */
    bool verbose;
};

/* Counted over all seeds of a process. */
/* clang-format off */
#define SIM_COUNTERS(X)                                                                       \
    X(proposed) X(acknowledged) X(applied) X(crashes) X(elections) X(transfers) X(seals)      \
    X(loads) X(reads) X(messages) X(lost) X(doubled) X(syncs) X(behind)                       \
    X(failovers) X(failover_ms) X(failovers_slow) X(batches) X(resent) X(duplicates) X(gaps) \
    X(cutoffs) X(drops) X(deletes) X(compactions) X(proofs) X(cleans) X(files)               \
    X(retire_orders) X(forgotten) X(keys_again) X(spans) X(piles) X(drops_forgotten)         \
    X(disks_full) X(disks_slow) X(disks_hung) X(disk_trials)                                 \
    X(failed_writes) X(corrections) X(too_late) X(relayed) X(made_anew) X(rolled_back)       \
    X(absent)                                                                                \
    X(refused_starts) X(refused_mails)                                                       \
    X(maps) X(configurations) X(staged) X(dropped) X(retired) X(died) X(stranded)            \
    X(wiped) X(fell_behind) X(rejoined) X(no_descriptor) X(bare) X(put_back) X(eras) X(clock_jumps)
/* clang-format on */

#define SIM_COUNTER(name) uint64_t name;
struct sim_counters {
    SIM_COUNTERS(SIM_COUNTER)
};

/* ---- The cluster --------------------------------------------------------------------------- */

struct sim;

struct sim_load {
    uint32_t group;
    uint64_t index, term, position, at_ms;
    struct sim_load *next;
};

struct sim_read {
    uint64_t token;
    uint64_t seen; /* The last index that any client knew to be stored when the read came in. */
    /* If it confirms the leader for a node that needs a snapshot (--members): */
    uint64_t requester, attempt;
    struct sim_read *next;
};

/* The state machine of one group on one node. */
struct sim_store {
    uint64_t index, hash;                 /* The last entry applied, and the hash of all. */
    uint64_t sealed_index, sealed_hash;   /* The same of what is on the disk. */
    uint64_t told_index;                  /* The last index that group_sealed() was called with. */
    uint64_t sealing_at_ms;               /* When the seal under way is done; 0: there is none. */
    uint64_t sealing_index, sealing_hash; /* What that seal puts on the disk. */
    uint64_t busy_until_ms;               /* Until then it is full and applies nothing. */
    struct store *real;                   /* The product's store; NULL without options.store. */
    struct sim_job *jobs;                 /* Seals of `real`, in order. */
    struct compact_job *compaction;       /* Of `real`: done, but not adopted yet. NULL: none. */
    struct sweep_job *sweep;              /* Of `real`; NULL: none is out. */
    struct forgetting_job *forgetting;    /* Likewise. */
    uint64_t compact_at_ms;               /* When `compaction` is to be adopted. */
};

struct sim_job {
    struct seal_job *job;
    uint64_t at_ms;
    struct sim_job *next;
};

/* Sends one batch after the other, and repeats each until it is answered. */
struct sim_client {
    uint64_t producer;
    uint64_t sequence;   /* Of `batch`, or of the next one. */
    struct buf *batch;   /* The batch that is being sent; NULL: none. */
    uint32_t rows;       /* In `batch`. */
    uint64_t made_at_ms; /* When `batch` was made. No row of it is before sim_row_ns() of this. */
    uint64_t rows_done;  /* Rows of all batches that were acknowledged. */
    struct sim_replica *asked; /* The leader that proposed `batch`; NULL: none, or no answer. */
    uint64_t index;            /* The answer comes when `asked` has applied this entry. */
    bool duplicate;            /* `asked` has seen the batch before. */
    uint64_t again_at_ms;      /* When to send `batch` again, or to make the next one. */
    struct sim_key {
        uint8_t bytes[SIM_KEY_MAX];
        size_t size, table_size;
        uint64_t hash;
    } keys[SIM_SERIES];
    uint32_t ids[SIM_SERIES];       /* The store's numbers of its series, or BLOCK_ID_NONE. */
    uint32_t batch_ids[SIM_SERIES]; /* Those by which `batch` names them, likewise. */
    uint32_t writes; /* It writes only so many of its series at present, so that others end. */
};

enum sim_rejoin_state { SIM_WHOLE, SIM_LOST, SIM_BEHIND, SIM_READY };

struct sim_rejoin {
    /* On its disk. */
    enum sim_rejoin_state state;
    bool was_lost; /* Its log was lost, and it has not rejoined yet. */
    bool bare;     /* It is behind, and cannot go on with what it has. */
    bool releases; /* Meanwhile it lets go of its log, as version 0.1.0 does. */
    struct group_install install;
    struct buf *configuration; /* Of `install`. Counted. */

    /* In memory. */
    bool waiting;      /* Its group is not started, and its store not open, until the next start. */
    uint64_t begun_ms; /* When the node started. */
    bool asking;
    uint64_t ask_at_ms[SIM_NODES_MAX]; /* By node: when to ask it; UINT64_MAX: it has answered. */
    uint32_t answers;
    uint32_t standing_by;    /* A bit for each node that is no voter, as `leader` said. */
    uint64_t term;           /* The highest term in the answers. */
    uint64_t leader;         /* The server that leads in the highest term; 0: none said so. */
    uint64_t leader_term;    /* The term in which `leader` leads. */
    uint64_t last;           /* The last entry of `leader`. */
    uint64_t fetch_at_ms;    /* When the state of `leader` arrives; 0: it was not asked for. */
    uint64_t lacks_since_ms; /* Since when group_state() says `lacks`; 0: it does not. */
};

struct sim_replica {
    struct sim_node *node;
    uint32_t number;
    struct group *group;
    struct sim_store store;
    struct sim_rejoin rejoin;
    uint64_t commit_seen;
    uint64_t refused_ms, refused_last; /* When it first refused an entry after `refused_last`. */
    uint64_t applied_most;             /* In any start, since it last lost its state. */
    struct sim_read *reads;
};

struct sim_node {
    struct sim *sim;
    uint64_t server;
    bool up;
    struct fixed_settings settings; /* What it was last started with. */
    bool odd;                       /* Its directory was made with wrong settings. */
    uint64_t start_at_ms, paused_until_ms;
    uint32_t slow_ms;    /* Its messages take so much longer, in both directions. */
    bool ghost;          /* The site goes on without it: sim_copies.h. */
    bool hurry;          /* It rejoins as fast as it can. */
    uint64_t news_at_ms; /* When the others see that its connections closed; 0: they do not. */
    struct mem_disk *disk;
    struct sim_disk trouble;
    struct log *log;
    struct sim_replica replicas[SIM_GROUPS_MAX];

    /* The log writer. Records are appended, then written, then durable. */
    struct log_record **pending; /* Owned, with their payloads. */
    size_t pending_count, pending_room;
    uint64_t appended;           /* The stream number of the last record that was appended. */
    uint64_t written;            /* The same of the last one that was written. */
    uint64_t durable;            /* The same of the last one that is durable. */
    struct log_record **writing; /* Owned: what the sync under way makes durable. */
    size_t writing_count;
    uint64_t sync_at_ms;        /* 0: no sync in flight. */
    struct write_budget budget; /* With --paced; zeroed if the node has none. */
    uint64_t write_at_ms;       /* When the budget lets `pending` be written; 0: not decided. */
    struct sim_load *loads;
};

struct sim_mail {
    struct sim_mail *next;
    uint64_t from, to;
    uint32_t group;
    bool urgent;
    bool note; /* It holds a struct sim_note, instead of a Raft message. */
    uint32_t size;
    uint32_t testimony_size;    /* With --copies: so many bytes follow the message. */
    uint32_t to_start;          /* The start of `to` that the connection goes to. */
    uint64_t position, sent_ms; /* How far the sender's log was synced, and when. */
    uint8_t bytes[];
};

struct sim_chain {
    uint64_t *hash; /* By index: the hash of the first replica that applied it; 0: none has. */
    uint64_t capacity;
    uint64_t last;         /* The last entry that any replica has applied. */
    uint64_t last_term;    /* The term of that entry. */
    uint64_t acknowledged; /* The last entry that the leader which proposed it has applied. */
    uint64_t *leader;      /* By term: the server that leads; 0: none. */
    uint64_t leader_capacity;
};

struct sim {
    struct sim_options options;
    struct rand rand;
    uint64_t seed, now_ms;
    bool calm;  /* The faults are over. */
    bool quiet; /* There is no new work either, so that everything can end. */
    uint32_t node_count, group_count;
    struct sim_node nodes[SIM_NODES_MAX]; /* Server id - 1. */
    struct sim_chain chains[SIM_GROUPS_MAX];
    struct sim_mail *calendar[SIM_CALENDAR];
    bool cut[SIM_NODES_MAX][SIM_NODES_MAX];
    uint64_t last_at_ms[SIM_NODES_MAX][SIM_NODES_MAX][2]; /* The last arrival, for `ordered`. */
    uint32_t queued[SIM_NODES_MAX][SIM_NODES_MAX][SIM_GROUPS_MAX];

    /* How probable faults are: in 1/1000 for each message, in 1/10000 for each ms. */
    uint32_t p_lose, p_double, p_slow, delay_ms;
    bool ordered; /* Messages of a queue arrive in order, as over TCP. */
    uint32_t p_load, p_crash, p_part, p_transfer, p_pause, p_read, p_busy, p_rumour;
    uint32_t lag_max, seal_every;
    uint32_t p_lose_log;
    uint64_t log_bytes_max;

    uint64_t serial; /* Of the last entry proposed. */
    struct block_builder *builder;
    struct sim_client clients[SIM_GROUPS_MAX][SIM_CLIENTS];
    bool files_lack; /* The last call that wanted a descriptor got none: sim_files.h. */
    uint64_t heal_at_ms;
    uint64_t lose_at_ms; /* When lose_node loses its log; 0: not planned. */
    uint32_t lose_node;
    uint64_t strike_at_ms; /* When the leader of strike_group dies or is cut off; 0: not planned. */
    uint32_t strike_group;
    uint64_t leaderless_ms[SIM_GROUPS_MAX]; /* When its leader died in the calm; 0: it did not. */
    struct sim_copies *copies;              /* NULL: there are none. */
    struct sim_members *members;            /* NULL without --members. */
    struct sim_counters *counters;
    char finding[SIM_FINDING_MAX]; /* The first one; "": none. */
};

/** A random number from 0 to below - 1. */
static inline uint32_t sim_rand(struct sim *sim, uint32_t below)
{
    /* Cheaper than rand_below(), and biased by less than 2^-32. */
    return below == 0 ? 0 : (uint32_t)(rand_next(&sim->rand) % below);
}
static inline bool sim_chance(struct sim *sim, uint32_t chance, uint32_t of)
{
    return sim_rand(sim, of) < chance;
}

/** The timestamp of the rows that are measured at a time of the simulation. */
static inline int64_t sim_row_ns(const struct sim *sim, int64_t ms)
{
    return sim->options.days ? ms * (SEAL_WINDOW_DEFAULT_NS / SIM_DAY_MS) : ms;
}

/* ---- sim_run.c ----------------------------------------------------------------------------- */

/** Run one seed. Returns the finding, or "". */
void sim_run(uint64_t seed, const struct sim_options *options, struct sim_counters *counters,
             char finding[SIM_FINDING_MAX]);
/** Start the node if it is time to, or give it a turn if it runs. */
void sim_run_node(struct sim_node *node);
/** Propose a few entries, if the replica leads. It may be NULL. */
void sim_run_propose(struct sim *sim, struct sim_replica *replica);
/** Perhaps cause a fault. */
void sim_run_break(struct sim *sim);

/* ---- sim_node.c ---------------------------------------------------------------------------- */

void sim_node_start(struct sim_node *node);
void sim_node_crash(struct sim_node *node, enum mem_disk_crash how);
/** The others see that their connections to it closed, unless they are cut off from it. */
void sim_node_spread_news(struct sim_node *node);
/** One ms of its life: loads, syncs, seals, timers. */
void sim_node_turn(struct sim_node *node);
/** The run is over: free everything. */
void sim_node_end(struct sim_node *node);
static inline bool sim_node_runs(const struct sim_node *node)
{
    return node->up && node->paused_until_ms <= node->sim->now_ms;
}

/* ---- sim_store.c --------------------------------------------------------------------------- */

/** Recover from the disk. False: there was a finding. */
bool sim_store_open(struct sim_replica *replica);
/** The process is gone. */
void sim_store_close(struct sim_replica *replica);
enum err sim_store_apply(struct sim_replica *replica, uint64_t index, uint64_t term,
                         struct buf *payload);
void sim_store_turn(struct sim_replica *replica);
/** Begin a seal of the running hash, unless one is in flight. */
void sim_store_seal(struct sim_replica *replica);
/** The process is about to die: perhaps in the middle of a seal. */
void sim_store_die(struct sim_replica *replica);

/* ---- sim_rejoin.c -------------------------------------------------------------------------- */

/** The node of this replica starts. */
void sim_rejoin_begin(struct sim_replica *replica);
/** The group of this replica is about to start. False: there was a finding. */
bool sim_rejoin_install(struct sim_replica *replica);
/** The last step of a node's turn: the node may be down after it. */
void sim_rejoin_turn(struct sim_node *node);
void sim_rejoin_faults(struct sim *sim);
/** The entry that a replica with an intact log needs before it votes, as in rejoin_stage.c. */
uint64_t sim_rejoin_promised(const struct sim_replica *replica, const struct group_install *offer);
/** This replica won an election. */
void sim_rejoin_elected(const struct sim_replica *replica);
/** The log of a node that is down is gone. */
void sim_rejoin_lose_log(struct sim_node *node);
void sim_rejoin_cut_off(struct sim_node *node, uint32_t ms);
void sim_rejoin_fini(struct sim_node *node);

/* ---- sim_order.c --------------------------------------------------------------------------- */

/** What a replica knows of the drops of databases. */
struct sim_order_drops {
    uint64_t last;      /* The number of the last drop of SIM_DATABASE. */
    uint64_t forgotten; /* The highest number of a forgotten drop. */
    bool is_held;       /* The catalog has SIM_DATABASE. */
};
struct sim_order_drops sim_order_drops(const struct sim_replica *replica);
/** After entry `index`: check that forgetting neither repeats a drop nor hides one. */
void sim_order_check_drops(struct sim_replica *replica, uint64_t index,
                           struct sim_order_drops before);
/** A seal's order, with drops and deletes by chance. */
struct buf *sim_order_entry(struct sim_replica *replica);
/** A hash of all rows that can be read. */
uint64_t sim_order_digest(struct sim_replica *replica);
/** Compare two replicas that have applied the same entries: they must have the same rows, and if
 * all is sealed, the same files. */
void sim_order_compare(struct sim_replica *replica, struct sim_replica *leading);

/* ---- sim_sweep.c --------------------------------------------------------------------------- */

void sim_sweep_turn(struct sim_replica *replica);
/** No retired series may have a row. */
void sim_sweep_check(struct sim_replica *replica);

/* ---- sim_forget.c -------------------------------------------------------------------------- */

void sim_forget_turn(struct sim_replica *replica);
/** store_apply() for a command to forget series, which must not change any row. */
enum err sim_forget_apply(struct sim_replica *replica, uint64_t index, struct buf *entry,
                          enum store_outcome *ret_outcome, struct seal_job **ret_job);

/* ---- sim_client.c -------------------------------------------------------------------------- */

void sim_client_begin(struct sim *sim);
void sim_client_turn(struct sim *sim);
/** That replica applied an entry: the client that it belongs to gets its answer. */
void sim_client_applied(struct sim_replica *replica, uint64_t index, enum store_outcome outcome);
/** That replica has proposed to forget series: perhaps a client writes all of its own at once. */
void sim_client_return(struct sim_replica *replica);
/** That replica leads no more, or died: the clients that asked it get no answer. */
void sim_client_lost(struct sim_replica *replica);
/** After the calm: check that every batch was stored exactly once. */
void sim_client_check_end(struct sim *sim);
void sim_client_fini(struct sim *sim);

/* ---- sim_net.c ----------------------------------------------------------------------------- */

/** `message` NULL: only a testimony. */
void sim_net_send(struct sim *sim, const struct sim_replica *from, uint64_t to,
                  struct group_message *message, bool urgent);
void sim_net_send_note(struct sim *sim, const struct sim_replica *from, uint64_t to,
                       const void *note, size_t size);
bool sim_net_queued(const struct sim *sim, const struct sim_replica *from, uint64_t to);
/** Deliver the messages that arrive in this ms. */
void sim_net_turn(struct sim *sim);
void sim_net_end(struct sim *sim);

/* ---- sim_check.c --------------------------------------------------------------------------- */

/** Keep the first finding of a seed; the run stops at its next turn. */
void sim_found(struct sim *sim, const struct sim_replica *replica, const char *what)
    __attribute__((nonnull(1, 3)));
void sim_check_applied(struct sim_replica *replica, uint64_t term);
void sim_check_leader(struct sim_replica *replica);
/** Begin a linearizable read, if the replica leads. This sets `token`, `seen` and `next`. */
void sim_check_begin_read(struct sim_replica *replica, struct sim_read read);
/** A ready leader has refused a proposal. */
void sim_check_refusal(struct sim_replica *replica);
void sim_check_read(struct sim_replica *replica, uint64_t token, bool ok);
void sim_check_state(struct sim_replica *replica, const struct group_state *state);
/** Whether every replica has rejoined, and applied all that its leader has. */
bool sim_check_is_level(struct sim *sim);
/** After the calm: check that all replicas have everything. */
void sim_check_end(struct sim *sim);
void sim_check_fini(struct sim *sim);
/** The ready leader of the highest term, or NULL. */
struct sim_replica *sim_leader(struct sim *sim, uint32_t number);

#endif
