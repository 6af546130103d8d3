#include "node/write/decode/decode_messages.h"

#include "node/write/decode/decode_lines.h"
#include "node/write/decode/decode_payload.h"
#include "node/write/ingest/ingest_decoder.h"
#include "storage/base/check.h"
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

static enum err put(struct messages *messages, const char *text, uint32_t size)
{
    struct ingest_request *request = &messages->request;
    struct line_parser *parser = &messages->parser;
    struct payload *payload = messages->rows->payload;
    struct cached_series *series = NULL;
    enum err err;

    line_parser_feed(parser, text, size, 0);
    /* Fitting a row takes its table, which is not parsed for a cached series. */
    err = payload != NULL ? line_parser_next(parser, request->row)
                          : decode_lines_next(request, parser, &series);
    if (err == ERR_END)
        return err_set(ERR_INVALID,
                       "the message contains no row: expected one line of line protocol");
    if (err != ERR_OK)
        return err;
    if (parser->at != parser->end)
        return err_set(ERR_INVALID,
                       "the message contains more than one line: send one message per row");
    if (!request->row->has_time)
        ingest_stamp(request, request->row);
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

/* Put the next row into a block, or reject it. Returns false if the row has to wait. */
static bool place(struct messages *messages, const char *text, uint32_t size)
{
    struct ingest_request *request = &messages->request;
    struct decode_messages *rows = messages->rows;
    enum err err;

    if (request->state.now == INGEST_FAILED) {
        pass_failure_on(messages);
        if (!is_transient(request->result.code)) /* Only this row's types were rejected. */
            ingest_reopen(request);
        return true;
    }
    if (request->state.now != INGEST_OPEN)
        return false;
    ingest_begin_rows(request);
    err = put(messages, text, size);
    if (messages->parser.scratch != NULL || messages->parser.converted.data != NULL)
        line_parser_rest(&messages->parser); /* Free its buffers, which no budget accounts for. */
    if (err == ERR_END)
        return false;
    messages->uncharged_bytes += size;
    if (request->state.now == INGEST_FAILED) { /* The row's series exceeds the client's limit. */
        pass_failure_on(messages);
        ingest_reopen(request);
    } else if (err != ERR_OK) {
        reject(messages, rows->placed++, err, is_transient(err) ? RETRY_MS : 0);
    } else {
        rows->shards[rows->placed++] = (uint16_t)request->shard;
    }
    return true;
}

/* ---- The decoder --------------------------------------------------------------------------- */

static void resume(struct ingest_request *request)
{
    struct messages *messages = messages_of(request);
    struct reader reader = reader_on(request->input.data, request->input.size);
    size_t used = 0;

    if (request->done == NULL) {
        ingest_consume(request, request->input.size);
        return;
    }
    while (messages->rows->placed < messages->rows->count) {
        size_t size;
        const char *text = reader_string(&reader, UINT32_MAX, &size);

        if (!place(messages, text, (uint32_t)size))
            break;
        used = (size_t)(text + size - (const char *)request->input.data);
    }
    ingest_consume(request, used);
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

bool decode_messages_add(struct ingest_request *request, const char *text, uint32_t size)
{
    struct messages *messages = messages_of(request);

    CHECK(messages->rows->count < DECODE_MESSAGES_MAX);
    if (!place(messages, text, size) && !ingest_keep_string(request, (struct slice){text, size}))
        return false;
    messages->rows->count++;
    return true;
}

void decode_messages_end(struct ingest_request *request)
{
    request->input_ended = true;
    ingest_resume(request);
}
