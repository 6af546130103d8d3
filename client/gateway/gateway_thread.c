#include "client/gateway/gateway_thread.h"

#include "storage/base/clk.h"

static void fini(struct gateway_thread *thread)
{
    pthread_cond_destroy(&thread->wake);
    pthread_mutex_destroy(&thread->mutex);
    thread->is_started = false;
}

enum err gateway_thread_start(struct gateway_thread *thread, const char *name,
                              void (*run)(void *arg), void *arg)
{
    enum err err;

    CHECK(!thread->is_started);
    *thread = (struct gateway_thread){.is_started = true};
    pthread_mutex_init(&thread->mutex, NULL);
    thread_cond_init(&thread->wake);
    err = thread_start(&thread->thread, name, 0, run, arg);
    if (err != ERR_OK)
        fini(thread);
    return err;
}

bool gateway_thread_sleep(struct gateway_thread *thread, uint64_t duration_ns)
{
    uint64_t until_ns = clk_now_ns() + duration_ns, now_ns;
    bool goes_on;

    pthread_mutex_lock(&thread->mutex);
    while (!thread->is_stopping && (now_ns = clk_now_ns()) < until_ns)
        thread_wait(&thread->wake, &thread->mutex, (until_ns - now_ns - 1) / NS_PER_MS + 1);
    goes_on = !thread->is_stopping;
    pthread_mutex_unlock(&thread->mutex);
    return goes_on;
}

void gateway_thread_interrupt(struct gateway_thread *thread)
{
    if (!thread->is_started)
        return;
    pthread_mutex_lock(&thread->mutex);
    thread->is_stopping = true;
    pthread_cond_signal(&thread->wake);
    pthread_mutex_unlock(&thread->mutex);
}

void gateway_thread_stop(struct gateway_thread *thread)
{
    if (!thread->is_started)
        return;
    gateway_thread_interrupt(thread);
    thread_join(&thread->thread);
    fini(thread);
}
