/* A site whose catalog has forgotten series and tables, and has reached IDs in the billions, must
 * respond exactly like one that had the same writes and deletes but forgot nothing. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/query/promql/promql_list.h"
#include "node/query/promql/promql_query.h"
#include "tests/support/holes.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

enum { SHARDS = 2, YOUNG = 0, AGED = 1, ROUNDS = 4, HOSTS = 700, END_MS = 100000 };

static struct query_rig *rigs[2];

static void set_up(void)
{
    holes_limit_memory();
    for (int i = 0; i < 2; i++)
        rigs[i] = query_rig_new(SHARDS);
}

static void tear_down(void)
{
    for (int i = 0; i < 2; i++)
        query_rig_free(rigs[i]);
}

TestSuite(holes, .init = set_up, .fini = tear_down);

/* ---- Requests to both sites ------------------------------------------------------------------ */

static struct job *new_statement(const char *text)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style = {.form = &influxql_text_json, .epoch_ns = 1}};
    struct job *job;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    return job;
}

static struct job *new_expression(const char *text)
{
    struct promql_query query = {.scope = {.database = "db", .plain_tables = ""},
                                 .text = slice_from_text(text),
                                 .end_ms = END_MS,
                                 .step_ms = END_MS / 4};
    struct job *job;
    uint64_t bytes;

    cr_assert_eq(promql_query_new(&query, &bytes, &job), ERR_OK);
    return job;
}

/* Lists the values of `host` among the series of a selector. */
static struct job *new_list(const char *text)
{
    struct promql_list list = {.scope = {.database = "db", .plain_tables = ""},
                               .kind = PROMQL_LIST_VALUES,
                               .name = "host",
                               .selectors = {text, strlen(text) + (text[0] != '\0')},
                               .last_ms = END_MS};
    struct job *job;
    uint64_t bytes;

    cr_assert_eq(promql_list_new(&list, &bytes, &job), ERR_OK);
    return job;
}

/* Cut lists and rows into many pages, so that each has to resume. */
static enum err shorten(void *ctx, struct job_env *env, enum job_next next)
{
    (void)ctx;
    for (uint32_t i = 0; next == JOB_REQUEST && i < env->request_count; i++) {
        struct query *query = &env->requests[i].query;

        if (query->list.count > 100)
            query->list.count = 100;
        if (query->slice.bytes > 8192)
            query->slice.bytes = 8192;
    }
    return ERR_OK;
}

static void expect_same(struct job *(*new_job)(const char *), const char *text)
{
    struct bytes out[2] = {{0}};

    for (int i = 0; i < 2; i++) {
        cr_assert_eq(query_rig_run_with(rigs[i], new_job(text), 0, shorten, NULL, &out[i]), ERR_OK,
                     "%s: %s", text, err_detail());
        bytes_put_u8(&out[i], 0);
    }
    cr_assert_null(strstr((const char *)out[YOUNG].data, "\"error\""), "%s", out[YOUNG].data);
    cr_assert(slice_equal(bytes_slice(&out[YOUNG]), bytes_slice(&out[AGED])), "%s\n%.900s\n%.900s",
              text, out[YOUNG].data, out[AGED].data);
    bytes_fini(&out[YOUNG]);
    bytes_fini(&out[AGED]);
}

static void expect_same_results(void)
{
    static const char *const statements[] = {
        "SELECT * FROM /.*/",
        "SELECT v FROM t GROUP BY *",
        "SELECT v FROM t WHERE zone = 'z1' GROUP BY host",
        "SELECT v FROM t WHERE host =~ /7$/ OR v > 900 ORDER BY time DESC LIMIT 50",
        "SELECT count(v), sum(v) FROM t",
        "SELECT sum(v), first(v), last(w) FROM /.*/ WHERE zone != 'z0' GROUP BY zone",
        "SELECT last(v) FROM t GROUP BY *",
        "SELECT median(v) FROM t GROUP BY zone",
        "SHOW SERIES",
        "SHOW MEASUREMENTS WHERE zone = 'z2'",
        "SHOW TAG KEYS",
        "SHOW TAG VALUES FROM t WITH KEY = host",
        "SHOW TAG VALUES WITH KEY = host WHERE zone = 'z1'",
    };

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
        expect_same(new_statement, statements[i]);
    expect_same(new_expression, "sum by (zone) (t_v)");
    expect_same(new_expression, "{__name__=~\".*_v\", host=~\".*11\"}");
    expect_same(new_list, "t_v");
    expect_same(new_list, "");
}

/* ---- Aging ----------------------------------------------------------------------------------- */

/* Write half of the hosts, most of them to `t`. No two rows have the same timestamp. */
static void write_some(uint64_t *chance, unsigned round)
{
    static unsigned time_ms;
    struct bytes lines = {0};

    for (unsigned host = 0; host < HOSTS; host++) {
        char table[16] = "t", line[128];

        if (seed_below(chance, 2) == 0)
            continue;
        if (seed_below(chance, 8) == 0)
            (void)snprintf(table, sizeof table, "u%u", round + (unsigned)seed_below(chance, 2));
        (void)snprintf(line, sizeof line, "%s,host=h%u,zone=z%u v=%u,w=1 %u000000\n", table, host,
                       host % 3, (unsigned)seed_below(chance, 1000), ++time_ms);
        bytes_put_text(&lines, line);
    }
    for (int i = 0; i < 2; i++)
        query_rig_write(rigs[i], "db", bytes_slice(&lines));
    bytes_fini(&lines);
}

static void delete_some(unsigned round)
{
    char text[160];

    (void)snprintf(text, sizeof text,
                   "DELETE FROM t WHERE host =~ /%u$/; DROP MEASUREMENT u%u; "
                   "DELETE FROM t WHERE zone = 'z%u' AND time < %ums",
                   round, round, round % 3, 300 * round + 100);
    expect_same(new_statement, text);
}

static uint32_t count_series(int site)
{
    uint32_t series = 0;

    for (uint32_t shard = 0; shard < SHARDS; shard++)
        series += catalog_series(query_rig_shard(rigs[site], shard)->store->catalog);
    return series;
}

/* The rig never compacts, so its segments keep the hidden rows of all forgotten series. */
Test(holes, change_no_result)
{
    uint64_t chance = seed_of_run("holes");

    for (unsigned round = 0; round < ROUNDS; round++) {
        write_some(&chance, round);
        for (uint32_t shard = 0; shard < SHARDS; shard++)
            holes_skip(query_rig_shard(rigs[AGED], shard), 1000000000, 250000000);
        write_some(&chance, round);
        expect_same_results();
        delete_some(round);
        for (uint32_t shard = 0; shard < SHARDS; shard++)
            holes_forget(query_rig_shard(rigs[AGED], shard));
        cr_assert_lt(count_series(AGED), count_series(YOUNG));
        expect_same_results();
        query_rig_seal(rigs[AGED]);
        expect_same_results();
    }
}
