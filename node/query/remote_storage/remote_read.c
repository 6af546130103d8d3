#include "node/query/remote_storage/remote_read.h"

#include <stdlib.h>

#include "client/common/formats/protobuf.h"
#include "node/query/metric_names/metric_reader.h"
#include "node/query/remote_storage/snappy.h"
#include "node/query/remote_storage/xor_chunk.h"
#include "storage/base/clk.h"
#include "storage/base/crc32c.h"
#include "storage/base/log_line.h"
#include "storage/catalog/pattern.h"

enum {
    REQUEST_QUERY = PROTOBUF_BYTES(1),
    REQUEST_FORM = PROTOBUF_VARINT(2),
    REQUEST_FORMS = PROTOBUF_BYTES(2),
    RANGE_START = PROTOBUF_VARINT(1), /* Of a query, and of a chunk. */
    RANGE_END = PROTOBUF_VARINT(2),
    QUERY_MATCHER = PROTOBUF_BYTES(3),
    MATCHER_OP = PROTOBUF_VARINT(1),
    MATCHER_NAME = PROTOBUF_BYTES(2),
    MATCHER_VALUE = PROTOBUF_BYTES(3),
    RESPONSE_PART = PROTOBUF_BYTES(1), /* A result, or a series of a result or of a frame. */
    FRAME_INDEX = PROTOBUF_VARINT(2),
    SERIES_LABEL = PROTOBUF_BYTES(1),
    SERIES_DATA = PROTOBUF_BYTES(2), /* A sample, or a chunk. */
    CHUNK_KIND = PROTOBUF_VARINT(3),
    CHUNK_DATA = PROTOBUF_BYTES(4),
};

enum {
    FORM_STREAMED = 1,
    KIND_XOR = 1,
    SIZE_BYTES = 5, /* A size that is filled in later is a varint of this length. */
    /* An upper bound on what one sample adds: the labels of its series, and a chunk. */
    SAMPLE_BYTES_MAX = sizeof(struct range_labels) + METRIC_NAME_ESCAPED_SIZE + 2 * XOR_CHUNK_BYTES,
    FRAME_BYTES_MAX = 50 * 1000 * 1000, /* The default of chunked_read_limit in Prometheus. */
    REFUSAL_LOG_MS = 10000,
    MESSAGE_BYTES_MAX = INT32_MAX, /* The limit of protobuf. */
};

struct remote_read {
    struct job job;
    struct metric_scope scope;
    bool streamed;
    bool pauses;           /* The job pauses once before it restarts. */
    bool ended;            /* All queries are read. */
    struct reader queries; /* The rest of the request. */
    uint32_t query_at;
    struct selector selector;
    struct metric_reader *reader; /* Owned; NULL: between two queries. */

    /* The last sample. It is held back, because a later one in the same millisecond replaces
     * it. */
    struct metric_sample last;
    bool in_series;
    /* If it has labels, this is the first sample of the next series, which waits until `output` has
     * been sent. */
    struct metric_sample first;
    struct xor_chunk chunk;

    /* The message or frame that is being built. Its capacity is charged to the account. */
    struct bytes output;
    size_t result_at, series_at; /* The offsets of the current result and series in it. */
    size_t unsent; /* Once `output` is complete, the bytes at its end that remain to be sent. */

    size_t request_size;
    char request[];
};

/* ---- The request --------------------------------------------------------------------------- */

static enum err malformed(void)
{
    return err_set(ERR_INVALID, "the message is not a Prometheus ReadRequest, or is truncated");
}

static enum err choose_form(struct remote_read *read)
{
    struct reader rest = read->queries;
    struct protobuf_field field;
    bool listed = false, chosen = false;

    while (protobuf_next(&rest, &field)) {
        struct reader forms = protobuf_on(field.bytes);

        while ((field.key == REQUEST_FORM || field.key == REQUEST_FORMS) && !chosen &&
               reader_left(&forms) > 0) {
            uint64_t form = reader_varint(&forms);

            listed = true;
            chosen = !forms.bad && form <= FORM_STREAMED;
            read->streamed = form == FORM_STREAMED;
        }
    }
    if (rest.bad)
        return malformed();
    if (listed && !chosen)
        return err_set(ERR_INVALID,
                       "accepted_response_types: expected SAMPLES or STREAMED_XOR_CHUNKS");
    return ERR_OK;
}

static enum err add_matcher(struct remote_read *read, struct job_env *env, struct slice message)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;
    struct slice name = {"", 0}, value = {"", 0};
    uint64_t op = QUERY_EQUAL;

    while (protobuf_next(&rest, &field)) {
        if (field.key == MATCHER_OP)
            op = field.number;
        else if (field.key == MATCHER_NAME)
            name = field.bytes;
        else if (field.key == MATCHER_VALUE)
            value = field.bytes;
    }
    return rest.bad ? malformed() : selector_add(&read->selector, &env->memory, name, op, value);
}

/* Convert with saturation. Prometheus requests all time with bounds that overflow as
 * nanoseconds. */
static int64_t nanoseconds(int64_t time_ms, int64_t more_ns)
{
    int64_t time_ns;

    if (__builtin_mul_overflow(time_ms, (int64_t)NS_PER_MS, &time_ns) ||
        __builtin_add_overflow(time_ns, more_ns, &time_ns))
        return time_ms < 0 ? INT64_MIN : INT64_MAX;
    return time_ns;
}

static enum err open_reader(struct remote_read *read, struct job_env *env, struct slice query)
{
    struct metric_reader_spec spec = {.scope = &read->scope,
                                      .selectors = &read->selector,
                                      .selector_count = 1,
                                      .to_ns = NS_PER_MS};
    struct reader rest = protobuf_on(query);
    struct protobuf_field field;
    enum err err = ERR_OK;

    while (err == ERR_OK && protobuf_next(&rest, &field)) {
        if (field.key == RANGE_START)
            spec.from_ns = nanoseconds((int64_t)field.number, 0);
        else if (field.key == RANGE_END)
            spec.to_ns = nanoseconds((int64_t)field.number, NS_PER_MS);
        else if (field.key == QUERY_MATCHER)
            err = add_matcher(read, env, field.bytes);
    }
    if (err != ERR_OK)
        return err;
    return rest.bad ? malformed() : metric_reader_new(env, &spec, &read->reader);
}

/* ---- Building the response------------------------------------------------------------------ */

/* Make sure that SAMPLE_BYTES_MAX bytes can be added to `output` without an allocation. */
static enum err reserve_sample(struct remote_read *read, struct job_env *env)
{
    struct bytes *output = &read->output;
    size_t more = output->capacity / 8 + 2 * SAMPLE_BYTES_MAX;
    uint8_t *data;
    enum err err;

    if (read->streamed && output->size + SAMPLE_BYTES_MAX > FRAME_BYTES_MAX)
        return err_set(ERR_LIMIT,
                       "Prometheus accepts frames of up to 50 MB; query a shorter time range");
    if (output->capacity - output->size >= SAMPLE_BYTES_MAX)
        return ERR_OK;
    err = output->capacity + more > MESSAGE_BYTES_MAX
              ? err_set(ERR_LIMIT, "a message must not exceed 2 GiB")
              : job_memory_charge(&env->memory, more, "the samples");
    if (err != ERR_OK)
        return err;
    data = realloc(output->data, output->capacity + more);
    if (data == NULL) {
        job_memory_refund(&env->memory, more);
        return err_set(ERR_NO_MEMORY, "no memory for %zu bytes of samples", output->size);
    }
    output->data = data;
    output->capacity += more;
    return ERR_OK;
}

/* Begin a nested message, whose size close_part() fills in. Returns the offset of its fields. */
static size_t open_part(struct bytes *output)
{
    bytes_put_u8(output, RESPONSE_PART);
    (void)bytes_add(output, SIZE_BYTES);
    return output->size;
}

static void close_part(struct bytes *output, size_t at)
{
    size_t size = output->size - at;

    for (size_t left = SIZE_BYTES; left > 0; left--, size >>= 7)
        output->data[at - left] = (uint8_t)(left > 1 ? size | 0x80 : size);
}

static void begin_series(struct remote_read *read)
{
    const struct range_labels *labels = read->first.labels;

    read->series_at = open_part(&read->output);
    for (const struct tag *label = labels->labels; label < labels->labels + labels->count;
         label++) {
        protobuf_put(&read->output, SERIES_LABEL,
                     protobuf_bytes_size(label->name.size) +
                         protobuf_bytes_size(label->value.size));
        protobuf_put_bytes(&read->output, LABEL_NAME, label->name);
        protobuf_put_bytes(&read->output, LABEL_VALUE, label->value);
    }
    read->first.labels = NULL;
    read->last = read->first;
    read->in_series = true;
}

static void put_chunk(struct remote_read *read)
{
    struct slice data = xor_chunk_bytes(&read->chunk);
    uint64_t start = (uint64_t)read->chunk.first_ms, end = (uint64_t)read->chunk.last_ms;

    protobuf_put(&read->output, SERIES_DATA,
                 1 + protobuf_varint_size(start) + 1 + protobuf_varint_size(end) + 2 +
                     protobuf_bytes_size(data.size));
    protobuf_put(&read->output, RANGE_START, start);
    protobuf_put(&read->output, RANGE_END, end);
    protobuf_put(&read->output, CHUNK_KIND, KIND_XOR);
    protobuf_put_bytes(&read->output, CHUNK_DATA, data);
    read->chunk.count = 0;
}

static void put_last(struct remote_read *read)
{
    uint8_t sample[12 + VARINT_SIZE_MAX] = {SERIES_DATA, 0, SAMPLE_VALUE, [11] = SAMPLE_TIME};
    size_t size;

    if (read->streamed) {
        xor_chunk_add(&read->chunk, read->last.time_ms, read->last.value);
        if (read->chunk.count == XOR_CHUNK_SAMPLES || !read->in_series)
            put_chunk(read);
        return;
    }
    memcpy(sample + 3, &read->last.value, sizeof read->last.value);
    size = (size_t)(varint_put(sample + 12, (uint64_t)read->last.time_ms) - sample);
    sample[1] = (uint8_t)(size - 2);
    bytes_put(&read->output, sample, size);
}

/* ---- Sending it ---------------------------------------------------------------------------- */

static void begin_sending(struct remote_read *read, struct job_env *env)
{
    bytes_put_varint(&env->out, read->output.size);
    if (read->streamed)
        bytes_put_u32(&env->out,
                      __builtin_bswap32(crc32c(0, read->output.data, read->output.size)));
    read->unsent = read->output.size;
}

static void send_piece(struct remote_read *read, struct job_env *env)
{
    struct slice piece = {(const char *)read->output.data + read->output.size - read->unsent,
                          read->unsent < JOB_PIECE ? read->unsent : JOB_PIECE};

    if (read->streamed)
        bytes_put(&env->out, piece.data, piece.size);
    else
        snappy_put_literal(&env->out, piece);
    read->unsent -= piece.size;
    if (read->unsent == 0)
        read->output.size = 0;
}

static void close_series(struct remote_read *read, struct job_env *env)
{
    close_part(&read->output, read->series_at);
    if (!read->streamed)
        return;
    protobuf_put(&read->output, FRAME_INDEX, read->query_at);
    begin_sending(read, env);
}

/* ---- The job ------------------------------------------------------------------------------- */

static void end_series(struct remote_read *read, struct job_env *env)
{
    if (!read->in_series)
        return;
    read->in_series = false;
    put_last(read);
    close_series(read, env);
}

static enum err begin_query(struct remote_read *read, struct job_env *env)
{
    struct protobuf_field field;

    while (protobuf_next(&read->queries, &field)) {
        if (field.key != REQUEST_QUERY)
            continue;
        if (!read->streamed)
            read->result_at = open_part(&read->output);
        return open_reader(read, env, field.bytes);
    }
    read->ended = true;
    if (!read->streamed)
        begin_sending(read, env);
    return ERR_OK;
}

static void end_query(struct remote_read *read, struct job_env *env)
{
    end_series(read, env);
    if (!read->streamed)
        close_part(&read->output, read->result_at);
    metric_reader_free(read->reader, env);
    read->reader = NULL;
    selector_fini(&read->selector, &env->memory);
    read->query_at++;
}

/* Process the next sample or query. ERR_END means that *next says how the step ends. */
static enum err advance(struct remote_read *read, struct job_env *env, enum job_next *next)
{
    struct metric_sample sample;
    enum err err = reserve_sample(read, env);

    if (err == ERR_BUSY && env->taken > 0) { /* A response that has begun waits for memory. */
        *next = JOB_PAUSE;
        return ERR_END;
    }
    if (err != ERR_OK)
        return err;
    if (read->reader == NULL)
        return begin_query(read, env);
    if (read->first.labels != NULL)
        begin_series(read);
    err = metric_reader_next(read->reader, env, &sample, next);
    if (err == ERR_END && *next == JOB_DONE) {
        end_query(read, env);
        *next = JOB_MORE;
    } else if (err == ERR_OK && sample.labels != NULL) {
        end_series(read, env);
        read->first = sample;
    } else if (err == ERR_OK) {
        if (sample.time_ms > read->last.time_ms)
            put_last(read);
        read->last = sample;
    }
    return err;
}

static void release(struct remote_read *read, struct job_env *env)
{
    metric_reader_free(read->reader, env);
    selector_fini(&read->selector, &env->memory);
    job_memory_refund(&env->memory, read->output.capacity);
    bytes_fini(&read->output);
}

static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct remote_read *read = (struct remote_read *)job;

    if (!job_restarts(env, err))
        return err;
    release(read, env);
    *read = (struct remote_read){.job = read->job,
                                 .scope = read->scope,
                                 .streamed = read->streamed,
                                 .pauses = true,
                                 .queries = reader_on(read->request, read->request_size),
                                 .request_size = read->request_size};
    return ERR_OK;
}

/* A response that has begun can only be cut off, so the reason also goes to the log. */
static enum err refuse_long_series(void)
{
    enum err err = err_wrap(ERR_LIMIT, "a series is too long for one frame of a remote read");

    log_every(REFUSAL_LOG_MS, LOG_WARN, "%s", err_detail());
    return err;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct remote_read *read = (struct remote_read *)job;
    enum job_next next = read->pauses ? JOB_PAUSE : JOB_MORE;
    enum err err = ERR_OK;

    read->pauses = false;
    while (err == ERR_OK && next == JOB_MORE && !job_is_full(env)) {
        if (read->unsent > 0)
            send_piece(read, env);
        else if (read->ended)
            next = JOB_DONE;
        else
            err = advance(read, env, &next);
    }
    if (err == ERR_LIMIT &&
        (read->output.size > env->memory.limit / 4 || read->output.size > FRAME_BYTES_MAX / 2))
        return read->streamed ? refuse_long_series()
                              : err_wrap(err, "the result is too large for one message; "
                                              "STREAMED_XOR_CHUNKS needs less memory");
    *ret_next = next;
    return err == ERR_OK || err == ERR_END ? ERR_OK : fail(job, env, err);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct remote_read *read = (struct remote_read *)job;

    release(read, env);
    free(read);
}

enum err remote_read_new(const struct metric_scope *scope, struct slice body, bool *ret_streamed,
                         uint64_t *ret_bytes, struct job **ret_job)
{
    struct remote_read *read;
    size_t size = 0;
    enum err err = snappy_size(body, &size);

    if (err != ERR_OK)
        return err;
    if (size > pattern_text_max())
        return err_set(
            ERR_TOO_LARGE,
            "the request exceeds %zu bytes: send its queries separately, or, " PATTERN_ADVICE,
            pattern_text_max());
    read = calloc(1, sizeof *read + size);
    if (read == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    read->job = (struct job){.step = step, .free = free_job, .fail = fail};
    read->request_size = size;
    read->scope = *scope;
    read->queries = reader_on(read->request, size);
    err = snappy_unpack(body, read->request, size);
    if (err == ERR_OK)
        err = choose_form(read);
    if (err != ERR_OK) {
        free(read);
        return err;
    }
    *ret_streamed = read->streamed;
    *ret_bytes = sizeof *read + size;
    *ret_job = &read->job;
    return ERR_OK;
}
