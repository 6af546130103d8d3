#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_json.h"
#include "node/rules/evaluate/rule_rows.h"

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

Test(rule_file, a_group_may_name_its_database)
{
    cr_assert_eq(read_text("groups: [{name: a, database: hall 1}, {name: b}]"), ERR_OK);
    cr_assert_str_eq(rule_set_database(set, 0), "hall 1");
    cr_assert_str_eq(rule_set_database(set, 1), "default");
    cr_assert_eq(read_text("groups: [{name: a, database: ''}]"), ERR_INVALID);
    cr_assert_eq(read_text("groups: [{name: a, database: [a, b]}]"), ERR_INVALID);
    cr_assert_eq(read_text("groups: [{name: a, database: \"a\\0b\"}]"), ERR_INVALID);
}

Test(rule_file, notifications_name_the_database_only_where_equal_rules_would_be_confused)
{
    static const char *const expected[] = {"a", "", "a", "b", "", "", "", ""};

    cr_assert_eq(read_text("groups:\n"
                           "- {name: a, database: a, rules: &r [{alert: A, expr: up}]}\n"
                           "- {name: b, rules: *r}\n"
                           "- {name: c, database: a, rules: *r}\n"
                           "- {name: d, database: b, rules: [{alert: A, expr: up,\n"
                           "                                  labels: {x: '{{ $labels.y }}'}}]}\n"
                           "- {name: e, database: b, rules: *r, labels: {hall: b}}\n"
                           "- {name: f, database: b, rules: &s [{alert: B, expr: up}]}\n"
                           "- {name: g, database: b, rules: *s}\n"
                           "- {name: h, database: a, rules: [{record: B, expr: up}]}\n"),
                 ERR_OK, "%s", err_detail());
    for (uint32_t i = 0; i < set->rule_count; i++) {
        struct bytes state = {0}, sent = {0};
        struct rule_alert alert;
        struct slice rest;

        cr_assert_eq(rule_rows_label(set, &set->rules[i], slice_from_text("\1i\1j"), 1,
                                     &(struct rule_labeling){.searched = 0}, &state),
                     ERR_OK);
        rest = bytes_slice(&state);
        cr_assert(rule_state_next(&rest, &alert) && has(alert.labels, "rule_database", ""));
        rule_json_add_external(set, alert.labels, alert.annotations, &sent);
        cr_assert(has(bytes_slice(&sent), "rule_database", expected[i]), "rule %u", i);
        bytes_fini(&state);
        bytes_fini(&sent);
    }
}

Test(rule_file, reads_every_key_with_anchors_and_merges)
{
    cr_assert_eq(read_text("groups:\n"
                           "- name: a\n  interval: 30s\n  query_offset: 1m\n  limit: 7\n"
                           "  labels: {team: ops, zone: x}\n  rules:\n"
                           "  - &first\n    alert: Hot\n    expr: |\n      temp\n        > 1\n"
                           "    for: 5m\n    keep_firing_for: 1h\n    labels: &l {zone: y}\n"
                           "    annotations: {text: '{{ tmpl \"up\" }}'}\n"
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
                              "/etc/r.yml:16: the template of text: \"tmpl\" is not supported\n"),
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
        {"groups:\n- &a {<<: *a}", ":2: <<: expected another mapping"},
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
    struct options_rules with = {.files = "/nonexistent/*.yml, /nonexistent/a.yml"};

    cr_assert_eq(rule_file_load(&with, NULL, 64 << 20, NULL, &set), ERR_OK);
    cr_assert_eq(set->failed_files, 1);
    cr_assert_not_null(strstr(rule_set_next_error(set, NULL), "a.yml"));
    with = (struct options_rules){.external_labels = "a=b, site"};
    cr_assert_eq(rule_file_load(&with, NULL, 64 << 20, NULL, &set), ERR_INVALID);
}

/* Write a.yml, b.yml and c.yml, and load them with `set` as the previous one. Returns the names of
 * the rules, by their first letters. */
static const char *load(const char *const texts[3], uint64_t memory_bytes)
{
    static char folder[] = "/tmp/rule_file.XXXXXX", names[8];
    struct options_rules with = {.database = "default", .interval_ms = 1000};
    struct rule_set *previous = set;
    char paths[3][64];

    cr_assert(previous != NULL ? mkdir(folder, 0700) == 0 : mkdtemp(folder) != NULL);
    for (int i = 0; i < 3; i++) {
        FILE *file;

        (void)snprintf(paths[i], sizeof paths[i], "%s/%c.yml", folder, 'a' + i);
        file = fopen(paths[i], "we");
        cr_assert(file != NULL && fputs(texts[i], file) >= 0 && fclose(file) == 0);
    }
    (void)snprintf(with.files, sizeof with.files, "%s/*.yml", folder);
    cr_assert_eq(rule_file_load(&with, NULL, memory_bytes, previous, &set), ERR_OK, "%s",
                 err_detail());
    rule_set_unref(previous);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(unlink(paths[i]), 0);
    cr_assert_eq(rmdir(folder), 0);
    memset(names, 0, sizeof names);
    for (uint32_t i = 0; i < set->rule_count && i < sizeof names - 1; i++)
        names[i] = set->rules[i].name.data[0];
    return names;
}

#define ALERT(name) "groups: [{name: g, labels: {a: b}, rules: [{alert: " name ", expr: up}]}]"
#define TYPO        "groups: [{name: g, rules: [{alert: T, expr: up}, {alert: U, expr: 'up <'}]}]"

Test(rule_file, an_invalid_file_keeps_its_rules_and_does_not_affect_the_others)
{
    const char *error;
    uint64_t id;

    cr_assert_str_eq(load((const char *[]){TYPO, ALERT("B"), ALERT("C")}, 64 << 20), "BC");
    id = set->rules[0].id;
    cr_assert_str_eq(load((const char *[]){TYPO, TYPO, ALERT("D")}, 64 << 20), "BD");
    cr_assert(set->rules[0].id == id && has(set->rules[0].labels, "a", "b"));
    cr_assert_eq(set->failed_files, 2);
    error = rule_set_next_error(set, rule_set_next_error(set, NULL));
    cr_assert(strstr(error, "b.yml:1: expr") != NULL && rule_set_next_error(set, error) == NULL);
    cr_assert_str_eq(load((const char *[]){ALERT("A"), "", ALERT("D")}, 64 << 20), "AD");
    cr_assert_eq(set->failed_files, 0);
}

Test(rule_file, a_file_that_exceeds_a_limit_is_left_out)
{
    struct bytes text = {0};

    bytes_put_text(&text, "groups: [{name: g, rules: [");
    for (int i = 0; i < RULE_SET_RULES_MAX; i++)
        bytes_put_text(&text, "{alert: M, expr: up},");
    bytes_put(&text, "]}]", 4);
    cr_assert_str_eq(load((const char *[]){ALERT("A"), (char *)text.data, ALERT("C")}, 64 << 20),
                     "AC");
    cr_assert_not_null(strstr(rule_set_next_error(set, NULL), "b.yml: with the files before it"));
    cr_assert_str_eq(load((const char *[]){"", (char *)text.data, ALERT("C")}, 16 << 20), "C");
    cr_assert_not_null(strstr(rule_set_next_error(set, NULL), "memory.limit"));
    bytes_fini(&text);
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

Test(rule_file, a_folder_that_cannot_be_listed_keeps_its_rules)
{
    struct options_rules with;
    struct rule_set *previous;
    char folder[64];

    cr_assert_str_eq(load((const char *[]){ALERT("A"), ALERT("B"), ALERT("C")}, 64 << 20), "ABC");
    previous = set;
    with = previous->options;
    (void)snprintf(folder, sizeof folder, "%.*s", (int)strcspn(with.files, "*") - 1, with.files);
    cr_assert_eq(symlink(folder, folder), 0); /* Unlike permissions, a loop also stops root. */
    cr_assert_eq(rule_file_load(&with, NULL, 64 << 20, previous, &set), ERR_OK);
    cr_assert_eq(unlink(folder), 0);
    cr_assert_not_null(strstr(rule_set_next_error(set, NULL), "rules.files: cannot list"));
    cr_assert_eq(set->rule_count, 3);
    for (uint32_t i = 0; i < set->rule_count; i++)
        cr_assert_eq(set->rules[i].id, previous->rules[i].id);
    rule_set_unref(previous);
}
