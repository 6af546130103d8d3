#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "client/gateway/scrape/scrape_series.h"
#include "storage/base/clk.h"

#define START_S INT64_C(1700000000)

static struct tag labels[] = {{{"job", 3}, {"j", 1}}};
static const struct scrape_target target = {.labels = labels, .label_count = 1};
static struct scrape_job job;
static struct scrape_series series;
static struct scrape_outcome outcome;
static int64_t now_s;
static char stored[4096];
static double added;

/* Append "name,tag=value=VALUE@OFFSET ". The scrape_* series and the target's label are omitted. */
static void put(void *ctx, const struct key_parts *parts, int64_t time_ns, uint64_t bits)
{
    FILE *out;

    (void)ctx;
    cr_assert(slice_is(parts->database, "d") && slice_is(key_tag(parts, "job"), "j"));
    if (slice_is(parts->table, "scrape_series_added"))
        added = float_from_bits(bits);
    if (slice_starts_with(parts->table, "scrape_"))
        return;
    out = fmemopen(stored, sizeof stored, "a");
    fprintf(out, "%.*s", (int)parts->table.size, parts->table.data);
    for (const struct tag *at = parts->tags; at < parts->tags + parts->tag_count; at++) {
        if (!slice_is(at->name, "job"))
            fprintf(out, ",%.*s:%.*s", (int)at->name.size, at->name.data, (int)at->value.size,
                    at->value.data);
    }
    if (bits == SCRAPE_STALE_BITS)
        fputs("=stale", out);
    else
        fprintf(out, "=%g", float_from_bits(bits));
    if (time_ns != now_s * NS_PER_S)
        fprintf(out, "@%" PRId64, time_ns / NS_PER_S - now_s);
    fputc(' ', out);
    (void)fclose(out);
}

/* Without a body, the request fails. */
static const char *scrape(const char *body)
{
    struct scrape_response response = {.time_ns = ++now_s * NS_PER_S};

    if (body != NULL)
        response.body = slice_from_text(body);
    else
        err_save(&response.result, err_set(ERR_IO, "refused"));
    stored[0] = '\0';
    scrape_series_store(&series, &job, &target, &response, (struct scrape_sink){put, NULL},
                        &outcome);
    return stored;
}

static void start(void)
{
    job = scrape_config_default();
    job.database = "d";
    now_s = START_S;
}

static void stop(void)
{
    scrape_series_fini(&series);
}

TestSuite(scrape_series, .init = start, .fini = stop);

Test(scrape_series, a_series_that_disappears_gets_one_marker)
{
    cr_assert_str_eq(scrape("a 1\nb 2\nc 3 1700000000000\n"), "a=1 b=2 c=3@-1 up=1 ");
    cr_assert_eq(added, 3);
    cr_assert_str_eq(scrape("a 1\n"), "a=1 up=1 b=stale ");
    cr_assert_eq(added, 0);
    cr_assert_str_eq(scrape(NULL), "up=0 a=stale ");
    cr_assert_str_eq(outcome.problem, "refused");
    cr_assert_str_eq(scrape(NULL), "up=0 ");
    cr_assert_str_eq(scrape("a 1\nb 2\n"), "a=1 b=2 up=1 ");
    cr_assert_eq(added, 1);
    stored[0] = '\0';
    scrape_series_end(&series, ++now_s * NS_PER_S, (struct scrape_sink){put, NULL});
    cr_assert_str_eq(stored, "up=stale a=stale b=stale ");
}

Test(scrape_series, a_bad_or_oversized_response_stores_none_of_its_samples)
{
    job.samples_max = 2;
    job.drop = "go_.*|x";
    cr_assert_str_eq(scrape("go_a 1\nx 1\nxx 1\nago_a 2\n"), "xx=1 ago_a=2 up=1 ");
    cr_assert_str_eq(scrape("xx 1\nb 2\nc 3\n"), "up=0 xx=stale ago_a=stale ");
    cr_assert_not_null(strstr(outcome.problem, "samples_max"));
    cr_assert_str_eq(scrape("a 1\nb\n"), "up=0 ");
    cr_assert_not_null(strstr(outcome.problem, "line 2"));
}

Test(scrape_series, a_label_of_the_target_displaces_that_of_a_sample)
{
    cr_assert_str_eq(scrape("a{job=\"x\"} 1\nb{job=\"x\",exported_job=\"y\"} 2\nc{job=\"\"} 3\n"),
                     "a,exported_job:x=1 b,exported_exported_job:x,exported_job:y=2 c=3 up=1 ");
}

Test(scrape_series, a_faulty_sample_costs_no_other)
{
    char body[4096] = "a{x=\"1\",y=\"2\"} 1\na{y=\"2\",x=\"1\"} 2\nup 0\nup 0 1700000000000\n"
                      "old 1 1700000000\nearly 1 9223372036854775807\nwide{";

    for (int i = 0; i < TAG_COUNT_MAX; i++)
        (void)snprintf(body + strlen(body), sizeof body - strlen(body), "l%d=\"1\",", i);
    (void)snprintf(body + strlen(body), sizeof body - strlen(body), "} 1\n%01025d 1\nz 1\n", 0);
    strstr(body, "0000000000000000")[0] = 'n';
    cr_assert_str_eq(scrape(body), "a,x:1,y:2=1 z=1 up=1 ");
    cr_assert(outcome.stored == 2 && outcome.left_out == 7);
    cr_assert(text_starts_with(outcome.problem, "left out a in line 2: "));
}

Test(scrape_series, ever_new_series_and_names_are_limited_for_a_day)
{
    job.series_max = 3;
    job.names_max = 2;
    cr_assert_str_eq(scrape("a 1\nb{id=\"1\"} 1\nc 1\n"), "a=1 b,id:1=1 up=1 ");
    cr_assert_not_null(strstr(outcome.problem, "names_max"));
    cr_assert_str_eq(scrape("b{id=\"2\"} 1\na 1\n"), "b,id:2=1 a=1 up=1 b,id:1=stale ");
    cr_assert_str_eq(scrape("b{id=\"3\"} 1\na 1\n"), "a=1 up=1 b,id:2=stale ");
    cr_assert_not_null(strstr(outcome.problem, "series_max"));
    now_s += 86400;
    cr_assert_str_eq(scrape("b{id=\"4\"} 1\n"), "b,id:4=1 up=1 a=stale ");
}

static bool stalls_after(int64_t seconds, const char *body)
{
    job.every_ns = NS_PER_S;
    now_s += seconds - 1;
    (void)scrape(body);
    return outcome.has_stalled;
}

Test(scrape_series, a_target_stalls_if_its_samples_end)
{
    cr_assert_not(stalls_after(1, ""));
    cr_assert_not(stalls_after(100, ""));
    cr_assert_not(stalls_after(1, "a 1\n"));
    cr_assert_not(stalls_after(32, ""));
    cr_assert(stalls_after(1, ""));
    cr_assert(stalls_after(86400, ""));
    cr_assert_not(stalls_after(1, "a 1\n"));
}

Test(scrape_series, a_target_stalls_if_its_timestamps_stand_for_longer_than_usual)
{
    cr_assert_not(stalls_after(1, "a 1 1700000000000\n"));
    cr_assert(stalls_after(40, "a 1 1700000000000\n"));
    cr_assert_not(stalls_after(20, "a 1 1700000060000\n"));
    cr_assert_not(stalls_after(150, "a 1 1700000060000\n"));
    cr_assert(stalls_after(1, "a 1 1700000060000\n"));
}
