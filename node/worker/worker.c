#include "node/worker/worker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/worker/mail_queue.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/thread.h"
#include "storage/base/turnstile.h"

enum {
    MAIL_CAPACITY = 1024, /* Number of messages that fit into the ring between two workers. */
    /* Limit for the mail of each sender in one turn, so that sockets and timers are served too. */
    MAIL_A_TURN = 256,
};

uint64_t worker_now_ms(void)
{
    return clk_boot_ns() / 1000000;
}

/* ---- Mail ---------------------------------------------------------------------------------- */

static void bell_wake(void *arg)
{
    struct worker *worker = arg;

    wakeup_send(&worker->bell);
}

enum err worker_mail_init(struct worker *worker)
{
    uint32_t count = worker->node->worker_count;
    enum err err = ERR_OK;

    CHECK(worker->number < count);
    worker->in = aligned_alloc(CACHE_LINE, count * sizeof *worker->in);
    worker->spill = calloc(count, sizeof *worker->spill);
    if (worker->in == NULL || worker->spill == NULL)
        return err_set(ERR_NO_MEMORY, "mail for worker %u", worker->number);
    memset(worker->in, 0, count * sizeof *worker->in);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = mailbox_init(&worker->in[i], MAIL_CAPACITY, sizeof(struct mail), bell_wake, worker);
    return err;
}

void worker_mail_fini(struct worker *worker)
{
    for (uint32_t i = 0; worker->in != NULL && i < worker->node->worker_count; i++)
        mailbox_fini(&worker->in[i]);
    for (uint32_t i = 0; worker->spill != NULL && i < worker->node->worker_count; i++)
        free(worker->spill[i].items);
    free(worker->in);
    free(worker->spill);
}

void worker_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    struct mail mail = {run, arg};
    struct mail_spill *spill;

    THREAD_OWNED(&from->owner);
    if (from == to) {
        run(to, arg);
        return;
    }
    spill = &from->spill[to->number];
    if (spill->count > 0 || !mailbox_put(&to->in[from->number], &mail))
        /* Other mail waits already. This one has to stay after it, to keep the order. */
        mail_queue_add(from, to, run, arg);
}

void worker_send_mail(struct worker *worker)
{
    THREAD_OWNED(&worker->owner);
    for (uint32_t i = 0; i < worker->node->worker_count; i++) {
        struct mail_spill *spill = &worker->spill[i];
        struct mailbox *mailbox = &worker->node->workers[i].in[worker->number];
        uint32_t sent = 0, count;
        void *slots;

        while (sent < spill->count &&
               (count = ring_reserve(&mailbox->ring, spill->count - sent, &slots)) > 0) {
            memcpy(slots, spill->items + sent, count * sizeof *spill->items);
            mailbox_post(mailbox, count);
            sent += count;
        }
        if (sent == 0)
            continue;
        spill->count -= sent;
        memmove(spill->items, spill->items + sent, spill->count * sizeof *spill->items);
    }
}

static void run_mail(void *arg, const void *message)
{
    struct mail mail;

    memcpy(&mail, message, sizeof mail);
    mail.run(arg, mail.arg);
}

void worker_take_mail(struct worker *worker)
{
    THREAD_OWNED(&worker->owner);
    for (uint32_t i = 0; i < worker->node->worker_count; i++) {
        if (i != worker->number)
            (void)mailbox_drain(&worker->in[i], MAIL_A_TURN, run_mail, worker);
    }
}

void worker_empty_mail(struct worker *worker)
{
    for (uint32_t i = 0; i < worker->node->worker_count; i++) {
        struct mail_spill *spill = &worker->node->workers[i].spill[worker->number];

        (void)mailbox_drain(&worker->in[i], MAIL_CAPACITY, run_mail, worker);
        for (uint32_t m = 0; m < spill->count; m++)
            spill->items[m].run(worker, spill->items[m].arg);
        spill->count = 0;
    }
}

/* ---- The pool ------------------------------------------------------------------------------ */

struct pool_naming {
    uv_work_t work;
    uv_barrier_t *all_named; /* Borrowed. Waiting for it makes each thread take only one name. */
    char name[THREAD_NAME_MAX];
};

static void name_pool_thread(uv_work_t *work)
{
    struct pool_naming *naming = CONTAINER_OF(work, struct pool_naming, work);

    thread_begin(naming->name);
    (void)uv_barrier_wait(naming->all_named);
}

/* libuv's threads inherit the name of the thread that first uses them, so a profile would count
 * seals as the time of a worker. */
enum err worker_pool_start(uint32_t count)
{
    struct pool_naming *namings = calloc(count, sizeof *namings);
    uv_barrier_t all_named;
    uv_loop_t loop;
    char size[16];

    (void)snprintf(size, sizeof size, "%u", count);
    if (namings == NULL || setenv("UV_THREADPOOL_SIZE", size, 1) != 0 || uv_loop_init(&loop) != 0) {
        free(namings);
        return err_set(ERR_NO_MEMORY, "no memory or no file descriptors to start %u pool threads",
                       count);
    }
    CHECK(uv_barrier_init(&all_named, count) == 0);
    for (uint32_t i = 0; i < count; i++) {
        namings[i].all_named = &all_named;
        (void)snprintf(namings[i].name, sizeof namings[i].name, "pool-%u", i);
        CHECK(uv_queue_work(&loop, &namings[i].work, name_pool_thread, NULL) == 0);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop) == 0);
    uv_barrier_destroy(&all_named);
    free(namings);
    return ERR_OK;
}

static void pool_run(uv_work_t *work)
{
    struct pool_job *job = CONTAINER_OF(work, struct pool_job, work);

    turnstile_enter();
    job->run(job);
    turnstile_leave();
}

static void pool_done(uv_work_t *work, int status)
{
    struct pool_job *job = CONTAINER_OF(work, struct pool_job, work);

    CHECK(status == 0); /* Cannot fail, since no job is ever canceled. */
    CHECK(job->worker->pool_jobs > 0);
    job->worker->pool_jobs--;
    job->done(job);
}

void worker_pool(struct worker *worker, struct pool_job *job)
{
    THREAD_OWNED(&worker->owner);
    CHECK(job->run != NULL);
    CHECK(job->done != NULL);
    job->worker = worker;
    worker->pool_jobs++;
    CHECK(uv_queue_work(&worker->loop, &job->work, pool_run, pool_done) == 0);
}
