#include "client/lib/io.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/lib/call.h"
#include "client/millrace_arrow.h"
#include "storage/base/backoff.h"

#define BACKOFF_FIRST_NS UINT64_C(5000000)
#define BACKOFF_MAX_NS   UINT64_C(640000000)
#define TOPOLOGY_WAIT_NS UINT64_C(250000000) /* A status must not wait long for a stalled node. */
#define CHECK_EVERY_NS   UINT64_C(50000000)

/* What millrace_cancel_when() has set for this thread. */
static _Thread_local struct {
    int (*check)(void *ctx);
    void *ctx;
    uint64_t due_ns;
    bool canceled; /* The result of the check in the last wait. */
} canceling;

/* ---- What senders and calls ask for -------------------------------------------------------- */

static uint64_t next_random(struct io *io)
{
    io->random ^= io->random << 13;
    io->random ^= io->random >> 7;
    io->random ^= io->random << 17;
    return io->random;
}

uint64_t io_backoff_ns(struct io *io, uint32_t attempts, uint32_t at_least_ms)
{
    uint64_t delay_ns = backoff_after(attempts, BACKOFF_FIRST_NS, BACKOFF_MAX_NS);

    if (delay_ns < at_least_ms * UINT64_C(1000000))
        delay_ns = at_least_ms * UINT64_C(1000000);
    /* Many clients may have been refused at the same moment. The random part keeps them from coming
     * back together. */
    return delay_ns + next_random(io) % (delay_ns / 2);
}

/* Report to the caller what became of the batch's rows, and count them. */
static void tell(struct io *io, const struct batch *batch, enum err code, const char *text)
{
    struct io_counts *counts = &io->counts;
    struct millrace_ack ack = {
        .code = io_code(&io->options, code),
        .shard = batch->shard,
        .sequence = batch->item.sequence,
        .rows = batch->rows,
        .points = batch->points,
        .sent_ns = batch->first_ns,
        .done_ns = uv_hrtime(),
        .tags = batch->tags,
        .text = text,
    };

    if (io->options.on_ack)
        io->options.on_ack(io->options.ctx, &ack);
    if (io->options.on_messages)
        io->options.on_messages(io->options.ctx, batch, ack.code, text);
    if (code == ERR_OK) {
        atomic_fetch_add_explicit(&counts->rows_acknowledged, batch->rows, memory_order_relaxed);
        atomic_fetch_add_explicit(&counts->points_acknowledged, batch->points,
                                  memory_order_relaxed);
    } else {
        atomic_fetch_add_explicit(&counts->rows_failed, batch->rows, memory_order_relaxed);
    }
}

/* Keep the first failure for io_flush(). Under the mutex. */
static void keep_failure(struct io *io, enum err code, const char *text)
{
    if (code != ERR_OK && io->failed.code == ERR_OK) {
        io->failed.code = code;
        snprintf(io->failed.detail, sizeof io->failed.detail, "%s", text);
    }
}

void io_answer(struct io *io, struct batch *batch, enum err code, const char *text)
{
    tell(io, batch, code, text);
    atomic_fetch_add_explicit(&io->counts.batches, 1, memory_order_relaxed);
    atomic_fetch_sub_explicit(&io->counts.bytes_pending, batch->bytes, memory_order_relaxed);

    pthread_mutex_lock(&io->mutex);
    io->batches_out++;
    keep_failure(io, code, text);
    pthread_mutex_unlock(&io->mutex);
    pthread_cond_broadcast(&io->changed);
}

/* The batch that these rows were taken from is not answered yet. So callers of io_flush() go on
 * waiting. */
void io_answer_part(struct io *io, struct batch *part, enum err code, const char *text)
{
    tell(io, part, code, text);
    pthread_mutex_lock(&io->mutex);
    keep_failure(io, code, text);
    pthread_mutex_unlock(&io->mutex);
    batch_free(part);
}

void io_count_half(struct io *io, const struct batch *half)
{
    atomic_fetch_add_explicit(&io->counts.bytes_pending, half->bytes, memory_order_relaxed);
    pthread_mutex_lock(&io->mutex);
    io->batches_in++;
    io->halves++;
    pthread_mutex_unlock(&io->mutex);
}

/* ---- Callers' side ------------------------------------------------------------------------- */

void io_wake(struct io *io)
{
    int cancel;

    /* Its write() is a cancellation point, and callers hold locks here. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    uv_async_send(&io->doorbell);
    pthread_setcancelstate(cancel, NULL);
}

void io_enqueue(struct io *io, struct batch *batch)
{
    atomic_fetch_add_explicit(&io->counts.bytes_pending, batch->bytes, memory_order_relaxed);
    pthread_mutex_lock(&io->mutex);
    batch_list_add(&io->submitted, batch);
    io->batches_in++;
    pthread_mutex_unlock(&io->mutex);
    io_wake(io);
}

uint32_t io_shards(struct io *io)
{
    uint32_t shards;

    pthread_mutex_lock(&io->mutex);
    shards = io->shards;
    pthread_mutex_unlock(&io->mutex);
    return shards;
}

void io_topology(struct io *io, struct message_topology *ret_topology)
{
    struct call call = {.type = FRAME_TOPOLOGY,
                        .once = true,
                        .is_repeatable = true,
                        .timeout_ns = TOPOLOGY_WAIT_NS};

    /* The I/O thread takes the topology before it ends the call. */
    (void)(io_call(io, &call, 1) == ERR_OK);
    pthread_mutex_lock(&io->mutex);
    *ret_topology = io->topology;
    pthread_mutex_unlock(&io->mutex);
}

struct io_silent io_silent_nodes(struct io *io)
{
    struct io_silent silent;

    pthread_mutex_lock(&io->mutex);
    silent = io->silent;
    io->wants_survey = true;
    pthread_mutex_unlock(&io->mutex);
    io_wake(io);
    return silent;
}

void io_linger(struct io *io, struct rows *rows)
{
    pthread_mutex_lock(&io->mutex);
    io->rows = rows;
    while (io->in_rows && !rows)
        pthread_cond_wait(&io->changed, &io->mutex);
    pthread_mutex_unlock(&io->mutex);
}

void millrace_cancel_when(int (*check)(void *ctx), void *ctx)
{
    canceling.check = check;
    canceling.ctx = ctx;
}

enum err io_check_canceled(void)
{
    canceling.canceled = false;
    if (canceling.check == NULL || uv_hrtime() < canceling.due_ns)
        return ERR_OK;
    canceling.canceled = canceling.check(canceling.ctx) != 0;
    canceling.due_ns = uv_hrtime() + CHECK_EVERY_NS;
    return canceling.canceled ? err_set(ERR_CANCELED, IO_CANCELED) : ERR_OK;
}

bool io_was_canceled(void)
{
    return canceling.canceled;
}

bool io_wait_changed(struct io *io, uint64_t until_ns)
{
    uint64_t now_ns = uv_hrtime();
    enum err err;

    canceling.canceled = false;
    if (now_ns >= until_ns)
        return false;
    if (canceling.check != NULL && now_ns >= canceling.due_ns) {
        pthread_mutex_unlock(&io->mutex);
        err = io_check_canceled();
        pthread_mutex_lock(&io->mutex);
        return err == ERR_OK;
    }
    if (canceling.check != NULL && until_ns > canceling.due_ns)
        until_ns = canceling.due_ns;
    thread_wait(&io->changed, &io->mutex, (until_ns - now_ns) / 1000000 + 1);
    return true;
}

/* The calls belong to the I/O thread until they are done, so canceled ones are awaited too. */
static void wait_for_calls(struct io *io, struct call *calls, uint32_t count)
{
    bool may_cancel = canceling.check != NULL && count > 0 && calls[0].type != FRAME_CANCEL;

    for (uint32_t i = 0; i < count; i++) {
        while (!calls[i].done && may_cancel)
            may_cancel = io_wait_changed(io, UINT64_MAX);
    }
    for (uint32_t i = 0; i < count && canceling.canceled; i++)
        atomic_store_explicit(&calls[i].canceled, true, memory_order_relaxed);
    for (uint32_t i = 0; i < count; i++) {
        while (!calls[i].done)
            pthread_cond_wait(&io->changed, &io->mutex);
    }
}

enum err io_call(struct io *io, struct call *calls, uint32_t count)
{
    struct err_note first = {.code = ERR_OK};

    pthread_mutex_lock(&io->mutex);
    for (uint32_t i = 0; i < count; i++) {
        atomic_store_explicit(&calls[i].canceled, false, memory_order_relaxed);
        calls[i].next = io->called;
        io->called = &calls[i];
    }
    pthread_mutex_unlock(&io->mutex);
    io_wake(io);

    pthread_mutex_lock(&io->mutex);
    canceling.canceled = false;
    wait_for_calls(io, calls, count);
    for (uint32_t i = 0; i < count && first.code == ERR_OK; i++)
        first = calls[i].result;
    pthread_mutex_unlock(&io->mutex);
    return canceling.canceled ? err_set(ERR_CANCELED, IO_CANCELED) : err_restore(&first);
}

enum err io_call_with(struct io *io, struct call *call, struct bytes *request, const char *what)
{
    enum err err;

    call->payload = buf_from(request);
    bytes_fini(request);
    if (!call->payload)
        return err_set(ERR_NO_MEMORY, "%s", what);
    err = io_call(io, call, 1);
    buf_unref(call->payload);
    return err;
}

enum err io_flush(struct io *io, uint64_t wait_ns)
{
    uint64_t until_ns = uv_hrtime() + wait_ns;
    struct err_note failed;
    uint64_t submitted, target, left;

    pthread_mutex_lock(&io->mutex);
    submitted = io->batches_in - io->halves;
    while (io->batches_out < submitted + io->halves && io_wait_changed(io, until_ns))
        ;
    target = submitted + io->halves;
    left = io->batches_out < target ? target - io->batches_out : 0;
    failed = io->failed;
    if (left == 0)
        io->failed.code = ERR_OK;
    pthread_mutex_unlock(&io->mutex);
    if (left > 0)
        return err_set(io_was_canceled() ? ERR_CANCELED : ERR_TIMEOUT,
                       "%" PRIu64 " batches are not acknowledged yet", left);
    return failed.code == ERR_OK ? ERR_OK : err_restore(&failed);
}

enum err io_wait_room(struct io *io, size_t bytes, uint64_t wait_ns)
{
    uint64_t until_ns = uv_hrtime() + wait_ns;
    enum err err = ERR_OK;

    pthread_mutex_lock(&io->mutex);
    while (atomic_load_explicit(&io->counts.bytes_pending, memory_order_relaxed) >= bytes &&
           err == ERR_OK) {
        if (io_wait_changed(io, until_ns))
            continue;
        until_ns = atomic_load_explicit(&io->moved_ns, memory_order_relaxed) + wait_ns;
        if (io_was_canceled() || uv_hrtime() >= until_ns)
            err = ERR_TIMEOUT;
    }
    pthread_mutex_unlock(&io->mutex);
    if (err != ERR_OK && io_was_canceled())
        return err_set(ERR_CANCELED, IO_CANCELED);
    return err == ERR_OK ? ERR_OK
                         : err_set(err, "batches in flight occupied %zu bytes for %" PRIu64 " ms",
                                   bytes, wait_ns / 1000000);
}
