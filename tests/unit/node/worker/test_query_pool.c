/*
 * Which jobs wait for which. A job holds its thread until the test releases it, so one that waits
 * for the wrong job makes the test time out.
 */
#include "node/worker/query_pool.h"

#include <criterion/criterion.h>
#include <semaphore.h>
#include <sys/resource.h>
#include <unistd.h>

#include "storage/base/check.h"

struct held_job {
    struct pool_job job;
    sem_t begun, released;
    bool is_done;
    int nice; /* That of its thread. */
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

    held->nice = getpriority(PRIO_PROCESS, (id_t)gettid());
    CHECK(sem_post(&held->begun) == 0);
    wait_for(&held->released);
}

static void done(struct pool_job *job)
{
    CONTAINER_OF(job, struct held_job, job)->is_done = true;
}

static void submit(struct held_job *held, enum query_work work, uint32_t signature)
{
    *held = (struct held_job){.job = {.run = run, .done = done, .signature = signature}};
    cr_assert_eq(sem_init(&held->begun, 0, 0), 0);
    cr_assert_eq(sem_init(&held->released, 0, 0), 0);
    query_pool_run(&worker, work, &held->job);
}

static void finish(struct held_job *held)
{
    cr_assert_eq(sem_post(&held->released), 0);
    while (!held->is_done)
        (void)uv_run(&worker.loop, UV_RUN_ONCE);
}

Test(query_pool, scans_and_long_steps_share_their_threads_and_express_jobs_pass_them)
{
    struct held_job scan, step, third, hung, small;

    submit(&scan, QUERY_WORK_SCAN, 0);
    submit(&step, QUERY_WORK_STEP, 0);
    submit(&third, QUERY_WORK_STEP, 0);
    submit(&hung, QUERY_WORK_EXPRESS, 0);
    submit(&small, QUERY_WORK_EXPRESS, 0);
    wait_for(&scan.begun);
    wait_for(&step.begun);
    finish(&small);
    cr_assert_neq(sem_trywait(&third.begun), 0);
    finish(&scan);
    finish(&third);
    finish(&step);
    finish(&hung);
}

Test(query_pool, only_large_work_has_a_lower_priority)
{
    int own = getpriority(PRIO_PROCESS, (id_t)gettid());

    for (enum query_work work = QUERY_WORK_SCAN; work <= QUERY_WORK_EXPRESS; work++) {
        struct held_job held;

        submit(&held, work, 0);
        finish(&held);
        if (work == QUERY_WORK_EXPRESS)
            cr_assert_eq(held.nice, own);
        else
            cr_assert(held.nice > own || own == 19, "%d beside %d", held.nice, own);
    }
}

Test(query_pool, a_scan_waits_for_others_only_if_all_threads_have_other_work)
{
    struct held_job first, second, queued;

    submit(&first, QUERY_WORK_SCAN, 1);
    cr_assert_not(query_pool_waits_for_others(&worker, 9));
    submit(&second, QUERY_WORK_SCAN, 2);
    submit(&queued, QUERY_WORK_SCAN, 3);
    cr_assert(query_pool_waits_for_others(&worker, 9));
    for (uint32_t signature = 1; signature <= 3; signature++)
        cr_assert_not(query_pool_waits_for_others(&worker, signature));
    finish(&first);
    finish(&second);
    finish(&queued);
}
