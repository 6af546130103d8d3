/* Whichever tables fail, a step covers each of the others exactly once. */
#include "node/rollups/compute/rollup_tables.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { TABLES = 100 };

static char names[TABLES][8];
static struct job_table tables[TABLES];
static unsigned computed[TABLES], attempts;
static struct err_note error;

/* Run one step in which the tables fail whose numbers are multiples of `every`, from `first` on.
 * Returns whether it has reached its end. */
static bool run_step(unsigned first, unsigned every)
{
    static struct rollup_tables chosen;
    const struct job_schema schema = {.tables = tables, .table_count = TABLES};
    struct influxql_expr exprs[TABLES];
    struct influxql_source sources[TABLES];
    struct continuous_query_source read[TABLES];
    const struct continuous_query query = {
        .stored.source = {"raw", 3}, .sources = read, .source_count = TABLES};
    bool fails;

    for (unsigned i = 0; i < TABLES; i++) {
        (void)snprintf(names[i], sizeof names[i], "t%02u", i);
        tables[i] = (struct job_table){.database = "raw", .name = names[i]};
        exprs[i] = (struct influxql_expr){.kind = INFLUXQL_NAME, .text = names[i]};
        sources[i] = (struct influxql_source){.table = &exprs[i]};
        read[i] = (struct continuous_query_source){.source = &sources[i]};
        computed[i] = 0;
    }
    attempts = 0;
    do {
        rollup_tables_choose(&chosen, &query, &schema);
        attempts++;
        fails = false;
        for (unsigned i = first; i < TABLES; i += every)
            fails |= rollup_tables_has(&chosen, names[i]);
        for (unsigned i = 0; i < TABLES && !fails; i++)
            computed[i] += rollup_tables_has(&chosen, names[i]);
    } while (fails ? rollup_tables_fail(&chosen, err_set(ERR_LIMIT, "too large"))
                   : rollup_tables_advance(&chosen));
    error.code = ERR_OK;
    rollup_tables_end(&chosen, &error);
    return !fails;
}

Test(rollup_tables, a_step_without_a_failure_has_one_attempt)
{
    cr_assert(run_step(TABLES, 1));
    cr_assert(attempts == 1 && error.code == ERR_OK && computed[0] == 1 &&
              computed[TABLES - 1] == 1);
}

Test(rollup_tables, one_table_is_found_in_few_attempts_and_is_named)
{
    for (unsigned bad = 0; bad < TABLES; bad++) {
        char expected[64];

        cr_assert(run_step(bad, TABLES));
        for (unsigned i = 0; i < TABLES; i++)
            cr_assert_eq(computed[i], i != bad);
        cr_assert_leq(attempts, 20);
        (void)snprintf(expected, sizeof expected, "left out table \"t%02u\": too large", bad);
        cr_assert_str_eq(error.detail, expected);
    }
}

Test(rollup_tables, many_tables_are_counted_and_too_many_fail_the_query)
{
    cr_assert(run_step(1, 2));
    for (unsigned i = 0; i < TABLES; i++)
        cr_assert_eq(computed[i], i % 2 == 0);
    cr_assert_not_null(strstr(error.detail, "left out tables \"t01\", \"t03\", "), "%s",
                       error.detail);
    cr_assert_not_null(strstr(error.detail, " and 42 more: too large"), "%s", error.detail);
    cr_assert_not(run_step(0, 1));
}
