#include <criterion/criterion.h>

#include "node/promql/series/promql_labels.h"
#include "node/rules/rule_file.h"

static const struct options_rules options = {.database = "default", .interval_ms = 60000};
static struct rule_set *set;

#define GOLDEN_ID UINT64_C(0x5062f5aeb4bf83f6)

static void release(void)
{
    rule_set_unref(set);
    set = NULL;
}

TestSuite(rule_file, .fini = release);

static enum err read_text(const char *text)
{
    release();
    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    return rule_file_read(set, "/etc/r.yml", slice_from_text(text));
}

static bool has(struct slice labels, const char *name, const char *value)
{
    return slice_equal(promql_labels_get(labels, slice_from_text(name)), slice_from_text(value));
}

Test(rule_file, reads_every_key_with_anchors_and_merges)
{
    cr_assert_eq(read_text("groups:\n"
                           "- name: a\n  interval: 30s\n  query_offset: 1m\n  limit: 7\n"
                           "  labels: {team: ops, zone: x}\n  rules:\n"
                           "  - &first\n    alert: Hot\n    expr: |\n      temp\n        > 1\n"
                           "    for: 5m\n    keep_firing_for: 1h\n    labels: &l {zone: y}\n"
                           "    annotations: {text: '{{ query \"up\" }}'}\n"
                           "  - {<<: *first, for: 0, labels: {<<: [*l], n: 2}}\n"
                           "  - *first\n"
                           "- {name: b, rules: [{record: 'a:b', expr: '1'}]}\n---\n"),
                 ERR_OK, "%s", err_detail());
    cr_assert(set->group_count == 2 && set->rule_count == 4);
    cr_assert(set->groups[0].interval_ms == 30000 && set->groups[0].offset_ms == 60000);
    cr_assert(set->groups[0].limit == 7 && set->groups[1].interval_ms == 60000);
    cr_assert(set->rules[0].for_ms == 300000 && set->rules[1].for_ms == 0);
    cr_assert(set->rules[1].keep_firing_ms == 3600000 && !set->rules[3].is_alert);
    cr_assert(has(set->rules[1].labels, "team", "ops") && has(set->rules[1].labels, "zone", "y"));
    cr_assert(slice_equal(set->rules[1].expression, slice_from_text("temp\n  > 1")));
    cr_assert(set->rules[0].id != set->rules[1].id && set->rules[0].id != set->rules[2].id);
    bytes_put_u8(&set->warnings, 0);
    cr_assert_not_null(strstr((const char *)set->warnings.data,
                              "/etc/r.yml:16: the template of text: \"query\" is not supported\n"),
                       "%s", set->warnings.data);
}

/* Checkpoints have the ID, so it must be the same in every release. */
Test(rule_file, the_id_of_a_rule_ignores_its_expression_and_timers)
{
    cr_assert_eq(read_text("groups: [{name: a, rules: [{alert: A, expr: up, labels: {a: b}}]}]"),
                 ERR_OK);
    cr_assert_eq(set->rules[0].id, GOLDEN_ID, "%llx", (unsigned long long)set->rules[0].id);
    cr_assert_eq(read_text("groups: [{name: a, interval: 5s, rules: [{record: r, expr: up},"
                           "{alert: A, expr: down, for: 1m, labels: {a: b}}]}]"),
                 ERR_OK);
    cr_assert_eq(set->rules[1].id, GOLDEN_ID);
}

#define RULE(keys) "groups:\n- name: a\n  rules:\n  - {" keys "}\n"

Test(rule_file, errors_name_file_and_line)
{
    static const char *const cases[][2] = {
        {RULE("alert: A"), ":4: the rule has no expr"},
        {RULE("alert: A, record: a, expr: up"), ":4: a rule needs either"},
        {RULE("record: a, expr: up, for: 1m"), ":4: only an alert"},
        {RULE("record: 'a{b}', expr: up"), ":4: invalid name"},
        {RULE("alert: A, expr: up, fro: 1m"), ":4: unknown key \"fro\""},
        {RULE("alert: A, expr: up, expr: up"), ":4: expr is set twice"},
        {RULE("alert: A, expr: 'up[1m]'"), ":4: expr: the result must be"},
        {RULE("alert: A, expr: 'sum('"), ":4: expr: 1:"},
        {RULE("alert: A, expr: up, for: soon"), ":4: "},
        {RULE("alert: A, expr: up, labels: {__name__: a}"), ":4: invalid name"},
        {RULE("alert: A, expr: up, labels: {a: {{ $value }}}"), ":4: expected a single value"},
        {RULE("alert: A, expr: up, labels: {a: '{{ $no }}'}"), ":4: the template of a: undefined"},
        {"groups:\n- {name: a}\n- {name: a}", ":3: the file has two groups"},
        {"groups:\n- {rules: []}", ":2: the group has no name"},
        {"groups:\n- {name: a, interval: 1ms}", ":2: the interval must be"},
        {"groups:\n- {name: a, limit: -1}", ":2: limit"},
        {"groups: []\n---\ngroups: []", ":3: a second YAML document"},
        {"groups:\n- &a {<<: *a}", ":2: too many aliases"},
        {"\n[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]", ":2: more than 16 levels"},
        {"groups:\n\t- a", ":2: invalid YAML"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_expect_neq(read_text(cases[i][0]), ERR_OK, "%s", cases[i][0]);
        cr_expect_eq(strstr(err_detail(), cases[i][1]), err_detail() + strlen("/etc/r.yml"),
                     "%s\n  says %s", cases[i][0], err_detail());
    }
}

Test(rule_file, a_glob_may_match_nothing_but_a_path_must_exist)
{
    struct options_rules with = {.files = "/nonexistent/*.yml"};

    cr_assert_eq(rule_file_load(&with, &set), ERR_OK);
    release();
    with = (struct options_rules){.files = "/nonexistent/a.yml"};
    cr_assert_eq(rule_file_load(&with, &set), ERR_NOT_FOUND);
    with = (struct options_rules){.external_labels = "a=b, site"};
    cr_assert_eq(rule_file_load(&with, &set), ERR_INVALID);
}

Test(rule_file, aliases_cannot_multiply_labels_beyond_the_limit)
{
    struct bytes text = {0};

    bytes_put_text(&text, "groups: [{name: a, labels: {a: &x ");
    while (text.size < RULE_SET_BYTES_MAX / 6)
        bytes_put_text(&text, "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx");
    /* Reading stops before the invalid name. */
    bytes_put_text(&text, ", b: *x, c: *x, d: *x, e: *x, f: *x, g: *x, __name__: a}}]");
    bytes_put_u8(&text, 0);
    cr_assert_eq(read_text((const char *)text.data), ERR_LIMIT, "%s", err_detail());
    bytes_fini(&text);
}
