/*
 * messages.c - implements millrace_messages.h on top of an ordinary client.
 *
 *    caller: millrace_write() --batches--> I/O thread: on_ack --> the caller's semaphore,
 *       |                        ^              |                 or `finished`
 *       | it would have to wait  |              | the whole batch was rejected
 *       '------`queued`------> pump <--`refused`-'
 *
 * A caller writes its row straight into the batch of its shard, under a lock. The batch leaves when
 * its shard has no other rows in flight (rows.h), so no further thread takes part.
 *
 * Some writes wait for the site, such as the first one of a field, which a caller's event loop must
 * not do. Those rows go to a thread of its own, the *pump*. It borrows the client, so that it can
 * wait without the lock, and meanwhile all other rows are queued for it too.
 *
 * The site accepts or rejects a batch as a whole, but each row needs its own result. Nothing of a
 * rejected batch is stored, so the pump can safely send its rows again, one by one, to find the bad
 * one. That is why a message keeps its values until it has its result.
 *
 * Neither lock is held during a wait or a callback, or while the other one is taken.
 */
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/lib/client.h"
#include "client/lib/message_arena.h"
#include "client/millrace_messages.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/block/block.h"

enum {
    BYTES_MAX = 64 * 1024 * 1024,
    RESULTS_AT_ONCE = 128, /* Results that are collected for each taking of the lock. */
    AHEAD = 8,             /* How many rows ahead the messages of a batch are prefetched. */
};

#define SERIES_NONE UINT32_MAX

struct message {
    struct message *next;
    sem_t *waiter; /* Wakes a waiting caller, on whose stack it is; NULL: it is in `page`. */
    struct message_page *page;
    uint64_t number;
    size_t size; /* The bytes that it counts against bytes_max, including a possible error text. */
    char *text;  /* Owned: the error text, or NULL. */
    enum millrace_code code; /* The result, or before that the error of its rejected batch. */
    uint32_t series;         /* SERIES_NONE: it was not looked up yet, or its names are invalid. */
    uint64_t deadline_ms;    /* On the scale of clk_coarse_ms(). */
    /* Borrowed from a waiting caller, or a copy that follows this structure. A copy has no table
     * and no tags if the series was known when it was made. */
    struct millrace_message row;
};

struct message_list {
    struct message *first, *last;
};

struct millrace_messages {
    struct millrace *client;
    uint32_t shards;
    size_t bytes_max;
    uint64_t timeout_ms;
    int fd; /* An eventfd that is readable while `finished` is not empty. */
    struct thread pump;

    /* The I/O thread never takes this lock, which a busy caller holds most of the time. */
    pthread_mutex_t client_mutex; /* Guards what follows, and the client unless it is borrowed. */
    bool is_borrowed;             /* The pump uses the client without the lock. */
    struct message_arena *arenas; /* Owned: one for each shard. */
    size_t bytes;      /* The size of the copied messages whose results were not collected. */
    uint64_t accepted; /* All messages since the client was opened. */

    pthread_mutex_t mutex; /* Guards what follows. */
    pthread_cond_t work;   /* Wakes the pump. */
    struct message_list queued, refused, finished;
    uint64_t completed; /* The accepted messages that have a result. */
    uint64_t stop_at;   /* The pump ends when so many have one. UINT64_MAX: nobody is closing. */
};

static void list_add(struct message_list *list, struct message *message)
{
    message->next = NULL;
    *(list->first ? &list->last->next : &list->first) = message;
    list->last = message;
}

static struct message *list_take_all(struct message_list *list)
{
    struct message *first = list->first;

    list->first = NULL;
    return first;
}

static void unlock_and_wake_pump(struct millrace_messages *messages)
{
    bool has_work = messages->queued.first || messages->refused.first ||
                    messages->completed == messages->stop_at;

    pthread_mutex_unlock(&messages->mutex);
    if (has_work)
        pthread_cond_signal(&messages->work);
}

/* ---- Results ---- */

/* Deliver a message's result. The caller holds the mutex, and must not use the message
 * afterward. */
static void finish(struct millrace_messages *messages, struct message *message,
                   enum millrace_code code, const char *text)
{
    DCHECK(messages->completed < messages->stop_at);
    message->code = code;
    message->text = code == MILLRACE_OK ? NULL : strdup(text);
    messages->completed++;
    if (message->waiter) {
        sem_post(message->waiter);
        return;
    }
    if (!messages->finished.first)
        (void)eventfd_write(messages->fd, 1);
    list_add(&messages->finished, message);
}

static const char *text_of(enum millrace_code code, const char *text)
{
    if (code == MILLRACE_OK)
        return "";
    return text ? text : millrace_code_name(code);
}

static void on_ack(void *ctx, const struct millrace_ack *ack)
{
    struct millrace_messages *messages = ctx;
    bool one_at_fault =
        ack->rows > 1 && (ack->code == MILLRACE_LIMIT || ack->code == MILLRACE_TYPE_CONFLICT ||
                          ack->code == MILLRACE_INVALID || ack->code == MILLRACE_TOO_LARGE);

    pthread_mutex_lock(&messages->mutex);
    for (uint32_t i = 0; i < ack->rows; i++) {
        struct message *message = ack->tags[i];

        if (i + AHEAD < ack->rows)
            __builtin_prefetch(&((struct message *)ack->tags[i + AHEAD])->text, 1);
        if (one_at_fault) {
            /* After a second rejection, the row must be sent alone: see pump_refused(). */
            message->code = message->code == MILLRACE_OK ? ack->code : MILLRACE_INVALID;
            list_add(&messages->refused, message);
        } else {
            finish(messages, message, ack->code, ack->text);
        }
    }
    unlock_and_wake_pump(messages);
    rows_completed(messages->client->rows, ack->shard, ack->rows);
}

struct result {
    uint64_t number;
    enum millrace_code code;
    char *text; /* Owned, or NULL. */
};

/* Free up to RESULTS_AT_ONCE messages from the start of a list, so that a callback can send the
 * next ones. Returns the number of their results. */
static size_t take_results(struct millrace_messages *messages, struct message **list,
                           struct result *ret_results)
{
    size_t count = 0;

    pthread_mutex_lock(&messages->client_mutex);
    for (; *list && count < RESULTS_AT_ONCE; count++) {
        struct message *message = *list;

        /* The next messages are usually those that follow in its page. */
        __builtin_prefetch((const void *)((uintptr_t)message + AHEAD * sizeof *message));
        *list = message->next;
        ret_results[count] = (struct result){message->number, message->code, message->text};
        DCHECK(messages->bytes >= message->size);
        messages->bytes -= message->size;
        message_arena_release(message->page);
    }
    pthread_mutex_unlock(&messages->client_mutex);
    return count;
}

size_t millrace_messages_answers(struct millrace_messages *messages, millrace_answer_cb on_answer,
                                 void *ctx)
{
    struct result results[RESULTS_AT_ONCE];
    struct message *list;
    eventfd_t signals;
    size_t total = 0;

    pthread_mutex_lock(&messages->mutex);
    list = list_take_all(&messages->finished);
    if (list)
        (void)eventfd_read(messages->fd, &signals);
    pthread_mutex_unlock(&messages->mutex);
    while (list) {
        size_t count = take_results(messages, &list, results);

        for (const struct result *result = results; result < results + count; result++) {
            on_answer(ctx, result->number, result->code, text_of(result->code, result->text));
            free(result->text);
        }
        total += count;
    }
    return total;
}

int millrace_messages_fd(const struct millrace_messages *messages)
{
    return messages->fd;
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum millrace_code find_series(struct millrace *m, const struct millrace_message *row,
                                      uint32_t *series)
{
    if (*series != SERIES_NONE)
        return MILLRACE_OK;
    return millrace_series(m, row->table, row->tags, row->tag_count, series);
}

/* Add a row to the batch of its shard. After that, the message may have its result at any time. */
static enum millrace_code write_row(struct millrace *m, struct message *message)
{
    const struct millrace_message *row = &message->row;

    millrace_tag_rows(m, message);
    return millrace_write(m, message->series, row->time_ns, row->values, row->value_count);
}

/* Write a row if that needs no wait, under client_mutex. False: the pump must write it, or find its
 * error. */
static bool write_at_once(struct millrace_messages *messages, struct message *message)
{
    return !messages->is_borrowed &&
           find_series(messages->client, &message->row, &message->series) == MILLRACE_OK &&
           write_row(messages->client, message) == MILLRACE_OK;
}

/* ---- The pump ------------------------------------------------------------------------------ */

static void set_borrowed(struct millrace_messages *messages, bool is_borrowed)
{
    pthread_mutex_lock(&messages->client_mutex);
    CHECK(messages->is_borrowed != is_borrowed);
    messages->is_borrowed = is_borrowed;
    messages->client->never_waits = !is_borrowed;
    pthread_mutex_unlock(&messages->client_mutex);
}

static bool is_late(const struct message *message)
{
    return clk_coarse_ms() > message->deadline_ms;
}

/* Write a row with the borrowed client, or fail it. The message may be freed at any time
 * afterward. */
static void pump_one(struct millrace_messages *messages, struct message *message)
{
    struct millrace *m = messages->client;
    enum millrace_code code = find_series(m, &message->row, &message->series);

    if (code == MILLRACE_OK && is_late(message))
        code = client_fail(m, err_set(ERR_UNAVAILABLE,
                                      "the row was not sent within timeout_ms: earlier rows were "
                                      "still waiting for the site"));
    if (code == MILLRACE_OK)
        code = write_row(m, message);
    if (code == MILLRACE_OK)
        return;
    pthread_mutex_lock(&messages->mutex);
    finish(messages, message, code == MILLRACE_TIMEOUT ? MILLRACE_UNAVAILABLE : code,
           millrace_last_error(m));
    pthread_mutex_unlock(&messages->mutex);
}

/* The client is borrowed only for the rows that need it. Otherwise busy callers would keep filling
 * the queue, and never get the client back. */
static void pump_queued(struct millrace_messages *messages, struct message *message)
{
    for (struct message *next; message; message = next) {
        bool is_written;

        next = message->next;
        pthread_mutex_lock(&messages->client_mutex);
        is_written = !is_late(message) && write_at_once(messages, message);
        pthread_mutex_unlock(&messages->client_mutex);
        if (is_written)
            continue;
        set_borrowed(messages, true);
        pump_one(messages, message);
        set_borrowed(messages, false);
    }
}

/* Send all rows that were written. If memory is short, they wait for the linger time instead. */
static void cut(struct millrace *m)
{
    (void)(rows_cut_all(m->rows) == ERR_OK);
}

static bool has_id(struct millrace *m, const struct message *message)
{
    const struct series *series = names_series_at(m->names, message->series);

    return names_id(series, atomic_load(&m->io->generations[series->shard])) != BLOCK_ID_NONE;
}

/* Send each row of a rejected batch alone. MILLRACE_LIMIT usually means the limit on new series,
 * which may persist, so the rows of known series first get one more attempt together. */
static void pump_refused(struct millrace_messages *messages, struct message *message)
{
    struct millrace *m = messages->client;
    struct message_list alone = {0};
    struct message *next;

    set_borrowed(messages, true);
    cut(m);
    for (; message; message = next) {
        next = message->next;
        if (message->code == MILLRACE_LIMIT && has_id(m, message))
            pump_one(messages, message);
        else
            list_add(&alone, message);
    }
    cut(m);
    for (message = alone.first; message; message = next) {
        next = message->next;
        pump_one(messages, message);
        cut(m);
    }
    set_borrowed(messages, false);
}

static void pump(void *arg)
{
    struct millrace_messages *messages = arg;

    pthread_mutex_lock(&messages->mutex);
    while (messages->completed != messages->stop_at) {
        struct message *refused = list_take_all(&messages->refused);
        struct message *queued = list_take_all(&messages->queued);

        if (!refused && !queued) {
            pthread_cond_wait(&messages->work, &messages->mutex);
            continue;
        }
        pthread_mutex_unlock(&messages->mutex);
        if (refused)
            pump_refused(messages, refused);
        pump_queued(messages, queued);
        pthread_mutex_lock(&messages->mutex);
    }
    pthread_mutex_unlock(&messages->mutex);
}

/* ---- Callers ------------------------------------------------------------------------------- */

/* Write a message or queue it for the pump, and release client_mutex. */
static void accept_and_unlock(struct millrace_messages *messages, struct message *message)
{
    bool is_written;

    message->deadline_ms = clk_coarse_ms() + messages->timeout_ms;
    messages->accepted++;
    is_written = write_at_once(messages, message);
    pthread_mutex_unlock(&messages->client_mutex);
    if (is_written)
        return;
    pthread_mutex_lock(&messages->mutex);
    list_add(&messages->queued, message);
    unlock_and_wake_pump(messages);
}

enum millrace_code millrace_messages_write(struct millrace_messages *messages,
                                           const struct millrace_message *row)
{
    sem_t finished;
    struct message message = {.waiter = &finished, .series = SERIES_NONE, .row = *row};
    int cancel;

    /* Other threads point into this stack. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    sem_init(&finished, 0, 0);
    pthread_mutex_lock(&messages->client_mutex);
    accept_and_unlock(messages, &message);
    while (sem_wait(&finished) != 0)
        CHECK(errno == EINTR);
    sem_destroy(&finished);
    if (message.code != MILLRACE_OK)
        (void)err_set((enum err)message.code, "%s", text_of(message.code, message.text));
    free(message.text);
    pthread_setcancelstate(cancel, NULL);
    return message.code;
}

/* The size of a copy of the row's table and tags. */
static size_t size_of_series(const struct millrace_message *row)
{
    size_t size = strlen(row->table) + 1;

    for (size_t i = 0; i < row->tag_count; i++)
        size += sizeof *row->tags + strlen(row->tags[i].name) + strlen(row->tags[i].value) + 2;
    return size;
}

static size_t size_of_values(const struct millrace_message *row)
{
    size_t size = 0;

    for (size_t i = 0; i < row->value_count; i++) {
        size += sizeof *row->values + strlen(row->values[i].name) + 1;
        if (row->values[i].type == MILLRACE_STRING_TYPE)
            size += row->values[i].as.s.size;
    }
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

/* Copy what the row points to into the memory that follows its message. */
static void keep_row(struct message *message, const struct millrace_message *row)
{
    bool has_series = message->series != SERIES_NONE;
    size_t tag_count = has_series ? 0 : row->tag_count;
    struct millrace_value *values = (struct millrace_value *)(message + 1);
    struct millrace_tag *tags = (struct millrace_tag *)(values + row->value_count);
    char *at = (char *)(tags + tag_count);

    for (size_t i = 0; i < tag_count; i++) {
        tags[i].name = keep_name(&at, row->tags[i].name);
        tags[i].value = keep_name(&at, row->tags[i].value);
    }
    for (size_t i = 0; i < row->value_count; i++) {
        values[i] = row->values[i];
        values[i].name = keep_name(&at, row->values[i].name);
        if (values[i].type == MILLRACE_STRING_TYPE)
            values[i].as.s.data = keep_bytes(&at, values[i].as.s.data, values[i].as.s.size);
    }
    message->row = (struct millrace_message){
        .table = has_series ? NULL : keep_name(&at, row->table),
        .tags = tags,
        .tag_count = tag_count,
        .values = values,
        .value_count = row->value_count,
        .time_ns = row->time_ns,
    };
}

/* Make a message with a copy of the row, under client_mutex. The errors are those of
 * millrace_messages_send(). */
static enum err copy_row(struct millrace_messages *messages, const struct millrace_message *row,
                         struct message **ret_message)
{
    struct millrace *m = messages->client;
    size_t size = sizeof(struct message) + size_of_values(row), counted;
    const struct series *known = NULL;
    uint32_t series = SERIES_NONE;
    struct message_page *page;
    struct message *message;

    if (!messages->is_borrowed && find_series(m, row, &series) == MILLRACE_OK)
        known = names_series_at(m->names, series);
    else
        size += size_of_series(row);
    /* The names of a known series are not copied, but they are a part of the row all the same. */
    counted = size + (known ? known->key_size : 0) + ERR_DETAIL_MAX;
    if (counted > messages->bytes_max)
        return err_set(ERR_TOO_LARGE, "a row takes %zu bytes: raise bytes_max to twice that",
                       counted);
    if (messages->bytes > messages->bytes_max - counted)
        return err_set(ERR_BUSY,
                       "%zu bytes of rows are held until their acknowledgments are collected",
                       messages->bytes);
    message = message_arena_take(known ? &messages->arenas[known->shard] : NULL, size, &page);
    if (!message)
        return err_set(ERR_NO_MEMORY, "a row of %zu bytes", size);
    messages->bytes += counted;
    message->waiter = NULL;
    message->page = page;
    message->size = counted;
    message->code = MILLRACE_OK;
    message->series = series;
    keep_row(message, row);
    *ret_message = message;
    return ERR_OK;
}

enum millrace_code millrace_messages_send(struct millrace_messages *messages,
                                          const struct millrace_message *row, uint64_t number)
{
    struct message *message = NULL;
    enum err err;

    pthread_mutex_lock(&messages->client_mutex);
    err = copy_row(messages, row, &message);
    if (!message) {
        pthread_mutex_unlock(&messages->client_mutex);
        return (enum millrace_code)err;
    }
    message->number = number;
    accept_and_unlock(messages, message);
    return MILLRACE_OK;
}

/* ---- Open and close ------------------------------------------------------------------------ */

/* Free everything, restore `result` as the thread's last error, and return its code. */
static enum millrace_code free_messages(struct millrace_messages *messages,
                                        const struct err_note *result)
{
    (void)millrace_close(messages->client); /* Each row's error has been reported already. */
    if (messages->fd >= 0)
        (void)close(messages->fd);
    pthread_cond_destroy(&messages->work);
    pthread_mutex_destroy(&messages->mutex);
    pthread_mutex_destroy(&messages->client_mutex);
    for (uint32_t i = 0; messages->arenas && i < messages->shards; i++)
        message_arena_fini(&messages->arenas[i]);
    free(messages->arenas);
    free(messages);
    return (enum millrace_code)err_restore(result);
}

static enum err start(struct millrace_messages *messages, struct millrace_options options,
                      const struct millrace_login *login)
{
    enum err err;

    messages->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (messages->fd < 0)
        return err_set(ERR_IO, "cannot create a file descriptor for acknowledgments: %s",
                       strerror(errno));
    if (options.on_ack || options.nonblocking)
        return err_set(ERR_INVALID, "on_ack and nonblocking do not apply to messages: use "
                                    "millrace_messages_send() and millrace_messages_answers()");
    /* Half of the memory is for the copies of rows, half for the batches that are made of them. */
    options.bytes_max = options.bytes_max ? options.bytes_max : BYTES_MAX;
    messages->bytes_max = options.bytes_max / 2;
    options.bytes_max -= messages->bytes_max;
    options.on_ack = on_ack;
    options.ctx = messages;
    err = (enum err)millrace_open_as(&options, login, &messages->client);
    if (err != ERR_OK)
        return err;
    messages->shards = io_shards(messages->client->io);
    messages->timeout_ms = messages->client->timeout_ns / (uint64_t)NS_PER_MS;
    messages->client->never_waits = true;
    rows_cut_when_idle(messages->client->rows);
    messages->arenas = calloc(messages->shards, sizeof *messages->arenas);
    if (!messages->arenas)
        return err_set(ERR_NO_MEMORY, "%u shards", (unsigned)messages->shards);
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
    pthread_mutex_init(&messages->client_mutex, NULL);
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
