/*
 * sender.h - exactly once: what one producer sends to one shard, in order, until each is stored.
 *
 * Clients send batches like this, nodes the blocks that they make of text. Here are the decisions
 * alone: no sockets, no clocks, no memory. The owner has the items in its own structs, sends what
 * sender_next() gives, and reports each answer.
 *
 *     an item   QUEUED --number, sent--> SENT --answered "stored"-------------------> LEFT
 *                  ^                     |  ^                                          ^
 *                  |              any other |                                          |
 *                  |                answer  | again, with its number                   |
 *                  |                     v  |                                          |
 *                  '-- number void --- REPEATED --- a later one is stored, given up ---'
 *
 *     a sender  OPEN ----any answer but "stored"----> PAUSED <---the same--- PROBING
 *               `window` items                    nothing is sent   --all--> the first item, alone
 *               are SENT <----------- "stored" ---------------------------------'
 *
 * NUMBERS    The shard takes the numbers 1, 2, 3, ... of an epoch in order, and each once
 *            (storage/producers.h). So an item keeps its number for as long as any sending of it
 *            may still be stored.
 * OPENING    A shard that has forgotten the producer takes sequence 1 again. So that never has
 *            rows: an epoch is opened by an empty block, which the owner sends alone, in place of
 *            the first item. It is sent once; if it is not known to be stored, the next epoch is
 *            opened. An item's sequence on the wire is thus its number + 1.
 * PAUSED     After a refusal, all that was sent after the refused item comes back as a gap. So
 *            nothing is sent before everything is answered and the owner's time has come. Then the
 *            first item goes alone, and its answer tells without doubt what is missing.
 * REFUSED    for good: the owner sends an empty block with the item's number instead, since those
 *            after it count on it. The last number is simply given to the next item, and that
 *            needs no pause if `retry_at` is 0.
 * GIVEN UP   The rows of an item that was reported as failed could replace later ones. So it too
 *            becomes an empty block. write_deadline.h stops the copies that were sent before.
 * SERIES IDS A site that was made anew or rolled back may have given the same IDs to other series.
 *            So an ID is valid only in the `generation` in which it was received. That changes
 *            with the epoch, since such a site lacks the last numbers, and with the leader's clock.
 * STORED     says the same of all items before it, whatever became of their answers.
 * GAP        when probing: the shard has forgotten the producer. Nothing that is left is stored,
 *            and it gets new numbers in a higher epoch. Only an item that may be stored under its
 *            old number keeps it: the answer may come from a leader that was deposed and does not
 *            know yet. It is tried until the owner gives it up, and never under another number,
 *            unless the shard confirms that it is ABSENT, as after the site was rolled back.
 *
 * Limits     At most `window` items have a number; the owner bounds the others. Calls walk over
 *            items with numbers; sender_give_up() also over those before an item without one.
 * Memory     The owner's. An item belongs to the sender from sender_add() until sender_take_left().
 * Thread     One at a time.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SENDER_H
#define CLIENT_COMMON_PROTOCOL_SENDER_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/base/sm.h"

enum sender_answer {
    SENDER_STORED,
    SENDER_LATER, /* Refused for now. This sending was not stored. */
    /* It is not known whether the item is stored: the connection closed, the leader changed, or
     * there was no answer in time. */
    SENDER_UNKNOWN,
    SENDER_GAP,     /* The shard lacks the item with the previous number. */
    SENDER_ABSENT,  /* A gap, and a quorum confirms that no sending of this item is stored. */
    SENDER_REFUSED, /* Refused for good. */
};

/** Translate the code of an ERROR frame, or that of a request to another node. `retry_ms` came with
 * the code. */
enum sender_answer sender_answer_of(enum err code, uint32_t retry_ms);

struct sender_item {
    struct sender_item *next;
    struct sm state;
    uint64_t sequence; /* The item's number in the sender's epoch; 0: none. */
    /* One of its sendings got an answer that does not tell whether it is stored. */
    bool doubted;
    /* The owner has given the item up. It is only sent so that later numbers can follow. */
    bool given_up;
    /* This sending is an empty block with the item's number, because the item was given up. */
    bool is_empty;
    bool opens;  /* This sending opens the epoch, in place of the item. */
    bool stored; /* Valid when the item has left: it is certainly stored. */
};

/** The meaning of an acknowledgment. If the shard calls the item a duplicate, though no copy of it
 * can have been stored, it was this process that went back, as with a virtual machine's snapshot.
 * Its numbers then stand for other rows, so it needs a new epoch. */
static inline enum sender_answer sender_answer_of_ok(const struct sender_item *item,
                                                     bool is_duplicate)
{
    return is_duplicate && !item->doubted ? SENDER_GAP : SENDER_STORED;
}

struct sender {
    struct sm state;
    uint32_t window;     /* Limit for the number of items under way. */
    uint32_t epoch;      /* Counts from 1. Numbers begin again in each epoch. */
    uint32_t generation; /* That of the series IDs which this shard has sent. */
    uint64_t sequence;   /* The number that the next item gets. */
    uint64_t stored;     /* The highest number of this epoch that is known to be stored. */
    uint32_t sent;       /* Number of items in state SENT. */
    uint64_t retry_at;   /* When a pause may end, on the owner's clock. */
    bool opened;         /* The opening of this epoch is stored. */
    bool gap;            /* The last probe was answered with a gap. */
    /* The queue. Items with numbers come first, in the order of their numbers. */
    struct sender_item *first, *last;
    /* Items for sender_take_left(), in the order in which they left. */
    struct sender_item *left, *left_last;
};

void sender_init(struct sender *sender, uint32_t window);

/** Append an item. Its fields need not be set. */
void sender_add(struct sender *sender, struct sender_item *item);

/** Make sure that an item has no number, so that the owner may move some of its rows into another.
 * Items whose sendings were all refused return their numbers. False: the item, or one after it, is
 * in flight or may be stored. Then nothing has changed. */
bool sender_unnumber(struct sender *sender, struct sender_item *item);
/** Add an item directly after one that has no number. Its fields need not be set. */
void sender_insert(struct sender *sender, struct sender_item *before, struct sender_item *item);

/** The item to send now, with its number, in the sender's epoch. NULL: there is none. To be called
 * until it returns NULL. */
struct sender_item *sender_next(struct sender *sender, uint64_t now);

/** The first item that is not in flight, and so the next to be sent. NULL: there is none. */
struct sender_item *sender_waiting(const struct sender *sender);

/** The sequence for the header of an item that is sent. */
static inline uint64_t sender_sequence(const struct sender_item *item)
{
    return item->opens ? 1 : item->sequence + 1;
}

/** Whether this sending has the item's rows. Otherwise the owner sends sender_empty() for it. */
static inline bool sender_sends_rows(const struct sender_item *item)
{
    return !item->opens && !item->is_empty;
}

/** The empty block for a sending without rows. The caller owns it. ERR_NO_MEMORY. */
MUST_CHECK enum err sender_empty(const struct sender *sender, const struct sender_item *item,
                                 uint64_t producer, uint32_t shard, struct buf **ret_entry);
/** The entry that opens the sender's epoch. The caller owns it. ERR_NO_MEMORY. */
MUST_CHECK enum err sender_opening(const struct sender *sender, uint64_t producer, uint32_t shard,
                                   struct buf **ret_entry);

/** Report the answer to an item under way. After any answer but SENDER_STORED nothing is sent
 * before `retry_at`. */
void sender_answered(struct sender *sender, struct sender_item *item, enum sender_answer answer,
                     uint64_t retry_at);

/** The connection is gone, or the owner uses another. That counts as SENDER_UNKNOWN for each item
 * in flight. The next item is a probe. */
void sender_lost(struct sender *sender, uint64_t retry_at);

/** Stop waiting for an item, and stop sending its rows. One that was never sent leaves at once. */
void sender_give_up(struct sender *sender, struct sender_item *item);

/** Take back an item that has left. NULL: there is none. `stored` tells how it ended. To be called
 * after each of the calls above, until it returns NULL. */
struct sender_item *sender_take_left(struct sender *sender);

/** Whether an item would be sent at once if it were the only one that waits. If not, the owner may
 * as well collect more rows for it. */
bool sender_has_room(const struct sender *sender, uint64_t now);

/** Whether an item has come back since the last sending. If so, answers to what is still under way
 * say nothing new, since it was sent after that item. */
bool sender_is_paused(const struct sender *sender);

/** Whether the item may be stored. False: it was never sent, or each sending was refused. */
bool sender_may_be_stored(const struct sender_item *item);

#endif
