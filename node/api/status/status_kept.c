#include "node/api/status/status_kept.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/monitoring/problem.h"
#include "client/common/protocol/dead_letter_budget.h"
#include "node/cluster/replica/replica.h"
#include "node/cluster/routing/query.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/integers.h"
#include "storage/query/columns.h"
#include "storage/query/row_filter.h"

#define SUBJECT "kept messages"

enum {
    PAUSE_MIN_MS = 2000,
    PAUSE_MAX_MS = 60000,
    PAUSE_FACTOR = 20, /* A pause is this many times as long as its round. */
    /* A measurement visits all series. Without a change, it waits this many times as long. */
    MEASURE_FACTOR = 1000,
    TIMEOUT_MS = 30000,
    DISK_PARTS = 20,
    TEST_DISK_BYTES = 40 * 1024 * 1024,
};

/* What is counted of each policy. */
enum count { OUTSTANDING, ALL };

/* What the rounds have found. It is zeroed on other nodes than the meta leader. */
struct found {
    json_t *counts;   /* Owned: by policy, an array of its counts. */
    bool is_measured; /* The rest is valid. */
    int64_t total;    /* The number of all letters at that time. */
    uint64_t bytes, head_rows;
};

struct watch {
    struct part part;
    struct worker *worker;
    struct found found;
    uint64_t due_ms,
        measure_ms; /* When the next round, and a measurement at the latest, are due. */

    /* The round in progress. */
    json_t *counts; /* Owned; NULL: there is none. */
    void *at;       /* The policy that is being counted; NULL: the bytes are being measured. */
    enum count which;
    int64_t total;
    uint64_t began_ms;

    /* Its query. */
    struct query_run *run;
    bool is_waiting, has_failed;
    uint64_t started_ms, count, bytes, head_rows;
};

/* ---- Queries ------------------------------------------------------------------------------- */

static uint64_t number_at(const struct columns *columns, const char *field, uint32_t row)
{
    const struct column *column = columns_find(columns, COLUMN_FIELD, field);

    return column != NULL && column->present[row] ? column->values[row] : 0;
}

static int64_t count_of(const json_t *counts, enum count which)
{
    return json_integer_value(json_array_get(counts, which));
}

/* Deleted rows take their bytes until they are erased, which must not cost further messages. A
 * letter may have a second row, which a replay has written. */
static uint64_t live_bytes(const struct watch *watch, struct slice policy, uint64_t bytes,
                           uint64_t rows)
{
    struct policy_storage name = {0};
    uint64_t live;

    (void)policy_join(policy, slice_from_text(""), &name);
    live = 2 * (uint64_t)count_of(json_object_get(watch->counts, name.text), ALL);
    return live >= rows ? bytes : bytes / rows * live;
}

static void take_columns(void *ctx, struct buf *encoded)
{
    struct watch *watch = ctx;
    struct columns columns = {0};
    const struct column *names;

    watch->has_failed |= columns_decode(encoded->bytes, encoded->size, &columns) != ERR_OK;
    names = columns_find(&columns, COLUMN_TAG, "database");
    for (uint32_t row = 0; row < columns.rows; row++) {
        if (watch->at != NULL) {
            watch->count += number_at(&columns, "replayed", row);
        } else if (names != NULL && dead_letter_key_is_policy(columns_text(names, row))) {
            watch->bytes +=
                live_bytes(watch, columns_text(names, row), number_at(&columns, "bytes", row),
                           number_at(&columns, "rows", row));
            watch->head_rows += number_at(&columns, "head_rows", row);
        }
    }
    columns_fini(&columns);
}

static void take_end(void *ctx, const struct message_query_end *end)
{
    struct watch *watch = ctx;

    watch->has_failed |= end->code != ERR_OK && end->code != ERR_NOT_FOUND;
    watch->is_waiting = false;
    watch->run = NULL;
}

static void start_query(struct watch *watch)
{
    struct query_sink sink = {.ctx = watch, .batch = take_columns, .end = take_end};
    struct query query = {.database = DEAD_LETTER_POLICY, /* A measurement takes any name. */
                          .table = "",
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX,
                          .about = QUERY_DATABASES};
    struct bytes filter = {0}, copy = {0};
    struct message_query message;

    CHECK(!watch->is_waiting);
    if (watch->at != NULL && watch->which == OUTSTANDING) {
        row_filter_put_text(&filter, ROW_FILTER_FIELD, slice_from_text("replayed"));
        row_filter_put_bits(&filter, ROW_FILTER_BOOL, false);
        row_filter_put(&filter, ROW_FILTER_EQUAL);
        query.filter = bytes_text(&filter);
    }
    if (watch->at != NULL) {
        query.database = json_object_iter_key(watch->at);
        query.table = DEAD_LETTER_TABLE;
        query.fields[query.field_count++] = "replayed";
        query.about = QUERY_ROWS;
        query.agg = QUERY_COUNT;
    }
    message_put_query(&query, 0, TIMEOUT_MS, &copy);
    watch->is_waiting = true;
    watch->has_failed = false;
    watch->started_ms = worker_now_ms();
    watch->count = watch->bytes = watch->head_rows = 0;
    if (filter.failed || copy.failed ||
        message_get_query(copy.data, copy.size, &message) != ERR_OK ||
        query_start(watch->worker, &message, &sink, &watch->run) != ERR_OK) {
        watch->is_waiting = false;
        watch->has_failed = true;
    }
    bytes_fini(&copy);
    bytes_fini(&filter);
}

/* ---- Rounds -------------------------------------------------------------------------------- */

static void end_round(struct watch *watch, uint64_t now_ms)
{
    uint64_t pause_ms = PAUSE_FACTOR * (now_ms - min_u64(watch->began_ms, now_ms));

    json_decref(watch->found.counts);
    watch->found.counts = watch->counts;
    watch->counts = NULL;
    watch->due_ms = now_ms + min_u64(max_u64(pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
}

static void begin_round(struct watch *watch, uint64_t now_ms)
{
    const struct schema_map *map = &watch->worker->schema;

    watch->counts = json_object();
    watch->which = OUTSTANDING;
    watch->total = 0;
    watch->began_ms = now_ms;
    for (uint32_t i = 0; i < schema_map_live_count(map); i++) {
        const char *name = schema_map_live(map, i)->name;
        const json_t *last = json_object_get(watch->found.counts, name);

        if (dead_letter_key_is_policy(slice_from_text(name)))
            (void)json_object_set_new_nocheck(watch->counts, name,
                                              last != NULL ? json_deep_copy(last)
                                                           : json_pack("[i, i]", 0, 0));
    }
    if ((watch->at = json_object_iter(watch->counts)) != NULL) {
        start_query(watch);
        return;
    }
    end_round(watch, now_ms);
    watch->found = (struct found){.counts = watch->found.counts, .is_measured = true, .total = -1};
}

static void take_count(struct watch *watch, uint64_t now_ms)
{
    json_t *count = json_array_get(json_object_iter_value(watch->at), watch->which);

    if (!watch->has_failed)
        (void)json_integer_set(count, (json_int_t)watch->count);
    if (watch->which == ALL) {
        watch->total += json_integer_value(count);
        watch->at = json_object_iter_next(watch->counts, watch->at);
    }
    watch->which = watch->which == ALL ? OUTSTANDING : ALL;
    if (watch->at != NULL || watch->total != watch->found.total || now_ms >= watch->measure_ms)
        start_query(watch);
    else
        end_round(watch, now_ms);
}

static void take_measurement(struct watch *watch, uint64_t now_ms)
{
    uint64_t took_ms = now_ms - min_u64(watch->started_ms, now_ms);
    /* A compaction may free bytes, and the ports may be waiting for them. */
    bool is_short = watch->bytes >= dead_letter_budget_space().bound / 2;

    if (!watch->has_failed) {
        watch->found =
            (struct found){watch->found.counts, true, watch->total, watch->bytes, watch->head_rows};
        watch->measure_ms = is_short ? 0 : now_ms + MEASURE_FACTOR * took_ms;
    }
    end_round(watch, now_ms);
}

/* ---- The part ------------------------------------------------------------------------------ */

static void cancel(struct part *part)
{
    struct watch *watch = CONTAINER_OF(part, struct watch, part);

    if (watch->run != NULL)
        query_abandon(watch->run);
    watch->run = NULL;
    watch->is_waiting = false;
    watch->due_ms = watch->measure_ms = 0;
    json_decref(watch->counts);
    json_decref(watch->found.counts);
    watch->counts = NULL;
    watch->found = (struct found){0};
}

static void tick(struct part *part, uint64_t now_ms)
{
    struct watch *watch = CONTAINER_OF(part, struct watch, part);

    if (watch->worker->phase != WORKER_RUNNING ||
        !replica_leads(replica_of(watch->worker->node, META_GROUP)))
        cancel(part);
    else if (watch->counts == NULL && now_ms >= watch->due_ms)
        begin_round(watch, now_ms);
}

/* Go on with a round whose query has ended. */
static void flush(struct part *part)
{
    struct watch *watch = CONTAINER_OF(part, struct watch, part);

    while (watch->counts != NULL && !watch->is_waiting) {
        if (watch->at != NULL)
            take_count(watch, worker_now_ms());
        else
            take_measurement(watch, worker_now_ms());
    }
}

static void free_watch(struct part *part)
{
    free(CONTAINER_OF(part, struct watch, part));
}

static const struct part_ops ops = {
    .flush = flush, .tick = tick, .cancel = cancel, .free = free_watch};

enum err status_kept_open(struct worker *worker)
{
    struct watch *watch;

    if (worker->number != 0)
        return ERR_OK;
    if ((watch = calloc(1, sizeof *watch)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to watch the kept messages");
    watch->worker = worker;
    part_add(&worker->parts, &watch->part, &ops);
    return ERR_OK;
}

static const struct found *found_by(const struct worker *worker)
{
    return &CONTAINER_OF(part_find(&worker->parts, &ops), struct watch, part)->found;
}

/* ---- Problems ------------------------------------------------------------------------------ */

static void add_outstanding(json_t *list, const char *policy, int64_t count)
{
    char database[NAME_SIZE_MAX + 1], remedy[2 * NAME_SIZE_MAX + 256];

    (void)snprintf(database, sizeof database, "%.*s",
                   (int)policy_owner(slice_from_text(policy)).size, policy);
    (void)snprintf(remedy, sizeof remedy,
                   "millrace mqtt status has the causes. Remove them and run millrace mqtt replay "
                   "--db '%s', or dismiss the messages with millrace delete --db '%s' "
                   "--table " DEAD_LETTER_TABLE " --all",
                   database, policy);
    (void)problem_add(list,
                      (struct problem){.kind = PROBLEM_FLOW_WARNING,
                                       .subject = SUBJECT,
                                       .database = database,
                                       .is_private = true,
                                       .count = count,
                                       .remedy = remedy},
                      "%" PRId64 " %s neither replayed nor dismissed", count,
                      count == 1 ? "message is" : "messages are");
}

void status_kept_add_findings(const struct worker *worker, json_t *list)
{
    const struct found *found = found_by(worker);
    uint64_t bound = dead_letter_budget_space().bound;
    const char *policy;
    json_t *counts;

    json_object_foreach(found->counts, policy, counts)
    {
        if (count_of(counts, OUTSTANDING) > 0)
            add_outstanding(list, policy, count_of(counts, OUTSTANDING));
    }
    if (bound > 0 && found->bytes >= bound / 2)
        (void)problem_add(
            list,
            (struct problem){.kind = PROBLEM_LIMIT,
                             .subject = SUBJECT,
                             .remedy = "replay them, and remove them with millrace delete --db "
                                       "DATABASE/" DEAD_LETTER_POLICY " --table " DEAD_LETTER_TABLE
                                       " --if 'replayed = true', or with --all"},
            "they take %" PRIu64 " of %" PRIu64 " MiB, beyond which further ones are lost, so "
            "each client now has a daily share",
            found->bytes >> 20, bound >> 20);
}

/* ---- The space ------------------------------------------------------------------------------ */

struct status_tasks_kept status_kept_summary(const struct worker *worker, int64_t disk_bytes)
{
    const struct found *found = found_by(worker);

    if (FAULT("kept.small_disk"))
        disk_bytes = TEST_DISK_BYTES;
    return (struct status_tasks_kept){.bound = (uint64_t)max_i64(disk_bytes, 0) / DISK_PARTS,
                                      .is_measured = found->is_measured,
                                      .bytes = found->bytes,
                                      .is_sealed = found->head_rows == 0};
}

void status_kept_share(const struct node *node, uint64_t now_ms)
{
    struct dead_letter_space space = dead_letter_budget_space(); /* It outlasts an election. */

    space.bound = 0;
    MEMBERS_EACH (slot, id, &node->members) {
        struct status_tasks_kept kept = status_tasks_summary(id, now_ms).kept;

        if (kept.bound > 0 && (space.bound == 0 || kept.bound < space.bound))
            space.bound = kept.bound;
        if (kept.is_measured) {
            space.bytes = kept.bytes;
            space.is_sealed = kept.is_sealed;
        }
    }
    dead_letter_budget_set_space(space);
}
