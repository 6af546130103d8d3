/*
 * influxql_remedy.h - writes the command that repeats a delete at the center of an uplink.
 *
 *     DROP SERIES FROM temp WHERE machine = $m AND site = 'aft'
 *     millrace query "DELETE FROM fleet..temp WHERE site::tag = 'ship-7' AND
 *                     machine::tag = 'm1' AND site_::tag = 'aft' AND time < '2027-01-01T00:00:00Z'"
 *
 * The command is written from the syntax tree, so it has no parameter, comment or relative time.
 *
 * INVARIANTS  It selects only series with the uplink's tag, in the one policy that the uplink
 *             writes to, and in tables that it sends. It is complete, or there is none.
 * Thread      The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_REMEDY_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_REMEDY_H

#include "client/common/protocol/uplink_destination.h"
#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_where.h"

enum { INFLUXQL_REMEDY_SIZE_MAX = 64 * 1024 }; /* Half of what Linux allows for one argument. */

/** The rows to delete. All pointers are borrowed. */
struct influxql_remedy {
    const struct influxql_job *with;
    const struct job_database *policy; /* The one that the uplink sends. */
    const struct influxql_from *from;  /* The tables of a delete, or NULL for a drop. */
    struct influxql_where where;       /* Its times are those that the center keeps. */
    const struct uplink_destination *destination;
};

/** Whether a source of a delete applies to a policy. NULL stands for a delete without FROM. */
bool influxql_remedy_covers(const struct influxql_job *with, const struct influxql_source *source,
                            const struct job_database *policy);

/**
 * Append the command.
 *
 * Errors   ERR_END if the uplink sends none of the tables. Otherwise the detail says why there can
 *          be no command: ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY.
 */
MUST_CHECK enum err influxql_remedy_put(const struct influxql_remedy *remedy, struct bytes *out);

#endif
