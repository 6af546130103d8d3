/*
 * influxql.h - a query from its text to its answer, statement by statement. It never waits: what
 * takes time is an order, which the caller carries out.
 *
 *     influxql_begin() --> influxql_step() --an order--> influxql_ordered() --.
 *                           ^     |                                           |
 *                           '-----+---------------- until `done` <------------'
 *
 * Nothing runs unless all statements parse, and the asker has the roles for all. After the first
 * that fails, the others are "not executed".
 *
 * Thread   One.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_H
#define NODE_INFLUXQL_INFLUXQL_H

#include "node/influxql/influxql_admin.h"
#include "node/influxql/influxql_answer.h"

enum { INFLUXQL_TEXT_MAX = 64 * 1024 };

/** Zeroed, with `database` and the form of `answer` filled in, it is ready to begin. */
struct influxql {
    char database[NAME_SIZE_MAX + 1]; /* For statements that name none; "": there is none. */
    struct influxql_answer answer;
    uint32_t count;                      /* Number of statements. */
    bool changes;                        /* One of them changes something. */
    bool done;                           /* The answer is complete. */
    struct influxql_statement statement; /* The current one. */
    struct token token;                  /* What follows it. */
    struct influxql_plan plan;           /* Of the last step. */
};

/** Check the text, which is borrowed until the end. ERR_INVALID. */
MUST_CHECK enum err influxql_begin(struct influxql *query, struct slice text);

/** Whether the asker has one of the roles for a database; an empty name stands for none. */
typedef enum err (*influxql_judge_cb)(void *ctx, unsigned roles, struct slice database);
/** Ask for the rights of the current statement, or of all that are left. Returns the first error of
 * `judge`. A plain CREATE DATABASE passes for a writer, so its order has to be judged as well. */
MUST_CHECK enum err influxql_judge(const struct influxql *query, bool all, influxql_judge_cb judge,
                                   void *ctx);

/** Answer the current statement, or return the order that it needs, borrowed until the next step.
 * The step is repeated unless one of the next two functions is called. */
const struct message_database *influxql_step(struct influxql *query,
                                             const struct influxql_site *site);
/** The order is carried out. */
void influxql_ordered(struct influxql *query);
/** The current statement has failed. This completes the answer. */
void influxql_fail(struct influxql *query, const char *error);

#endif
