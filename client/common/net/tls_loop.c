#include "client/common/net/tls_loop.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { RETRY_MS = 10, HANDSHAKES_SPARE = 32 };

struct tls_loop {
    uv_idle_t runner; /* Active while queued jobs can run. */
    uv_timer_t retry; /* Active while handshakes wait for others to end, perhaps on other loops. */
    uv_timer_t timer; /* Active while `unchecked` has jobs. */
    uint32_t users, handles;
    struct list queues[TLS_QUEUES];
    struct list unchecked;     /* The jobs that wait for the timer. */
    struct list input;         /* The jobs of TLS_QUEUE_INPUT that run in this turn. */
    uint64_t yielded_ns;       /* When the last share ended. */
    const struct tls *trusted; /* Where `trust` is from; NULL: it is empty. */
    struct tls_trust trust;    /* Its keys are owned. */
    char buffer[];
};

/* ---- Keys ---------------------------------------------------------------------------------- */

static void forget_trust(struct tls_loop *shared)
{
    tls_keys_unref(shared->trust.keys);
    shared->trust.keys = NULL;
    shared->trusted = NULL;
}

struct tls_trust tls_loop_trust(struct tls_loop *shared, struct tls *tls)
{
    if (shared->trusted != tls) {
        forget_trust(shared);
        tls_look(tls);
        shared->trust = (struct tls_trust){tls_take(tls), tls_time_now().unix_s};
        shared->trusted = tls;
    }
    return shared->trust;
}

/* ---- Handshakes ---------------------------------------------------------------------------- */

static atomic_uint handshakes, handshakes_max = UINT32_MAX;

void tls_loop_count_handshake(bool has_begun)
{
    if (has_begun)
        (void)atomic_fetch_add_explicit(&handshakes, 1, memory_order_relaxed);
    else
        (void)atomic_fetch_sub_explicit(&handshakes, 1, memory_order_relaxed);
}

uint32_t tls_loop_handshakes(void)
{
    return atomic_load_explicit(&handshakes, memory_order_relaxed);
}

void tls_loop_limit_handshakes(uint32_t max)
{
    atomic_store_explicit(&handshakes_max, max, memory_order_relaxed);
}

static bool may_run(enum tls_queue queue)
{
    uint64_t max = atomic_load_explicit(&handshakes_max, memory_order_relaxed);

    return queue <= TLS_QUEUE_BEGUN ||
           tls_loop_handshakes() < max + (queue == TLS_QUEUE_MQTT ? 0 : HANDSHAKES_SPARE);
}

/* ---- Jobs ---------------------------------------------------------------------------------- */

static void run_until(struct list *queue, enum tls_queue kind, uint64_t end_ns)
{
    while (!list_is_empty(queue) && may_run(kind)) {
        struct list *first = list_pop(queue);
        struct tls_job *job = CONTAINER_OF(first, struct tls_job, link);

        job->run(job);
        if (clk_now_ns() >= end_ns)
            return;
    }
}

static bool has_jobs(const struct tls_loop *shared, bool that_may_run)
{
    for (enum tls_queue i = 0; i < TLS_QUEUES; i++) {
        if (!list_is_empty(&shared->queues[i]) && (!that_may_run || may_run(i)))
            return true;
    }
    return false;
}

static void run_cb(uv_idle_t *runner);

static void retry_cb(uv_timer_t *retry)
{
    struct tls_loop *shared = retry->data;

    (void)uv_idle_start(&shared->runner, run_cb);
}

static void run_cb(uv_idle_t *runner)
{
    struct tls_loop *shared = runner->data;
    uint64_t now_ns, share_ns;

    list_splice(&shared->input, &shared->queues[TLS_QUEUE_INPUT]);
    run_until(&shared->input, TLS_QUEUE_INPUT, UINT64_MAX);
    now_ns = clk_now_ns();
    share_ns = max_u64(now_ns - shared->yielded_ns, TLS_LOOP_SHARE_MS_MIN * NS_PER_MS);
    share_ns = min_u64(share_ns, TLS_LOOP_SHARE_MS_MAX * NS_PER_MS);
    for (enum tls_queue i = TLS_QUEUE_CHECK; i < TLS_QUEUES; i++)
        run_until(&shared->queues[i], i, now_ns + share_ns);
    forget_trust(shared);
    shared->yielded_ns = clk_now_ns();
    if (has_jobs(shared, true))
        return;
    (void)uv_idle_stop(runner);
    if (has_jobs(shared, false))
        (void)uv_timer_start(&shared->retry, retry_cb, RETRY_MS, 0);
}

void tls_loop_queue(struct tls_loop *shared, enum tls_queue queue, struct tls_job *job)
{
    CHECK(shared->users > 0);
    if (!list_is_linked(&job->link))
        list_append(&shared->queues[queue], &job->link);
    (void)uv_idle_start(&shared->runner, run_cb);
}

static void timer_cb(uv_timer_t *timer)
{
    struct tls_loop *shared = timer->data;

    list_splice(&shared->queues[TLS_QUEUE_CHECK], &shared->unchecked);
    (void)uv_idle_start(&shared->runner, run_cb);
}

void tls_loop_check_later(struct tls_loop *shared, struct tls_job *job)
{
    CHECK(shared->users > 0);
    if (list_is_empty(&shared->unchecked))
        (void)uv_timer_start(&shared->timer, timer_cb, TLS_LOOK_MS, 0);
    list_append(&shared->unchecked, &job->link);
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

static struct tls_loop *new_shared(uv_loop_t *loop)
{
    struct tls_loop *shared = malloc(sizeof *shared + TLS_LOOP_BUFFER_BYTES);

    if (shared == NULL)
        return NULL;
    memset(shared, 0, sizeof *shared);
    CHECK(uv_idle_init(loop, &shared->runner) == 0);
    CHECK(uv_timer_init(loop, &shared->timer) == 0);
    CHECK(uv_timer_init(loop, &shared->retry) == 0);
    uv_unref((uv_handle_t *)&shared->timer);
    shared->runner.data = shared->timer.data = shared->retry.data = shared;
    shared->handles = 3;
    for (unsigned i = 0; i < TLS_QUEUES; i++)
        list_init(&shared->queues[i]);
    list_init(&shared->unchecked);
    list_init(&shared->input);
    return shared;
}

struct tls_loop *tls_loop_join(uv_loop_t *loop)
{
    struct tls_loop *shared = loop->data != NULL ? loop->data : new_shared(loop);

    if (shared == NULL)
        return NULL;
    CHECK(shared->runner.loop == loop);
    shared->users++;
    loop->data = shared;
    return shared;
}

char *tls_loop_buffer(struct tls_loop *shared)
{
    return shared->buffer;
}

static void closed_cb(uv_handle_t *handle)
{
    struct tls_loop *shared = handle->data;

    if (--shared->handles == 0)
        free(shared);
}

void tls_loop_leave(struct tls_loop *shared)
{
    CHECK(shared->users > 0);
    if (--shared->users > 0)
        return;
    CHECK(!has_jobs(shared, false));
    CHECK(list_is_empty(&shared->unchecked));
    shared->runner.loop->data = NULL;
    uv_close((uv_handle_t *)&shared->runner, closed_cb);
    uv_close((uv_handle_t *)&shared->timer, closed_cb);
    uv_close((uv_handle_t *)&shared->retry, closed_cb);
}
