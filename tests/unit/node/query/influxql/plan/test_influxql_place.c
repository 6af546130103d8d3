/* A response that is resumed after each piece must equal one that is not interrupted. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

enum { NOW_NS = 1000, CELL_PADDING = 500 }; /* With the padding, a piece has some dozen rows. */

static struct query_rig *rig;
static struct bytes place;
static char error[ERR_DETAIL_MAX];

static void put_series(struct influxql_response *response, const struct influxql_series *series)
{
    bytes_put_slice(response->out, series->name);
    for (uint32_t i = 0; i < series->tag_count; i++)
        bytes_put_slice(response->out, series->tags[i].value);
    bytes_put(response->out, (char[8 * CELL_PADDING]){0}, 8 * CELL_PADDING);
}

static void put_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    for (uint32_t i = 0; i < response->column_count; i++) {
        if (cells[i].type == FIELD_STRING)
            bytes_put_slice(response->out, cells[i].text);
        else if (cells[i].type != INFLUXQL_CELL_NULL)
            bytes_put_u64(response->out, cells[i].bits);
        bytes_put(response->out, (char[CELL_PADDING]){0}, CELL_PADDING);
    }
}

static void put_result(struct influxql_response *response, enum err code, const char *text)
{
    bytes_put_u8(response->out, (uint8_t)code);
    (void)snprintf(error, sizeof error, "%s", text);
}

static void put_end(struct influxql_response *response)
{
    (void)response;
}

static const struct influxql_form form = {put_series, put_row, put_result, .end = put_end};

/* Run from `place` on, and replace it by the next one. */
static enum err run(const char *text, bool has_places, int64_t now_ns, struct bytes *out)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style.form = &form,
                                       .has_places = has_places,
                                       .place = bytes_slice(&place)};
    struct job *job;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    bytes_clear(&place);
    return query_rig_run(rig, job, now_ns, out);
}

/* Returns how often it has resumed. Time passes meanwhile. */
static int compare(const char *text)
{
    struct bytes whole = {0}, parts = {0};
    int count = 0;

    cr_assert_eq(run(text, false, NOW_NS, &whole), ERR_OK);
    cr_assert_str_empty(error, "%s: %s", text, error);
    do
        cr_assert_eq(run(text, true, NOW_NS + 10 * count++, &parts), ERR_OK);
    while (place.size > 0);
    cr_assert(slice_equal(bytes_slice(&whole), bytes_slice(&parts)), "%s: %s", text, error);
    bytes_fini(&whole);
    bytes_fini(&parts);
    return count - 1;
}

static void set_up(void)
{
    uint64_t chance = seed_of_run("place");
    struct bytes lines = {0};

    rig = query_rig_new(3);
    query_rig_stop_at_place(rig, &place);
    for (int i = 0; i < 1200; i++) {
        char line[100];

        (void)snprintf(line, sizeof line, "%c,a=%d,b=%d %s=%d %d\n", "ttu"[i % 3],
                       (int)seed_below(&chance, 4), (int)seed_below(&chance, 8),
                       seed_below(&chance, 3) ? "v" : "w", i, (int)seed_below(&chance, 40));
        bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "db", bytes_slice(&lines));
    query_rig_write(rig, "other", bytes_slice(&lines));
    bytes_fini(&lines);
}

static void tear_down(void)
{
    query_rig_free(rig);
    bytes_fini(&place);
}

TestSuite(influxql_place, .init = set_up, .fini = tear_down);

Test(influxql_place, every_row_comes_once)
{
    static const char *const selects[] = {
        "SELECT v, a::tag, b::tag FROM t", "SELECT v, w FROM /./ GROUP BY a",
        "SELECT v * 2, row() FROM t, u WHERE time > now() - 990ns GROUP BY a, b fill(7)"};
    static const char *const ends[] = {"", "ORDER BY time DESC", "LIMIT 100 OFFSET 3",
                                       "ORDER BY time DESC LIMIT 60"};

    for (size_t i = 0; i < 3 * 4; i++) {
        char text[200];

        (void)snprintf(text, sizeof text, "%s %s", selects[i / 4], ends[i % 4]);
        cr_assert_gt(compare(text), 0, "%s", text);
    }
    cr_assert_gt(compare("SELECT * FROM t GROUP BY *"), 0);
    cr_assert_gt(compare("SELECT v FROM t GROUP BY a, b LIMIT 1"), 0);
}

/* Shards send all fields for such a list, so the job drops rows from its runs. */
Test(influxql_place, rows_without_a_selected_field_do_not_shift_it)
{
    struct bytes line = {0}, text = {0};

    bytes_put_text(&line, "t v=1");
    bytes_put_text(&text, "SELECT v");
    for (int i = 0; i < QUERY_FIELDS_MAX; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, ",f%d", i);
        bytes_put_text(&text, name);
        bytes_put_text(&line, name);
        bytes_put_text(&line, "=1");
    }
    bytes_put_text(&line, " 0\n");
    bytes_put(&text, " FROM t LIMIT 40", sizeof " FROM t LIMIT 40");
    query_rig_write(rig, "db", bytes_slice(&line));
    cr_assert_eq(compare((const char *)text.data), 40);
    bytes_fini(&line);
    bytes_fini(&text);
}

Test(influxql_place, a_statement_with_other_state_has_none)
{
    cr_assert_eq(compare("SELECT v, w FROM t fill(previous)"), 0);
    cr_assert_eq(compare("SELECT v FROM t GROUP BY a SLIMIT 3"), 0);
    cr_assert_eq(compare("SELECT difference(v) FROM t GROUP BY *"), 0);
    cr_assert_eq(compare("SELECT max(v) FROM t GROUP BY *"), 0);
    cr_assert_eq(compare("SELECT v FROM (SELECT v FROM t)"), 0);
    cr_assert_eq(compare("SELECT v FROM db..t, other..t"), 0);
    cr_assert_eq(compare("SELECT v FROM t; SELECT v FROM u"), 0);
}

Test(influxql_place, it_is_refused_where_it_does_not_belong)
{
    struct bytes out = {0};

    cr_assert_eq(run("SELECT * FROM t", true, NOW_NS, &out), ERR_OK);
    query_rig_write(rig, "db", slice_from_text("t new=1 1\n"));
    cr_assert_eq(run("SELECT * FROM t", true, NOW_NS, &out), ERR_OK);
    cr_assert_not_null(strstr(error, "its columns have changed"), "%s", error);

    cr_assert_eq(run("SELECT v FROM t", true, NOW_NS, &out), ERR_OK);
    cr_assert_eq(run("SELECT v INTO x FROM t", true, NOW_NS, &out), ERR_INVALID);
    cr_assert_eq(run("SELECT v FROM t", true, NOW_NS, &out), ERR_OK);
    place.size--;
    cr_assert_eq(run("SELECT v FROM t", true, NOW_NS, &out), ERR_INVALID);
    bytes_fini(&out);
}
