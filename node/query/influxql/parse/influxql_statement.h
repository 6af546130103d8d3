/*
 * influxql_statement.h - parses one InfluxQL statement.
 *
 *     CREATE DATABASE d [WITH options]         CREATE RETENTION POLICY r ON d options
 *     DROP DATABASE d                          ALTER RETENTION POLICY r ON d options
 *     SHOW DATABASES                           DROP RETENTION POLICY r ON d
 *     SHOW USERS, GRANTS FOR u, ...            SHOW RETENTION POLICIES [ON d]
 *     SELECT fields [INTO target] FROM sources [WHERE c] [GROUP BY g] [fill(x)] tail [tz('Zone')]
 *     CREATE CONTINUOUS QUERY q ON d [RESAMPLE [EVERY t] [FOR t]] BEGIN SELECT ... END
 *     DROP CONTINUOUS QUERY q ON d
 *     SHOW ... [ON d] [FROM sources] [WITH MEASUREMENT op m] [WITH KEY op k] [WHERE c] tail
 *     DELETE or DROP SERIES [FROM sources] [WHERE c]              DROP MEASUREMENT m
 *     EXPLAIN, followed by a statement that removes rows
 *
 *     tail     [ORDER BY time [ASC | DESC]] [LIMIT n] [OFFSET n] [SLIMIT n] [SOFFSET n]
 *     source   [[d.][policy].](table | /pattern/), or in SELECT: (SELECT ...)
 *     target   [[d.][policy].](table | :MEASUREMENT)
 *
 * Options may come in any order, but only once. The other statements of InfluxDB 1.8 are recognized
 * by their first words, so that the error can name them. Their text is skipped up to a semicolon.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PARSE_INFLUXQL_STATEMENT_H
#define NODE_QUERY_INFLUXQL_PARSE_INFLUXQL_STATEMENT_H

#include "node/query/influxql/parse/influxql_params.h"
#include "node/query/influxql/parse/token.h"

enum influxql_kind {
    INFLUXQL_REFUSED,
    INFLUXQL_SHOW_DATABASES,
    INFLUXQL_SHOW_POLICIES,
    INFLUXQL_SHOW_USERS,
    INFLUXQL_SHOW_GRANTS,
    INFLUXQL_SHOW_CONTINUOUS,
    INFLUXQL_SHOW_FROZEN,
    INFLUXQL_SHOW_WATERMARKS,
    INFLUXQL_SHOW_SUBSCRIPTIONS,
    INFLUXQL_SHOW_MEASUREMENTS, /* The kinds from here to INFLUXQL_SELECT read tables. */
    INFLUXQL_SHOW_SERIES,
    INFLUXQL_SHOW_FIELD_KEYS,
    INFLUXQL_SHOW_TAG_KEYS,
    INFLUXQL_SHOW_TAG_VALUES,
    INFLUXQL_SELECT,
    INFLUXQL_CREATE_DATABASE, /* This and the following change something. */
    INFLUXQL_DROP_DATABASE,
    INFLUXQL_CREATE_POLICY,
    INFLUXQL_ALTER_POLICY,
    INFLUXQL_DROP_POLICY,
    INFLUXQL_DROP_CONTINUOUS,
    INFLUXQL_RELEASE_FROZEN,
    INFLUXQL_DELETE, /* This and the following name tables. */
    INFLUXQL_DROP_SERIES,
    INFLUXQL_DROP_MEASUREMENT,
    INFLUXQL_CREATE_CONTINUOUS,
    INFLUXQL_KIND_END
};

struct influxql_statement {
    enum influxql_kind kind;
    const char *title;   /* Static: its first words. */
    const char *instead; /* Static. For INFLUXQL_REFUSED: what to use instead. */
    bool has_duration, is_default;
    bool explains; /* EXPLAIN precedes it. */
    /* The retention, where 0 means forever, or the interval of RESAMPLE EVERY. */
    uint64_t duration_ns;
    char database[NAME_SIZE_MAX + 1]; /* "" if none is named. */
    char name[NAME_SIZE_MAX + 1];     /* The policy, query or user, or "" if none is named. */
    bool cardinality, exact;          /* The SHOW statement has these keywords. */
    bool is_local;                    /* DELETE LOCAL: no uplink or continuous query repeats it. */
    struct slice text; /* The whole text of CREATE CONTINUOUS QUERY, borrowed from the query. */
    struct influxql_clauses clauses;
    struct influxql_tree tree; /* Owned: the memory of the clauses. */
};

/** Parse the next statement. `params` may be NULL. `statement` is overwritten without being freed,
 * and owns memory only after success. ERR_END if there is none; ERR_INVALID, whose detail gives the
 * position. */
MUST_CHECK enum err influxql_statement_read(struct token *token,
                                            const struct influxql_params *params,
                                            struct influxql_statement *statement);

/** Free its clauses. A zeroed or already freed statement is allowed. */
void influxql_statement_fini(struct influxql_statement *statement);

/** Whether it changes rows or anything else. */
static inline bool influxql_statement_changes(const struct influxql_statement *statement)
{
    return statement->kind >= INFLUXQL_CREATE_DATABASE || statement->clauses.into != NULL;
}

/** Whether a statement of this kind may remove rows. */
static inline bool influxql_statement_removes(enum influxql_kind kind)
{
    return kind == INFLUXQL_DROP_DATABASE || kind == INFLUXQL_ALTER_POLICY ||
           kind == INFLUXQL_DROP_POLICY ||
           (INFLUXQL_DELETE <= kind && kind <= INFLUXQL_DROP_MEASUREMENT);
}

/** Whether it reads tables. */
static inline bool influxql_statement_reads(const struct influxql_statement *statement)
{
    return INFLUXQL_SHOW_MEASUREMENTS <= statement->kind && statement->kind <= INFLUXQL_SELECT;
}

#endif
