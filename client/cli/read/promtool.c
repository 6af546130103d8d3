#include "client/cli/read/promtool.h"

#include <inttypes.h>
#include <math.h>

#include "client/common/formats/line_text.h"
#include "storage/base/clk.h"
#include "storage/query/marker.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"

/* Take a line off the text, without its end. Returns false, and takes all, if it has no end. */
static bool take_line(struct slice *text, struct slice *ret_line)
{
    const char *end = memchr(text->data, '\n', text->size);
    size_t size = end != NULL ? (size_t)(end - text->data) : text->size;
    size_t taken = size + (end != NULL);

    *ret_line = (struct slice){text->data, size - (size > 0 && text->data[size - 1] == '\r')};
    *text = (struct slice){text->data + taken, text->size - taken};
    return end != NULL;
}

/* Only the default text has the label __name__, and only the other one has fractions. */
static enum err read_time(const struct promtool *reader, int64_t *ret_ns)
{
    const struct scrape_sample *sample = &reader->sample;
    int64_t unit_ns = reader->unit_ns;
    enum err err;

    if (!sample->has_time)
        return err_set(ERR_INVALID, "the sample has no timestamp");
    if (unit_ns == 0 && memchr(sample->time.data, '.', sample->time.size) != NULL)
        unit_ns = NS_PER_S;
    else if (unit_ns == 0 && sample->has_name_label)
        unit_ns = NS_PER_MS;
    err = epoch_read(sample->time, unit_ns, ret_ns);
    if (err == ERR_NOT_FOUND)
        err = err_set(ERR_INVALID, "expected a number");
    return err == ERR_OK ? ERR_OK
                         : err_wrap(err, "invalid timestamp \"%s\"", quote(sample->time).text);
}

static enum err read_sample(struct promtool *reader, struct slice line, int64_t *ret_time_ns)
{
    struct slice head = reader->sample.head;
    enum err err;

    reader->continues = reader->has_head && line.size > head.size && line.data[head.size] == ' ' &&
                        memcmp(line.data, head.data, head.size) == 0;
    err = scrape_text_read_dumped(&reader->parser, line, reader->continues, &reader->sample);
    if (err != ERR_OK)
        return err;
    if (reader->sample.is_too_large)
        return err_set(ERR_LIMIT, "a series has at most %d labels and %d KiB", TAG_COUNT_MAX,
                       KEY_SIZE_MAX / 1024);
    if (reader->sample.is_histogram)
        return err_set(ERR_INVALID, "\"%s\" is a native histogram, which cannot be imported",
                       quote(reader->sample.name).text);
    return read_time(reader, ret_time_ns);
}

bool promtool_detect(struct promtool *reader, struct slice text)
{
    const struct scrape_sample *sample = &reader->sample;
    enum err err = ERR_END;
    struct slice line;

    while (err == ERR_END && text.size > 0) {
        (void)take_line(&text, &line);
        err = scrape_text_read_dumped(&reader->parser, line, false, &reader->sample);
    }
    return err == ERR_OK &&
           (sample->is_histogram ||
            (sample->has_time && epoch_read(sample->time, 1, &(int64_t){0}) != ERR_NOT_FOUND));
}

static uint64_t hash_head(const struct scrape_sample *sample)
{
    return key_hash(sample->head.data, sample->head.size);
}

/* Whether a NaN that continues its series is a marker. This overwrites reader->sample. */
static bool is_marker(struct promtool *reader, int64_t time_ns, struct slice next_line)
{
    double interval_ns = (double)time_ns - (double)reader->time_ns;
    int64_t next_ns = 0;
    bool continues = read_sample(reader, next_line, &next_ns) == ERR_OK &&
                     hash_head(&reader->sample) == reader->head_hash;
    double pause_ns = (double)(continues ? next_ns : reader->newest_ns) - (double)time_ns;

    if (marker_is(reader->bits))
        return false;
    if (pause_ns > 1.5 * interval_ns)
        return true;
    return !isnan(float_from_bits(reader->bits)) &&
           !(continues && isnan(float_from_bits(reader->sample.bits)));
}

/* An escape can stand for any byte. */
static enum err check_text(const struct line *row)
{
    bool is_valid = encoding_valid(row->table) == row->table.size;

    for (const struct tag *tag = row->tags; tag < row->tags + row->tag_count; tag++)
        is_valid &= encoding_valid(tag->name) == tag->name.size &&
                    encoding_valid(tag->value) == tag->value.size;
    return is_valid ? line_text_check_head(row->table, row->tags, row->tag_count)
                    : err_set(ERR_INVALID, "a label is not valid UTF-8");
}

/* `rest` follows the line. Returns ERR_BUSY if it has to grow first. */
static enum err read_row(struct promtool *reader, struct slice line, struct slice rest, bool more,
                         struct line *row)
{
    const struct scrape_sample *sample = &reader->sample;
    enum err err = read_sample(reader, line, &row->time_ns);
    uint64_t bits = sample->bits, head_hash;
    struct slice next_line;

    if (err != ERR_OK)
        return err;
    head_hash = reader->continues ? reader->head_hash : hash_head(sample);
    if (isnan(float_from_bits(bits)) && head_hash == reader->head_hash) {
        if (!take_line(&rest, &next_line) && more && next_line.size <= LINE_SIZE_MAX)
            return ERR_BUSY;
        reader->has_head = false;
        bits = is_marker(reader, row->time_ns, next_line) ? MARKER_BITS : bits;
        err = read_sample(reader, line, &row->time_ns);
    }
    reader->head_hash = head_hash;
    reader->time_ns = row->time_ns;
    reader->bits = bits;
    if (row->time_ns > reader->newest_ns)
        reader->newest_ns = row->time_ns;
    row->has_time = true;
    row->field_count = 1;
    row->fields[0] = (struct line_field){.name = {"value", 5}, .type = FIELD_FLOAT, .bits = bits};
    if (err != ERR_OK || reader->continues)
        return err;
    row->table = sample->name;
    row->tag_count = sample->label_count;
    memcpy(row->tags, sample->labels, sample->label_count * sizeof *row->tags);
    return memchr(line.data, '\\', line.size) != NULL
               ? check_text(row)
               : line_text_check_head(row->table, row->tags, row->tag_count);
}

static enum err next_row(struct promtool *reader, struct slice *text, bool more, struct line *row)
{
    enum err err = ERR_END;

    while (err == ERR_END && text->size > 0) {
        struct slice rest = *text, line;
        bool has_end = take_line(&rest, &line);

        if (line.size > LINE_SIZE_MAX)
            return err_set(ERR_CORRUPT, "line %" PRIu64 " has over %d bytes", reader->line + 1,
                           LINE_SIZE_MAX);
        if (!has_end && more)
            return ERR_END;
        err = read_row(reader, line, rest, more, row);
        if (err == ERR_BUSY)
            return ERR_END;
        if (err == ERR_OK && !has_end)
            err = err_set(ERR_INVALID, "the line has no end, so the text may be truncated");
        *text = rest;
        reader->line++;
    }
    return err;
}

enum err promtool_next(struct promtool *reader, struct slice *text, bool more, struct line *row)
{
    enum err err = next_row(reader, text, more, row);

    reader->has_head = err == ERR_OK;
    return err;
}
