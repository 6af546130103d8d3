/*
 * local_bucket.h - the buckets of millrace.time_bucket on the clock of a time zone.
 *
 * Clocks skip and repeat times, so the start of a bucket cannot be converted from local time alone.
 * A bucket starts at the latest *boundary* that is not after the row. A boundary is an instant at
 * which the clock reaches origin + n * width, or jumps over it. A time that the clock repeats is a
 * boundary again only if buckets are at most an hour wide.
 *
 *     Berlin, in October    01:00   02:00   02:00   03:00   04:00
 *     1 hour                  |       |       |       |       |
 *     2 hours                         |                       |
 *
 * So a bucket never starts after its row, later rows never have earlier buckets, and each bucket
 * starts where bins.h expects it: at a multiple of the width on the clock, or at a clock change.
 */
#ifndef CLIENT_POSTGRESQL_LOCAL_BUCKET_H
#define CLIENT_POSTGRESQL_LOCAL_BUCKET_H

#include "client/postgresql/compat.h"

/** millrace._local_bucket(width interval, ts timestamptz, origin timestamp, timezone text) */
Datum local_bucket_start(FunctionCallInfo fcinfo);

/** Whether a function, which may be InvalidOid, is that one. */
bool local_bucket_is(Oid function);

#endif
