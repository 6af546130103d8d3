/*
 * mail_queue.h - mail for another worker that waits for the end of the turn.
 *
 * worker_call() wakes the receiver at once, which may then act on the first half of what a turn
 * produces, and has to be woken again for the rest. Queued mail enters the ring in one step, in
 * worker_send_mail(). Mail that finds the ring full waits here too.
 *
 * Order    All mail from one worker to another runs in the order in which it was sent or queued.
 * Errors   Without memory the process ends, since the receiver would otherwise wait forever.
 * Thread   The sender's.
 */
#ifndef NODE_WORKER_MAIL_QUEUE_H
#define NODE_WORKER_MAIL_QUEUE_H

#include "node/worker/worker.h"

struct mail_spill {
    struct mail *items; /* Owned. */
    uint32_t count;
    uint32_t capacity;
};

/** Run `run(to, arg)` on another worker, after the present turn of `from`. */
void mail_queue_add(struct worker *from, const struct worker *to, mail_run run, void *arg);

/** As worker_call(), but mail for another worker is queued. */
static inline void mail_queue_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    if (from == to)
        run(to, arg);
    else
        mail_queue_add(from, to, run, arg);
}

#endif
