/* Queries read only rows of the run, and the overview costs the same however long the run is. */
#include "loadgen/queries.h"

#include <criterion/criterion.h>
#include <unistd.h>

enum { START_NS = 1000000, SERIES = 50 };

static struct workload workload;
static struct queries_texts texts;

static struct millrace_query make(enum plan_workload kind, uint64_t number, uint64_t rows)
{
    struct plan plan = {.workload = kind, .series = SERIES, .fields = 10, .writers = 2};

    workload_init(&workload, &plan, START_NS);
    return queries_make(&workload, number, rows, START_NS + (int64_t)rows - 1, &texts);
}

Test(queries, the_latest_value_is_that_of_a_series_that_has_rows)
{
    uint64_t chosen = 0;

    for (uint64_t turn = 0; turn < 200; turn++) {
        struct millrace_query query =
            make(WORKLOAD_TSBS, turn * RESULT_QUERY_KINDS + RESULT_QUERY_LATEST, 8);

        cr_assert(query.last && query.agg == NULL && query.where_count == 1);
        cr_assert_str_eq(query.where[0].tag, "hostname");
        chosen |= UINT64_C(1) << workload_series_of(&workload, query.where[0].value);
    }
    cr_assert_eq(chosen, 0xff);
}

Test(queries, a_chart_has_about_a_hundred_points_over_the_run)
{
    struct millrace_query query = make(WORKLOAD_LATE, RESULT_QUERY_CHART, 1000000);

    cr_assert(query.from_ns == START_NS && query.to_ns == START_NS + 1000000);
    cr_assert_eq(query.every_ns, 10001);
    cr_assert_eq(query.where_count, 2);
    cr_assert_str_eq(query.where[1].value, workload.run);
}

Test(queries, an_overview_reads_the_newest_rows_of_all_series)
{
    struct millrace_query query = make(WORKLOAD_ROWS, RESULT_QUERY_OVERVIEW, 7);

    cr_assert(query.where_count == 0 && query.from_ns == START_NS && query.to_ns == START_NS + 7);
    query = make(WORKLOAD_ROWS, RESULT_QUERY_OVERVIEW, 900000000);
    cr_assert_eq(query.to_ns - query.from_ns, 100001);
}

/* ---- Against a site that stands in for libmillrace ---- */

static struct run_writer writer = {.rows = 1};
static struct run run = {.plan = {.series = 1, .fields = 1, .writers = 1, .queries = 100000},
                         .writers = &writer,
                         .end_ns = UINT64_MAX,
                         .gate = PTHREAD_MUTEX_INITIALIZER};
static struct result_queries found;
static atomic_uint opened, calls, charts;

enum millrace_code millrace_open_as(const struct millrace_options *options,
                                    const struct millrace_login *login, struct millrace **ret)
{
    (void)options, (void)login, (void)ret;
    return opened++ < 3 ? MILLRACE_OK : MILLRACE_UNAVAILABLE;
}

enum millrace_code millrace_close(struct millrace *m)
{
    (void)m;
    return MILLRACE_OK;
}

enum millrace_code millrace_query(struct millrace *m, const struct millrace_query *query,
                                  struct millrace_result **ret_result)
{
    (void)m, (void)ret_result;
    calls++;
    charts += query->every_ns > 0;
    return query->every_ns > 0 ? MILLRACE_LIMIT : MILLRACE_OK;
}

const char *millrace_last_error(const struct millrace *m)
{
    (void)m;
    return "too large";
}

size_t millrace_result_rows(const struct millrace_result *result)
{
    (void)result;
    return 1;
}

void millrace_result_free(struct millrace_result *result)
{
    (void)result;
}

Test(queries, each_query_is_timed_or_counted_as_an_error)
{
    struct queries *queries;

    workload_init(&run.workload, &run.plan, START_NS);
    queries = queries_start(&run, &found);
    while (calls < 30)
        (void)usleep(1000);
    queries_stop(queries);
    cr_assert_gt(charts, 0);
    cr_assert_eq(found.errors, charts + 1, "the fourth reader could not connect");
    cr_assert_str_eq(found.last_error, "too large");
    cr_assert_eq(histogram_count(&found.latency[RESULT_QUERY_CHART]), 0);
    cr_assert_eq(histogram_count(&found.latency[RESULT_QUERY_LATEST]) +
                     histogram_count(&found.latency[RESULT_QUERY_OVERVIEW]),
                 calls - charts);
}
