#include "node/write/decode/decode_messages.h"

#include "node/write/decode/decode_lines.h"
#include "node/write/decode/decode_payload.h"
#include "node/write/decode/line_run.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"

enum { RETRY_MS = 1000 };

/* The request's `input` has a string for each row that waits. */
struct messages {
    struct ingest_request request;
    struct decode_messages *rows; /* Borrowed; invalid once the request is abandoned. */
    struct line_parser parser;
    uint64_t uncharged_bytes;
};

static struct messages *messages_of(struct ingest_request *request)
{
    return CONTAINER_OF(request, struct messages, request);
}

/* ---- Rejections ---------------------------------------------------------------------------- */

static bool is_transient(enum err code)
{
    return sender_answer_of(code, 0) != SENDER_REFUSED;
}

/* err_detail() describes `code`. */
static void reject(struct messages *messages, uint32_t at, enum err code, uint32_t retry_ms)
{
    if (retry_ms == 0)
        metric_add(METRIC_INGEST_REJECTED, 1);
    if (messages->request.done == NULL)
        return;
    messages->rows->shards[at] = DECODE_MESSAGES_REJECTED;
    messages->rows->rejected(messages->rows, at, code, retry_ms);
}

/* Reject the next row with the error of its request. */
static void pass_failure_on(struct messages *messages)
{
    const struct ingest_result *result = &messages->request.result;

    reject(messages, messages->rows->placed++, err_set(result->code, "%s", result->text),
           is_transient(result->code) ? result->retry_s * 1000 : 0);
}

static void row_rejected(struct ingest_request *request, uint32_t number,
                         const struct cached_series *series, const struct answer *response)
{
    (void)series;
    reject(messages_of(request), number, err_set(response->code, "%s", response->text), 0);
}

static void rows_failed(const struct block_share *share, const struct answer *response)
{
    struct messages *messages = messages_of(share->request);
    /* Even a permanent rejection of the block may be due to another row, so these are retried. */
    enum err code = is_transient(response->code) && response->code != ERR_NOT_LEADER
                        ? response->code
                        : ERR_UNAVAILABLE;

    if (share->request->done == NULL)
        return;
    for (uint32_t at = share->first, left = share->rows; left > 0; at++) {
        CHECK(at < messages->rows->placed);
        if (messages->rows->shards[at] != share->shard)
            continue;
        reject(messages, at, err_set(code, "%s", response->text),
               response->retry_ms == 0 ? RETRY_MS : response->retry_ms);
        left--;
    }
}

/* ---- One row ------------------------------------------------------------------------------- */

static enum err put_row(struct messages *messages, struct cached_series *series)
{
    struct ingest_request *request = &messages->request;
    enum err err = ingest_put(request, request->row, series, messages->rows->placed);

    /* The client is at its limit for new series, so that call only checked the row. Now store
     * it. */
    if (request->checking && err == ERR_OK && request->state.now == INGEST_OPEN) {
        request->checking = false;
        err = ingest_put(request, request->row, series, messages->rows->placed);
        request->checking = true;
    }
    return err;
}

static enum err put(struct messages *messages, struct line_run *run)
{
    struct ingest_request *request = &messages->request;
    struct line_parser *parser = &messages->parser;
    struct payload *payload = messages->rows->payload;
    struct cached_series *series = NULL;
    enum err err;

    line_parser_feed(parser, run->lines[run->at].data, run->lines[run->at].size, 0);
    /* Fitting a row takes its table, which is not parsed for a cached series. */
    err = payload != NULL ? line_parser_next(parser, request->row)
                          : line_run_parse(run, parser, &series);
    if (err == ERR_END)
        return err_set(ERR_INVALID,
                       "the message contains no row: expected one line of line protocol");
    if (err != ERR_OK)
        return err;
    if (parser->at != parser->end)
        return err_set(ERR_INVALID,
                       "the message contains more than one line: send one message per row");
    if (!request->row->has_time)
        request->row->has_time = ingest_time_alone(request, &request->row->time_ns);
    err = put_row(messages, series);
    while (err == ERR_TYPE_CONFLICT && payload != NULL) {
        for (uint32_t i = 0; i < request->row->field_count; i++)
            request->row->fields[i].is_inferred = false;
        err = decode_payload_retype(request, payload);
        if (err != ERR_OK)
            break;
        err = put_row(messages, NULL);
    }
    return err;
}

/* Parse the run's next line, and put it into a block or reject it. False: it has to wait. */
static bool place_parsed(struct messages *messages, struct line_run *run)
{
    struct ingest_request *request = &messages->request;
    struct decode_messages *rows = messages->rows;
    enum err err;

    if (rows->shards[rows->placed] == DECODE_MESSAGES_REJECTED) { /* See add_as_line(). */
        rows->placed++;
        return true;
    }
    if (request->state.now == INGEST_FAILED) {
        pass_failure_on(messages);
        if (!is_transient(request->result.code)) /* Only this row's types were rejected. */
            ingest_reopen(request);
        return true;
    }
    if (request->state.now != INGEST_OPEN)
        return false;
    err = put(messages, run);
    if (messages->parser.scratch != NULL || messages->parser.converted.data != NULL)
        line_parser_rest(&messages->parser); /* Free its buffers, which no budget accounts for. */
    if (err == ERR_END)
        return false;
    if (request->state.now == INGEST_FAILED) { /* The row's series exceeds the client's limit. */
        pass_failure_on(messages);
        ingest_reopen(request);
    } else if (err != ERR_OK) {
        reject(messages, rows->placed++, err,
               is_transient(err) ? max_u32(request->retry_ms, RETRY_MS) : 0);
    } else {
        rows->shards[rows->placed++] = (uint16_t)request->shard;
    }
    return true;
}

/* ---- Runs ---------------------------------------------------------------------------------- */

static struct line_run_numbers numbers_of(const struct messages *messages)
{
    return (struct line_run_numbers){&messages->rows->placed, messages->rows->shards};
}

/* Place the next rows. Returns the number of lines before the first that has to wait. */
static uint32_t place(struct messages *messages, const struct slice *lines, uint32_t count)
{
    uint32_t done = 0;
    bool waits = false;

    ingest_begin_rows(&messages->request);
    while (done < count && !waits) {
        struct line_run run;

        line_run_begin(&run, &messages->request, lines + done, min_u32(count - done, LINE_RUN_MAX));
        while (run.at < run.count && !waits) {
            line_run_put(&run, &messages->parser, true, numbers_of(messages));
            if (run.at < run.count) {
                waits = !place_parsed(messages, &run);
                run.at += !waits;
            }
        }
        done += run.at;
    }
    return done;
}

/* Place lines, and keep those that have to wait. Returns how many were added. */
static uint32_t add_lines(struct messages *messages, const struct slice *lines, uint32_t count)
{
    struct decode_messages *rows = messages->rows;
    uint32_t added = rows->placed == rows->count ? place(messages, lines, count) : 0;

    while (added < count && ingest_keep_string(&messages->request, lines[added]))
        added++;
    rows->count += added;
    return added;
}

/* A client at its rate limit would never get below it if its refused rows counted. */
static bool is_charged(const struct ingest_request *request)
{
    return request->state.now != INGEST_FAILED;
}

uint32_t decode_messages_add(struct ingest_request *request, const struct slice *lines,
                             uint32_t count)
{
    struct messages *messages = messages_of(request);

    CHECK(count <= DECODE_MESSAGES_MAX - messages->rows->count);
    for (uint32_t i = 0; i < count && is_charged(request); i++)
        messages->uncharged_bytes += lines[i].size;
    return add_lines(messages, lines, count);
}

/* ---- Binary rows --------------------------------------------------------------------------- */

/* Add a binary row as the line that it stands for. One that has no line is rejected at once, and an
 * empty line holds its place among the rows that wait. False: there is no memory. */
static bool add_as_line(struct messages *messages, const struct binary_rows *binary, uint32_t at)
{
    struct decode_messages *rows = messages->rows;
    uint32_t number = rows->count;
    struct bytes line = {0};
    struct err_note fault;
    bool is_added;

    err_save(&fault, binary_rows_line(binary, at, &line));
    if (fault.code != ERR_OK) {
        bytes_clear(&line);
        rows->shards[number] = DECODE_MESSAGES_REJECTED;
    }
    is_added = add_lines(messages, (struct slice[]){bytes_text(&line)}, 1) == 1;
    bytes_fini(&line);
    if (!is_added)
        rows->shards[number] = 0;
    else if (fault.code != ERR_OK)
        reject(messages, number, err_restore(&fault), is_transient(fault.code) ? RETRY_MS : 0);
    return is_added;
}

uint32_t decode_messages_add_binary(struct ingest_request *request, const struct binary_rows *rows,
                                    uint32_t first, uint32_t count)
{
    struct messages *messages = messages_of(request);
    struct decode_messages *own = messages->rows;
    struct line_run_binary binary;
    struct line_run *run = &binary.run;

    CHECK(count <= DECODE_MESSAGES_MAX - own->count);
    if (is_charged(request))
        messages->uncharged_bytes += binary_rows_size(rows, first, count);
    ingest_begin_rows(request);
    for (uint32_t done = 0; done < count; done += run->count) {
        line_run_begin_binary(&binary, request, rows, first + done, count - done);
        for (; run->at < run->count; run->at++) {
            if (own->placed == own->count) {
                line_run_put_binary(&binary, &messages->parser, numbers_of(messages));
                own->count = own->placed;
            }
            if (run->at < run->count && !add_as_line(messages, rows, first + done + run->at))
                return done + run->at;
        }
    }
    return count;
}

/* ---- The decoder --------------------------------------------------------------------------- */

static void resume(struct ingest_request *request)
{
    struct messages *messages = messages_of(request);
    struct reader reader = reader_on(request->input.data, request->input.size);
    struct slice lines[DECODE_MESSAGES_MAX];
    uint32_t count = 0;

    if (request->done == NULL) {
        ingest_consume(request, request->input.size);
        return;
    }
    while (reader_left(&reader) > 0)
        lines[count++] = reader_slice(&reader, UINT32_MAX);
    CHECK(count == messages->rows->count - messages->rows->placed);
    count = place(messages, lines, count);
    if (count > 0)
        ingest_consume(request, (size_t)(lines[count - 1].data + lines[count - 1].size -
                                         (const char *)request->input.data));
    ingest_charge(request, messages->uncharged_bytes);
    messages->uncharged_bytes = 0;
}

static void close_messages(struct ingest_request *request)
{
    line_parser_fini(&messages_of(request)->parser);
}

enum err decode_messages_begin(struct ingest *ingest, const struct ingest_options *options,
                               struct decode_messages *rows, ingest_done_cb done, void *ctx,
                               struct ingest_request **ret_request)
{
    static const struct ingest_decoder decoder = {.size = sizeof(struct messages),
                                                  .resume = resume,
                                                  .row_rejected = row_rejected,
                                                  .rows_failed = rows_failed,
                                                  .close = close_messages};
    static const struct ingest_decoder refitting = {.size = sizeof(struct messages),
                                                    .refits = true,
                                                    .resume = resume,
                                                    .row_rejected = row_rejected,
                                                    .rows_failed = rows_failed,
                                                    .close = close_messages};
    enum err err = ingest_begin(ingest, rows->payload != NULL ? &refitting : &decoder, options,
                                done, ctx, ret_request);

    if (err != ERR_OK)
        return err;
    messages_of(*ret_request)->rows = rows;
    decode_lines_parser(*ret_request, options, &messages_of(*ret_request)->parser);
    return ERR_OK;
}

void decode_messages_end(struct ingest_request *request)
{
    request->input_ended = true;
    ingest_resume(request);
}
