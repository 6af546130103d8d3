/* Statements over many series and tables. Pages, ranges and batches must give the response that
 * results from listing everything at once and querying each table by itself. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/query/promql/promql_list.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

struct trial {
    bool is_plain;         /* It is that reference. */
    uint64_t memory_bytes; /* 0: the rig's. */
    uint32_t page;         /* The most items that a shard returns at once; 0: the job decides. */
    /* Counted by the run: */
    uint32_t requests, ranges, items_max;
};

static enum err observe(void *ctx, struct job_env *env, enum job_next next)
{
    struct trial *trial = ctx;

    if (trial->memory_bytes > 0)
        env->memory.limit = trial->memory_bytes;
    for (uint32_t i = 0; next == JOB_REQUEST && i < env->request_count; i++) {
        struct query *query = &env->requests[i].query;

        if (trial->is_plain)
            query->list = (struct query_list){0};
        if (trial->page > 0 && query->list.count > trial->page)
            query->list.count = trial->page;
        trial->requests++;
        trial->items_max =
            query->list.count > trial->items_max ? query->list.count : trial->items_max;
        for (uint32_t at = 0; at < query->where_count; at++)
            trial->ranges += query->where[at].op == QUERY_BETWEEN;
    }
    return ERR_OK;
}

static struct bytes respond(struct query_rig *rig, const char *text, struct trial *trial)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style = {.form = &influxql_text_json, .epoch_ns = 1}};
    struct bytes out = {0};
    struct job *job;

    query_rig_without(trial->is_plain ? "rule.many_tables" : NULL);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, 0, observe, trial, &out), ERR_OK, "%s", text);
    bytes_put_u8(&out, 0);
    return out;
}

static struct trial expect_same(struct query_rig *rig, const char *text, struct trial trial)
{
    struct bytes expected = respond(rig, text, &(struct trial){.is_plain = true});
    struct bytes found = respond(rig, text, &trial);

    cr_assert_null(strstr((const char *)expected.data, "\"error\""), "%s", expected.data);
    cr_assert_eq(strcmp((const char *)found.data, (const char *)expected.data), 0,
                 "%s\n%.900s\n%.900s", text, found.data, expected.data);
    bytes_fini(&expected);
    bytes_fini(&found);
    return trial;
}

static void write_lines(struct query_rig *rig, struct bytes *lines)
{
    query_rig_write(rig, "db", (struct slice){(const char *)lines->data, lines->size});
    bytes_fini(lines);
}

/* ---- Many series ----------------------------------------------------------------------------- */

/* With `signs`, values have bytes whose escapes sort differently than they do. */
static void put_tag(struct bytes *lines, uint64_t *chance, const char *name, uint64_t size_max,
                    bool signs)
{
    static const char *const letters[] = {"0", "A", "a", "b", "z", "\\ ", "\\,", "\\=", "!"};

    if (seed_below(chance, 8) == 0)
        return;
    bytes_put_text(lines, name);
    for (uint64_t size = 1 + seed_below(chance, size_max); size > 0; size--)
        bytes_put_text(lines, letters[seed_below(chance, signs ? 9 : 5)]);
}

/* Two runs of the catalog, and series that are not sealed. */
static struct query_rig *make_series(uint64_t *chance, uint32_t count, unsigned signs)
{
    struct query_rig *rig = query_rig_new(2);

    for (int round = 0; round < 3; round++) {
        struct bytes lines = {0};

        for (uint32_t i = 0; i < (round == 0 ? count : count / 8); i++) {
            char rest[64];

            bytes_put_text(&lines, round > 0 && seed_below(chance, 4) == 0 ? "u" : "t");
            put_tag(&lines, chance, ",dc=", 1, signs & 1);
            put_tag(&lines, chance, ",host=", 7, signs & 2);
            put_tag(&lines, chance, ",rack=", 2, false);
            (void)snprintf(rest, sizeof rest, " v=%u %u\n", i, i % 10);
            bytes_put_text(&lines, rest);
        }
        write_lines(rig, &lines);
        if (round < 2)
            query_rig_seal(rig);
    }
    return rig;
}

Test(many_series, pages_of_any_size_form_the_whole_list)
{
    static const char *const texts[] = {
        "SHOW SERIES",
        "SHOW SERIES FROM t WHERE dc != 'a' LIMIT 70 OFFSET 9",
        "SHOW SERIES EXACT CARDINALITY",
        "SHOW SERIES WHERE dc = 'a' OR rack =~ /b/",
        "SHOW TAG VALUES WITH KEY = host",
        "SHOW TAG VALUES WITH KEY =~ /./ WHERE rack =~ /^[ab]/ LIMIT 30",
        "SHOW TAG VALUES FROM u WITH KEY = host WHERE value =~ /a/ OR dc = 'z'",
    };
    uint64_t chance = seed_of_run("many_series pages");

    for (unsigned signs = 0; signs < 4; signs++) {
        struct query_rig *rig = make_series(&chance, 400, signs);

        for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
            (void)expect_same(rig, texts[i], (struct trial){0});
            (void)expect_same(rig, texts[i],
                              (struct trial){.page = 3 + (uint32_t)seed_below(&chance, 40)});
        }
        query_rig_free(rig);
    }
}

Test(many_series, a_limit_goes_to_the_shards)
{
    uint64_t chance = seed_of_run("many_series limit");
    struct query_rig *rig = make_series(&chance, 2000, 0);
    struct trial trial = {0};

    trial = expect_same(rig, "SHOW SERIES LIMIT 5 OFFSET 2", trial);
    trial = expect_same(rig, "SHOW TAG VALUES FROM t WITH KEY = host LIMIT 7", trial);
    cr_assert_eq(trial.requests, 2);
    cr_assert_eq(trial.items_max, 7);
    query_rig_free(rig);
}

Test(many_series, groups_that_do_not_fit_are_cut_by_ranges)
{
    static const char *const texts[] = {
        "SELECT last(v) FROM t GROUP BY host",
        "SELECT sum(v) FROM /./ GROUP BY * ORDER BY time DESC",
        "SELECT max(v) FROM t GROUP BY dc, host ORDER BY time DESC SLIMIT 900 SOFFSET 30",
    };
    uint64_t chance = seed_of_run("many_series groups");
    struct query_rig *rig = make_series(&chance, 6000, 3);

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct trial trial = {.memory_bytes = 400 * 1024, .page = 150};

        trial = expect_same(rig, texts[i], trial);
        cr_assert_gt(trial.ranges, 0);
        cr_assert_lt(trial.requests, 200, "%u", trial.requests);
    }
    query_rig_free(rig);
}

static void expect_label_values(struct query_rig *rig, const char *label, const char *expected)
{
    struct promql_list list = {.scope = {.database = "db", .plain_tables = ""},
                               .kind = PROMQL_LIST_VALUES,
                               .selectors = {"t_v", 4},
                               .last_ms = 1000};
    struct bytes out = {0};
    struct job *job;
    uint64_t bytes;

    (void)snprintf(list.name, sizeof list.name, "%s", label);
    cr_assert_eq(promql_list_new(&list, &bytes, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, 0, &out), ERR_OK, "%s", err_detail());
    bytes_put_u8(&out, 0);
    cr_assert_not_null(strstr((const char *)out.data, expected), "%s", out.data);
    bytes_fini(&out);
}

Test(many_series, the_newest_series_suffice_only_if_they_have_all_values)
{
    struct query_rig *rig = query_rig_new(1);
    struct bytes lines = {0};

    bytes_put_text(&lines, "t,a=0,b=old,c=0 v=1 1\nt,a=0,b=0,c=late v=1 9000000000\n");
    for (unsigned i = 0; i < 5000; i++) {
        char line[64];

        (void)snprintf(line, sizeof line, "t,a=%u,b=0,c=0,id=%u v=1 1\n", i % 2, i);
        bytes_put_text(&lines, line);
        if (i % 5000 == 0)
            write_lines(rig, &lines);
    }
    write_lines(rig, &lines);
    query_rig_seal(rig);
    expect_label_values(rig, "a", "[\"0\",\"1\"]");
    expect_label_values(rig, "b", "[\"0\",\"old\"]");
    expect_label_values(rig, "c", "[\"0\"]");
    query_rig_free(rig);
}

/* ---- Many tables ----------------------------------------------------------------------------- */

enum { TABLES = 60 };

/* `state` is a tag, a field or absent. `v` is a float, an integer or absent; in one table its sum
 * overflows. */
static struct query_rig *make_tables(uint64_t *chance)
{
    static const char *const kinds[] = {",state=on ", ",state=off ", " state=\"on\",", " "};
    struct query_rig *rig = query_rig_new(3);

    for (unsigned round = 0; round < 3; round++) {
        struct bytes lines = {0};

        for (unsigned i = 0; i < 4 * TABLES; i++) {
            unsigned table = i % TABLES, entity = (unsigned)seed_below(chance, 90);
            char line[200];

            (void)snprintf(line, sizeof line, "t%02u,id=e%u%s%s%s=%s%u%s,w=%u %u\n", table, entity,
                           table == 7 ? ",only=1" : "", kinds[table / 5 % 4],
                           table % 11 == 3 ? "x" : "v", table == 50 ? "900000000000000000" : "",
                           entity % 10, table >= 45 ? "i" : "", i, round * 7 + i % 13);
            bytes_put_text(&lines, line);
        }
        write_lines(rig, &lines);
        if (round < 2)
            query_rig_seal(rig);
    }
    return rig;
}

Test(many_series, tables_give_the_same_together_as_one_by_one)
{
    static const char *const texts[] = {
        "SELECT last(v) FROM /.*/ GROUP BY id",
        "SELECT sum(v), spread(w) FROM /.*/",
        ("SELECT mean(v) FROM /t[1-4]/ WHERE time >= 0 AND time < 30 GROUP BY time(5ns) "
         "ORDER BY time DESC"),
        "SELECT count(v) FROM /.*/ WHERE state = 'on'",
        "SELECT count(w) FROM /.*/ WHERE state != 'on' AND id =~ /1/ AND v > 3",
        "SELECT max(w) FROM /.*/ WHERE id = 'e5' OR _name = 't09' GROUP BY *",
        "SELECT min(w) FROM /.*/ WHERE id != 'e5' GROUP BY id SLIMIT 2 SOFFSET 1",
        "SELECT median(v), first(w) FROM /.*/ WHERE id =~ /^e1/",
        "SELECT * FROM /t[1-5]/ WHERE id = 'e7'",
        "SELECT v FROM /.*/ WHERE id = 'none' AND state = only",
        "SELECT first(v) FROM t01, t02, t04, t46 GROUP BY state",
        "SHOW TAG VALUES WITH KEY = id WHERE state = 'on'",
    };
    uint64_t chance = seed_of_run("many_series tables");
    struct query_rig *rig = make_tables(&chance);

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        (void)expect_same(rig, texts[i], (struct trial){0});
    (void)expect_same(rig, texts[0], (struct trial){.memory_bytes = 100 * 1024});
    query_rig_free(rig);
}

Test(many_series, requests_follow_the_tables_that_match)
{
    uint64_t chance = seed_of_run("many_series requests");
    struct query_rig *rig = make_tables(&chance);
    struct trial trial = {0};

    cr_assert_eq(expect_same(rig, "SELECT last(w) FROM /.*/ GROUP BY *", trial).requests, 2);
    cr_assert_eq(expect_same(rig, "SELECT mean(v) FROM /.*/ WHERE only = '1'", trial).requests, 2);
    cr_assert_eq(expect_same(rig, "SELECT v FROM /.*/ WHERE only = '2'", trial).requests, 1);
    query_rig_free(rig);
}
