#include "client/common/formats/line_parse.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "storage/text/decimal.h"
#include "storage/text/hex.h"
#include "storage/text/quote.h"

/*
 * SPEED   A name's end is found through a bit mask of 64 bytes at once. So the way from one token
 *         to the next is a shift and a count of zeros, and the processor is already at the next
 *         names while it still reads the digits of the last number.
 */
enum { BLOCK = 64 };

/* The line that is being parsed. */
struct text {
    struct line_parser *parser;
    const char *start;
    const char *end;   /* No byte from here on may be looked at. */
    const char *block; /* Bit i of `stops` says that block[i] may end a name. */
    uint64_t stops;
    enum err err; /* The error, after a function below has returned NULL. */
    bool string;
};

/* Each take_...() parses something at `at`. It returns the byte after it, or NULL if the line is
 * bad. */
static const char *bad(struct text *text, enum err err)
{
    text->err = err;
    return NULL;
}

/* ---- Stops --------------------------------------------------------------------------------- */

/* Set bit i if block[i] is a comma, space, =, backslash or newline. */
static inline uint64_t find_stops(const char *block)
{
    uint64_t stops = 0;

#ifdef __SSE2__
    const __m128i comma = _mm_set1_epi8(','), space = _mm_set1_epi8(' ');
    const __m128i equals = _mm_set1_epi8('='), escape = _mm_set1_epi8('\\');
    const __m128i newline = _mm_set1_epi8('\n');

#pragma GCC unroll 4
    for (int i = 0; i < BLOCK; i += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(block + i));
        __m128i names = _mm_or_si128(_mm_cmpeq_epi8(bytes, comma), _mm_cmpeq_epi8(bytes, space));
        __m128i lines = _mm_or_si128(_mm_cmpeq_epi8(bytes, escape), _mm_cmpeq_epi8(bytes, newline));
        __m128i found = _mm_or_si128(_mm_or_si128(names, lines), _mm_cmpeq_epi8(bytes, equals));

        stops |= (uint64_t)(unsigned)_mm_movemask_epi8(found) << i;
    }
#else
    static const uint8_t is_stop[256] = {[','] = 1, [' '] = 1, ['='] = 1, ['\\'] = 1, ['\n'] = 1};

    for (int i = 0; i < BLOCK; i++)
        stops |= (uint64_t)is_stop[(unsigned char)block[i]] << i;
#endif
    return stops;
}

static uint64_t find_last_stops(const char *at, size_t size)
{
    char last[BLOCK] = {0};

    memcpy(last, at, size);
    return find_stops(last);
}

/* As find_stops(), for a block that `end` may cut short. */
static inline uint64_t find_stops_before(const char *block, const char *end)
{
    return end - block >= BLOCK ? find_stops(block) : find_last_stops(block, (size_t)(end - block));
}

/* Load the next block from `at` on that has a stop. */
static const char *next_stop_beyond(struct text *text, const char *at)
{
    for (; at < text->end; at += BLOCK) {
        text->block = at;
        text->stops = find_stops_before(at, text->end);
        if (text->stops != 0)
            return at + __builtin_ctzll(text->stops);
    }
    text->block = text->end;
    text->stops = 0;
    return text->end;
}

/* Find the first byte from `at` on that may end a name. Returns the end if there is none. */
static inline const char *next_stop(struct text *text, const char *at)
{
    size_t offset = (size_t)(at - text->block);
    uint64_t stops = offset < BLOCK ? text->stops >> offset : 0;

    if (__builtin_expect(stops != 0, 1))
        return at + __builtin_ctzll(stops);
    return next_stop_beyond(text, offset < BLOCK ? text->block + BLOCK : at);
}

const char *line_skip_blanks(const char *at, const char *end)
{
    while (at < end && (*at == ' ' || *at == '\t'))
        at++;
    return at;
}

static inline bool value_ends_at(const char *at, const char *end)
{
    return at == end || *at == ',' || *at == ' ' || line_ends_at(at, end);
}

/* ---- What messages quote ------------------------------------------------------------------- */

/* Quote what was found instead of a value: up to the next comma, space or newline. */
static struct quote quote_value(const struct text *text, const char *at)
{
    const char *end = at;

    while (!value_ends_at(end, text->end))
        end++;
    return quote((struct slice){at, (size_t)(end - at)});
}

/* Quote the rest of the line. */
static struct quote quote_rest(const struct text *text, const char *at)
{
    const char *end = at;

    while (!line_ends_at(end, text->end))
        end++;
    return quote((struct slice){at, (size_t)(end - at)});
}

/* ---- Names --------------------------------------------------------------------------------- */

/* The kinds differ in the bytes that end a name, and in its escapes. Table names have the fewest of
 * both. */
enum name_kind { NAME_TABLE, NAME_TAG, NAME_VALUE, NAME_FIELD };

static const char *name_kind_name(enum name_kind kind)
{
    static const char *const names[] = {"table name", "tag name", "tag value", "field name"};

    return names[kind];
}

static bool ends_name(enum name_kind kind, char c)
{
    return c == ',' || c == ' ' || c == '\n' || (c == '=' && kind != NAME_TABLE);
}

/* Whether a backslash before `c` is left out. */
static bool is_escaped(const struct text *text, enum name_kind kind, char c)
{
    if (c == '"')
        return (kind == NAME_TABLE || kind == NAME_FIELD) && !text->parser->v3;
    if (c == '=')
        return kind != NAME_TABLE || !text->parser->v3;
    return c == ',' || c == ' ' || (c == '\\' && text->parser->v3);
}

/* Allocate scratch for the unescaped bytes of a whole line, when the line's first escape is found.
 * Slices point into it, so it must not move before the next line. */
static bool make_scratch(struct text *text)
{
    struct line_parser *parser = text->parser;
    size_t need = (size_t)(text->end - text->start) * (parser->v3 ? 2 : 1); /* mark_head() */
    char *scratch;

    if (parser->scratch_size > 0 || need <= parser->scratch_capacity)
        return true;
    scratch = malloc(need);
    if (scratch == NULL)
        return false;
    free(parser->scratch);
    parser->scratch = scratch;
    parser->scratch_capacity = need;
    return true;
}

/* The byte of the escape \xHH at `at`, or 0 if there is none. */
static char hex_escape(const struct text *text, const char *at)
{
    if (!text->parser->extended || text->end - at < 4 || at[0] != '\\' || at[1] != 'x' ||
        hex_byte(at + 2) < 0)
        return 0;
    return (char)hex_byte(at + 2);
}

static const char *take_escaped_name(struct text *text, const char *at, enum name_kind kind,
                                     struct slice *ret_name)
{
    char *out;

    if (!make_scratch(text))
        return bad(text, err_set(ERR_NO_MEMORY, "no memory to unescape a line"));
    out = text->parser->scratch + text->parser->scratch_size;
    *ret_name = (struct slice){out, 0};
    while (at < text->end && !ends_name(kind, *at)) {
        char byte = hex_escape(text, at);

        if (byte != 0) {
            *out++ = byte;
            at += 4;
            continue;
        }
        if (*at == '\\' && text->end - at > 1 && is_escaped(text, kind, at[1]))
            at++;
        *out++ = *at++;
    }
    ret_name->size = (size_t)(out - ret_name->data);
    text->parser->scratch_size += ret_name->size;
    return at;
}

static const char *refuse_long_name(struct text *text, enum name_kind kind, struct slice name)
{
    return bad(text, err_set(ERR_LIMIT, "%s \"%s\" has %zu bytes, at most %d are allowed",
                             name_kind_name(kind), quote(name).text, name.size, NAME_SIZE_MAX));
}

/* May return an empty name. The caller refuses it, and can say what it should have named. */
static inline const char *take_name(struct text *text, const char *at, enum name_kind kind,
                                    struct slice *ret_name)
{
    const char *stop = next_stop(text, at);

    while (kind == NAME_TABLE && stop < text->end && *stop == '=')
        stop = next_stop(text, stop + 1);
    if (__builtin_expect(stop < text->end && *stop == '\\', 0)) {
        stop = take_escaped_name(text, at, kind, ret_name);
        if (stop == NULL)
            return NULL;
    } else {
        ret_name->data = at;
        ret_name->size = (size_t)(stop - at);
    }
    if (__builtin_expect(kind != NAME_VALUE && ret_name->size > NAME_SIZE_MAX, 0))
        return refuse_long_name(text, kind, *ret_name);
    return stop;
}

/* ---- Table and tags ------------------------------------------------------------------------ */

static const char *refuse_long_value(struct text *text, const struct tag *tag)
{
    return bad(text, err_set(ERR_LIMIT,
                             "tag \"%s\": its value has %zu bytes, at most %d are allowed: write "
                             "long text as a string field",
                             quote(tag->name).text, tag->value.size, TAG_VALUE_SIZE_MAX));
}

static inline const char *take_tag(struct text *text, const char *at, struct tag *tag)
{
    at = take_name(text, at, NAME_TAG, &tag->name);
    if (at == NULL)
        return NULL;
    if (tag->name.size == 0)
        return bad(text, err_set(ERR_INVALID, "a tag has no name"));
    if (at == text->end || *at != '=')
        return bad(text, err_set(ERR_INVALID, "tag \"%s\" has no value", quote(tag->name).text));

    at = take_name(text, at + 1, NAME_VALUE, &tag->value);
    if (at == NULL)
        return NULL;
    if (__builtin_expect(tag->value.size > TAG_VALUE_SIZE_MAX, 0))
        return refuse_long_value(text, tag);
    if (at < text->end && *at == '=')
        return bad(text,
                   err_set(ERR_INVALID, "tag \"%s\": its value has an unescaped '='; write \\=",
                           quote(tag->name).text));
    if (tag->value.size == 0)
        return bad(text, err_set(ERR_INVALID, "tag \"%s\" has no value", quote(tag->name).text));
    return at;
}

/* Map a name to one of 64 bits. Names with different bits differ, which saves most comparisons. */
static inline uint64_t name_bit(struct slice name)
{
    unsigned first = (unsigned char)name.data[0];
    unsigned last = (unsigned char)name.data[name.size - 1];

    return UINT64_C(1) << ((first * 5 + last * 3 + name.size) & 63);
}

static bool has_tag(const struct line *line, struct slice name)
{
    for (uint32_t i = 0; i < line->tag_count; i++) {
        if (slice_equal(line->tags[i].name, name))
            return true;
    }
    return false;
}

/* A head with backslashes may name another series with `v3` than without. A newline before it
 * makes it unlike any head that was read without, and a second one does so for `extended`. */
static void mark_head(struct line_parser *parser, struct line *line)
{
    char *out = parser->scratch + parser->scratch_size;
    size_t marks = parser->extended ? 2 : 1;

    memset(out, '\n', marks);
    memcpy(out + marks, line->head.data, line->head.size);
    line->head = (struct slice){out, marks + line->head.size};
    parser->scratch_size += line->head.size;
}

/* Parse everything before the space that precedes the fields. */
static inline const char *take_head(struct text *text, const char *at, struct line *line)
{
    const char *start = at;
    uint64_t seen = 0;

    at = take_name(text, at, NAME_TABLE, &line->table);
    if (at == NULL)
        return NULL;
    if (line->table.size == 0)
        return bad(text,
                   err_set(ERR_INVALID, "the line starts with ',': the table name is missing"));
    line->tag_count = 0;
    while (at < text->end && *at == ',') {
        struct tag *tag = &line->tags[line->tag_count];
        uint64_t bit;

        if (line->tag_count == TAG_COUNT_MAX)
            return bad(text, err_set(ERR_LIMIT, "more than %d tags", TAG_COUNT_MAX));
        at = take_tag(text, at + 1, tag);
        if (at == NULL)
            return NULL;
        bit = name_bit(tag->name);
        if ((seen & bit) != 0 && has_tag(line, tag->name))
            return bad(text, err_set(ERR_INVALID, "duplicate tag \"%s\"", quote(tag->name).text));
        seen |= bit;
        line->tag_count++;
    }
    line->head.data = start;
    line->head.size = (size_t)(at - start);
    return at;
}

/* ---- Fields -------------------------------------------------------------------------------- */

static const char *refuse_value(struct text *text, const char *at, const struct line_field *field)
{
    if (value_ends_at(at, text->end))
        return bad(text,
                   err_set(ERR_INVALID, "field \"%s\" has no value", quote(field->name).text));
    return bad(text, err_set(ERR_INVALID,
                             "field \"%s\": \"%s\" is not a number, a boolean or a \"string\"",
                             quote(field->name).text, quote_value(text, at).text));
}

/* Find the closing quote of the string whose text starts at `at`, else `end`. */
static const char *string_end(const char *at, const char *end)
{
    for (const char *found; (found = memchr(at, '"', (size_t)(end - at))) != NULL; at = found + 1) {
        const char *before = found;

        while (before > at && before[-1] == '\\')
            before--;
        if ((found - before) % 2 == 0)
            return found;
    }
    return end;
}

/* Copy a string, and leave out the backslashes of its escapes. */
static bool unescape_string(struct text *text, const char *at, const char *quote_at,
                            struct slice *ret_text)
{
    char *out;

    if (!make_scratch(text))
        return false;
    out = text->parser->scratch + text->parser->scratch_size;
    ret_text->data = out;
    while (at < quote_at) {
        if (*at == '\\' && (at[1] == '"' || at[1] == '\\'))
            at++;
        *out++ = *at++;
    }
    ret_text->size = (size_t)(out - ret_text->data);
    text->parser->scratch_size += ret_text->size;
    return true;
}

/* Parse a string. `at` is its opening quote. */
static const char *take_string(struct text *text, const char *at, struct line_field *field)
{
    const char *start = at + 1;

    text->string = true;
    at = string_end(start, text->end);
    field->type = FIELD_STRING;
    field->bits = 0;
    field->text.data = start;
    field->text.size = (size_t)(at - start);
    if (at < text->end && memchr(start, '\\', field->text.size) != NULL &&
        !unescape_string(text, start, at, &field->text))
        return bad(text, err_set(ERR_NO_MEMORY, "no memory to unescape a line"));
    if (at == text->end)
        return bad(text, err_set(ERR_INVALID, "field \"%s\": its string has no closing quote",
                                 quote(field->name).text));
    if (!value_ends_at(at + 1, text->end))
        return bad(text,
                   err_set(ERR_INVALID, "field \"%s\": unexpected \"%s\" after the closing quote",
                           quote(field->name).text, quote_rest(text, at + 1).text));
    return at + 1;
}

static const char *refuse_range(struct text *text, const char *at, const struct line_field *field)
{
    return bad(text, err_set(ERR_INVALID, "field \"%s\": %s is out of range for type %s",
                             quote(field->name).text, quote_value(text, at).text,
                             field_type_name(field->type)));
}

/* Read a number and its suffix. Returns the byte after them, or NULL if there is no number.
 * *ret_fits: it is within the range of its type. */
static inline const char *read_number(const char *at, const char *end, struct line_field *field,
                                      bool *ret_fits)
{
    struct decimal decimal;
    const char *after = decimal_read(at, end, &decimal);
    double number = 0;
    int64_t integer = 0;

    if (after == NULL)
        return NULL;
    field->text = (struct slice){NULL, 0};
    if (after == end || (*after != 'i' && *after != 'u')) {
        field->type = FIELD_FLOAT;
        *ret_fits = decimal_to_float(&decimal, &number);
        memcpy(&field->bits, &number, sizeof number);
        return after;
    }
    if (decimal.fraction)
        return NULL;
    if (*after == 'i') {
        field->type = FIELD_INT;
        *ret_fits = decimal_to_int(&decimal, &integer);
        field->bits = (uint64_t)integer;
    } else {
        field->type = FIELD_UINT;
        *ret_fits = decimal_to_uint(&decimal, &field->bits);
    }
    return after + 1;
}

/* Parse a value that does not begin like a number, a boolean or a string. */
static const char *take_infinity(struct text *text, const char *at, struct line_field *field)
{
    const char *word = at + (at < text->end && *at == '-');
    double number = word > at ? -INFINITY : INFINITY;

    if (!text->parser->extended || text->end - word < 3 || memcmp(word, "inf", 3) != 0 ||
        !value_ends_at(word + 3, text->end))
        return refuse_value(text, at, field);
    field->type = FIELD_FLOAT;
    field->text = (struct slice){NULL, 0};
    memcpy(&field->bits, &number, sizeof number);
    return word + 3;
}

/* Read the usual number that fills [at, stop). The seven bytes before it must be readable. */
static inline bool read_short_number(const char *at, const char *stop, struct line_field *field)
{
    bool is_negative = *at == '-';
    uint64_t amount;
    double number;

    field->text = (struct slice){NULL, 0};
    field->type = stop[-1] == 'i' ? FIELD_INT : FIELD_FLOAT;
    if (field->type == FIELD_INT && decimal_short_integer(at + is_negative, stop - 1, &amount))
        field->bits = is_negative ? 0 - amount : amount;
    else if (field->type == FIELD_FLOAT && decimal_short_float(at + is_negative, stop, &number))
        field->bits = float_to_bits(number) | (uint64_t)is_negative << 63;
    else
        return false;
    return true;
}

static inline const char *take_number(struct text *text, const char *at, struct line_field *field)
{
    const char *stop = next_stop(text, at), *after;
    bool fits = false;

    if (at - text->start >= 7 && at < stop && stop < text->end && *stop != '=' && *stop != '\\' &&
        read_short_number(at, stop, field))
        return stop;
    after = read_number(at, text->end, field, &fits);
    if (after == NULL)
        return take_infinity(text, at, field);
    if (after != stop || (stop < text->end && (*stop == '=' || *stop == '\\'))) {
        if (!value_ends_at(after, text->end)) /* A \r may end a line, but is not a stop. */
            return refuse_value(text, at, field);
        stop = after;
    }
    return fits ? stop : refuse_range(text, at, field);
}

static inline bool starts_boolean(char c)
{
    return c == 't' || c == 'T' || c == 'f' || c == 'F';
}

static bool read_boolean(struct slice word, struct line_field *field)
{
    static const char *const names[] = {"f", "F", "false", "False", "FALSE",
                                        "t", "T", "true",  "True",  "TRUE"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (slice_equal((struct slice){names[i], strlen(names[i])}, word)) {
            field->type = FIELD_BOOL;
            field->bits = *word.data == 't' || *word.data == 'T';
            field->text = (struct slice){NULL, 0};
            return true;
        }
    }
    return false;
}

static const char *take_boolean(struct text *text, const char *at, struct line_field *field)
{
    const char *end = at;

    while (!value_ends_at(end, text->end))
        end++;
    if (!read_boolean((struct slice){at, (size_t)(end - at)}, field))
        return refuse_value(text, at, field);
    return end;
}

static inline const char *take_field(struct text *text, const char *at, struct line_field *field)
{
    char first;

    at = take_name(text, at, NAME_FIELD, &field->name);
    if (at == NULL)
        return NULL;
    if (field->name.size == 0)
        return bad(text,
                   err_set(ERR_INVALID, "a field has no name (is there a space after a comma?)"));
    if (at == text->end || *at != '=')
        return bad(text,
                   err_set(ERR_INVALID, "field \"%s\" has no value", quote(field->name).text));
    at++;
    first = at < text->end ? *at : '\0';
    if (first == '"')
        return take_string(text, at, field);
    if (starts_boolean(first))
        return take_boolean(text, at, field);
    return take_number(text, at, field);
}

static inline const char *take_fields(struct text *text, const char *at, struct line *line)
{
    line->field_count = 0;
    for (;; at++) {
        if (line->field_count == LINE_FIELDS_MAX)
            return bad(text, err_set(ERR_LIMIT, "more than %d fields", LINE_FIELDS_MAX));
        at = take_field(text, at, &line->fields[line->field_count]);
        if (at == NULL)
            return NULL;
        line->field_count++;
        if (at == text->end || *at != ',')
            return at;
    }
}

/* ---- Time ---------------------------------------------------------------------------------- */

static inline const char *take_time(struct text *text, const char *at, struct line *line)
{
    int64_t unit_ns = text->parser->time_unit_ns;
    struct decimal decimal;
    const char *after = decimal_read(at, text->end, &decimal);
    int64_t time_ns;

    if (after == NULL || !value_ends_at(after, text->end) || decimal.fraction)
        return bad(text, err_set(ERR_INVALID, "timestamp \"%s\" is not an integer",
                                 quote_value(text, at).text));
    if (!decimal_to_int(&decimal, &time_ns) || !line_parse_scale_time(time_ns, unit_ns, &time_ns))
        return bad(text,
                   err_set(ERR_INVALID,
                           "timestamp %s (in units of %" PRId64
                           " ns) is not between 1677-09-21 and 2262-04-11: check the precision",
                           quote_value(text, at).text, unit_ns));
    line->has_time = true;
    line->time_ns = time_ns;
    return line_skip_blanks(after, text->end);
}

/* ---- The line ------------------------------------------------------------------------------ */

static const char *take_line(struct text *text, const char *at, struct line *line)
{
    struct slice known = text->parser->known;

    if (at == known.data && known.size > 0 && known.size < (size_t)(text->end - at)) {
        line->head = known;
        line->table = (struct slice){at, 0};
        line->tag_count = 0;
        at += known.size + 1;
        (void)next_stop_beyond(text, at);
    } else {
        (void)next_stop_beyond(text, at);
        at = take_head(text, at, line);
        if (at == NULL)
            return NULL;
    }
    at = line_skip_blanks(at, text->end);
    if (line_ends_at(at, text->end))
        return bad(text, err_set(ERR_INVALID, "no fields after \"%s\"", quote(line->head).text));
    if (text->parser->scratch_size > 0 && text->parser->v3)
        mark_head(text->parser, line);
    at = take_fields(text, at, line);
    if (at == NULL)
        return NULL;

    line->has_time = false;
    line->time_ns = 0;
    at = line_skip_blanks(at, text->end);
    if (line_ends_at(at, text->end))
        return at;
    at = take_time(text, at, line);
    if (at != NULL && !line_ends_at(at, text->end))
        return bad(text, err_set(ERR_INVALID, "unexpected \"%s\" after the timestamp",
                                 quote_rest(text, at).text));
    return at;
}

enum err line_parse(struct line_parser *parser, const char *at, const char *end,
                    struct line *ret_line, struct line_parse *ret_parse)
{
    struct text text = {.parser = parser, .start = at, .end = end};

    parser->scratch_size = 0;
    at = take_line(&text, at, ret_line);
    ret_parse->end = at;
    ret_parse->string = text.string;
    return at != NULL ? ERR_OK : text.err;
}

bool line_parse_value(struct slice text, struct line_field *ret_field)
{
    const char *end = text.data + text.size;
    bool fits = false;

    if (text.size > 0 && starts_boolean(*text.data))
        return read_boolean(text, ret_field);
    return read_number(text.data, end, ret_field, &fits) == end && fits;
}
