/*
 * group_message.h - private to replication/raft: a Raft message, without raft.h.
 *
 * A message from a peer was read and checked by raft_wire.h. One to a peer is made by outbox.h. It
 * may have to wait there until our term is durable (`gate`), and until its entries are read back
 * from the log (`missing`).
 */
#ifndef REPLICATION_RAFT_GROUP_MESSAGE_H
#define REPLICATION_RAFT_GROUP_MESSAGE_H

#include <stdbool.h>

#include "storage/base/buf.h"
#include "storage/base/err.h"

/* These numbers are sent, so new ones come last. */
enum group_message_kind {
    GROUP_APPEND = 1,
    GROUP_APPEND_RESULT = 2,
    GROUP_VOTE = 3,
    GROUP_VOTE_RESULT = 4,
    GROUP_TIMEOUT_NOW = 5,
    /* The core does not know these: */
    GROUP_PING = 6,   /* The leader asks whether the peer still follows it, to serve a read. */
    GROUP_PONG = 7,   /* The answer to a PING: the peer still follows, in this term. */
    GROUP_BEHIND = 8, /* The leader says that its log begins after the peer's last entry. */
    GROUP_MESSAGE_END
};

/* The largest index and term. No log gets so far, and the sum of two cannot wrap. */
#define GROUP_NUMBER_MAX (UINT64_C(1) << 62)

enum { GROUP_ENTRIES_MAX = 1024 }; /* Limit for one message. The core's window is never larger. */

/* Raft's entry types, as raft.h numbers them. */
enum group_entry_type { GROUP_COMMAND = 1, GROUP_BARRIER = 2, GROUP_CHANGE = 3 };

struct group_entry {
    uint64_t term;
    uint64_t position;   /* Where the payload is in our log. Only for messages to a peer. */
    struct buf *payload; /* Counted; NULL: it has to be read back. */
    uint32_t size;
    uint8_t type;
};

struct group_append {
    uint64_t prev_index; /* The entry before entries[0]. It and its term are 0 before entry 1. */
    uint64_t prev_term;
    uint64_t commit;
    uint64_t all_have;           /* Every server has the entries up to here. */
    struct group_entry *entries; /* Owned: malloc'ed. */
    uint32_t count;
};

struct group_append_result {
    uint64_t rejected; /* The prev_index that was refused; 0: accepted. */
    /* If accepted: the last entry that is durable there. If refused: the entry to try next. */
    uint64_t last_index;
    bool non_voting; /* The sender may not vote, so it cannot lead either. */
};

struct group_vote {
    uint64_t last_index;
    uint64_t last_term;
    bool pre_vote;
    bool disrupt_leader; /* The leader itself asked for this election. */
};

struct group_vote_result {
    bool granted;
    bool pre_vote;
};

struct group_timeout_now {
    uint64_t last_index;
    uint64_t last_term;
};

struct group_message {
    enum group_message_kind kind;
    uint64_t term;
    union {
        struct group_append append;
        struct group_append_result append_result;
        struct group_vote vote;
        struct group_vote_result vote_result;
        struct group_timeout_now timeout_now;
        uint64_t round; /* For PING and PONG: the number of the round. */
    };

    /* The following members are for outbox.h alone. */
    struct group_message *next;
    uint64_t to;      /* The server that the message is for. */
    uint64_t gate;    /* The message leaves when the record of this stream number is durable. */
    uint32_t missing; /* Number of entries whose payloads have to be read back. */
};

/** A zeroed message with `count` zeroed entries; NULL: no memory. To be freed with
 * group_message_free(), see raft_wire.h. */
struct group_message *group_message_new(enum group_message_kind kind, uint64_t term,
                                        uint32_t count);
/** Keep only the first `count` entries. */
void group_message_cut(struct group_append *append, uint32_t count);

#endif
