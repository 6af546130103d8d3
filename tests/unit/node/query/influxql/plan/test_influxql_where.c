#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "node/query/influxql/plan/influxql_where.h"

/* Describe the query for a table with the field f, at the time 1000. */
static void translate(const char *text, FILE *out)
{
    static const char *const ops[] = {"=", "!=", [QUERY_FINDS] = "=~", "!~"};
    struct job_table table = {"d", "t", &(struct job_field){"f", FIELD_FLOAT}, 1};
    struct token token = token_first((struct slice){text, strlen(text)});
    struct job_env env = {.now_ns = 1000, .memory.limit = 1 << 20};
    struct influxql_statement statement;
    struct influxql_response response = {0};
    struct influxql_job with = {.statement = &statement, .response = &response, .env = &env};
    struct influxql_where where;
    struct query query = {0};
    void *memory;

    cr_assert_eq(influxql_statement_read(&token, NULL, &statement), ERR_OK);
    cr_assert_eq(influxql_where_split(&with, statement.clauses.where, NULL, &where), ERR_OK);
    cr_assert_eq(influxql_where_put(&with, &where, &table, &query, &memory), ERR_OK);
    if (influxql_where_has_time(&where))
        fprintf(out, "[%" PRId64 ",%" PRId64 ") ", query.from_ns, query.to_ns);
    for (uint32_t i = 0; i < query.where_count; i++)
        fprintf(out, "%s%s%s ", query.where[i].name, ops[query.where[i].op], query.where[i].value);
    fputs(query.filter.size > 0 ? "filter " : "", out);
    cr_assert_eq(response.warning_count, 0);
    job_memory_free(&env.memory, memory);
    cr_assert_eq(env.memory.used, 0);
    influxql_statement_fini(&statement);
}

Test(influxql_where, only_a_stored_continuous_query_spreads_its_time_range_over_or)
{
    struct token token = token_first(
        slice_from_text("SELECT f INTO u FROM t WHERE a = 'x' OR a = 'y' AND time = 5"));
    struct job_env env = {.now_ns = 1000};
    struct influxql_statement statement;
    struct influxql_job with = {.statement = &statement, .env = &env};
    struct influxql_pin pin = {.to_ns = 1000};
    struct influxql_where where;

    cr_assert_eq(influxql_statement_read(&token, NULL, &statement), ERR_OK);
    cr_assert_eq(influxql_where_split(&with, statement.clauses.where, NULL, &where), ERR_INVALID);
    with.pin = &pin;
    cr_assert_eq(influxql_where_split(&with, statement.clauses.where, NULL, &where), ERR_OK);
    cr_assert(where.from_ns == 5 && !where.filters_time);
    influxql_statement_fini(&statement);
}

Test(influxql_where, what_the_index_can_do_is_not_left_to_the_filter)
{
    static const char *const cases[][2] = {
        {"time > now() - 1u * 0.5 AND now() >= time", "[501,1001) "},
        {"time = '1677-09-21T00:12:43.145224194Z'", "[-9223372036854775806,-9223372036854775805) "},
        {"time > 9223372036854775807", "[9223372036854775807,9223372036854775807) "},
        {"(a = 'x' AND time = 5) AND (f > 1 AND 'y' != b)", "[5,6) a=x b!=y filter "},
        {"a =~ /^x\\.y$/ AND b !~ /^x.y$/ AND c =~ /^x\\$/", "a=x.y b!~^x.y$ c=~^x\\$ "},
        {"a = 'x|y' OR a = '' OR a = '('", "a=~^(x\\|y||\\()$ "},
        {"a != 'x' AND a != 'y'", "a!~^(x|y)$ "},
        {"a != 'x' OR a != 'y'", "filter "},
        {"(a = 'x' OR b = 'y') AND f::tag = 'z'", "f=z filter "},
        {"a = \"x\"", "filter "},
        {"a = b::tag OR a = f", "filter "},
        {"time = 3 OR time = 7", "[3,8) filter "},
        {"time > 2 AND (time < 5 OR time < 9) AND a = 'x'", "[3,9) a=x "},
        {"time > 8 AND time < 2 OR time = 5", "[5,6) "},
        {"a = 'x' AND time = 5 OR a = 'y' AND time = 5", "[5,6) a=~^(x|y)$ "},
        {"(a = 'x' OR a = 'y') AND time = 5", "[5,6) a=~^(x|y)$ "},
        {"a = 'x' OR (a = 'y' AND time = 5)", "[-9223372036854775808,9223372036854775807) filter "},
    };
    char text[100], found[100];

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        FILE *out = fmemopen(found, sizeof found, "w");

        (void)snprintf(text, sizeof text, "SELECT f FROM t WHERE %s", cases[i][0]);
        translate(text, out);
        fclose(out);
        cr_expect_str_eq(found, cases[i][1], "%s gives %s", text, found);
    }
}
