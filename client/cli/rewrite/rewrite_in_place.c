#include "client/cli/rewrite/rewrite_in_place.h"

#include <stdlib.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/rewrite/rewrite_write.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"

struct conversion {
    struct rewrite_job *job;
    struct rewrite_page page;
    struct changes_range range;
    uint64_t unchanged; /* How many values the scale leaves as they are, such as zeros. */
    uint64_t refused;   /* How many of the job's refusals are counted in a cursor. */
};

/* ---- Digests ------------------------------------------------------------------------------- */

/* The digest of a row as it was read, or as it is after its conversion. */
static uint64_t digest_of_row(const struct rewrite_page *page, const struct rewrite_run *run,
                              uint32_t row, bool is_converted)
{
    uint64_t seed = rand_mix(run->hash + (uint64_t)page->times_ns[row]), digest = 0;

    for (const struct rewrite_column *field = page->fields;
         field < page->fields + page->field_count; field++) {
        bool changes = is_converted && (field->cells[row] & REWRITE_MISFIT) == 0;

        if (field->cells[row] != 0)
            digest +=
                rand_mix((seed + field->hash) ^ (changes ? field->after : field->before)[row]);
    }
    return digest;
}

static uint64_t digest_of_page(const struct rewrite_page *page)
{
    uint64_t digest = 0;

    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++)
        for (uint32_t row = run->first; row < run->first + run->count; row++)
            digest += digest_of_row(page, run, row, true);
    return digest;
}

/* Empty the cells of the first rows, which are converted already. False: the page has changed. */
static bool skip_converted(struct rewrite_page *page, uint64_t wanted)
{
    uint64_t digest = digest_of_page(page);

    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++) {
        for (uint32_t row = run->first; row < run->first + run->count && digest != wanted; row++) {
            digest += digest_of_row(page, run, row, false) - digest_of_row(page, run, row, true);
            for (uint32_t i = 0; i < page->field_count; i++)
                page->fields[i].cells[row] = 0;
        }
    }
    return digest == wanted;
}

/* ---- Pages --------------------------------------------------------------------------------- */

/* Write the values that the scale changes, except those that have been overwritten. */
static enum err write_unchanged(struct conversion *conversion)
{
    struct rewrite_page *page = &conversion->page;
    enum err err = rewrite_page_look_up(page, conversion->job, REWRITE_FOUND,
                                        conversion->job->mark.mark.ranges[0].upto);

    for (struct rewrite_column *field = page->fields;
         err == ERR_OK && field < page->fields + page->field_count; field++) {
        for (uint32_t row = 0; row < page->rows; row++) {
            uint8_t cell = field->cells[row];

            if (cell == 0)
                continue;
            if ((cell & REWRITE_FOUND) != 0 && field->found[row] != field->before[row]) {
                conversion->job->late_values += field->found[row] != field->after[row];
                continue;
            }
            if ((cell & REWRITE_MISFIT) != 0)
                rewrite_page_note_refusal(page, conversion->job, field, row);
            else if (field->after[row] != field->before[row])
                field->cells[row] |= REWRITE_WRITE;
            else
                conversion->unchanged++;
        }
    }
    return err == ERR_OK ? rewrite_write(page, conversion->job) : err;
}

/* Whether reading up to the mark can have returned rows that were written after it. */
static enum err is_merged(struct conversion *conversion, bool *ret_is_merged)
{
    struct changes_range range = conversion->range;
    struct changes_tables tables = {0};
    enum err err;

    range.since = range.upto;
    err = changes_reader_tables(conversion->job->m, &range, &tables);
    *ret_is_merged = range.upto == 0;
    for (uint32_t i = 0; i < tables.count; i++)
        *ret_is_merged |= strcmp(tables.tables[i].name, conversion->job->request->rows.table) == 0;
    changes_reader_fini(&tables);
    return err;
}

/* Finish the page that an earlier process may have written in part. */
static enum err finish_recorded(struct conversion *conversion)
{
    struct rewrite_job *job = conversion->job;
    struct rewrite_page *page = &conversion->page;
    struct changes_range range = conversion->range;
    bool merged = false;
    enum err err;

    if (job->cursor.newest_ns < range.to_ns) /* Later rows have arrived since. */
        range.to_ns = job->cursor.newest_ns + 1;
    err = rewrite_write_begin(job, range.shard);
    if (err == ERR_OK)
        err = rewrite_page_read_again(page, job, &range, job->cursor.place, job->cursor.end);
    if (err == ERR_OK)
        err = is_merged(conversion, &merged);
    if (err != ERR_OK || page->rows == 0)
        return err;
    if (!merged || skip_converted(page, job->cursor.digest))
        return write_unchanged(conversion);
    rewrite_page_note_doubt(page, job);
    cli_error("rewrite", 0, "%.*s", (int)job->why.size, bytes_text(&job->why).data);
    return ERR_OK;
}

/* The cursor also keeps what the page has left, so that a repeat still reports it. */
static void close_page(struct conversion *conversion)
{
    struct rewrite_job *job = conversion->job;

    job->cursor.place = job->cursor.end;
    job->cursor.refused += job->refused - conversion->refused;
    conversion->refused = job->refused;
}

static enum err convert_next(struct conversion *conversion)
{
    struct rewrite_job *job = conversion->job;
    struct rewrite_cursor *cursor = &job->cursor;
    const struct rewrite_page *page = &conversion->page;
    enum err err;

    close_page(conversion);
    err = rewrite_write_begin(job, conversion->range.shard);
    if (err == ERR_OK)
        err = rewrite_page_read(&conversion->page, job, &conversion->range, &cursor->end);
    if (err != ERR_OK)
        return err;
    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++)
        cursor->newest_ns = max_i64(cursor->newest_ns, page->times_ns[run->first + run->count - 1]);
    cursor->values += page->value_count;
    cursor->digest = digest_of_page(page);
    err = rewrite_job_save_cursor(job, conversion->range.shard);
    return err == ERR_OK ? write_unchanged(conversion) : err;
}

/* ---- Shards -------------------------------------------------------------------------------- */

static enum err convert_shard(struct conversion *conversion, uint32_t shard)
{
    struct rewrite_job *job = conversion->job;
    struct rewrite_cursor *cursor = &job->cursor;
    enum err err = rewrite_job_enter(job, shard);

    conversion->range = rewrite_job_range(job, shard);
    conversion->range.upto = FAULT("rewrite.merged") ? 0 : job->mark.mark.ranges[0].upto;
    if (err == ERR_OK)
        err = finish_recorded(conversion);
    while (err == ERR_OK && cursor->end.series != QUERY_PLACE_END) {
        err = convert_next(conversion);
        cli_progress_show(0, job->progress.values + cursor->values);
    }
    close_page(conversion);
    job->progress.refused += cursor->refused;
    job->progress.values += cursor->values;
    job->progress.newest_ns = max_i64(job->progress.newest_ns, cursor->newest_ns);
    return err == ERR_OK ? rewrite_job_save_cursor(job, shard) : err;
}

/* Find a lower bound of the new rows among the converted ones. Counting only what is stored after
 * the marks spares the shards a merge with the old values. */
static enum err count_inserted(struct conversion *conversion)
{
    struct rewrite_job *job = conversion->job;
    int64_t newest_ns = job->progress.newest_ns;
    struct query *query = rewrite_job_count_query(job, rewrite_job_range(job, 0).from_ns,
                                                  newest_ns + (newest_ns < INT64_MAX));
    uint64_t count = 0,
             written = job->progress.values - min_u64(job->progress.values, conversion->unchanged);
    enum err err = query != NULL ? ERR_OK : ERR_NO_MEMORY;

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        if ((err = rewrite_job_enter(job, shard)) != ERR_OK)
            break;
        query->page.shard = shard;
        query->changes.since = job->mark.mark.ranges[0].upto;
        err = rewrite_job_add_count(job, query, &count);
    }
    free(query);
    job->unmoved = count - min_u64(count, written);
    return err;
}

static enum err reach_stage(struct rewrite_job *job, enum rewrite_stage stage)
{
    job->progress.stage = (uint8_t)stage;
    return rewrite_job_save(job, NULL);
}

enum err rewrite_in_place(struct rewrite_job *job)
{
    struct conversion conversion = {.job = job};
    enum err err = job->progress.stage == REWRITE_CONVERTED ? ERR_OK : rewrite_job_take_marks(job);

    if (err == ERR_OK && job->progress.stage == REWRITE_BEGUN)
        err = reach_stage(job, REWRITE_MARKED);
    if (err == ERR_OK && job->progress.stage == REWRITE_MARKED) {
        for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++)
            err = convert_shard(&conversion, shard);
        /* Converted values may not match a condition. */
        if (err == ERR_OK && job->request->filter.size == 0)
            err = count_inserted(&conversion);
        if (err == ERR_OK)
            err = reach_stage(job, REWRITE_CONVERTED);
    }
    job->values = job->progress.values;
    job->refused = job->progress.refused;
    rewrite_page_fini(&conversion.page);
    return err;
}
