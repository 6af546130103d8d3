#include "node/rules/evaluate/alarm_changes.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/query/marker.h"

enum { PAGE_BYTES = 1 << 20, PAGE_BYTES_MIN = 16 << 10 };

/* ---- Requests ------------------------------------------------------------------------------ */

static void make_query(const struct alarm_changes_reader *reader, uint32_t shard,
                       uint32_t page_bytes, struct query *query)
{
    uint64_t before = reader->positions[shard].before, since = before != 0 ? before - 1 : 0;
    bool has_rows = reader->only_straddling ? since != 0 : before != 0;

    query->database = reader->query->database;
    query->table = reader->query->table;
    query->where_count = reader->query->where_count;
    memcpy(query->where, reader->query->where, sizeof query->where);
    for (uint32_t i = 0; i < reader->fields->count; i++) {
        if (!marker_is_field(reader->fields->all[i].name))
            query->fields[query->field_count++] = reader->fields->all[i].name;
    }
    /* Without a position, the query only fetches the shard's log index. */
    query->from_ns = has_rows ? 1 : INT64_MAX - 1;
    query->to_ns = has_rows ? max_i64(reader->to_ns, 2) : INT64_MAX;
    query->page = (struct query_page){.on = true, .shard = shard, .series_last = UINT32_MAX};
    query->changes = (struct query_changes){.on = true,
                                            .since = since,
                                            .upto = reader->only_straddling ? max_u64(since, 1) : 0,
                                            .page_bytes = page_bytes};
}

/* The first page is nearly always the only one, so all shards are queried at once. */
static enum err request_all(struct alarm_changes_reader *reader, struct job_env *env)
{
    uint64_t share = (env->memory.limit - env->memory.used) / 4 / env->shards;
    uint32_t page_bytes = (uint32_t)min_u64(max_u64(share, PAGE_BYTES_MIN), PAGE_BYTES);

    reader->requests = job_memory_take(&env->memory, env->shards, sizeof *reader->requests,
                                       "the late rows of an alarm");
    if (reader->requests == NULL)
        return env->memory.refused;
    for (uint32_t shard = 0; shard < env->shards; shard++)
        make_query(reader, shard, page_bytes, &reader->requests[shard].query);
    env->requests = reader->requests;
    env->request_count = env->shards;
    return ERR_OK;
}

/* Make a request that for its next page, or return false if there is none. A query has one range of
 * time, so the rest of a series needs a query of its own. */
static bool turn_page(struct alarm_changes_reader *reader, struct job_request *request,
                      bool has_old_rows)
{
    struct query *query = &request->query;
    struct query_place next = request->next;

    if (next.series == QUERY_PLACE_END && query->page.series_last == UINT32_MAX)
        return false;
    reader->has_skipped |= has_old_rows || reader->rows > ALARM_CHANGES_ROWS_MAX;
    if (reader->rows > ALARM_CHANGES_ROWS_MAX)
        return false;
    if (next.series == QUERY_PLACE_END)
        next = (struct query_place){query->page.series_last + 1, INT64_MIN};
    query->from_ns = reader->has_skipped ? max_i64(reader->horizon_ns, 1) : 1;
    query->page.series_first = next.series;
    query->page.series_last = next.time_ns > query->from_ns ? next.series : UINT32_MAX;
    query->from_ns = min_i64(max_i64(query->from_ns, next.time_ns), query->to_ns - 1);
    return true;
}

/* ---- Pages --------------------------------------------------------------------------------- */

static bool begins_series(const struct columns *page, uint32_t row)
{
    for (uint32_t i = 1; row > 0 && i < page->count; i++) {
        const struct column *tag = &page->columns[i];

        if (tag->kind == COLUMN_TAG &&
            (tag->present[row] != tag->present[row - 1] ||
             (tag->present[row] &&
              !slice_equal(columns_text(tag, row), columns_text(tag, row - 1)))))
            return true;
    }
    return row == 0;
}

static int compare_tags(const void *left, const void *right)
{
    return slice_compare(((const struct tag *)left)->name, ((const struct tag *)right)->name);
}

static enum err enter_series(const struct alarm_changes_reader *reader, const struct columns *page,
                             uint32_t row)
{
    struct tag tags[TAG_COUNT_MAX];
    uint32_t count = 0;

    for (uint32_t i = 1; i < page->count && count < TAG_COUNT_MAX; i++) {
        const struct column *tag = &page->columns[i];

        if (tag->kind == COLUMN_TAG && tag->present[row] && columns_text(tag, row).size > 0)
            tags[count++] = (struct tag){slice_from_text(tag->name), columns_text(tag, row)};
    }
    qsort(tags, count, sizeof *tags, compare_tags);
    return reader->enter(reader->ctx, tags, count, (int64_t)page->columns[0].values[row]);
}

static const struct column *find_field(const struct columns *page, const struct job_field *field)
{
    for (uint32_t i = 1; i < page->count; i++) {
        if (page->columns[i].kind == COLUMN_FIELD &&
            strcmp(page->columns[i].name, field->name) == 0)
            return &page->columns[i];
    }
    return NULL;
}

static struct scan_value value_of(const struct column *column, uint32_t row)
{
    struct scan_value value = {.type = column->type, .bits = column->values[row]};

    if (column->type == FIELD_STRING) {
        value.text = columns_text(column, row).data;
        value.size = (uint32_t)columns_text(column, row).size;
    }
    return value;
}

static enum err take_page(struct alarm_changes_reader *reader, const struct columns *page,
                          bool *has_old_rows)
{
    const struct column *fields[ALARM_FIELDS_MAX];
    uint32_t count = reader->fields->count;
    enum err err;

    if (page->rows > 0 && (page->count == 0 || page->columns[0].kind != COLUMN_TIME))
        return err_set(ERR_INVALID, "a shard sent its changed rows without their times");
    for (uint32_t i = 0; i < count; i++)
        fields[i] = find_field(page, &reader->fields->all[i]);
    for (uint32_t row = 0; row < page->rows; row++) {
        int64_t time_ns = (int64_t)page->columns[0].values[row];
        uint32_t at = 0;

        if (begins_series(page, row) && (err = enter_series(reader, page, row)) != ERR_OK)
            return err;
        while (at < count && (fields[at] == NULL || !fields[at]->present[row]))
            at++;
        if (at < count)
            reader->take(reader->ctx, time_ns, value_of(fields[at], row), at);
        *has_old_rows |= time_ns < reader->horizon_ns;
    }
    reader->rows += page->rows;
    return ERR_OK;
}

enum err alarm_changes_step(struct alarm_changes_reader *reader, struct job_env *env,
                            enum job_next *ret_next)
{
    struct job_request *request;
    bool has_old_rows = false;
    enum err err;

    *ret_next = JOB_REQUEST;
    if (reader->requests == NULL)
        return request_all(reader, env);
    CHECK(reader->shard < env->shards);
    request = &reader->requests[reader->shard];
    if ((err = take_page(reader, &request->columns, &has_old_rows)) != ERR_OK)
        return err;
    job_request_clear(env, request);
    /* After a recovery, the index can be lower than before. */
    if (request->query.changes.upto == 0 && request->state.applied_index != 0) {
        request->query.changes.upto = request->state.applied_index;
        reader->positions[reader->shard].after = request->state.applied_index + 1;
    }
    reader->has_skipped |= request->outcome.code != ERR_OK;
    if (request->outcome.code == ERR_OK && turn_page(reader, request, has_old_rows)) {
        env->requests = request;
        env->request_count = 1;
    } else {
        *ret_next = ++reader->shard < env->shards ? JOB_MORE : JOB_DONE;
    }
    return ERR_OK;
}

void alarm_changes_fini(struct alarm_changes_reader *reader, struct job_env *env)
{
    for (uint32_t shard = 0; reader->requests != NULL && shard < env->shards; shard++)
        job_request_clear(env, &reader->requests[shard]);
    job_memory_free(&env->memory, reader->requests);
    reader->requests = NULL;
}
