/* The names of metrics and labels in whole queries, whether the shards compute or send samples. */
#include <criterion/criterion.h>

#include "tests/support/promql_rig.h"

static struct query_rig *rig;

static void set_up(void)
{
    rig = query_rig_new(3);
    query_rig_write(rig, "d",
                    slice_from_text("oven,车间=a,设备=1 温度=250,湿度=12,rated=500 0\n"
                                    "oven,车间=a,设备=2 温度=100,湿度=14,rated=400 0\n"
                                    "net,if.name=a,host-name=h,rack_id=r rx=1,tx=10 0\n"
                                    "net,if.name=b,host-name=h,rack_id=r rx=2,tx=20 0\n"
                                    "otel.info,if.name=a,k8s.pod=p value=1 0\n"
                                    "both,a.b=1,a_b=2 v=1 0\n"
                                    "t a.b=1,a_b=2 0\n"
                                    "a_b,id=1 c=1 0\n"
                                    "a,id=2 b_c=2 0\n"
                                    "plain 1st=1,größe=2 0\n"
                                    "pl-ain x.y=3,z=4 0\n"));
}

static void tear_down(void)
{
    query_rig_free(rig);
}

TestSuite(promql_spelling, .init = set_up, .fini = tear_down);

/* `warning` is a part of the first one; NULL: there is none. */
static void expect_warning(const char *text, const char *expected, const char *warning)
{
    for (int pushes = 0; pushes <= 1; pushes++) {
        struct promql_trial trial = {.text = slice_from_text(text)};

        query_rig_without(pushes ? NULL : "rule.ranges");
        cr_assert_eq(promql_rig_run(rig, &trial), ERR_OK, "%s: %s", text, err_detail());
        cr_expect_str_eq((char *)trial.samples.data, expected, "%s (pushes: %d) gave\n%s", text,
                         pushes, trial.samples.data);
        cr_expect(warning == NULL ? trial.warnings.count == 0
                                  : strstr(trial.warnings.texts[0], warning) != NULL,
                  "%s (pushes: %d): %s", text, pushes, trial.warnings.texts[0]);
        bytes_fini(&trial.samples);
    }
}

static void expect(const char *text, const char *expected)
{
    expect_warning(text, expected, NULL);
}

static void expect_refusal(const char *text, const char *part)
{
    for (int pushes = 0; pushes <= 1; pushes++) {
        struct promql_trial trial = {.text = slice_from_text(text)};

        query_rig_without(pushes ? NULL : "rule.ranges");
        cr_assert_eq(promql_rig_run(rig, &trial), ERR_INVALID, "%s (pushes: %d)", text, pushes);
        cr_expect_not_null(strstr(err_detail(), part), "%s: %s", text, err_detail());
        bytes_fini(&trial.samples);
    }
}

Test(promql_spelling, converted_names_give_converted_labels)
{
    expect("net_rx{'if.name'='a'}",
           "0 {__name__=\"net_rx\", host_name=\"h\", if_name=\"a\", rack_id=\"r\"} 1\n");
    expect("sum by (host_name) (net_rx)", "0 {host_name=\"h\"} 3\n");
    expect("-oven_rated < -450", "0 {__=\"1\", ___=\"a\"} -500\n");
    expect("{__table__='t', __field__='a.b'}", "0 {__name__=\"t_a_b\"} 1\n");
    expect("net_rx * on () group_left ('k8s.pod') {'otel.info'} > 1",
           "0 {host_name=\"h\", if_name=\"b\", k8s.pod=\"p\", rack_id=\"r\"} 2\n");
    expect("_1st + gr__e + x_y + z", "0 {} 10\n");
}

Test(promql_spelling, an_own_metric_name_gives_own_labels_to_the_whole_query)
{
    expect("{'oven_温度', '设备'='1'}", "0 {__name__=\"oven_温度\", 设备=\"1\", 车间=\"a\"} 250\n");
    expect("oven_rated / {'oven_温度'} > 3", "0 {设备=\"2\", 车间=\"a\"} 4\n");
    expect("max_over_time({__name__=~'oven_湿度|none'}[1m]) > 13",
           "0 {设备=\"2\", 车间=\"a\"} 14\n");
    expect("{'1st'} + {'größe'} + {'x.y'}", "0 {} 6\n");
}

Test(promql_spelling, a_listed_tag_has_the_name_by_which_it_is_listed)
{
    expect("sum by ('if.name') (net_rx)", "0 {if.name=\"a\"} 1\n0 {if.name=\"b\"} 2\n");
    expect("sum without ('if.name') (net_rx)", "0 {host_name=\"h\", rack_id=\"r\"} 3\n");
    expect("sum without ('if.name', host_name) (net_rx)", "0 {rack_id=\"r\"} 3\n");
    expect("sum by ('host-name', if_name) (net_rx) > 1", "0 {host-name=\"h\", if_name=\"b\"} 2\n");
    expect("sum without ('车间') (oven_rated) > 450", "0 {设备=\"1\"} 500\n");
    expect("-topk by ('host-name') (1, net_rx)",
           "0 {host-name=\"h\", if_name=\"b\", rack_id=\"r\"} -2\n");
    expect("net_tx * on ('if.name') {'otel.info'}", "0 {if.name=\"a\"} 10\n");
    expect("net_tx{if_name='a'} / ignoring ('if.name') net_rx{if_name='b'}",
           "0 {host_name=\"h\", rack_id=\"r\"} 5\n");
    expect("vector(2) * on () group_left ('if.name') net_rx{if_name='b'}", "0 {if.name=\"b\"} 4\n");
    expect("sum by (x) (label_join(net_rx, 'x', '/', 'host-name', 'if.name')) > 1",
           "0 {x=\"h/b\"} 2\n");
    expect("sum by (x) (label_replace(net_rx, 'x', '$1', 'host-name', '(.*)'))", "0 {x=\"h\"} 3\n");
    expect("sum by ('a.b', a_b) (both_v)", "0 {a.b=\"1\", a_b=\"2\"} 1\n");
}

Test(promql_spelling, a_tag_that_is_listed_by_both_names_has_both)
{
    expect("sum by ('if.name') (label_replace(net_rx, 'if.name', '$1', 'if_name', '(.*)')) > 1",
           "0 {if.name=\"b\"} 2\n");
    expect_warning("sum by (if_name) (net_rx) / sum by ('if.name') (net_tx)", "", "by both");
}

Test(promql_spelling, fields_never_share_a_name_in_silence)
{
    expect_refusal("max(oven___)", "\"温度\" of \"oven\" and \"湿度\" of \"oven\"");
    expect_refusal("sum(a_b_c)", "\"c\" of \"a_b\" and \"b_c\" of \"a\"");
    expect_refusal("t_a_b", "several fields");
    expect("a_b_c{id='2'} + a_b_c{__table__='a'}", "0 {id=\"2\"} 4\n");
    expect("{__name__=~'t_.*'}", "0 {__name__=\"t_a.b\"} 1\n0 {__name__=\"t_a_b\"} 2\n");
    expect("max by (__name__) ({'车间'='a', __name__!='oven_rated'})",
           "0 {__name__=\"oven_温度\"} 250\n0 {__name__=\"oven_湿度\"} 14\n");
    expect("count({__table__='oven', __name__!='oven_温度'})", "0 {} 4\n");
}

/* Remote write stores `moved_v` first. The agent then sends line protocol, and once both. */
static const char moved[] = "moved_v,if_name=a value=10 -30000000000\n"
                            "moved_v,if_name=a value=20 -20000000000\n"
                            "moved,if.name=a v=20i -20000000000\n"
                            "moved,if.name=a v=30i -10000000000\n"
                            "moved,if.name=a v=40i 0\n"
                            "moved,if.name=b v=1i 0\n";

Test(promql_spelling, a_series_that_has_changed_its_protocol_is_one_series)
{
    query_rig_write(rig, "d", slice_from_text(moved));
    expect("moved_v{if_name='a'}", "0 {__name__=\"moved_v\", if_name=\"a\"} 40\n");
    expect("sum(moved_v)", "0 {} 41\n");
    expect("count_over_time(moved_v[1m])", "0 {if_name=\"a\"} 4\n0 {if_name=\"b\"} 1\n");
    expect("sum(avg_over_time(moved_v{if_name='a'}[1m]))", "0 {} 25\n");
    expect("sum(moved_v offset 25s)", "0 {} 10\n");
    expect("sum(idelta(moved_v[25s] offset 10s)) + sum(delta(moved_v[20s] offset 20s) > bool 0)",
           "0 {} 11\n");
    query_rig_write(rig, "d", slice_from_text("one_v value=1 -1000000000\none v=3 0\n"));
    expect("irate(one_v[1m])", "0 {} 2\n");
}

Test(promql_spelling, sources_may_alternate_but_not_disagree)
{
    query_rig_write(rig, "d", slice_from_text(moved));
    query_rig_write(rig, "d",
                    slice_from_text("moved_v,if_name=b value=2 0\n"
                                    "moved_v,if_name=a value=35 -5000000000\n"));
    expect_refusal("sum(moved_v{if_name='b'})", "several fields");
    expect("sum(count_over_time(moved_v{if_name='a'}[1m]))", "0 {} 5\n");
}

Test(promql_spelling, a_label_that_fits_several_tags_is_refused)
{
    const char *cause = "__ is \"设备\" and \"车间\" of \"oven\"";

    expect_refusal("sum by (__) ({'oven_温度', __='1'})", cause);
    expect_refusal("sum by (___) (-{'oven_温度'})", cause);
    expect_refusal("sum by (__) (oven_rated) > 450", cause);
    query_rig_write(rig, "d", slice_from_text("two,a.b=1 v=1 0\ntwo,a-b=1 v=2 0\n"));
    expect_refusal("sum(two_v{a_b='1'})", "a_b is \"a-b\" and \"a.b\" of \"two\"");
    expect("sum(both_v{a_b='2'}) + sum(net_rx{if_name='b'})", "0 {} 3\n");
}

Test(promql_spelling, skipping_tables_loses_no_metric)
{
    static const char *const patterns[] = {"net_rx",       "(x|net_rx)",   "x|net_rx",  "nx?et_rx",
                                           "(?i)x|NET_RX", "(x|y)?net_rx", "温?net_rx", "[mn]et_rx",
                                           "x{0}net_rx",   "x(?i)|NET_RX", "\\x6eet_rx"};

    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        char text[100];

        (void)snprintf(text, sizeof text, "sum({__name__=~`%s`})", patterns[i]);
        expect(text, "0 {} 3\n");
    }
}

Test(promql_spelling, any_charge_may_fail)
{
    enum err err = ERR_BUSY;

    for (uint32_t at = 1; err != ERR_OK; at++) {
        struct promql_trial trial = {
            .text = slice_from_text("sum without ('车间') ({'oven_温度'}) or {__name__=~'t_.*'}"),
            .busy_at = at};

        err = promql_rig_run(rig, &trial);
        cr_assert_eq(err, trial.charges < at ? ERR_OK : ERR_BUSY, "%u: %s", at, err_detail());
        bytes_fini(&trial.samples);
    }
}

Test(promql_spelling, series_that_would_hide_each_other_are_refused)
{
    query_rig_write(rig, "d", slice_from_text("same,a.b=1 v=1 0\nsame,a-b=1 v=2 0\n"));
    expect_refusal("same_v", "several stored series of same_v");
    expect_refusal("same_v[1m]", "several stored series of same_v");
    expect("sum by ('a.b') (same_v) > 1", "0 {} 2\n");
}
