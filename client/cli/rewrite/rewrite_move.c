#include "client/cli/rewrite/rewrite_move.h"

#include <stdlib.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/rewrite/rewrite_delete.h"
#include "client/cli/rewrite/rewrite_write.h"
#include "storage/base/integers.h"
#include "storage/query/row_filter.h"

enum {
    MOVE_PASSES_MAX = 12,
    MOVE_PIECE_ROWS = 512,
    MOVE_SPAN_ROWS = 1 << 16, /* In the first pass. Each later one has spans of an eighth. */
};

struct move_pass {
    struct rewrite_job *job;
    struct rewrite_page page;
    struct rewrite_delete deletion;
    uint64_t changed; /* How many rows had another value at their targets after the copy. */
    uint64_t values;  /* How many values the pass has sent to be deleted. */
};

/* ---- One page ------------------------------------------------------------------------------ */

static bool has_refusal(const struct rewrite_page *page, uint32_t first, uint32_t end)
{
    for (uint32_t i = 0; i < page->field_count; i++)
        for (uint32_t row = first; row < end; row++)
            if (rewrite_page_refuses(&page->fields[i], row))
                return true;
    return false;
}

/* Empty the cells of each row that has to stay. */
static void refuse_rows(struct rewrite_page *page, struct rewrite_job *job)
{
    for (uint32_t row = 0; row < page->rows; row++) {
        if (!has_refusal(page, row, row + 1))
            continue;
        for (uint32_t i = 0; i < page->field_count; i++) {
            if (rewrite_page_refuses(&page->fields[i], row))
                rewrite_page_note_refusal(page, job, &page->fields[i], row);
            page->fields[i].cells[row] = 0;
        }
    }
}

static bool is_copied(const struct rewrite_column *field, uint32_t row)
{
    return (field->cells[row] & REWRITE_FOUND) != 0 && field->found[row] == field->after[row];
}

/* Returns whether any cell is to be written. */
static bool choose_copies(struct rewrite_page *page)
{
    bool any = false;

    for (struct rewrite_column *field = page->fields; field < page->fields + page->field_count;
         field++) {
        for (uint32_t row = 0; row < page->rows; row++) {
            if (field->cells[row] != 0 && !is_copied(field, row)) {
                field->cells[row] |= REWRITE_WRITE;
                any = true;
            }
        }
    }
    return any;
}

static enum err copy_page(struct rewrite_page *page, struct rewrite_job *job)
{
    enum err err = rewrite_write_begin_page(job, page);

    if (err == ERR_OK)
        err = rewrite_page_look_up(page, job, REWRITE_FOUND, 0);
    if (err == ERR_OK && has_refusal(page, 0, page->rows)) {
        err = rewrite_page_look_up(page, job, REWRITE_STALE, 0);
        refuse_rows(page, job);
    }
    if (err != ERR_OK || !choose_copies(page))
        return err;
    err = rewrite_write(page, job);
    return err == ERR_OK ? rewrite_page_look_up(page, job, REWRITE_FOUND, 0) : err;
}

/* Delete each of these rows whose values are all copied. It goes field by field, since the arrays
 * of all fields at once would not stay in the cache. */
static enum err delete_if_copied(struct move_pass *pass, uint32_t first, uint32_t count)
{
    const struct rewrite_page *page = &pass->page;
    const int64_t *times_ns = page->times_ns + first;
    struct {
        uint64_t digest;
        uint32_t values, copies;
    } rows[MOVE_PIECE_ROWS];
    enum err err = ERR_OK;

    memset(rows, 0, count * sizeof *rows);
    for (const struct rewrite_column *field = page->fields;
         field < page->fields + page->field_count; field++) {
        for (uint32_t i = 0; i < count; i++) {
            if (field->cells[first + i] == 0)
                continue;
            rows[i].values++;
            rows[i].copies += is_copied(field, first + i);
            rows[i].digest += removal_hash(times_ns[i], field->before[first + i]);
        }
    }
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (rows[i].values == 0 || rows[i].copies < rows[i].values) {
            pass->changed += rows[i].values > 0;
            rewrite_delete_skip(&pass->deletion);
        } else {
            pass->values += rows[i].values;
            err = rewrite_delete_add(&pass->deletion, times_ns[i], rows[i].digest);
        }
    }
    return err;
}

static enum err move_page(struct move_pass *pass)
{
    struct rewrite_page *page = &pass->page;
    enum err err = rewrite_job_enter(pass->job, pass->deletion.shard);

    if (err == ERR_OK)
        err = copy_page(page, pass->job);
    for (uint32_t i = 0; i < page->run_count && err == ERR_OK; i++) {
        const struct rewrite_run *run = &page->runs[i];

        err = rewrite_delete_series(&pass->deletion, run->source);
        for (uint32_t at = 0; at < run->count && err == ERR_OK; at += MOVE_PIECE_ROWS)
            err =
                delete_if_copied(pass, run->first + at, min_u32(run->count - at, MOVE_PIECE_ROWS));
    }
    cli_progress_show(0, pass->job->values + pass->values);
    return err;
}

/* ---- Passes -------------------------------------------------------------------------------- */

static enum err run_pass(struct move_pass *pass, bool reads_all)
{
    struct rewrite_job *job = pass->job;
    struct changes_range range = rewrite_job_range(job, pass->deletion.shard);
    struct query_place place = CHANGES_PLACE_FIRST;
    enum err err = ERR_OK;

    range.since = reads_all ? 0 : job->mark.mark.ranges[0].since;
    range.upto = job->mark.mark.ranges[0].upto;
    while (err == ERR_OK && place.series != QUERY_PLACE_END) {
        err = rewrite_page_read(&pass->page, job, &range, &place);
        if (err == ERR_OK)
            err = move_page(pass);
    }
    return err == ERR_OK ? rewrite_delete_flush(&pass->deletion) : err;
}

/* The shard counts the rows that it keeps, and not their values. Those are estimated. */
static uint64_t values_moved(const struct move_pass *pass)
{
    return pass->values - min_u64(pass->values, pass->deletion.kept);
}

static enum err move_shard(struct rewrite_job *job, uint32_t shard)
{
    uint64_t refused = job->refused;
    bool reads_all = true, is_settled = false;
    enum err err = rewrite_job_enter(job, shard);

    for (uint32_t number = 0; number < MOVE_PASSES_MAX && err == ERR_OK; number++) {
        struct move_pass pass = {
            .job = job,
            .deletion = {.job = job,
                         .shard = shard,
                         .span_rows = number < 6 ? (uint32_t)MOVE_SPAN_ROWS >> 3 * number : 1}};

        job->refused = refused; /* The rows that an earlier pass has refused are read again. */
        err = run_pass(&pass, reads_all);
        job->values += values_moved(&pass);
        job->late_values += number > 0 && is_settled ? values_moved(&pass) : 0;
        is_settled = pass.changed + pass.deletion.kept == 0;
        /* A condition on fields needs whole rows. */
        reads_all = !is_settled || job->refused > refused || job->request->filter.size > 0;
        rewrite_page_fini(&pass.page);
        rewrite_delete_fini(&pass.deletion);
        if (err != ERR_OK || (is_settled && number > 0))
            break;
        err = rewrite_job_advance(job, shard);
    }
    job->is_unsettled |= !is_settled;
    return err;
}

/* The selection may include series that have all the new tags. A filter leaves those out. */
static void put_unmoved(const struct rewrite_request *request, struct bytes *filter)
{
    bytes_put(filter, request->filter.data, request->filter.size);
    for (uint32_t i = 0; request->new_table == NULL && i < request->tag_count; i++) {
        row_filter_put_text(filter, ROW_FILTER_TAG, slice_from_text(request->tags[i].name));
        row_filter_put_text(filter, ROW_FILTER_TEXT, slice_from_text(request->tags[i].value));
        row_filter_put(filter, ROW_FILTER_NOT_EQUAL);
        if (i > 0)
            row_filter_put(filter, ROW_FILTER_OR);
    }
    if (request->filter.size > 0 && filter->size > request->filter.size)
        row_filter_put(filter, ROW_FILTER_AND);
}

/* With `has_marks`, it skips the rows from before each shard's last pass, which are deleted. */
static enum err count_unmoved(struct rewrite_job *job, bool has_marks, uint64_t *count)
{
    struct changes_range range = rewrite_job_range(job, 0);
    struct query *query = rewrite_job_count_query(job, range.from_ns, range.to_ns);
    struct bytes filter = {0};
    enum err err = ERR_OK;

    put_unmoved(job->request, &filter);
    if (query == NULL || filter.failed)
        err = err_set(ERR_NO_MEMORY, "a query");
    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        query->filter = bytes_text(&filter);
        query->page.shard = shard;
        if (has_marks && job->request->filter.size == 0) {
            err = rewrite_job_enter(job, shard);
            query->changes.since = job->mark.mark.ranges[0].upto;
        }
        if (err == ERR_OK)
            err = rewrite_job_add_count(job, query, count);
    }
    bytes_fini(&filter);
    free(query);
    return err;
}

enum err rewrite_move(struct rewrite_job *job)
{
    enum err err = rewrite_job_take_marks(job);

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++)
        err = move_shard(job, shard);
    return err == ERR_OK ? count_unmoved(job, true, &job->unmoved) : err;
}

enum err rewrite_move_count(struct rewrite_job *job)
{
    return count_unmoved(job, false, &job->unmoved);
}
