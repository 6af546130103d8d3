/*
 * influxql_clear.h - from a delete in the source of a continuous query to one in its target.
 *
 *     source   DELETE FROM cpu WHERE host = 'a' AND core = '0' AND time >= 10:07 AND time < 10:12
 *     query    SELECT mean(v) INTO long.cpu FROM cpu GROUP BY time(5m), host
 *     target   the field `mean` of long.cpu, where host = 'a', from 10:05 up to 10:15
 *
 * The result has all values that the deleted rows may have contributed to, and only fields that the
 * query writes. Conditions on tags that the target lacks count as true.
 *
 * Thread   The job's.
 */
#ifndef NODE_INFLUXQL_ROLLUP_INFLUXQL_CLEAR_H
#define NODE_INFLUXQL_ROLLUP_INFLUXQL_CLEAR_H

#include "node/influxql/rollup/influxql_rule.h"
#include "node/rollup/rollup_windows.h"
#include "storage/block/tombstone.h"

/** Whether a delete is about a table that the query reads. One without tables is about all. */
bool influxql_clear_applies(const struct influxql_rule *rule, const struct tombstone *deleted);

/**
 * Encode the next tombstone for the target, in place of what `out` has.
 *
 * range     whole windows; not empty
 * schema    has the tables of the target
 * table_at  0 at first. One tombstone has room for only so many tables.
 * Errors    ERR_END: there are no more; ERR_LIMIT, ERR_NO_MEMORY
 */
MUST_CHECK enum err influxql_clear_next(const struct influxql_rule *rule,
                                        const struct tombstone *deleted, struct rollup_range range,
                                        const struct job_schema *schema, uint32_t *table_at,
                                        struct bytes *out);

#endif
