/*
 * arrow_import.c - millrace_import_arrow(): writes a stream with the guards of `millrace import`.
 *
 *     read batches --> check their timestamps --> check for repeats --> write them
 *
 * Batches are checked before any of their rows is written: all of them at once if they are in
 * memory anyway, and otherwise one at a time. If all are known and the timestamps of each series
 * ascend or descend, no row can repeat another, and the costly check is skipped.
 *
 * Memory   That of arrow_repeats.h.
 * Thread   The one that uses the client.
 */
#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/arrow/arrow_repeats.h"
#include "client/lib/arrow/arrow_write.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"

enum { HINTS_MAX = 3, HINT_SIZE = HINTS_MAX * (sizeof(struct quote) + 4), TEXTS_SAMPLED = 16 };

struct import {
    const struct millrace_import *options;
    struct arrow_write *writing; /* Owned. */
    bool tags_open;              /* The caller has not specified the tags. */

    struct ArrowArray *batches; /* Owned: the batches that are read, but not yet written. */
    uint32_t batch_count, batch_capacity;

    bool may_repeat;
    struct arrow_repeats repeats;

    /* For each string field, the values sampled so far, and those of them that look numeric. */
    uint8_t texts[ARROW_WRITE_FIELDS_MAX], numbers[ARROW_WRITE_FIELDS_MAX];
};

static enum err warn(const struct import *import, const char *format, ...) PRINTF_LIKE(2, 3);

static enum err warn(const struct import *import, const char *format, ...)
{
    const struct millrace_import *options = import->options;
    char text[2 * ERR_DETAIL_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (options->warn == NULL || options->warn(options->ctx, text) == 0)
        return ERR_OK;
    return err_set(ERR_CANCELED, "%s", text);
}

static struct quote name_of(const struct arrow_input *input)
{
    return quote(slice_from_text(input->name));
}

/* ---- Columns ------------------------------------------------------------------------------- */

/* Query the table's tags. *ret_tags stays NULL if it has none. */
static enum err query_tags(struct import *import, struct millrace_result **ret_tags)
{
    struct millrace *m = import->writing->m;
    struct millrace_query query = {.table = import->writing->table,
                                   .about = "labels",
                                   .timeout_ms = (uint32_t)(m->timeout_ns / NS_PER_MS)};
    enum err err = (enum err)millrace_query(m, &query, ret_tags);

    if (err == ERR_OK || err == ERR_NOT_FOUND)
        return ERR_OK;
    return err_set(err, "cannot read the tag keys of the table: %s; specify the tags",
                   millrace_last_error(m));
}

static bool is_listed(const struct millrace_result *tags, const char *name)
{
    struct millrace_value tag;

    for (size_t i = 0; tags != NULL && i < millrace_result_rows(tags); i++) {
        if (millrace_result_get(tags, i, 0, &tag) &&
            slice_equal((struct slice){tag.as.s.data, tag.as.s.size}, slice_from_text(name)))
            return true;
    }
    return false;
}

/* A table can have a field and a tag of one name. A program that fills the field keeps doing so. */
static enum err has_field(const struct import *import, const char *name, bool *ret_has)
{
    struct millrace *m = import->writing->m;
    struct millrace_query query = {.table = import->writing->table,
                                   .fields = &name,
                                   .field_count = 1,
                                   .limit = 1,
                                   .timeout_ms = (uint32_t)(m->timeout_ns / NS_PER_MS)};
    struct millrace_result *rows = NULL;
    enum err err = (enum err)millrace_query(m, &query, &rows);

    *ret_has = err == ERR_OK && millrace_result_rows(rows) > 0;
    millrace_result_free(rows);
    if (err == ERR_OK || err == ERR_NOT_FOUND)
        return ERR_OK;
    return err_set(err, "cannot read the fields of the table: %s", millrace_last_error(m));
}

/* Whether only the table can tell that a column is a tag. */
static bool may_be_tag(const struct millrace_layout *layout, const struct ArrowSchema *column)
{
    struct arrow_input input;

    return arrow_input_init(&input, column) == ERR_OK && column->dictionary == NULL &&
           input.type != FIELD_FLOAT &&
           strcmp(input.name, layout->time != NULL ? layout->time : "time") != 0;
}

/* By default, the tags are the dictionaries and the columns that the table has only as tags. */
static enum err assign_roles(struct import *import, struct millrace_layout layout,
                             const struct ArrowSchema *schema)
{
    /* One name too many lets the error report the limit. The time may be among the names too. */
    const char *names[TAG_COUNT_MAX + 2];
    struct millrace_result *tags = NULL;
    bool has_queried = false;
    enum err err = ERR_OK;

    if (import->tags_open) {
        layout.tags = names;
        layout.tag_count = 0;
    }
    for (int64_t i = 0; import->tags_open && i < schema->n_children && err == ERR_OK; i++) {
        const struct ArrowSchema *column = schema->children[i];
        const char *name = column->name != NULL ? column->name : "";
        bool is_open = may_be_tag(&layout, column), is_field = column->dictionary == NULL;

        if (is_open && !has_queried)
            err = query_tags(import, &tags);
        has_queried |= is_open;
        if (is_open && is_listed(tags, name))
            err = has_field(import, name, &is_field);
        if (!is_field && layout.tag_count < sizeof names / sizeof *names)
            names[layout.tag_count++] = name;
    }
    millrace_result_free(tags);
    return err == ERR_OK ? arrow_write_schema(import->writing, &layout, schema) : err;
}

/* Whether a name such as "Time (CET)" or "Date Time, GMT+01:00" has a zone other than UTC. */
static bool names_zone(const char *name)
{
    const char *utc = strstr(name, "UTC") != NULL ? strstr(name, "UTC") : strstr(name, "GMT");
    const char *open = strrchr(name, '(');
    size_t letters = open != NULL ? strspn(open + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ/") : 0;

    if (utc != NULL)
        return strpbrk(utc, "+-") != NULL && strpbrk(utc, "123456789") != NULL;
    return letters >= 3 && strcmp(open + letters, "T)") == 0;
}

static enum err check_zone(const struct arrow_input *time)
{
    if (!time->lacks_zone || !names_zone(time->name))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "column \"%s\" names a time zone, but its timestamps have none and would be "
                   "read as UTC: give them their zone",
                   name_of(time).text);
}

/* A CSV reader yields strings for a column with decimal commas, or with one word among numbers. */
static bool looks_numeric(const struct millrace_value *value)
{
    size_t digits = 0;

    for (size_t i = 0; i < value->as.s.size; i++) {
        if (isdigit((unsigned char)value->as.s.data[i]))
            digits++;
        else if (strchr(i == 0 ? "+-., " : "., ", value->as.s.data[i]) == NULL)
            return false;
    }
    return digits > 0;
}

/* The first few values of a string field stand for its column. */
static enum err check_texts(struct import *import, const struct ArrowArray *batch)
{
    const struct arrow_write *writing = import->writing;
    struct millrace_value value;
    enum err err = ERR_OK;

    for (size_t i = 0; i < writing->field_count && err == ERR_OK; i++) {
        const struct arrow_input *field = writing->fields[i];
        uint8_t *texts = &import->texts[i], *numbers = &import->numbers[i];
        bool is_numeric;

        if (field->type != FIELD_STRING || *texts == TEXTS_SAMPLED)
            continue;
        for (int64_t row = 0; row < batch->length && *texts < TEXTS_SAMPLED; row++) {
            if (!arrow_input_get(field, row, &value))
                continue;
            ++*texts;
            *numbers = (uint8_t)(*numbers + looks_numeric(&value));
        }
        is_numeric = 2 * *numbers >= *texts;
        if (*texts == 0 || !(is_numeric || import->tags_open))
            continue;
        *texts = TEXTS_SAMPLED;
        if (is_numeric)
            err = warn(import,
                       "column \"%s\" is stored as strings, not numbers: cast it, or specify it "
                       "as a tag",
                       name_of(field).text);
        else
            err = warn(import,
                       "column \"%s\" is stored as a string field: specify it as a tag if it "
                       "identifies a device, or specify the tags without it",
                       name_of(field).text);
    }
    return err;
}

/* ---- Timestamps ---------------------------------------------------------------------------- */

/* pandas.to_datetime() takes numbers as nanoseconds too. Of such timestamps only the first is
 * checked, because relative times that begin at 0 pass through the suspicious ranges. */
static enum err check_time(struct arrow_write *writing, void *ctx)
{
    struct import *import = ctx;
    bool is_bare = writing->unit_ns == 0 && writing->time->unit_ns == 0;
    bool is_converted = writing->unit_ns == 0 && writing->time->unit_ns == 1 && writing->row == 0;

    if ((is_bare || is_converted) && writing->time_ns < EPOCH_BARE_END_NS &&
        epoch_check_bare(writing->time_ns, "the precision ") != ERR_OK) {
        if (is_bare)
            return err_wrap(ERR_INVALID, "column \"%s\"", name_of(writing->time).text);
        return err_set(ERR_INVALID,
                       "column \"%s\": timestamp %" PRId64 " ns is in 1970: convert the numbers "
                       "to timestamps with their unit, probably %s, or specify the precision ns to "
                       "store it in 1970",
                       name_of(writing->time).text, writing->time_ns,
                       epoch_unit_name(epoch_likely_unit(writing->time_ns)));
    }
    if (import->may_repeat)
        return ERR_OK;
    return arrow_repeats_extend(&import->repeats, writing->series, writing->time_ns,
                                &import->may_repeat);
}

/* ---- Repeats ------------------------------------------------------------------------------- */

/* List the first few fields of a type. Returns false if there is none. */
static bool list_fields(const struct arrow_write *writing, enum field_type type,
                        char out[HINT_SIZE])
{
    size_t size = 0, count = 0;

    for (size_t i = 0; i < writing->field_count && count < HINTS_MAX; i++) {
        if (writing->fields[i]->type == type)
            size += (size_t)snprintf(out + size, HINT_SIZE - size, "%s\"%s\"",
                                     count++ > 0 ? ", " : "", name_of(writing->fields[i]).text);
    }
    return count > 0;
}

static enum err report_repeat(struct import *import, uint64_t earlier)
{
    const struct arrow_write *writing = import->writing;
    char likely[HINT_SIZE] = "";
    bool has_hint = list_fields(writing, FIELD_STRING, likely) ||
                    list_fields(writing, FIELD_INT, likely) ||
                    list_fields(writing, FIELD_UINT, likely);
    enum err err;

    /* A program that handles the error may go on to query, so the database is created as by any
     * other write. No field gets a type, since it may turn out to be a tag. */
    err = client_declare_nothing(writing->m, names_table_of(writing->m->names, writing->series));
    if (err == ERR_CANCELED)
        return err;
    return err_set(ERR_INVALID,
                   "it has the same timestamp as row %" PRIu64 " and would overwrite it: specify "
                   "the tags that distinguish rows%s%s, or drop one of the two",
                   earlier, has_hint ? ", such as " : "", likely);
}

static uint64_t bits_of(const struct millrace_value *value)
{
    if (value->type == MILLRACE_STRING_TYPE)
        return key_hash(value->as.s.data, value->as.s.size);
    return value->type == MILLRACE_BOOL_TYPE ? value->as.b != 0 : value->as.u;
}

static enum err check_repeat(struct arrow_write *writing, void *ctx)
{
    struct import *import = ctx;
    struct arrow_repeats_value value = {
        .series = writing->series, .time_ns = writing->time_ns, .row = writing->row};
    uint64_t earlier = writing->row;
    enum err err = ERR_OK;

    for (size_t i = 0; i < writing->value_count && err == ERR_OK; i++) {
        value.field = writing->places[i];
        value.bits = bits_of(&writing->values[i]);
        err = arrow_repeats_add(&import->repeats, &value, &earlier);
        if (err == ERR_OK && earlier != writing->row)
            err = report_repeat(import, earlier);
    }
    if (err != ERR_OK || !import->repeats.is_incomplete)
        return err;
    return err_set(
        ERR_INVALID,
        "it is out of time order, and the stream is too long to check "
        "whether such rows overwrite earlier ones: sort it by time, or load it into memory");
}

static enum err mark_row(struct arrow_write *writing, void *ctx)
{
    struct import *import = ctx;

    arrow_repeats_mark(&import->repeats, writing->series, writing->time_ns);
    return ERR_OK;
}

/* ---- Batches ------------------------------------------------------------------------------- */

static enum err visit_batches(struct import *import, uint64_t first_row,
                              arrow_write_visitor visitor)
{
    bool reads_values = visitor != check_time && visitor != mark_row;
    enum err err = ERR_OK;

    import->writing->row = first_row;
    for (uint32_t i = 0; i < import->batch_count && err == ERR_OK; i++)
        err =
            arrow_write_visit(import->writing, &import->batches[i], reads_values, visitor, import);
    return err;
}

/* The batches have just been visited, so the current row is their end. */
static enum err check_repeats(struct import *import, uint64_t first_row)
{
    enum err err = ERR_OK;

    if (import->options->in_memory) {
        err = arrow_repeats_plan(&import->repeats, import->writing->row - first_row);
        if (err == ERR_OK)
            err = visit_batches(import, first_row, mark_row);
    }
    for (bool more = true; more && err == ERR_OK;) {
        err = visit_batches(import, first_row, check_repeat);
        more = arrow_repeats_next_pass(&import->repeats);
    }
    return err;
}

static enum err write_batches(struct import *import)
{
    uint64_t first_row = import->writing->row;
    enum err err = visit_batches(import, first_row, check_time);

    if (err == ERR_OK && import->may_repeat)
        err = check_repeats(import, first_row);
    for (uint32_t i = 0; i < import->batch_count && err == ERR_OK; i++) {
        err = arrow_write_bind(import->writing, &import->batches[i]);
        if (err == ERR_OK)
            err = check_texts(import, &import->batches[i]);
    }
    return err == ERR_OK ? visit_batches(import, first_row, arrow_write_row) : err;
}

/* Read the batches that are checked together. */
static enum err read_batches(struct import *import, struct ArrowArrayStream *stream, bool *ret_end)
{
    do {
        struct ArrowArray *batch;
        int number;

        if (!ARRAY_GROW(import->batches, import->batch_capacity, import->batch_count, 4))
            return err_set(ERR_NO_MEMORY, "no memory for the batches of a stream");
        batch = &import->batches[import->batch_count];
        if ((number = stream->get_next(stream, batch)) != 0)
            return arrow_write_stream_error(stream, number);
        *ret_end = batch->release == NULL;
        import->batch_count += !*ret_end;
    } while (!*ret_end && import->options->in_memory);
    return ERR_OK;
}

static enum err import_stream(struct import *import, const struct millrace_layout *layout,
                              struct ArrowArrayStream *stream)
{
    struct ArrowSchema schema;
    int number = stream->get_schema(stream, &schema);
    bool end = false;
    enum err err;

    if (number != 0)
        return arrow_write_stream_error(stream, number);
    err = assign_roles(import, *layout, &schema);
    if (err == ERR_OK)
        err = check_zone(import->writing->time);
    while (err == ERR_OK && !end) {
        err = read_batches(import, stream, &end);
        if (err == ERR_OK)
            err = write_batches(import);
        for (uint32_t i = 0; i < import->batch_count; i++)
            import->batches[i].release(&import->batches[i]);
        import->batch_count = 0;
    }
    schema.release(&schema);
    return err;
}

enum millrace_code millrace_import_arrow(struct millrace *m, const struct millrace_layout *layout,
                                         const struct millrace_import *options,
                                         struct ArrowArrayStream *stream, uint64_t *ret_rows)
{
    struct import import = {.options = options};
    enum err err = arrow_write_new(m, layout, stream, &import.writing);

    if (err == ERR_OK && (options->size < sizeof *options || options->unit_ns < 0))
        err = err_set(ERR_INVALID, "expected options with their size, and a unit of at least 0");
    if (err == ERR_OK) {
        import.writing->unit_ns = options->unit_ns;
        import.tags_open = layout->tags == NULL;
        import.may_repeat = !options->in_memory;
        err = import_stream(&import, layout, stream);
    }
    free(import.batches);
    arrow_repeats_fini(&import.repeats);
    return arrow_write_free(m, import.writing, err, ret_rows);
}
