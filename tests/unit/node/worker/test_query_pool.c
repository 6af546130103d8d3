/*
 * Which jobs wait for which. A job holds its thread until the test releases it, so one that waits
 * for the wrong job makes the test time out.
 */
#include "node/worker/query_pool.h"

#include <criterion/criterion.h>
#include <semaphore.h>

#include "storage/base/check.h"

struct held_job {
    struct pool_job job;
    sem_t begun, released;
    bool is_done;
};

static struct node node = {.worker_count = 1, .options.pool_threads = 1};
static struct worker worker = {.node = &node};

static void bell_cb(void *arg)
{
    query_pool_collect(arg);
}

static void set_up(void)
{
    cr_assert_eq(uv_loop_init(&worker.loop), 0);
    cr_assert_eq(wakeup_init(&worker.bell, &worker.loop, bell_cb, &worker), ERR_OK);
    cr_assert_eq(query_pool_start(&node), ERR_OK, "%s", err_detail());
}

static void tear_down(void)
{
    query_pool_stop(&node);
    cr_assert_eq(worker.pool_jobs, 0);
    uv_close((uv_handle_t *)&worker.bell.handle, NULL);
    (void)uv_run(&worker.loop, UV_RUN_DEFAULT);
    cr_assert_eq(uv_loop_close(&worker.loop), 0);
    wakeup_fini(&worker.bell);
}

TestSuite(query_pool, .init = set_up, .fini = tear_down, .timeout = 120);

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0)
        continue;
}

static void run(struct pool_job *job)
{
    struct held_job *held = CONTAINER_OF(job, struct held_job, job);

    CHECK(sem_post(&held->begun) == 0);
    wait_for(&held->released);
}

static void done(struct pool_job *job)
{
    CONTAINER_OF(job, struct held_job, job)->is_done = true;
}

static void submit(struct held_job *held, enum query_queue queue)
{
    *held = (struct held_job){.job = {.run = run, .done = done}};
    cr_assert_eq(sem_init(&held->begun, 0, 0), 0);
    cr_assert_eq(sem_init(&held->released, 0, 0), 0);
    query_pool_run(&worker, queue, &held->job);
}

static void finish(struct held_job *held)
{
    cr_assert_eq(sem_post(&held->released), 0);
    while (!held->is_done)
        (void)uv_run(&worker.loop, UV_RUN_ONCE);
}

/* The rounds vary whether the threads have woken up when the next job arrives. */
Test(query_pool, a_short_step_passes_long_steps_and_scans)
{
    for (unsigned round = 0; round < 50; round++) {
        struct held_job scan, first, second, small;

        submit(&scan, QUERY_QUEUE_SCANS);
        submit(&first, QUERY_QUEUE_STEPS);
        if (round % 2 == 0)
            wait_for(&first.begun);
        submit(&second, QUERY_QUEUE_STEPS);
        submit(&small, QUERY_QUEUE_SHORT_STEPS);
        finish(&small);
        cr_assert_neq(sem_trywait(&second.begun), 0, "long steps have only one thread");
        finish(&first);
        finish(&second);
        finish(&scan);
    }
}

Test(query_pool, a_short_step_does_not_wait_for_an_express_scan)
{
    struct held_job scan, small;

    submit(&scan, QUERY_QUEUE_EXPRESS);
    wait_for(&scan.begun);
    submit(&small, QUERY_QUEUE_SHORT_STEPS);
    finish(&small);
    finish(&scan);
}

Test(query_pool, a_short_step_that_turns_out_long_does_not_stop_the_others)
{
    for (unsigned round = 0; round < 50; round++) {
        struct held_job slow, small;

        submit(&slow, QUERY_QUEUE_SHORT_STEPS);
        submit(&small, QUERY_QUEUE_SHORT_STEPS);
        finish(&small);
        finish(&slow);
    }
}

Test(query_pool, short_steps_do_not_starve_a_long_one)
{
    struct held_job scan, first, small, second;

    submit(&scan, QUERY_QUEUE_EXPRESS);
    submit(&first, QUERY_QUEUE_STEPS);
    wait_for(&scan.begun);
    wait_for(&first.begun);
    submit(&small, QUERY_QUEUE_SHORT_STEPS);
    submit(&second, QUERY_QUEUE_STEPS);
    finish(&first);
    finish(&second);
    finish(&small);
    finish(&scan);
}

static void submit_scan(struct held_job *held, uint32_t signature)
{
    *held = (struct held_job){.job = {.run = run, .done = done, .signature = signature}};
    cr_assert_eq(sem_init(&held->begun, 0, 0), 0);
    cr_assert_eq(sem_init(&held->released, 0, 0), 0);
    query_pool_run(&worker, QUERY_QUEUE_SCANS, &held->job);
}

Test(query_pool, the_last_scan_of_a_query_wakes_the_worker_for_all)
{
    unsigned shared = 0;

    for (unsigned round = 0; round < 50; round++) {
        struct held_job first, second;

        submit_scan(&first, 7);
        submit_scan(&second, 7);
        cr_assert_eq(query_pool_scan_to_follow(&worker), &second.job);
        cr_assert_eq(sem_post(&first.released), 0);
        wait_for(&second.begun);
        (void)uv_run(&worker.loop, UV_RUN_NOWAIT);
        shared += !first.is_done; /* On a slow machine, some of the scans are not brief. */
        finish(&second);
        cr_assert(first.is_done);
        cr_assert_null(query_pool_scan_to_follow(&worker));
    }
    cr_assert_gt(shared, 0);
}

Test(query_pool, a_scan_does_not_wait_for_the_next_job_of_another_query)
{
    for (uint32_t signature = 0; signature < 50; signature++) {
        struct held_job first, other;

        submit_scan(&first, signature);
        submit_scan(&other, 2 * signature);
        finish(&first);
        finish(&other);
    }
}
