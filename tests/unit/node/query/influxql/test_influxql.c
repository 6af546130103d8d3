/* Statements whose tables change between two of their queries, on real stores (query_rig.h). */
#include <criterion/criterion.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "tests/support/query_rig.h"

struct race {
    struct query_rig *rig;
    bool has_written;
    bool in_snapshot; /* The rows were read in the statement's snapshot. */
};

/* Write new series just before the first request for rows, when the tags have already been
 * listed. */
static enum err write_before_the_rows(void *ctx, struct job_env *env, enum job_next request)
{
    struct race *race = ctx;

    if (request == JOB_REQUEST && env->requests->query.slice.on && !race->has_written) {
        race->has_written = true;
        race->in_snapshot = env->in_snapshot;
        query_rig_write(race->rig, "db",
                        slice_from_text("t,id=a,site=x v=3 1\nt,id=a,site=y v=4 2\n"
                                        "t,area=1 v=5 1\nt,id=c v=6 1"));
    }
    return ERR_OK;
}

/* `expected` may be NULL. Returns whether the rows were read in a snapshot. */
static bool run(const char *text, const char *expected)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style = {.form = &influxql_text_csv, .epoch_ns = 1}};
    struct race race = {.rig = query_rig_new(2)};
    struct bytes out = {0};
    struct job *job;

    query_rig_write(race.rig, "db", slice_from_text("t,id=a v=1 1\nt,id=b v=2 3"));
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(race.rig, job, 0, write_before_the_rows, &race, &out), ERR_OK);
    cr_assert(race.has_written);
    bytes_put_u8(&out, 0);
    if (expected != NULL)
        cr_assert_str_eq((const char *)out.data, expected);
    bytes_fini(&out);
    query_rig_free(race.rig);
    return race.in_snapshot;
}

Test(influxql, an_export_never_shows_a_series_without_one_of_its_tags)
{
    cr_assert_not(run("SELECT * FROM t GROUP BY *",
                      "name,tags,time,v\nt,id=a,1,1\nt,id=b,3,2\nt,id=c,1,6\n"));
    cr_assert_not(run("SELECT * FROM t", "name,tags,time,id,v\nt,,1,a,1\nt,,1,c,6\nt,,3,b,2\n"));
}

Test(influxql, an_export_that_lists_no_tags_has_all_series)
{
    cr_assert_not(run("SELECT v FROM t WHERE time = 2", "name,tags,time,v\nt,,2,4\n"));
}

Test(influxql, a_limit_counts_the_rows_of_the_snapshot_in_which_the_tags_were_listed)
{
    cr_assert(run("SELECT * FROM t LIMIT 1", NULL));
    cr_assert(run("SELECT v FROM t GROUP BY * SLIMIT 1", NULL));
    cr_assert_not(run("SELECT v FROM t LIMIT 1", NULL));
}

/* ---- WITH SNAPSHOT ---- */

struct loss {
    const char *table; /* The first request for it fails. */
    enum err err;
    bool has_failed;
    uint32_t snapshots; /* How many had begun at the last request. */
};

static enum err fail_once(void *ctx, struct job_env *env, enum job_next request)
{
    struct loss *loss = ctx;

    if (request != JOB_REQUEST)
        return ERR_OK;
    cr_assert(env->in_snapshot);
    loss->snapshots = env->snapshots;
    if (loss->has_failed || strcmp(env->requests->query.table, loss->table) != 0)
        return ERR_OK;
    loss->has_failed = true;
    env->snapshot_lost = loss->err == ERR_UNAVAILABLE;
    return err_set(loss->err, "a fault");
}

static enum err run_shared(const char *text, struct loss *loss)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style = {.form = &influxql_text_csv, .epoch_ns = 1}};
    struct query_rig *rig = query_rig_new(2);
    struct bytes out = {0};
    struct job *job;
    enum err err;

    query_rig_write(rig, "db", slice_from_text("a v=1 1\nb v=2 1"));
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    err = query_rig_run_with(rig, job, 0, fail_once, loss, &out);
    bytes_fini(&out);
    query_rig_free(rig);
    return err;
}

Test(influxql, a_shared_snapshot_is_replaced_only_before_the_first_result)
{
    static const char text[] = "with snapshot SELECT sum(v) FROM a; SELECT v FROM b";
    struct loss early = {"a", .err = ERR_UNAVAILABLE}, late = {"b", .err = ERR_UNAVAILABLE};
    struct loss busy = {"b", .err = ERR_BUSY};

    cr_assert_eq(run_shared(text, &early), ERR_OK);
    cr_assert_eq(early.snapshots, 2);
    cr_assert_eq(run_shared(text, &late), ERR_UNAVAILABLE);
    cr_assert_eq(run_shared(text, &busy), ERR_OK);
    cr_assert(busy.has_failed && busy.snapshots == 1);
}

Test(influxql, only_selects_share_a_snapshot)
{
    static const char *const texts[] = {
        "WITH SNAPSHOT SELECT v FROM a; DELETE FROM b", "WITH SNAPSHOT SELECT v INTO b FROM a",
        "WITH SNAPSHOT SHOW SERIES", "SELECT v FROM a; WITH SNAPSHOT SELECT v FROM b",
        "WITH SELECT v FROM a"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct loss none = {.table = ""};

        cr_assert_eq(run_shared(texts[i], &none), ERR_INVALID, "%s", texts[i]);
        cr_assert_eq(none.snapshots, 0);
    }
}
