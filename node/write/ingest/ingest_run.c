#include "node/write/ingest/ingest_run.h"

#include "node/write/ingest/ingest_internal.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

/* The builders recognize a field by the address of its name in the cache. Once the cache has been
 * emptied, a new name may get the address of an old one, and the cache no longer knows which series
 * the builders have. All builders must therefore start a new block. */
static void follow_cache(struct ingest *ingest)
{
    ingest->names_generation = ingest->cache.generation;
    for (uint32_t i = 0; i < ingest->sender_count; i++) {
        if (block_sender_cut(&ingest->senders[i]) != ERR_OK)
            continue; /* The requests with rows in that block have been told. */
    }
}

/* Make the ingest's run that of this request. */
static inline struct ingest_run *take_run(struct ingest_request *request)
{
    struct ingest *ingest = request->ingest;
    struct ingest_run *run = &ingest->run;

    if (ingest->names_generation != ingest->cache.generation)
        follow_cache(ingest);
    run->serial += run->request != request;
    run->request = request;
    run->senders = ingest->senders;
    return run;
}

/* ---- Rows that continue no run --------------------------------------------------------------- */

/* Add the run's numbers, and the further fields of `row` unless that is NULL. */
static enum err add_fields(const struct ingest_run *run, struct block_sender *sender,
                           struct cached_series *series, const struct line *row, int64_t time_ns)
{
    uint32_t count = row != NULL ? row->field_count : run->count;
    enum err err = ERR_OK;

    if (series->round != sender->round) {
        err =
            block_sender_series(sender, cached_series_key(series), series->key_size,
                                series->table->key_size, series->id, series->tag, &series->handle);
        if (err == ERR_OK)
            series->round = sender->round;
    }
    if (err == ERR_OK)
        err = block_builder_row(sender->builder, series->handle, time_ns);
    if (err != ERR_OK)
        return err;
    err = block_builder_numbers(sender->builder, run->numbers, run->count);
    for (uint32_t i = run->count; i < count && err == ERR_OK; i++) {
        const struct line_field *field = &row->fields[i];

        err = field->type == FIELD_STRING
                  ? block_builder_string(sender->builder, field->name.data, field->name.size,
                                         field->text.data, field->text.size)
                  : block_builder_value(sender->builder, field->name.data, field->name.size,
                                        field->type, field->bits);
    }
    if (err != ERR_OK)
        block_builder_undo_row(sender->builder);
    return err;
}

/* Add a row for which the builder needs more memory or new names. */
static enum err add_unlike(struct ingest_run *run, struct block_sender *sender,
                           struct cached_series *series, const struct line *row, int64_t time_ns,
                           uint32_t number)
{
    enum err err = add_fields(run, sender, series, row, time_ns);
    uint32_t shares;

    if (err == ERR_LIMIT) { /* Only a new block can take another table, series or field. */
        err = block_sender_cut(sender);
        if (err == ERR_OK)
            err = add_fields(run, sender, series, row, time_ns);
    }
    if (err != ERR_OK)
        return err;
    shares = sender->share_count;
    err = block_sender_row(sender, run->request, series->handle, number);
    if (err != ERR_OK) {
        block_builder_undo_row(sender->builder);
        return err;
    }
    run->request->pending += sender->share_count - shares;
    run->request->uncharged_rows++;
    return ERR_OK;
}

/* Begin a run in the block with this row, or else add it alone. `row` is NULL if the run's numbers
 * are all its fields. */
static enum err add_first(struct ingest_run *run, struct cached_series *series,
                          const struct line *row, int64_t time_ns, uint32_t number)
{
    struct block_sender *sender = &run->senders[series->shard];
    enum err err = block_sender_make_space(sender);
    uint32_t shares = sender->share_count;
    bool is_added;

    if (err != ERR_OK)
        return err;
    if (row != NULL || series->id == BLOCK_ID_NONE ||
        !block_sender_begin_run(sender, run->request, run->serial,
                                ingest_run_handle(sender, series), series->id, run->numbers,
                                run->count, number))
        return add_unlike(run, sender, series, row, time_ns, number);
    run->request->pending += sender->share_count - shares;
    is_added = ingest_run_continues(run, series, time_ns);
    CHECK(is_added);
    return ERR_OK;
}

/* ---- Runs ---------------------------------------------------------------------------------- */

struct ingest_run *ingest_run_begin(struct ingest_request *request)
{
    const struct schema_map *schema = &request->ingest->worker->schema;
    uint32_t future_ms = request->settings->limits.future_ms;
    struct ingest_run *run;

    /* Only ingest_put() can wait, check without storing, and finish the row that has waited. */
    if (request->state.now != INGEST_OPEN || request->now_ns <= SITE_TIME_UNKNOWN ||
        request->checking || request->declare.refusal.code != ERR_OK)
        return NULL;
    run = take_run(request);
    run->oldest_ns = request->oldest_ns;
    if (future_ms == 0 ||
        __builtin_add_overflow(request->now_ns, future_ms * (int64_t)NS_PER_MS, &run->newest_ns))
        run->newest_ns = INT64_MAX;
    run->cutoffs_ns = request->database_at != UINT32_MAX
                          ? schema->databases[request->database_at].cutoffs_ns
                          : NULL;
    return run;
}

void ingest_run_end(struct ingest_run *run, uint32_t number)
{
    if (number >= WRITE_BUDGET_BULK_ROWS)
        run->request->ingest->bulk_ms = UINT64_MAX;
}

bool ingest_run_put_first(struct ingest_run *run, struct cached_series *series, int64_t time_ns,
                          uint32_t number)
{
    return add_first(run, series, NULL, time_ns, number) == ERR_OK;
}

enum err ingest_run_add(struct ingest_request *request, struct cached_series *series,
                        const struct line *row, int64_t time_ns, uint32_t number)
{
    struct ingest_run *run = take_run(request);
    bool is_numbers = run->count > 0 && run->count == row->field_count;
    enum err err = ERR_OK;

    if (!is_numbers || series->id == BLOCK_ID_NONE || !ingest_run_continues(run, series, time_ns))
        err = add_first(run, series, is_numbers ? NULL : row, time_ns, number);
    if (err == ERR_OK) {
        request->shard = series->shard;
        ingest_run_end(run, number);
    }
    return err;
}
