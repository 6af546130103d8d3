#include "client/postgresql/local_bucket.h"

#include <catalog/namespace.h>
#include <utils/builtins.h>
#include <utils/lsyscache.h>
#include <utils/timestamp.h>

#include "client/postgresql/zone.h"

enum { ARGUMENT_WIDTH, ARGUMENT_TIME, ARGUMENT_ORIGIN, ARGUMENT_ZONE };

/* About 73,000 years. No sum below can overflow with it. */
#define WIDTH_US_MAX (INT64CONST(1) << 61)

/* No clock changes by this much: a POSIX rule allows offsets of 167 hours on either side. */
#define CHANGE_US_MAX (14 * USECS_PER_DAY)

struct grid {
    int64 width_us;
    Timestamp origin;
};

/* The zone of the previous call from the same place of a query. */
struct known_zone {
    char name[TZ_STRLEN_MAX + 1];
    pg_tz *zone;
};

bool local_bucket_is(Oid function)
{
    return function >= FirstNormalObjectId &&
           get_func_namespace(function) == get_namespace_oid("millrace", true) &&
           strcmp(get_func_name(function), "_local_bucket") == 0;
}

/* ---- Arguments ---- */

static struct grid read_grid(const Interval *width, Timestamp origin)
{
    struct grid grid = {.origin = origin};

    if (width->month != 0)
        ereport(ERROR, errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
                errmsg("the width of a bucket cannot have months or years"),
                errhint("Use date_trunc('month', time, ZONE)."));
    if (pg_mul_s64_overflow(width->day, USECS_PER_DAY, &grid.width_us) ||
        pg_add_s64_overflow(grid.width_us, width->time, &grid.width_us) || grid.width_us <= 0 ||
        grid.width_us > WIDTH_US_MAX)
        ereport(ERROR, errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
                errmsg("the width of a bucket must be positive, and under 73,000 years"));
    if (TIMESTAMP_NOT_FINITE(origin))
        ereport(ERROR, errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
                errmsg("the origin of buckets must be finite"));
    return grid;
}

static pg_tz *read_zone(FunctionCallInfo fcinfo)
{
    struct known_zone *known = fcinfo->flinfo->fn_extra;
    char name[TZ_STRLEN_MAX + 1];

    if (known == NULL)
        known = fcinfo->flinfo->fn_extra =
            MemoryContextAllocZero(fcinfo->flinfo->fn_mcxt, sizeof *known);
    text_to_cstring_buffer(PG_GETARG_TEXT_PP(ARGUMENT_ZONE), name, sizeof name);
    if (known->zone == NULL || strcmp(known->name, name) != 0) {
        known->zone = zone_find(name);
        strlcpy(known->name, name, sizeof known->name);
    }
    return known->zone;
}

/* ---- Boundaries ---- */

static int64 remainder_of(int64 number, int64 divisor)
{
    return (number % divisor + divisor) % divisor;
}

/* The latest time of the grid that is not after a local time. */
static Timestamp round_down(struct grid grid, Timestamp local)
{
    return local - remainder_of(local % grid.width_us - grid.origin % grid.width_us, grid.width_us);
}

static TimestampTz checked(TimestampTz time)
{
    if (!IS_VALID_TIMESTAMP(time))
        ereport(ERROR, errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
                errmsg("timestamp out of range"));
    return time;
}

/* Return a zone's offset at a time, and the last instant up to `limit` that is known to have it. */
static int64 offset_us_at(const pg_tz *zone, TimestampTz time, TimestampTz limit,
                          TimestampTz *ret_last)
{
    const int64 epoch_s = NANOS_EPOCH_US / USECS_PER_SEC;
    pg_time_t time_s = (time - remainder_of(time, USECS_PER_SEC)) / USECS_PER_SEC + epoch_s, change;
    long before, after;
    int was_dst, is_dst;
    int found = pg_next_dst_boundary(&time_s, &before, &was_dst, &change, &after, &is_dst, zone);

    if (found < 0)
        elog(ERROR, "cannot find the transitions of time zone \"%s\"",
             pg_get_timezone_name((pg_tz *)zone));
    if (found == 0 || pg_mul_s64_overflow(change - epoch_s, USECS_PER_SEC, ret_last) ||
        --*ret_last > limit)
        *ret_last = limit;
    return before * USECS_PER_SEC;
}

/* Follow the clock from well before the bucket up to the row, one offset at a time. */
static TimestampTz find_start(struct grid grid, const pg_tz *zone, TimestampTz time)
{
    TimestampTz last;
    int64 offset_us = offset_us_at(zone, time, time, &last);
    TimestampTz start = checked(round_down(grid, time + offset_us) - offset_us) - CHANGE_US_MAX;
    Timestamp reached = DT_NOBEGIN;

    for (TimestampTz first = start; first <= time; first = last + 1) {
        Timestamp boundary;

        offset_us = offset_us_at(zone, first, time, &last);
        boundary = round_down(grid, last + offset_us);
        if (boundary > reached)
            start = Max(first, boundary - offset_us);
        else if (grid.width_us <= USECS_PER_HOUR && boundary - offset_us >= first)
            start = boundary - offset_us;
        reached = Max(reached, last + offset_us);
    }
    return start;
}

Datum local_bucket_start(FunctionCallInfo fcinfo)
{
    struct grid grid =
        read_grid(PG_GETARG_INTERVAL_P(ARGUMENT_WIDTH), PG_GETARG_TIMESTAMP(ARGUMENT_ORIGIN));
    TimestampTz time = PG_GETARG_TIMESTAMPTZ(ARGUMENT_TIME);
    const pg_tz *zone = read_zone(fcinfo);
    Timestamp local;

    if (TIMESTAMP_NOT_FINITE(time))
        PG_RETURN_TIMESTAMPTZ(time);
    if (zone != NULL)
        PG_RETURN_TIMESTAMPTZ(checked(find_start(grid, zone, time)));
    /* PostgreSQL reports an unknown name. An abbreviation keeps its offset at the row. */
    local = DatumGetTimestamp(DirectFunctionCall2(timestamptz_zone, PG_GETARG_DATUM(ARGUMENT_ZONE),
                                                  TimestampTzGetDatum(time)));
    PG_RETURN_TIMESTAMPTZ(checked(time - (local - round_down(grid, local))));
}
