#include "storage/catalog/pattern.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

/* Returns 1 for a match, 0 for none and -1 for an error. */
static int matches(const char *text, enum pattern_kind kind, const char *value)
{
    struct pattern *pattern = NULL;
    bool fits = false;
    enum err err = pattern_new((struct slice){text, strlen(text)}, kind, "a", &pattern);

    if (err == ERR_OK)
        err = pattern_test(pattern, (struct slice){value, strlen(value)}, &fits);
    pattern_free(pattern);
    return err == ERR_OK ? fits : -1;
}

static int finds(const char *text, const char *value)
{
    return matches(text, PATTERN_ANYWHERE, value);
}

struct example {
    const char *text, *value;
    int result;
};

static void expect_all(enum pattern_kind kind, const struct example *examples)
{
    for (; examples->text != NULL; examples++)
        cr_expect_eq(matches(examples->text, kind, examples->value), examples->result, "%s",
                     examples->text);
}

Test(pattern, is_found_anywhere_by_characters)
{
    static const struct {
        const char *text, *value;
        int found;
    } cases[] = {
        {"b", "abc", 1},
        {"", "abc", 1},
        {"^b", "abc", 0},
        {"^.{3}$", "äöü", 1},
        {"[äö]", "ü", 0},
        {"(?i)Ä", "ä", 1},
        {"x", "\xffx", 1},
        {"^(x|K\xef\xbf\xbdhler)$", "K\xfchler", 1},
        {"^(x|K\xef\xbf\xbdhler)$", "Kühler", 0},
        {"a.b", "a\nb", 0},
        {"a$", "a\n", 0},
        {"^$", "", 1},
        {"^$", "a", 0},
        {"^(a|b\\.c)$", "b.c", 1},
        {"^(a|b\\.c)$", "bxc", 0},
        {"^(a|b.c)$", "bxc", 1},
        {"^(a|)$", "", 1},
        {"^(a|b)$", "ab", 0},
        {"^a|b$", "ax", 1},
        {"^(a)|(b)$", "xb", 1},
        {"^(a\\|b)$", "a", 0},
        {"^a\\$", "a$x", 1},
        {"^(\\d)$", "7", 1},
        {"^(a\\)$", "a", -1},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(finds(cases[i].text, cases[i].value), cases[i].found, "%s", cases[i].text);
}

Test(pattern, groups_capture_by_number_and_by_name)
{
    static const char *const groups[][2] = {{"0", "k=ä"}, {"1", "k"}, {"2", "ä"},
                                            {"v", "ä"},   {"3", ""},  {"4", ""},
                                            {"01", ""},   {"1v", ""}, {"99999999999", ""}};
    struct pattern *pattern;
    bool fits = false;

    cr_assert_eq(pattern_new_capturing(slice_from_text("(.)=(?P<v>.)(x)?"), "t", &pattern), ERR_OK);
    cr_assert_eq(pattern_test(pattern, slice_from_text("; k=ä;"), &fits), ERR_OK);
    cr_assert(fits);
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        cr_expect(slice_equal(pattern_group(pattern, slice_from_text(groups[i][0])),
                              slice_from_text(groups[i][1])),
                  "%s", groups[i][0]);
    pattern_free(pattern);
    cr_expect_eq(pattern_new_capturing(slice_from_text("(?=a)"), "t", &pattern), ERR_INVALID);
}

Test(pattern, only_sets_and_fragments_are_trivial)
{
    static const char *const trivial[] = {"^a$", "^(a|b\\.c)$", "^$", ".*", "", "a", "^a", ".*a$"};
    static const char *const others[] = {"^a+$", "^a|b$", "^(\\d)$", "^a\\$",
                                         "^.*$", "a.*b",  "a\\.*",   "ä"};

    for (size_t i = 0; i < sizeof trivial / sizeof *trivial; i++)
        cr_expect(pattern_is_trivial(slice_from_text(trivial[i]), PATTERN_ANYWHERE), "%s",
                  trivial[i]);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cr_expect_not(pattern_is_trivial(slice_from_text(others[i]), PATTERN_ANYWHERE), "%s",
                      others[i]);
}

/* An empty repetition changes no meaning, but leaves the pattern to RE2. */
static void expect_as_engine(const char *start, const char *middle, const char *end)
{
    static const char *const values[] = {"",     "a",      "ab",     "xab", "abx",   "xabx",
                                         "axb",  "ab\n",   "\nab",   "\n",  "\xff",  "AB",
                                         "äabä", "ab\xc3", "\303ab", "aab", "a\nb b"};
    char text[32], by_engine[32];

    (void)snprintf(text, sizeof text, "%s%s%s", start, middle, end);
    (void)snprintf(by_engine, sizeof by_engine, "%s%sz{0}%s", start, middle, end);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        for (enum pattern_kind kind = PATTERN_WHOLE; kind <= PATTERN_ANYWHERE; kind++)
            cr_expect_eq(matches(text, kind, values[i]), matches(by_engine, kind, values[i]),
                         "/%s/ of kind %d for value %zu", text, (int)kind, i);
    }
}

Test(pattern, a_fragment_matches_what_the_engine_matches_for_it)
{
    static const char *const starts[] = {"", "^", ".*", "^.*"}, *const ends[] = {"", ".*", "$"};
    static const char *const middles[] = {"", "a", "ab", "b b"};

    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
        for (size_t j = 0; j < sizeof middles / sizeof *middles; j++)
            for (size_t k = 0; k < sizeof ends / sizeof *ends; k++)
                if (i != 1 || k != 2) /* That is a set. */
                    expect_as_engine(starts[i], middles[j], ends[k]);
}

Test(pattern, has_the_syntax_and_the_meaning_of_go)
{
    static const struct example examples[] = {
        {"^[\\w-.]+$", "web-1.lan", 1},
        {"^[\\w-_]+$", "a.b", 0},
        {"^[\\d-x]+$", "1-x", 1},
        {"^*$", "a", 1},
        {"^[.-.]$", ".", 1},
        {"^[:alpha:]+$", "lap:", 1},
        {"^[:alpha:]+$", "b", 0},
        {"\\s", "\v", 0},
        {"\\v", "\n", 0},
        {"(?m)^$", "a\n", 1},
        {"^a.b$",
         "a\xff"
         "b",
         1},
        {"^[^a]{2}$", "\xe2\x82", 1},
        {"\\B", "aéa", 0},
        {"\\Bb\\Q)", "ab)", 1},
        {"^((a\\ b|c))$", "a b", 1},
        {NULL, NULL, 0},
    };

    expect_all(PATTERN_ANYWHERE, examples);
}

Test(pattern, still_takes_the_syntax_of_perl)
{
    static const struct example examples[] = {
        {"^(?!test)\\w+$", "test1", 0}, {"^(?!test)\\w+$", "prod1", 1},
        {"a(?<=a)b", "ab", 1},          {"^(?<c>.)\\k<c>$", "aa", 1},
        {"^a++b$", "aab", 1},           {"^a{1001}$", "a", 0},
        {"^a\\hb$", "a b", 1},          {NULL, NULL, 0},
    };

    expect_all(PATTERN_ANYWHERE, examples);
    expect_all(PATTERN_WHOLE, examples);
}

Test(pattern, matches_a_whole_value_by_bytes_with_the_meaning_of_perl)
{
    static const struct example examples[] = {
        {"a.", "ab", 1},
        {"a.", "abc", 0},
        {"..", "é", 1},
        {"a.b", "a\nb", 1},
        {"\xc3([\\x80-\\xa9].*)", "é\xff", 1},
        {"\xc3([\\xaa-\\xff].*)?", "é", 0},
        {"[\\w-.]+", "web-1.lan", 1},
        {"\\s", "\v", 1},
        {"\\v", "\n", 1},
        {"(?i)\xc3.", "\xe3!", 0},
        {NULL, NULL, 0},
    };

    expect_all(PATTERN_WHOLE, examples);
}

Test(pattern, needs_no_backtracking_for_the_syntax_of_go)
{
    static char value[1 << 20];

    for (size_t at = 0; at + 8 < sizeof value; at += 6)
        memcpy(value + at, "error.", 7);
    cr_assert_eq(finds("(\\w+\\.?)+ then|(\\w+\\.?)+[ !]", value), 0);
    cr_assert_eq(finds(".*error.*timeout.*", value), 0);
    cr_assert_eq(matches(".*error.*r\\.t.*", PATTERN_WHOLE, value), 0);
    cr_assert_eq(finds("^(\\w+\\.?)+$", value), 1);
}

Test(pattern, is_found_at_each_place_of_a_long_value)
{
    for (int at = 1; at < 300; at++) {
        char value[512];

        (void)snprintf(value, sizeof value, "%*s€€x%*s", at, "", at % 2 * 100, "");
        cr_assert_eq(finds("€{2}(?=x)", value), 1, "%d", at);
        cr_assert_eq(finds("[^€ ]\\s*+$", value), 1, "%d", at);
        cr_assert_eq(finds("^€|^x|€{3}+", value), 0, "%d", at);
    }
}

/* 10,000 host names between `start` and `end`. The result is static. */
static const char *all_hosts(const char *start, const char *end)
{
    static char text[512 * 1024];
    int size = snprintf(text, sizeof text, "%s", start);

    for (int i = 0; i < 10000; i++)
        size += snprintf(text + size, 64, "web\\-%05d\\.plant\\-7\\.example\\.com|", i);
    (void)snprintf(text + size - 1, 64, "%s", end);
    return text;
}

Test(pattern, has_limits_that_grow_with_memory)
{
    const char *host = "web-09999.plant-7.example.com";

    cr_assert_eq(finds(all_hosts("^(", ")$"), host), 1);
    cr_assert_eq(finds(all_hosts("^((", "))$"), "web-10000.plant-7.example.com"), 0);
    cr_assert_eq(matches(all_hosts("(", ")"), PATTERN_WHOLE, host), 1);
    cr_assert_eq(finds(all_hosts("(", ")$"), host), -1);
    cr_assert(strstr(err_detail(), "too large to compile"), "%s", err_detail());
    pattern_set_memory(512 << 20);
    cr_assert_eq(finds(all_hosts("(", ")$"), host), 1);
    cr_assert_eq(finds(all_hosts("(", ")"), "web-10000.plant-7.example.com"), 0);
    pattern_set_memory(32 << 20);
    cr_assert_eq(finds(all_hosts("^(", ")$"), host), -1);
    cr_assert(strstr(err_detail(), "limit of 262144 bytes"), "%s", err_detail());
    cr_assert(strstr(err_detail(), "custom All value to .*"), "%s", err_detail());
}

Test(pattern, is_rejected_before_it_expands_beyond_the_memory)
{
    static const char *const parts[] = {"[\\w-.]{0,1000}x", "[\\w-\\pL]x"};
    static char text[QUERY_PATTERN_MAX];

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        for (size_t at = 0; at + 32 < sizeof text; at += strlen(parts[i]))
            memcpy(text + at, parts[i], strlen(parts[i]) + 1);
        cr_assert_eq(finds(text, "a"), -1);
        cr_assert(strstr(err_detail(), "too large"), "%s", err_detail());
    }
}

Test(pattern, ends_at_a_limit_that_it_names)
{
    static char value[1 << 20];

    memset(value, 'a', 40);
    cr_assert_eq(finds("(a+)+(?=[^a])", value), -1);
    cr_assert(strstr(err_detail(), "100000 steps"));
    /* Each start position takes few steps, but reads to the end, which is 10^12 bytes in all. */
    memset(value, 'a', sizeof value - 1);
    cr_assert_eq(finds("(?=a*+$)(?=a*+$)a[^a]", value), -1);
    cr_assert(strstr(err_detail(), "250 ms"), "%s", err_detail());
    cr_assert_eq(finds("[\\w-.]{1000}b", value), -1);
    cr_assert(strstr(err_detail(), "too large for a value of 1048575 bytes"), "%s", err_detail());
}
