#include "node/write/mqtt/mqtt_lookup.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "client/common/payload/payload_batch.h"
#include "client/common/payload/payload_survey.h"
#include "node/cluster/routing/query.h"
#include "node/worker/memory.h"
#include "storage/base/buf.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

enum {
    TIMEOUT_MS = 2000,
    BUCKETS = 256,
    TIES_PARTS = 3,
    /* The result of a batch may take this part of the memory for ties, up to a limit. */
    BATCH_PARTS = 4,
    BATCH_BYTES_MAX = 4 * 1024 * 1024,
    WATCHES_MAX = 256, /* About as many series as payload_ties.h watches for one source. */
};

/* One history in a group. */
struct read {
    struct payload_history *history; /* Owned. */
    struct mqtt_lookup *lookup;      /* NULL: it was freed while the query runs. */
    struct group *group;
    bool is_first, is_running;
    TAILQ_ENTRY(read) in_group;
    LIST_ENTRY(read) in_lookup;
};

/* A group either runs a query, or is in the queue and has waiting reads. */
struct group {
    struct mqtt_lookups *all;
    uint64_t key; /* As from payload_batch_key(). */
    uint32_t shard;
    bool is_open; /* It is in a bucket, where further reads find it. Otherwise it has one read. */
    LIST_ENTRY(group) in_bucket;
    TAILQ_ENTRY(group) in_queue;
    TAILQ_HEAD(, read) waiting, running;
    uint32_t awaited;              /* The running reads that still have a lookup. */
    struct payload_survey *survey; /* Borrowed: the query is for this; NULL: for `batch`. */
    struct payload_batch *batch;   /* Owned while the query runs. */
    struct query_run *run;         /* NULL: none is in flight, or query_start() has not returned. */
    bool is_alone;                 /* The query is for one read. */
    bool is_whole;                 /* The response was not cut off at the end of a page. */
    struct err_note result;
};

struct mqtt_lookup {
    struct mqtt_lookups *all;
    struct mqtt_lookup_owner owner;
    /* Owned: the chain while the lookup is new, and later the first read's history once it has a
     * result. */
    struct payload_history *history;
    LIST_HEAD(, read) reads;
    size_t read_bytes; /* The memory of `reads`, without their results. */
    bool is_new;       /* It has started no reads, other than a survey. */
    bool is_due;       /* It is in the list `due`. */
    TAILQ_ENTRY(mqtt_lookup) in_due;
    bool is_alone, is_whole; /* These and `result` describe the first read, as in a group. */
    struct err_note result;
};

struct mqtt_lookups {
    struct worker *worker;
    struct payload_ties *ties;       /* Borrowed from `shared`. */
    struct payload_preview *preview; /* Owned; NULL while it is not needed. */
    uint32_t running;                /* The groups that run a query. */
    bool is_busy; /* Owners are being notified, or queries started. Neither nests. */
    TAILQ_HEAD(, group) queue;
    TAILQ_HEAD(, mqtt_lookup) due; /* Their reads have ended, and their owners do not know yet. */
    LIST_HEAD(, group) buckets[BUCKETS];
    struct payload_surveys surveys;
};

/* The connections of one series may be on different workers. */
static struct {
    pthread_mutex_t mutex;
    struct payload_ties *ties; /* Owned. */
    uint64_t counted;          /* Its part of BUDGET_SERIES_CACHE, as of the last tick. */
    uint32_t users;
} shared = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static size_t ties_bytes_max(void)
{
    return (size_t)(memory_budget(BUDGET_SERIES_CACHE) / TIES_PARTS);
}

struct mqtt_lookups *mqtt_lookups_new(struct worker *worker)
{
    struct mqtt_lookups *all = calloc(1, sizeof *all);

    if (all == NULL)
        return NULL;
    pthread_mutex_lock(&shared.mutex);
    if (shared.ties == NULL)
        shared.ties = payload_ties_new(ties_bytes_max());
    all->ties = shared.ties;
    shared.users++;
    pthread_mutex_unlock(&shared.mutex);
    all->worker = worker;
    TAILQ_INIT(&all->queue);
    TAILQ_INIT(&all->due);
    if (all->ties != NULL)
        return all;
    mqtt_lookups_free(all);
    return NULL;
}

void mqtt_lookups_free(struct mqtt_lookups *all)
{
    if (all == NULL)
        return;
    CHECK(all->running == 0);
    CHECK(TAILQ_EMPTY(&all->queue));
    payload_preview_free(all->preview);
    payload_surveys_expire(&all->surveys, UINT64_MAX);
    pthread_mutex_lock(&shared.mutex);
    if (--shared.users == 0) {
        payload_ties_free(shared.ties);
        shared.ties = NULL;
        memory_hold(BUDGET_SERIES_CACHE, &shared.counted, 0);
    }
    pthread_mutex_unlock(&shared.mutex);
    free(all);
}

struct payload_ties_source mqtt_lookups_source(const struct mqtt_lookups *all, int64_t now_ns)
{
    struct payload_ties_source source = payload_ties_begin(all->ties, now_ns);

    source.watches = atomic_load(&all->worker->node->members.count) > 1;
    return source;
}

/* ---- Groups -------------------------------------------------------------------------------- */

/* The group for a history, which is a new one unless `may_share`. NULL: there is no memory. */
static struct group *group_for(struct mqtt_lookups *all, const struct payload_history *history,
                               bool may_share)
{
    uint32_t shard = key_shard(history->key_hash, all->worker->node->shards);
    uint64_t key = payload_batch_key(history), bucket = (key + shard) % BUCKETS;
    struct group *group = may_share ? LIST_FIRST(&all->buckets[bucket]) : NULL;

    for (; group != NULL; group = LIST_NEXT(group, in_bucket)) {
        if (group->key == key && group->shard == shard)
            return group;
    }
    if ((group = malloc(sizeof *group)) == NULL)
        return NULL;
    *group = (struct group){.all = all, .key = key, .shard = shard, .is_open = may_share};
    TAILQ_INIT(&group->waiting);
    TAILQ_INIT(&group->running);
    TAILQ_INSERT_TAIL(&all->queue, group, in_queue);
    if (may_share)
        LIST_INSERT_HEAD(&all->buckets[bucket], group, in_bucket);
    return group;
}

static void free_group(struct group *group)
{
    if (group->survey != NULL)
        payload_survey_end(group->survey, false);
    if (group->is_open)
        LIST_REMOVE(group, in_bucket);
    free(group);
}

/* Queue the read of a history, which this takes over. NULL: there is no memory, and it has not. */
static struct read *add_read(struct mqtt_lookup *lookup, struct payload_history *history,
                             bool may_share)
{
    struct read *read = malloc(sizeof *read);
    struct group *group = read != NULL ? group_for(lookup->all, history, may_share) : NULL;

    if (group == NULL) {
        free(read);
        return NULL;
    }
    *read = (struct read){.history = history, .lookup = lookup, .group = group};
    TAILQ_INSERT_TAIL(&group->waiting, read, in_group);
    LIST_INSERT_HEAD(&lookup->reads, read, in_lookup);
    lookup->read_bytes += sizeof *read + payload_history_bytes(history);
    return read;
}

static void free_read(struct read *read)
{
    payload_history_free(read->history);
    free(read);
}

/* ---- Results ------------------------------------------------------------------------------- */

static bool lacks_leader(enum err err)
{
    return err == ERR_UNAVAILABLE || err == ERR_CANCELED;
}

static bool is_complete(const struct group *group, const struct read *read)
{
    return group->result.code == ERR_OK && group->batch != NULL &&
           payload_batch_completes(group->batch, read->history, group->is_whole);
}

/* Pass the result of a read on to its lookup. */
static void report(const struct group *group, struct read *read)
{
    struct mqtt_lookup *lookup = read->lookup;

    if (read->is_first) {
        lookup->is_alone = group->is_alone;
        lookup->is_whole = is_complete(group, read);
        lookup->result = group->result;
        lookup->history = read->history;
        read->history = NULL;
    } else if (lacks_leader(group->result.code) ||
               (is_complete(group, read) &&
                payload_history_end(read->history, true) == ERR_NO_MEMORY)) {
        lookup->owner.progress->previewed = 0; /* The next attempt may succeed. */
    }
    LIST_REMOVE(read, in_lookup);
    if (LIST_EMPTY(&lookup->reads)) {
        lookup->read_bytes = 0;
        lookup->is_due = true;
        TAILQ_INSERT_TAIL(&lookup->all->due, lookup, in_due);
    }
}

/* The query has ended, or was abandoned. If its result has completed only some reads, the others
 * wait for the next query. This may free the group. */
static void conclude(struct group *group)
{
    bool has_progress = false;
    struct read *read, *next;

    for (read = TAILQ_FIRST(&group->running); read != NULL; read = TAILQ_NEXT(read, in_group))
        has_progress = has_progress || is_complete(group, read);
    for (read = TAILQ_FIRST(&group->running); read != NULL; read = next) {
        next = TAILQ_NEXT(read, in_group);
        if (read->lookup != NULL && has_progress && !is_complete(group, read)) {
            payload_history_rewind(read->history);
            read->is_running = false;
            TAILQ_INSERT_HEAD(&group->waiting, read, in_group);
            continue;
        }
        if (read->lookup != NULL)
            report(group, read);
        free_read(read);
    }
    TAILQ_INIT(&group->running);
    if (group->survey != NULL)
        payload_survey_end(group->survey, group->result.code == ERR_OK);
    payload_batch_free(group->batch);
    group->survey = NULL;
    group->batch = NULL;
    group->run = NULL;
    group->awaited = 0;
    group->all->running--;
    if (TAILQ_EMPTY(&group->waiting))
        free_group(group);
    else
        TAILQ_INSERT_TAIL(&group->all->queue, group, in_queue);
}

/* ---- Queries ------------------------------------------------------------------------------- */

static void dispatch(struct mqtt_lookups *all);

static void take_columns(void *ctx, struct buf *encoded)
{
    struct group *group = ctx;
    struct columns columns = {0};

    if (group->result.code == ERR_OK)
        err_save(&group->result, columns_decode(encoded->bytes, encoded->size, &columns));
    if (group->result.code == ERR_OK && group->survey != NULL)
        payload_survey_add(group->survey, &columns);
    else if (group->result.code == ERR_OK)
        payload_batch_add(group->batch, &columns);
    columns_fini(&columns);
}

static void take_end(void *ctx, const struct message_query_end *end)
{
    struct group *group = ctx;
    struct mqtt_lookups *all = group->all;

    group->is_whole = end->code != ERR_OK || end->next.series == QUERY_PLACE_END;
    if (end->code != ERR_OK && end->code != ERR_NOT_FOUND)
        err_save(&group->result,
                 err_set((enum err)end->code, "%.*s", (int)end->text.size, end->text.data));
    if (group->run != NULL) {
        conclude(group);
        dispatch(all);
    }
}

/* Let as many waiting reads run as one query can serve, and get that query. */
static enum err gather(struct group *group, struct query *ret_query)
{
    struct read *read = TAILQ_FIRST(&group->waiting);
    struct payload_history *first = read->history;
    uint64_t bytes_max = min_u64(ties_bytes_max() / BATCH_PARTS, BATCH_BYTES_MAX);
    enum err err;

    if (group->survey == NULL)
        group->batch = payload_batch_new(first, (size_t)bytes_max);
    do {
        TAILQ_REMOVE(&group->waiting, read, in_group);
        TAILQ_INSERT_TAIL(&group->running, read, in_group);
        read->is_running = true;
        group->awaited++;
        read = TAILQ_FIRST(&group->waiting);
    } while (read != NULL && group->batch != NULL &&
             payload_batch_join(group->batch, read->history));
    group->is_alone = group->awaited == 1;
    if (group->survey != NULL) {
        payload_survey_query(first, ret_query);
        return ERR_OK;
    }
    err = group->batch != NULL ? payload_batch_query(group->batch, ret_query)
                               : err_set(ERR_NO_MEMORY, "no memory to query a shard");
    if (err == ERR_OK)
        ret_query->page =
            (struct query_page){.on = true, .shard = group->shard, .series_last = UINT32_MAX};
    return err;
}

static enum err start_query(struct group *group)
{
    struct query_sink sink = {.ctx = group, .batch = take_columns, .end = take_end};
    struct message_query message;
    struct query query;
    struct bytes copy = {0}; /* A scan that is canceled outlives the group. */
    enum err err = gather(group, &query);

    if (err != ERR_OK)
        return err;
    message_put_query(&query, 0, TIMEOUT_MS, &copy);
    err = copy.failed ? err_set(ERR_NO_MEMORY, "no memory to query a shard")
                      : message_get_query(copy.data, copy.size, &message);
    bytes_fini(&copy);
    return err == ERR_OK ? query_start(group->all->worker, &message, &sink, &group->run) : err;
}

static void start_queued(struct mqtt_lookups *all)
{
    if (all->is_busy)
        return;
    all->is_busy = true;
    while (all->running < MQTT_LOOKUPS_MAX && !TAILQ_EMPTY(&all->queue)) {
        struct group *group = TAILQ_FIRST(&all->queue);
        enum err err;

        TAILQ_REMOVE(&all->queue, group, in_queue);
        all->running++;
        group->result.code = ERR_OK;
        if ((err = start_query(group)) != ERR_OK)
            err_save(&group->result, err);
        if (group->run == NULL)
            conclude(group);
    }
    all->is_busy = false;
}

static void leave_due(struct mqtt_lookup *lookup)
{
    if (lookup->is_due)
        TAILQ_REMOVE(&lookup->all->due, lookup, in_due);
    lookup->is_due = false;
}

/* Owners are notified first, so that their next reads are part of the next queries. */
static void dispatch(struct mqtt_lookups *all)
{
    if (all->is_busy)
        return;
    do {
        all->is_busy = true;
        while (!TAILQ_EMPTY(&all->due)) {
            struct mqtt_lookup *lookup = TAILQ_FIRST(&all->due);

            leave_due(lookup);
            lookup->owner.done(lookup->owner.queue.ctx);
        }
        all->is_busy = false;
        start_queued(all);
    } while (!TAILQ_EMPTY(&all->due));
}

void mqtt_lookups_tick(struct mqtt_lookups *all)
{
    payload_surveys_expire(&all->surveys, worker_now_ms());
    dispatch(all);
    if (all->running == 0) {
        payload_preview_free(all->preview);
        all->preview = NULL;
    }
    if (pthread_mutex_trylock(&shared.mutex) == 0) {
        memory_hold(BUDGET_SERIES_CACHE, &shared.counted, payload_ties_bytes(all->ties));
        pthread_mutex_unlock(&shared.mutex);
    }
}

/* ---- Lookups ------------------------------------------------------------------------------- */

struct mqtt_lookup *mqtt_lookup_new(struct mqtt_lookups *all, struct payload_history *history,
                                    const struct mqtt_lookup_owner *owner)
{
    struct mqtt_lookup *lookup = malloc(sizeof *lookup);

    if (lookup == NULL) {
        payload_history_free(history);
        return NULL;
    }
    *lookup = (struct mqtt_lookup){.all = all, .owner = *owner, .history = history, .is_new = true};
    return lookup;
}

/* A running read stays in its group, because the batch borrows its history. */
static void cancel(struct read *read)
{
    struct group *group = read->group;

    read->lookup = NULL;
    if (!read->is_running) {
        TAILQ_REMOVE(&group->waiting, read, in_group);
        free_read(read);
        if (group->run == NULL && TAILQ_EMPTY(&group->waiting)) {
            TAILQ_REMOVE(&group->all->queue, group, in_queue);
            free_group(group);
        }
    } else if (--group->awaited == 0 && group->run != NULL) {
        query_abandon(group->run);
        group->result.code = ERR_CANCELED;
        conclude(group);
    }
}

void mqtt_lookup_free(struct mqtt_lookup *lookup)
{
    if (lookup == NULL)
        return;
    while (!LIST_EMPTY(&lookup->reads)) {
        struct read *read = LIST_FIRST(&lookup->reads);

        LIST_REMOVE(read, in_lookup);
        cancel(read);
    }
    leave_due(lookup);
    payload_history_free(lookup->history);
    free(lookup);
}

size_t mqtt_lookup_bytes(const struct mqtt_lookup *lookup)
{
    return lookup != NULL
               ? sizeof *lookup + lookup->read_bytes + payload_history_bytes(lookup->history)
               : 0;
}

bool mqtt_lookup_awaits_writes(const struct mqtt_lookup *lookup)
{
    return lookup->is_new && lookup->history != NULL && lookup->history->is_forgotten;
}

/* Queue the first read, or a survey in its place. Returns ERR_END, or ERR_UNAVAILABLE. */
static enum err add_first(struct mqtt_lookup *lookup, bool may_share, struct payload_survey *survey)
{
    struct read *read;

    payload_history_rewind(lookup->history);
    if ((read = add_read(lookup, lookup->history, may_share)) == NULL) {
        if (survey != NULL)
            payload_survey_end(survey, false);
        return err_set(ERR_UNAVAILABLE, "no memory to read a series");
    }
    read->is_first = true;
    read->group->survey = survey;
    lookup->history = NULL;
    return ERR_END;
}

/* Extend the chain for the queued messages. A quarter of limits.inflight_bytes stays free. */
static void preview(struct mqtt_lookup *lookup)
{
    struct mqtt_lookups *all = lookup->all;
    const struct mqtt_lookup_owner *owner = &lookup->owner;
    uint64_t first = max_u64(owner->number + 1, owner->progress->previewed);
    uint64_t limit = all->worker->node->options.limits.inflight_bytes / 4 * 3;
    uint64_t used = atomic_load_explicit(&all->worker->node->inflight_bytes, memory_order_relaxed);
    struct payload_message message;

    if (used >= limit || !owner->queue.peek(owner->queue.ctx, first, &message))
        return;
    if (all->preview == NULL && (all->preview = payload_preview_new()) == NULL)
        return;
    owner->progress->previewed = payload_preview_extend(
        all->preview, lookup->history, &owner->queue, first, (size_t)((limit - used) / 2));
}

/* Like finish(), this returns ERR_END if it has queued reads. */
static enum err begin(struct mqtt_lookup *lookup)
{
    struct payload_surveys *surveys = &lookup->all->surveys;
    struct payload_history *first = lookup->history, *further;
    struct payload_survey *survey;
    enum err err;

    /* A survey of a busy table is expensive, so it is only for series that come one by one. */
    if (first->next == NULL && payload_surveys_serve(surveys, first))
        return ERR_OK;
    preview(lookup);
    if (first->next == NULL &&
        (survey = payload_surveys_count(surveys, first, worker_now_ms())) != NULL)
        return add_first(lookup, false, survey);
    lookup->is_new = false;
    further = first->next;
    first->next = NULL;
    err = add_first(lookup, true, NULL);
    while (further != NULL) {
        struct payload_history *history = further;

        further = history->next;
        history->next = NULL;
        if (++lookup->owner.progress->reads > WATCHES_MAX)
            payload_history_unwatch(history);
        if (err != ERR_END || add_read(lookup, history, true) == NULL)
            payload_history_free(history);
    }
    return err;
}

/* Act on the result of the first read. Another series of its batch may have caused a failure or
 * filled the page, so it then gets a query of its own. */
static enum err finish(struct mqtt_lookup *lookup, bool is_urgent)
{
    enum err err;

    if (lookup->result.code == ERR_OK && !lookup->is_whole && !lookup->is_alone)
        return add_first(lookup, false, NULL);
    if (lookup->result.code == ERR_OK)
        err_save(&lookup->result, payload_history_end(lookup->history, lookup->is_whole));
    if ((err = lookup->result.code) == ERR_OK)
        return ERR_OK;
    if (!lacks_leader(err) &&
        (is_urgent || (err != ERR_BUSY && err != ERR_TIMEOUT && err != ERR_NO_MEMORY))) {
        if (err == ERR_END || !lookup->is_alone)
            return add_first(lookup, false, NULL);
        if (!lookup->history->is_review) /* A review moves no row. */
            log_every(60000, LOG_WARN,
                      "mqtt: could not check whether a timestamp is taken, so a row was stored a "
                      "microsecond later, perhaps for the second time: %s",
                      lookup->result.detail);
        if (payload_history_guess(lookup->history) == ERR_OK)
            return ERR_OK;
    }
    return err_set(ERR_UNAVAILABLE, "cannot read the rows of a series: %s", lookup->result.detail);
}

enum err mqtt_lookup_poll(struct mqtt_lookup *lookup, bool is_urgent)
{
    enum err err = ERR_END;

    while (err == ERR_END && LIST_EMPTY(&lookup->reads)) {
        leave_due(lookup);
        err = lookup->is_new ? begin(lookup) : finish(lookup, is_urgent);
        if (err == ERR_END)
            start_queued(lookup->all);
    }
    return err;
}
