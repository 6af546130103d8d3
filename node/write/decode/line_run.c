#include "node/write/decode/line_run.h"

#include <math.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "client/common/formats/line_parse.h"
#include "node/write/ingest/ingest_run.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/text/decimal.h"

/* For the steps of a row, which take less time than their calls would. */
#define INLINE static inline __attribute__((always_inline))

enum {
    VECTOR = 16,
    /* A short number is loaded in a word that ends with it, and begins up to so much earlier. */
    NUMBER_MARGIN = 7,
    /* The most that a line takes for a binary value or timestamp, with its separators. */
    VALUE_TEXT_MAX = 32,
};

/* ---- Delimiters ---------------------------------------------------------------------------- */

/* Find the first `a`, `b` or byte below '!' from `at` on, or return the end of the line. Bytes that
 * are not ASCII count as below. */
INLINE const char *find_stop(struct slice line, const char *at, char a, char b)
{
    const char *end = line.data + line.size;

#ifdef __SSE2__
    for (; line.size >= VECTOR && at < end; at += VECTOR) {
        /* Nothing after the line may be read, so the last vector overlaps the one before it. */
        const char *from = end - at >= VECTOR ? at : end - VECTOR;
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)from);
        __m128i named = _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8(a)),
                                     _mm_cmpeq_epi8(bytes, _mm_set1_epi8(b)));
        unsigned found = (unsigned)_mm_movemask_epi8(
                             _mm_or_si128(named, _mm_cmplt_epi8(bytes, _mm_set1_epi8('!')))) >>
                         (at - from);

        if (found != 0)
            return at + __builtin_ctz(found);
        if (end - at <= VECTOR)
            return end;
    }
#endif
    while (at < end && (signed char)*at >= '!' && *at != a && *at != b)
        at++;
    return at;
}

/* ---- Series -------------------------------------------------------------------------------- */

/* The head of a line that has other bytes than printable ASCII at `stop`. */
static struct slice find_any_head(struct slice line, const char *stop)
{
    const char *end = line.data + line.size;
    struct slice head;

    while (stop < end && *stop != ' ' && *stop != '\\' && *stop != '\n')
        stop++;
    head = (struct slice){line.data, (size_t)(stop - line.data)};
    if (stop == end || *stop != ' ' || encoding_valid(head) < head.size)
        head.size = 0;
    return head;
}

/* The text before the first space. It is empty if an escape or the encoding could give the same
 * bytes another meaning than they had when they were cached. */
INLINE struct slice find_head(struct slice line)
{
    const char *stop = find_stop(line, line.data, '\\', '\\');

    if (__builtin_expect(stop == line.data + line.size || *stop != ' ', 0))
        return find_any_head(line, stop);
    return (struct slice){line.data, (size_t)(stop - line.data)};
}

/* The rows that the decoder has put itself may have evicted series. */
static void follow_cache(struct line_run *run)
{
    if (run->cache_version != ingest_series_version(run->request) && run->at < run->count)
        run->cache_version = ingest_series_run(run->request, run->heads + run->at,
                                               run->count - run->at, run->series + run->at);
}

/* Begin a run whose heads are set. */
static void find_series(struct line_run *run, struct ingest_request *request,
                        const struct slice *lines, uint32_t count)
{
    run->request = request;
    run->lines = lines;
    run->count = count;
    run->at = 0;
    run->cache_version = ingest_series_run(request, run->heads, count, run->series);
}

void line_run_begin(struct line_run *run, struct ingest_request *request, const struct slice *lines,
                    uint32_t count)
{
    CHECK(count <= LINE_RUN_MAX);
    for (uint32_t i = 0; i < count; i++)
        run->heads[i] = lines[i].size > 0 ? find_head(lines[i]) : lines[i];
    find_series(run, request, lines, count);
}

enum err line_run_parse(struct line_run *run, struct line_parser *parser,
                        struct cached_series **ret_series)
{
    struct cached_series *series = NULL;
    enum err err;

    follow_cache(run);
    if (run->at < run->count && run->lines[run->at].data == parser->at)
        series = run->series[run->at];
    parser->known = series != NULL ? run->heads[run->at] : (struct slice){NULL, 0};
    err = line_parser_next(parser, run->request->row);
    /* If the parser has set a table, the line's head was not the cached one after all. */
    *ret_series = run->request->row->table.size > 0 ? NULL : series;
    return err;
}

/* Begin the ingest's run. NULL: the next line cannot be in it. */
static struct ingest_run *begin_rows(struct line_run *run)
{
    follow_cache(run);
    if (run->at == run->count || run->series[run->at] == NULL)
        return NULL;
    return ingest_run_begin(run->request);
}

INLINE bool has_id(const struct cached_series *series)
{
    return series != NULL && series->id != BLOCK_ID_NONE;
}

INLINE bool put_row(struct ingest_run *rows, struct cached_series *series, int64_t time_ns,
                    struct line_run_numbers numbers)
{
    uint32_t number = *numbers.next;

    if (!ingest_run_put(rows, series, time_ns, number))
        return false;
    if (numbers.shards != NULL)
        numbers.shards[number] = (uint16_t)series->shard;
    *numbers.next = number + 1;
    return true;
}

/* ---- Text ---------------------------------------------------------------------------------- */

static __attribute__((noinline)) bool
read_any_value(const struct ingest_run *rows, struct slice text, unsigned type, uint64_t *ret_bits)
{
    struct line_field field;

    if (!line_parse_value(text, &field) ||
        (field.type != type && !ingest_fit(rows->request, &field, type)))
        return false;
    *ret_bits = field.bits;
    return true;
}

/* Read the value in [at, stop), which is not empty. False: it is invalid, or does not fit. */
INLINE bool read_value(const struct ingest_run *rows, struct slice line, const char *at,
                       const char *stop, unsigned type, uint64_t *ret_bits)
{
    bool is_negative = *at == '-';
    uint64_t amount;
    double number;

    if (at - line.data >= NUMBER_MARGIN) {
        if (type == FIELD_FLOAT && decimal_short_float(at + is_negative, stop, &number)) {
            *ret_bits = float_to_bits(number) | (uint64_t)is_negative << 63;
            return true;
        }
        if (type == FIELD_INT && stop[-1] == 'i' &&
            decimal_short_integer(at + is_negative, stop - 1, &amount)) {
            *ret_bits = is_negative ? 0 - amount : amount;
            return true;
        }
    }
    return read_any_value(rows, (struct slice){at, (size_t)(stop - at)}, type, ret_bits);
}

static __attribute__((noinline)) const struct cached_field *
search_field(const struct cached_table *table, const char *at, const char *end)
{
    const char *equals = memchr(at, '=', (size_t)(end - at));

    if (equals == NULL)
        return NULL;
    return series_cache_search_field(table, (struct slice){at, (size_t)(equals - at)});
}

/* Find the field whose name and = are at `at`. It is usually field `guess` of its table. */
INLINE const struct cached_field *find_field(const struct cached_table *table, uint32_t guess,
                                             const char *at, const char *end)
{
    const struct cached_field *field = guess < table->field_count ? &table->fields[guess] : NULL;

    if (field == NULL || (size_t)(end - at) <= field->name_size || at[field->name_size] != '=' ||
        !cached_field_is(field, (struct slice){at, field->name_size}))
        field = search_field(table, at, end);
    return field != NULL && field->is_plain ? field : NULL;
}

/* Set the fields of the next row from the text at `at`. Returns their end, or NULL. */
INLINE const char *read_fields(struct ingest_run *rows, const struct cached_table *table,
                               struct slice line, const char *at)
{
    const char *end = line.data + line.size;

    for (uint32_t count = 0; count < LINE_FIELDS_MAX; at++) {
        const struct cached_field *field = find_field(table, count, at, end);
        const char *value;
        uint64_t bits;

        if (field == NULL)
            return NULL;
        value = at + field->name_size + 1;
        at = find_stop(line, value, ',', ',');
        if (at == value || !read_value(rows, line, value, at, field->type, &bits))
            return NULL;
        ingest_run_set_number(rows, count++, field, bits);
        if (at == end || *at != ',') {
            ingest_run_set_count(rows, count);
            return at;
        }
    }
    return NULL;
}

/* Read a space and the timestamp that fill the line from `at` on. */
INLINE bool read_time(struct slice line, const char *at, int64_t unit_ns, int64_t *ret_time_ns)
{
    uint64_t time;

    return *at == ' ' && at + 1 - line.data >= NUMBER_MARGIN &&
           decimal_short_integer(at + 1, line.data + line.size, &time) &&
           line_parse_scale_time((int64_t)time, unit_ns, ret_time_ns);
}

INLINE bool choose_time(struct ingest_run *rows, const struct cached_series *series, bool stamps,
                        uint32_t number, int64_t *ret_time_ns)
{
    if (stamps)
        return ingest_time_alone(rows->request, ret_time_ns);
    *ret_time_ns = ingest_run_time(rows, series, number);
    return true;
}

/* A line without its \n or \r\n. It has a head, so it has at least two bytes. */
INLINE struct slice without_newline(struct slice line)
{
    if (line.data[line.size - 1] == '\n')
        line.size -= line.data[line.size - 2] == '\r' ? 2 : 1;
    return line;
}

void line_run_put(struct line_run *run, const struct line_parser *parser, bool stamps,
                  struct line_run_numbers numbers)
{
    struct ingest_run *rows = begin_rows(run);
    uint32_t at = run->at, count = run->count, size_max = parser->size_max;
    int64_t unit_ns = parser->time_unit_ns;

    for (; rows != NULL && at < count && has_id(run->series[at]); at++) {
        struct cached_series *series = run->series[at];
        struct slice line = without_newline(run->lines[at]);
        const char *end =
            read_fields(rows, series->table, line, line.data + run->heads[at].size + 1);
        int64_t time_ns;

        if (end == NULL || run->lines[at].size > size_max)
            break;
        if (end < line.data + line.size
                ? !read_time(line, end, unit_ns, &time_ns)
                : !choose_time(rows, series, stamps, *numbers.next, &time_ns))
            break;
        if (!put_row(rows, series, time_ns, numbers))
            break;
    }
    if (at > run->at)
        ingest_run_end(rows, *numbers.next - 1);
    run->at = at;
}

/* ---- Binary rows --------------------------------------------------------------------------- */

/* Whether the first `size` of these bytes are printable ASCII, without spaces and backslashes. */
INLINE bool is_plain_text(struct slice bytes, size_t size)
{
    return (size_t)(find_stop(bytes, bytes.data, '\\', '\\') - bytes.data) >= size;
}

/* A short prefix or suffix is copied with the bytes that follow it, which takes no call. */
void line_run_begin_binary(struct line_run_binary *binary, struct ingest_request *request,
                           const struct binary_rows *rows, uint32_t first, uint32_t count)
{
    char *out = binary->text, *end = out + sizeof binary->text;
    const char *payload_end = (const char *)rows->rows[rows->count - 1].values;
    struct slice prefix = rows->prefix, *heads = binary->run.heads;
    bool is_short = prefix.size <= 4 * VECTOR && is_plain_text(prefix, prefix.size);
    char padded[4 * VECTOR] = {0};
    uint32_t taken = 0;

    CHECK(count > 0 && count <= rows->count - first);
    if (is_short)
        (void)mempcpy(padded, prefix.data, prefix.size);
    for (count = min_u32(count, LINE_RUN_MAX); taken < count; taken++) {
        struct slice suffix = rows->rows[first + taken].suffix;
        size_t size = prefix.size + suffix.size + 1;

        if (size > (size_t)(end - out))
            break;
        binary->lines[taken] = (struct slice){out, size};
        if (is_short && payload_end - suffix.data >= VECTOR && end - out >= 5 * VECTOR &&
            is_plain_text((struct slice){suffix.data, VECTOR}, suffix.size)) {
            memcpy(out, padded, sizeof padded);
            memcpy(out + prefix.size, suffix.data, VECTOR);
            out[size - 1] = ' ';
            heads[taken] = (struct slice){out, size - 1};
        } else {
            *(char *)mempcpy(mempcpy(out, prefix.data, prefix.size), suffix.data, suffix.size) =
                ' ';
            heads[taken] = find_head(binary->lines[taken]);
        }
        out += size;
    }
    if (taken == 0) /* The head is too long for a run. */
        heads[0] = binary->lines[taken++] = (struct slice){"", 0};
    binary->rows = rows;
    binary->first = first;
    find_series(&binary->run, request, binary->lines, taken);
}

/* Set the names of the next rows. Returns the most that their lines have after the head, in bytes.
 * 0: the table lacks one of the fields, or has it with another type. */
static size_t set_names(struct ingest_run *rows, const struct cached_table *table,
                        const struct binary_rows *binary)
{
    size_t size = VALUE_TEXT_MAX;

    for (uint32_t at = 0; at < binary->field_count; at++) {
        const struct binary_field *own = &binary->fields[at];
        const struct cached_field *field = series_cache_find_field(table, at, own->name);

        if (field == NULL || field->type != own->type || !field->is_text)
            return 0;
        ingest_run_set_number(rows, at, field, 0);
        size += 2 * own->name.size + VALUE_TEXT_MAX;
    }
    ingest_run_set_count(rows, binary->field_count);
    return size;
}

/* False: no line could have one of these values. */
INLINE bool set_values(struct ingest_run *rows, const struct binary_row *row)
{
    bool is_valid = true;

    for (uint32_t at = 0; at < rows->count; at++) {
        struct block_number *number = &rows->numbers[at];

        number->bits = binary_row_value(row, at);
        is_valid &= number->type == FIELD_FLOAT ? isfinite(float_from_bits(number->bits)) != 0
                                                : number->type != FIELD_BOOL || number->bits <= 1;
    }
    return is_valid;
}

void line_run_put_binary(struct line_run_binary *binary, const struct line_parser *parser,
                         struct line_run_numbers numbers)
{
    struct line_run *run = &binary->run;
    const struct binary_row *first = &binary->rows->rows[binary->first];
    const struct cached_table *table = NULL;
    struct ingest_run *rows = begin_rows(run);
    uint32_t at = run->at, count = run->count, size_max = parser->size_max;
    int64_t unit_ns = parser->time_unit_ns;
    size_t fields_size = 0;

    for (; rows != NULL && at < count && has_id(run->series[at]); at++) {
        struct cached_series *series = run->series[at];
        size_t head_size = run->heads[at].size;
        int64_t time_ns;

        if (series->table != table) {
            table = series->table;
            fields_size = set_names(rows, table, binary->rows);
        }
        /* A head that ends early had a space of its own. */
        if (fields_size == 0 || head_size + 1 != run->lines[at].size ||
            head_size + fields_size > size_max || !set_values(rows, &first[at]) ||
            !line_parse_scale_time(first[at].time, unit_ns, &time_ns) ||
            !put_row(rows, series, time_ns, numbers))
            break;
    }
    if (at > run->at)
        ingest_run_end(rows, *numbers.next - 1);
    run->at = at;
}
