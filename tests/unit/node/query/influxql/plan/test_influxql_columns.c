/* The limits of planning. A statement that exceeds one fails and names it. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "node/query/influxql/influxql.h"
#include "tests/support/query_rig.h"
#include "tests/unit/client/common/net/clk_fake.h"

enum { FIELDS = 60, STEP_BYTES = 1024, SPARE_BYTES_MAX = 8 << 20 };

static enum err result;
static char error[ERR_DETAIL_MAX];
static int64_t thread_ms, ms_per_reading;

int64_t clk_thread_ms(void)
{
    return thread_ms += ms_per_reading;
}

static void put_series(struct influxql_response *response, const struct influxql_series *series)
{
    bytes_put_slice(response->out, series->name);
}

static void put_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    for (uint32_t i = 0; i < response->column_count; i++) {
        if (cells[i].type != FIELD_STRING && cells[i].type != INFLUXQL_CELL_NULL)
            bytes_put_u64(response->out, cells[i].bits);
    }
}

static void put_result(struct influxql_response *response, enum err code, const char *text)
{
    (void)response;
    result = code;
    (void)snprintf(error, sizeof error, "%s", text);
}

static void put_end(struct influxql_response *response)
{
    (void)response;
}

/* The first request is the lookup of the schema, which comes between parsing and planning. */
static enum err lower_limit(void *spare_bytes, struct job_env *env, enum job_next request)
{
    uint64_t limit = env->memory.used + *(uint64_t *)spare_bytes;

    (void)request;
    if (limit < env->memory.limit)
        env->memory.limit = limit;
    return ERR_OK;
}

static enum err run(struct query_rig *rig, const char *text, uint64_t spare_bytes,
                    struct bytes *out)
{
    static const struct influxql_form form = {put_series, put_row, put_result, .end = put_end};
    struct influxql_request request = {
        .text = slice_from_text(text), .database = {"db", 2}, .style.form = &form};
    struct job *job;
    enum err err;

    bytes_clear(out);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    err = query_rig_run_with(rig, job, 1000, lower_limit, &spare_bytes, out);
    if (err != ERR_OK)
        (void)snprintf(error, sizeof error, "%s", err_detail());
    return err != ERR_OK ? err : result;
}

/* The table `m` has one row with so many fields. */
static struct query_rig *rig_with_fields(int count, const char *value)
{
    struct query_rig *rig = query_rig_new(1);
    struct bytes line = {0};

    bytes_put_text(&line, "m,host=a ");
    for (int i = 0; i < count; i++) {
        char field[128];

        (void)snprintf(field, sizeof field, "%sf%080d=%s", i > 0 ? "," : "", i, value);
        bytes_put_text(&line, field);
    }
    bytes_put_text(&line, " 1\n");
    query_rig_write(rig, "db", bytes_slice(&line));
    bytes_fini(&line);
    return rig;
}

Test(influxql_columns, a_plan_that_does_not_fit_fails_and_leaves_no_column_out)
{
    static const char *const statements[] = {"SELECT * FROM m", "SELECT mean(*), max(*) FROM m"};
    struct query_rig *rig = rig_with_fields(FIELDS, "7");
    struct bytes whole = {0}, limited = {0};

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        uint64_t spare_bytes = 0;
        enum err err;

        cr_assert_eq(run(rig, statements[i], SPARE_BYTES_MAX, &whole), ERR_OK, "%s", error);
        cr_assert_geq(whole.size, FIELDS * sizeof(uint64_t));
        while ((err = run(rig, statements[i], spare_bytes, &limited)) != ERR_OK) {
            cr_assert_eq(err, ERR_LIMIT, "%s: %s", statements[i], error);
            cr_assert_not_null(strstr(error, "limits.query_bytes"), "%s", error);
            spare_bytes += STEP_BYTES + spare_bytes / 16;
            cr_assert_lt(spare_bytes, SPARE_BYTES_MAX);
        }
        cr_assert_gt(spare_bytes, 0);
        cr_assert(slice_equal(bytes_slice(&limited), bytes_slice(&whole)), "%s", statements[i]);
    }
    bytes_fini(&limited);
    bytes_fini(&whole);
    query_rig_free(rig);
}

Test(influxql_columns, a_slow_machine_limits_only_regular_expressions)
{
    struct query_rig *rig = rig_with_fields(FIELDS, "7");
    struct bytes out = {0};

    ms_per_reading = 1000;
    cr_assert_eq(run(rig, "SELECT last(*) FROM m GROUP BY *", SPARE_BYTES_MAX, &out), ERR_OK, "%s",
                 error);
    cr_assert_geq(out.size, FIELDS * sizeof(uint64_t));

    /* One expression stays within the limit, but the times of all add up. */
    ms_per_reading = 40;
    cr_assert_eq(run(rig, "SELECT /1$/ FROM m", SPARE_BYTES_MAX, &out), ERR_OK, "%s", error);
    cr_assert_eq(run(rig, "SELECT /1$/, /2$/ FROM m", SPARE_BYTES_MAX, &out), ERR_LIMIT);
    cr_assert_not_null(strstr(error, "fewer or simpler regular expressions"), "%s", error);
    bytes_fini(&out);
    query_rig_free(rig);
}

/* Strings have no mean, so the limit on columns does not end this statement. */
Test(influxql_columns, wildcards_that_stand_for_no_column_are_limited_too)
{
    struct query_rig *rig = rig_with_fields(1000, "\"text\"");
    struct bytes text = {0}, out = {0};

    bytes_put_text(&text, "SELECT mean(*)");
    for (int i = 0; i < 2000; i++)
        bytes_put_text(&text, ",mean(*)");
    bytes_put_text(&text, " FROM m");
    bytes_put_u8(&text, 0);
    cr_assert_eq(run(rig, (const char *)text.data, SPARE_BYTES_MAX, &out), ERR_LIMIT);
    cr_assert_not_null(strstr(error, "use fewer, or name the fields"), "%s", error);
    bytes_fini(&out);
    bytes_fini(&text);
    query_rig_free(rig);
}
