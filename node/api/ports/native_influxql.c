/*
 * native_influxql.c - InfluxQL and PromQL over the native protocol
 * (client/common/protocol/statement.h).
 *
 * Each request frame gets one piece of the task's response. A connection runs one such query at a
 * time, and a new query replaces it.
 */
#include <math.h>
#include <string.h>

#include "client/common/protocol/statement_block.h"
#include "node/api/ports/native_internal.h"
#include "node/query/executor/query_task.h"
#include "node/query/influxql/influxql.h"
#include "node/query/promql/promql_query.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/query/columns.h"

enum {
    BLOCK_ROWS_MIN = 4, /* Fewer rows are smaller and faster as cells. */
    PART_HEAD_MAX = 4,  /* The bytes of a part's flags, and of the size of its place. */
};

/* ---- Encoding the response, in the job's thread --------------------------------------------- */

static void put(struct influxql_response *response, struct statement_item item)
{
    statement_put_item(&item, response->out);
}

static void put_type(struct influxql_response *response, const char *name, unsigned type)
{
    put(response, (struct statement_item){
                      .kind = STATEMENT_TYPE, .bits = type, .name = slice_from_text(name)});
}

static void put_shape(struct influxql_response *response, const struct influxql_shape *shape)
{
    put(response, (struct statement_item){.kind = STATEMENT_SHAPE, .bits = shape->several_tables});
    for (size_t i = 0; shape->tags != NULL && shape->tags[i] != NULL; i++)
        put_type(response, shape->tags[i], STATEMENT_TAG);
    for (size_t i = 0; shape->columns[i] != NULL; i++) {
        unsigned type = shape->types[i];

        put_type(response, shape->columns[i],
                 type == INFLUXQL_CELL_TIME    ? STATEMENT_TIME
                 : type == INFLUXQL_COLUMN_TAG ? STATEMENT_TAG_COLUMN
                                               : type);
    }
}

static void put_series(struct influxql_response *response, const struct influxql_series *series)
{
    put(response, (struct statement_item){.kind = STATEMENT_SERIES, .name = series->name});
    for (uint32_t i = 0; i < series->tag_count; i++)
        put(response, (struct statement_item){.kind = STATEMENT_TAG,
                                              .name = series->tags[i].name,
                                              .text = series->tags[i].value});
    for (const char *const *column = series->columns; *column != NULL; column++)
        put(response,
            (struct statement_item){.kind = STATEMENT_COLUMN, .name = slice_from_text(*column)});
}

static bool is_missing(uint64_t bits, bool has_infinity)
{
    return has_infinity ? isnan(float_from_bits(bits)) : !isfinite(float_from_bits(bits));
}

/* This writes the same bytes as statement_put_item(), but reserves space only once for each row. */
static inline void put_row(struct influxql_response *response, const struct influxql_cell *cells,
                           bool has_infinity)
{
    const struct influxql_cell *end = cells + response->column_count;
    size_t most = (size_t)response->column_count * STATEMENT_CELL_MAX;
    uint8_t *at;

    for (const struct influxql_cell *cell = cells; cell < end; cell++)
        most += cell->type == FIELD_STRING ? cell->text.size : 0;
    at = bytes_add(response->out, most);
    if (at == NULL)
        return;
    for (const struct influxql_cell *cell = cells; cell < end; cell++) {
        if (cell->type == INFLUXQL_CELL_NULL ||
            (cell->type == FIELD_FLOAT && is_missing(cell->bits, has_infinity)))
            *at++ = STATEMENT_NULL;
        else if (cell->type == INFLUXQL_CELL_TIME)
            at = statement_write_time(at, cell->bits, cell->offset_s);
        else if (cell->type == FIELD_STRING)
            at = statement_write_text(at, cell->text);
        else
            at = statement_write_number(at, cell->type, cell->bits);
    }
    response->out->size = (size_t)(at - response->out->data);
}

static void put_typed_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    put_row(response, cells, true);
}

/* Clients of this form print what /query would return, and JSON cannot express infinity. */
static void put_untyped_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    put_row(response, cells, false);
}

/* How many rows from `first` on can be a block. Its numbers and its strings each fit the rest of
 * the piece. The cells of a column must have one kind, and times no zone. */
static uint32_t count_block_rows(const struct influxql_response *response,
                                 const struct influxql_run *run, uint32_t first)
{
    size_t space = run->out_max - (size_t)min_u64(response->out->size, run->out_max);
    size_t size = response->column_count * (sizeof(uint64_t) + 1), text_size = 0;
    uint32_t rows =
        (uint32_t)min_u64(min_u32(run->count - first, STATEMENT_BLOCK_ROWS_MAX), space / size);

    for (uint32_t i = 0; i + 1 < response->column_count && run->zone == NULL; i++) {
        const struct points *points = &run->values[run->terms[i]];

        for (uint32_t row = 0; points->type == FIELD_UINT && row < rows; row++)
            rows = points->present[first + row] > 1 ? row : rows;
        for (uint32_t row = 0; points->type == FIELD_STRING && row < rows; row++) {
            text_size +=
                points->present[first + row] ? column_string_size(points->bits[first + row]) : 0;
            rows = text_size > space ? row : rows;
        }
    }
    return run->zone == NULL ? rows : 0;
}

static uint32_t put_run(struct influxql_response *response, const struct influxql_run *run,
                        uint32_t first)
{
    uint32_t rows = count_block_rows(response, run, first);

    if (rows < BLOCK_ROWS_MIN)
        return first;
    statement_block_put(run->times_ns, run->values, run->terms, response->column_count - 1, first,
                        rows, response->out);
    return first + rows;
}

static void put_result(struct influxql_response *response, enum err code, const char *error)
{
    for (uint32_t i = 0; i < response->warning_count; i++)
        put(response, (struct statement_item){.kind = STATEMENT_WARNING,
                                              .text = slice_from_text(response->warnings[i])});
    put(response, (struct statement_item){.kind = STATEMENT_RESULT,
                                          .bits = err_public(code),
                                          .text = slice_from_text(error)});
}

static void put_end(struct influxql_response *response)
{
    (void)response; /* The flag STATEMENT_LAST of the part marks the end. */
}

static const struct influxql_form block_form = {
    .shape = put_shape,
    .series = put_series,
    .row = put_typed_row,
    .run = put_run,
    .result = put_result,
    .end = put_end,
    .can_retract = true,
};

static const struct influxql_form typed_form = {
    .shape = put_shape,
    .series = put_series,
    .row = put_typed_row,
    .result = put_result,
    .end = put_end,
    .can_retract = true,
};

static const struct influxql_form untyped_form = {
    .series = put_series,
    .row = put_untyped_row,
    .result = put_result,
    .end = put_end,
    .can_retract = true,
};

/* ---- Requests ------------------------------------------------------------------------------ */

void native_influxql_end(struct native_conn *conn)
{
    if (conn->influxql.task != NULL)
        query_task_free(conn->influxql.task);
    conn->influxql = (struct native_influxql){0};
}

static void send_part(struct native_conn *conn, uint8_t flags, struct job_piece piece)
{
    struct slice items = {piece.bytes.data, piece.bytes.size - piece.place_size};
    struct bytes bytes = {0};

    bytes_put_u8(&bytes, flags | (piece.place_size > 0 ? STATEMENT_PLACE : 0));
    if (piece.place_size > 0)
        bytes_put_string(&bytes, items.data + items.size, piece.place_size);
    bytes_put(&bytes, items.data, items.size);
    frame_conn_send_bytes(&conn->frames, FRAME_INFLUXQL_PART, conn->influxql.number, &bytes);
}

/* If a request is waiting and the task has a piece or an error, send it. */
static void pump(void *ctx)
{
    struct native_conn *conn = ctx;
    struct native_influxql *own = &conn->influxql;
    struct job_piece piece;
    enum err err = own->waits ? query_task_peek(own->task, &piece) : ERR_END;

    if (err == ERR_END)
        return;
    own->waits = false;
    if (err == ERR_OK && piece.bytes.size + PART_HEAD_MAX > FRAME_PAYLOAD_MAX)
        err =
            err_set(ERR_TOO_LARGE, "a row exceeds the frame size of %d bytes: select fewer fields",
                    FRAME_PAYLOAD_MAX);
    if (err == ERR_OK)
        send_part(conn, piece.last ? STATEMENT_LAST : 0, piece);
    else if (err == ERR_DENIED && piece.changes && !own->may_change)
        send_part(conn, STATEMENT_LAST | STATEMENT_CHANGES, (struct job_piece){.bytes = {"", 0}});
    else
        native_refuse(conn, own->number, err, 0);
    if (err == ERR_OK && !piece.last)
        query_task_next(own->task);
    else
        native_influxql_end(conn);
}

static enum err new_influxql(const struct statement *statement, struct job_task *with)
{
    struct influxql_request request = {
        .text = statement->text,
        .params = statement->params,
        .database = statement->database,
        .style.form = statement->streams                         ? &block_form
                      : statement->language == STATEMENT_UNTYPED ? &untyped_form
                                                                 : &typed_form,
        .has_places = statement->streams,
        .place = statement->place,
        .read_only = statement->may_change
                         ? NULL
                         : "the statement changes data, but the request is read-only",
    };

    with->bytes = influxql_bytes(&request);
    return influxql_new(&request, &with->job);
}

static int64_t floor_ms(int64_t time_ns)
{
    return time_ns / NS_PER_MS - (time_ns % NS_PER_MS < 0);
}

static enum err new_promql(const struct native_conn *conn, const struct statement *statement,
                           struct job_task *with)
{
    const struct options *options = worker_options(conn->server->worker);
    struct promql_query query = {.scope.plain_tables = worker_plain_tables(conn->server->worker),
                                 .text = statement->text,
                                 .start_ms = floor_ms(statement->start_ns),
                                 .end_ms = floor_ms(statement->end_ns),
                                 .step_ms = floor_ms(statement->step_ns),
                                 .lookback_ms = options->prometheus.lookback_ms,
                                 .as_items = true};
    /* The task checks permissions only for reads from shards, but this job first reads names from
     * the schema. */
    enum err err = native_access_judge(conn, ACCESS_READER, statement->database);

    if (err != ERR_OK)
        return err;
    if (statement->step_ns != 0 && query.step_ms < 1)
        return err_set(ERR_INVALID, "the step must be at least a millisecond");
    if (statement->lookback_ms != 0)
        query.lookback_ms = (int64_t)statement->lookback_ms;
    memcpy(query.scope.database, statement->database.data, statement->database.size);
    return promql_query_new(&query, &with->bytes, &with->job);
}

static enum err start(struct native_conn *conn, const struct statement *statement)
{
    struct worker *worker = conn->server->worker;
    struct job_task with = {
        .key = conn->key, .consistency = statement->consistency, .wake = pump, .ctx = conn};
    enum err err = statement->language == STATEMENT_PROMQL ? new_promql(conn, statement, &with)
                                                           : new_influxql(statement, &with);

    conn->influxql.may_change = statement->may_change;
    return err != ERR_OK ? err : query_task_new(worker, &with, &conn->influxql.task);
}

void native_influxql_take(struct native_conn *conn, const struct frame_header *header,
                          const struct buf *payload)
{
    struct native_influxql *own = &conn->influxql;
    struct statement statement;
    enum err err = ERR_OK;

    if (own->waits) {
        err = err_set(ERR_INVALID, "a connection can wait for only one INFLUXQL_PART at a time");
    } else if (header->type == FRAME_INFLUXQL) {
        native_influxql_end(conn);
        err = statement_get(payload->bytes, payload->size, &statement);
        if (err == ERR_OK)
            err = start(conn, &statement);
    } else if (own->task == NULL) {
        err = err_set(ERR_NOT_FOUND, "the query has ended, or its connection was lost");
    }
    if (err != ERR_OK) {
        native_refuse(conn, header->request, err, err == ERR_BUSY ? NATIVE_RETRY_MS : 0);
        return;
    }
    own->number = header->request;
    own->waits = true;
    pump(conn);
}
