#include "client/postgresql/bounds.h"

#include <catalog/pg_type.h>
#include <utils/date.h>
#include <utils/timestamp.h>

#include "client/postgresql/zone.h"

/* No zone is further from UTC: a POSIX rule allows 167 hours. */
#define OFFSET_US_MAX (7 * USECS_PER_DAY)

/* `equal` has the times that compare as equal to the value. */
static void narrow(struct range *range, enum filter_test test, struct range equal)
{
    if (test >= TEST_EQ)
        range->from_ns = Max(range->from_ns, test == TEST_GT ? equal.to_ns : equal.from_ns);
    if (test <= TEST_EQ)
        range->to_ns = Min(range->to_ns, test == TEST_LT ? equal.from_ns : equal.to_ns);
}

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

/* Each bound uses the offset that is most generous to it. */
static void narrow_locally(struct range *range, const struct filter *filter, Datum value,
                           const pg_tz *zone)
{
    int64 length_us = filter->kind == FILTER_LOCAL_DATE ? USECS_PER_DAY : 1;
    int overflow;
    Timestamp local = filter->value_type == DATEOID
                          ? date2timestamp_opt_overflow(DatumGetDateADT(value), &overflow)
                          : DatumGetTimestamp(value);
    struct zone_survey survey =
        zone_survey(zone, (struct range){nanos_from_timestamp(local, -OFFSET_US_MAX),
                                         nanos_from_timestamp(local, length_us + OFFSET_US_MAX)});

    if (filter->test >= TEST_EQ) {
        int64 start_us = filter->test == TEST_GT ? length_us : 0;
        int64 from_ns = nanos_from_timestamp(local, start_us - survey.offset_max * USECS_PER_SEC);

        range->from_ns = Max(range->from_ns, from_ns);
    }
    if (filter->test <= TEST_EQ) {
        int64 end_us = filter->test == TEST_LT ? 0 : length_us;
        int64 to_ns = nanos_from_timestamp(local, end_us - survey.offset_min * USECS_PER_SEC);

        range->to_ns = Min(range->to_ns, to_ns);
    }
}

bool bounds_narrow(struct range *range, struct filter *filter, PlanState *scan)
{
    const pg_tz *zone;
    Datum value;

    if (!scope_evaluate(&filter->value, scan, &value)) {
        range->to_ns = PG_INT64_MIN;
        return true;
    }
    if (filter->kind == FILTER_TIME) {
        narrow(range, filter->test, equal_times(filter, value));
        return true;
    }
    zone = zone_evaluate(&filter->zone, scan);
    if (zone != NULL)
        narrow_locally(range, filter, value, zone);
    return false;
}
