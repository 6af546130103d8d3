#include "client/postgresql/bounds.h"

#include <math.h>

#include <catalog/pg_type.h>
#include <utils/array.h>
#include <utils/date.h>
#include <utils/timestamp.h>

/* ---- The time itself ---- */

int64 bounds_integer(Datum value, Oid type)
{
    if (type == INT2OID)
        return DatumGetInt16(value);
    return type == INT4OID ? DatumGetInt32(value) : DatumGetInt64(value);
}

/* A cast fails for a value that is out of range, but a comparison does not. */
static TimestampTz to_timestamptz(Datum value, Oid type)
{
    int overflow;

    if (type == DATEOID)
        return date2timestamptz_opt_overflow(DatumGetDateADT(value), &overflow);
    if (type == TIMESTAMPOID)
        return timestamp2timestamptz_opt_overflow(DatumGetTimestamp(value), &overflow);
    return DatumGetTimestampTz(value);
}

static struct range equal_times(const struct filter *filter, Datum value)
{
    int64 time;

    if (filter->column->type == INT8OID) {
        time = bounds_integer(value, filter->value_type);
        return (struct range){time, time + (time < PG_INT64_MAX)};
    }
    time = to_timestamptz(value, filter->value_type);
    return (struct range){nanos_from_timestamp(time, 0), nanos_from_timestamp(time, 1)};
}

static struct range compare_time(const struct filter *filter, Datum value)
{
    struct range range = NANOS_ALL_TIME, equal = equal_times(filter, value);

    if (filter->test >= TEST_EQ)
        range.from_ns = filter->test == TEST_GT ? equal.to_ns : equal.from_ns;
    if (filter->test <= TEST_EQ)
        range.to_ns = filter->test == TEST_LT ? equal.from_ns : equal.to_ns;
    return range;
}

/* ---- Expressions that follow the time ---- */

/* Return the times at which a band includes a value. */
static struct range cross(struct band band, double value)
{
    double a = (value - band.high) / band.slope, b = (value - band.low) / band.slope;

    return trend_range(Min(a, b), Max(a, b));
}

/* Return the nearest value that passes the test. */
static double measure_limit(const struct filter *filter, Datum value)
{
    double sign = filter->test == TEST_GT ? 1 : filter->test == TEST_LT ? -1 : 0;

    if (filter->subject_type == TIMESTAMPTZOID)
        return (double)to_timestamptz(value, filter->value_type) + sign;
    if (filter->subject_type == DATEOID && filter->value_type == DATEOID)
        return trend_measure(value, DATEOID) + sign * USECS_PER_DAY;
    return trend_measure(value, filter->value_type) +
           (filter->subject_type == TIMESTAMPOID ? sign : 0);
}

/* A first band decides the test for all times but those near the value. A second one needs only the
 * offsets that the zones have there, and so is narrower. */
static struct range compare_trend(const struct filter *filter, Datum value, PlanState *scan)
{
    double limit = measure_limit(filter, value);
    struct range range = NANOS_ALL_TIME, near;
    struct band band;

    if (isnan(limit) || !trend_band(filter->trend, scan, NANOS_ALL_TIME, &band))
        return range;
    near = cross(band, limit);
    if (trend_band(filter->trend, scan, near, &band))
        near = cross(band, limit);
    if (filter->test == TEST_EQ)
        return near;
    if ((filter->test > TEST_EQ) == (band.slope > 0))
        range.from_ns = near.from_ns;
    else
        range.to_ns = near.to_ns;
    return range;
}

/* ---- Filters ---- */

static List *compare(const struct filter *filter, Datum value, PlanState *scan)
{
    return ranges_of(filter->trend != NULL ? compare_trend(filter, value, scan)
                                           : compare_time(filter, value));
}

static List *compare_list(const struct filter *filter, Datum array, PlanState *scan)
{
    ArrayIterator items = array_create_iterator(DatumGetArrayTypeP(array), 0, NULL);
    List *ranges = NIL;
    Datum item;
    bool is_null;

    while (array_iterate(items, &item, &is_null)) {
        CHECK_FOR_INTERRUPTS();
        if (!is_null)
            ranges = list_concat(ranges, compare(filter, item, scan));
    }
    return ranges_unite(ranges);
}

List *bounds_find(struct filter *filter, PlanState *scan, bool *is_exact)
{
    List *set = filter->kind == FILTER_OR && filter->has_time ? NIL : ranges_of(NANOS_ALL_TIME);
    ListCell *cell;
    Datum value;

    if (!filter->has_time)
        return set;
    if (filter->kind == FILTER_TIME || filter->kind == FILTER_ANY_TIME) {
        if (!scope_evaluate(&filter->value, scan, &value))
            return NIL;
        *is_exact &= filter->trend == NULL;
        return filter->kind == FILTER_TIME ? compare(filter, value, scan)
                                           : compare_list(filter, value, scan);
    }
    foreach (cell, filter->operands) {
        List *other = bounds_find(lfirst(cell), scan, is_exact);

        set = filter->kind == FILTER_OR ? list_concat(set, other) : ranges_intersect(set, other);
    }
    return ranges_unite(set);
}
