/*
 * arrow_write.c - the rows of an ArrowArrayStream, through millrace_write().
 *
 * If all tags are dictionaries, their indexes select a series in a table, so that each series is
 * looked up once in a batch.
 *
 * Thread   The one that uses the client.
 */
#include "client/lib/arrow/arrow_write.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/client.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

enum { KNOWN_MAX = 1 << 20, CHECK_ROWS = 1024, NUMBER_SIZE = 24 };

/* ---- The layout ---------------------------------------------------------------------------- */

static enum err bad_column(const char *name, const char *why)
{
    return err_set(ERR_INVALID, "column \"%s\" %s", quote(slice_from_text(name)).text, why);
}

static const struct arrow_input *find_input(const struct arrow_write *writing, size_t count,
                                            const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(writing->inputs[i].name, name) == 0)
            return &writing->inputs[i];
    }
    return NULL;
}

static bool is_tag(const struct millrace_layout *layout, const struct arrow_input *input)
{
    for (size_t i = 0; layout->tags != NULL && i < layout->tag_count; i++) {
        if (strcmp(layout->tags[i], input->name) == 0)
            return true;
    }
    return layout->tags == NULL && input->index_format != 0;
}

static enum err assign_role(struct arrow_write *writing, const struct millrace_layout *layout,
                            const struct arrow_input *input)
{
    if (input == writing->time) {
        bool is_number =
            input->type == FIELD_INT || input->type == FIELD_UINT || input->type == FIELD_FLOAT;
        const char *remedy = is_number                     ? "; other numbers need a precision"
                             : input->type == FIELD_STRING ? "; parse its strings first"
                                                           : "";

        if (input->unit_ns == 0 && input->format != 'l' && !(is_number && writing->unit_ns != 0))
            return err_set(ERR_INVALID,
                           "column \"%s\" must be a timestamp, or int64 nanoseconds since 1970%s",
                           quote(slice_from_text(input->name)).text, remedy);
    } else if (input->unit_ns != 0) {
        return bad_column(input->name, "is a second timestamp: cast it to an integer, or drop it");
    } else if (is_tag(layout, input)) {
        if (input->type == FIELD_FLOAT)
            return bad_column(input->name, "has floats, which cannot be a tag: cast it to strings");
        if (writing->tag_count == TAG_COUNT_MAX)
            return err_set(ERR_LIMIT, "the columns exceed the limit of %d tags", TAG_COUNT_MAX);
        writing->tags[writing->tag_count++] = input;
    } else {
        if (writing->field_count == ARROW_WRITE_FIELDS_MAX)
            return err_set(ERR_LIMIT, "the columns exceed the limit of %d fields",
                           ARROW_WRITE_FIELDS_MAX);
        writing->fields[writing->field_count++] = input;
    }
    return ERR_OK;
}

enum err arrow_write_schema(struct arrow_write *writing, const struct millrace_layout *layout,
                            const struct ArrowSchema *schema)
{
    const char *time = layout->time != NULL ? layout->time : "time";
    enum err err = ERR_OK;

    if (strcmp(schema->format, "+s") != 0)
        return err_set(ERR_INVALID, "expected record batches, not a single column");
    if (schema->n_children > 1 + TAG_COUNT_MAX + ARROW_WRITE_FIELDS_MAX)
        return err_set(ERR_LIMIT, "the columns exceed the limit of %d fields",
                       ARROW_WRITE_FIELDS_MAX);
    writing->count = (size_t)schema->n_children;
    writing->inputs = calloc(writing->count + 1, sizeof *writing->inputs);
    if (writing->inputs == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %zu columns", writing->count);
    for (size_t i = 0; i < writing->count; i++) {
        if ((err = arrow_input_init(&writing->inputs[i], schema->children[i])) != ERR_OK)
            return err;
        if (find_input(writing, i, writing->inputs[i].name) != NULL)
            return bad_column(writing->inputs[i].name, "occurs twice");
    }
    if ((writing->time = find_input(writing, writing->count, time)) == NULL)
        return bad_column(time, "is missing: name the column that has the timestamps");
    for (size_t i = 0; layout->tags != NULL && i < layout->tag_count; i++) {
        if (find_input(writing, writing->count, layout->tags[i]) == NULL)
            return bad_column(layout->tags[i], "is named as a tag, but is missing");
    }
    for (size_t i = 0; i < writing->count && err == ERR_OK; i++)
        err = assign_role(writing, layout, &writing->inputs[i]);
    if (err == ERR_OK && writing->field_count == 0)
        return err_set(ERR_INVALID, "there is no field: all columns are tags or the time");
    return err;
}

/* ---- Series -------------------------------------------------------------------------------- */

static struct slice tag_text(const struct arrow_input *input, int64_t row, char buffer[NUMBER_SIZE])
{
    struct millrace_value value;

    if (!arrow_input_get(input, row, &value))
        return slice_from_text("");
    if (input->type == FIELD_STRING)
        return (struct slice){value.as.s.data, value.as.s.size};
    if (input->type == FIELD_BOOL)
        return slice_from_text(value.as.b ? "true" : "false");
    if (input->type == FIELD_UINT)
        (void)snprintf(buffer, NUMBER_SIZE, "%" PRIu64, value.as.u);
    else
        (void)snprintf(buffer, NUMBER_SIZE, "%" PRId64, value.as.i);
    return slice_from_text(buffer);
}

static enum err look_up_series(struct arrow_write *writing, int64_t row, uint32_t *ret_series)
{
    struct slice table = slice_from_text(writing->table);
    struct tag tags[TAG_COUNT_MAX];
    char numbers[TAG_COUNT_MAX][NUMBER_SIZE];
    size_t count = 0;
    enum err err;

    for (size_t i = 0; i < writing->tag_count; i++) {
        struct slice text = tag_text(writing->tags[i], row, numbers[i]);

        if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL)
            return bad_column(writing->tags[i]->name, "has a NUL byte, which a tag cannot contain");
        if (text.size > 0)
            tags[count++] = (struct tag){slice_from_text(writing->tags[i]->name), text};
    }
    err = client_take_head(writing->m, &table, tags, count);
    return err != ERR_OK ? err : names_series(writing->m->names, table, tags, count, ret_series);
}

/* Clear the cache of series for a new batch. Without memory for it, each row is looked up. */
static void reset_known(struct arrow_write *writing)
{
    int64_t size = 1;

    free(writing->known);
    writing->known = NULL;
    for (size_t i = 0; i < writing->tag_count; i++) {
        const struct arrow_input *tag = writing->tags[i];

        if (tag->index_format == 0 || tag->values->length + 1 > KNOWN_MAX / size)
            return;
        size *= tag->values->length + 1;
    }
    writing->known = calloc((size_t)size, sizeof *writing->known);
}

static enum err find_series(struct arrow_write *writing, int64_t row, uint32_t *ret_series)
{
    int64_t at = 0;
    enum err err;

    if (writing->known == NULL)
        return look_up_series(writing, row, ret_series);
    for (size_t i = 0; i < writing->tag_count; i++)
        at = at * (writing->tags[i]->values->length + 1) +
             arrow_input_index(writing->tags[i], row) + 1;
    if (writing->known[at] == 0) {
        if ((err = look_up_series(writing, row, ret_series)) != ERR_OK)
            return err;
        writing->known[at] = *ret_series + 1;
    }
    *ret_series = writing->known[at] - 1;
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* The float nearest to 1767600000.123 is 93 ns less, which lies in the previous millisecond. The
 * fraction is therefore the shortest decimal that has this float. */
static int64_t fraction_ns(double stamp, int64_t whole, int64_t unit_ns)
{
    double exact_ns = (stamp - (double)whole) * (double)unit_ns;

    for (int64_t step_ns = unit_ns; step_ns > 1; step_ns /= 10) {
        int64_t rest_ns = llround(exact_ns / (double)step_ns) * step_ns;

        if ((double)whole + (double)rest_ns / (double)unit_ns == stamp)
            return rest_ns;
    }
    return llround(exact_ns);
}

/* Convert a time to nanoseconds. Returns false if it is outside the range of a timestamp. */
static bool scale_time(const struct arrow_write *writing, struct millrace_value stamp,
                       int64_t *ret_ns)
{
    const struct arrow_input *time = writing->time;
    int64_t unit_ns = time->unit_ns != 0      ? time->unit_ns
                      : writing->unit_ns != 0 ? writing->unit_ns
                                              : 1;
    int64_t whole = stamp.as.i, rest_ns = 0;

    if (time->type == FIELD_UINT && whole < 0)
        return false;
    if (time->type == FIELD_FLOAT) {
        if (fabs(stamp.as.f) >= 0x1p63)
            return false;
        whole = (int64_t)stamp.as.f;
        rest_ns = fraction_ns(stamp.as.f, whole, unit_ns);
    }
    return !__builtin_mul_overflow(whole, unit_ns, ret_ns) &&
           !__builtin_add_overflow(*ret_ns, rest_ns, ret_ns);
}

static void read_values(struct arrow_write *writing, int64_t row)
{
    size_t count = 0;

    for (size_t i = 0; i < writing->field_count; i++) {
        struct millrace_value *value = &writing->values[count];

        value->name = writing->fields[i]->name;
        value->type = (enum millrace_type)writing->fields[i]->type;
        writing->places[count] = (uint16_t)i;
        count += arrow_input_get(writing->fields[i], row, value);
    }
    writing->value_count = count;
}

/* Returns ERR_END if the row is to be skipped. */
static enum err read_row(struct arrow_write *writing, int64_t row, bool reads_values)
{
    struct millrace_value stamp;

    if (reads_values)
        read_values(writing, row);
    if (reads_values && writing->value_count == 0)
        return ERR_END;
    if (!arrow_input_get(writing->time, row, &stamp))
        return reads_values ? bad_column(writing->time->name, "has no timestamp") : ERR_END;
    if (!scale_time(writing, stamp, &writing->time_ns))
        return reads_values ? bad_column(writing->time->name, "is outside the years 1678 to 2261")
                            : ERR_END;
    return find_series(writing, row, &writing->series);
}

enum err arrow_write_row(struct arrow_write *writing, void *ctx)
{
    enum millrace_code code = MILLRACE_OK;

    (void)ctx;
    for (size_t at = 0; at < writing->value_count && code == MILLRACE_OK; at += FIELD_COUNT_MAX)
        code = millrace_write(writing->m, writing->series, writing->time_ns, writing->values + at,
                              (size_t)min_u64(writing->value_count - at, FIELD_COUNT_MAX));
    writing->taken += code == MILLRACE_OK;
    return (enum err)code;
}

enum err arrow_write_bind(struct arrow_write *writing, const struct ArrowArray *batch)
{
    enum err err = ERR_OK;

    if (batch->n_children != (int64_t)writing->count || batch->n_buffers < 1)
        return err_set(ERR_INVALID, "a record batch does not match its schema");
    for (size_t i = 0; i < writing->count && err == ERR_OK; i++)
        err = arrow_input_bind(&writing->inputs[i], batch, (int64_t)i);
    return err;
}

enum err arrow_write_visit(struct arrow_write *writing, const struct ArrowArray *batch,
                           bool reads_values, arrow_write_visitor visitor, void *ctx)
{
    enum err err = arrow_write_bind(writing, batch);

    if (err != ERR_OK)
        return err;
    reset_known(writing);
    for (int64_t row = 0; row < batch->length; row++, writing->row++) {
        err = row % CHECK_ROWS == 0 ? io_check_canceled() : ERR_OK;
        if (err == ERR_OK)
            err = arrow_input_is_valid(batch, batch->offset + row)
                      ? read_row(writing, row, reads_values)
                      : ERR_END;
        if (err == ERR_OK)
            err = visitor(writing, ctx);
        if (err != ERR_OK && err != ERR_END)
            return err_wrap(err, "row %" PRIu64, writing->row);
    }
    return ERR_OK;
}

/* ---- Streams ------------------------------------------------------------------------------- */

enum err arrow_write_stream_error(struct ArrowArrayStream *stream, int number)
{
    const char *text = stream->get_last_error(stream);

    return err_set(ERR_IO, "the stream failed: %s", text != NULL ? text : strerror(number));
}

enum err arrow_write_new(struct millrace *m, const struct millrace_layout *layout,
                         const struct ArrowArrayStream *stream, struct arrow_write **ret_writing)
{
    struct arrow_write *writing;

    if (layout->size < sizeof *layout || layout->table == NULL || stream->release == NULL)
        return err_set(
            ERR_INVALID,
            "expected a layout with its size and a table, and a stream that is not released");
    writing = calloc(1, sizeof *writing);
    if (writing == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to write a stream");
    writing->m = m;
    writing->table = layout->table;
    *ret_writing = writing;
    return ERR_OK;
}

enum millrace_code arrow_write_free(struct millrace *m, struct arrow_write *writing, enum err err,
                                    uint64_t *ret_rows)
{
    if (ret_rows != NULL)
        *ret_rows = writing != NULL ? writing->taken : 0;
    if (writing != NULL) {
        free(writing->known);
        free(writing->inputs);
        free(writing);
    }
    return err == ERR_OK ? MILLRACE_OK : client_fail(m, err);
}

static enum err write_stream(struct arrow_write *writing, const struct millrace_layout *layout,
                             struct ArrowArrayStream *stream)
{
    struct ArrowSchema schema;
    struct ArrowArray batch;
    int number = stream->get_schema(stream, &schema);
    enum err err;

    if (number != 0)
        return arrow_write_stream_error(stream, number);
    err = arrow_write_schema(writing, layout, &schema);
    while (err == ERR_OK && (number = stream->get_next(stream, &batch)) == 0 &&
           batch.release != NULL) {
        err = arrow_write_visit(writing, &batch, true, arrow_write_row, NULL);
        batch.release(&batch);
    }
    schema.release(&schema);
    return number != 0 ? arrow_write_stream_error(stream, number) : err;
}

enum millrace_code millrace_write_arrow(struct millrace *m, const struct millrace_layout *layout,
                                        struct ArrowArrayStream *stream, uint64_t *ret_rows)
{
    struct arrow_write *writing = NULL;
    enum err err = arrow_write_new(m, layout, stream, &writing);

    if (err == ERR_OK)
        err = write_stream(writing, layout, stream);
    return arrow_write_free(m, writing, err, ret_rows);
}
