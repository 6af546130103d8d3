/*
 * messages.c - implements millrace_messages.h on top of an ordinary client.
 *
 *    caller: millrace_write() --batches--> I/O thread: on_messages --> the caller's semaphore,
 *       |                        ^                                      or `results`
 *       | it would have to wait  |
 *       '------`queued`------> pump
 *
 * A caller writes its row straight into the batch of its shard, under a lock. The batch is the only
 * copy of the row, and its tag is all that is left of the message. wave.h says when the batch
 * leaves, and batch_sender.h how a bad row gets an error of its own.
 *
 * Some writes wait for the site, such as the first one of a field, which a caller's event loop must
 * not do. Only those rows are copied, and go to a thread of its own, the *pump*. It borrows the
 * client, so that it can wait without the lock, and meanwhile all other rows are queued for it too.
 *
 * Neither lock is held during a wait or a callback. `mutex` may be taken under rows_lock().
 */
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

#include "client/lib/client.h"
#include "client/lib/message_results.h"
#include "client/millrace_messages.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

enum {
    BYTES_MAX = 64 * 1024 * 1024,
    RESULTS_AT_ONCE = 128, /* Results that are collected for each taking of the lock. */
    /* What a result may take: its text, and its share of a queue that grows by doubling. */
    RESULT_BYTES = ERR_DETAIL_MAX + 2 * sizeof(struct message_result),
};

/* A caller of millrace_messages_write(), on whose stack this is. It is the pointer in the tag of
 * the row. The rows of millrace_messages_send() have none, and their number instead. */
struct waiter {
    sem_t finished;
    enum millrace_code code;
    char *text; /* Owned: the error text, or NULL. */
};

/* A row that waits for the pump. With a waiter, it is on that caller's stack, and borrows the row.
 * Otherwise the pump frees it, and the copy of the row follows this structure. */
struct queued {
    struct queued *next;
    struct batch_tag tag;
    size_t bytes;         /* What it counts against bytes_max, in addition to its result. */
    uint64_t deadline_ms; /* On the scale of clk_coarse_ms(). */
    struct millrace_message row;
};

struct millrace_messages {
    struct millrace *client;
    size_t bytes_max;
    uint64_t timeout_ms;
    struct thread pump;

    /* rows_lock() guards what follows, and the client unless it is borrowed. */
    bool is_borrowed;    /* The pump uses the client without the lock. */
    size_t uncollected;  /* Messages without a waiter whose results were not collected yet. */
    size_t copied_bytes; /* The sum of `bytes` of the queued rows. */
    uint64_t accepted;   /* All messages since the client was opened. */

    pthread_mutex_t mutex;          /* Guards what follows. */
    pthread_cond_t work;            /* Wakes the pump. */
    struct queued *first, *last;    /* The rows that wait for the pump. */
    struct message_results results; /* Its capacity changes only under both locks. */
    uint64_t completed;             /* The accepted messages that have a result. */
    uint64_t stop_at; /* The pump ends when so many have one. UINT64_MAX: nobody is closing. */
};

static void unlock_and_wake_pump(struct millrace_messages *messages)
{
    bool has_work = messages->first || messages->completed == messages->stop_at;

    pthread_mutex_unlock(&messages->mutex);
    if (has_work)
        pthread_cond_signal(&messages->work);
}

/* ---- Results ------------------------------------------------------------------------------- */

/* Deliver a message's result. The caller holds the mutex. */
static void finish(struct millrace_messages *messages, struct batch_tag tag,
                   enum millrace_code code, const char *text)
{
    struct waiter *waiter = tag.pointer;

    DCHECK(messages->completed < messages->stop_at);
    messages->completed++;
    if (!waiter) {
        message_results_add(&messages->results, tag.number, code, text);
        return;
    }
    waiter->code = code;
    waiter->text = code == MILLRACE_OK ? NULL : strdup(text);
    sem_post(&waiter->finished);
}

/* Fail a message that is in no batch, with the client's last error. Nothing of it is stored. */
static void fail(struct millrace_messages *messages, struct batch_tag tag, enum millrace_code code)
{
    pthread_mutex_lock(&messages->mutex);
    finish(messages, tag, code == MILLRACE_TIMEOUT ? MILLRACE_UNAVAILABLE : code,
           millrace_last_error(messages->client));
    pthread_mutex_unlock(&messages->mutex);
}

static void on_messages(void *ctx, const struct batch *batch, enum millrace_code code,
                        const char *text)
{
    struct millrace_messages *messages = ctx;

    /* This comes first, so that a caller's next row finds its shard idle. */
    rows_completed(messages->client->rows, batch->shard, batch->rows);
    pthread_mutex_lock(&messages->mutex);
    for (uint32_t i = 0; i < batch->rows; i++)
        finish(messages, (struct batch_tag){batch->tags[i], batch->tagged[i].number}, code, text);
    unlock_and_wake_pump(messages);
}

static const char *text_of(enum millrace_code code, const char *text)
{
    if (code == MILLRACE_OK)
        return "";
    return text ? text : millrace_code_name(code);
}

/* Take up to *left results, and free their share of bytes_max, so that a callback can send the next
 * rows. *left shrinks to the number of results that stay. */
static size_t take_results(struct millrace_messages *messages, size_t *left,
                           struct message_result ret_results[RESULTS_AT_ONCE])
{
    size_t count;

    pthread_mutex_lock(&messages->mutex);
    *left = *left < messages->results.count ? *left : messages->results.count;
    count = message_results_take(&messages->results,
                                 *left < RESULTS_AT_ONCE ? *left : RESULTS_AT_ONCE, ret_results);
    *left -= count;
    pthread_mutex_unlock(&messages->mutex);
    if (count == 0)
        return 0;
    rows_lock(messages->client->rows);
    CHECK(messages->uncollected >= count);
    messages->uncollected -= count;
    rows_unlock(messages->client->rows);
    return count;
}

size_t millrace_messages_answers(struct millrace_messages *messages, millrace_answer_cb on_answer,
                                 void *ctx)
{
    struct message_result results[RESULTS_AT_ONCE];
    size_t total = 0;

    /* Results that arrive meanwhile stay, or callbacks that send rows could go on forever. */
    for (size_t left = SIZE_MAX; left > 0;) {
        size_t count = take_results(messages, &left, results);

        for (const struct message_result *result = results; result < results + count; result++) {
            on_answer(ctx, result->number, result->code, text_of(result->code, result->text));
            if (result->text)
                free(result->text);
        }
        total += count;
    }
    return total;
}

int millrace_messages_fd(const struct millrace_messages *messages)
{
    return messages->results.fd;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* Add a row to the batch of its shard. After that, the message may have its result at any time. */
static enum millrace_code write_row(struct millrace *m, const struct millrace_message *row,
                                    struct batch_tag tag)
{
    uint32_t series = 0;
    enum millrace_code code = millrace_series(m, row->table, row->tags, row->tag_count, &series);

    if (code != MILLRACE_OK)
        return code;
    m->tag = tag;
    return millrace_write(m, series, row->time_ns, row->values, row->value_count);
}

/* Write or fail a row, under rows_lock(). False: that would need a wait, so the pump must do
 * it. */
static bool write_at_once(struct millrace_messages *messages, const struct millrace_message *row,
                          struct batch_tag tag)
{
    enum millrace_code code =
        messages->is_borrowed ? MILLRACE_BUSY : write_row(messages->client, row, tag);

    if (code != MILLRACE_OK && code != MILLRACE_BUSY)
        fail(messages, tag, code);
    return code != MILLRACE_BUSY;
}

/* ---- The pump ------------------------------------------------------------------------------ */

static void set_borrowed(struct millrace_messages *messages, bool is_borrowed)
{
    CHECK(messages->is_borrowed != is_borrowed);
    messages->is_borrowed = is_borrowed;
    messages->client->never_waits = !is_borrowed;
    rows_set_locked(messages->client->rows, !is_borrowed);
}

/* Write or fail a row, and wait for the site if necessary. The caller holds rows_lock(), which is
 * released meanwhile. */
static void write_borrowed(struct millrace_messages *messages, const struct queued *queued,
                           bool is_late)
{
    struct batch_tag tag = queued->tag;
    enum millrace_code code;

    set_borrowed(messages, true);
    rows_unlock(messages->client->rows);
    if (is_late)
        code =
            client_fail(messages->client,
                        err_set(ERR_UNAVAILABLE, "the row was not sent within timeout_ms: "
                                                 "earlier rows were still waiting for the site"));
    else
        code = write_row(messages->client, &queued->row, tag);
    if (code != MILLRACE_OK)
        fail(messages, tag, code);
    rows_lock(messages->client->rows);
    set_borrowed(messages, false);
}

/* The client is borrowed only for the rows that need it. Otherwise busy callers would keep filling
 * the queue, and never get the client back. */
static void pump_one(struct millrace_messages *messages, struct queued *queued)
{
    /* A waiter's row is gone as soon as it has its result. */
    bool is_copy = !queued->tag.pointer, is_late = clk_coarse_ms() > queued->deadline_ms;

    rows_lock(messages->client->rows);
    /* The result may be collected before the copy is freed, and its caller may then send a row. */
    messages->copied_bytes -= queued->bytes;
    if (is_late || !write_at_once(messages, &queued->row, queued->tag))
        write_borrowed(messages, queued, is_late);
    rows_unlock(messages->client->rows);
    if (is_copy)
        free(queued);
}

static void pump(void *arg)
{
    struct millrace_messages *messages = arg;

    pthread_mutex_lock(&messages->mutex);
    while (messages->completed != messages->stop_at) {
        struct queued *queued = messages->first, *next;

        if (!queued) {
            pthread_cond_wait(&messages->work, &messages->mutex);
            continue;
        }
        messages->first = NULL;
        pthread_mutex_unlock(&messages->mutex);
        for (; queued; queued = next) {
            next = queued->next;
            pump_one(messages, queued);
        }
        pthread_mutex_lock(&messages->mutex);
    }
    pthread_mutex_unlock(&messages->mutex);
}

/* Give a row to the pump, under rows_lock(). */
static void enqueue(struct millrace_messages *messages, struct queued *queued)
{
    queued->deadline_ms = clk_coarse_ms() + messages->timeout_ms;
    messages->copied_bytes += queued->bytes;
    pthread_mutex_lock(&messages->mutex);
    *(messages->first ? &messages->last->next : &messages->first) = queued;
    messages->last = queued;
    unlock_and_wake_pump(messages);
}

/* ---- Copies for the pump ------------------------------------------------------------------- */

static size_t size_of_strings(const struct millrace_message *row)
{
    size_t size = 0;

    for (size_t i = 0; i < row->value_count; i++)
        if (row->values[i].type == MILLRACE_STRING_TYPE)
            size += row->values[i].as.s.size;
    return size;
}

static size_t size_of_copy(const struct millrace_message *row)
{
    size_t size = sizeof(struct queued) + strlen(row->table) + 1 + size_of_strings(row);

    for (size_t i = 0; i < row->tag_count; i++)
        size += sizeof *row->tags + strlen(row->tags[i].name) + strlen(row->tags[i].value) + 2;
    for (size_t i = 0; i < row->value_count; i++)
        size += sizeof *row->values + strlen(row->values[i].name) + 1;
    return size;
}

static const char *keep_bytes(char **at, const char *bytes, size_t size)
{
    if (size > 0)
        memcpy(*at, bytes, size);
    *at += size;
    return *at - size;
}

static const char *keep_name(char **at, const char *name)
{
    return keep_bytes(at, name, strlen(name) + 1);
}

/* Copy what the row points to into the memory that follows `queued`. */
static void keep_row(struct queued *queued, const struct millrace_message *row)
{
    struct millrace_value *values = (struct millrace_value *)(queued + 1);
    struct millrace_tag *tags = (struct millrace_tag *)(values + row->value_count);
    char *at = (char *)(tags + row->tag_count);

    for (size_t i = 0; i < row->tag_count; i++) {
        tags[i].name = keep_name(&at, row->tags[i].name);
        tags[i].value = keep_name(&at, row->tags[i].value);
    }
    for (size_t i = 0; i < row->value_count; i++) {
        values[i] = row->values[i];
        values[i].name = keep_name(&at, row->values[i].name);
        if (values[i].type == MILLRACE_STRING_TYPE)
            values[i].as.s.data = keep_bytes(&at, values[i].as.s.data, values[i].as.s.size);
    }
    queued->row = *row;
    queued->row.table = keep_name(&at, row->table);
    queued->row.tags = tags;
    queued->row.values = values;
}

/* ---- Callers ------------------------------------------------------------------------------- */

enum millrace_code millrace_messages_write(struct millrace_messages *messages,
                                           const struct millrace_message *row)
{
    struct waiter waiter = {0};
    struct queued queued = {.tag.pointer = &waiter, .row = *row};
    int cancel;

    /* Other threads point into this stack. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    sem_init(&waiter.finished, 0, 0);
    rows_lock(messages->client->rows);
    messages->accepted++;
    if (!write_at_once(messages, row, queued.tag))
        enqueue(messages, &queued);
    rows_unlock(messages->client->rows);
    while (sem_wait(&waiter.finished) != 0)
        CHECK(errno == EINTR);
    sem_destroy(&waiter.finished);
    if (waiter.code != MILLRACE_OK)
        (void)err_set((enum err)waiter.code, "%s", text_of(waiter.code, waiter.text));
    free(waiter.text);
    pthread_setcancelstate(cancel, NULL);
    return waiter.code;
}

/* Whether a message that takes `bytes` fits into bytes_max. */
static enum err check_space(const struct millrace_messages *messages, size_t bytes)
{
    size_t held = messages->uncollected * RESULT_BYTES + messages->copied_bytes;

    if (bytes > messages->bytes_max)
        return err_set(ERR_TOO_LARGE, "a row takes %zu bytes: raise bytes_max to twice that",
                       bytes);
    if (held > messages->bytes_max - bytes)
        return err_set(
            ERR_BUSY, "%zu bytes of rows are held until their acknowledgments are collected", held);
    return ERR_OK;
}

static enum err reserve_result(struct millrace_messages *messages)
{
    enum err err;

    if (messages->uncollected < messages->results.capacity)
        return ERR_OK;
    pthread_mutex_lock(&messages->mutex);
    err = message_results_grow(&messages->results);
    pthread_mutex_unlock(&messages->mutex);
    return err;
}

static enum err enqueue_copy(struct millrace_messages *messages, const struct millrace_message *row,
                             struct batch_tag tag)
{
    size_t size = size_of_copy(row);
    enum err err = check_space(messages, RESULT_BYTES + size);
    struct queued *queued;

    if (err != ERR_OK)
        return err;
    queued = malloc(size);
    if (!queued)
        return err_set(ERR_NO_MEMORY, "a row of %zu bytes", size);
    *queued = (struct queued){.tag = tag, .bytes = size};
    keep_row(queued, row);
    enqueue(messages, queued);
    return ERR_OK;
}

enum millrace_code millrace_messages_send(struct millrace_messages *messages,
                                          const struct millrace_message *row, uint64_t number)
{
    struct batch_tag tag = {.number = number};
    enum err err;

    rows_lock(messages->client->rows);
    err = check_space(messages, RESULT_BYTES + size_of_strings(row));
    if (err == ERR_OK)
        err = reserve_result(messages);
    if (err == ERR_OK && !write_at_once(messages, row, tag))
        err = enqueue_copy(messages, row, tag);
    messages->accepted += err == ERR_OK;
    messages->uncollected += err == ERR_OK;
    rows_unlock(messages->client->rows);
    return (enum millrace_code)err;
}

/* ---- Open and close ------------------------------------------------------------------------ */

/* Free everything, restore `result` as the thread's last error, and return its code. */
static enum millrace_code free_messages(struct millrace_messages *messages,
                                        const struct err_note *result)
{
    if (messages->client)
        rows_set_locked(messages->client->rows, false);
    (void)millrace_close(messages->client); /* Each row's error has been reported already. */
    message_results_fini(&messages->results);
    pthread_cond_destroy(&messages->work);
    pthread_mutex_destroy(&messages->mutex);
    free(messages);
    return (enum millrace_code)err_restore(result);
}

static enum err start(struct millrace_messages *messages, struct millrace_options options,
                      const struct millrace_login *login)
{
    enum err err = message_results_init(&messages->results);

    if (err != ERR_OK)
        return err;
    if (options.on_ack || options.nonblocking)
        return err_set(ERR_INVALID, "on_ack and nonblocking do not apply to messages: use "
                                    "millrace_messages_send() and millrace_messages_answers()");
    /* Half of the memory is for results and the pump's copies, and half for batches. */
    options.bytes_max = options.bytes_max ? options.bytes_max : BYTES_MAX;
    messages->bytes_max = options.bytes_max / 2;
    options.bytes_max -= messages->bytes_max;
    options.ctx = messages;
    err = (enum err)client_open_messages(&options, login, on_messages, &messages->client);
    if (err != ERR_OK)
        return err;
    rows_set_locked(messages->client->rows, true);
    messages->timeout_ms = messages->client->timeout_ns / (uint64_t)NS_PER_MS;
    return thread_start(&messages->pump, "millrace-pump", 0, pump, messages);
}

enum millrace_code millrace_messages_open(const struct millrace_options *options,
                                          const struct millrace_login *login,
                                          struct millrace_messages **ret)
{
    struct millrace_messages *messages = calloc(1, sizeof *messages);
    struct err_note result;

    if (!messages)
        return (enum millrace_code)err_set(ERR_NO_MEMORY, "a client");
    messages->stop_at = UINT64_MAX;
    pthread_mutex_init(&messages->mutex, NULL);
    thread_cond_init(&messages->work);
    err_save(&result, start(messages, *options, login));
    if (result.code != ERR_OK)
        return free_messages(messages, &result);
    *ret = messages;
    return MILLRACE_OK;
}

static void keep_first_error(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    struct err_note *first = ctx;

    if (code != MILLRACE_OK && first->code == ERR_OK)
        err_save(first, err_set((enum err)code, "row %llu: %s", (unsigned long long)number, text));
}

enum millrace_code millrace_messages_close(struct millrace_messages *messages)
{
    struct err_note first = {.code = ERR_OK};

    if (!messages)
        return MILLRACE_OK;
    pthread_mutex_lock(&messages->mutex);
    messages->stop_at = messages->accepted; /* No other caller is left to change it. */
    unlock_and_wake_pump(messages);
    thread_join(&messages->pump);
    (void)millrace_messages_answers(messages, keep_first_error, &first);
    return free_messages(messages, &first);
}
