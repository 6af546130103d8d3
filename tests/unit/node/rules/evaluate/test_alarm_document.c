#include <criterion/criterion.h>
#include <stdio.h>

#include "node/rules/evaluate/alarm_document.h"
#include "tests/support/seed.h"

#define NAME       "rules/hot.alarm"
#define ONE(alarm) "groups: [{name: g, database: d, rules: [{alert: A, " alarm "}]}]"

/* Later releases must read this text, and write it alike. */
static const char golden[] = "groups:\n"
                             "  - name: \"hot\"\n"
                             "    database: \"plant\"\n"
                             "    interval: 10s\n"
                             "    rules:\n"
                             "      - alert: \"Oven hot\"\n"
                             "        alarm:\n"
                             "          policy: \"raw\"\n"
                             "          table: \"oven\"\n"
                             "          field: \"temp\"\n"
                             "          tags: {\"hall\": \"a\", \"zone\": \"\"}\n"
                             "          above: 250.5\n"
                             "          created: 1767000000000\n"
                             "          dismissed:\n"
                             "            - {time: 1767000000001, labels: {\"id\": \"7\"}}\n"
                             "        for: 1h5m\n"
                             "        labels: {alarm: \"hot\"}\n";

static uint64_t id_with(const char *from, const char *to)
{
    const char *at = strstr(golden, from);
    struct alarm_document document;
    char text[1024];
    uint64_t id;

    (void)snprintf(text, sizeof text, "%.*s%s%s", (int)(at - golden), golden, to,
                   at + strlen(from));
    cr_assert_eq(alarm_document_read(NAME, slice_from_text(text), &document), ERR_OK, "%s",
                 err_detail());
    id = document.set->rules[0].id;
    alarm_document_fini(&document);
    return id;
}

Test(alarm_document, the_stored_text_and_its_id_never_change)
{
    struct alarm_document document;

    cr_assert_eq(alarm_document_read(NAME, slice_from_text(golden), &document), ERR_OK);
    cr_assert(!document.is_customized && document.for_ms == 3900000);
    cr_assert_eq(document.set->rules[0].id, UINT64_C(0x3cfbad052cafa356), "%llx",
                 (unsigned long long)document.set->rules[0].id);
    cr_assert_str_eq(document.set->rules[0].expression.data,
                     "SELECT \"temp\" FROM \"raw\".\"oven\" WHERE time >= $from AND time < $to AND "
                     "\"hall\"::tag = 'a' AND \"zone\"::tag = '' GROUP BY *");
    alarm_document_fini(&document);
}

Test(alarm_document, only_a_change_to_what_is_watched_makes_it_another_rule)
{
    uint64_t id = id_with("250.5", "250.5");

    cr_assert(id_with("250.5", "3") == id && id_with("1h5m", "0s") == id);
    cr_assert_eq(id_with("\"7\"", "8"), id);
    cr_assert_eq(id_with("\"hall\": \"a\", \"zone\": \"\"", "zone: '', hall: a"), id);
    cr_assert(id_with("above", "below") != id && id_with("\"a\"", "b") != id);
    cr_assert(id_with("temp", "t") != id && id_with("raw", "r") != id);
    cr_assert_neq(id_with("1767000000000", "1"), id);
}

static struct slice random_text(uint64_t *seed, bool is_line, struct bytes *out)
{
    static const char *const pieces[] = {"a",
                                         " ",
                                         "\"",
                                         "'",
                                         "\\",
                                         "{{ query `x` }}",
                                         ": ",
                                         " #",
                                         "<<",
                                         "null",
                                         "~",
                                         "*a",
                                         "true",
                                         "1",
                                         "\x7f",
                                         "\xc2\x85",
                                         "\xc2\xa0",
                                         "\xe2\x80\xa8",
                                         "\xc3\xa4",
                                         "\xef\xbb\xbf",
                                         "\xef\xbf\xbf",
                                         "\xf0\x9f\x94\xa5",
                                         "\n",
                                         "\t",
                                         "\x1b"};
    uint64_t count = !is_line && seed_below(seed, 20) == 0 ? 60 : 1 + seed_below(seed, 3);

    while (count-- > 0)
        bytes_put_text(out, pieces[seed_below(seed, sizeof pieces / sizeof *pieces - 3 * is_line)]);
    return bytes_text(out);
}

Test(alarm_document, any_text_stays_text)
{
    uint64_t seed = seed_of_run("alarm_document");

    for (int round = 0; round < 1000; round++) {
        struct bytes parts[8] = {{0}}, tags = {0}, text = {0};
        struct alarm_document read, sent = {.alarm.condition = ALARM_EQUAL};
        struct tag tag;

        sent.name = random_text(&seed, true, &parts[0]);
        sent.database = random_text(&seed, true, &parts[1]);
        sent.alarm.policy = random_text(&seed, false, &parts[2]);
        sent.alarm.table = random_text(&seed, false, &parts[3]);
        sent.alarm.field = random_text(&seed, false, &parts[4]);
        sent.alarm.limit = alarm_limit_of(random_text(&seed, false, &parts[5]), true);
        tag.name = random_text(&seed, false, &parts[6]);
        tag.value = random_text(&seed, false, &parts[7]);
        alarm_put_tag(&tags, tag);
        if (round % 2 == 0 && !slice_is(tag.name, "<<"))
            alarm_put_tag(&tags, (struct tag){tag.name, sent.alarm.field});
        sent.alarm.tags = bytes_text(&tags);
        cr_assert_eq(alarm_document_put(NAME, &sent, &text), ERR_OK, "%s", err_detail());
        cr_assert_eq(alarm_document_read(NAME, bytes_text(&text), &read), ERR_OK, "%s\n%.*s",
                     err_detail(), (int)text.size, text.data);
        cr_assert(!read.is_customized && slice_equal(read.name, sent.name) &&
                      slice_equal(read.database, sent.database) &&
                      alarm_identity(&read.alarm) == alarm_identity(&sent.alarm) &&
                      slice_equal(read.alarm.limit.text, sent.alarm.limit.text) &&
                      read.alarm.limit.kind == ALARM_LIMIT_TEXT,
                  "%.*s", (int)text.size, text.data);
        alarm_document_fini(&read);
        for (int i = 0; i < 8; i++)
            bytes_fini(&parts[i]);
        bytes_fini(&tags);
        bytes_fini(&text);
    }
}

Test(alarm_document, a_faulty_alarm_is_refused_with_its_cause)
{
    static const char *const cases[][2] = {
        {ONE("expr: up"), "one alarm"},
        {ONE("expr: up, alarm: {table: t, field: f, above: 1}"), "cannot have"},
        {ONE("alarm: {table: t, above: 1}"), "field: expected"},
        {ONE("alarm: {table: t, field: f}"), "condition: expected"},
        {ONE("alarm: {table: t, field: f, above: hot}"), "above needs a number"},
        {ONE("alarm: {table: t, field: f, above: 1, below: 0}"), "only one condition"},
        {ONE("alarm: {table: t, field: f, silent: 5m}"), "the key for has the duration"},
        {ONE("alarm: {table: t, field: f, silent: true}"), "at least 1s"},
        {ONE("alarm: {table: t, field: f, equal: a, tags: {a: 1, a: 2}}"), "twice"},
        {ONE("alarm: {table: t, field: f, equal: a, tags: {a: [1, 2], b: 1, a: 3}}"), "twice"},
        {ONE("alarm: {table: t, field: f, equal: a, tags: {a: [[1]]}}"), "single value"},
        {ONE("alarm: {table: t, field: f, equal: a, tags: {a: []}}"), "at least one"},
        {ONE("alarm: {table: \"t\\0\", field: f, equal: a}"), "NUL"},
        {ONE("alarm: {table: t, field: f, equal: a, created: -1}"), "milliseconds"},
        {ONE("alarm: {table: t, field: f, equal: a, dismissed: [{labels: {}}]}"), "no time"},
    };
    struct alarm_document document;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(alarm_document_read(NAME, slice_from_text(cases[i][0]), &document),
                     ERR_INVALID);
        cr_expect_not_null(strstr(err_detail(), cases[i][1]), "%zu: %s", i, err_detail());
    }
}

Test(alarm_document, a_list_of_values_waits_until_all_nodes_can_read_it)
{
    struct slice list =
        slice_from_text(ONE("alarm: {table: t, field: f, above: 5, tags: {a: [1, 2]}}"));

    cr_assert_eq(alarm_document_check_level("rules/a.yml", list, ALARM_LISTS_LEVEL - 1),
                 ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "finalized"));
    cr_assert_eq(alarm_document_check_level(NAME, list, ALARM_LISTS_LEVEL), ERR_OK);
    cr_assert_eq(alarm_document_check_level(NAME, slice_from_text(golden), ALARM_LISTS_LEVEL - 1),
                 ERR_OK);
}

Test(alarm_document, storing_leaves_space_for_other_documents)
{
    struct slice text = slice_from_text(golden);
    struct documents stored = {0};
    char name[32];

    cr_assert_eq(alarm_document_check(
                     &stored, NAME,
                     slice_from_text(ONE("alarm: {table: t, field: f, above: 5, deadband: -1}"))),
                 ERR_INVALID);
    cr_assert_eq(alarm_document_check(
                     &stored, NAME,
                     slice_from_text(ONE("alarm: {table: t, field: f, equal: 5, deadband: 1}"))),
                 ERR_INVALID);
    for (int i = 0; i < ALARM_DOCUMENTS_COUNT_MAX; i++) {
        struct document_edit edit = {.body = text};

        (void)snprintf(name, sizeof name, "rules/%d.alarm", i);
        edit.name = slice_from_text(name);
        cr_assert_eq(alarm_document_check(&stored, name, text), ERR_OK);
        cr_assert_eq(documents_apply(&stored, &(struct documents_change){.base = stored.version,
                                                                         .edits = &edit,
                                                                         .count = 1}),
                     ERR_OK);
    }
    cr_assert_eq(alarm_document_check(&stored, NAME, text), ERR_LIMIT);
    cr_assert_eq(alarm_document_check(&stored, name, text), ERR_OK);
    cr_assert_eq(alarm_document_check(&stored, "rules/more.yml", text), ERR_OK);
    cr_assert_eq(alarm_document_check(&stored, NAME, slice_from_text(ONE("expr: up"))), ERR_OK);
    documents_fini(&stored);
}
