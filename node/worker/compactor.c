#include "node/worker/compactor.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "node/worker/cpu_pace.h"
#include "storage/base/check.h"
#include "storage/base/thread.h"

enum {
    NICE = 10,
    LEAST_CPU_MS = CPU_PACE_PERIOD_MS / 10, /* With less, merges fall behind steady writes. */
    /* The kernel's numbers of I/O priorities; the C library has no call for them. */
    WHO_THREAD = 1,
    BEST_EFFORT_LOWEST = 2 << 13 | 7,
};

struct list {
    struct compact_task *first, **end;
};

struct compactor {
    struct thread thread;
    struct cpu_pace pace; /* The thread's. It spans tasks that follow each other. */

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

/* ---- The thread ---------------------------------------------------------------------------- */

void compactor_pause(void *arg)
{
    struct compactor *compactor = arg;

    cpu_pace_pause(&compactor->pace);
}

/* Wait for the next task. NULL: the thread has to end. */
static struct compact_task *wait_for_task(struct compactor *compactor)
{
    struct compact_task *task;

    (void)pthread_mutex_lock(&compactor->lock);
    while ((task = list_take(&compactor->queue)) == NULL && !compactor->stopping) {
        cpu_pace_restart(&compactor->pace);
        (void)pthread_cond_wait(&compactor->wake, &compactor->lock);
    }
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
    compactor->pace.least_cpu_ms = LEAST_CPU_MS;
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
