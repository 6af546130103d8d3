#include "client/cli/rewrite/rewrite_job.h"

#include <stdlib.h>

#include "client/lib/client_policy.h"
#include "client/lib/query.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"

enum { FLOOR_MARGIN_S = 10 };
enum { COUNT_TIMEOUT_MS = 600000, TAKE_TRIES = 8 };

/* ---- Opening ------------------------------------------------------------------------------- */

static enum err find_policy(struct rewrite_job *job)
{
    enum err err = client_policy_resolve(job->m, job->m->database, &job->storage);

    if (err == ERR_OK)
        err = (enum err)millrace_databases(job->m, &job->databases, &job->database_count);
    for (size_t i = 0; err == ERR_OK && i < job->database_count; i++) {
        const struct millrace_database *database = &job->databases[i];
        struct slice name = slice_from_text(database->name);
        struct slice policy = slice_from_text(client_policy_name(database));

        if (strcmp(client_policy_storage(database), job->storage.text) != 0)
            continue;
        job->limits = database;
        if (strchr(database->name, '/') != NULL)
            policy.size = 0;
        return policy_join(name, policy, &job->policy)
                   ? ERR_OK
                   : err_set(ERR_TOO_LARGE, "the name of the database is too long");
    }
    return err != ERR_OK ? err
                         : err_set(ERR_NOT_FOUND, "there is no database \"%s\"", job->m->database);
}

static void describe_selection(struct rewrite_job *job)
{
    const struct rewrite_request *request = job->request;

    for (; job->where_count < request->rows.conditions.count; job->where_count++) {
        const struct millrace_condition *condition = &request->rows.where[job->where_count];
        bool is_negated = condition->op[0] == '!';

        job->where[job->where_count] = (struct query_match){
            condition->tag, condition->value, is_negated ? QUERY_NOT_EQUAL : QUERY_EQUAL};
        bytes_put_slice(&job->conditions, slice_from_text(condition->tag));
        bytes_put_u8(&job->conditions, is_negated);
        bytes_put_slice(&job->conditions, slice_from_text(condition->value));
    }
    if (request->field != NULL)
        job->fields[job->field_count++] = request->field;
    for (uint32_t i = 0; i < request->field_count && !rewrite_request_moves_rows(request); i++) {
        job->fields[i] = request->fields[i].name;
        job->field_count = i + 1;
        if (rewrite_request_is_in_place(request)) {
            bytes_put_slice(&job->scales, slice_from_text(request->fields[i].name));
            bytes_put_u64(&job->scales, float_to_bits(request->fields[i].scale.factor));
        }
    }
    rewrite_request_put(request, REWRITE_ALL, &job->options);
}

enum err rewrite_job_open(struct rewrite_job *job)
{
    const struct cli_select *rows = &job->request->rows;
    struct rewrite_progress *progress = &job->progress;
    enum err err = rewrite_record_load(job->m, &job->records); /* It needs the admin role. */

    job->shards = io_shards(job->m->io);
    if (err == ERR_OK)
        err = find_policy(job);
    if (err == ERR_OK)
        err = names_new(policy_storage_name(&job->storage), job->shards, &job->names);
    if (err != ERR_OK)
        return err;
    job->floor_ns = INT64_MIN;
    job->seen = calloc(job->shards, sizeof *job->seen);
    describe_selection(job);
    if (job->seen == NULL || job->options.failed || job->conditions.failed || job->scales.failed)
        return err_set(ERR_NO_MEMORY, "the options of a rewrite");
    /* The other texts are shorter than the options. */
    if (job->options.size > REWRITE_TEXT_MAX || strlen(rows->table) > NAME_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "the options are too long: divide them among commands");
    *progress = (struct rewrite_progress){
        .entry = {.storage = policy_storage_name(&job->storage),
                  .table = slice_from_text(rows->table),
                  .options = bytes_text(&job->options),
                  .conditions = bytes_text(&job->conditions),
                  .scales = bytes_text(&job->scales),
                  .from_ns = rows->from_ns,
                  .to_ns = rows->to_ns,
                  .time_ns = rows->now_ns},
        .site = atomic_load_explicit(&job->m->io->cluster, memory_order_relaxed) +
                atomic_load_explicit(&job->m->io->site_era, memory_order_relaxed),
        .newest_ns = INT64_MIN};
    rand_entropy(&progress->id, sizeof progress->id);
    progress->owner = progress->id;
    return ERR_OK;
}

void rewrite_job_close(struct rewrite_job *job)
{
    names_free(job->names);
    free(job->seen);
    mark_call_fini(&job->mark);
    rewrite_record_fini(&job->records);
    bytes_fini(&job->options);
    bytes_fini(&job->conditions);
    bytes_fini(&job->scales);
    bytes_fini(&job->why);
    free(job->databases);
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* Rows are rejected by their age, before the cutoff reaches them. */
int64_t rewrite_job_floor(const struct rewrite_job *job)
{
    uint64_t retention_ns = job->limits->retention_ns;

    if (retention_ns == 0 || retention_ns > INT64_MAX)
        return job->floor_ns;
    return max_i64(job->floor_ns,
                   clk_wall_ns() - (int64_t)retention_ns + FLOOR_MARGIN_S * (int64_t)NS_PER_S);
}

struct changes_range rewrite_job_range(struct rewrite_job *job, uint32_t shard)
{
    return (struct changes_range){.storage = job->storage.text,
                                  .shard = shard,
                                  .from_ns =
                                      max_i64(job->progress.entry.from_ns, rewrite_job_floor(job)),
                                  .to_ns = job->progress.entry.to_ns,
                                  .continuity = &job->continuity};
}

static uint64_t sum_counts(const struct columns *counts)
{
    uint64_t sum = 0;

    for (const struct column *column = counts->columns; column < counts->columns + counts->count;
         column++)
        for (uint32_t row = 0; column->kind == COLUMN_FIELD && row < counts->rows; row++)
            sum += column->present[row] ? column->values[row] : 0;
    return sum;
}

struct query *rewrite_job_count_query(struct rewrite_job *job, int64_t from_ns, int64_t to_ns)
{
    struct changes_range range = {.storage = job->storage.text, .from_ns = from_ns, .to_ns = to_ns};
    struct query *query = changes_reader_query(&range, job->request->rows.table);

    if (query == NULL)
        return NULL;
    query->agg = QUERY_COUNT;
    query->filter = job->request->filter;
    query->where_count = job->where_count;
    query->field_count = job->field_count;
    memcpy(query->where, job->where, sizeof job->where);
    memcpy(query->fields, job->fields, sizeof job->fields);
    return query;
}

enum err rewrite_job_fetch(struct rewrite_job *job, const struct query *query,
                           struct millrace_result *result)
{
    return query_fetch(&(struct query_requester){.m = job->m, .timeout_ms = COUNT_TIMEOUT_MS},
                       query, result);
}

enum err rewrite_job_add_count(struct rewrite_job *job, const struct query *query, uint64_t *count)
{
    struct millrace_result result = {0};
    enum err err = query->from_ns < query->to_ns ? rewrite_job_fetch(job, query, &result) : ERR_OK;

    *count += err == ERR_OK ? sum_counts(&result.columns) : 0;
    result_fini(&result);
    return err;
}

enum err rewrite_job_count(struct rewrite_job *job, struct query *query, uint64_t *ret_count)
{
    uint64_t count = 0;
    enum err err = ERR_OK;

    if (query == NULL)
        return ERR_NO_MEMORY;
    for (; err == ERR_OK && query->page.shard < job->shards; query->page.shard++)
        err = rewrite_job_add_count(job, query, &count);
    free(query);
    if (err == ERR_OK)
        *ret_count = count;
    return err;
}

/* ---- Progress ------------------------------------------------------------------------------ */

enum err rewrite_job_save(struct rewrite_job *job, const char *event)
{
    enum err err;

    REWRITE_STEP();
    err = rewrite_record_save(job->m, &job->records, &job->progress, event);
    REWRITE_STEP();
    return err;
}

static enum err call_mark(struct rewrite_job *job, uint32_t shard, enum mark_op op,
                          struct mark mark)
{
    enum err err = mark_call_within(job->m, &job->continuity,
                                    &(struct mark_request){.shard = shard, .op = op, .mark = mark},
                                    &job->mark);

    return err == ERR_SEQUENCE ? err_wrap(err, REWRITE_TAKEN_OVER) : err;
}

/* The mark as it was loaded, for a request that replaces it. */
static struct mark mark_of(const struct rewrite_job *job)
{
    struct mark mark = mark_initial((struct mark_key){job->progress.entry.storage, MARK_POSITION,
                                                      slice_from_text(REWRITE_MARK_NAME)});

    mark.version = job->mark.mark.version;
    return mark;
}

/* Load the mark, and with it the shard's latest log index. */
static enum err load_mark(struct rewrite_job *job, uint32_t shard, bool *ret_is_own)
{
    enum err err = call_mark(job, shard, MARK_GET, mark_of(job));

    *ret_is_own = err == ERR_OK && rewrite_record_get_cursor(job->mark.mark.state, &job->cursor) &&
                  job->cursor.id == job->progress.id;
    return err;
}

static enum err set_mark(struct rewrite_job *job, uint32_t shard, uint64_t since, uint64_t upto)
{
    struct mark mark = mark_of(job);
    struct bytes state = {0};
    enum err err;

    REWRITE_STEP();
    job->cursor.owner = job->progress.owner;
    rewrite_record_put_cursor(&job->cursor, &state);
    mark.state = bytes_text(&state);
    mark.ranges[0].since = since;
    mark.ranges[0].upto = upto;
    err = state.failed ? err_set(ERR_NO_MEMORY, "a mark") : call_mark(job, shard, MARK_SET, mark);
    bytes_fini(&state);
    return err;
}

enum err rewrite_job_save_cursor(struct rewrite_job *job, uint32_t shard)
{
    return set_mark(job, shard, job->mark.mark.ranges[0].since, job->mark.mark.ranges[0].upto);
}

static enum err take_mark(struct rewrite_job *job, uint32_t shard)
{
    bool is_own;
    enum err err = load_mark(job, shard, &is_own);

    if (err != ERR_OK || is_own)
        return err == ERR_OK ? rewrite_job_save_cursor(job, shard) : err;
    if (job->progress.stage != REWRITE_BEGUN)
        return err_set(ERR_NOT_FOUND, "shard %u no longer has the rewrite's position", shard);
    job->cursor = (struct rewrite_cursor){.id = job->progress.id,
                                          .place = CHANGES_PLACE_FIRST,
                                          .end = CHANGES_PLACE_FIRST,
                                          .newest_ns = INT64_MIN};
    return set_mark(job, shard, job->mark.response.applied_index, job->mark.response.applied_index);
}

/* An earlier process may still be saving its cursor. */
enum err rewrite_job_take_marks(struct rewrite_job *job)
{
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        err = take_mark(job, shard);
        for (int tries = 1; err == ERR_SEQUENCE && tries < TAKE_TRIES; tries++)
            err = take_mark(job, shard);
    }
    return err;
}

enum err rewrite_job_remove_marks(struct rewrite_job *job)
{
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        bool is_own;

        err = load_mark(job, shard, &is_own);
        if (is_own)
            err = call_mark(job, shard, MARK_REMOVE, mark_of(job));
        REWRITE_STEP();
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err; /* The database was dropped. */
}

enum err rewrite_job_enter(struct rewrite_job *job, uint32_t shard)
{
    bool is_own;
    enum err err = load_mark(job, shard, &is_own);

    return err != ERR_OK || (is_own && job->cursor.owner == job->progress.owner)
               ? err
               : err_set(ERR_SEQUENCE, REWRITE_TAKEN_OVER);
}

enum err rewrite_job_advance(struct rewrite_job *job, uint32_t shard)
{
    enum err err = rewrite_job_enter(job, shard);

    return err == ERR_OK ? set_mark(job, shard, job->mark.mark.ranges[0].upto,
                                    job->mark.response.applied_index)
                         : err;
}

/* ---- Targets ------------------------------------------------------------------------------- */

static enum err find_type(struct rewrite_job *job, const char *name, enum field_type *ret_type)
{
    struct slice table_name = slice_from_text(rewrite_request_target_table(job->request));
    struct slice field_name = slice_from_text(name);
    struct table *table;
    struct field *field;
    uint32_t series;
    enum err err = names_series(job->names, table_name, NULL, 0, &series);

    if (err != ERR_OK)
        return err;
    table = names_table_of(job->names, series);
    if (names_known_field(table, name, 0) == NULL)
        err = client_declare_look_up(job->m, table, &field_name, 1);
    field = names_known_field(table, name, 0);
    *ret_type = field != NULL ? field->type : 0;
    return err;
}

enum err rewrite_job_target(struct rewrite_job *job, const char *name, enum field_type type,
                            struct rewrite_target *ret_target)
{
    const struct rewrite_field *change = rewrite_request_field(job->request, name);
    struct rewrite_target target = {
        .name = change != NULL && change->new_name != NULL ? change->new_name : name,
        .scale = change != NULL && change->scale_text != NULL ? &change->scale : NULL};
    enum err err = find_type(job, target.name, &target.type);

    if (target.type == 0)
        target.type = target.scale != NULL ? rewrite_scale_type(target.scale, type) : type;
    if (err == ERR_OK)
        *ret_target = target;
    return err;
}

uint32_t rewrite_job_target_fields(const struct rewrite_job *job, const char **ret_names)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < job->field_count; i++) {
        const struct rewrite_field *field = rewrite_request_field(job->request, job->fields[i]);
        const char *name = field != NULL && field->new_name ? field->new_name : job->fields[i];
        uint32_t at = 0;

        while (at < count && strcmp(ret_names[at], name) != 0)
            at++;
        ret_names[at] = name;
        count += at == count;
    }
    return count;
}
