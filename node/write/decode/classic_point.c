#include "node/write/decode/classic_point.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "client/common/formats/protobuf.h"
#include "storage/base/check.h"

#define TEXT(literal)               \
    {                               \
        literal, sizeof literal - 1 \
    }

enum { SCALE_MIN = -10, SCALE_MAX = 52 };

/* ---- Labels -------------------------------------------------------------------------------- */

void classic_point_init(struct classic_point *point, struct slice name)
{
    point->name = name;
    point->time_ns = 0;
    point->is_stale = point->is_rounded = point->is_native = false;
    point->row_count = 0;
    point->labels_size = 0;
}

enum err classic_point_check_size(struct slice message)
{
    if (message.size <= CLASSIC_MESSAGE_MAX)
        return ERR_OK;
    return err_set(ERR_LIMIT, "the data point has %zu bytes, but the limit is %d", message.size,
                   CLASSIC_MESSAGE_MAX);
}

static inline char *put_start(char *at, uint8_t key, size_t size)
{
    *at++ = (char)key;
    return (char *)varint_put((uint8_t *)at, size);
}

static inline char *put_text(char *at, struct slice text)
{
    memcpy(at, text.data, text.size);
    return at + text.size;
}

/* Write a label up to where its value begins. */
static inline char *put_label(char *at, struct slice name, size_t value_size)
{
    at = put_start(at, PROTOBUF_BYTES(1),
                   protobuf_bytes_size(name.size) + protobuf_bytes_size(value_size));
    at = put_text(put_start(at, LABEL_NAME, name.size), name);
    return put_start(at, LABEL_VALUE, value_size);
}

enum err classic_point_label(struct classic_point *point, struct tag label)
{
    enum { FRAMING_MAX = 12 };
    char *at = point->head + point->labels_size;

    if (label.name.size + label.value.size + FRAMING_MAX >
        REMOTE_WRITE_HEAD_MAX - point->labels_size)
        return err_set(ERR_LIMIT, "the labels exceed %d bytes in total", KEY_SIZE_MAX);
    at = put_text(put_label(at, label.name, label.value.size), label.value);
    point->labels_size = (size_t)(at - point->head);
    return ERR_OK;
}

/* Respell a plain decimal as OpenMetrics does: 1.0, 0.25, 1.5e-05, 1.048576e+06. */
static char *put_scraped(char *at, struct slice plain)
{
    const char *first = plain.data, *end = plain.data + plain.size;
    const char *point = memchr(plain.data, '.', plain.size);
    int exponent;

    while (first < end && (*first < '1' || *first > '9'))
        first++;
    exponent = (int)((point != NULL ? point : end) - first);
    exponent -= exponent > 0;
    if (exponent >= -4 && exponent < 6)
        return put_text(put_text(at, plain), (struct slice){".0", point != NULL ? 0 : 2});
    while (end[-1] == '0')
        end--;
    at = put_text(at, (struct slice){"-", plain.data[0] == '-'});
    for (const char *digit = first; digit < end; digit++) {
        if (*digit != '.')
            *at++ = *digit;
        if (digit == first && digit + 1 < end)
            *at++ = '.';
    }
    at = put_text(at, (struct slice){exponent < 0 ? "e-0" : "e+0", abs(exponent) < 10 ? 3 : 2});
    return number_text_uint(at, (uint64_t)abs(exponent));
}

static char *put_bound(char *at, struct slice name, double bound, bool is_native)
{
    char plain[NUMBER_TEXT_CAPACITY], scraped[NUMBER_TEXT_CAPACITY];
    char *end = number_text_float(plain, float_to_bits(bound), false);
    struct slice text = {plain, (size_t)(end - plain)};

    if (is_native && isfinite(bound))
        text = (struct slice){scraped, (size_t)(put_scraped(scraped, text) - scraped)};
    return put_text(put_label(at, name, text.size), text);
}

struct slice classic_point_head(struct classic_point *point, uint32_t row)
{
    static const struct {
        struct slice suffix, label;
    } kinds[] = {
        [CLASSIC_VALUE] = {TEXT(""), TEXT("")},
        [CLASSIC_COUNT] = {TEXT("_count"), TEXT("")},
        [CLASSIC_SUM] = {TEXT("_sum"), TEXT("")},
        [CLASSIC_BUCKET] = {TEXT("_bucket"), TEXT("le")},
        [CLASSIC_QUANTILE] = {TEXT(""), TEXT("quantile")},
    };
    enum classic_kind kind = point->rows[row].kind;
    char *at = point->head + point->labels_size;

    CHECK(point->name.size <= NAME_SIZE_MAX);
    at = put_label(at, (struct slice)TEXT("__name__"), point->name.size + kinds[kind].suffix.size);
    at = put_text(put_text(at, point->name), kinds[kind].suffix);
    if (kinds[kind].label.size > 0)
        at = put_bound(at, kinds[kind].label, point->rows[row].bound, point->is_native);
    return (struct slice){point->head, (size_t)(at - point->head)};
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static void add_row(struct classic_point *point, enum classic_kind kind, double bound,
                    uint64_t bits)
{
    CHECK(point->row_count < sizeof point->rows / sizeof *point->rows);
    point->rows[point->row_count++] =
        (struct classic_row){kind, bound, point->is_stale ? REMOTE_WRITE_STALE_BITS : bits};
}

enum err classic_point_bound(struct classic_point *point, enum classic_kind kind, double bound,
                             uint64_t bits)
{
    const char *what = kind == CLASSIC_BUCKET ? "bucket bounds" : "quantiles";

    if (point->row_count == CLASSIC_BOUNDS_MAX)
        return err_set(ERR_LIMIT, "the data point has more than %d %s", CLASSIC_BOUNDS_MAX, what);
    if (!isfinite(bound) ||
        (point->row_count > 0 && bound <= point->rows[point->row_count - 1].bound))
        return err_set(ERR_INVALID, "the %s must be finite and ascend, but number %u is %g", what,
                       point->row_count + 1, bound);
    add_row(point, kind, bound == 0 ? 0 : bound, bits); /* -0 is the same bound as 0. */
    return ERR_OK;
}

void classic_point_add(struct classic_point *point, enum classic_kind kind, uint64_t bits)
{
    add_row(point, kind, INFINITY, bits);
}

enum err classic_point_check_count(const struct classic_point *point, double total, double count)
{
    /* The count may be larger, since it includes observations of NaN. Float counts are inexact. */
    if (point->is_stale || total <= count * (1 + 1e-9))
        return ERR_OK;
    return err_set(ERR_INVALID, "the buckets hold %.15g observations, but the count is %.15g",
                   total, count);
}

/* ---- Exponential histograms ---------------------------------------------------------------- */

enum err classic_ladder_init(struct classic_ladder *ladder, struct slice name, int64_t scale)
{
    bool is_seconds = slice_contains(name, "_seconds");

    if (scale < SCALE_MIN || scale > SCALE_MAX)
        return err_set(ERR_INVALID, "the histogram has scale %" PRId64 ", which is not in %d to %d",
                       scale, SCALE_MIN, SCALE_MAX);
    /* Durations get 8 microseconds to 2 hours. Other values get 0.001 to 34 billion. */
    *ladder = (struct classic_ladder){.first = is_seconds ? -34 : -20,
                                      .last = is_seconds ? 26 : 70,
                                      .steps_per_index = ldexp(1, 1 - (int)scale)};
    return ERR_OK;
}

void classic_ladder_add(struct classic_ladder *ladder, int64_t end, double count)
{
    double step = ceil((double)end * ladder->steps_per_index);

    if (step < ladder->first)
        step = ladder->first;
    if (step > ladder->last)
        step = ladder->last + 1;
    ladder->counts[1 + (int)step - ladder->first] += count;
}

enum err classic_point_ladder(struct classic_point *point, const struct classic_ladder *ladder,
                              double count)
{
    const double *next = ladder->counts;
    double total = *next++;

    point->is_native = true;
    add_row(point, CLASSIC_BUCKET, 0, float_to_bits(total));
    for (int step = ladder->first; step <= ladder->last; step++) {
        int odd = step & 1;

        total += *next++;
        add_row(point, CLASSIC_BUCKET, ldexp(odd ? M_SQRT2 : 1, (step - odd) / 2),
                float_to_bits(total));
    }
    return classic_point_check_count(point, total + *next, count);
}
