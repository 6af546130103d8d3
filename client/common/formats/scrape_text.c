#include "client/common/formats/scrape_text.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/utf8.h"
#include "storage/text/decimal.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

/* The NaN that Prometheus stores. */
#define NAN_BITS UINT64_C(0x7ff8000000000001)

enum { BOUND_SIZE = 40, FLOAT_DIGITS_MAX = 17 };

/* ---- Tokens -------------------------------------------------------------------------------- */

/* Skip blanks, and return the next byte of the line, or a newline at its end. */
static char peek(struct scrape_text *text)
{
    while (text->at < text->end && (*text->at == ' ' || *text->at == '\t'))
        text->at++;
    return (char)(text->at < text->end ? *text->at : '\n');
}

static bool take(struct scrape_text *text, char wanted)
{
    bool is_next = peek(text) == wanted;

    text->at += is_next;
    return is_next;
}

/* Take everything up to the next blank. */
static struct slice take_word(struct scrape_text *text)
{
    const char *start = ((void)peek(text), text->at);

    while (text->at < text->end && *text->at != ' ' && *text->at != '\t')
        text->at++;
    return (struct slice){start, (size_t)(text->at - start)};
}

/* The result is empty if no name follows. */
static struct slice take_name(struct scrape_text *text, bool is_metric)
{
    bool may_begin = !ascii_is_digit(peek(text));
    const char *start = text->at;

    while (may_begin && text->at < text->end &&
           (ascii_is_word(*text->at) || (is_metric && *text->at == ':')))
        text->at++;
    return (struct slice){start, (size_t)(text->at - start)};
}

/* In the dialect, take whatever precedes `mark` as a name, unless a quote or a brace begins it. */
static struct slice take_any_name(struct scrape_text *text, char mark)
{
    bool may_begin = text->is_dump && memchr("\"{}", peek(text), 3) == NULL;
    const char *start = text->at;
    const char *end = may_begin ? memchr(start, mark, (size_t)(text->end - start)) : NULL;

    if (end == NULL)
        return take_name(text, mark == '{');
    text->at = end;
    while (end > start && end[-1] == ' ')
        end--;
    return (struct slice){start, (size_t)(end - start)};
}

static void keep(struct scrape_text *text, struct scrape_sample *sample, char byte)
{
    if (text->used < sizeof text->scratch)
        text->scratch[text->used++] = byte;
    else
        sample->is_too_large = true;
}

/* Take what follows a backslash in a string of Go's strconv.Quote(). */
static bool take_go_escape(struct scrape_text *text, struct scrape_sample *sample)
{
    static const char letters[] = "abfnrtv\\\"", meanings[] = "\a\b\f\n\r\t\v\\\"";
    char letter = *text->at++, digits[9] = "", bytes[4];
    const char *found = memchr(letters, letter, sizeof letters - 1);
    size_t count = letter == 'x' ? 2 : letter == 'u' ? 4 : letter == 'U' ? 8 : 0, size = 1;
    unsigned long code;

    if (found != NULL) {
        keep(text, sample, meanings[found - letters]);
        return true;
    }
    if (count == 0 || (size_t)(text->end - text->at) < count)
        return false;
    memcpy(digits, text->at, count);
    text->at += count;
    code = strtoul(digits, NULL, 16);
    if (strspn(digits, "0123456789abcdefABCDEF") != count || code > 0x10ffff)
        return false;
    bytes[0] = (char)code;
    if (letter != 'x')
        size = utf8_encode((uint32_t)code, bytes);
    for (size_t i = 0; i < size; i++)
        keep(text, sample, bytes[i]);
    return true;
}

/* Take a string in quotes. Except in the dialect, a backslash that begins no escape sequence stands
 * for itself. */
static bool take_string(struct scrape_text *text, struct scrape_sample *sample, struct slice *ret)
{
    size_t start = text->used;

    if (!take(text, '"'))
        return false;
    while (text->at < text->end && *text->at != '"') {
        char byte = *text->at++;

        if (byte == '\\' && text->at < text->end && text->is_dump) {
            if (!take_go_escape(text, sample))
                return false;
            continue;
        }
        if (byte == '\\' && text->at < text->end && memchr("n\\\"", *text->at, 3) != NULL) {
            byte = *text->at++;
            byte = (char)(byte == 'n' ? '\n' : byte);
        }
        keep(text, sample, byte);
    }
    *ret = (struct slice){text->scratch + start, text->used - start};
    return take(text, '"');
}

/* ---- Numbers ------------------------------------------------------------------------------- */

static bool parse_float(struct slice word, double *ret_value)
{
    bool is_negative = slice_starts_with(word, "-");
    size_t sign = is_negative || slice_starts_with(word, "+");
    struct slice rest = {word.data + sign, word.size - sign};
    struct decimal decimal;
    double value = INFINITY;

    if (slice_is_any_case(word, "nan"))
        value = float_from_bits(NAN_BITS);
    else if (!slice_is_any_case(rest, "inf") && !slice_is_any_case(rest, "infinity") &&
             (decimal_read(rest.data, rest.data + rest.size, &decimal) != rest.data + rest.size ||
              decimal.negative || !decimal_to_float(&decimal, &value)))
        return false;
    *ret_value = is_negative ? -value : value;
    return true;
}

/* Print the fewest digits that read back the same, as Go does, and add ".0" to a whole number. */
static void format_bound(double value, char out[BOUND_SIZE])
{
    int decimals = -1, exponent;

    if (!isfinite(value) || value == 0) {
        (void)snprintf(out, BOUND_SIZE, "%s",
                       isnan(value) ? "NaN"
                       : value == 0 ? "0.0"
                       : value > 0  ? "+Inf"
                                    : "-Inf");
        return;
    }
    do
        (void)snprintf(out, BOUND_SIZE, "%.*e", ++decimals, value);
    while (decimals < FLOAT_DIGITS_MAX - 1 && strtod(out, NULL) != value);
    exponent = (int)strtol(strchr(out, 'e') + 1, NULL, 10);
    if (exponent >= -4 && exponent < 6)
        (void)snprintf(out, BOUND_SIZE, "%.*f", decimals > exponent ? decimals - exponent : 1,
                       value);
}

/* Clients spell the same bound as 1 or 1.0, which would otherwise be different series. */
static struct slice normalize(struct scrape_text *text, struct scrape_sample *sample,
                              struct slice bound)
{
    size_t start = text->used;
    char normal[BOUND_SIZE];
    double value;

    if (!parse_float(bound, &value))
        return bound;
    format_bound(value, normal);
    for (const char *at = normal; *at != '\0'; at++)
        keep(text, sample, *at);
    return (struct slice){text->scratch + start, text->used - start};
}

/* ---- Lines. Each function returns what it expected in vain, or NULL. ----------------------- */

static const char *add_label(struct scrape_text *text, struct scrape_sample *sample,
                             struct tag label)
{
    bool is_repeat = slice_is(label.name, "__name__");

    if (sample->is_too_large || label.value.size == 0)
        return NULL;
    if (is_repeat && text->is_dump && sample->name.size == 0) {
        sample->name = label.value;
        sample->has_name_label = true;
        return NULL;
    }
    for (uint32_t i = 0; i < sample->label_count; i++)
        is_repeat |= slice_equal(sample->labels[i].name, label.name);
    if (is_repeat || label.name.size == 0)
        return "labels with different names";
    if (slice_is(label.name, text->bound_label))
        label.value = normalize(text, sample, label.value);
    if (sample->label_count < TAG_COUNT_MAX)
        sample->labels[sample->label_count++] = label;
    else
        sample->is_too_large = true;
    return NULL;
}

/* A string without a value is the name of the metric. */
static const char *read_labels(struct scrape_text *text, struct scrape_sample *sample)
{
    const char *expected = NULL;

    while (expected == NULL && !take(text, '}')) {
        struct tag label = {.name = take_any_name(text, '=')};
        bool is_quoted = label.name.size == 0;

        if (is_quoted && !take_string(text, sample, &label.name))
            expected = "the name of a label, or }";
        else if (is_quoted && sample->name.size == 0 && peek(text) != '=')
            sample->name = label.name;
        else if (!take(text, '=') || !take_string(text, sample, &label.value))
            expected = "= and a value in quotes after the name of a label";
        else
            expected = add_label(text, sample, label);
        (void)take(text, ',');
    }
    return expected;
}

static const char *read_value(struct scrape_text *text, struct scrape_sample *sample)
{
    struct decimal decimal;
    struct slice time;
    double value;

    sample->is_histogram = sample->has_name_label && peek(text) == '{';
    if (sample->is_histogram)
        return NULL;
    if (!parse_float(take_word(text), &value))
        return "a number as the value";
    sample->bits = isnan(value) ? NAN_BITS : float_to_bits(value);
    sample->time = time = take_word(text);
    sample->has_time = time.size > 0;
    if (sample->has_time && !text->is_dump &&
        (decimal_read(time.data, text->at, &decimal) != text->at ||
         !decimal_to_int(&decimal, &sample->time_ms)))
        return "whole milliseconds as the timestamp";
    return peek(text) == '\n' ? NULL : "nothing after the timestamp";
}

static const char *read_sample(struct scrape_text *text, struct scrape_sample *sample)
{
    struct slice line = {text->at, (size_t)(text->end - text->at)};
    const char *expected = NULL;

    if (encoding_valid(line) != line.size)
        return "UTF-8";
    if (text->end[-1] == '\r')
        return "no carriage return at the end";
    text->used = 0;
    sample->label_count = 0;
    sample->is_too_large = sample->has_name_label = false;
    sample->name = take_any_name(text, '{');
    if (take(text, '{'))
        expected = read_labels(text, sample);
    else if (text->at == line.data + sample->name.size && text->at < text->end)
        sample->name.size = 0; /* As in a-1, whose value must not become -1. */
    if (expected == NULL && sample->name.size == 0 && !sample->is_too_large)
        expected = "the name of a metric";
    sample->head = (struct slice){line.data, (size_t)(text->at - line.data)};
    return expected != NULL ? expected : read_value(text, sample);
}

static void read_comment(struct scrape_text *text)
{
    struct slice type = {0};

    if (!slice_is(take_word(text), "#") || !slice_is(take_word(text), "TYPE"))
        return;
    while (peek(text) != '\n') /* A name in quotes may have blanks. */
        type = take_word(text);
    text->bound_label = slice_is(type, "histogram") ? "le"
                        : slice_is(type, "summary") ? "quantile"
                                                    : "";
}

void scrape_text_init(struct scrape_text *text, struct slice body)
{
    text->rest = body;
    text->line = 0;
    text->is_dump = false;
    text->bound_label = "";
}

enum err scrape_text_next(struct scrape_text *text, struct scrape_sample *sample)
{
    while (text->rest.size > 0) {
        const char *newline = memchr(text->rest.data, '\n', text->rest.size), *expected;
        struct slice line = {text->rest.data, newline != NULL ? (size_t)(newline - text->rest.data)
                                                              : text->rest.size};

        text->rest.data += line.size + (newline != NULL);
        text->rest.size -= line.size + (newline != NULL);
        text->at = line.data;
        text->end = line.data + line.size;
        text->line++;
        if (peek(text) == '#') {
            read_comment(text);
        } else if (peek(text) != '\n') {
            expected = read_sample(text, sample);
            return expected == NULL ? ERR_OK
                                    : err_set(ERR_INVALID, "line %" PRIu32 ": expected %s: %s",
                                              text->line, expected, quote(line).text);
        }
    }
    return ERR_END;
}

enum err scrape_text_read_dumped(struct scrape_text *text, struct slice line, bool continues,
                                 struct scrape_sample *sample)
{
    const char *expected;

    text->at = line.data;
    text->end = line.data + line.size;
    text->bound_label = "";
    text->is_dump = true;
    if (peek(text) == '#' || peek(text) == '\n')
        return ERR_END;
    text->at = continues ? line.data + sample->head.size : text->at;
    expected = continues ? read_value(text, sample) : read_sample(text, sample);
    return expected == NULL ? ERR_OK
                            : err_set(ERR_INVALID, "expected %s: %s", expected, quote(line).text);
}
