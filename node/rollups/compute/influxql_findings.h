/*
 * influxql_findings.h - the report of influxql_impact.h, with one sentence for each affected
 * reader.
 *
 * EXPLAIN returns all findings, as the series "readers". Other statements can carry only a few
 * warnings, so they return the most severe findings and the number of the others.
 *
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_FINDINGS_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_FINDINGS_H

#include "node/rollups/compute/influxql_unread.h"

enum { INFLUXQL_BEHIND_MS = 5 * 60 * 1000 }; /* A reader with a longer lag counts as far behind. */

/* What a statement means for a reader, by ascending severity. Programs read the names of these
 * values in the column `effect`. */
enum influxql_effect {
    INFLUXQL_KEEPS,   /* A rollup or a center keeps its rows, as the user intends. */
    INFLUXQL_CHANGES, /* The reader repeats the delete. */
    /* Their names are `changes` and `keeps`, but the user has work left at a center. */
    INFLUXQL_LEAVES_OLDER, /* An uplink repeats the delete, except for the rows that are gone. */
    INFLUXQL_LEAVES_ALL,   /* An uplink does not repeat it. */
    INFLUXQL_UNKNOWN,      /* A shard did not respond. */
    INFLUXQL_MISSES,       /* The reader loses the rows that it has not read by then. */
    INFLUXQL_LOSES,        /* The reader loses its unread rows, and is not about to read them. */
    INFLUXQL_REFUSES,      /* The statement fails. Only the CLI gets this instead of an error. */
};

struct influxql_finding {
    enum influxql_effect effect;
    enum mark_kind kind;
    const char *name, *policy; /* Borrowed during the call. */
    uint64_t rows;             /* The number of affected rows that the reader has not read. */
};

/** To initialize it, zero it and set `with`. */
struct influxql_findings {
    const struct influxql_job *with;
    uint32_t count;
    struct {
        enum influxql_effect effect;
        char text[ERR_DETAIL_MAX];
    } worst[INFLUXQL_WARNINGS_MAX - 1]; /* By descending severity. */
};

/** Whether a statement is the EXPLAIN with which the CLI precedes a native command. The CLI reads a
 * refusal from the findings, and its retention may be shorter than a statement's. */
bool influxql_findings_are_for_cli(const struct influxql_statement *statement);

void influxql_findings_add(struct influxql_findings *findings,
                           const struct influxql_finding *finding, const char *format, ...)
    PRINTF_LIKE(3, 4);
/** Add the findings for an uplink or a subscription that a search has examined, except for those
 * of influxql_centers.h. */
void influxql_findings_reader(struct influxql_findings *findings,
                              const struct influxql_unread_scope *scope,
                              const struct influxql_reader *reader);
/** Add the warnings to the result, once the statement has succeeded. */
void influxql_findings_end(const struct influxql_findings *findings);

/** What to call the address that an uplink sends to. The result borrows from the reader. */
const char *influxql_findings_target(const struct influxql_reader *uplink);

struct influxql_findings_text {
    char text[160];
};

/** Format the phrase: about N rows of "policy", the oldest from TIME. */
struct influxql_findings_text influxql_findings_rows(const struct influxql_reader *reader,
                                                     const char *policy);

#endif
