#include "node/worker/compactor.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "node/settings/machine.h"
#include "node/worker/cpu_pace.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/thread.h"

enum {
    NICE = 10,
    /* The kernel's numbers of I/O priorities; the C library has no call for them. */
    WHO_THREAD = 1,
    BEST_EFFORT_LOWEST = 2 << 13 | 7,
};

struct list {
    struct compact_task *first, **end;
};

struct compactor {
    struct thread thread;
    const struct node *node;

    /* Only the thread uses these. */
    struct cpu_pace pace;
    uint64_t charged_ms; /* When its CPU time was last taken from the credit. */
    int64_t charged_ns;  /* Its CPU time at that moment. */

    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool stopping;
    struct list queue;
    struct list finished[]; /* Tasks that have run, one list for each worker. */
};

static void list_init(struct list *list)
{
    list->first = NULL;
    list->end = &list->first;
}

static void list_put(struct list *list, struct compact_task *task)
{
    task->next = NULL;
    *list->end = task;
    list->end = &task->next;
}

static struct compact_task *list_take(struct list *list)
{
    struct compact_task *task = list->first;

    if (task != NULL)
        list->first = task->next;
    if (list->first == NULL)
        list->end = &list->first;
    return task;
}

/* ---- Pace ---------------------------------------------------------------------------------- */

/* Take the CPU time since the last call from the credit, and add to that once in each tick. */
static void settle_credit(struct compactor *compactor)
{
    int64_t own_ns = cpu_pace_time_ns(CLOCK_THREAD_CPUTIME_ID);
    struct cpu_pace_clocks now;

    compactor->pace.credit_ns -= own_ns - compactor->charged_ns;
    compactor->charged_ns = own_ns;
    if ((int64_t)clk_now_ns() - compactor->pace.seen.wall_ns <
        CPU_PACE_TICK_MS * (int64_t)NS_PER_MS)
        return;
    now = cpu_pace_read();
    cpu_pace_pass(&compactor->pace, &now, compactor->node->points_per_s);
}

void compactor_pause(void *arg)
{
    static const struct timespec tick = {.tv_nsec = CPU_PACE_TICK_MS * (long)NS_PER_MS};
    struct compactor *compactor = arg;
    uint64_t now_ms = clk_coarse_ms();

    /* A merge calls this for each series, but the thread's clock takes a system call. */
    if (now_ms == compactor->charged_ms)
        return;
    compactor->charged_ms = now_ms;
    settle_credit(compactor);
    while (cpu_pace_pauses(&compactor->pace) && !atomic_load(&compactor->node->closing)) {
        (void)nanosleep(&tick, NULL);
        settle_credit(compactor);
    }
}

/* ---- The thread ---------------------------------------------------------------------------- */

/* Wait for the next task. NULL: the thread has to end. */
static struct compact_task *wait_for_task(struct compactor *compactor)
{
    struct compact_task *task;

    (void)pthread_mutex_lock(&compactor->lock);
    while ((task = list_take(&compactor->queue)) == NULL && !compactor->stopping)
        (void)pthread_cond_wait(&compactor->wake, &compactor->lock);
    (void)pthread_mutex_unlock(&compactor->lock);
    return task;
}

static void run(void *arg)
{
    struct compactor *compactor = arg;
    struct compact_task *task;

    /* This may fail, and then merges disturb the reads and writes of others. */
    (void)syscall(SYS_ioprio_set, WHO_THREAD, 0, BEST_EFFORT_LOWEST);
    while ((task = wait_for_task(compactor)) != NULL) {
        struct worker *worker = task->worker;

        task->run(task);
        /* Under the lock, because the worker may end as soon as it has collected its last task. */
        (void)pthread_mutex_lock(&compactor->lock);
        list_put(&compactor->finished[worker->number], task);
        wakeup_send(&worker->bell);
        (void)pthread_mutex_unlock(&compactor->lock);
    }
}

/* ---- Others -------------------------------------------------------------------------------- */

enum err compactor_start(struct node *node, struct compactor **ret_compactor)
{
    struct compactor *compactor =
        calloc(1, sizeof *compactor + node->worker_count * sizeof *compactor->finished);
    enum err err;

    if (compactor == NULL)
        return err_set(ERR_NO_MEMORY, "the compactor");
    compactor->node = node;
    compactor->pace.cores = machine_cores("");
    (void)pthread_mutex_init(&compactor->lock, NULL);
    (void)pthread_cond_init(&compactor->wake, NULL);
    list_init(&compactor->queue);
    for (uint32_t i = 0; i < node->worker_count; i++)
        list_init(&compactor->finished[i]);
    err = thread_start(&compactor->thread, "compactor", NICE, run, compactor);
    if (err != ERR_OK) {
        free(compactor);
        return err;
    }
    *ret_compactor = compactor;
    return ERR_OK;
}

void compactor_stop(struct compactor *compactor)
{
    (void)pthread_mutex_lock(&compactor->lock);
    CHECK(compactor->queue.first == NULL);
    compactor->stopping = true;
    (void)pthread_cond_signal(&compactor->wake);
    (void)pthread_mutex_unlock(&compactor->lock);
    thread_join(&compactor->thread);
    (void)pthread_mutex_destroy(&compactor->lock);
    (void)pthread_cond_destroy(&compactor->wake);
    free(compactor);
}

void compactor_queue(struct compactor *compactor, struct compact_task *task)
{
    task->worker->pool_jobs++;
    (void)pthread_mutex_lock(&compactor->lock);
    list_put(&compactor->queue, task);
    (void)pthread_cond_signal(&compactor->wake);
    (void)pthread_mutex_unlock(&compactor->lock);
}

void compactor_skip(struct compactor *compactor,
                    bool (*is_meant)(const struct compact_task *task, const void *arg),
                    const void *arg)
{
    struct compact_task *task, *next;

    (void)pthread_mutex_lock(&compactor->lock);
    task = compactor->queue.first;
    list_init(&compactor->queue);
    for (; task != NULL; task = next) {
        next = task->next;
        if (is_meant(task, arg)) {
            list_put(&compactor->finished[task->worker->number], task);
            wakeup_send(&task->worker->bell);
        } else {
            list_put(&compactor->queue, task);
        }
    }
    (void)pthread_mutex_unlock(&compactor->lock);
}

void compactor_collect(struct compactor *compactor, struct worker *worker)
{
    struct compact_task *task;

    for (;;) {
        (void)pthread_mutex_lock(&compactor->lock);
        task = list_take(&compactor->finished[worker->number]);
        (void)pthread_mutex_unlock(&compactor->lock);
        if (task == NULL)
            return;
        worker->pool_jobs--;
        task->done(task);
    }
}
