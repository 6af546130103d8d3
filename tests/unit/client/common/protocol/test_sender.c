/*
 * The exactly-once sender: first its moves one by one, then a model. In the model, the shard takes
 * numbers as storage/producers.h has it; messages come late, twice, or never; answers come in any
 * order; leaders are deposed and do not know it.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/sender.h"
#include "storage/producers.h"
#include "tests/support/seed.h"

enum { WINDOW = 4 };

static struct sender_item *expect_next(struct sender *sender, uint64_t now, uint64_t sequence)
{
    struct sender_item *item = sender_next(sender, now);

    cr_assert_not_null(item, "number %lu has to be sent", (unsigned long)sequence);
    cr_assert_eq(item->sequence, sequence);
    return item;
}

static void expect_left(struct sender *sender, const struct sender_item *item, bool stored)
{
    cr_assert_eq(sender_take_left(sender), item);
    cr_assert_eq(item->stored, stored);
}

static void add(struct sender *sender, struct sender_item *items, uint32_t count)
{
    sender_init(sender, WINDOW);
    for (uint32_t i = 0; i < count; i++)
        sender_add(sender, &items[i]);
    cr_assert(expect_next(sender, 0, 1)->opens);
    cr_assert_null(sender_next(sender, 0), "the opening goes alone");
    sender_answered(sender, &items[0], SENDER_STORED, 0);
}

Test(sender, keeps_a_window_under_way_and_takes_answers_in_any_order)
{
    struct sender sender;
    struct sender_item items[6];

    add(&sender, items, 6);
    for (uint32_t i = 0; i < WINDOW; i++)
        cr_assert_eq(expect_next(&sender, 0, i + 1), &items[i]);
    cr_assert_null(sender_next(&sender, 0));
    sender_answered(&sender, &items[2], SENDER_STORED, 0);
    expect_left(&sender, &items[2], true);
    cr_assert_eq(expect_next(&sender, 0, 5), &items[4]);
    cr_assert_null(sender_next(&sender, 0));
}

Test(sender, sends_nothing_after_a_refusal_until_all_is_answered_and_then_the_first_alone)
{
    struct sender sender;
    struct sender_item items[4];

    add(&sender, items, 4);
    for (uint32_t i = 0; i < 3; i++)
        (void)expect_next(&sender, 0, i + 1);
    sender_answered(&sender, &items[1], SENDER_LATER, 50);
    cr_assert_null(sender_next(&sender, 100), "two are under way");
    sender_answered(&sender, &items[2], SENDER_GAP, 0);
    sender_answered(&sender, &items[0], SENDER_STORED, 0);
    cr_assert_null(sender_next(&sender, 49), "too early");
    cr_assert_eq(expect_next(&sender, 50, 2), &items[1]);
    cr_assert_null(sender_next(&sender, 50), "alone");
    sender_answered(&sender, &items[1], SENDER_STORED, 0);
    (void)expect_next(&sender, 50, 3);
    (void)expect_next(&sender, 50, 4);
    cr_assert_eq(sender.epoch, 1);
}

Test(sender, fills_the_number_of_a_refused_item_while_an_earlier_one_is_under_way)
{
    struct sender sender;
    struct sender_item items[3];

    add(&sender, items, 3);
    for (uint32_t i = 0; i < 3; i++)
        (void)expect_next(&sender, 0, i + 1);
    sender_answered(&sender, &items[1], SENDER_REFUSED, 0);
    sender_answered(&sender, &items[2], SENDER_GAP, 0);
    cr_assert_null(sender_next(&sender, 0), "the first may be stored: it keeps its number");
    sender_answered(&sender, &items[0], SENDER_STORED, 0);
    expect_left(&sender, &items[0], true);
    cr_assert_eq(expect_next(&sender, 0, 2), &items[1]);
    cr_assert_not(sender_sends_rows(&items[1]));
    sender_answered(&sender, &items[1], SENDER_STORED, 0);
    cr_assert_eq(expect_next(&sender, 0, 3), &items[2]);
    cr_assert_eq(sender.epoch, 1);
}

Test(sender, gives_the_number_of_the_newest_item_to_the_next_one_when_it_is_refused)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    sender.window = 1;
    sender_answered(&sender, &items[0], SENDER_REFUSED, 0);
    expect_left(&sender, &items[0], false);
    cr_assert_eq(expect_next(&sender, 0, 1), &items[1]);
}

Test(sender, does_not_pause_for_a_refused_item_whose_number_is_free)
{
    struct sender sender;
    struct sender_item items[4];

    add(&sender, items, 4);
    (void)expect_next(&sender, 0, 1);
    (void)expect_next(&sender, 0, 2);
    sender_answered(&sender, &items[1], SENDER_REFUSED, 0);
    cr_assert_eq(expect_next(&sender, 0, 2), &items[2]);
    cr_assert_eq(expect_next(&sender, 0, 3), &items[3]);
}

Test(sender, keeps_the_number_of_a_refused_item_of_which_an_earlier_sending_may_be_stored)
{
    struct sender sender;
    struct sender_item items[1];

    add(&sender, items, 1);
    (void)expect_next(&sender, 0, 1);
    sender_lost(&sender, 0);
    (void)expect_next(&sender, 0, 1);
    sender_answered(&sender, &items[0], SENDER_REFUSED, 0);
    cr_assert_null(sender_take_left(&sender));
    cr_assert_eq(expect_next(&sender, 0, 1), &items[0]);
    cr_assert_not(sender_sends_rows(&items[0]));
}

Test(sender, makes_space_for_an_item_only_if_no_later_one_may_be_stored)
{
    struct sender sender;
    struct sender_item items[2], half;

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    (void)expect_next(&sender, 0, 2);
    sender_answered(&sender, &items[0], SENDER_LATER, 0);
    cr_assert_not(sender_unnumber(&sender, &items[0]), "the second is in flight");
    sender_answered(&sender, &items[1], SENDER_GAP, 0);
    cr_assert_not(sender_unnumber(&sender, &items[1]), "it is not the first");
    cr_assert(sender_unnumber(&sender, &items[0]));
    sender_insert(&sender, &items[0], &half);
    cr_assert_eq(expect_next(&sender, 0, 1), &items[0]);
    sender_answered(&sender, &items[0], SENDER_STORED, 0);
    cr_assert_eq(expect_next(&sender, 0, 2), &half);
    cr_assert_eq(expect_next(&sender, 0, 3), &items[1]);
    cr_assert_eq(sender.epoch, 1);

    sender_answered(&sender, &half, SENDER_LATER, 0);
    sender_answered(&sender, &items[1], SENDER_UNKNOWN, 0);
    cr_assert_not(sender_unnumber(&sender, &half), "a copy of the second may still arrive");
}

Test(sender, knows_by_a_later_answer_that_a_doubted_item_is_stored)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    (void)expect_next(&sender, 0, 2);
    sender_answered(&sender, &items[0], SENDER_UNKNOWN, 0);
    cr_assert_null(sender_take_left(&sender));
    sender_answered(&sender, &items[1], SENDER_STORED, 0);
    expect_left(&sender, &items[1], true);
    expect_left(&sender, &items[0], true);
    cr_assert_null(sender_next(&sender, 0));
}

Test(sender, begins_an_epoch_when_the_shard_has_forgotten_the_producer)
{
    struct sender sender;
    struct sender_item items[3];

    add(&sender, items, 3);
    (void)expect_next(&sender, 0, 1);
    sender_answered(&sender, &items[0], SENDER_STORED, 0);
    (void)expect_next(&sender, 0, 2);
    (void)expect_next(&sender, 0, 3);
    sender_answered(&sender, &items[1], SENDER_GAP, 0);
    sender_answered(&sender, &items[2], SENDER_GAP, 0);
    (void)expect_next(&sender, 0, 2);
    cr_assert_eq(sender.epoch, 1, "it was not alone");
    sender_answered(&sender, &items[1], SENDER_GAP, 0);
    cr_assert_eq(expect_next(&sender, 0, 1), &items[1]);
    cr_assert_eq(sender.epoch, 2);
}

Test(sender, never_gives_another_number_to_an_item_that_may_be_stored)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    (void)expect_next(&sender, 0, 2);
    sender_lost(&sender, 10);
    cr_assert(sender_may_be_stored(&items[0]));
    for (uint64_t now = 10; now < 15; now++) { /* A deposed leader may say so. */
        cr_assert_eq(expect_next(&sender, now, 1), &items[0]);
        sender_answered(&sender, &items[0], SENDER_GAP, now + 1);
    }
    sender_give_up(&sender, &items[0]);
    cr_assert_null(sender_take_left(&sender));
    cr_assert_eq(expect_next(&sender, 20, 2), &items[1], "it may be stored as well");
    expect_left(&sender, &items[0], false);
    cr_assert_eq(sender.epoch, 1);
}

Test(sender, gives_new_numbers_to_items_that_the_shard_confirms_to_be_absent)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    (void)expect_next(&sender, 0, 2);
    sender_lost(&sender, 0);
    sender_answered(&sender, expect_next(&sender, 0, 1), SENDER_ABSENT, 0);
    cr_assert(expect_next(&sender, 0, 1)->opens);
    cr_assert_eq(sender.epoch, 2);
    cr_assert_not(sender_may_be_stored(&items[0]) || sender_may_be_stored(&items[1]));
    cr_assert_null(sender_take_left(&sender));
}

Test(sender, forgets_what_was_never_sent_when_it_is_given_up)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    (void)expect_next(&sender, 0, 1);
    sender_give_up(&sender, &items[0]);
    sender_give_up(&sender, &items[1]);
    expect_left(&sender, &items[1], false);
    cr_assert_null(sender_take_left(&sender), "the other one's number is in use");
}

Test(sender, never_sends_the_rows_of_an_item_again_after_its_timeout)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    cr_assert(sender_sends_rows(expect_next(&sender, 0, 1)));
    (void)expect_next(&sender, 0, 2);
    sender_give_up(&sender, &items[0]);
    cr_assert(sender_sends_rows(&items[0]), "the response will be one to the rows");
    sender_lost(&sender, 0);
    cr_assert_not(sender_sends_rows(expect_next(&sender, 0, 1)));
    sender_answered(&sender, &items[0], SENDER_STORED, 0);
    cr_assert(sender_sends_rows(expect_next(&sender, 0, 2)));
}

Test(sender, begins_a_generation_with_each_epoch)
{
    struct sender sender;
    struct sender_item items[2];

    add(&sender, items, 2);
    sender_lost(&sender, 0);
    cr_assert_eq(sender.generation, 0);
    (void)expect_next(&sender, 0, 1);
    cr_assert_null(sender_next(&sender, 0), "the first item on a connection goes alone");
    sender_answered(&sender, &items[0], SENDER_GAP, 0);
    cr_assert(expect_next(&sender, 0, 1)->opens);
    cr_assert_eq(sender.generation, 1);
}

/* The snapshot of a virtual machine is resumed, whose writer has since used more numbers. */
Test(sender, takes_no_duplicate_of_other_rows_for_an_acknowledgment)
{
    struct sender sender;
    struct sender_item item;

    add(&sender, &item, 1);
    sender_lost(&sender, 0);
    (void)expect_next(&sender, 0, 1);
    sender_answered(&sender, &item, sender_answer_of_ok(&item, true), 0);
    cr_assert_null(sender_take_left(&sender));
    for (uint32_t epoch = 2; epoch <= 3; epoch++) { /* It has also used the second epoch. */
        cr_assert(expect_next(&sender, 0, 1)->opens);
        cr_assert_eq(sender.epoch, epoch);
        sender_answered(&sender, &item, sender_answer_of_ok(&item, epoch == 2), 0);
    }
    cr_assert(sender_sends_rows(expect_next(&sender, 0, 1)));
    sender_lost(&sender, 0);
    (void)expect_next(&sender, 0, 1);
    sender_answered(&sender, &item, sender_answer_of_ok(&item, true), 0);
    expect_left(&sender, &item, true);
}

Test(sender, opens_each_epoch_once_and_reports_a_refused_opening_with_its_item)
{
    struct sender sender;
    struct sender_item item;

    sender_init(&sender, WINDOW);
    sender_add(&sender, &item);
    cr_assert_eq(sender_sequence(expect_next(&sender, 0, 1)), 1);
    sender_lost(&sender, 0);
    cr_assert_eq(sender_sequence(expect_next(&sender, 0, 1)), 1);
    cr_assert_eq(sender.epoch, 2);
    cr_assert_not(sender_may_be_stored(&item));
    sender_answered(&sender, &item, SENDER_REFUSED, 0);
    expect_left(&sender, &item, false);
}

/* ---- The model ----------------------------------------------------------------------------- */

enum { ITEMS = 400, MESSAGES = 64, BAD_EVERY = 13 };

enum fate { WAITING, TOLD_STORED, TOLD_REFUSED, TOLD_UNKNOWN, TOLD_UNSENT };

struct message {
    struct sender_item *item; /* NULL: nobody waits for an answer. */
    uint32_t epoch, payload;  /* 0: an empty block. */
    uint64_t sequence;
    enum sender_answer answer;
};

struct messages {
    struct message at[MESSAGES];
    uint32_t count;
};

struct model {
    uint64_t random, now;
    struct sender sender;
    struct sender_item items[ITEMS + 1]; /* Number 0 is no item. */
    enum fate fates[ITEMS + 1];
    uint32_t stored[ITEMS + 1];
    uint32_t added, last_stored;
    struct producer_state shard;
    bool known; /* The shard remembers the producer. */
    struct messages wire, late, answers;
    bool calm; /* No more faults. */
};

static struct message take_message(struct messages *list, uint32_t at)
{
    struct message message = list->at[at];

    cr_assert_lt(at, list->count);
    list->count--;
    memmove(&list->at[at], &list->at[at + 1], (list->count - at) * sizeof message);
    return message;
}

static void put_message(struct messages *list, struct message message)
{
    if (list->count == MESSAGES) /* Only late ones may be so many: the oldest is lost. */
        (void)take_message(list, 0);
    list->at[list->count++] = message;
}

static bool chance(struct model *model, uint32_t percent)
{
    return !model->calm && seed_below(&model->random, 100) < percent;
}

static enum sender_answer shard_takes(struct model *model, const struct message *message)
{
    switch (
        producers_judge(model->known ? &model->shard : NULL, message->epoch, message->sequence)) {
    case PRODUCERS_DUPLICATE:
        return SENDER_STORED;
    case PRODUCERS_GAP:
        return SENDER_GAP;
    case PRODUCERS_NEXT:
        break;
    }
    if (message->payload != 0 && message->payload % BAD_EVERY == 0)
        return SENDER_REFUSED;
    if (chance(model, 5))
        return SENDER_LATER;
    model->shard = (struct producer_state){message->sequence, message->epoch};
    model->known = true;
    if (message->payload != 0) {
        model->stored[message->payload]++;
        cr_assert_eq(model->stored[message->payload], 1, "item %u is stored twice",
                     message->payload);
        cr_assert_gt(message->payload, model->last_stored, "items are stored in order");
        model->last_stored = message->payload;
    }
    return SENDER_STORED;
}

static void send_some(struct model *model)
{
    struct sender_item *item;

    while (!chance(model, 20) && (item = sender_next(&model->sender, model->now)) != NULL) {
        struct message message = {
            .item = item,
            .epoch = model->sender.epoch,
            .sequence = sender_sequence(item),
            .payload = !sender_sends_rows(item) ? 0 : (uint32_t)(item - model->items)};

        put_message(&model->wire, message);
    }
}

/* The next message arrives: at a leader, at one that was deposed, or too late for its answer. */
static void deliver(struct model *model)
{
    struct message message;

    if (model->wire.count == 0)
        return;
    message = take_message(&model->wire, 0);
    if (chance(model, 4)) {
        message.answer = SENDER_UNKNOWN;
        put_message(&model->late, message);
    } else if (chance(model, 4)) {
        message.answer = chance(model, 50) ? SENDER_GAP : SENDER_LATER;
    } else {
        message.answer = shard_takes(model, &message);
        if (chance(model, 3))
            message.answer = SENDER_UNKNOWN;
    }
    put_message(&model->answers, message);
}

static void answer(struct model *model)
{
    struct message message;
    uint32_t payload;

    if (model->answers.count == 0)
        return;
    message =
        take_message(&model->answers, (uint32_t)seed_below(&model->random, model->answers.count));
    payload = (uint32_t)(message.item - model->items);
    if (message.answer == SENDER_REFUSED && model->fates[payload] == WAITING)
        model->fates[payload] = TOLD_REFUSED;
    sender_answered(&model->sender, message.item, message.answer,
                    chance(model, 30) ? 0 : model->now + seed_below(&model->random, 5));
}

static void lose_connection(struct model *model)
{
    while (model->wire.count > 0) {
        struct message message = take_message(&model->wire, 0);

        if (chance(model, 50))
            put_message(&model->late, message);
    }
    model->answers.count = 0;
    sender_lost(&model->sender, model->now + 2);
}

/* Someone who is out of patience: with any item that has no answer yet. */
static void give_up(struct model *model)
{
    uint32_t payload = 1 + (uint32_t)seed_below(&model->random, model->added);

    if (model->fates[payload] != WAITING)
        return;
    model->fates[payload] = model->items[payload].sequence == 0 ? TOLD_UNSENT : TOLD_UNKNOWN;
    sender_give_up(&model->sender, &model->items[payload]);
}

static void settle(struct model *model)
{
    struct sender_item *item;

    while ((item = sender_take_left(&model->sender)) != NULL) {
        uint32_t payload = (uint32_t)(item - model->items);

        if (model->fates[payload] == WAITING) {
            cr_assert(item->stored, "item %u left without a word", payload);
            model->fates[payload] = TOLD_STORED;
        }
    }
}

static void step(struct model *model)
{
    model->now++;
    if (model->added < ITEMS && seed_below(&model->random, 2) == 0)
        sender_add(&model->sender, &model->items[++model->added]);
    if (model->sender.first != NULL && chance(model, 30))
        (void)sender_unnumber(&model->sender, model->sender.first);
    send_some(model);
    deliver(model);
    answer(model);
    if (model->late.count > 0 && chance(model, 20)) {
        struct message message = take_message(&model->late, 0);

        (void)shard_takes(model, &message);
    }
    if (chance(model, 1))
        lose_connection(model);
    if (model->added > 0 && chance(model, 1))
        give_up(model);
    if (chance(model, 1))
        model->known = false; /* Other producers have pushed this one out. */
    settle(model);
}

static void run_model(uint64_t seed)
{
    struct model *model = calloc(1, sizeof *model);

    cr_assert_not_null(model);
    model->random = seed;
    sender_init(&model->sender, WINDOW);
    while (model->added < ITEMS)
        step(model);
    model->calm = true;
    for (int i = 0; i < 100 * ITEMS && model->sender.first != NULL; i++) {
        if (i == 50 * ITEMS) { /* What is doubted behind a gap waits until it is given up. */
            for (uint32_t payload = 1; payload <= ITEMS; payload++) {
                if (model->fates[payload] == WAITING) {
                    model->fates[payload] = TOLD_UNKNOWN;
                    sender_give_up(&model->sender, &model->items[payload]);
                }
            }
        }
        step(model);
    }
    cr_assert_null(model->sender.first, "it comes to an end");
    for (uint32_t payload = 1; payload <= ITEMS; payload++) {
        enum fate fate = model->fates[payload];

        cr_assert_neq(fate, WAITING);
        cr_assert(fate != TOLD_STORED || model->stored[payload] == 1, "item %u is lost", payload);
        cr_assert((fate != TOLD_REFUSED && fate != TOLD_UNSENT) || model->stored[payload] == 0,
                  "item %u is stored", payload);
    }
    free(model);
}

Test(sender, stores_each_item_once_and_in_order_whatever_the_site_does)
{
    uint64_t state = seed_of_run("sender");

    for (int run = 0; run < 300; run++)
        run_model(seed_next(&state) | 1);
}
