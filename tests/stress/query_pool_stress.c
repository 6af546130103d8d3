/*
 * Workers wait for their turn, and run one job in the query pool during each turn. Every job must
 * run once, at most TURNS may run at a time, and none may starve. ThreadSanitizer must report
 * nothing.
 */
#include "node/query/executor/query_turn.h"
#include "node/worker/query_pool.h"

enum { WORKERS = 3, TURNS = 2, JOBS = 3000, QUEUES = QUERY_QUEUE_SHORT_STEPS + 1 };

static struct node node = {.worker_count = WORKERS, .options.pool_threads = 2};
static atomic_uint running;
static struct caller {
    struct worker worker;
    struct thread thread;
    struct query_turn turn;
    struct pool_job job;
    unsigned runs, ends;
} callers[WORKERS];

static void run(struct pool_job *job)
{
    CONTAINER_OF(job, struct caller, job)->runs++;
}

static void done(struct pool_job *job)
{
    struct caller *caller = CONTAINER_OF(job, struct caller, job), *next;

    CHECK(caller->runs == ++caller->ends);
    running--;
    next = query_turn_leave(&caller->turn);
    if (next != NULL)
        wakeup_send(&next->worker.bell);
}

static void bell_cb(void *worker)
{
    query_pool_collect(worker);
}

static void work(void *arg)
{
    struct caller *caller = arg;

    while (caller->ends < JOBS) {
        query_turn_want(&caller->turn, TURNS);
        if (caller->turn.state == QUERY_TURN_HAS && caller->worker.pool_jobs == 0) {
            CHECK(++running <= TURNS);
            query_pool_run(&caller->worker, (enum query_queue)(caller->ends % QUEUES),
                           &caller->job);
        }
        (void)uv_run(&caller->worker.loop, UV_RUN_ONCE);
    }
}

int main(void)
{
    CHECK(query_pool_start(&node) == ERR_OK);
    for (uint32_t i = 0; i < WORKERS; i++) {
        struct caller *caller = &callers[i];

        *caller = (struct caller){.worker = {.node = &node, .number = i},
                                  .turn.owner = caller,
                                  .job = {.run = run, .done = done}};
        CHECK(uv_loop_init(&caller->worker.loop) == 0);
        CHECK(wakeup_init(&caller->worker.bell, &caller->worker.loop, bell_cb, &caller->worker) ==
              ERR_OK);
        CHECK(thread_start(&caller->thread, "worker", 0, work, caller) == ERR_OK);
    }
    for (uint32_t i = 0; i < WORKERS; i++)
        thread_join(&callers[i].thread);
    query_pool_stop(&node);
    CHECK(query_turn_waiting() == 0);
    return 0;
}
