/*
 * influxql_slips.h - refuses a selection of rows that has a mistake which the tables reveal
 * (docs/adr/deletes.md). Every statement and native request passes this one check.
 *
 *     the doubts of a condition --> the fields --> each table's tags --> rows before and after 1990
 *
 * NAMES    A series has the value '' for a tag that it lacks, so State != 'ok' holds for every row
 *          if the name is really "state". Such a comparison *widens* the selection.
 *          A delete is refused if it widens in any table, unless the rest of the condition rules
 *          that table out. A read is refused only if none of its tables has the name. If it selects
 *          missing tags, as = '' and ::tag do, a table must also have almost the same name.
 *          Both are refused if a name must be a tag, and the tables have it only as a field,
 *          or if a tag is compared with a number.
 * VALUES   A delete must also pass influxql_spared.h.
 * TIMES    A bound that the caller doubts is refused if the tables have rows after 1990, unless
 *          they also have earlier ones. Even then, a delete must not reach the later ones.
 * EMPTY    A table without series reveals nothing, so anything passes there.
 *
 * Cost     Nothing without a doubt. Otherwise up to four small requests for each table, and a read
 *          stops at the first table that has its names. It trusts for up to ten seconds that a
 *          table still has a tag.
 * Thread   The job's. All threads share the hashes of the tags that were seen.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SLIPS_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SLIPS_H

#include "node/query/influxql/plan/influxql_job.h"

/* Its arguments are a name, a table and the storage name of its policy. */
#define INFLUXQL_SLIPS_PARTLY_FIELD                                                         \
    "\"%s\" is not a field of table \"%s\" in \"%s\": append ::field to a field's name or " \
    "name a policy that has it, and put strings in single quotes"

/** Create the job that checks a statement before it runs. *ret_job is NULL if there is nothing to
 * check. The job writes nothing, and a step fails with ERR_INVALID if the statement is refused.
 * Errors: those of pattern.h and job_memory.h. */
MUST_CHECK enum err influxql_slips_new(const struct influxql_job *with, struct job **ret_job);

/** The rows that a native query or delete selects. */
struct influxql_slips_request {
    const char *database; /* A storage name. */
    const char *table;    /* "" for all. */
    const struct query_match *where;
    uint32_t where_count; /* At most QUERY_TAGS_MAX. */
    int64_t from_ns, to_ns;
    bool removes;
    /* It precedes an export or a feed. A tag is then also refused if it differs from a known name
     * only in case, even where that selects nothing. */
    bool is_probe;
};

/** Whether its start may be in another unit, or relative to now. */
bool influxql_slips_doubts_start(const struct influxql_slips_request *request);

/** Whether a request needs the check even if it names no field. It compiles no slow pattern. */
bool influxql_slips_doubts(const struct influxql_slips_request *request);

/** Create the job that checks a request, which is copied. It writes one byte if the tables have
 * confirmed all that was in doubt, so that new rows cannot change the verdict. `*ret_bytes` is the
 * memory that it has allocated. ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_slips_of_request(const struct influxql_slips_request *request,
                                              uint64_t *ret_bytes, struct job **ret_job);

#endif
