#include "client/cli/rewrite/rewrite_write.h"

#include "client/lib/call.h"
#include "client/lib/client.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder.h"

enum {
    WRITE_BLOCK_BYTES = 2 << 20,
    WRITE_CONFLICTS_MAX = 64,
    /* A block gets its rows in pieces, field by field. A piece of several rows always fits. */
    PIECE_ROWS = 128,
    PIECE_TEXT_BYTES = 1 << 20,
};

struct page_writer {
    struct rewrite_page *page;
    struct rewrite_job *job;
    struct block_builder *builder;
    uint32_t shard;
    uint32_t run, row; /* The first row that is not stored yet. */
    uint32_t rows_max; /* For the next block. */
    int64_t floor_ns;
    uint32_t piece[PIECE_ROWS]; /* The rows that are being added. */
    uint32_t piece_count, piece_rows_max;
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

static size_t text_size_of(const struct rewrite_page *page, uint32_t row)
{
    size_t size = 0;

    for (uint32_t i = 0; i < page->field_count; i++)
        if (page->fields[i].type == FIELD_STRING && page->fields[i].cells[row] != 0)
            size += columns_text(page->fields[i].source, row).size;
    return size;
}

/* List the rows to write among the next ones before `end`, and return the first that is left. */
static uint32_t choose_piece(struct page_writer *writer, uint32_t first, uint32_t end)
{
    const struct rewrite_page *page = writer->page;
    uint32_t space = writer->rows_max - block_builder_rows(writer->builder);
    uint32_t count = min_u32(min_u32(end - first, space), writer->piece_rows_max), at = 0;
    uint8_t cells[PIECE_ROWS] = {0};
    bool has_texts = false;
    size_t text_size = 0;

    for (uint32_t i = 0; i < page->field_count; i++) {
        const uint8_t *own = page->fields[i].cells + first;

        has_texts |= page->fields[i].type == FIELD_STRING;
        for (uint32_t k = 0; k < count; k++)
            cells[k] |= own[k];
    }
    for (writer->piece_count = 0; at < count; at++) {
        if ((cells[at] & REWRITE_WRITE) == 0 || page->times_ns[first + at] < writer->floor_ns)
            continue;
        text_size += has_texts ? text_size_of(page, first + at) : 0;
        if (text_size > PIECE_TEXT_BYTES && writer->piece_count > 0)
            break;
        writer->piece[writer->piece_count++] = first + at;
    }
    return first + at;
}

static enum err add_column(struct page_writer *writer, const struct rewrite_column *field)
{
    const uint64_t *values = field->type == FIELD_STRING ? field->source->values : field->after;
    uint8_t present[PIECE_ROWS], any = 0;
    uint64_t bits[PIECE_ROWS];

    for (uint32_t i = 0; i < writer->piece_count; i++) {
        present[i] = field->cells[writer->piece[i]] & REWRITE_WRITE;
        bits[i] = values[writer->piece[i]];
        any |= present[i];
    }
    if (any == 0)
        return ERR_OK;
    return block_builder_column(writer->builder, slice_from_text(field->name), field->type,
                                writer->piece_count, present, bits,
                                (const char *)field->source->text.data);
}

/* ERR_LIMIT: the block is full. That can only befall a piece of one row, which is then undone. */
static enum err add_piece(struct page_writer *writer, uint32_t series)
{
    const struct rewrite_page *page = writer->page;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < writer->piece_count && err == ERR_OK; i++)
        err = block_builder_row(writer->builder, series, page->times_ns[writer->piece[i]]);
    CHECK(err != ERR_LIMIT); /* The caller ends a block far below the builder's limits. */
    for (uint32_t i = 0; i < page->field_count && err == ERR_OK; i++)
        err = add_column(writer, &page->fields[i]);
    CHECK(err != ERR_LIMIT || writer->piece_count == 1);
    if (err == ERR_LIMIT)
        block_builder_undo_row(writer->builder);
    return err;
}

/* Add the rows of a run from *row on. ERR_LIMIT: the block is full. */
static enum err add_run(struct page_writer *writer, const struct rewrite_run *run, uint32_t *row)
{
    uint32_t series = 0, end = run->first + run->count;
    enum err err = block_builder_series(writer->builder, run->target.data, run->target.size,
                                        key_table_size(run->target.data, run->target.size),
                                        run->hash, BLOCK_ID_NONE, &series);

    while (err == ERR_OK && *row < end) {
        uint32_t next;

        if (block_builder_rows(writer->builder) >= writer->rows_max ||
            block_builder_bytes(writer->builder) > WRITE_BLOCK_BYTES)
            return ERR_LIMIT;
        next = choose_piece(writer, *row, end);
        if ((err = add_piece(writer, series)) == ERR_OK)
            *row = next;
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
    /* A block may be unable to take all fields, and a piece cannot take one of them twice. */
    bool is_by_row = page->field_count > FIELD_COUNT_MAX || page->has_equal_names;
    struct page_writer writer = {
        .page = page, .job = job, .piece_rows_max = is_by_row ? 1 : PIECE_ROWS};
    enum err err = block_builder_new(&writer.builder);

    for (; err == ERR_OK && writer.shard < job->shards; writer.shard++) {
        writer.floor_ns = rewrite_job_floor(job);
        err = write_shard(&writer);
    }
    page->is_written = true;
    block_builder_free(writer.builder);
    return err;
}
