/*
 * Compares what the shards compute with what follows from their samples, on real stores.
 */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/query/promql/load/promql_load.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

/* A job that runs one load, and keeps a copy of its result. */
struct loading {
    struct job job;
    struct promql_load_spec spec;
    struct promql_source source;
    struct promql_load *load;
    struct promql_notes warnings;
    struct job_memory memory;
    struct promql_set set;
    bool aggregated;
    bool has_requested;
};

/* A request for more fields fails as if its result were too large. */
static uint32_t fields_max = QUERY_FIELDS_MAX;

static const struct metric_scope scope = {.database = "d", .plain_tables = ""};

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct loading *own = (struct loading *)job;
    struct promql_loaded loaded;
    enum err err;

    for (uint32_t i = 0; own->has_requested && i < env->request_count; i++) {
        if (env->requests[i].query.field_count > fields_max)
            err_save(&env->requests[i].outcome, err_set(ERR_LIMIT, "too large"));
    }
    err = own->load != NULL ? ERR_OK : promql_load_new(env, &own->source, &own->spec, &own->load);
    if (err == ERR_OK)
        err = promql_load_step(own->load, env, &loaded, ret_next);
    own->has_requested = err == ERR_OK && *ret_next == JOB_REQUEST;
    if (err != ERR_OK || *ret_next != JOB_DONE)
        return err;
    for (uint32_t i = 0; i < loaded.set.count; i++)
        memcpy(promql_set_add(&own->set, loaded.set.series[i].labels)->values,
               loaded.set.series[i].values, own->spec.grid.count * sizeof(double));
    own->aggregated = loaded.aggregated;
    promql_set_fini(&loaded.set);
    return ERR_OK;
}

static void free_load(struct job *job, struct job_env *env)
{
    promql_load_free(((struct loading *)job)->load, env);
}

static int compare_series(const void *one, const void *other)
{
    return promql_labels_compare(((const struct promql_series *)one)->labels,
                                 ((const struct promql_series *)other)->labels);
}

static enum err run(struct query_rig *rig, const char *text, struct promql_load_spec spec,
                    bool pushes, struct loading *own)
{
    struct selector selector = {0};
    struct bytes out = {0};
    char copy[64];
    enum err err;

    *own = (struct loading){.job = {.step = step, .free = free_load},
                            .spec = spec,
                            .source = {.scope = &scope, .warnings = &own->warnings},
                            .memory.limit = UINT64_MAX};
    (void)snprintf(copy, sizeof copy, "%s", text);
    cr_assert_eq(selector_parse(&selector, &own->memory, copy), ERR_OK);
    own->spec.selector = &selector;
    query_rig_without(pushes ? NULL : "rule.ranges");
    promql_set_init(&own->set, &own->memory, spec.grid);
    err = query_rig_run(rig, &own->job, 0, &out);
    if (own->set.count > 1)
        qsort(own->set.series, own->set.count, sizeof *own->set.series, compare_series);
    selector_fini(&selector, &own->memory);
    bytes_fini(&out);
    return err;
}

/* ---- Aggregations, the obvious way --------------------------------------------------------- */

static bool in_group(const struct promql_load_spec *spec, struct slice labels, struct slice member)
{
    struct bytes one = {0}, other = {0};
    bool same;

    promql_labels_put_some(&one, labels, spec->grouping.each, spec->grouping.count, spec->without);
    promql_labels_put_some(&other, member, spec->grouping.each, spec->grouping.count,
                           spec->without);
    same = slice_equal((struct slice){(char *)one.data, one.size},
                       (struct slice){(char *)other.data, other.size});
    bytes_fini(&one);
    bytes_fini(&other);
    return same;
}

/* The value that the series with these labels should have at a step. */
static double expected_at(const struct promql_load_spec *spec, const struct promql_set *all,
                          const bool *members, struct slice labels, uint32_t step)
{
    double sum = 0, count = 0, least = NAN, most = NAN, own = promql_absent(), better = 0;
    double sign = spec->aggregation == PROMQL_AGG_BOTTOMK ? -1 : 1;

    for (uint32_t i = 0; i < all->count; i++)
        own = slice_equal(all->series[i].labels, labels) ? all->series[i].values[step] : own;
    for (uint32_t i = 0; i < all->count; i++) {
        double value = all->series[i].values[step];

        if (!members[i] || promql_is_absent(value))
            continue;
        sum += value;
        count++;
        least = isnan(value) ? least : fmin(least, value);
        most = isnan(value) ? most : fmax(most, value);
        if (value == own || (isnan(value) && isnan(own)))
            better += promql_labels_compare(all->series[i].labels, labels) < 0;
        else
            better += sign * value > sign * own || isnan(own);
    }
    if (spec->aggregation == PROMQL_AGG_NONE || spec->aggregation >= PROMQL_AGG_TOPK)
        return spec->aggregation == PROMQL_AGG_NONE || better < spec->parameter ? own
                                                                                : promql_absent();
    return count == 0 ? promql_absent()
                      : (double[]){0, sum, sum / count, count, least, most, 1}[spec->aggregation];
}

static void assert_agrees(const struct promql_load_spec *spec, const struct promql_set *all,
                          const struct promql_set *pushed)
{
    bool keeps_series =
        spec->aggregation == PROMQL_AGG_NONE || spec->aggregation >= PROMQL_AGG_TOPK;
    const struct promql_set *sets[] = {all, pushed};
    bool members[200];

    /* Each series of either set, or its group, must have the right values in `pushed`. */
    for (uint32_t at = 0; at < all->count + pushed->count; at++) {
        struct slice labels =
            sets[at >= all->count]->series[at - (at >= all->count) * all->count].labels;
        const double *values = NULL;

        for (uint32_t i = 0; i < all->count; i++)
            members[i] = in_group(spec, labels, all->series[i].labels);
        for (uint32_t i = 0; i < pushed->count; i++) {
            if (keeps_series ? slice_equal(labels, pushed->series[i].labels)
                             : in_group(spec, labels, pushed->series[i].labels)) {
                cr_assert_null(values);
                values = pushed->series[i].values;
            }
        }
        for (uint32_t step = 0; step < spec->grid.count; step++) {
            double want = expected_at(spec, all, members, labels, step);
            double got = values != NULL ? values[step] : promql_absent();

            if (promql_is_absent(got) != promql_is_absent(want) ||
                !(got == want || (isnan(got) && isnan(want)) ||
                  (!keeps_series && fabs(got - want) < 1e-9 * (1 + fabs(want)))))
                cr_assert_fail("function %d, aggregation %d, step %u: %.17g, not %.17g",
                               spec->function, spec->aggregation, step, got, want);
        }
    }
}

/* ---- Random data and wishes ---------------------------------------------------------------- */

/* Rows arrive in any order, overwrite each other, and lack fields and tags. */
static void write_some(struct query_rig *rig, uint64_t *seed)
{
    struct bytes lines = {0};

    for (int i = 0; i < 400; i++) {
        unsigned series = (unsigned)seed_below(seed, 12), value = (unsigned)seed_below(seed, 6);
        unsigned kind = (unsigned)seed_below(seed, 4);
        char line[128];

        (void)snprintf(line, sizeof line, "m,host-name=h%u%s,Z=%u %s=%u%s %lld\n", series % 3,
                       series % 2 ? ",job=j" : "", series / 6,
                       kind == 0   ? "n"
                       : kind == 1 ? "f"
                                   : "value",
                       value, kind == 0 ? "i" : ".5",
                       (long long)seed_below(seed, 240) * 500000000 - 20000000000LL +
                           (long long)seed_below(seed, 2));
        bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "d", (struct slice){(char *)lines.data, lines.size});
    bytes_fini(&lines);
}

static struct promql_load_spec random_spec(uint64_t *seed)
{
    static const struct slice names[] = {{"Z", 1}, {"host-name", 9}, {"host_name", 9}, {"job", 3}};
    static const enum promql_aggregation aggregations[] = {
        PROMQL_AGG_NONE, PROMQL_AGG_SUM,   PROMQL_AGG_AVG,  PROMQL_AGG_COUNT,  PROMQL_AGG_MIN,
        PROMQL_AGG_MAX,  PROMQL_AGG_GROUP, PROMQL_AGG_TOPK, PROMQL_AGG_BOTTOMK};
    uint32_t first = (uint32_t)seed_below(seed, 4);
    struct promql_load_spec spec = {
        .grid = {.start_ms = (int64_t)seed_below(seed, 100) * 500 - 30000,
                 .step_ms = 250 * (1 + (int64_t)seed_below(seed, 40)),
                 .count = 1 + (uint32_t)seed_below(seed, 20)},
        .range_ms = 500 * (1 + (int64_t)seed_below(seed, 60)),
        /* NaN comes from a quantile that is NaN. */
        .argument = seed_below(seed, 4) > 0 ? 0.3 : (double)NAN,
        .aggregation = aggregations[seed_below(seed, 9)],
        .parameter = (double)(1 + seed_below(seed, 5)),
        .grouping = {names + first, (uint32_t)seed_below(seed, 5 - first)},
        .without = seed_below(seed, 2)};

    do {
        spec.function = (enum promql_function)seed_below(seed, PROMQL_FN_END);
    } while (promql_load_function(spec.function) == RANGE_SAMPLES);
    return spec;
}

Test(promql_load, the_shards_compute_what_follows_from_their_samples)
{
    static const char *const selectors[] = {"m", "m_n", "m_f{host_name!='h1'}", "m{job=''}",
                                            "m{'host-name'=~'h[01]'}"};
    static struct loading plain, pushed;
    uint64_t seed = seed_of_run("promql_load"), series = 0;
    struct query_rig *rig = query_rig_new(3);

    for (int round = 0; round < 240; round++) {
        const char *selector = selectors[seed_below(&seed, 5)];
        struct promql_load_spec spec = random_spec(&seed);

        if (round % 80 == 0)
            write_some(rig, &seed);
        if (round % 80 == 40)
            query_rig_seal(rig);
        cr_assert_eq(run(rig, selector, spec, false, &plain), ERR_OK);
        cr_assert_eq(run(rig, selector, spec, true, &pushed), ERR_OK);
        cr_assert_not(plain.aggregated);
        cr_assert_eq(pushed.aggregated,
                     spec.aggregation != PROMQL_AGG_NONE && spec.aggregation < PROMQL_AGG_TOPK);
        assert_agrees(&spec, &plain.set, &pushed.set);
        series += pushed.set.count;
        promql_set_fini(&plain.set);
        promql_set_fini(&pushed.set);
    }
    cr_assert_gt(series, 100);
    query_rig_free(rig);
}

/* Two tables have the metric m_n, and 300 fields need more than one query. */
Test(promql_load, fields_that_are_read_together_give_what_each_gives_alone)
{
    static const char *const selectors[] = {"{__table__='m'}", "{__name__=~'m.*',host_name='h1'}",
                                            "{Z='1'}", "{__table__='w'}"};
    static struct loading alone, together;
    uint64_t seed = seed_of_run("promql_load");
    struct query_rig *rig = query_rig_new(2);
    struct bytes lines = {0};

    bytes_put_text(&lines, "m_n,Z=1,host-name=h1 value=9 0\nw,Z=2 text=\"a\"");
    for (int i = 0; i < 300; i++) {
        char field[32];

        (void)snprintf(field, sizeof field, ",f%d=%d", i, i);
        bytes_put_text(&lines, field);
    }
    bytes_put_text(&lines, " 0\n");
    query_rig_write(rig, "d", bytes_slice(&lines));
    for (int round = 0; round < 100; round++) {
        const char *selector = selectors[round % 10 == 0 ? 3 : seed_below(&seed, 3)];
        struct promql_load_spec spec = random_spec(&seed);

        if (round % 40 == 0)
            write_some(rig, &seed);
        if (round % 40 == 20)
            query_rig_seal(rig);
        spec.function = round % 3 == 0 ? PROMQL_FN_NONE : spec.function;
        fields_max = 1;
        cr_assert_eq(run(rig, selector, spec, true, &alone), ERR_OK);
        fields_max = seed_below(&seed, 3) > 0 ? QUERY_FIELDS_MAX : 40;
        cr_assert_eq(run(rig, selector, spec, true, &together), ERR_OK);
        cr_assert_eq(together.set.count, alone.set.count);
        cr_assert_eq(together.warnings.count, alone.warnings.count);
        for (uint32_t i = 0; i < alone.set.count; i++) {
            cr_assert(slice_equal(together.set.series[i].labels, alone.set.series[i].labels));
            cr_assert_arr_eq(together.set.series[i].values, alone.set.series[i].values,
                             spec.grid.count * sizeof(double));
        }
        promql_set_fini(&alone.set);
        promql_set_fini(&together.set);
    }
    bytes_fini(&lines);
    query_rig_free(rig);
}

/* Without a pushdown, the function sees all samples. */
Test(promql_load, rows_between_windows_are_not_missed)
{
    static struct loading plain, pushed;
    uint64_t seed = seed_of_run("promql_load");
    struct query_rig *rig = query_rig_new(1);
    struct bytes lines = {0};

    for (int i = 0; i < 3000; i++) {
        char line[96];

        (void)snprintf(line, sizeof line, "m a=%d,b=1,c=2,d=3 %lld\n", i,
                       (i - 1500) * 500000LL - (long long)seed_below(&seed, 2));
        bytes_put_text(&lines, line);
        if (i % 150 == 149) {
            query_rig_write(rig, "d", bytes_slice(&lines));
            bytes_clear(&lines);
        }
    }
    for (int round = 0; round < 30; round++) {
        struct promql_load_spec spec = {
            .grid = {(int64_t)seed_below(&seed, 90) - 750, 60 + (int64_t)seed_below(&seed, 200), 9},
            .range_ms = 1 + (int64_t)seed_below(&seed, 30),
            .function = round % 3 > 0 ? PROMQL_FN_SUM_OVER_TIME : PROMQL_FN_NONE};

        if (round == 15)
            query_rig_seal(rig);
        cr_assert_eq(run(rig, "{__table__='m'}", spec, false, &plain), ERR_OK);
        cr_assert_eq(run(rig, "{__table__='m'}", spec, true, &pushed), ERR_OK);
        assert_agrees(&spec, &plain.set, &pushed.set);
        promql_set_fini(&plain.set);
        promql_set_fini(&pushed.set);
    }
    bytes_fini(&lines);
    query_rig_free(rig);
}

/* ---- Single cases -------------------------------------------------------------------------- */

static struct query_rig *rig_of(const char *lines)
{
    struct query_rig *rig = query_rig_new(2);

    query_rig_write(rig, "d", slice_from_text(lines));
    return rig;
}

static const struct promql_load_spec sum_at_0 = {
    .grid = {.step_ms = 1, .count = 1}, .range_ms = 1000, .aggregation = PROMQL_AGG_SUM};

Test(promql_load, metrics_that_may_collide_are_left_to_the_evaluator)
{
    static struct loading own;
    struct query_rig *rig = rig_of("a_b,k=1 value=2 0\na,k=1 b=2,c=4 0\na,k=2 b=8 0\n");
    struct promql_load_spec spec = sum_at_0;

    cr_assert_eq(run(rig, "a_b", spec, true, &own), ERR_OK);
    cr_assert(!own.aggregated && own.set.count == 2);
    cr_assert(own.set.series[0].values[0] == 2 && own.set.series[1].values[0] == 8);
    promql_set_fini(&own.set);

    cr_assert_eq(run(rig, "{__table__='a'}", spec, true, &own), ERR_OK);
    cr_assert(own.aggregated && own.set.count == 1 && own.set.series[0].values[0] == 14);
    promql_set_fini(&own.set);

    spec.function = PROMQL_FN_SUM_OVER_TIME;
    cr_assert_eq(run(rig, "{__table__='a'}", spec, true, &own), ERR_OK);
    cr_assert(!own.aggregated && own.set.count == 3);
    promql_set_fini(&own.set);
    query_rig_free(rig);
}

Test(promql_load, sums_keep_small_terms_and_means_do_not_overflow)
{
    static struct loading own;
    struct query_rig *rig = rig_of("m,k=1 a=1e100,b=1.5e308 0\nm,k=2 a=1,b=1.5e308 0\n"
                                   "m,k=3 a=-1e100,b=1.5e308 0\nm,k=4 a=1,b=1.5e308 0\n");
    struct promql_load_spec spec = sum_at_0;

    cr_assert_eq(run(rig, "m_a", spec, true, &own), ERR_OK);
    cr_assert_eq(own.set.series[0].values[0], 2);
    promql_set_fini(&own.set);
    spec.aggregation = PROMQL_AGG_AVG;
    cr_assert_eq(run(rig, "m_b", spec, true, &own), ERR_OK);
    cr_assert_lt(fabs(own.set.series[0].values[0] - 1.5e308), 1e294);
    promql_set_fini(&own.set);
    query_rig_free(rig);
}

Test(promql_load, times_beyond_nanoseconds_and_very_many_steps_are_served)
{
    static struct loading own;
    struct query_rig *rig = rig_of("m value=7 0\n");
    struct promql_load_spec spec = {.grid = {PROMQL_TIME_MAX_MS, 1, 1}, .range_ms = 1000};

    cr_assert_eq(run(rig, "m", spec, true, &own), ERR_OK);
    cr_assert_eq(own.set.count, 0);
    spec.range_ms = 2 * PROMQL_TIME_MAX_MS;
    cr_assert_eq(run(rig, "m", spec, true, &own), ERR_OK);
    cr_assert_eq(own.set.count, 1);
    promql_set_fini(&own.set);
    spec.grid = (struct promql_grid){0, 1, QUERY_STEPS_MAX + 1};
    cr_assert_eq(run(rig, "m", spec, true, &own), ERR_OK);
    cr_assert_eq(own.set.series[0].values[QUERY_STEPS_MAX], 7);
    promql_set_fini(&own.set);
    query_rig_free(rig);
}
