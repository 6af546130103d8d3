/*
 * influxql_spared.h - refuses a delete that misspells a tag value which it is meant to spare.
 *
 *     host != 'A'    host != '"a"'    host != 'a|b'        where the tables have only the value a
 *
 * A value that no table has is no mistake by itself, since its series may have gone. It is one if a
 * table has almost the same value, or one that it contains between quotes, spaces or operators.
 *
 * Limits   The first INFLUXQL_SPARED_MAX comparisons are checked, against 100,000 values each.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SPARED_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SPARED_H

#include "node/query/influxql/plan/influxql_from.h"
#include "storage/text/quote.h"

enum { INFLUXQL_SPARED_MAX = 32 };

/** A zeroed struct is empty and valid. It borrows the names and values. */
struct influxql_spared {
    struct query_match values[INFLUXQL_SPARED_MAX];
    uint32_t count;
    uint32_t at, table; /* The current value and table. */
    bool lists;         /* No table has that value, so their other values are being listed. */
    bool waits;
    bool has_lacked; /* One of the values is in no table. */
};

/** Add a comparison `name != 'value'`, unless there are too many. */
void influxql_spared_add(struct influxql_spared *spared, const char *name, const char *value);

/** Run a step of the check, with a request that the caller keeps and finally clears. ERR_INVALID if
 * the delete is refused, and the errors of that request. */
MUST_CHECK enum err influxql_spared_step(struct influxql_spared *spared,
                                         const struct influxql_from *from,
                                         struct job_request *request, struct job_env *env,
                                         enum job_next *ret_next);

#endif
