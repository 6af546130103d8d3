/*
 * Workers keep several jobs of each kind in the query pool, while the memory pressure changes.
 * Every job must run once, and none may starve. ThreadSanitizer must report nothing.
 */
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/base/turnstile.h"

enum { WORKERS = 3, AT_ONCE = 4, ROUNDS = 1500, KINDS = QUERY_WORK_EXPRESS + 1 };

struct counted_job {
    struct pool_job job;
    unsigned runs, ends;
};

static struct node node = {.worker_count = WORKERS, .options.pool_threads = 2};
static struct caller {
    struct worker worker;
    struct thread thread;
    struct counted_job jobs[AT_ONCE];
} callers[WORKERS];

static void run(struct pool_job *job)
{
    CONTAINER_OF(job, struct counted_job, job)->runs++;
}

static void submit(struct worker *worker, struct counted_job *counted)
{
    counted->job.signature = counted->ends;
    memory_set_pressure(query_pool_waits_for_others(worker, counted->ends) ? MEMORY_TIGHT
                                                                           : MEMORY_AMPLE);
    query_pool_run(worker, (enum query_work)(counted->ends % KINDS), &counted->job);
}

static void done(struct pool_job *job)
{
    struct counted_job *counted = CONTAINER_OF(job, struct counted_job, job);

    CHECK(counted->runs == ++counted->ends);
    if (counted->ends < ROUNDS)
        submit(job->worker, counted);
}

static void bell_cb(void *worker)
{
    query_pool_collect(worker);
}

static void work(void *arg)
{
    struct caller *caller = arg;

    for (uint32_t i = 0; i < AT_ONCE; i++) {
        caller->jobs[i].job = (struct pool_job){.run = run, .done = done};
        submit(&caller->worker, &caller->jobs[i]);
    }
    while (caller->worker.pool_jobs > 0)
        (void)uv_run(&caller->worker.loop, UV_RUN_ONCE);
    for (uint32_t i = 0; i < AT_ONCE; i++)
        CHECK(caller->jobs[i].ends == ROUNDS);
}

int main(void)
{
    turnstile_open(node.options.pool_threads);
    CHECK(query_pool_start(&node) == ERR_OK);
    for (uint32_t i = 0; i < WORKERS; i++) {
        struct caller *caller = &callers[i];

        *caller = (struct caller){.worker = {.node = &node, .number = i}};
        CHECK(uv_loop_init(&caller->worker.loop) == 0);
        CHECK(wakeup_init(&caller->worker.bell, &caller->worker.loop, bell_cb, &caller->worker) ==
              ERR_OK);
        CHECK(thread_start(&caller->thread, "worker", 0, work, caller) == ERR_OK);
    }
    for (uint32_t i = 0; i < WORKERS; i++)
        thread_join(&callers[i].thread);
    query_pool_stop(&node);
    return 0;
}
