#include "client/cli/rewrite/rewrite_in_place.h"

#include <stdlib.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/rewrite/rewrite_page.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/removal.h"

enum { CELL_BYTES = 9 }; /* What a cell counts for in the size of a page. */

struct conversion {
    struct rewrite_job *job;
    struct rewrite_page page;
    struct changes_range range;
    uint32_t page_bytes; /* It is adapted, so that the hashes of a page nearly fill the record. */
    uint64_t hashes[REWRITE_HASHES_MAX];
    uint32_t hash_count;
};

/* Set REWRITE_WRITE for each value that the scale changes. If `recorded` is set, its hash must be
 * among the sorted hashes. Otherwise it is added to them. */
static void choose_values(struct conversion *conversion, bool recorded)
{
    const struct rewrite_page *page = &conversion->page;

    for (const struct rewrite_column *field = page->fields;
         field < page->fields + page->field_count; field++) {
        uint64_t name = key_hash(field->name, strlen(field->name));

        for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count;
             run++) {
            for (uint32_t row = run->first; row < run->first + run->count; row++) {
                uint64_t hash;

                if (field->cells[row] != REWRITE_VALUE || field->after[row] == field->before[row])
                    continue;
                hash = removal_hash(page->times_ns[row], field->before[row]) ^ (run->hash + name);
                if (!recorded)
                    conversion->hashes[conversion->hash_count++] = hash;
                else if (bsearch(&hash, conversion->hashes, conversion->hash_count, sizeof hash,
                                 array_compare_u64) == NULL)
                    continue;
                field->cells[row] |= REWRITE_WRITE;
            }
        }
    }
}

/* Write the chosen values, except those that are no longer stored as they were read. */
static enum err write_unchanged(struct conversion *conversion)
{
    struct rewrite_page *page = &conversion->page;
    enum err err = rewrite_page_look_up(page, conversion->job, REWRITE_FOUND);

    for (struct rewrite_column *field = page->fields;
         err == ERR_OK && field < page->fields + page->field_count; field++) {
        for (uint32_t row = 0; row < page->rows; row++) {
            uint8_t *cell = &field->cells[row];

            if ((*cell & REWRITE_FOUND) == 0 || field->found[row] != field->before[row])
                *cell &= (uint8_t)~REWRITE_WRITE;
            else if ((*cell & REWRITE_MISFIT) != 0)
                rewrite_page_note_refusal(page, conversion->job, field, row);
        }
    }
    return err == ERR_OK ? rewrite_page_write(page, conversion->job) : err;
}

static bool is_before(struct query_place a, struct query_place b)
{
    return a.series != b.series ? a.series < b.series
                                : a.series != QUERY_PLACE_END && a.time_ns < b.time_ns;
}

/* Finish the page that an earlier process may have written in part. */
static enum err finish_recorded(struct conversion *conversion)
{
    struct rewrite_progress *progress = &conversion->job->progress;
    struct query_place place = progress->place;
    enum err err = ERR_OK;

    conversion->hash_count = (uint32_t)(progress->hashes.size / sizeof(uint64_t));
    memcpy(conversion->hashes, progress->hashes.data, progress->hashes.size);
    qsort(conversion->hashes, conversion->hash_count, sizeof(uint64_t), array_compare_u64);
    while (err == ERR_OK && is_before(place, progress->end)) {
        err = rewrite_page_read(&conversion->page, conversion->job, &conversion->range,
                                conversion->page_bytes, &place);
        if (err == ERR_OK) {
            choose_values(conversion, true);
            err = write_unchanged(conversion);
        }
    }
    return err;
}

/* Read the page at the progress's place, and set its end. */
static enum err read_next(struct conversion *conversion)
{
    struct rewrite_progress *progress = &conversion->job->progress;
    const struct rewrite_page *page = &conversion->page;
    enum err err;

    do {
        uint64_t bytes = conversion->page_bytes;

        progress->end = progress->place;
        err = rewrite_page_read(&conversion->page, conversion->job, &conversion->range,
                                conversion->page_bytes, &progress->end);
        if (err == ERR_OK && page->value_count > 0 &&
            (page->value_count > REWRITE_HASHES_MAX ||
             (uint64_t)page->rows * page->columns.count * CELL_BYTES >= bytes))
            conversion->page_bytes = (uint32_t)min_u64(
                REWRITE_PAGE_BYTES, bytes * (REWRITE_HASHES_MAX / 10 * 9) / page->value_count);
    } while (err == ERR_OK && page->value_count > REWRITE_HASHES_MAX);
    return err;
}

static enum err convert_next(struct conversion *conversion)
{
    struct rewrite_progress *progress = &conversion->job->progress;
    const struct rewrite_page *page = &conversion->page;
    enum err err = read_next(conversion);

    if (err != ERR_OK || page->rows == 0)
        return err;
    conversion->hash_count = 0;
    choose_values(conversion, false);
    CHECK(conversion->hash_count <= REWRITE_HASHES_MAX);
    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++)
        progress->newest_ns =
            max_i64(progress->newest_ns, page->times_ns[run->first + run->count - 1]);
    progress->values += page->value_count;
    progress->hashes =
        (struct slice){(const char *)conversion->hashes, conversion->hash_count * sizeof(uint64_t)};
    err = rewrite_job_save(conversion->job, NULL);
    return err == ERR_OK ? write_unchanged(conversion) : err;
}

static enum err convert_shard(struct conversion *conversion)
{
    struct rewrite_job *job = conversion->job;
    struct rewrite_progress *progress = &job->progress;
    enum err err = rewrite_job_enter(job, progress->shard);

    conversion->range = rewrite_job_range(job, progress->shard);
    conversion->range.upto = FAULT("rewrite.merged") ? 0 : job->mark.mark.ranges[0].upto;
    if (err == ERR_OK && is_before(progress->place, progress->end))
        err = finish_recorded(conversion);
    while (err == ERR_OK && progress->end.series != QUERY_PLACE_END) {
        progress->place = progress->end;
        err = convert_next(conversion);
        job->values = progress->values;
        cli_progress_show(0, job->values);
    }
    return err;
}

enum err rewrite_in_place(struct rewrite_job *job)
{
    struct conversion *conversion = calloc(1, sizeof *conversion);
    struct rewrite_progress *progress = &job->progress;
    enum err err = ERR_OK;

    if (conversion == NULL)
        return err_set(ERR_NO_MEMORY, "the hashes of a page");
    conversion->job = job;
    conversion->page_bytes = REWRITE_HASHES_MAX * CELL_BYTES;
    while (err == ERR_OK && progress->shard < job->shards) {
        err = convert_shard(conversion);
        progress->shard++;
        progress->place = progress->end = CHANGES_PLACE_FIRST;
        progress->hashes = (struct slice){"", 0};
    }
    job->values = progress->values;
    rewrite_page_fini(&conversion->page);
    free(conversion);
    return err;
}
