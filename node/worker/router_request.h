/*
 * router_request.h - what one worker asks of another, or of another node: writes, queries and more.
 *
 *    the asker's worker: request --router.h--> the worker that carries it out
 *           ^                                                  |
 *           '---- done() <---- router_answer(), router_fail() -'
 *
 * A request is made with malloc by the asker, and carried by pointer. It is given back through
 * done(), exactly once, on the asker's worker; done() frees it with the router_free_*() of its
 * kind.
 *
 * Thread   The worker that has the request at the moment.
 */
#ifndef NODE_WORKER_ROUTER_REQUEST_H
#define NODE_WORKER_ROUTER_REQUEST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>

#include "client/common/protocol/access.h"
#include "client/common/protocol/command.h"
#include "client/common/protocol/fetch.h"
#include "client/common/protocol/write_deadline.h"
#include "node/worker/throughput.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/query/query.h"

struct allowance;
struct columns;
struct buf;
struct worker;

enum route_kind { ROUTE_WRITE, ROUTE_DECLARE, ROUTE_ORDER, ROUTE_QUERY, ROUTE_PIECE };

/** How a request ended. */
struct answer {
    enum err code;
    uint64_t leader;   /* With ERR_NOT_LEADER: the server that leads the group; 0: unknown. */
    uint32_t retry_ms; /* The error may pass: ask again after this time. 0: it will not. */
    union {
        int64_t cutoff_ns; /* With ERR_TOO_OLD: rows from this time on are taken. */
        int64_t fitting;   /* With ERR_LIMIT, for a write: client/common/protocol/series_limit.h. */
        uint64_t leader_ms; /* With REASON_DEADLINE. */
    };
    uint32_t reason; /* enum message_reason: what exactly is refused. */
    uint64_t about;  /* For the reason. */
    char text[ERR_DETAIL_MAX];
};

/** Replace the whole response with an error, whose text is this thread's err_detail(). */
static inline void answer_set(struct answer *answer, enum err code, uint64_t leader,
                              uint32_t retry_ms)
{
    *answer = (struct answer){.code = code, .leader = leader, .retry_ms = retry_ms};
    (void)snprintf(answer->text, sizeof answer->text, "%s", err_detail());
}

/** What every request begins with. */
struct route {
    enum route_kind kind;
    struct worker *origin; /* The asker's worker, where done() is called. */
    void (*done)(struct route *route);
    struct answer answer;
    /* When the request ends with ERR_TIMEOUT, wherever it waits (worker_now_ms()). The router sets
     * it, but keeps an earlier one of a declaration. Only a write that is served here has none,
     * since its sender gives up by itself. */
    uint64_t expires_ms;
    /* Set by the router while another node has the request: */
    uint64_t peer;     /* That node's server id; 0: the request did not leave this node. */
    uint64_t number;   /* The frame's request number, by which the answer finds its request. */
    bool has_response; /* `answer` is that node's. */
};

/** Store one block of rows. */
struct write_request {
    struct route route;
    uint32_t shard;
    struct buf *entry;    /* Counted. The log entry, with the block in it. */
    uint64_t deadline_ms; /* When its sender gives up (worker_now_ms()); 0: that is not known. */
    bool local_only;      /* Answer ERR_NOT_LEADER instead of asking the node that leads. */
    bool limited;         /* Rows are only for databases to which `key` has a right. */
    struct access_key key;
    struct allowance *allowance; /* Charged by the shard, or when forwarded; NULL: none. */
    uint32_t new_from;           /* Set when it is forwarded: series ids from here on are new. */
    /* The result. */
    bool duplicate;          /* The block had been stored before, under the same sequence. */
    uint64_t index;          /* Index of the log entry; 0: the block is a duplicate. */
    uint32_t rows;           /* Number of rows in the block. */
    uint32_t id_count;       /* Entries of `ids`; 0: the sender goes on with keys. */
    uint32_t *ids;           /* Owned. Series ids, one for each new key of the block. */
    struct leader_time time; /* When the leader responded; zeros if it has not said. */
    /* The shard's, while the request waits in it. */
    uint64_t wait_index; /* The request ends when this log entry is applied. */
    uint64_t proposed_ns;
    struct throughput_mark mark;
    bool is_rewritten; /* `entry` is a converted copy, whose keys may be in another order. */
    struct write_request *next;
};

/** Decide the types of fields; makes the database if the settings allow that. */
struct declare_request {
    struct route route;
    struct bytes message; /* Owned: an encoded struct message_declare. */
    uint8_t *types;       /* Owned. The result: the type of each field of the message. */
    uint32_t count;       /* Entries of `types`. */
    uint64_t forgets;     /* That of the asker's schema when it asked. */
    uint32_t shard;       /* For the asker: the shard whose writes wait for this. */
    bool local_only;      /* Answer ERR_NOT_LEADER instead of asking the node that leads. */
    /* The meta group's, while the request waits in it. */
    uint64_t wait_index; /* The request ends when this log entry is applied. */
    struct declare_request *next;
};

/** What a node of 0.14.0 sends before an order (node/cluster/replica/replica_command.c). */
struct order_ticket {
    uint64_t term, number;
    bool shown;   /* The order came in such a frame. */
    bool renewed; /* The result: it was not taken, and its answer is a FRAME_TICKET. */
};

struct order_request;

/** The state of a command's sender; for node/cluster/routing/router_command.c alone. */
struct order_sending {
    void (*send)(struct worker *worker, struct order_request *request);
    void (*done)(struct route *route); /* The caller's. */
    struct write_deadline clock;
    uint64_t clock_server;    /* The node whose clock that is. */
    uint64_t began_ms;        /* When the latest copy was made. */
    struct command_copy copy; /* That one, if it has left this node. */
    bool has_doubted;         /* One of this sender's copies may have taken effect. */
};

/** What an operator wants in a group's log: in that of the meta group a change to databases
 * (FRAME_DATABASE), to clients (FRAME_ACCESS), to the level (FRAME_FINALIZE) or to the site map
 * (FRAME_CHANGE), in that of a shard a delete (FRAME_DELETE). With `at`, the status of another
 * node (FRAME_STATUS). A gateway's FRAME_LEASE takes the same way to the meta leader. */
struct order_request {
    struct route route;
    uint16_t frame;       /* The type of the frame that asks. */
    uint32_t group;       /* 0: the order is for the meta group. */
    uint64_t at;          /* Ask this other server; 0: the leader of the group. */
    struct bytes message; /* Owned: an encoded struct message_database or message_delete. */
    bool local_only;      /* Answer ERR_NOT_LEADER instead of asking the node that leads. */
    struct bytes answer;  /* Owned. The result: the payload of the answer's frame. */
    struct order_ticket ticket;
    /* router_order() makes one for a request that needs it. A caller may bring its own, with a
     * deadline of its choice, and keep it for a retry. */
    struct command command;
    uint64_t clock; /* The leader's clock that another node has set its times by; 0: none has. */
    struct order_sending sending;
    bool is_remembered; /* The result: the command's ID is in the leader's history. */
    /* The group's, while the request waits in it. */
    uint64_t wait_index; /* The request ends when this log entry is applied. */
    uint64_t due_ms;     /* When an order of the meta group that is applied is answered. */
    struct order_request *next;
};

struct query_part {
    struct buf *bytes; /* Counted. */
    bool aggregate;    /* The bytes are an encoded aggregate; otherwise columns. */
};

/** One shard's share of a query. */
struct query_request {
    struct route route;
    uint32_t shard;
    const struct query *query; /* Borrowed until done(). */
    uint32_t timeout_ms;
    uint64_t at; /* Ask this server. 0: ask the one that leads, unless `local` or `here` is set. */
    bool local;  /* This node's replica answers, whoever leads. */
    bool here;   /* Answer ERR_NOT_LEADER instead of asking the node that leads. */
    /* It is part of a statement (query_snapshot.h): `state` is to tell the index that was read. */
    bool in_snapshot;
    uint64_t index;       /* With `in_snapshot`: read at this log index; 0: at the newest. */
    atomic_bool canceled; /* Nobody wants the answer: router_cancel() sets it, the pool reads it. */
    /* Borrowed until done(), or NULL. If this node scans a slice, it puts the rows there, and
     * makes no part of them. */
    struct columns *slice;
    /* The result. */
    struct query_part *parts; /* Owned. */
    uint32_t part_count;
    uint64_t bytes;           /* Bytes of all parts together. */
    uint64_t rows;            /* Rows of all parts together. */
    uint64_t stale_ms;        /* Since the replica heard its leader: it may lack what came after. */
    struct query_place next;  /* Where the next page begins. */
    struct query_state state; /* Zeroed unless query_tells_state() or `in_snapshot`. */
};

/** Read a piece of a file: of another node's, or of this node's for another one. */
struct piece_request {
    struct route route;
    void *asker;     /* What done() wants to know; the router does not look at it. */
    bool abandoned;  /* Set by the asker: nobody waits, done() only frees the request. */
    uint64_t server; /* The server whose file it is; 0: this node's. */
    uint64_t from;   /* For a file of this node: the server that wants the piece. */
    uint32_t timeout_ms;
    struct fetch_piece piece;
    struct buf *bytes; /* Counted. The result. */
};

/** Give a request back to its asker. Called on the worker that carried it out. */
void router_answer(struct worker *worker, struct route *route);
/** Give a request back with an error, whose text is this thread's err_detail(). */
void router_fail(struct worker *worker, struct route *route, enum err code, uint32_t retry_ms);

/** Give a request back that has waited for its entry until it expired. */
void router_fail_uncommitted(struct worker *worker, struct route *route);
/** Do that with each expired order of a list that waits for an entry after `applied`. `end` is the
 * list's last link, and is updated; NULL: the list keeps none. */
void router_expire_orders(struct worker *worker, struct order_request **list,
                          struct order_request ***end, uint64_t applied, uint64_t now_ms);

/** Put the types that a declaration has decided into this worker's copy of the schema.
 * ERR_UNAVAILABLE: the answer does not fit the question; ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err router_learn_types(struct worker *worker,
                                       const struct declare_request *request);
/** Append the types that a declaration has decided, as the payload of a FRAME_DECLARE_OK. */
void router_encode_types(const struct declare_request *request, struct bytes *out);

/** Fill in group and message of an order from a frame's payload, and the type of its answer.
 * ERR_INVALID: a delete that makes no sense. */
MUST_CHECK enum err router_read_order(uint16_t frame, struct slice payload,
                                      struct order_request *request, uint16_t *ret_answer);

/** Free what a request owns, and the request. */
void router_free_write(struct write_request *request);
void router_free_declare(struct declare_request *request);
void router_free_order(struct order_request *request);
void router_free_query(struct query_request *request);
void router_free_piece(struct piece_request *request);

/* ---- Requests that other nodes have --------------------------------------------------------- */

struct router_slot {
    struct route *route; /* NULL: the slot is free. */
    uint32_t generation; /* Changes with each use, so that a late answer finds nothing. */
    uint32_t next_free;
};

/** A worker's table of the requests that other nodes have; for router.c alone. */
struct router {
    struct router_slot *slots; /* Owned. */
    uint32_t count;
    uint32_t free;                  /* The first free slot; `count`: there is none. */
    struct order_request *commands; /* Those that are sent again at the next tick. */
};

#endif
