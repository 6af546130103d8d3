#include "node/worker/query_pool.h"

#include <stdlib.h>
#include <time.h>

#include "node/worker/cpu_pace.h"
#include "node/worker/memory.h"
#include "storage/base/clk.h"
#include "storage/base/cpu.h"
#include "storage/base/metric.h"
#include "storage/base/turnstile.h"

enum { QUERY_QUEUES = QUERY_QUEUE_EXPRESS + 1 }; /* Those that have threads of their own. */

/* Waking the worker costs a tenth of this much CPU time, or more. */
enum { BRIEF_SCAN_NS = 500 * 1000 };

/* Jobs are linked through `work.data`, which libuv leaves to its user. */
struct list {
    struct pool_job *first, *last;
};

struct queue {
    struct query_pool *pool;
    pthread_cond_t wake;
    struct list jobs;
    uint32_t idle; /* How many of its threads wait for a job. */
};

struct server {
    struct thread thread;
    struct queue *queue;
    const struct pool_job *job; /* Under the lock: the job that the thread runs, or NULL. */
};

/* The pool's state for one worker. */
struct worker_state {
    struct list finished; /* Under the lock. */
    int64_t spent_ns;     /* Under the lock: the CPU time of the finished jobs. */
    /* Only the worker uses these: */
    uint32_t jobs;              /* The number of jobs that are not collected yet. */
    struct pool_job *last_scan; /* The latest of them in the queue for scans, or NULL. */
    struct cpu_pace pace;
    struct cpu_pace_clocks seen; /* The clocks at the last tick; zeroed if they were not read. */
};

struct query_pool {
    pthread_mutex_t lock;
    bool stopping;
    struct queue queues[QUERY_QUEUES];
    struct list short_steps;
    struct worker_state states[NODE_WORKERS_MAX];
    uint32_t server_count;
    struct server servers[];
};

static void list_put(struct list *list, struct pool_job *job)
{
    job->work.data = NULL;
    if (list->first == NULL)
        list->first = job;
    else
        list->last->work.data = job;
    list->last = job;
}

static struct pool_job *list_take(struct list *list)
{
    struct pool_job *job = list->first;

    if (job != NULL)
        list->first = job->work.data;
    return job;
}

static struct worker_state *state_of(const struct worker *worker)
{
    return &worker->node->query_pool->states[worker->number];
}

/* ---- The threads --------------------------------------------------------------------------- */

/* Under the lock. A thread for steps prefers the long ones, which no other thread can run. */
static struct pool_job *take_job(struct queue *queue)
{
    struct query_pool *pool = queue->pool;
    bool is_short = queue == &pool->queues[QUERY_QUEUE_EXPRESS]
                        ? pool->short_steps.first != NULL
                        : queue == &pool->queues[QUERY_QUEUE_STEPS] && queue->jobs.first == NULL;

    return list_take(is_short ? &pool->short_steps : &queue->jobs);
}

/* Under the lock: the queue of which to wake a thread for the first short step. NULL: there is no
 * such step, or no thread is idle. The thread may take another job, so it calls this again. */
static struct queue *queue_to_wake(struct query_pool *pool)
{
    struct queue *steps = &pool->queues[QUERY_QUEUE_STEPS];
    struct queue *queue = steps->idle > 0 ? steps : &pool->queues[QUERY_QUEUE_EXPRESS];

    return pool->short_steps.first != NULL && queue->idle > 0 ? queue : NULL;
}

static void wake(struct queue *queue)
{
    if (queue != NULL)
        (void)pthread_cond_signal(&queue->wake);
}

/* Returns NULL if the thread has to exit. */
static struct pool_job *wait_for_job(struct server *server)
{
    struct queue *queue = server->queue;
    struct query_pool *pool = queue->pool;
    struct pool_job *job;

    (void)pthread_mutex_lock(&pool->lock);
    queue->idle++;
    while ((job = take_job(queue)) == NULL && !pool->stopping)
        (void)pthread_cond_wait(&queue->wake, &pool->lock);
    queue->idle--;
    server->job = job;
    queue = queue_to_wake(pool);
    (void)pthread_mutex_unlock(&pool->lock);
    wake(queue);
    return job;
}

/* Under the lock: whether the next job scans another shard for the same worker and query. */
static bool is_followed(const struct queue *queue, const struct pool_job *job)
{
    const struct pool_job *next = queue->jobs.first;

    return queue == &queue->pool->queues[QUERY_QUEUE_SCANS] && next != NULL &&
           next->worker == job->worker && job->signature != 0 && next->signature == job->signature;
}

static void serve(void *arg)
{
    struct server *server = arg;
    struct queue *queue = server->queue;
    struct query_pool *pool = queue->pool;
    struct pool_job *job;

    cpu_prefer_highest();
    for (int64_t before_ns = 0, after_ns; (job = wait_for_job(server)) != NULL;
         before_ns = after_ns) {
        struct worker *worker = job->worker;
        bool leaves_wakeup; /* The query needs the next job too, so one wakeup serves both. */

        if (queue == &pool->queues[QUERY_QUEUE_SCANS] && memory_pressure() != MEMORY_AMPLE)
            turnstile_enter();
        job->run(job);
        turnstile_leave();
        after_ns = cpu_pace_time_ns(CLOCK_THREAD_CPUTIME_ID);
        (void)pthread_mutex_lock(&pool->lock);
        server->job = NULL;
        list_put(&state_of(worker)->finished, job);
        state_of(worker)->spent_ns += after_ns - before_ns;
        leaves_wakeup = after_ns - before_ns < BRIEF_SCAN_NS && is_followed(queue, job);
        (void)pthread_mutex_unlock(&pool->lock);
        if (!leaves_wakeup)
            wakeup_send(&worker->bell); /* The handle stays open until the pool has stopped. */
    }
}

enum err query_pool_start(struct node *node)
{
    static const char *const names[QUERY_QUEUES] = {"scans", "queries", "express"};
    uint32_t count = 2 * node->options.pool_threads + 1;
    struct query_pool *pool = calloc(1, sizeof *pool + count * sizeof *pool->servers);
    enum err err = ERR_OK;

    if (pool == NULL)
        return err_set(ERR_NO_MEMORY, "the threads for queries");
    node->query_pool = pool;
    (void)pthread_mutex_init(&pool->lock, NULL);
    for (uint32_t i = 0; i < QUERY_QUEUES; i++) {
        pool->queues[i].pool = pool;
        (void)pthread_cond_init(&pool->queues[i].wake, NULL);
    }
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        uint32_t queue = i / node->options.pool_threads;

        pool->servers[i].queue = &pool->queues[queue];
        err = thread_start(&pool->servers[i].thread, names[queue], 0, serve, &pool->servers[i]);
        pool->server_count += err == ERR_OK;
    }
    if (err != ERR_OK)
        query_pool_stop(node);
    return err;
}

void query_pool_stop(struct node *node)
{
    struct query_pool *pool = node->query_pool;

    (void)pthread_mutex_lock(&pool->lock);
    pool->stopping = true;
    (void)pthread_mutex_unlock(&pool->lock);
    for (uint32_t i = 0; i < QUERY_QUEUES; i++)
        (void)pthread_cond_broadcast(&pool->queues[i].wake);
    for (uint32_t i = 0; i < pool->server_count; i++)
        thread_join(&pool->servers[i].thread);
    for (uint32_t i = 0; i < QUERY_QUEUES; i++)
        (void)pthread_cond_destroy(&pool->queues[i].wake);
    (void)pthread_mutex_destroy(&pool->lock);
    free(pool);
    node->query_pool = NULL;
}

/* ---- Workers ------------------------------------------------------------------------------- */

void query_pool_run(struct worker *worker, enum query_queue queue, struct pool_job *job)
{
    struct query_pool *pool = worker->node->query_pool;
    struct queue *woken;

    THREAD_OWNED(&worker->owner);
    job->worker = worker;
    worker->pool_jobs++;
    state_of(worker)->jobs++;
    if (queue == QUERY_QUEUE_SCANS)
        state_of(worker)->last_scan = job;
    (void)pthread_mutex_lock(&pool->lock);
    if (queue == QUERY_QUEUE_SHORT_STEPS) {
        list_put(&pool->short_steps, job);
        woken = queue_to_wake(pool);
    } else {
        woken = &pool->queues[queue];
        list_put(&woken->jobs, job);
    }
    (void)pthread_mutex_unlock(&pool->lock);
    wake(woken);
}

const struct pool_job *query_pool_scan_to_follow(const struct worker *worker)
{
    const struct worker_state *state = state_of(worker);
    bool has_credit = state->pace.busy_ticks == 0 || state->pace.credit_ns > CPU_PACE_FULL_NS / 2;

    return has_credit && memory_pressure() == MEMORY_AMPLE ? state->last_scan : NULL;
}

bool query_pool_waits_for_others(const struct worker *worker, uint32_t signature)
{
    struct query_pool *pool = worker->node->query_pool;
    const struct queue *queue = &pool->queues[QUERY_QUEUE_SCANS];
    uint32_t ahead = 0;
    bool is_alike = false;

    (void)pthread_mutex_lock(&pool->lock);
    for (uint32_t i = 0; i < pool->server_count; i++) {
        const struct server *server = &pool->servers[i];

        if (server->queue == queue && server->job != NULL) {
            ahead++;
            is_alike |= server->job->signature == signature;
        }
    }
    for (const struct pool_job *job = queue->jobs.first; job != NULL; job = job->work.data) {
        ahead++;
        is_alike |= job->signature == signature;
    }
    (void)pthread_mutex_unlock(&pool->lock);
    return ahead >= worker->node->options.pool_threads && !is_alike;
}

void query_pool_run_here(struct worker *worker, struct pool_job *job)
{
    /* Reading the clock is a system call, and only a node that takes writes needs the result. */
    bool is_paced = worker->node->points_per_s > 0;
    int64_t before_ns = is_paced ? cpu_pace_time_ns(CLOCK_THREAD_CPUTIME_ID) : 0;

    THREAD_OWNED(&worker->owner);
    job->run(job);
    if (is_paced)
        state_of(worker)->pace.credit_ns -= cpu_pace_time_ns(CLOCK_THREAD_CPUTIME_ID) - before_ns;
    job->done(job);
}

void query_pool_collect(struct worker *worker)
{
    struct query_pool *pool = worker->node->query_pool;
    struct worker_state *worker_state = state_of(worker);
    struct pool_job *job;
    struct list finished;

    if (worker_state->jobs == 0)
        return;
    (void)pthread_mutex_lock(&pool->lock);
    finished = worker_state->finished;
    worker_state->finished.first = NULL;
    worker_state->pace.credit_ns -= worker_state->spent_ns;
    worker_state->spent_ns = 0;
    (void)pthread_mutex_unlock(&pool->lock);
    while ((job = list_take(&finished)) != NULL) {
        if (job == worker_state->last_scan)
            worker_state->last_scan = NULL;
        worker_state->jobs--;
        worker->pool_jobs--;
        job->done(job);
    }
}

/* ---- Pace ---------------------------------------------------------------------------------- */

bool query_pool_pauses(const struct worker *worker)
{
    return cpu_pace_pauses(&state_of(worker)->pace) && worker->phase == WORKER_RUNNING;
}

static struct cpu_pace_clocks read_clocks(const struct query_pool *pool)
{
    int64_t queries_ns = 0;
    clockid_t clock;

    for (uint32_t i = 0; i < pool->server_count; i++) {
        if (pthread_getcpuclockid(pool->servers[i].thread.id, &clock) == 0)
            queries_ns += cpu_pace_time_ns(clock);
    }
    return cpu_pace_read(queries_ns);
}

void query_pool_tick(struct worker *worker)
{
    const struct node *node = worker->node;
    struct worker_state *worker_state = state_of(worker);
    struct cpu_pace_clocks then = worker_state->seen;
    uint64_t points_per_s = node->points_per_s;
    struct cpu_pace_span span;

    if (points_per_s == 0 || worker_state->pace.credit_ns == CPU_PACE_FULL_NS) {
        worker_state->pace = (struct cpu_pace){.credit_ns = CPU_PACE_FULL_NS};
        worker_state->seen = (struct cpu_pace_clocks){0};
        return;
    }
    worker_state->seen = read_clocks(node->query_pool);
    if (then.wall_ns == 0)
        return;
    span = cpu_pace_between(&then, &worker_state->seen, points_per_s);
    if (query_pool_pauses(worker))
        metric_add(METRIC_QUERY_PAUSED, (uint64_t)span.wall_ns / 1000000);
    /* Only the owners of shards start scans. */
    cpu_pace_pass(&worker_state->pace, &span, CPU_PACE_QUERIES, node_owners(node));
}
