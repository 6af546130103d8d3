#include "client/cli/rewrite/rewrite_job.h"

#include <stdlib.h>

#include "client/lib/client_policy.h"
#include "client/lib/query.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"

enum { WRITER_SERIES_MAX = 100000, WRITER_BATCH_ROWS = 65536, WRITER_LINGER_MS = 1000 };
enum { COUNT_TIMEOUT_MS = 600000 };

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
    enum err err = find_policy(job);

    if (err == ERR_OK)
        err = rewrite_record_load(job->m, &job->records);
    if (err != ERR_OK)
        return err;
    job->floor_ns = INT64_MIN;
    job->shards = io_shards(job->m->io);
    describe_selection(job);
    if (job->options.failed || job->conditions.failed || job->scales.failed)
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
        .newest_ns = INT64_MIN,
        .place = CHANGES_PLACE_FIRST,
        .end = CHANGES_PLACE_FIRST,
        .hashes = {"", 0}};
    rand_entropy(&progress->id, sizeof progress->id);
    progress->owner = progress->id;
    return ERR_OK;
}

void rewrite_job_close(struct rewrite_job *job)
{
    (void)millrace_close(job->writer);
    mark_call_fini(&job->mark);
    rewrite_record_fini(&job->records);
    bytes_fini(&job->options);
    bytes_fini(&job->conditions);
    bytes_fini(&job->scales);
    bytes_fini(&job->why);
    free(job->databases);
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct changes_range rewrite_job_range(struct rewrite_job *job, uint32_t shard)
{
    return (struct changes_range){.storage = job->storage.text,
                                  .shard = shard,
                                  .from_ns = max_i64(job->progress.entry.from_ns, job->floor_ns),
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

enum err rewrite_job_count(struct rewrite_job *job, struct query *query, uint64_t *ret_count)
{
    struct millrace_result result = {0};
    uint64_t count = 0;
    enum err err = ERR_OK;

    if (query == NULL)
        return ERR_NO_MEMORY;
    for (; err == ERR_OK && query->from_ns < query->to_ns && query->page.shard < job->shards;
         query->page.shard++) {
        err = query_fetch(&(struct query_requester){.m = job->m, .timeout_ms = COUNT_TIMEOUT_MS},
                          query, &result);
        count += err == ERR_OK && result.row_count > 0 ? sum_counts(&result.columns) : 0;
    }
    result_fini(&result);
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
    job->saved_ns = clk_now_ns();
    err = rewrite_record_save(job->m, &job->records, &job->progress, event);
    REWRITE_STEP();
    return err;
}

static struct mark_key mark_key_of(struct slice storage)
{
    return (struct mark_key){storage, MARK_POSITION, slice_from_text(REWRITE_MARK_NAME)};
}

static enum err call_mark(struct rewrite_job *job, uint32_t shard, enum mark_op op,
                          struct mark mark)
{
    enum err err = mark_call_within(job->m, &job->continuity,
                                    &(struct mark_request){.shard = shard, .op = op, .mark = mark},
                                    &job->mark);

    return err == ERR_SEQUENCE ? err_wrap(err, "another millrace rewrite has taken over") : err;
}

/* Load the mark, and with it the shard's latest log index. */
static enum err load_mark(struct rewrite_job *job, uint32_t shard)
{
    return call_mark(job, shard, MARK_GET, mark_initial(mark_key_of(job->progress.entry.storage)));
}

static enum err set_mark(struct rewrite_job *job, uint32_t shard, uint64_t version, uint64_t since)
{
    struct mark mark = mark_initial(mark_key_of(job->progress.entry.storage));

    REWRITE_STEP();
    mark.version = version;
    mark.state = (struct slice){(const char *)&job->progress.id, sizeof job->progress.id};
    mark.ranges[0].since = since;
    mark.ranges[0].upto = job->mark.response.applied_index;
    return call_mark(job, shard, MARK_SET, mark);
}

enum err rewrite_job_has_mark(struct rewrite_job *job, uint32_t shard, bool *ret_has)
{
    struct slice id = {(const char *)&job->progress.id, sizeof job->progress.id};
    enum err err = load_mark(job, shard);

    if (err == ERR_OK)
        *ret_has = slice_equal(job->mark.mark.state, id);
    return err;
}

enum err rewrite_job_enter(struct rewrite_job *job, uint32_t shard)
{
    bool has_mark = false;
    enum err err = rewrite_job_has_mark(job, shard, &has_mark);

    return err != ERR_OK || has_mark
               ? err
               : set_mark(job, shard, job->mark.mark.version, job->mark.response.applied_index);
}

enum err rewrite_job_advance(struct rewrite_job *job, uint32_t shard)
{
    uint64_t version = job->mark.mark.version, upto = job->mark.mark.ranges[0].upto;
    enum err err = load_mark(job, shard);

    return err == ERR_OK ? set_mark(job, shard, version, upto) : err;
}

enum err rewrite_job_remove_marks(struct millrace *m, struct slice storage)
{
    enum err err = mark_call_remove(m, mark_key_of(storage));

    REWRITE_STEP();
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* ---- Writing ------------------------------------------------------------------------------- */

enum err rewrite_job_ready_writer(struct rewrite_job *job)
{
    struct millrace_options options = job->request->rows.connect;
    enum err err;

    if (job->writer != NULL && names_series_count(job->writer->names) < WRITER_SERIES_MAX)
        return ERR_OK;
    (void)millrace_close(job->writer);
    job->writer = NULL;
    options.database = job->policy.text;
    /* Each page is flushed, so nothing has to leave earlier. */
    options.batch_rows = WRITER_BATCH_ROWS;
    options.linger_ms = WRITER_LINGER_MS;
    err = (enum err)millrace_open_as(&options, NULL, &job->writer);
    if (err == ERR_OK)
        err = client_policy_follow(job->writer);
    if (err == ERR_OK &&
        (!client_shares_site(job->m, job->writer) ||
         !slice_equal(names_database(job->writer->names), policy_storage_name(&job->storage))))
        return err_set(ERR_INVALID, "\"%s\" now stands for another policy", job->policy.text);
    return err;
}
