#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

#include "client/common/formats/scrape_text.h"

static struct scrape_text text;
static struct scrape_sample sample;

static enum err parse(const char *body)
{
    scrape_text_init(&text, slice_from_text(body));
    return scrape_text_next(&text, &sample);
}

/* The first sample's series, as "name a=1 b=2". */
static const char *series_of(const char *body)
{
    static char out[512];

    cr_assert_eq(parse(body), ERR_OK, "%s: %s", body, err_detail());
    (void)snprintf(out, sizeof out, "%.*s", (int)sample.name.size, sample.name.data);
    for (const struct tag *at = sample.labels; at < sample.labels + sample.label_count; at++)
        (void)snprintf(out + strlen(out), sizeof out - strlen(out), " %.*s=%.*s",
                       (int)at->name.size, at->name.data, (int)at->value.size, at->value.data);
    return out;
}

Test(scrape_text, reads_names_labels_and_escapes)
{
    static const char *const cases[][2] = {
        {"# HELP a \\ \"x\n\n  #\n \t a:b_1\t1 \n", "a:b_1"},
        {"a{} 1", "a"},
        {"a { x = \"1\" , y=\"\",z=\"}, #\",}1", "a x=1 z=}, #"},
        {"a{x=\"\\\\n\\n\\\"\\t\\\\\"} 1", "a x=\\n\n\"\\t\\"},
        {"{\"S\xc3\xbc\x64.t\",\"a b\"=\"\xe6\xb3\xb5\"} 1", "S\xc3\xbc\x64.t a b=\xe6\xb3\xb5"},
        {"{x=\"1\",\"a\"} 1", "a x=1"},
        {"a{le=\"1\"} 1", "a le=1"},
        {"# TYPE h histogram\n# TYPE a gauge\na{le=\"1\"} 1", "a le=1"},
        {"# TYPE a summary\na{le=\"1\",quantile=\"1\"} 1", "a le=1 quantile=1.0"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_str_eq(series_of(cases[i][0]), cases[i][1]);
}

Test(scrape_text, spells_bounds_as_prometheus_3_does)
{
    static const char *const cases[][2] = {{"1", "1.0"},
                                           {"-0", "0.0"},
                                           {"0.250", "0.25"},
                                           {"1e2", "100.0"},
                                           {"100000", "100000.0"},
                                           {"1000000", "1e+06"},
                                           {"0.0001", "0.0001"},
                                           {"0.00001", "1e-05"},
                                           {"1048576", "1.048576e+06"},
                                           {"inf", "+Inf"},
                                           {"-12.5", "-12.5"},
                                           {"0.30000000000000004", "0.30000000000000004"},
                                           {"big", "big"}};
    char body[128], wanted[64];

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(body, sizeof body, "# TYPE h histogram\nh{le=\"%s\"} 1", cases[i][0]);
        (void)snprintf(wanted, sizeof wanted, "h le=%s", cases[i][1]);
        cr_assert_str_eq(series_of(body), wanted);
    }
}

Test(scrape_text, reads_values_bit_for_bit)
{
    const struct {
        const char *line;
        uint64_t bits;
    } cases[] = {{"a -0", float_to_bits(-0.0)},
                 {"a +.5E1", float_to_bits(5)},
                 {"a 5e-324", 1},
                 {"a +Inf", float_to_bits(INFINITY)},
                 {"a -infinity", float_to_bits(-INFINITY)},
                 {"a NaN", 0x7ff8000000000001}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(parse(cases[i].line), ERR_OK);
        cr_assert(sample.bits == cases[i].bits && !sample.has_time, "%s", cases[i].line);
    }
    cr_assert_eq(parse("a 1 -3982045\n"), ERR_OK);
    cr_assert(sample.has_time && sample.time_ms == -3982045);
    cr_assert_eq(scrape_text_next(&text, &sample), ERR_END);
}

Test(scrape_text, makes_no_value_of_a_malformed_line)
{
    static const char *const lines[] = {"a",
                                        "a-1",
                                        "1a 1",
                                        "a 1,5",
                                        "a 0x10",
                                        "a 1_0",
                                        "a 1e999",
                                        "a --1",
                                        "a +nan",
                                        "a 1\r",
                                        "a 1 1.5",
                                        "a 1 2 3",
                                        "a 1 # x",
                                        "a 1 99999999999999999999",
                                        "a{x=1} 1",
                                        "a{x=\"1} 1",
                                        "a{x=\"1\" 1",
                                        "a{x=\"1\",x=\"2\"} 1",
                                        "a{__name__=\"b\"} 1",
                                        "a{\"b\"} 1",
                                        "{x=\"1\"} 1",
                                        "a{\"\"=\"1\"} 1",
                                        "a{x=\"\xfc\"} 1",
                                        "a{,} 1",
                                        "a{x=\"\\\"} 1",
                                        "<html>"};
    char body[128];

    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        (void)snprintf(body, sizeof body, "\n%s\n", lines[i]);
        cr_assert_eq(parse(body), ERR_INVALID, "%s", lines[i]);
        cr_assert(text_starts_with(err_detail(), "line 2: expected "));
    }
}
