/*
 * Properties that hold for all operators. The cases in tests/integration check their results.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <time.h>

#include "storage/base/metric.h"
#include "tests/support/promql_rig.h"
#include "tests/support/seed.h"

enum { STEP_MS = 10000, STEPS = 12 };

static const struct promql_request range = {
    .end_ms = (STEPS - 1) * STEP_MS, .step_ms = STEP_MS, .lookback_ms = STEP_MS};

/* The result of each is in the order of its labels, also in an instant query. */
static const char *const expressions[] = {
    "a * on (x) group_left (y) b",
    "b > bool on (x) group_right (y) a",
    "b < ignoring (y) max by (x) (a)",
    "a and on (x) b or b unless a",
    "-b or -a",
    "avg without (le) (a + 1) - stddev by (x) (a)",
    "quantile by (x) (time() / 100, a)",
    "count_values by (le) ('v', a % 3)",
    "a == topk by (x) (time() / 40, a)",
    "histogram_quantile(0.6, a)",
    "histogram_fraction(1, time() / 30, a)",
    "label_replace(b, 'y', 'any', 'y', '.*')",
    "label_join(a, 'le', '-', 'x', 'le')",
    "absent(b{x='0'}) or absent_over_time(a{x='1',le='1'}[20s])",
    "scalar(b{x='1'}) + clamp(a, time() / 10, 9)",
    "max_over_time(sum(a)[35s:20s] offset 5s) - sum(a @ 50)",
    "quantile_over_time(time() / 110, a[30s])",
    "predict_linear(a[1m] @ 70, 10) + timestamp(a @ 20)",
};

/* Series come and go. Of those of b with one x, at most one exists at a time. */
static struct query_rig *new_site(uint64_t *chance)
{
    static const char *const bounds[] = {"1", "2", "4", "+Inf"};
    struct query_rig *rig = query_rig_new(2);
    struct bytes lines = {0};

    for (unsigned i = 0; i < STEPS * 15; i++) {
        unsigned x = i % 3, kind = i / 3 % 5, value = (unsigned)seed_below(chance, 12);
        char line[100];

        (void)snprintf(line, sizeof line, "%s,x=%u,%s=%s value=%u %u0000000000\n",
                       kind < 4 ? "a" : "b", x, kind < 4 ? "le" : "y",
                       bounds[kind < 4 ? kind : seed_below(chance, 3)], value, i / 15);
        if (i < 15 || seed_below(chance, 4) > 0)
            bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "d", (struct slice){(const char *)lines.data, lines.size});
    bytes_fini(&lines);
    return rig;
}

static void append_samples(struct query_rig *rig, const char *text, struct promql_request request,
                           struct bytes *out)
{
    struct promql_trial trial = {.text = slice_from_text(text), .request = request};

    cr_assert_eq(promql_rig_run(rig, &trial), ERR_OK, "%s: %s", text, err_detail());
    out->size -= out->size > 0; /* The NUL. */
    bytes_put(out, trial.samples.data, trial.samples.size);
    bytes_fini(&trial.samples);
}

Test(promql_eval, a_range_query_equals_its_instant_queries)
{
    uint64_t chance = seed_of_run("promql_eval");
    struct query_rig *rig = new_site(&chance);

    for (size_t i = 0; i < sizeof expressions / sizeof *expressions; i++) {
        struct bytes together = {0}, apart = {0};

        append_samples(rig, expressions[i], range, &together);
        for (int64_t ms = 0; ms <= range.end_ms; ms += STEP_MS)
            append_samples(rig, expressions[i],
                           (struct promql_request){.start_ms = ms, .lookback_ms = STEP_MS}, &apart);
        cr_expect_str_eq((char *)together.data, (char *)apart.data, "%s", expressions[i]);
        bytes_fini(&together);
        bytes_fini(&apart);
    }
    query_rig_free(rig);
}

Test(promql_eval, any_charge_may_fail_and_any_step_may_be_the_last)
{
    struct query_rig *rig = new_site(&(uint64_t){1});

    for (size_t i = 0; i < sizeof expressions / sizeof *expressions; i++) {
        for (int cancels = 0; cancels < 2; cancels++) {
            enum err err = ERR_BUSY;

            for (uint32_t at = 1; err != ERR_OK; at++) {
                struct promql_trial trial = {.text = slice_from_text(expressions[i]),
                                             .request = range};

                *(cancels ? &trial.steps_max : &trial.busy_at) = at;
                err = promql_rig_run(rig, &trial);
                cr_assert_eq(err,
                             cancels ? (err == ERR_OK ? ERR_OK : ERR_TIMEOUT)
                                     : (trial.charges < at ? ERR_OK : ERR_BUSY),
                             "%s, %u: %s", expressions[i], at, err_detail());
                bytes_fini(&trial.samples);
            }
        }
    }
    query_rig_free(rig);
}

/* At each step, a tenth of the series is replaced. */
static struct query_rig *new_churning_site(void)
{
    struct query_rig *rig = query_rig_new(2);
    struct bytes lines = {0};

    for (unsigned i = 0; i < 200 * 20; i++) {
        unsigned step = i / 20, slot = i % 20;
        char line[100];

        (void)snprintf(line, sizeof line, "a,x=%u,pod=%u-%u value=%u %u0000000000\n", slot % 3,
                       slot, (step + slot) / 10, i * i % 17, step);
        bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "d", (struct slice){(const char *)lines.data, lines.size});
    bytes_fini(&lines);
    return rig;
}

/* The series of `a` take 670 KB at all steps. */
Test(promql_eval, a_query_that_exceeds_its_memory_has_the_same_result_in_parts)
{
    static const char *const texts[] = {
        "sum by (x) (a - a offset 10s)",
        "scalar(max(a * 2)) + time()",
        "topk(1, a + 1) > 16.5",
        "count_values('v', abs(a) % 2) - on () group_left sum(a @ end())",
        "sum(stddev_over_time(a[30s:10s]) > bool 3) or absent(a)",
        "max_over_time(sum by (x) (a unless a offset 10s)[2000s:10s] @ 1990)",
    };
    struct promql_request request = {.end_ms = 1990000, .step_ms = STEP_MS, .lookback_ms = STEP_MS};
    struct query_rig *rig = new_churning_site();

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct bytes whole = {0};

        append_samples(rig, texts[i], request, &whole);
        for (uint64_t kib = 600; kib > 20; kib = kib * 2 / 3) {
            struct promql_trial trial = {
                .text = slice_from_text(texts[i]), .request = request, .memory_bytes = kib << 10};
            enum err err = promql_rig_run(rig, &trial);

            cr_assert(err == ERR_OK || (err == ERR_LIMIT && kib < 400 &&
                                        strstr(err_detail(), "limits.query_bytes") != NULL),
                      "%s: %s", texts[i], err_detail());
            cr_assert(err != ERR_OK || strcmp((char *)trial.samples.data, (char *)whole.data) == 0,
                      "%s", texts[i]);
            bytes_fini(&trial.samples);
        }
        bytes_fini(&whole);
    }
    query_rig_free(rig);
}

/* The series of `a` fit into 1,300 KiB once, but not twice. Two parts take four loads. */
Test(promql_eval, the_first_of_two_like_operands_shows_whether_parts_are_needed)
{
    static const struct {
        const char *text;
        uint64_t kib, loads;
    } cases[] = {
        {"sum by (x) (a - a offset 10s)", 1300, 1 + 4},
        {"sum by (x) (a - a offset 10s)", 2000, 2},
        {"rate(a[30s]) / rate(a{x='1'}[30s])", 1300, 1 + 4}, /* The guess is wrong. */
        {"a * on () group_left max(a)", 1300, 2},
        {"a and a{x='1'}", 1300, 2},
        {"(a - a{x='1'}) or vector(0)", 1300, 2},
    };
    struct promql_request request = {.end_ms = 1990000, .step_ms = STEP_MS, .lookback_ms = STEP_MS};
    struct query_rig *rig = new_churning_site();

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct promql_trial trial = {.text = slice_from_text(cases[i].text),
                                     .request = request,
                                     .memory_bytes = cases[i].kib << 10};
        uint64_t before = metric_sum(METRIC_PROMQL_PUSHED);
        struct bytes whole = {0};

        cr_assert_eq(promql_rig_run(rig, &trial), ERR_OK, "%s: %s", cases[i].text, err_detail());
        cr_expect_eq(metric_sum(METRIC_PROMQL_PUSHED) - before, cases[i].loads, "case %zu", i);
        append_samples(rig, cases[i].text, request, &whole);
        cr_assert(strcmp((char *)trial.samples.data, (char *)whole.data) == 0, "case %zu", i);
        bytes_fini(&trial.samples);
        bytes_fini(&whole);
    }
    query_rig_free(rig);
}

static struct promql_trial run(const char *text, struct promql_trial trial, enum err expected)
{
    struct query_rig *rig = query_rig_new(1);

    trial.text = slice_from_text(text);
    cr_assert_eq(promql_rig_run(rig, &trial), expected, "%s: %s", text, err_detail());
    query_rig_free(rig);
    return trial;
}

static void expect_error(const char *text, struct promql_trial trial, enum err err, const char *why)
{
    trial = run(text, trial, err);
    cr_expect_not_null(strstr(err_detail(), why), "%s: %s", text, err_detail());
    bytes_fini(&trial.samples);
}

Test(promql_eval, an_error_names_the_limit)
{
    struct promql_trial instant = {0}, small = {.memory_bytes = 1 << 20};
    struct bytes text = {0};

    expect_error("vector(time())[2d:1s]", small, ERR_LIMIT, "limits.query_bytes");
    expect_error("vector(1)[1y:1s]", instant, ERR_LIMIT, "over the limit of 4000000");
    expect_error("vector(1)[step():]", instant, ERR_INVALID, "greater than 0");
    expect_error("1", (struct promql_trial){.request = {.end_ms = 11001, .step_ms = 1}},
                 ERR_INVALID, "11,000");
    expect_error("1", (struct promql_trial){.request = {.end_ms = -1, .step_ms = 1}}, ERR_INVALID,
                 "before start");
    expect_error("1", (struct promql_trial){.request.start_ms = INT64_MIN}, ERR_INVALID,
                 "out of range");
    expect_error("'a'", (struct promql_trial){.request = range}, ERR_INVALID, "for range query");
    for (int i = 0; i < 40; i++)
        bytes_put_text(&text, "label_join(");
    bytes_put_text(&text, "vector(1)");
    for (int i = 0; i < 40; i++)
        bytes_put_text(&text, ", 'a', '-', 'a', 'a')");
    bytes_put_u8(&text, '\0');
    expect_error((char *)text.data, instant, ERR_LIMIT, "limit of 65536 bytes");
    bytes_fini(&text);
}

/* One series with windows of 10^10 samples in all, which would take minutes. */
Test(promql_eval, long_work_on_one_series_can_be_canceled)
{
    expect_error("quantile_over_time(0.5, vector(time())[1d:1s])[1d:1s]",
                 (struct promql_trial){.steps_max = 30}, ERR_TIMEOUT, "canceled");
}

/* The value changes at each step, and each change builds and hashes all labels. */
Test(promql_eval, counting_the_values_of_one_series_can_be_canceled)
{
    struct promql_trial trial =
        run("sum_over_time(count_values('v', vector(time() % 2))[9999s:1s])",
            (struct promql_trial){.request.start_ms = 9999000}, ERR_OK);
    char text[33000];

    cr_expect_str_eq((char *)trial.samples.data,
                     "9999000 {v=\"0\"} 4999\n9999000 {v=\"1\"} 5000\n");
    bytes_fini(&trial.samples);
    (void)snprintf(text, sizeof text,
                   "count_values without () ('v', "
                   "label_replace(vector(time() %% 2), 'a', '%032000d', '', ''))[1000s:1s]",
                   0);
    expect_error(text, (struct promql_trial){.steps_max = 30}, ERR_TIMEOUT, "canceled");
}

Test(promql_eval, many_series_are_sorted_and_shrunk_across_steps)
{
    /* 1009 is prime, so there are that many series, in no order. Their rows take 8 MB. */
    struct promql_trial trial =
        run("count_over_time(topk(1, count_values('v', vector(time() * 389 % 1009)))[1009s:1s])",
            (struct promql_trial){.request.start_ms = 1009000}, ERR_OK);
    const char *before = "";
    uint32_t count = 0;

    for (char *line = (char *)trial.samples.data; *line != '\0';
         line += strlen(line) + 1, count++) {
        *strchr(line, '\n') = '\0';
        cr_assert_lt(strcmp(before, line), 0);
        before = line;
    }
    cr_expect_eq(count, 1009);
    cr_expect_gt(trial.steps, 20);
    bytes_fini(&trial.samples);
    /* Without shrinking the left side, the two would not fit together. */
    trial = run("(bottomk(1, count_values('v', vector(time() % 1009)) and on (v) count_values('v', "
                "vector(0))) or "
                "count_values('v', vector(time() % 1009)) > 1)[1009s:1s]",
                (struct promql_trial){.memory_bytes = 12 << 20}, ERR_OK);
    cr_expect_str_eq((char *)trial.samples.data, "0 {v=\"0\"} 1\n");
    bytes_fini(&trial.samples);
}

Test(promql_eval, dates_agree_with_the_c_library)
{
    uint64_t chance = seed_of_run("promql_dates");
    struct query_rig *rig = query_rig_new(1);
    int64_t span = sizeof(time_t) == 4 ? INT32_MAX : INT64_C(40000000000);

    for (int i = 0; i < 300; i++) {
        time_t seconds = (time_t)((int64_t)seed_below(&chance, 2 * (uint64_t)span) - span);
        struct promql_request at = {.start_ms = (int64_t)seconds * 1000};
        struct bytes found = {0};
        char expected[100];
        long long ms = at.start_ms;
        struct tm date;

        cr_assert_not_null(gmtime_r(&seconds, &date));
        append_samples(rig, "year() * 1e4 + month() * 100 + day_of_month()", at, &found);
        append_samples(rig, "day_of_year() * 1e5 + day_of_week() * 1e4 + hour() * 100 + minute()",
                       at, &found);
        (void)snprintf(expected, sizeof expected, "%lld {} %d\n%lld {} %d\n", ms,
                       (date.tm_year + 1900) * 10000 + (date.tm_mon + 1) * 100 + date.tm_mday, ms,
                       (date.tm_yday + 1) * 100000 + date.tm_wday * 10000 + date.tm_hour * 100 +
                           date.tm_min);
        cr_assert_str_eq((char *)found.data, expected);
        bytes_fini(&found);
    }
    query_rig_free(rig);
}
