/*
 * sim_writers_internal.h - the state that the files of sim_writers.h share.
 */
#ifndef TESTS_SIM_SIM_WRITERS_INTERNAL_H
#define TESTS_SIM_SIM_WRITERS_INTERNAL_H

#include "client/lib/batch_sender.h"
#include "node/worker/router_request.h"
#include "tests/sim/sim_writers.h"

enum {
    SIM_WRITERS = 4,
    SIM_WRITES_MAX = 8192,
};

enum sim_writers_rule {
    SIM_WRITERS_ALL_ON,
    SIM_WRITERS_EMPTY,
    SIM_WRITERS_DEADLINE,
    SIM_WRITERS_IDS,
    SIM_WRITERS_RULES_END
};

enum sim_write_state {
    SIM_WRITE_PENDING,
    SIM_WRITE_ACKNOWLEDGED,
    SIM_WRITE_TIMED_OUT,   /* It has failed, but may have been stored before. */
    SIM_WRITE_NOT_STORED,  /* It has failed, and the program was told that it is not stored. */
    SIM_WRITE_ROLLED_BACK, /* It was acknowledged, but the site has lost its state since. */
};

/** A write or delete of one row. Its place in the ledger, from 1, is the value that it writes. */
struct sim_write {
    uint32_t series; /* The value of the series' only tag. */
    uint32_t shard;
    int64_t time_ns;
    bool is_delete;
    enum sim_write_state state;
    uint32_t writer;
    uint32_t next;      /* The write that has followed this one's failure; 0: none. */
    uint64_t stored_ms; /* It was stored no later than this, if it is acknowledged. */
    bool is_seen;       /* The current check has read its value. */
};

/** A program's connection to one node. It takes the place of client/lib/session.c. */
struct session {
    struct sim_writer *writer;
    uint32_t node;       /* Its server ID - 1. */
    uint32_t connection; /* Changes whenever the session closes. */
    uint32_t node_start; /* The start of the node that accepted the connection. */
    bool is_ready;
    bool is_broken;       /* It carries nothing more, but the program does not know yet. */
    uint64_t open_at_ms;  /* When the attempt to connect ends; 0: there is none. */
    uint64_t close_at_ms; /* When the program sees it close; 0: that is not planned. */
    uint64_t request_ms, response_ms; /* When the last of each arrives. They keep their order. */
};

struct sim_writer {
    struct io io;
    struct sim *sim;
    uint32_t number;
    struct names *names;
    struct rows *rows;
    struct batch_sender senders[SIM_GROUPS_MAX];
    struct session sessions[SIM_NODES_MAX];
    uint64_t offset_ns, ns_per_ms; /* Its clock, by that of the simulation. */
    uint64_t topology_at_ms;       /* When the topology arrives; 0: it was not requested. */
    uint64_t held_until_ms;        /* Until then it cannot connect. */
    uint32_t first_series;         /* It writes a few of its series, from this one on. */
    /* By shard: how often the site had lost its state when it sent the last acknowledgment. */
    uint32_t losses_heard[SIM_GROUPS_MAX];
    uint64_t acknowledged_ms; /* When it last got an acknowledgment. */
};

enum sim_request_stage {
    SIM_REQUEST_SENT,
    SIM_REQUEST_FORWARDED,
    SIM_REQUEST_WAITING, /* For the leader to apply an entry, or for a quorum to confirm it. */
    SIM_REQUEST_RESPONDED,
    SIM_REQUEST_ENDED
};

/** A write, from the program to the leader and back. A delete has no session, and only waits. */
struct sim_request {
    struct write_request write;
    enum sim_request_stage stage;
    uint64_t at_ms; /* When it arrives. */
    struct session *session;
    uint32_t connection, connection_start; /* The session's `connection` and `node_start`. */
    uint32_t node, node_start;             /* The node that has it, or will get it. */
    uint64_t number;
    struct entry_header header;
    bool is_relayed;
    uint64_t token;    /* Of the read that confirms the leader; 0: there is none. */
    uint32_t losses;   /* How often the site had lost its state when it responded. */
    uint32_t deletion; /* The place of a delete in the ledger. */
};

struct sim_writers {
    struct sim_writer writers[SIM_WRITERS];
    uint32_t p_stall, p_lose; /* In 1/1000, for each request and each response. */

    struct sim_request **requests; /* Owned, in the order in which they were sent. */
    uint32_t request_count, request_capacity;
    uint32_t starts[SIM_NODES_MAX]; /* By node: how often its process has ended. */
    struct sim_leader_clock {
        uint64_t id, offset_ms;
    } clocks[SIM_NODES_MAX][SIM_GROUPS_MAX];

    struct mem_disk *backups[SIM_NODES_MAX]; /* Owned: all disks at `backup_ms`, or NULL. */
    uint64_t backup_ms;                      /* 0: there is no backup. */
    uint32_t losses;                         /* How often the site has lost its state. */

    struct sim_write ledger[SIM_WRITES_MAX];
    uint32_t write_count;            /* The place of the last write. */
    uint32_t failed[SIM_WRITES_MAX]; /* The writes that wait for a correction or a delete. */
    uint32_t failed_count;
    uint64_t delete_at_ms;           /* Until then, failed writes are only corrected. */
    char rejection[SIM_FINDING_MAX]; /* Why a write was first rejected for good; "": none was. */
};

/* ---- sim_writers_client.c ------------------------------------------------------------------ */

void sim_writers_client_init(struct sim_writer *writer, struct sim *sim, uint32_t number);
void sim_writers_client_fini(struct sim_writer *writer);
/** Give the library the row of a write in the ledger, and set the write's shard. */
void sim_writers_client_write(struct sim_writer *writer, uint32_t place);
void sim_writers_client_turn(struct sim_writer *writer);
/** A response has arrived on the connection of its request. */
void sim_writers_client_receive(const struct sim_request *request);

/* ---- sim_writers_port.c -------------------------------------------------------------------- */

/** Takes over the entry. */
void sim_writers_port_send(struct session *session, bool is_relayed, uint64_t number,
                           struct buf *entry);
/** Propose a delete in the ledger. Without a leader that takes it, it stays pending. */
void sim_writers_port_delete(struct sim *sim, uint32_t place);
void sim_writers_port_turn(struct sim *sim);
void sim_writers_port_fini(struct sim_writers *writers);

/* ---- sim_writers_ledger.c ------------------------------------------------------------------ */

/** Returns the write's place. */
uint32_t sim_writers_ledger_add(struct sim_writers *writers, struct sim_write write);
/** A write was acknowledged by a site that had lost its state `losses` times. */
void sim_writers_ledger_acknowledge(struct sim *sim, uint32_t place, uint32_t losses);
/** The site has lost what it stored from `since_ms` on. */
void sim_writers_ledger_roll_back(struct sim_writers *writers, uint64_t since_ms);
/** Check the rows of each shard that has an up-to-date leader. */
void sim_writers_ledger_check(struct sim *sim);

#endif
