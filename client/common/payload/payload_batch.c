#include "client/common/payload/payload_batch.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* The sizes of the ranges of age that share a batch double from this on. */
#define AGE_UNIT_NS (2 * NS_PER_S)

enum { WATCHED_MAX = 256 }; /* Each of these histories reads five minutes of its series. */

struct member {
    uint64_t tags_hash;
    struct payload_history *history; /* Borrowed. */
    bool has_rows;
};

struct payload_batch {
    struct member *members; /* Owned. payload_batch_query() sorts them by their hash. */
    uint32_t count, capacity;
    size_t pattern_size; /* An upper bound for the size of all patterns. */
    size_t bytes, bytes_max;
    uint64_t last_hash;                    /* The tags of the latest row. */
    bool is_full;                          /* Later rows were ignored. */
    struct bytes patterns[QUERY_TAGS_MAX]; /* Owned. */
};

/* ---- Joining ------------------------------------------------------------------------------- */

static uint64_t age_class(const struct payload_history *history)
{
    int64_t age = (history->arrival_ns / 2 - history->query_from_ns / 2) / (AGE_UNIT_NS / 2);

    return age == 0 ? 0 : 2 * (uint64_t)__builtin_clzll((uint64_t)llabs(age)) + (age < 0);
}

uint64_t payload_batch_key(const struct payload_history *history)
{
    uint64_t key = payload_history_hash(history->database, slice_from_text(history->table));

    for (uint32_t i = 0; i < history->where_count; i++)
        key = payload_history_hash(history->where[i].name,
                                   (struct slice){(const char *)&key, sizeof key});
    return key + age_class(history) + (uint64_t)history->query_to_ns;
}

struct payload_batch *payload_batch_new(struct payload_history *first, size_t bytes_max)
{
    struct payload_batch *batch = calloc(1, sizeof *batch);

    if (batch == NULL || !payload_batch_join(batch, first)) {
        free(batch);
        return NULL;
    }
    batch->bytes_max = bytes_max;
    return batch;
}

void payload_batch_free(struct payload_batch *batch)
{
    if (batch == NULL)
        return;
    for (uint32_t i = 0; i < QUERY_TAGS_MAX; i++)
        bytes_fini(&batch->patterns[i]);
    free(batch->members);
    free(batch);
}

/* Devices choose the names, so equal keys do not prove this. */
static bool is_alike(const struct payload_history *a, const struct payload_history *b)
{
    bool is_equal = a->where_count == b->where_count && a->query_to_ns == b->query_to_ns &&
                    strcmp(a->database, b->database) == 0 && strcmp(a->table, b->table) == 0;

    for (uint32_t i = 0; is_equal && i < a->where_count; i++)
        is_equal = strcmp(a->where[i].name, b->where[i].name) == 0;
    return is_equal;
}

bool payload_batch_join(struct payload_batch *batch, struct payload_history *history)
{
    uint32_t count_max = history->rival.time_ns != 0 ? WATCHED_MAX : PAYLOAD_BATCH_MAX;
    size_t size = batch->pattern_size;

    for (uint32_t i = 0; i < history->where_count; i++)
        size += query_keys_word_size(history->where[i].value);
    if (batch->count > 0 && (batch->count >= count_max || size > QUERY_PATTERN_MAX ||
                             !is_alike(batch->members->history, history)))
        return false;
    if (batch->count == batch->capacity) {
        uint32_t capacity = 2 * batch->capacity + 8;
        struct member *members = reallocarray(batch->members, capacity, sizeof *members);

        if (members == NULL)
            return false;
        batch->members = members;
        batch->capacity = capacity;
    }
    batch->members[batch->count++] =
        (struct member){.tags_hash = history->tags_hash, .history = history};
    batch->pattern_size = size;
    return true;
}

/* ---- The query ----------------------------------------------------------------------------- */

/* Extend the first member's condition on a tag to the values of all. False: there is no memory. */
static bool widen(struct payload_batch *batch, uint32_t tag, struct query_match *condition)
{
    struct bytes *pattern = &batch->patterns[tag];
    bool differs = false;

    for (uint32_t i = 1; i < batch->count && !differs; i++)
        differs = strcmp(batch->members[i].history->where[tag].value, condition->value) != 0;
    if (!differs)
        return true;
    for (uint32_t i = 0; i < batch->count; i++)
        query_keys_put_word(pattern, batch->members[i].history->where[tag].value);
    condition->value = (const char *)pattern->data;
    condition->op = QUERY_MATCHES;
    return !pattern->failed;
}

static int compare_members(const void *left, const void *right)
{
    const struct member *a = left, *b = right;

    return a->tags_hash < b->tags_hash ? -1 : a->tags_hash > b->tags_hash;
}

enum err payload_batch_query(struct payload_batch *batch, struct query *ret_query)
{
    struct query query;

    CHECK(batch->patterns->size == 0);
    payload_history_query(batch->members->history, &query);
    for (uint32_t i = 0; i < query.where_count; i++) {
        if (!widen(batch, i, &query.where[i]))
            return err_set(ERR_NO_MEMORY, "no memory to read %u series", batch->count);
    }
    for (uint32_t i = 1; i < batch->count; i++)
        query.from_ns = min_i64(query.from_ns, batch->members[i].history->query_from_ns);
    query_keys_add_hint(&query);
    qsort(batch->members, batch->count, sizeof *batch->members, compare_members);
    *ret_query = query;
    return ERR_OK;
}

/* ---- The response -------------------------------------------------------------------------- */

/* The first member whose hash is not lower. Several sources may wait for one series. */
static struct member *first_of(const struct payload_batch *batch, uint64_t tags_hash)
{
    uint32_t low = 0, high = batch->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (batch->members[middle].tags_hash < tags_hash)
            low = middle + 1;
        else
            high = middle;
    }
    return batch->members + low;
}

static bool continues_series(const struct columns *columns, uint32_t row)
{
    for (const struct column *column = columns->columns; column < columns->columns + columns->count;
         column++) {
        if (column->kind == COLUMN_TAG &&
            !slice_equal(payload_history_text(column, row), payload_history_text(column, row - 1)))
            return false;
    }
    return true;
}

/* Add consecutive rows of one series. */
static void add_rows(struct payload_batch *batch, const struct columns *columns, uint32_t first,
                     uint32_t end)
{
    batch->last_hash = payload_history_tags_hash(columns, first);
    for (struct member *member = first_of(batch, batch->last_hash);
         member < batch->members + batch->count && member->tags_hash == batch->last_hash &&
         !batch->is_full;
         member++) {
        size_t before = member->history->cells.capacity;

        payload_history_add_rows(member->history, columns, first, end);
        member->has_rows = true;
        batch->bytes += member->history->cells.capacity - before;
        batch->is_full = batch->count > 1 && batch->bytes > batch->bytes_max;
    }
}

void payload_batch_add(struct payload_batch *batch, const struct columns *columns)
{
    if (columns->count == 0 || columns->columns[0].kind != COLUMN_TIME)
        return;
    for (uint32_t first = 0, end = 1; end <= columns->rows && !batch->is_full; end++) {
        if (end == columns->rows || !continues_series(columns, end)) {
            add_rows(batch, columns, first, end);
            first = end;
        }
    }
}

bool payload_batch_completes(const struct payload_batch *batch,
                             const struct payload_history *history, bool is_whole)
{
    return (is_whole && !batch->is_full) || (history->tags_hash != batch->last_hash &&
                                             first_of(batch, history->tags_hash)->has_rows);
}
