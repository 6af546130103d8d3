/*
 * nanos.h - Millrace's times, in nanoseconds since 1970, and PostgreSQL's, in microseconds since
 * 2000.
 *
 * A row's time is rounded down, also before 1970. No row has the lowest or the highest int64 as its
 * time, so those stand for all times beyond Millrace's range.
 */
#ifndef CLIENT_POSTGRESQL_NANOS_H
#define CLIENT_POSTGRESQL_NANOS_H

#include "client/postgresql/compat.h"

#include <common/int.h>
#include <datatype/timestamp.h>

#define NANOS_PER_SECOND INT64CONST(1000000000)
#define NANOS_EPOCH_US   ((POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY)

/** The times [from_ns, to_ns). */
struct range {
    int64 from_ns, to_ns;
};

#define NANOS_ALL_TIME ((struct range){PG_INT64_MIN, PG_INT64_MAX})

static inline TimestampTz nanos_to_timestamp(int64 ns)
{
    return ns / 1000 - (ns % 1000 < 0) - NANOS_EPOCH_US;
}

/** Return the first nanosecond of the microsecond `time` + `more_us`. */
static inline int64 nanos_from_timestamp(TimestampTz time, int64 more_us)
{
    int64 us, ns;

    if (pg_add_s64_overflow(time, NANOS_EPOCH_US + more_us, &us) ||
        pg_mul_s64_overflow(us, 1000, &ns))
        return time < 0 ? PG_INT64_MIN : PG_INT64_MAX;
    return ns;
}

/** Return the greatest common divisor. That of 0 and x is the absolute value of x. */
static inline int64 nanos_gcd(int64 a, int64 b)
{
    return b != 0 ? nanos_gcd(b, a % b) : a < 0 ? -a : a;
}

#endif
