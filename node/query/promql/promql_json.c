#include "node/query/promql/promql_json.h"

#include "node/query/promql/series/promql_labels.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"

enum { STRIDE = 16 }; /* The bytes that are copied or checked at once. */

/* Move the first text of encoded labels to `at`, in quotes and followed by `after`. */
static inline char *put_quoted(char *at, struct slice *labels, char after)
{
    struct slice text = promql_labels_take(labels);

    *at++ = '"';
    if (text.size <= STRIDE && text.size + labels->size >= STRIDE)
        memcpy(at, text.data, STRIDE); /* A copy of a constant size needs no call. */
    else
        memcpy(at, text.data, text.size);
    at += text.size;
    *at++ = '"';
    *at++ = after;
    return at;
}

/* Count the bytes that are not printable ASCII, or that JSON escapes. This pads the text to a
 * multiple of STRIDE, so that the compiler can use SIMD. */
static size_t count_special(char *text, char *end)
{
    size_t count = 0;

    memset(end, ' ', STRIDE);
    for (; text < end; text += STRIDE) {
        uint8_t some = 0;

        for (size_t i = 0; i < STRIDE; i++)
            some = (uint8_t)(some + (((uint8_t)(text[i] - ' ') > '~' - ' ') | (text[i] == '"') |
                                     (text[i] == '\\')));
        count += some;
    }
    return count;
}

/* Write labels that need no escapes, in one piece. Returns false for any others. */
static bool put_plain_labels(struct bytes *out, struct slice labels)
{
    size_t before = out->size, quotes = 0;
    /* A text has at least two bytes with its size, and gains at most two. */
    char *start = labels.size > 0 ? (char *)bytes_add(out, 2 * labels.size + 1 + STRIDE) : NULL;
    char *at = start;
    bool is_plain;

    if (at == NULL)
        return false;
    for (*at++ = '{'; labels.size > 0; quotes += 4)
        at = put_quoted(put_quoted(at, &labels, ':'), &labels, ',');
    at[-1] = '}';
    is_plain = count_special(start, at) == quotes;
    out->size = before + (is_plain ? (size_t)(at - start) : 0);
    return is_plain;
}

void promql_json_labels(struct bytes *out, struct slice labels)
{
    struct tag label;

    if (put_plain_labels(out, labels))
        return;
    bytes_put_u8(out, '{');
    for (bool follows = false; promql_labels_next(&labels, &label); follows = true) {
        if (follows)
            bytes_put_u8(out, ',');
        quoted_text_json(out, label.name);
        bytes_put_u8(out, ':');
        quoted_text_json(out, label.value);
    }
    bytes_put_u8(out, '}');
}

static char *put_time(char *at, int64_t time_ms)
{
    uint64_t distance = time_ms < 0 ? -(uint64_t)time_ms : (uint64_t)time_ms;
    unsigned fraction = (unsigned)(distance % 1000);

    if (time_ms < 0)
        *at++ = '-';
    at = number_text_uint(at, distance / 1000);
    if (fraction == 0)
        return at;
    *at++ = '.';
    *at++ = (char)('0' + fraction / 100);
    *at++ = (char)('0' + fraction / 10 % 10);
    *at++ = (char)('0' + fraction % 10);
    return at;
}

void promql_json_time(struct bytes *out, int64_t time_ms)
{
    char text[2 * NUMBER_TEXT_CAPACITY];

    bytes_put(out, text, (size_t)(put_time(text, time_ms) - text));
}

void promql_json_sample(struct bytes *out, bool follows, int64_t time_ms, double value,
                        bool exponents)
{
    char *start = (char *)bytes_add(out, 2 * NUMBER_TEXT_CAPACITY), *at = start;

    if (start == NULL)
        return;
    if (follows)
        *at++ = ',';
    *at++ = '[';
    at = put_time(at, time_ms);
    *at++ = ',';
    *at++ = '"';
    at = number_text_float(at, float_to_bits(value), exponents);
    if (at[-2] == '-' && at[-3] == 'e') { /* Prometheus writes 1e-07. */
        at[0] = at[-1];
        at[-1] = '0';
        at++;
    }
    *at++ = '"';
    *at++ = ']';
    out->size -= 2 * NUMBER_TEXT_CAPACITY - (size_t)(at - start);
}

static void put_notes(struct bytes *out, const char *start, const struct promql_notes *notes)
{
    if (notes == NULL || notes->count == 0)
        return;
    for (uint32_t i = 0; i < notes->count; i++) {
        bytes_put_text(out, i == 0 ? start : ",");
        quoted_text_json(out, slice_from_text(notes->texts[i]));
    }
    bytes_put_u8(out, ']');
}

void promql_json_end(struct bytes *out, const struct promql_json_end *end)
{
    struct promql_notes warnings = {.count = 0};

    if (end->truncated)
        promql_notes_add(&warnings, "results truncated due to limit");
    promql_notes_add_lag(&warnings, end->stale_ms);
    for (uint32_t i = 0; end->warnings != NULL && i < end->warnings->count; i++)
        promql_notes_add(&warnings, "%s", end->warnings->texts[i]);
    put_notes(out, ",\"warnings\":[", &warnings);
    put_notes(out, ",\"infos\":[", end->infos);
    bytes_put_u8(out, '}');
}
