/*
 * influxql_statement.h - one statement of InfluxQL, read from tokens.
 *
 *     CREATE DATABASE d [WITH options]         CREATE RETENTION POLICY r ON d options
 *     DROP DATABASE d                          ALTER RETENTION POLICY r ON d options
 *     SHOW DATABASES                           DROP RETENTION POLICY r ON d
 *     SHOW USERS, GRANTS FOR u, ...            SHOW RETENTION POLICIES [ON d]
 *
 * Options come in any order, each once. The other statements of InfluxDB 1.8 are known by their
 * first words, so that they can be refused by name; their rest is passed over up to a semicolon.
 *
 * Thread   Any.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_STATEMENT_H
#define NODE_INFLUXQL_INFLUXQL_STATEMENT_H

#include "node/query/token.h"

enum influxql_kind {
    INFLUXQL_REFUSED,
    INFLUXQL_SHOW_DATABASES,
    INFLUXQL_SHOW_POLICIES,
    INFLUXQL_SHOW_USERS,
    INFLUXQL_SHOW_GRANTS,
    INFLUXQL_SHOW_CONTINUOUS,
    INFLUXQL_SHOW_SUBSCRIPTIONS,
    INFLUXQL_CREATE_DATABASE, /* From here on they change something. */
    INFLUXQL_DROP_DATABASE,
    INFLUXQL_CREATE_POLICY,
    INFLUXQL_ALTER_POLICY,
    INFLUXQL_DROP_POLICY,
};

struct influxql_statement {
    enum influxql_kind kind;
    const char *title;   /* Static: its first words. */
    const char *instead; /* Static. For INFLUXQL_REFUSED: what works. */
    bool has_duration, is_default;
    uint64_t duration_ns;             /* 0: for ever. */
    char database[NAME_SIZE_MAX + 1]; /* "": none is named. */
    char name[NAME_SIZE_MAX + 1];     /* Of the policy or the user; "": none is named. */
};

/** Read the next statement. ERR_END: there is none; ERR_INVALID names the place. */
MUST_CHECK enum err influxql_statement_read(struct token *token,
                                            struct influxql_statement *statement);

#endif
