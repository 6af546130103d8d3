#include "client/common/protocol/sender.h"

#include <stddef.h>

#include "storage/base/check.h"
#include "storage/block/block_builder.h"
#include "storage/block/entry.h"

enum item_state { QUEUED, SENT, REPEATED, LEFT, ITEM_STATES };

static const struct sm_state item_states[ITEM_STATES] = {
    [QUEUED] = {"queued", SM_TO(SENT) | SM_TO(LEFT)},
    [SENT] = {"sent", SM_TO(QUEUED) | SM_TO(REPEATED) | SM_TO(LEFT)},
    [REPEATED] = {"repeated", SM_TO(SENT) | SM_TO(QUEUED) | SM_TO(LEFT)},
    [LEFT] = {"left", SM_FINAL},
};

enum sender_state { OPEN, PAUSED, PROBING, SENDER_STATES };

static const struct sm_state sender_states[SENDER_STATES] = {
    [OPEN] = {"open", SM_TO(PAUSED)},
    [PAUSED] = {"paused", SM_TO(PROBING)},
    [PROBING] = {"probing", SM_TO(OPEN) | SM_TO(PAUSED)},
};

void sender_init(struct sender *sender, uint32_t window)
{
    CHECK(window > 0);
    *sender = (struct sender){.window = window, .epoch = 1, .sequence = 1};
    sm_init(&sender->state, sender_states, SENDER_STATES, OPEN);
}

/* `before` NULL: the queue is empty. */
static void link_after(struct sender *sender, struct sender_item *before, struct sender_item *item)
{
    struct sender_item **link = before != NULL ? &before->next : &sender->first;

    *item = (struct sender_item){.next = *link};
    sm_init(&item->state, item_states, ITEM_STATES, QUEUED);
    *link = item;
    if (sender->last == before)
        sender->last = item;
}

void sender_add(struct sender *sender, struct sender_item *item)
{
    link_after(sender, sender->last, item);
}

void sender_insert(struct sender *sender, struct sender_item *before, struct sender_item *item)
{
    CHECK(before->state.now == QUEUED);
    link_after(sender, before, item);
}

/* ---- Leaving ------------------------------------------------------------------------------- */

static void leave(struct sender *sender, struct sender_item *item, bool stored)
{
    struct sender_item *before = NULL;

    for (struct sender_item *at = sender->first; at != item; at = at->next) {
        CHECK(at != NULL);
        before = at;
    }
    if (before == NULL)
        sender->first = item->next;
    else
        before->next = item->next;
    if (sender->last == item)
        sender->last = before;
    sm_move(&item->state, LEFT);
    item->stored = stored;
    item->next = NULL;
    if (sender->left == NULL)
        sender->left = item;
    else
        sender->left_last->next = item;
    sender->left_last = item;
}

struct sender_item *sender_take_left(struct sender *sender)
{
    struct sender_item *item = sender->left;

    if (item != NULL)
        sender->left = item->next;
    return item;
}

/* The shard takes numbers in order, so all items before a stored one are stored too. But an item
 * that is still under way leaves only when its answer comes, since the owner waits for that. */
static void leave_before_stored(struct sender *sender)
{
    struct sender_item *next;

    for (struct sender_item *item = sender->first;
         item != NULL && item->sequence != 0 && item->sequence <= sender->stored; item = next) {
        next = item->next;
        if (item->state.now == REPEATED)
            leave(sender, item, true);
    }
}

void sender_give_up(struct sender *sender, struct sender_item *item)
{
    item->given_up = true;
    if (item->state.now == QUEUED)
        leave(sender, item, false);
}

/* ---- Answers ------------------------------------------------------------------------------- */

enum sender_answer sender_answer_of(enum err code, uint32_t retry_ms)
{
    switch (code) {
    case ERR_OK:
        return SENDER_STORED;
    case ERR_SEQUENCE:
        return SENDER_GAP;
    case ERR_NOT_LEADER:
    case ERR_BUSY:
    case ERR_DISK_FULL:
    case ERR_NO_MEMORY:
        return SENDER_LATER;
    /* The leader may have been deposed, and its successor may have the entry. */
    case ERR_UNAVAILABLE:
    case ERR_TIMEOUT:
    case ERR_CANCELED:
    case ERR_IO:
        return SENDER_UNKNOWN;
    default:
        return retry_ms > 0 ? SENDER_UNKNOWN : SENDER_REFUSED;
    }
}

static void pause(struct sender *sender, uint64_t retry_at)
{
    if (sender->state.now != PAUSED)
        sm_move(&sender->state, PAUSED);
    if (retry_at > sender->retry_at)
        sender->retry_at = retry_at;
}

/* Whether no later number depends on that of a refused item, and it cannot be stored any more. */
static bool frees_number(const struct sender *sender, const struct sender_item *item)
{
    return item->sequence + 1 == sender->sequence && !item->doubted;
}

static void refuse(struct sender *sender, struct sender_item *item)
{
    item->given_up = true;
    if (frees_number(sender, item))
        sender->sequence--;
    else if (!item->is_empty)
        return;
    /* The number is free again, or even the empty block was not taken. In that case the next item
     * finds the gap. */
    leave(sender, item, false);
}

static void begin_epoch(struct sender *sender)
{
    sender->epoch++;
    sender->generation++;
    sender->opened = false;
    sender->sequence = 1;
    sender->stored = 0;
}

/* The item itself was not sent. Whoever may not open may not write, so a refusal is the item's. */
static void opening_answered(struct sender *sender, struct sender_item *item,
                             enum sender_answer answer, uint64_t retry_at)
{
    item->opens = false;
    item->sequence = 0;
    sm_move(&item->state, QUEUED);
    if (item->given_up || answer == SENDER_REFUSED)
        sender_give_up(sender, item);
    if (answer != SENDER_STORED) {
        /* A copy that comes late must not open an epoch again that has rows. */
        begin_epoch(sender);
        pause(sender, retry_at);
        return;
    }
    sender->opened = true;
    sender->sequence = 1;
    if (sender->state.now == PROBING)
        sm_move(&sender->state, OPEN);
}

void sender_answered(struct sender *sender, struct sender_item *item, enum sender_answer answer,
                     uint64_t retry_at)
{
    bool probed = sender->state.now == PROBING;

    CHECK(item->sequence != 0);
    CHECK(item->sequence < sender->sequence);
    CHECK(sender->sent > 0);
    sender->sent--;
    if (item->opens) {
        opening_answered(sender, item, answer, retry_at);
        return;
    }
    if (answer == SENDER_STORED) {
        if (item->sequence > sender->stored)
            sender->stored = item->sequence;
        leave(sender, item, true);
        if (probed)
            sm_move(&sender->state, OPEN);
    } else {
        sm_move(&item->state, REPEATED);
        if (answer != SENDER_REFUSED || probed || retry_at != 0 || !frees_number(sender, item))
            pause(sender, retry_at);
        sender->gap = probed && (answer == SENDER_GAP || answer == SENDER_ABSENT);
        if (probed && answer == SENDER_ABSENT)
            item->doubted = false;
        if (answer == SENDER_UNKNOWN)
            item->doubted = true;
        if (answer == SENDER_REFUSED)
            refuse(sender, item);
    }
    leave_before_stored(sender);
}

void sender_lost(struct sender *sender, uint64_t retry_at)
{
    struct sender_item *next;

    pause(sender, retry_at);
    for (struct sender_item *item = sender->first; item != NULL && sender->sent > 0; item = next) {
        next = item->next;
        if (item->state.now == SENT)
            sender_answered(sender, item, SENDER_UNKNOWN, retry_at);
    }
}

/* ---- Sending ------------------------------------------------------------------------------- */

bool sender_has_room(const struct sender *sender, uint64_t now)
{
    if (sender->state.now == OPEN)
        return sender->sent < (sender->opened ? sender->window : 1);
    return sender->sent == 0 && now >= sender->retry_at;
}

bool sender_is_paused(const struct sender *sender)
{
    return sender->state.now == PAUSED;
}

bool sender_may_be_stored(const struct sender_item *item)
{
    return item->doubted || (item->state.now == SENT && !item->opens);
}

/* No item is stored, and none can be stored later under the number that it has. */
static void void_numbers(struct sender *sender)
{
    struct sender_item *next;

    for (struct sender_item *item = sender->first; item != NULL && item->sequence != 0;
         item = next) {
        next = item->next;
        if (item->given_up) {
            leave(sender, item, false);
            continue;
        }
        item->sequence = 0;
        item->doubted = false;
        sm_move(&item->state, QUEUED);
    }
}

bool sender_unnumber(struct sender *sender, struct sender_item *item)
{
    uint64_t sequence = item->sequence;

    if (sequence == 0)
        return true;
    if (item != sender->first || sender->sent > 0)
        return false;
    for (const struct sender_item *at = item;
         at != NULL && at->sequence == sequence && !at->doubted; at = at->next)
        sequence++;
    if (sequence != sender->sequence)
        return false;
    sender->sequence = item->sequence;
    void_numbers(sender);
    return true;
}

/* The shard has forgotten the producer. Begin a new epoch, unless an item may still be stored in
 * the old one. */
static void close_gap(struct sender *sender)
{
    struct sender_item *next;

    for (struct sender_item *item = sender->first; item != NULL && item->sequence != 0;
         item = next) {
        next = item->next;
        if (item->doubted && !item->given_up)
            return;
        if (!item->doubted)
            break;
        leave(sender, item, false);
    }
    begin_epoch(sender);
    void_numbers(sender); /* The first item is not stored, so neither are those after it. */
}

struct sender_item *sender_waiting(const struct sender *sender)
{
    struct sender_item *item = sender->first;

    while (item != NULL && item->state.now == SENT)
        item = item->next;
    return item;
}

struct sender_item *sender_next(struct sender *sender, uint64_t now)
{
    struct sender_item *item;

    if (sender->first == NULL || !sender_has_room(sender, now))
        return NULL;
    if (sender->state.now == PAUSED) {
        if (sender->gap)
            close_gap(sender);
        sender->gap = false;
        sender->retry_at = 0;
        sm_move(&sender->state, PROBING);
    }
    item = sender_waiting(sender);
    if (item == NULL)
        return NULL;
    if (item->sequence == 0)
        item->sequence = sender->sequence++;
    item->opens = !sender->opened;
    item->is_empty = item->given_up;
    sm_move(&item->state, SENT);
    sender->sent++;
    return item;
}

enum err sender_empty(const struct sender *sender, const struct sender_item *item,
                      uint64_t producer, uint32_t shard, struct buf **ret_entry)
{
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .producer = producer,
                                  .epoch = sender->epoch,
                                  .shard = shard,
                                  .sequence = sender_sequence(item)};
    enum err err = block_builder_empty(sizeof header, ret_entry);

    /* That cannot fail for an entry that is not shared. */
    return err == ERR_OK ? entry_write_header(ret_entry, &header) : err;
}

enum err sender_opening(const struct sender *sender, uint64_t producer, uint32_t shard,
                        struct buf **ret_entry)
{
    return sender_empty(sender, &(struct sender_item){.opens = true}, producer, shard, ret_entry);
}
