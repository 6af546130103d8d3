#include "node/query/remote_storage/remote_write.h"

#include <inttypes.h>

#include "client/common/formats/line_text.h"
#include "client/common/formats/protobuf.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

enum {
    REQUEST_SERIES_1 = PROTOBUF_BYTES(1),
    REQUEST_SYMBOL = PROTOBUF_BYTES(4),
    REQUEST_SERIES_2 = PROTOBUF_BYTES(5),
    SERIES_LABEL = PROTOBUF_BYTES(1), /* In 2.0, a list of references to symbols. */
    SERIES_REFERENCE = PROTOBUF_VARINT(1),
    SERIES_SAMPLE = PROTOBUF_BYTES(2),
    SERIES_HISTOGRAM_2 = PROTOBUF_BYTES(3),
    SERIES_HISTOGRAM_1 = PROTOBUF_BYTES(4),
    SERIES_EXEMPLAR_2 = PROTOBUF_BYTES(4),
};

static enum err malformed(const char *what)
{
    return err_set(ERR_INVALID, "%s is not valid protobuf, or is truncated", what);
}

/* ---- The message --------------------------------------------------------------------------- */

/* If the field at `at` has this key and fewer than 16,384 bytes, return its end and set `ret_start`
 * to its contents. Otherwise, or if the field exceeds `end`, return NULL. */
static inline const uint8_t *short_field(const uint8_t *at, const uint8_t *end, uint8_t key,
                                         const uint8_t **ret_start)
{
    size_t size;

    if (end - at < 3 || at[0] != key)
        return NULL;
    size = at[1];
    at += 2;
    if (size >= 0x80) {
        if (*at >= 0x80)
            return NULL;
        size += ((size_t)*at++ << 7) - 0x80;
    }
    if (size > (size_t)(end - at))
        return NULL;
    *ret_start = at;
    return at + size;
}

/* Return the end of the consecutive short fields with this key, from `at` on. */
static inline const uint8_t *skip_short_fields(const uint8_t *at, const uint8_t *end, uint8_t key)
{
    const uint8_t *next, *start;

    while ((next = short_field(at, end, key, &start)) != NULL)
        at = next;
    return at;
}

enum err remote_write_open(struct slice message, unsigned version, struct remote_write *ret_write)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;
    uint32_t symbols = 0;
    bool first = false, second = false;

    while (protobuf_next(&rest, &field)) {
        symbols += version == 2 && field.key == REQUEST_SYMBOL;
        first |= field.key == REQUEST_SERIES_1;
        second |= field.key == REQUEST_SERIES_2;
        if (first)
            rest.at = skip_short_fields(rest.at, rest.end, REQUEST_SERIES_1);
    }
    if (rest.bad)
        return malformed("the message");
    /* A message of the other version would look empty, and its sender would assume that it was
     * stored. */
    if (first != second && second != (version == 2))
        return err_set(ERR_INVALID,
                       "the message uses remote write %u.0, but Content-Type specifies %u.0",
                       3 - version, version);
    *ret_write = (struct remote_write){protobuf_on(message), version, symbols, NULL};
    return ERR_OK;
}

void remote_write_symbols(struct remote_write *write, struct slice *buffer)
{
    struct reader rest = write->rest;
    struct protobuf_field field;

    write->symbols = buffer;
    for (uint32_t at = 0; at < write->symbol_count && protobuf_next(&rest, &field);) {
        if (field.key == REQUEST_SYMBOL)
            buffer[at++] = field.bytes;
    }
}

/* ---- Heads --------------------------------------------------------------------------------- */

/* A head that is being built. */
struct head {
    uint8_t *at, *end;
    const struct slice *name; /* The name of a label whose value is still to come, or NULL. */
};

static inline void put_start(struct head *head, uint8_t key, size_t size)
{
    *head->at++ = key;
    head->at = varint_put(head->at, size);
}

static inline void put_bytes(struct head *head, uint8_t key, struct slice bytes)
{
    put_start(head, key, bytes.size);
    memcpy(head->at, bytes.data, bytes.size);
    head->at += bytes.size;
}

static inline enum err check_capacity(const struct head *head, size_t label_size)
{
    if (protobuf_bytes_size(label_size) <= (size_t)(head->end - head->at))
        return ERR_OK;
    return err_set(ERR_LIMIT, "the labels exceed %d bytes in total" REMOTE_WRITE_ADVICE,
                   KEY_SIZE_MAX);
}

static enum err put_references(const struct remote_write *write, struct slice references,
                               struct head *head)
{
    struct reader rest = protobuf_on(references);

    while (reader_left(&rest) > 0) {
        uint64_t at = protobuf_varint(&rest);
        size_t size;

        if (rest.bad || at >= write->symbol_count)
            return err_set(ERR_INVALID, "a label reference is outside the table of %u symbols",
                           write->symbol_count);
        if (head->name == NULL) {
            head->name = &write->symbols[at];
            continue;
        }
        size = protobuf_bytes_size(head->name->size) + protobuf_bytes_size(write->symbols[at].size);
        if (check_capacity(head, size) != ERR_OK)
            return ERR_LIMIT;
        put_start(head, SERIES_LABEL, size);
        put_bytes(head, LABEL_NAME, *head->name);
        put_bytes(head, LABEL_VALUE, write->symbols[at]);
        head->name = NULL;
    }
    return ERR_OK;
}

static enum err make_head(const struct remote_write *write, struct slice message, char *buffer,
                          struct slice *ret_head)
{
    struct head head = {(uint8_t *)buffer, (uint8_t *)buffer + REMOTE_WRITE_HEAD_MAX, NULL};
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;
    enum err err = ERR_OK;

    while (err == ERR_OK && protobuf_next(&rest, &field)) {
        if (write->version == 2 && (field.key == SERIES_LABEL || field.key == SERIES_REFERENCE)) {
            err = put_references(write, field.bytes, &head);
        } else if (field.key == SERIES_LABEL) {
            err = check_capacity(&head, field.bytes.size);
            if (err == ERR_OK)
                put_bytes(&head, SERIES_LABEL, field.bytes);
        }
    }
    if (err == ERR_OK && head.name != NULL)
        err = err_set(ERR_INVALID, "label \"%s\" has no valid value reference",
                      quote(*head.name).text);
    if (err == ERR_OK)
        *ret_head = (struct slice){buffer, (size_t)((char *)head.at - buffer)};
    return err;
}

enum err remote_write_next(struct remote_write *write, char buffer[REMOTE_WRITE_HEAD_MAX],
                           struct remote_write_series *series)
{
    bool first = write->version == 1, in_place = first, others = false;
    struct protobuf_field outer, field;
    struct reader rest;
    size_t size;

    do {
        if (!protobuf_next(&write->rest, &outer))
            return ERR_END;
    } while (outer.key != (first ? REQUEST_SERIES_1 : REQUEST_SERIES_2));
    rest = protobuf_on(outer.bytes);
    *series = (struct remote_write_series){.rest = rest};
    while (protobuf_next(&rest, &field)) {
        if (field.key != SERIES_LABEL) {
            others = true;
            series->samples += field.key == SERIES_SAMPLE;
            series->histograms += field.key == (first ? SERIES_HISTOGRAM_1 : SERIES_HISTOGRAM_2);
            series->exemplars += !first && field.key == SERIES_EXEMPLAR_2;
        } else if (others) {
            in_place = false;
        } else {
            series->rest.at = rest.at;
        }
    }
    if (rest.bad)
        return malformed("the series");
    size = outer.bytes.size - reader_left(&series->rest);
    if (!in_place || size == 0 || size > REMOTE_WRITE_HEAD_MAX || outer.bytes.data[0] != '\n')
        return make_head(write, outer.bytes, buffer, &series->head);
    series->head = (struct slice){outer.bytes.data, size};
    return ERR_OK;
}

/* ---- Series with one sample ---------------------------------------------------------------- */

enum {
    VALUE_SIZE = 1 + 8,
    TIME_SIZE = 1 + 6, /* A varint of six bytes holds the milliseconds from 1971 to 2109. */
};

/* Read the timestamp field that ends at `end`, with one load that begins a byte before the field.
 * Returns false if it is another field, or its varint has another length. */
static inline bool read_usual_time(const uint8_t *end, int64_t *ret_time_ns)
{
    uint64_t word;

    memcpy(&word, end - sizeof word, sizeof word);
    word >>= 16;
    if (end[-TIME_SIZE] != SAMPLE_TIME || (word & 0x808080808080) != 0x008080808080)
        return false;
    word = (word & 0x007f007f007f) | (word & 0x7f007f007f00) >> 1;
    word = (word & 0x3fff) | (word >> 16 & 0x3fff) << 14 | word >> 32 << 28;
    *ret_time_ns = (int64_t)(word * NS_PER_MS);
    return true;
}

/* Set the field and the timestamp of a line from the contents of a Sample, which follow its key and
 * size. Returns false if they have another form than Prometheus gives them. */
static inline bool read_usual_sample(const uint8_t *sample, const uint8_t *end, struct line *line)
{
    uint64_t bits = 0;

    if (end - sample == VALUE_SIZE + TIME_SIZE && *sample == SAMPLE_VALUE)
        memcpy(&bits, sample + 1, sizeof bits);
    else if (end - sample != TIME_SIZE) /* Protobuf omits the value 0. */
        return false;
    remote_write_set_value(line, bits);
    return read_usual_time(end, &line->time_ns);
}

size_t remote_write_peek_single(const struct remote_write *write, struct line *line)
{
    const uint8_t *labels = NULL, *labels_end, *sample = NULL;
    const uint8_t *end = short_field(write->rest.at, write->rest.end, REQUEST_SERIES_1, &labels);

    if (write->version != 1 || end == NULL)
        return 0;
    labels_end = skip_short_fields(labels, end, SERIES_LABEL);
    if (labels_end == labels || labels_end - labels > REMOTE_WRITE_HEAD_MAX ||
        short_field(labels_end, end, SERIES_SAMPLE, &sample) != end ||
        !read_usual_sample(sample, end, line))
        return 0;
    line->head = (struct slice){(const char *)labels, (size_t)(labels_end - labels)};
    return (size_t)(end - write->rest.at);
}

/* ---- Lines --------------------------------------------------------------------------------- */

enum err remote_write_label(struct slice message, struct tag *tag)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;

    *tag = (struct tag){{"", 0}, {"", 0}};
    while (protobuf_next(&rest, &field)) {
        if (field.key == LABEL_NAME)
            tag->name = field.bytes;
        else if (field.key == LABEL_VALUE)
            tag->value = field.bytes;
    }
    if (rest.bad)
        return malformed("a label");
    if (tag->name.size == 0 && tag->value.size > 0)
        return err_set(ERR_INVALID, "a label has no name");
    if (tag->name.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name of label \"%s\" exceeds %d bytes" REMOTE_WRITE_ADVICE,
                       quote(tag->name).text, NAME_SIZE_MAX);
    if (encoding_valid(tag->name) < tag->name.size || encoding_valid(tag->value) < tag->value.size)
        return err_set(ERR_INVALID, "label \"%s\" is not valid UTF-8" REMOTE_WRITE_ADVICE,
                       quote(tag->name).text);
    return ERR_OK;
}

enum err remote_write_labels(struct slice head, struct line *line)
{
    struct reader rest = protobuf_on(head);
    struct protobuf_field field;

    line->head = head;
    line->table = (struct slice){"", 0};
    line->tag_count = 0;
    while (protobuf_next(&rest, &field)) {
        struct tag tag;
        enum err err = remote_write_label(field.bytes, &tag);

        if (err != ERR_OK)
            return err;
        if (tag.value.size == 0)
            continue;
        if (slice_equal(tag.name, (struct slice){"__name__", 8})) {
            if (line->table.size > 0)
                return err_set(ERR_INVALID, "the label __name__ occurs twice");
            line->table = tag.value;
        } else if (line->tag_count == TAG_COUNT_MAX) {
            return err_set(ERR_LIMIT, "the series has more than %d labels" REMOTE_WRITE_ADVICE,
                           TAG_COUNT_MAX);
        } else {
            line->tags[line->tag_count++] = tag;
        }
    }
    if (line->table.size == 0)
        return err_set(ERR_INVALID, "the label __name__ is missing");
    return line_text_check_head(line->table, line->tags, line->tag_count);
}

enum err remote_write_sample(struct remote_write_series *series, struct line *line)
{
    struct protobuf_field field = {0};
    struct reader rest;
    int64_t time_ms = 0;

    while (field.key != SERIES_SAMPLE && protobuf_next(&series->rest, &field))
        continue;
    DCHECK(series->samples > 0);
    series->samples--;
    rest = protobuf_on(field.bytes);
    if (read_usual_sample(rest.at, rest.end, line))
        return ERR_OK;
    remote_write_set_value(line, 0);
    while (protobuf_next(&rest, &field)) {
        if (field.key == SAMPLE_VALUE)
            line->fields[0].bits = field.number;
        else if (field.key == SAMPLE_TIME)
            time_ms = (int64_t)field.number;
    }
    if (rest.bad)
        return malformed("a sample");
    return remote_write_time(time_ms, &line->time_ns);
}

struct slice remote_write_histogram(const struct remote_write *write,
                                    struct remote_write_series *series)
{
    uint64_t key = write->version == 1 ? SERIES_HISTOGRAM_1 : SERIES_HISTOGRAM_2;
    struct protobuf_field field = {0};

    while (field.key != key && protobuf_next(&series->rest, &field))
        continue;
    DCHECK(series->histograms > 0);
    series->histograms--;
    return field.bytes;
}

enum err remote_write_time(int64_t time_ms, int64_t *time_ns)
{
    if (__builtin_mul_overflow(time_ms, (int64_t)NS_PER_MS, time_ns))
        return err_set(ERR_INVALID,
                       "timestamp %" PRId64 " is outside the years 1677 to 2262: send milliseconds",
                       time_ms);
    return ERR_OK;
}
