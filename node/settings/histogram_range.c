#include "node/settings/histogram_range.h"

#include <math.h>

#include "storage/text/decimal.h"
#include "storage/text/quote.h"

#define PATH "prometheus.histogram_ranges"

/* Take the next entry off the setting, and split it at its last equals sign. */
static bool next_entry(const char **setting, struct slice *ret_metric, struct slice *ret_range)
{
    const char *start = *setting + strspn(*setting, ", "), *end = start + strcspn(start, ", ");
    const char *sign = memrchr(start, '=', (size_t)(end - start));

    *setting = end;
    *ret_metric = (struct slice){start, (size_t)((sign != NULL ? sign : end) - start)};
    *ret_range =
        sign != NULL ? (struct slice){sign + 1, (size_t)(end - sign - 1)} : (struct slice){end, 0};
    return end > start;
}

/* The limits keep every bound a normal float. */
static bool read_number(const char *start, const char *end, double *ret_number)
{
    struct decimal decimal;

    return decimal_read(start, end, &decimal) == end && decimal_to_float(&decimal, ret_number) &&
           (*ret_number == 0 || (fabs(*ret_number) >= 1e-100 && fabs(*ret_number) <= 1e100));
}

/* A bucket includes only its upper bound, so the lowest bound lies strictly below `low`. */
static struct histogram_range enclose(double low, double high, int scale)
{
    struct histogram_range range = {.scale = scale, .has_zero = low <= 0 && high >= 0};
    double least = range.has_zero ? fmax(-low, high) / 256 : fmin(fabs(low), fabs(high));

    if (high > 0) {
        range.positive.first = (int)ceil(ldexp(log2(fmin(least, high)), scale)) - 1;
        range.positive.count = (int)ceil(ldexp(log2(high), scale)) + 1 - range.positive.first;
    }
    if (low < 0) {
        range.negative.first = (int)floor(ldexp(log2(fmin(least, -low)), scale));
        range.negative.count = (int)floor(ldexp(log2(-low), scale)) + 2 - range.negative.first;
    }
    return range;
}

static int count_bounds(struct histogram_range range)
{
    return range.negative.count + range.positive.count;
}

static enum err parse(struct slice text, struct histogram_range *ret_range)
{
    const char *end = text.data + text.size, *slash = memchr(text.data, '/', text.size);
    const char *high_end = slash != NULL ? slash : end;
    const char *dots = memmem(text.data, (size_t)(high_end - text.data), "..", 2);
    double low = 0, high = 0, scale = HISTOGRAM_RANGE_SCALE_MAX;
    struct histogram_range range;

    if (dots == NULL || !read_number(text.data, dots, &low) ||
        !read_number(dots + 2, high_end, &high) || low >= high)
        return err_set(ERR_INVALID, "write METRIC=LOW..HIGH without spaces, and with LOW below "
                                    "HIGH, such as mains_volts=360..440");
    if (slash != NULL && (!read_number(slash + 1, end, &scale) || scale != floor(scale) ||
                          scale < 0 || scale > (double)HISTOGRAM_RANGE_SCALE_MAX))
        return err_set(ERR_INVALID, "the scale after the slash must be a whole number from 0 to %d",
                       HISTOGRAM_RANGE_SCALE_MAX);
    range = enclose(low, high, (int)scale);
    while (slash == NULL && range.scale > 0 && count_bounds(range) > HISTOGRAM_RANGE_BOUNDS)
        range = enclose(low, high, range.scale - 1);
    if (count_bounds(range) > HISTOGRAM_RANGE_BOUNDS_MAX)
        return err_set(ERR_INVALID,
                       "it needs %d bounds, but the limit is %d: narrow the range, or lower the "
                       "scale",
                       count_bounds(range), HISTOGRAM_RANGE_BOUNDS_MAX);
    *ret_range = range;
    return ERR_OK;
}

static bool find(const char *setting, struct slice metric, struct slice *ret_range)
{
    for (struct slice each; next_entry(&setting, &each, ret_range);) {
        if (slice_equal(each, metric))
            return true;
    }
    return false;
}

enum err histogram_range_check(const char *setting)
{
    struct slice metric, text;
    struct histogram_range range;

    while (next_entry(&setting, &metric, &text)) {
        if (parse(metric.size > 0 ? text : metric, &range) != ERR_OK)
            return err_wrap(ERR_INVALID, PATH ": the entry of \"%s\"", quote(metric).text);
        if (find(setting, metric, &text))
            return err_set(ERR_INVALID, PATH ": \"%s\" is listed twice", quote(metric).text);
    }
    return ERR_OK;
}

struct histogram_range histogram_range_of(const char *setting, struct slice metric)
{
    struct histogram_range range = {.scale = 1, .is_default = true};
    struct slice text;

    if (find(setting, metric, &text) && parse(text, &range) == ERR_OK)
        return range;
    /* Durations get 8 microseconds to 2 hours. Other values get 0.001 to 34 billion. */
    range.positive = slice_contains(metric, "_seconds") ? (struct histogram_side){-34, 61}
                                                        : (struct histogram_side){-20, 91};
    return range;
}
