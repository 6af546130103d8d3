#include "node/influxql/influxql.h"

#include "node/influxql/influxql_show.h"
#include "storage/base/check.h"

static bool changes(const struct influxql_statement *statement)
{
    return statement->kind >= INFLUXQL_CREATE_DATABASE;
}

static enum err read_statement(const struct influxql *query, struct token *token,
                               struct influxql_statement *statement)
{
    enum err err = influxql_statement_read(token, statement);

    if (err == ERR_OK && statement->kind == INFLUXQL_SHOW_POLICIES &&
        statement->database[0] == '\0')
        memcpy(statement->database, query->database, sizeof statement->database);
    return err;
}

static void go_on(struct influxql *query)
{
    query->done = query->answer.results == query->count;
    if (query->done)
        influxql_answer_end(&query->answer);
    else
        CHECK(read_statement(query, &query->token, &query->statement) == ERR_OK);
}

enum err influxql_begin(struct influxql *query, struct slice text)
{
    struct token token = token_first(text);
    bool refused = false;
    enum err err;

    if (text.size > INFLUXQL_TEXT_MAX)
        return err_set(ERR_INVALID, "the query has over %d bytes: send its statements in parts",
                       (int)INFLUXQL_TEXT_MAX);
    query->token = token;
    while ((err = influxql_statement_read(&token, &query->statement)) == ERR_OK) {
        query->count++;
        query->changes = query->changes || changes(&query->statement);
        refused = refused || query->statement.kind == INFLUXQL_REFUSED;
    }
    /* Where a refused statement ends is a guess, since a pattern may have a semicolon. Nothing
     * behind it runs. */
    if (err != ERR_END && !refused)
        return err_wrap(err, "error parsing query");
    go_on(query);
    return ERR_OK;
}

static unsigned roles_for(const struct influxql_statement *statement)
{
    if (!changes(statement))
        return ACCESS_READER | ACCESS_WRITER;
    /* Telegraf sends it at each start, with the token that it writes with. */
    if (statement->kind == INFLUXQL_CREATE_DATABASE && !statement->has_duration &&
        statement->name[0] == '\0')
        return ACCESS_WRITER;
    return ACCESS_ADMIN;
}

enum err influxql_judge(const struct influxql *query, bool all, influxql_judge_cb judge, void *ctx)
{
    struct influxql_statement statement = query->statement;
    struct token token = query->token;
    enum err err;

    do {
        err = judge(ctx, roles_for(&statement),
                    (struct slice){statement.database, strlen(statement.database)});
    } while (err == ERR_OK && all && read_statement(query, &token, &statement) == ERR_OK);
    return err;
}

static void succeed(struct influxql *query)
{
    influxql_answer_result(&query->answer, query->plan.warning, "");
    go_on(query);
}

const struct message_database *influxql_step(struct influxql *query,
                                             const struct influxql_site *site)
{
    const struct influxql_statement *statement = &query->statement;
    enum err err;

    CHECK(!query->done);
    query->plan = (struct influxql_plan){0};
    if (statement->kind == INFLUXQL_REFUSED)
        err = err_set(ERR_INVALID, "%s is not supported: %s", statement->title, statement->instead);
    else if (changes(statement))
        err = influxql_admin_plan(statement, site, &query->plan);
    else
        err = influxql_show(statement, site, &query->answer);
    if (err != ERR_OK)
        influxql_fail(query, err_detail());
    else if (query->plan.order.op == 0)
        succeed(query);
    else
        return &query->plan.order;
    return NULL;
}

void influxql_ordered(struct influxql *query)
{
    CHECK(query->plan.order.op != 0);
    if (!query->plan.more)
        succeed(query);
}

void influxql_fail(struct influxql *query, const char *error)
{
    CHECK(!query->done);
    influxql_answer_result(&query->answer, "", error);
    while (query->answer.results < query->count)
        influxql_answer_result(&query->answer, "", "not executed");
    go_on(query);
}
