#include "client/cli/rewrite/rewrite_write.h"

#include <stdlib.h>

#include "client/lib/call.h"
#include "client/lib/client.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder.h"

enum { WRITE_BLOCK_BYTES = 2 << 20, WRITE_CONFLICTS_MAX = 64 };

struct page_writer {
    struct rewrite_page *page;
    struct rewrite_job *job;
    struct block_builder *builder;
    struct slice *names; /* One for each field of the page. */
    uint32_t shard;
    uint32_t run, row; /* The first row that is not stored yet. */
    uint32_t rows_max; /* For the next block. */
    int64_t floor_ns;
    struct block_number numbers[FIELD_COUNT_MAX];
};

/* ---- Requests ------------------------------------------------------------------------------ */

enum err rewrite_write_begin(struct rewrite_job *job, uint32_t shard)
{
    struct mark_key key = {job->progress.entry.storage, MARK_POSITION,
                           slice_from_text(REWRITE_MARK_NAME)};
    struct mark_request request = {.shard = shard, .op = MARK_GET, .mark = mark_initial(key)};
    struct mark_reply reply = {0};
    enum err err = mark_call_within(job->m, &job->continuity, &request, &reply);

    job->seen[shard] = reply.response.applied_index;
    mark_call_fini(&reply);
    return err;
}

static bool has_targets(const struct rewrite_page *page, uint32_t shard, uint32_t shards)
{
    for (uint32_t i = 0; i < page->run_count; i++)
        if (!page->runs[i].stays && key_shard(page->runs[i].hash, shards) == shard)
            return true;
    return false;
}

enum err rewrite_write_begin_page(struct rewrite_job *job, const struct rewrite_page *page)
{
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++)
        if (has_targets(page, shard, job->shards))
            err = rewrite_write_begin(job, shard);
    return err;
}

static enum err take_write_ok(void *ctx, uint16_t type, const uint8_t *payload, size_t size)
{
    struct message_write_ok message;
    enum err err = type == FRAME_WRITE_OK
                       ? message_get_write_ok(payload, size, &message)
                       : err_set(ERR_INVALID, "unexpected response of type %u to a write", type);

    if (err == ERR_OK)
        *(bool *)ctx = !message.duplicate;
    return err == ERR_OK ? ERR_END : err;
}

/* A second copy of a guarded block conflicts with the first, so a retry does no harm. */
enum err rewrite_write_entry(struct rewrite_job *job, uint32_t shard, struct buf *entry,
                             bool *ret_is_stored)
{
    struct call call = {.type = FRAME_WRITE_VIA,
                        .payload = entry,
                        .is_repeatable = true,
                        .prefers_leader = true,
                        .shard = shard,
                        .timeout_ns = job->m->timeout_ns,
                        .continuity = &job->continuity,
                        .on_answer = take_write_ok,
                        .ctx = ret_is_stored};

    return io_call(job->m->io, &call, 1);
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static enum err add_cells(struct page_writer *writer, uint32_t series, uint32_t row)
{
    const struct rewrite_page *page = writer->page;
    uint32_t count = 0, numbers = 0;
    enum err err;

    for (uint32_t i = 0; i < page->field_count; i++) {
        const struct rewrite_column *field = &page->fields[i];

        if ((field->cells[row] & REWRITE_WRITE) == 0)
            continue;
        if (count++ == FIELD_COUNT_MAX)
            return err_set(ERR_TOO_LARGE, "a row has more than %d fields", FIELD_COUNT_MAX);
        if (field->type != FIELD_STRING)
            writer->numbers[numbers++] =
                (struct block_number){writer->names[i], field->type, field->after[row]};
    }
    if (count == 0)
        return ERR_OK;
    if ((err = block_builder_row(writer->builder, series, page->times_ns[row])) != ERR_OK)
        return err;
    err = block_builder_numbers(writer->builder, writer->numbers, numbers);
    for (uint32_t i = 0; numbers < count && i < page->field_count && err == ERR_OK; i++) {
        const struct rewrite_column *field = &page->fields[i];

        if (field->type == FIELD_STRING && (field->cells[row] & REWRITE_WRITE) != 0)
            err = block_builder_string(writer->builder, writer->names[i].data,
                                       writer->names[i].size, columns_text(field->source, row).data,
                                       columns_text(field->source, row).size);
    }
    if (err != ERR_OK)
        block_builder_undo_row(writer->builder);
    return err;
}

static bool is_block_full(const struct page_writer *writer, uint32_t row)
{
    return block_builder_rows(writer->builder) >= writer->rows_max ||
           (row % 64 == 0 && block_builder_bytes(writer->builder) > WRITE_BLOCK_BYTES);
}

/* Add the rows of a run from *row on. ERR_LIMIT: the block is full. */
static enum err add_run(struct page_writer *writer, const struct rewrite_run *run, uint32_t *row)
{
    uint32_t series = 0;
    enum err err = block_builder_series(writer->builder, run->target.data, run->target.size,
                                        key_table_size(run->target.data, run->target.size),
                                        run->hash, BLOCK_ID_NONE, &series);

    for (; err == ERR_OK && *row < run->first + run->count; ++*row) {
        if (is_block_full(writer, *row))
            return ERR_LIMIT;
        if (writer->page->times_ns[*row] >= writer->floor_ns)
            err = add_cells(writer, series, *row);
        if (err != ERR_OK)
            return err;
    }
    return err;
}

static bool has_writes(const struct page_writer *writer, const struct rewrite_run *run)
{
    const struct rewrite_page *page = writer->page;

    if (key_shard(run->hash, writer->job->shards) != writer->shard)
        return false;
    for (uint32_t row = run->first; row < run->first + run->count; row++)
        for (uint32_t i = 0; i < page->field_count; i++)
            if ((page->fields[i].cells[row] & REWRITE_WRITE) != 0)
                return true;
    return false;
}

/* Fill the builder, and advance the position. */
static enum err build_block(struct page_writer *writer)
{
    const struct rewrite_page *page = writer->page;

    block_builder_reset(writer->builder);
    for (; writer->run < page->run_count; writer->run++) {
        const struct rewrite_run *run = &page->runs[writer->run];
        enum err err;

        writer->row = max_u32(writer->row, run->first);
        err = has_writes(writer, run) ? add_run(writer, run, &writer->row) : ERR_OK;
        if (err != ERR_OK)
            return err == ERR_LIMIT && block_builder_rows(writer->builder) > 0 ? ERR_OK : err;
    }
    return ERR_OK;
}

static enum err send_block(struct page_writer *writer, bool *ret_is_stored)
{
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .flags = ENTRY_GUARDED,
                                  .shard = writer->shard,
                                  .deadline_ms = writer->job->seen[writer->shard]};
    struct buf *entry = NULL;
    enum err err = block_builder_finish(writer->builder, sizeof header, &entry, NULL);

    if (err == ERR_OK)
        err = entry_write_header(&entry, &header);
    REWRITE_STEP();
    if (err == ERR_OK)
        err = rewrite_write_entry(writer->job, writer->shard, entry, ret_is_stored);
    REWRITE_STEP();
    buf_unref(entry);
    return err;
}

/* ---- Conflicts ----------------------------------------------------------------------------- */

/* Keep only the writes whose targets are as they were when those were chosen. A deleted target of a
 * move is as good as an empty one. */
static enum err look_again(struct page_writer *writer)
{
    struct rewrite_page *page = writer->page;
    bool is_in_place = rewrite_request_is_in_place(writer->job->request);
    enum err err = rewrite_write_begin_page(writer->job, page);

    for (struct rewrite_column *field = page->fields; field < page->fields + page->field_count;
         field++)
        for (uint32_t row = 0; row < page->rows; row++)
            field->expected[row] = is_in_place ? field->before[row] : field->found[row];
    if (err == ERR_OK)
        err = rewrite_page_look_up(page, writer->job, REWRITE_FOUND, 0);
    for (struct rewrite_column *field = page->fields;
         err == ERR_OK && field < page->fields + page->field_count; field++) {
        for (uint32_t row = 0; row < page->rows; row++) {
            uint8_t cell = field->cells[row];
            bool is_found = (cell & REWRITE_FOUND) != 0;
            bool may_replace = is_in_place || (cell & REWRITE_STALE) != 0;

            if ((cell & REWRITE_WRITE) == 0 ||
                (is_found ? may_replace && field->found[row] == field->expected[row]
                          : !is_in_place))
                continue;
            field->cells[row] &= (uint8_t)~REWRITE_WRITE;
            writer->job->late_values +=
                is_in_place && is_found && field->found[row] != field->after[row];
        }
    }
    return err;
}

static enum err write_shard(struct page_writer *writer)
{
    uint32_t rows_max = FAULT("rewrite.small_pages") ? 16 : BLOCK_ROWS_MAX, conflicts = 0;
    enum err err = ERR_OK;

    writer->run = writer->row = 0;
    writer->rows_max = rows_max;
    while (err == ERR_OK && writer->run < writer->page->run_count) {
        uint32_t run = writer->run, row = writer->row, rows;
        bool is_stored = true;

        err = build_block(writer);
        rows = block_builder_rows(writer->builder);
        if (err == ERR_OK && rows > 0)
            err = send_block(writer, &is_stored);
        conflicts = is_stored ? 0 : conflicts + 1;
        writer->rows_max = is_stored ? min_u32(2 * writer->rows_max, rows_max) : rows / 4 + 1;
        if (err != ERR_OK || is_stored)
            continue;
        writer->run = run;
        writer->row = row;
        err = conflicts < WRITE_CONFLICTS_MAX
                  ? look_again(writer)
                  : err_set(ERR_BUSY, "another writer keeps overwriting the same rows");
    }
    return err;
}

enum err rewrite_write(struct rewrite_page *page, struct rewrite_job *job)
{
    struct page_writer *writer = calloc(1, sizeof *writer);
    struct slice *names = calloc(page->field_count + 1, sizeof *names);
    enum err err = writer != NULL && names != NULL ? block_builder_new(&writer->builder)
                                                   : err_set(ERR_NO_MEMORY, "a block of rows");

    for (uint32_t i = 0; err == ERR_OK && i < page->field_count; i++)
        names[i] = slice_from_text(page->fields[i].name);
    for (uint32_t shard = 0; err == ERR_OK && shard < job->shards; shard++) {
        writer->page = page;
        writer->job = job;
        writer->names = names;
        writer->shard = shard;
        writer->floor_ns = rewrite_job_floor(job);
        err = write_shard(writer);
    }
    page->is_written = true;
    block_builder_free(writer != NULL ? writer->builder : NULL);
    free(names);
    free(writer);
    return err;
}
