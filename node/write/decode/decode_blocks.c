#include "node/write/decode/decode_blocks.h"

#include <math.h>

#include "client/common/formats/line_parse.h"
#include "client/common/protocol/statement_block.h"
#include "node/write/decode/decode_lines.h"
#include "node/write/ingest/ingest_decoder.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

enum { TIMES_COLUMN, HEADS_COLUMN, FIRST_FIELD_COLUMN };

struct blocks {
    struct ingest_request request;
    struct line_parser parser;
    struct {
        size_t used;     /* The bytes of the input before the current block's names. */
        uint32_t row;    /* The next row of that block. */
        uint32_t number; /* The rows before that one in the request. */
        uint64_t size;   /* What they count toward the limits, in bytes. */
    } done;
};

/* The current block. It borrows from the input, and lasts for one run of rows. */
struct named_block {
    struct statement_block block;
    uint32_t name_count;
    struct slice names[LINE_FIELDS_MAX];
    uint64_t series_tags[STATEMENT_BLOCK_ROWS_MAX]; /* By the entry of a head; 0: not known yet. */
    struct bytes line;                              /* For the parser of heads. */
};

static struct blocks *blocks_of(struct ingest_request *request)
{
    return CONTAINER_OF(request, struct blocks, request);
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static bool has_columns_of_rows(const struct named_block *named)
{
    const struct statement_block_column *columns = named->block.columns;

    if (named->block.count != FIRST_FIELD_COLUMN + named->name_count ||
        columns[TIMES_COLUMN].kind != STATEMENT_TIME || columns[TIMES_COLUMN].present != NULL ||
        columns[HEADS_COLUMN].kind != FIELD_STRING || columns[HEADS_COLUMN].present != NULL)
        return false;
    for (uint32_t at = FIRST_FIELD_COLUMN; at < named->block.count; at++) {
        if (columns[at].kind == STATEMENT_NULL || columns[at].kind == STATEMENT_TIME)
            return false;
    }
    return true;
}

static enum err read_named_block(struct reader *reader, struct named_block *named)
{
    struct statement_item item;
    enum err err;

    named->name_count = 0;
    while ((err = statement_get_item(reader, &item)) == ERR_OK && item.kind == STATEMENT_COLUMN) {
        if (named->name_count == LINE_FIELDS_MAX)
            return err_set(ERR_LIMIT, "a block has more than %d fields", LINE_FIELDS_MAX);
        if (item.name.size == 0 || item.name.size > NAME_SIZE_MAX ||
            memchr(item.name.data, 0, item.name.size) != NULL)
            return err_set(ERR_INVALID, "a field name must have 1 to %d bytes, and no NUL",
                           NAME_SIZE_MAX);
        named->names[named->name_count++] = item.name;
    }
    if (err == ERR_OK)
        err = item.kind == STATEMENT_BLOCK ? statement_block_get(&item, &named->block) : ERR_END;
    if (err == ERR_NO_MEMORY)
        return err;
    if (err != ERR_OK || !has_columns_of_rows(named))
        return err_set(ERR_INVALID, "the body is malformed: expected the names of fields, and a "
                                    "block with times, heads and those fields");
    memset(named->series_tags, 0, named->block.rows * sizeof *named->series_tags);
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* Set the table and the tags of the request's row. The parser takes only whole lines, so the head
 * gets a field, which must turn out to be the only one. */
static enum err parse_block_head(struct blocks *blocks, struct slice head, struct bytes *text)
{
    struct line *row = blocks->request.row;
    enum err err = ERR_END;

    text->size = 0;
    bytes_put(text, head.data, head.size);
    bytes_put_text(text, " v=0");
    if (text->failed)
        return err_set(ERR_NO_MEMORY, "no memory for the tags of a row");
    line_parser_feed(&blocks->parser, (const char *)text->data, text->size, 0);
    if (memchr(text->data, '\n', text->size) == NULL)
        err = line_parser_next(&blocks->parser, row);
    if (err == ERR_END || (err == ERR_OK && (row->field_count != 1 || row->fields->name.size != 1)))
        return err_set(ERR_INVALID, "the head of the row must be a table and its tags");
    return err;
}

/* Find the series of the current row. If it is not cached, set the row's table and tags. */
static enum err find_block_series(struct blocks *blocks, struct named_block *named,
                                  struct slice head, struct cached_series **ret_series)
{
    uint32_t entry = statement_block_entry(&named->block.columns[HEADS_COLUMN], blocks->done.row);
    uint64_t *tag = &named->series_tags[entry];
    enum err err;

    *ret_series = *tag != 0 ? ingest_series_by_tag(&blocks->request, *tag) : NULL;
    if (*ret_series != NULL)
        return ERR_OK;
    err = parse_block_head(blocks, head, &named->line);
    if (err == ERR_OK)
        *ret_series = ingest_series(&blocks->request, blocks->request.row->head);
    *tag = *ret_series != NULL ? (*ret_series)->tag : 0;
    return err;
}

/* Returns the size of the names and values, in bytes. */
static uint64_t read_block_fields(const struct named_block *named, uint32_t at, struct line *row)
{
    struct line_field *field = row->fields;
    uint64_t size = 0;

    for (uint32_t i = 0; i < named->name_count; i++) {
        const struct statement_block_column *column = &named->block.columns[FIRST_FIELD_COLUMN + i];

        if (!statement_block_has(column, at))
            continue;
        *field = (struct line_field){.name = named->names[i], .type = column->kind};
        if (column->kind == FIELD_STRING)
            field->text = statement_block_cell(column, at).text;
        else
            memcpy(&field->bits, column->values + at * sizeof field->bits, sizeof field->bits);
        if (column->kind == FIELD_FLOAT && isnan(float_from_bits(field->bits)))
            continue;
        if (column->kind == FIELD_BOOL)
            field->bits = field->bits != 0;
        size += field->name.size + sizeof field->bits + field->text.size;
        field++;
    }
    row->field_count = (uint32_t)(field - row->fields);
    return size;
}

/* Errors are those of ingest_put(). */
static enum err put_block_row(struct blocks *blocks, const struct named_block *named,
                              struct cached_series *series, uint64_t size)
{
    struct line *row = blocks->request.row;
    uint64_t time = statement_block_cell(named->block.columns, blocks->done.row).bits;

    if (size > blocks->parser.size_max)
        return err_set(ERR_LIMIT, "the row is longer than limits.line_bytes (%u bytes)",
                       blocks->parser.size_max);
    row->has_time = true;
    if (!line_parse_scale_time((int64_t)time, blocks->parser.time_unit_ns, &row->time_ns))
        return err_set(ERR_INVALID, "timestamp %lld is outside the years 1678 to 2261",
                       (long long)time);
    return ingest_put(&blocks->request, row, series, blocks->done.number + 1);
}

/* Store or reject the current row, unless the request has to wait. */
static void take_block_row(struct blocks *blocks, struct named_block *named)
{
    struct ingest_request *request = &blocks->request;
    struct slice head =
        statement_block_cell(&named->block.columns[HEADS_COLUMN], blocks->done.row).text;
    struct cached_series *series;
    enum err err = find_block_series(blocks, named, head, &series);
    uint64_t size = head.size + read_block_fields(named, blocks->done.row, request->row);

    if (blocks->done.size + size > request->settings->limits.body_bytes) {
        ingest_fail(request, ERR_TOO_LARGE,
                    "as lines, the rows would exceed limits.body_bytes: send fewer at a time");
        return;
    }
    if (err == ERR_OK && request->row->field_count > 0)
        err = put_block_row(blocks, named, series, size);
    if (err == ERR_END)
        return;
    blocks->done.row++;
    blocks->done.number++;
    blocks->done.size += size;
    if (ingest_is_fatal(err))
        ingest_fail(request, err, err_detail());
    else if (err != ERR_OK && !request->checking)
        ingest_reject(request, blocks->done.number, err, err_detail(), head, 1);
}

/* ---- The decoder --------------------------------------------------------------------------- */

/* Continue with the current block. */
static void take_block(struct blocks *blocks, struct named_block *named)
{
    struct ingest_request *request = &blocks->request;
    struct reader reader =
        reader_on(request->input.data + blocks->done.used, request->input.size - blocks->done.used);
    enum err err = read_named_block(&reader, named);

    if (err != ERR_OK) {
        ingest_fail(request, err, err_detail());
        return;
    }
    CHECK(blocks->done.row < named->block.rows);
    while (request->state.now == INGEST_OPEN && blocks->done.row < named->block.rows)
        take_block_row(blocks, named);
    if (blocks->done.row < named->block.rows)
        return;
    blocks->done.row = 0;
    blocks->done.used = request->input.size - reader_left(&reader);
    if (request->checking && request->state.now == INGEST_OPEN && reader_left(&reader) == 0) {
        request->checking = false;
        memset(&blocks->done, 0, sizeof blocks->done);
    }
}

static void resume_blocks(struct ingest_request *request)
{
    struct blocks *blocks = blocks_of(request);
    struct named_block named;

    if (request->state.now == INGEST_OPEN && !request->input_ended)
        return;
    named.block = (struct statement_block){0};
    named.line = (struct bytes){0};
    ingest_begin_rows(request);
    while (request->state.now == INGEST_OPEN && blocks->done.used < request->input.size)
        take_block(blocks, &named);
    statement_block_fini(&named.block);
    bytes_fini(&named.line);
    line_parser_rest(&blocks->parser);
    if (request->state.now == INGEST_WAITING)
        return;
    if (!request->checking && request->input.size > 0)
        ingest_charge(request, max_u64(blocks->done.size, request->input.size));
    ingest_consume(request, request->input.size);
}

static void input_blocks(struct ingest_request *request, struct slice piece, bool last)
{
    if (ingest_admit(request, piece.size, last))
        ingest_keep(request, piece);
}

static void close_blocks(struct ingest_request *request)
{
    line_parser_fini(&blocks_of(request)->parser);
}

enum err decode_blocks_begin(struct ingest *ingest, const struct ingest_options *options,
                             ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    static const struct ingest_decoder decoder = {.size = sizeof(struct blocks),
                                                  .input = input_blocks,
                                                  .resume = resume_blocks,
                                                  .row_rejected = decode_lines_row_rejected,
                                                  .close = close_blocks};
    enum err err;

    if (options->all_or_nothing)
        return err_set(ERR_INVALID, "accept_partial=false requires line protocol, not blocks");
    err = ingest_begin(ingest, &decoder, options, done, ctx, ret_request);
    if (err == ERR_OK)
        decode_lines_parser(*ret_request, options, &blocks_of(*ret_request)->parser);
    return err;
}
