#include "node/write/decode/classic_point.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/protobuf.h"
#include "node/query/metric_names/metric_name.h"
#include "storage/base/check.h"
#include "storage/text/quote.h"

#define TEXT(literal)               \
    {                               \
        literal, sizeof literal - 1 \
    }

enum { SCALE_MIN = -10, SCALE_MAX = 52 };
enum { NARROW_COUNT_MIN = 20 }; /* Fewer observations can be close together by chance. */

/* ---- Labels -------------------------------------------------------------------------------- */

void classic_point_init(struct classic_point *point, struct slice name)
{
    point->name = name;
    point->time_ns = 0;
    point->is_stale = point->is_rounded = point->is_native = false;
    point->fit = CLASSIC_FITS;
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

/* OpenMetrics spells a bound as 1.0, 0.25, 1.5e-05 or 1.048576e+06. */
static char *put_bound(char *at, struct slice name, double bound, bool is_native)
{
    char text[NUMBER_TEXT_CAPACITY];
    char *end = number_text_as(text, FIELD_FLOAT, float_to_bits(bound),
                               is_native ? NUMBER_COMPACT : NUMBER_PLAIN);

    *end = '\0';
    if (is_native && isfinite(bound) && strpbrk(text, ".e") == NULL)
        end = stpcpy(end, ".0");
    return put_text(put_label(at, name, (size_t)(end - text)), slice_from_text(text));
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

enum err classic_ladder_init(struct classic_ladder *ladder, const char *ranges, struct slice name,
                             int64_t scale, double count)
{
    struct histogram_range range = histogram_range_of(ranges, name);

    if (scale < SCALE_MIN || scale > SCALE_MAX)
        return err_set(ERR_INVALID, "the histogram has scale %" PRId64 ", which is not in %d to %d",
                       scale, SCALE_MIN, SCALE_MAX);
    *ladder = (struct classic_ladder){.range = range,
                                      .scale = (int)scale,
                                      .steps_per_index = ldexp(1, range.scale - (int)scale),
                                      .count = count,
                                      .lowest = INFINITY,
                                      .highest = -INFINITY,
                                      .tenth = INT64_MIN,
                                      .ninetieth = INT64_MIN};
    return ERR_OK;
}

void classic_ladder_add_zero(struct classic_ladder *ladder, double count)
{
    ladder->counts[ladder->range.negative.count] += count;
    ladder->added += count;
}

/* The magnitude at which a bucket of the histogram ends, within what a setting can say. */
static double magnitude_of(const struct classic_ladder *ladder, double end)
{
    return exp2(fmax(-300, fmin(300, ldexp(end, -ladder->scale))));
}

void classic_ladder_add_negative(struct classic_ladder *ladder, int64_t end, double count)
{
    const struct histogram_side *side = &ladder->range.negative;
    double step = floor(((double)end - 1) * ladder->steps_per_index) - side->first;

    if (count == 0)
        return;
    if (side->count == 0 || step >= side->count - 1) {
        step = side->count - 1;
        ladder->beyond += count;
    } else if (step < 0) {
        step = -1;
        ladder->inner += count;
    }
    ladder->counts[side->count - 1 - (int)step] += count;
    ladder->added += count;
    ladder->lowest = fmin(ladder->lowest, -magnitude_of(ladder, (double)end));
    ladder->highest = fmax(ladder->highest, -magnitude_of(ladder, (double)end - 1));
}

void classic_ladder_add(struct classic_ladder *ladder, int64_t end, double count)
{
    const struct histogram_side *side = &ladder->range.positive;
    double step = ceil((double)end * ladder->steps_per_index) - side->first;
    double before = ladder->added;

    if (count == 0)
        return;
    if (side->count == 0 || step >= side->count) {
        step = side->count;
        ladder->beyond += count;
    } else if (step <= 0) {
        step = 0;
        ladder->inner += count;
    }
    ladder->counts[ladder->range.negative.count + 1 + (int)step] += count;
    ladder->added += count;
    if (before <= 0.1 * ladder->count && ladder->added > 0.1 * ladder->count)
        ladder->tenth = end;
    if (before < 0.9 * ladder->count && ladder->added >= 0.9 * ladder->count)
        ladder->ninetieth = end;
    if (ladder->lowest == INFINITY)
        ladder->lowest = magnitude_of(ladder, (double)end - 1);
    ladder->highest = magnitude_of(ladder, (double)end);
}

/* Whoever sets a range has chosen its resolution, and finer bounds cannot improve on the sender's.
 * Neither case is too narrow. */
static enum classic_fit fit_of(const struct classic_ladder *ladder)
{
    double below = ladder->range.has_zero ? 0 : ladder->inner;

    if (ladder->beyond > 0.01 * ladder->count || below > 0.5 * ladder->count)
        return CLASSIC_OUTSIDE;
    if (ladder->beyond > 0 || below > 0.01 * ladder->count)
        return CLASSIC_OUTLIERS;
    if (ladder->range.is_default && ladder->count >= (double)NARROW_COUNT_MIN &&
        ladder->steps_per_index < 1 && ladder->tenth != INT64_MIN &&
        ladder->ninetieth != INT64_MIN &&
        ((double)ladder->ninetieth + 1 - (double)ladder->tenth) * ladder->steps_per_index <= 1)
        return CLASSIC_NARROW;
    return CLASSIC_FITS;
}

/* 2^(step / 2^scale). A bound is a label, so all nodes must get the same bits. Square roots and
 * products are rounded alike everywhere, but exp2() is not. */
static double bound_of(int step, int scale)
{
    int fraction = step & ((1 << scale) - 1);
    double bound = 1, root = 2;

    for (int bit = scale - 1; bit >= 0; bit--) {
        root = sqrt(root);
        bound *= fraction >> bit & 1 ? root : 1;
    }
    return ldexp(bound, (step - fraction) / (1 << scale));
}

enum err classic_point_ladder(struct classic_point *point, const struct classic_ladder *ladder)
{
    const struct histogram_range *range = &ladder->range;
    const double *next = ladder->counts;
    double total = 0;

    point->is_native = true;
    for (int at = -range->negative.count; at <= range->positive.count; at++) {
        double bound = at < 0   ? -bound_of(range->negative.first - at - 1, range->scale)
                       : at > 0 ? bound_of(range->positive.first + at - 1, range->scale)
                                : 0;

        total += *next++;
        add_row(point, CLASSIC_BUCKET, bound, float_to_bits(total));
    }
    point->fit = point->is_stale ? CLASSIC_FITS : fit_of(ladder);
    point->lowest = ladder->lowest;
    point->highest = ladder->highest;
    return classic_point_check_count(point, total + *next, ladder->count);
}

void classic_point_drop_buckets(struct classic_point *point)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < point->row_count; i++) {
        if (point->rows[i].kind != CLASSIC_BUCKET)
            point->rows[kept++] = point->rows[i];
    }
    point->row_count = kept;
}

/* Move a value by a tenth in a direction, 1 or -1, and round it onward to two digits. */
static double widen(double value, double direction)
{
    double moved = value * direction + fabs(value) / 10;
    double unit = pow(10, floor(log10(fabs(moved))) - 1);

    return ceil(moved / unit) * unit * direction;
}

void classic_point_describe_fit(const struct classic_point *point, char text[ERR_DETAIL_MAX])
{
    enum { SHOWN_MAX = 100 };
    static const char *const problems[] = {
        [CLASSIC_OUTSIDE] =
            "the buckets are rejected, since the values lie outside the stored bounds",
        [CLASSIC_OUTLIERS] =
            "extreme quantiles are inexact, since a histogram has outliers beyond its bounds",
        [CLASSIC_NARROW] =
            "quantiles are inexact, since a histogram is too narrow for its stored bounds",
    };
    char name[SHOWN_MAX + 1];

    CHECK(point->fit != CLASSIC_FITS);
    /* The entry is meant to be copied, so a plain name is not cut as short as a quoted one. */
    if (point->name.size <= SHOWN_MAX && metric_name_is_classic(point->name, true))
        (void)snprintf(name, sizeof name, "%.*s", (int)point->name.size, point->name.data);
    else
        (void)snprintf(name, sizeof name, "%s", quote(point->name).text);
    (void)snprintf(text, ERR_DETAIL_MAX, "%s: add %s=%g..%g to prometheus.histogram_ranges",
                   problems[point->fit], name, widen(point->lowest, -1), widen(point->highest, 1));
}
