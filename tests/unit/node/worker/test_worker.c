/*
 * Mail between workers: none is lost, and it keeps its order, however much there is. One thread
 * plays both workers.
 */
#include <criterion/criterion.h>
#include <stdint.h>

#include "node/worker/mail_queue.h"
#include "node/worker/worker.h"

enum { MAILS = 5000 }; /* Several times what a mailbox has space for. */

static struct worker workers[2] = {{.number = 0}, {.number = 1}};
static struct node node = {.worker_count = 2, .workers = workers};
static unsigned rings;
static uintptr_t next; /* The argument that the next mail has to have. */

void wakeup_send(struct wakeup *wakeup)
{
    rings += wakeup == &workers[1].bell;
}

static void set_up(void)
{
    for (int i = 0; i < 2; i++) {
        workers[i].node = &node;
        cr_assert_eq(worker_mail_init(&workers[i]), ERR_OK);
    }
}

static void tear_down(void)
{
    for (int i = 0; i < 2; i++)
        worker_mail_fini(&workers[i]);
}

TestSuite(worker, .init = set_up, .fini = tear_down);

static void take(struct worker *worker, void *arg)
{
    cr_assert_eq(worker, &workers[1]);
    cr_assert_eq((uintptr_t)arg, next);
    next++;
}

static void post(uintptr_t first, uintptr_t count)
{
    for (uintptr_t i = first; i < first + count; i++)
        worker_call(&workers[0], &workers[1], take, (void *)i);
}

Test(worker, mail_keeps_its_order_when_the_mailbox_is_full)
{
    post(0, MAILS);
    cr_assert_eq(next, 0, "only the other worker runs it");
    cr_assert_geq(rings, 1);
    worker_take_mail(&workers[1]);
    cr_assert_gt(next, 0);
    post(MAILS, 1); /* There is space again, but others wait for it. */
    while (next <= MAILS) {
        uintptr_t before = next;

        worker_send_mail(&workers[0]);
        worker_take_mail(&workers[1]);
        cr_assert_gt(next, before);
    }
}

Test(worker, mail_to_oneself_runs_at_once)
{
    worker_call(&workers[1], &workers[1], take, (void *)0);
    cr_assert_eq(next, 1);
    cr_assert_eq(rings, 0);
}

Test(worker, mail_that_is_on_its_way_at_the_end_is_run)
{
    post(0, MAILS);
    worker_empty_mail(&workers[1]);
    cr_assert_eq(next, MAILS);
}

Test(worker, queued_mail_leaves_at_the_end_of_the_turn_and_is_not_overtaken)
{
    mail_queue_add(&workers[0], &workers[1], take, NULL);
    post(1, 2);
    worker_take_mail(&workers[1]);
    cr_assert_eq(next + rings, 0);
    worker_send_mail(&workers[0]);
    worker_take_mail(&workers[1]);
    cr_assert_eq(next, 3);
    cr_assert_eq(rings, 1);
}

Test(worker, four_shards_share_an_owner_and_a_large_node_keeps_clients_away_from_it)
{
    static const struct {
        uint32_t workers, shards, owners, serving;
    } cases[] = {{1, 4, 1, 1},   {7, 4, 1, 7},   {8, 4, 1, 7},     {15, 4, 1, 14},
                 {16, 4, 1, 15}, {16, 1, 1, 15}, {16, 6, 2, 14},   {64, 4, 1, 63},
                 {8, 16, 4, 4},  {8, 20, 5, 8},  {16, 64, 16, 16}, {64, 32, 8, 56}};
    static struct node sized;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        sized.worker_count = cases[i].workers;
        sized.shards = cases[i].shards;
        cr_assert_eq(node_owners(&sized), cases[i].owners, "case %zu", i);
        for (uint32_t at = 0; at < sized.worker_count; at++)
            cr_assert_eq(node_takes_clients(&sized, at), at + cases[i].serving >= cases[i].workers,
                         "case %zu", i);
    }
}
