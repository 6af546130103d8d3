#include "node/write/decode/decode_payload.h"

#include "client/common/payload/payload_layout.h"
#include "client/common/payload/payload_type.h"
#include "node/write/ingest/ingest_run.h"
#include "storage/base/metric.h"

struct payload_request {
    struct ingest_request request;
    const struct decode_payload_events *events;
    bool is_limited; /* The request has failed at a rate limit of its client. */
    void *ctx;
};

static struct payload_request *state_of(struct ingest_request *request)
{
    return CONTAINER_OF(request, struct payload_request, request);
}

/* ---- Rejections ---------------------------------------------------------------------------- */

static void reject(struct ingest_request *request, uint32_t number, bool was_placed, enum err err)
{
    struct payload_request *state = state_of(request);

    metric_add(METRIC_INGEST_REJECTED, 1);
    if (request->done != NULL)
        state->events->rejected(state->ctx, number, was_placed, err);
}

static void row_rejected(struct ingest_request *request, uint32_t number,
                         const struct cached_series *series, const struct answer *response)
{
    (void)series;
    reject(request, number, true, err_set(response->code, "%s", response->text));
}

/* Even if the shard has rejected the block for good, another request's row may be the cause. */
static void rows_failed(const struct block_share *share, const struct answer *response)
{
    struct payload_request *state = state_of(share->request);

    if (share->request->done != NULL)
        state->events->failed(state->ctx, err_set(ERR_UNAVAILABLE, "%s", response->text));
}

/* ---- One row ------------------------------------------------------------------------------- */

/* Find the row's series by its memo, and renew that if necessary. NULL: it has no valid memo. */
static struct cached_series *recall_series(struct ingest_request *request,
                                           struct payload_memo *memo)
{
    struct cached_series *series;

    if (memo == NULL)
        return NULL;
    if (memo->is_set && (series = ingest_series_by_tag(request, memo->series_tag)) != NULL)
        return series;
    series = ingest_series(request, request->row->head);
    memo->is_set = series != NULL;
    memo->series_tag = series != NULL ? series->tag : 0;
    memo->ties_series = payload_ties_series(request->database, request->row);
    return series;
}

static inline enum err put(struct ingest_request *request, struct cached_series *series,
                           uint32_t number)
{
    enum err err = ingest_put(request, request->row, series, number);

    /* The client is at its limit for new series, so that call only checked the row. Now store
     * it. */
    if (request->checking && err == ERR_OK && request->state.now == INGEST_OPEN) {
        request->checking = false;
        err = ingest_put(request, request->row, NULL, number);
        request->checking = true;
    }
    state_of(request)->is_limited = err == ERR_OK && request->state.now == INGEST_FAILED;
    return err;
}

static unsigned type_of(void *ctx, struct slice field)
{
    struct ingest_request *request = ctx;

    return ingest_field_type(request, request->row->table, field);
}

static void report_split(void *ctx, struct slice name, struct slice split)
{
    const struct ingest_request *request = ctx;

    payload_type_report_split(request->database, request->row->table, name, split);
}

enum err decode_payload_retype(struct ingest_request *request, struct payload *payload)
{
    return payload_retype(payload, request->row, type_of, report_split, request);
}

static enum err look_up(void *ctx, const struct slice *names, uint32_t count)
{
    struct ingest_request *request = ctx;

    return ingest_look_up(request, request->row->table, names, count);
}

/* Give the row a timestamp at which it replaces no other reading. Returns ERR_END if the series has
 * to be read first, or ERR_NO_MEMORY. */
static enum err place(struct ingest_request *request, struct decode_payload_rows *rows)
{
    struct payload_history_row row = {rows->payload, rows->at, request->database, rows->arrival_ns,
                                      request->row};
    enum payload_ties_verdict verdict;

    if (rows->placed_ns > row.line->time_ns) {
        row.line->time_ns = rows->placed_ns;
        return ERR_OK;
    }
    rows->ties->doubt = PAYLOAD_DOUBT_NONE;
    verdict = payload_ties_place(rows->ties,
                                 rows->memo != NULL ? rows->memo->ties_series
                                                    : payload_ties_series(row.database, row.line),
                                 row.arrival_ns, row.line);
    if (verdict == PAYLOAD_TIES_PLACED) {
        rows->placed_ns = rows->ties->is_new ? row.line->time_ns : rows->placed_ns;
        payload_clock_add(&rows->clock, rows->ties->doubt, rows->ties->is_repeat);
        return ERR_OK;
    }
    rows->history = payload_history_new(rows->ties, &row, verdict);
    if (rows->history == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read a series");
    payload_history_look_ahead(rows->history, &row);
    return ERR_END;
}

static bool needs_place(const struct ingest_request *request, struct decode_payload_rows *rows)
{
    int64_t time_ns = request->row->time_ns;

    /* A row that has been moved before keeps its place on a retry. */
    if (payload_row_has_time(rows->payload, rows->at) &&
        payload_ties_is_chance(rows->ties, time_ns) && rows->placed_ns <= time_ns)
        return false;
    return payload_ties_concern(rows->payload, rows->at);
}

/* A microcontroller's outbox has the same field (client/embedded/millrace_outbox.h). */
static void mark_estimated(struct line *row)
{
    struct slice name = slice_from_text("time_estimated");
    uint32_t at = 0;

    while (at < row->field_count && !slice_equal(row->fields[at].name, name))
        at++;
    if (at == row->field_count && at < LINE_FIELDS_MAX)
        row->fields[row->field_count++] =
            (struct line_field){.name = name, .type = FIELD_BOOL, .bits = true};
}

/* Put the next row into a block. After a type conflict, convert or rename its values and retry. */
static enum err put_fitted(struct ingest_request *request, struct decode_payload_rows *rows)
{
    struct cached_series *series;
    enum err err;

    payload_row(rows->payload, rows->at, rows->arrival_ns, request->row);
    err = payload_type_defer(rows->payload, request->row, type_of, look_up, report_split, request);
    if (err != ERR_OK || request->row->field_count == 0)
        return err;
    if (rows->is_late && !payload_row_has_time(rows->payload, rows->at))
        mark_estimated(request->row);
    series = recall_series(request, rows->memo);
    if (!needs_place(request, rows))
        rows->clock.has_row = true;
    else if (request->row->time_ns >= request->oldest_ns && (err = place(request, rows)) != ERR_OK)
        return err; /* A row that is too old is not worth reading its series. */
    err = put(request, series, rows->number);
    while (err == ERR_TYPE_CONFLICT) {
        err = decode_payload_retype(request, rows->payload);
        if (err != ERR_OK || request->row->field_count == 0)
            break;
        err = put(request, NULL, rows->number);
    }
    return err;
}

/* ---- Runs of plain messages ---------------------------------------------------------------- */

/* What holds for the previous message of a run, and usually for the next. */
struct shape {
    const struct payload_layout *layout;
    struct payload_plain plain;
    const struct cached_table *table; /* The run has its fields; NULL: it has none yet. */
};

/* The messages that the run does not take gain from this too. */
static void find_all(struct ingest_request *request, const struct decode_payload_run *run,
                     struct payload_known *ret_known, struct cached_series **ret_series)
{
    uint64_t tied[PAYLOAD_RUN_MAX];
    uint32_t count = 0;

    payload_cache_find_run(run->payload, run->rules, run->topics, run->count, ret_known);
    for (uint32_t i = 0; i < run->count; i++) {
        ret_series[i] = NULL;
        if (ret_known[i].layout == NULL)
            continue;
        ret_series[i] = ingest_series_fetch(request, ret_known[i].memo->series_tag);
        tied[count++] = ret_known[i].memo->ties_series;
    }
    payload_ties_fetch(run->ties->ties, tied, count);
}

/* Make the fields of the request's `row` those of the run. False: the table has other types. */
static bool set_fields(struct ingest_run *rows, struct shape *shape,
                       const struct cached_table *table)
{
    const struct line *row = rows->request->row;
    bool fits = true;

    if (table != shape->table) {
        if (!slice_equal_short(table->database, rows->request->database))
            return false;
        for (uint32_t at = 0; at < row->field_count; at++) {
            const struct cached_field *field =
                series_cache_find_field(table, at, row->fields[at].name);

            if (field == NULL)
                return false;
            ingest_run_set_number(rows, at, field, 0);
        }
        ingest_run_set_count(rows, row->field_count);
        shape->table = table;
    }
    for (uint32_t at = 0; at < row->field_count; at++) {
        rows->numbers[at].bits = row->fields[at].bits;
        fits &= rows->numbers[at].type == row->fields[at].type;
    }
    return fits && row->field_count > 0;
}

/* As needs_place() and place(). False: the series has to be read first. */
static bool place_plain(struct payload_ties_source *ties, const struct payload_plain *plain,
                        uint64_t series, struct decode_payload_message *message, struct line *row)
{
    if (!plain->has_time || payload_ties_is_chance(ties, row->time_ns) || !plain->keeps_ties ||
        row->time_ns % PAYLOAD_TIE_UNIT_NS != 0)
        return true;
    ties->is_new = ties->is_live = message->is_new;
    ties->doubt = PAYLOAD_DOUBT_NONE;
    if (payload_ties_place(ties, series, message->arrival_ns, row) != PAYLOAD_TIES_PLACED)
        return false;
    message->placed_ns = message->is_new ? row->time_ns : 0;
    payload_clock_add(&message->clock, ties->doubt, ties->is_repeat);
    return true;
}

/* A source repeats all messages of a request that has failed. So an overloaded shard admits them
 * one by one, and those that it has taken are stored in time. */
static void begin_message(struct ingest_request *request)
{
    ingest_begin_rows(request);
    request->is_admitted = false;
}

uint32_t decode_payload_put_run(struct ingest_request *request, struct decode_payload_run *run)
{
    struct cached_series *series[PAYLOAD_RUN_MAX];
    struct payload_known known[PAYLOAD_RUN_MAX];
    struct line *row = request->row;
    struct shape shape = {0};
    struct ingest_run *rows;
    uint32_t at = 0;

    begin_message(request);
    rows = ingest_run_begin(request);
    find_all(request, run, known, series);
    for (; rows != NULL && at < run->count && series[at] != NULL; at++) {
        struct decode_payload_message *message = &run->messages[at];

        if (known[at].layout != shape.layout) {
            shape = (struct shape){.layout = known[at].layout};
            if (!payload_layout_is_plain(shape.layout, &shape.plain) ||
                !slice_equal(shape.plain.rule->database, run->database))
                break;
            run->has_undated |= !shape.plain.has_time;
        }
        if (series[at]->id == BLOCK_ID_NONE ||
            !payload_layout_read_plain(shape.layout, message->bytes, message->arrival_ns, row) ||
            row->time_ns < request->oldest_ns || !set_fields(rows, &shape, series[at]->table) ||
            !place_plain(run->ties, &shape.plain, known[at].memo->ties_series, message, row) ||
            !ingest_run_put(rows, series[at], row->time_ns, run->number + at))
            break;
        message->rule = shape.plain.rule;
    }
    if (at > 0)
        ingest_run_end(rows, run->number + at - 1);
    return at;
}

/* ---- The decoder --------------------------------------------------------------------------- */

enum err decode_payload_put(struct ingest_request *request, struct decode_payload_rows *rows)
{
    begin_message(request);
    for (; rows->at < rows->count; rows->at++) {
        enum err err = ERR_OK;

        if (rows->only_with_time && !payload_row_has_time(rows->payload, rows->at))
            continue;
        if (request->state.now == INGEST_OPEN)
            err = put_fitted(request, rows);
        if (state_of(request)->is_limited)
            return err_set(ERR_LIMIT, "%s", request->result.text);
        /* The declaration of this row's types has failed. */
        if (request->state.now == INGEST_FAILED) {
            err = err_set(request->result.code, "%s", request->result.text);
            if (err_is_rejection(err))
                ingest_reopen(request);
        }
        if (err == ERR_OK)
            rows->placed += request->row->field_count > 0;
        else if (err_is_rejection(err))
            reject(request, rows->number, false, err);
        else
            return err;
    }
    return ERR_OK;
}

enum err decode_payload_put_letter(struct ingest_request *request, const struct dead_letter *letter,
                                   uint32_t number)
{
    struct bytes scratch = {0};
    enum err err = ERR_OK;

    ingest_begin_rows(request);
    if (request->state.now == INGEST_OPEN &&
        (err = dead_letter_row(letter, &scratch, request->row)) == ERR_OK)
        err = ingest_put(request, request->row, NULL, number);
    bytes_fini(&scratch);
    if (request->state.now == INGEST_FAILED)
        return err_set(request->result.code, "%s", request->result.text);
    return err;
}

bool decode_payload_waits(const struct ingest_request *request)
{
    return request->state.now == INGEST_WAITING || request->state.now == INGEST_DOOMED;
}

static void resume(struct ingest_request *request)
{
    if (request->done != NULL)
        state_of(request)->events->resumed(state_of(request)->ctx);
}

static void close_request(struct ingest_request *request)
{
    (void)request;
}

enum err decode_payload_begin(struct ingest *ingest, const struct ingest_options *options,
                              const struct decode_payload_events *events, void *ctx,
                              struct ingest_request **ret_request)
{
    static const struct ingest_decoder decoder = {.size = sizeof(struct payload_request),
                                                  .refits = true,
                                                  .resume = resume,
                                                  .row_rejected = row_rejected,
                                                  .rows_failed = rows_failed,
                                                  .close = close_request};
    enum err err = ingest_begin(ingest, &decoder, options, events->done, ctx, ret_request);
    struct payload_request *state;

    if (err != ERR_OK)
        return err;
    state = state_of(*ret_request);
    state->events = events;
    state->ctx = ctx;
    state->is_limited = state->request.state.now == INGEST_FAILED;
    return ERR_OK;
}

void decode_payload_end(struct ingest_request *request, uint64_t bytes)
{
    CHECK(!decode_payload_waits(request));
    ingest_charge(request, bytes);
    request->input_ended = true;
    ingest_settle(request);
}
