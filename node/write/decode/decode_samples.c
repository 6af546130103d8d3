#include "node/write/decode/decode_samples.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/common/formats/field_fit.h"
#include "node/query/remote_storage/snappy.h"
#include "node/worker/memory.h"
#include "node/write/decode/otlp_json.h"
#include "node/write/decode/otlp_seen.h"
#include "node/write/decode/series_source.h"
#include "node/write/ingest/ingest_decoder.h"
#include "node/write/ingest/ingest_run.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

enum {
    TURN_BYTES = 1024 * 1024, /* The work of one turn, counted as heads plus ITEM_BYTES. */
    ITEM_BYTES = 32,          /* The work that each series and each sample counts as. */
    JSON_TURN_BYTES = 256 * 1024,
    PREVIEW_BYTES = 256 * 1024, /* A dry run lists rows until it has this much text. */
    LOG_MS = 60 * 1000,
};

struct message {
    struct series_source source;
    struct slice bytes;        /* In `extra`, in `transcoded`, or in the request's input. */
    struct remote_write start; /* Its first series. */
    struct slice *symbols;     /* Owned. */
    struct otlp_seen seen;     /* Its slots are owned. */
    bool is_transcoding;
    struct otlp_json json;
    struct bytes transcoded; /* Owned. */
    /* The settings, which may change between turns. */
    char promote[OPTIONS_PATH_MAX], ranges[OPTIONS_PATH_MAX];
    char extra[]; /* The decompressed message, or the scratch buffer for JSON. */
};

/* A shard may reject several rows of a point, long after the point was read. */
enum mark { MARK_NO_POINT, MARK_POINT, MARK_REJECTED };

struct samples {
    struct ingest_request request;
    unsigned version; /* That of remote write; 0: OTLP. */
    bool is_json, is_dry_run;
    struct message *message; /* Owned; NULL before the input has ended, and once it is stored. */
    struct cached_series *cached; /* The current series in the cache; NULL: not looked up yet. */
    uint64_t declared_to;         /* Types were declared ahead up to this step of the source. */
    struct bytes marks;           /* Owned: an `enum mark` for each item up to the last point. */
    struct bytes preview;         /* Owned. */
    struct otlp_streams_point described; /* The current data point of OTLP. */
    bool is_minor_error; /* The listed error is about exemplars, and yields to others. */
    char warning[ERR_DETAIL_MAX];
};

/* All workers share it, since each exporter has its own connection. */
static struct otlp_streams streams;

static struct samples *samples_of(struct ingest_request *request)
{
    return CONTAINER_OF(request, struct samples, request);
}

/* ---- The message --------------------------------------------------------------------------- */

static const char *advice(const struct samples *samples)
{
    return samples->version > 0 ? "lower max_samples_per_send" : "send smaller batches";
}

/* Fail with ERR_TOO_LARGE if the request can never have `size` more bytes. */
static enum err check_size(const struct samples *samples, uint64_t size)
{
    uint64_t most = memory_budget(BUDGET_INGEST) / 4 * 3;
    uint64_t needed = samples->request.input.size + samples->request.held + size;

    if (needed <= most)
        return ERR_OK;
    return err_set(ERR_TOO_LARGE,
                   "the message needs %" PRIu64 " bytes, but memory.limit leaves only %" PRIu64
                   ": %s",
                   needed, most, advice(samples));
}

/* Whether the request may take `size` more bytes now. ERR_TOO_LARGE, ERR_BUSY. */
static enum err check_budget(const struct samples *samples, uint64_t size)
{
    if (check_size(samples, size) != ERR_OK)
        return ERR_TOO_LARGE;
    return memory_fits(BUDGET_INGEST, size) ? ERR_OK : memory_refuse(BUDGET_INGEST);
}

/* Allocate `size` bytes, and count them in the budget. ERR_TOO_LARGE, ERR_BUSY, ERR_NO_MEMORY. */
static enum err allocate(struct samples *samples, size_t size, void **ret_memory)
{
    enum err err = check_budget(samples, size);

    if (err != ERR_OK)
        return err;
    *ret_memory = malloc(size);
    if (*ret_memory == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a message of %zu bytes", size);
    ingest_hold(&samples->request, samples->request.held + size);
    return ERR_OK;
}

static enum err new_message(struct samples *samples, size_t extra_size)
{
    const struct options *settings = ingest_live_settings(&samples->request);
    void *memory = NULL;
    enum err err = allocate(samples, sizeof *samples->message + extra_size, &memory);

    if (memory == NULL)
        return err;
    samples->message = memory;
    samples->message->bytes = (struct slice){"", 0};
    samples->message->symbols = NULL;
    samples->message->seen.slots = NULL;
    samples->message->is_transcoding = false;
    samples->message->transcoded = (struct bytes){0};
    memcpy(samples->message->promote, settings->otlp.promote, OPTIONS_PATH_MAX);
    memcpy(samples->message->ranges, settings->prometheus.histogram_ranges, OPTIONS_PATH_MAX);
    return ERR_OK;
}

static void rewind_source(struct samples *samples)
{
    struct message *message = samples->message;

    if (samples->version > 0)
        series_source_init_write(&message->source, &message->start, message->ranges);
    else
        series_source_init_otlp(&message->source, message->bytes, message->promote,
                                message->ranges);
}

static enum err open_write(struct samples *samples, struct slice body)
{
    uint64_t most = samples->request.settings->limits.body_bytes;
    struct message *message;
    void *symbols = NULL;
    size_t size = 0;
    enum err err = snappy_size(body, &size);

    if (err == ERR_OK && size > most)
        err = err_set(ERR_TOO_LARGE,
                      "the message has %zu bytes, but the limit is %" PRIu64
                      " (limits.body_bytes): %s",
                      size, most, advice(samples));
    if (err == ERR_OK)
        err = new_message(samples, size);
    if ((message = samples->message) == NULL)
        return err;
    message->bytes = (struct slice){message->extra, size};
    err = snappy_unpack(body, message->extra, size);
    if (err == ERR_OK)
        err = remote_write_open(message->bytes, samples->version, &message->start);
    if (err == ERR_OK && message->start.symbol_count > 0)
        err = allocate(samples, message->start.symbol_count * sizeof *message->symbols, &symbols);
    if (symbols != NULL) {
        message->symbols = symbols;
        remote_write_symbols(&message->start, message->symbols);
    }
    if (err == ERR_OK)
        rewind_source(samples);
    return err;
}

static enum err open_protobuf(struct samples *samples, struct slice bytes)
{
    size_t size = otlp_seen_size(bytes.size);
    void *slots = NULL;
    enum err err = allocate(samples, size, &slots);

    if (slots == NULL)
        return err;
    otlp_seen_init(&samples->message->seen, slots, size);
    samples->message->bytes = bytes;
    rewind_source(samples);
    return otlp_check(bytes);
}

static enum err open_otlp(struct samples *samples, struct slice body)
{
    bool has_escapes = samples->is_json && memchr(body.data, '\\', body.size) != NULL;
    enum err err = new_message(samples, has_escapes ? body.size : 0);
    struct message *message = samples->message;

    if (message == NULL)
        return err;
    if (!samples->is_json)
        return open_protobuf(samples, body);
    message->is_transcoding = true;
    otlp_json_init(&message->json, body, message->extra);
    return ERR_OK;
}

static void drop_message(struct samples *samples)
{
    if (samples->message != NULL) {
        free(samples->message->symbols);
        free(samples->message->seen.slots);
        bytes_fini(&samples->message->transcoded);
    }
    free(samples->message);
    samples->message = NULL;
    ingest_hold(&samples->request, samples->marks.size + samples->preview.size);
}

/* ---- Errors -------------------------------------------------------------------------------- */

/* Whether this pass through the message counts. One that only checks is followed by another. */
static bool is_final_pass(const struct samples *samples)
{
    return !samples->request.checking || samples->is_dry_run;
}

static void mark_point(struct samples *samples, uint32_t number)
{
    size_t more = number - samples->marks.size;
    uint8_t *marks = bytes_add(&samples->marks, more);

    if (marks == NULL) {
        ingest_fail(&samples->request, ERR_NO_MEMORY, "no memory to count the data points");
        return;
    }
    memset(marks, MARK_NO_POINT, more - 1);
    marks[more - 1] = MARK_POINT;
    samples->request.result.points.count++;
}

static bool is_point(const struct samples *samples, uint32_t number)
{
    return number > 0 && number <= samples->marks.size &&
           samples->marks.data[number - 1] != MARK_NO_POINT;
}

static void list_error(struct samples *samples, uint32_t number, enum err code, const char *text,
                       struct slice metric, uint32_t count)
{
    struct ingest_result *result = &samples->request.result;
    bool is_first = !is_point(samples, number) || samples->marks.data[number - 1] == MARK_POINT;

    if (is_first && is_point(samples, number)) {
        samples->marks.data[number - 1] = MARK_REJECTED;
        result->points.rejected++;
    }
    if (samples->is_minor_error)
        result->error_count = 0;
    samples->is_minor_error = false;
    if (samples->is_dry_run) {
        result->rejected += count;
        count = 0; /* The metrics count only real losses. */
    } else if (samples->version == 0) {
        metric_add(METRIC_OTLP_REJECTED, is_first);
    }
    ingest_reject(&samples->request, number, code, text, metric, count);
}

/* Reject samples of the current series, and the rest of its point, for what err_detail() says. */
static void reject(struct samples *samples, enum err code, uint32_t count)
{
    struct ingest_request *request = &samples->request;
    struct series_source *source = &samples->message->source;
    struct slice metric = source->point.name;
    struct err_note note;
    char *advice_at;

    if (source->item != SERIES_FLOATS)
        count += series_source_skip_point(source);
    if (!is_final_pass(samples))
        return;
    err_save(&note, code);
    if (source->is_otlp && (advice_at = strstr(note.detail, REMOTE_WRITE_ADVICE)) != NULL)
        *advice_at = '\0';
    /* Only the first error is shown. Invalid labels may still yield the metric's name. */
    if (source->item == SERIES_FLOATS) {
        metric = (struct slice){"", 0};
        if (request->result.error_count == 0 || samples->is_minor_error) {
            (void)(remote_write_labels(source->series.head, request->row) == ERR_OK);
            metric = request->row->table;
        }
    }
    list_error(samples, source->number, code, note.detail, metric, count);
}

static void reject_series(struct samples *samples, enum err code)
{
    reject(samples, code, samples->message->source.series.samples);
    samples->message->source.series.samples = 0;
}

/* In version 2.0, success means that everything was stored, so exemplars cause an error. */
static void report_exemplars(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    const struct series_source *source = &samples->message->source;

    if (request->result.error_count > 0)
        return;
    (void)(remote_write_labels(source->series.head, request->row) == ERR_OK);
    ingest_reject(request, source->number, ERR_INVALID,
                  "exemplars are not stored: set send_exemplars to false", request->row->table, 0);
    samples->is_minor_error = true;
}

static enum err refuse_stream(const struct samples *samples)
{
    static const char text[] =
        "several streams write to the same series, so only one is stored: give each process its "
        "own service.instance.id, or add the attribute that tells them apart to otlp.promote, "
        "which is otel.scope.name for two libraries";
    const struct series_source *source = &samples->message->source;
    const struct tag *identity = source->otlp.resource.identity;

    metric_add(METRIC_OTLP_CONFLICTS, 1);
    log_every(LOG_MS, LOG_WARN,
              "otlp: database \"%s\", job \"%s\", instance \"%s\", metric \"%s\": %s",
              quote(samples->request.database).text, quote(identity[0].value).text,
              quote(identity[1].value).text, quote(source->point.name).text, text);
    return err_set(ERR_INVALID, "%s", text);
}

/* The first row of a histogram that does not fit its bounds was accepted. */
static void report_fit(struct samples *samples)
{
    const struct series_source *source = &samples->message->source;

    metric_add(METRIC_INGEST_INEXACT, !samples->is_dry_run);
    if (source->point.fit == CLASSIC_OUTSIDE) {
        char text[ERR_DETAIL_MAX];

        classic_point_describe_fit(&source->point, text);
        list_error(samples, source->number, ERR_INVALID, text, source->point.name, 1);
    } else if (samples->request.result.warning == NULL) {
        classic_point_describe_fit(&source->point, samples->warning);
        samples->request.result.warning = samples->warning;
    }
}

static void row_rejected(struct ingest_request *request, uint32_t number,
                         const struct cached_series *series, const struct answer *response)
{
    struct samples *samples = samples_of(request);

    request->result.points.rows -= is_point(samples, number);
    list_error(samples, number, response->code, response->text,
               series != NULL ? series->table->name : (struct slice){"", 0}, 1);
}

/* ---- Dry runs ------------------------------------------------------------------------------ */

static void put_preview(struct bytes *out, const struct line *row)
{
    char text[2 * NUMBER_TEXT_CAPACITY], *at = text;

    bytes_put(out, row->table.data, row->table.size);
    for (uint32_t i = 0; i < row->tag_count; i++) {
        bytes_put_text(out, i == 0 ? "{" : ",");
        bytes_put(out, row->tags[i].name.data, row->tags[i].name.size);
        bytes_put_text(out, "=");
        quoted_text_json(out, row->tags[i].value);
    }
    bytes_put_text(out, row->tag_count > 0 ? "} " : " ");
    if (row->fields[0].bits == REMOTE_WRITE_STALE_BITS)
        bytes_put_text(out, "stale");
    else
        at = number_text_float(at, row->fields[0].bits, true);
    *at++ = ' ';
    at = number_text_int(at, row->time_ns / (int64_t)NS_PER_MS);
    *at++ = '\n';
    bytes_put(out, text, (size_t)(at - text));
}

/* Check the type of a row that has passed the other checks, without declaring it, and list it. */
static enum err try_row(struct samples *samples, const struct line *row)
{
    struct ingest_request *request = &samples->request;
    unsigned type = ingest_field_type(request, row->table, row->fields[0].name);

    if (type != 0 && !field_fit_test(&row->fields[0], (enum field_type)type))
        return err_set(ERR_TYPE_CONFLICT, "type conflict: the table's field \"value\" is no float");
    if (samples->preview.size < PREVIEW_BYTES)
        put_preview(&samples->preview, row);
    if (samples->preview.failed)
        return err_set(ERR_NO_MEMORY, "no memory to list the rows");
    request->result.preview = bytes_text(&samples->preview);
    request->result.accepted++;
    return ERR_OK;
}

/* ---- Samples ------------------------------------------------------------------------------- */

/* While a sample waits for its type, declare the metrics after it too, so that they share a
 * commit. */
static void declare_ahead(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    struct series_source source;
    struct ingest_ahead ahead;

    if (samples->message->source.steps < samples->declared_to || samples->is_dry_run ||
        !ingest_ahead_begin(request, &ahead))
        return;
    source = samples->message->source;
    for (source.work = 0; source.work < TURN_BYTES; source.work += ITEM_BYTES) {
        enum err err = series_source_next(&source);

        if (err == ERR_END)
            break;
        if (err == ERR_OK && source.series.samples > 0 &&
            remote_write_labels(source.series.head, request->row) == ERR_OK &&
            series_source_sample(&source, request->row) == ERR_OK &&
            !ingest_ahead_row(request, &ahead, request->row))
            break;
    }
    samples->declared_to = source.steps;
}

static uint32_t began_s(const struct samples *samples)
{
    return (uint32_t)(samples->request.began_ns / NS_PER_S);
}

/* Fail if the current data point of OTLP would overwrite another, or mix with another stream. */
static enum err check_point(struct samples *samples)
{
    const struct series_source *source = &samples->message->source;
    struct slice database = samples->request.database;
    uint64_t series = otlp_seen_series(&source->point) + key_hash(database.data, database.size);
    enum err err =
        otlp_seen_add(&samples->message->seen, series, source->point.time_ns, source->otlp.content);

    if (err != ERR_OK || samples->is_dry_run)
        return err;
    samples->described = otlp_describe(&source->otlp, &source->point, series);
    if (!otlp_streams_admit(&streams, &samples->described, began_s(samples)))
        return refuse_stream(samples);
    return ERR_OK;
}

/* A sample of the current series was not stored. After ERR_END, it is still to be read. */
static void handle_unstored(struct samples *samples, enum err err)
{
    if (err == ERR_END) {
        declare_ahead(samples);
    } else if (ingest_is_fatal(err)) {
        ingest_fail(&samples->request, err, err_detail());
    } else {
        reject(samples, err, 1);
        /* The meta group would reject each of the other samples too. */
        if (err == ERR_LIMIT && samples->message->source.item == SERIES_FLOATS)
            reject_series(samples, err);
    }
}

/* Add a sample to a run. False: it needs ingest_put(), which knows what is wrong with it. */
static inline __attribute__((always_inline)) bool put_in_run(struct ingest_run *run,
                                                             struct cached_series *series,
                                                             const struct line *row,
                                                             uint32_t number)
{
    const struct cached_field *field =
        series_cache_find_field(series->table, 0, slice_from_text(REMOTE_WRITE_FIELD));

    if (series->id == BLOCK_ID_NONE || field == NULL || field->type != FIELD_FLOAT)
        return false;
    ingest_run_set_number(run, 0, field, row->fields[0].bits);
    ingest_run_set_count(run, 1);
    if (!ingest_run_put(run, series, row->time_ns, number))
        return false;
    ingest_run_end(run, number);
    return true;
}

static enum err put_sample(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    const struct series_source *source = &samples->message->source;
    struct ingest_run *run =
        samples->cached != NULL && source->item == SERIES_FLOATS ? ingest_run_begin(request) : NULL;

    if (run != NULL && put_in_run(run, samples->cached, request->row, source->number))
        return ERR_OK;
    return ingest_put(request, request->row, samples->cached, source->number);
}

static void take_sample(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    struct series_source *source = &samples->message->source;
    struct remote_write_series before = source->series;
    enum err err = ERR_OK;

    source->work += ITEM_BYTES;
    if (samples->cached == NULL && !samples->is_dry_run)
        samples->cached = ingest_series(request, before.head);
    if (samples->cached == NULL) {
        source->work += before.head.size;
        err = remote_write_labels(before.head, request->row);
    }
    if (err != ERR_OK) {
        reject_series(samples, err);
        return;
    }
    err = series_source_sample(source, request->row);
    if (err == ERR_OK)
        err = put_sample(samples);
    if (err == ERR_OK && samples->is_dry_run && request->state.now == INGEST_OPEN)
        err = try_row(samples, request->row);
    if (err == ERR_OK) {
        request->result.times_sum += (uint64_t)request->row->time_ns;
        if (source->item == SERIES_POINT && source->next_row == 1 &&
            source->point.fit != CLASSIC_FITS && is_final_pass(samples))
            report_fit(samples);
        if (source->item != SERIES_POINT || request->checking)
            return;
        request->result.points.rows++;
        if (source->point.is_rounded)
            metric_add(METRIC_OTLP_ROUNDED, 1);
        if (source->is_otlp && source->next_row == 1 && request->state.now == INGEST_OPEN)
            otlp_streams_add(&streams, &samples->described, began_s(samples));
    } else {
        if (err == ERR_END)
            source->series = before;
        handle_unstored(samples, err);
    }
}

/* Advance to the next series. Returns false at the end of the message. After a pass that only
 * checked, start again from the first series to store them. */
static bool next_series(struct samples *samples)
{
    struct series_source *source = &samples->message->source;
    enum err err = series_source_next(source);

    if (err == ERR_END && !is_final_pass(samples)) {
        samples->request.checking = false;
        rewind_source(samples);
        return true;
    }
    if (err == ERR_END)
        return false;
    samples->cached = NULL;
    source->work += ITEM_BYTES;
    if (ingest_is_fatal(err)) {
        ingest_fail(&samples->request, err, err_detail());
        return true;
    }
    if (source->item == SERIES_POINT && source->number > samples->marks.size &&
        is_final_pass(samples)) {
        mark_point(samples, source->number);
        if (err == ERR_OK && source->is_otlp)
            err = check_point(samples);
    }
    if (err != ERR_OK)
        reject_series(samples, err);
    else if (source->series.exemplars > 0 && is_final_pass(samples))
        report_exemplars(samples);
    return true;
}

/* Do next_series() and take_sample() in one step, for cached series with a single sample. Returns
 * false at a series of another kind, and true if the turn has to be checked again. */
static bool take_singles(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    struct series_source *source = &samples->message->source;
    struct line *row = request->row;
    struct ingest_run *run = NULL;
    enum err err;

    do {
        size_t size = samples->is_dry_run ? 0 : series_source_peek_single(source, row);
        struct cached_series *series = size > 0 ? ingest_series(request, row->head) : NULL;

        if (series == NULL)
            return false;
        source->work += 2 * ITEM_BYTES;
        run = run != NULL ? run : ingest_run_begin(request);
        if (run != NULL && !put_in_run(run, series, row, source->number + 1))
            run = NULL;
        err = run != NULL ? ERR_OK : ingest_put(request, row, series, source->number + 1);
        if (err == ERR_OK) {
            request->result.times_sum += (uint64_t)row->time_ns;
            series_source_skip_single(source, size);
        }
    } while (run != NULL && source->work < TURN_BYTES && request->result.code == ERR_OK);
    if (err == ERR_OK)
        return true;
    (void)next_series(samples); /* The series is valid, so this keeps err_detail(). */
    DCHECK(source->series.samples == 1);
    source->series.samples = err == ERR_END ? 1 : 0;
    handle_unstored(samples, err);
    return true;
}

/* Store a part of the message, and yield so that a large one does not block the worker. */
static void take_turn(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    struct series_source *source = &samples->message->source;
    bool waits = request->pending > 0 && !memory_fits(BUDGET_INGEST, TURN_BYTES);
    size_t kept = samples->marks.size + samples->preview.size;

    ingest_begin_rows(request);
    samples->cached = NULL;
    source->work = 0;
    /* After a block has failed, the sender retries the whole message. */
    while (request->state.now == INGEST_OPEN && request->result.code == ERR_OK) {
        if (waits || source->work >= TURN_BYTES)
            ingest_yield(request);
        else if (source->series.samples > 0)
            take_sample(samples);
        else if (!take_singles(samples) && !next_series(samples))
            break;
    }
    ingest_hold(request, request->held + samples->marks.size + samples->preview.size - kept);
    if (is_final_pass(samples))
        ingest_charge(request,
                      request->state.now == INGEST_WAITING ? 0 : samples->message->bytes.size);
}

/* ---- The decoder --------------------------------------------------------------------------- */

static void input(struct ingest_request *request, struct slice piece, bool last)
{
    /* Otherwise the sender would be told to retry a message that can never fit. */
    if (request->state.now == INGEST_OPEN && check_size(samples_of(request), piece.size) != ERR_OK)
        ingest_fail(request, ERR_TOO_LARGE, err_detail());
    if (ingest_admit(request, piece.size, last))
        ingest_keep(request, piece);
}

/* Transcode a part of the JSON, and yield if there is more. */
static enum err transcode(struct samples *samples)
{
    struct ingest_request *request = &samples->request;
    struct message *message = samples->message;
    size_t before = message->transcoded.size;
    size_t size = request->input.size < JSON_TURN_BYTES ? request->input.size : JSON_TURN_BYTES;
    enum err err = check_budget(samples, (uint64_t)size * OTLP_JSON_GROWTH);

    if (err == ERR_OK)
        err = otlp_json_step(&message->json, JSON_TURN_BYTES, &message->transcoded);
    ingest_hold(request, request->held + message->transcoded.size - before);
    if (err == ERR_OK)
        ingest_yield(request);
    if (err != ERR_END)
        return err;
    message->is_transcoding = false;
    if (message->json.ignored.code != ERR_OK)
        list_error(samples, 0, ERR_INVALID, message->json.ignored.detail, (struct slice){"", 0}, 0);
    return open_protobuf(samples, bytes_text(&message->transcoded));
}

static void resume(struct ingest_request *request)
{
    struct samples *samples = samples_of(request);
    enum err err = ERR_OK;

    if (request->state.now == INGEST_OPEN && !request->input_ended)
        return;
    if (request->state.now == INGEST_OPEN && samples->message == NULL)
        err = (samples->version > 0 ? open_write : open_otlp)(samples, bytes_text(&request->input));
    if (request->state.now == INGEST_OPEN && samples->message != NULL &&
        samples->message->is_transcoding)
        err = transcode(samples);
    if (err != ERR_OK)
        ingest_fail(request, err, err_detail());
    /* OTLP's protobuf is read in place. Any other input is no longer needed once it is open. */
    if (request->state.now == INGEST_OPEN && (samples->version > 0 || samples->is_json))
        ingest_consume(request, request->input.size);
    if (request->state.now == INGEST_OPEN && samples->message != NULL)
        take_turn(samples);
    if (request->state.now != INGEST_WAITING) {
        ingest_consume(request, request->input.size);
        drop_message(samples);
    }
}

static void close_request(struct ingest_request *request)
{
    struct samples *samples = samples_of(request);

    bytes_fini(&samples->marks);
    bytes_fini(&samples->preview);
    drop_message(samples);
}

enum err decode_samples_begin(struct ingest *ingest, const struct ingest_options *options,
                              ingest_done_cb done, void *ctx, struct ingest_request **ret_request)
{
    static const struct ingest_decoder decoder = {.size = sizeof(struct samples),
                                                  .input = input,
                                                  .resume = resume,
                                                  .row_rejected = row_rejected,
                                                  .close = close_request};
    enum err err = ingest_begin(ingest, &decoder, options, done, ctx, ret_request);
    struct samples *samples;

    if (err != ERR_OK)
        return err;
    samples = samples_of(*ret_request);
    samples->version = options->remote_write_version;
    samples->is_json = options->is_json;
    samples->is_dry_run = options->is_dry_run;
    samples->request.checking |= options->is_dry_run;
    return ERR_OK;
}
