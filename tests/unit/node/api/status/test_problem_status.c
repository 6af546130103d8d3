#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/api/status/problem_status.h"

static struct status_facts facts;
static struct status_group shard;
static struct site_view site;

static void make_healthy(void)
{
    struct survey *survey = facts.survey != NULL ? facts.survey : survey_new(2);

    *survey = (struct survey){.server = 1, .is_ready = true, .count = 2};
    survey->nodes[0] = (struct survey_node){.server = 1, .is_up = true};
    survey->nodes[1] = (struct survey_node){.server = 2, .is_up = true};
    shard = (struct status_group){.leader = 1};
    site = (struct site_view){.under_replicated = 1};
    facts = (struct status_facts){.server = 1,
                                  .is_ready = true,
                                  .meta.leader = 2,
                                  .shards = {&shard, .count = 1},
                                  .survey = survey,
                                  .site = &site,
                                  .disk = {.speed = "", .free_bytes = 50, .size_bytes = 1000},
                                  .rates.growth_per_day = 7,
                                  .memory.names_limit_bytes = 1,
                                  .quotas = {{.kind = "names"}, {.kind = "series"}},
                                  .clock = {.state.trusted = true, .skew_ms = 2000},
                                  .tls = {.now_s = 60000, .expires_s = 86400}};
}

static void free_survey(void)
{
    free(facts.survey);
}

TestSuite(problem_status, .init = make_healthy, .fini = free_survey);

static json_t *find(void)
{
    json_t *list = json_array();

    problem_status_add_node(list, &facts);
    problem_status_add_site(list, &facts);
    return list;
}

static void expect_none(void)
{
    json_t *list = find();

    cr_assert_eq(json_array_size(list), 0, "%s", json_dumps(list, 0));
    json_decref(list);
}

static void expect_one(const char *change, enum problem_kind kind, bool fails)
{
    json_t *list = find(), *problem = json_array_get(list, 0);

    cr_expect_eq(json_array_size(list), 1, "%s", change);
    cr_expect(problem_is(problem, kind), "%s", change);
    cr_expect_eq(problem_fails(problem), fails, "%s", change);
    cr_expect_str_neq(problem_string(problem, "remedy"), "", "%s", change);
    json_decref(list);
    make_healthy();
}

/* The facts are healthy but for a change, which gives one problem. */
#define CRITICAL(kind, ...) ((__VA_ARGS__), expect_one(#__VA_ARGS__, kind, true))
#define WARNING(kind, ...)  ((__VA_ARGS__), expect_one(#__VA_ARGS__, kind, false))
#define ONLY(list, item)    ((list).items = &(item), (list).count = 1)

Test(problem_status, healthy_facts_have_none)
{
    expect_none();
    facts.disk.free_bytes = facts.disk.size_bytes = FIGURE_UNKNOWN;
    expect_none();
}

Test(problem_status, removed_files_are_listed_for_a_day)
{
    WARNING(PROBLEM_DISK, facts.scrub.removed = 1, facts.removed_since_s = 86399);
    facts.scrub.removed = 1;
    facts.removed_since_s = 86400;
    expect_none();
}

Test(problem_status, each_figure_gives_one_problem_with_a_remedy)
{
    CRITICAL(PROBLEM_NODE_DOWN, facts.survey->nodes[1].is_up = false);
    CRITICAL(PROBLEM_NO_LEADER, shard.leader = 0);
    CRITICAL(PROBLEM_NO_LEADER, facts.meta.leader = 0);
    CRITICAL(PROBLEM_WRITES_STOPPED, facts.disk.site_is_full = true);
    CRITICAL(PROBLEM_WRITES_STOPPED, facts.rates.commit_wait_s = 15);
    CRITICAL(PROBLEM_WRITES_STOPPED, facts.rates.commit_wait_s = 15,
             facts.disk.site_is_full = true);
    WARNING(PROBLEM_NOT_READY, facts.is_ready = false);
    WARNING(PROBLEM_DISK, facts.disk.reads_hang = true);
    WARNING(PROBLEM_DISK, facts.disk.is_full = true);
    WARNING(PROBLEM_DISK, facts.rates.growth_per_day = 8);
    WARNING(PROBLEM_DISK, facts.disk.free_bytes = 49);
    WARNING(PROBLEM_DISK, facts.disk.is_slow = true);
    WARNING(PROBLEM_DISK, facts.disk.compactions_failing = 1);
    WARNING(PROBLEM_DISK, facts.disk.seals_failing = 1);
    CRITICAL(PROBLEM_DISK, site.lacks_space = true);
    WARNING(PROBLEM_CLOCK, facts.clock.state.trusted = false);
    WARNING(PROBLEM_CLOCK, facts.clock.is_unknown = true);
    WARNING(PROBLEM_CLOCK, facts.clock.retention_waits = true);
    WARNING(PROBLEM_CLOCK, facts.clock.retention_late_s = 601);
    WARNING(PROBLEM_CERTIFICATE, facts.tls.now_s = 70000);
    WARNING(PROBLEM_SETTINGS, facts.refused_peers = 1);
    WARNING(PROBLEM_SETTINGS, facts.address.is_at_fault = true);
    WARNING(PROBLEM_LIMIT, facts.lacks_descriptors = true);
    WARNING(PROBLEM_LIMIT, facts.memory.is_short = true);
    WARNING(PROBLEM_LIMIT, facts.memory.names_are_low = true);
    WARNING(PROBLEM_LIMIT, facts.quotas[1].usage.percent = QUOTA_WARN_PERCENT);
}

Test(problem_status, each_item_of_a_list_gives_one_problem_with_a_remedy)
{
    static struct status_corrupt_file recent = {.since_s = 60}, lasting = {.since_s = 61};
    static struct status_tls_problem unusable = {.reason = "a", .action = "b", .is_critical = true};
    static struct status_tls_warning warning = {.reason = "a", .action = "b"};
    static struct status_document_error error = {.document = "rules"};
    static struct status_difference difference = {.setting = "a"};
    static struct status_rejoin rejoin = {.state = "behind"};
    static struct status_dropped dropped = {.kind = "uplink"};
    static struct status_text text = {"a"};

    WARNING(PROBLEM_CORRUPT_FILE, ONLY(facts.corrupt_files, recent));
    CRITICAL(PROBLEM_CORRUPT_FILE, ONLY(facts.corrupt_files, lasting));
    CRITICAL(PROBLEM_CERTIFICATE, facts.tls.problems.items[facts.tls.problems.count++] = unusable);
    WARNING(PROBLEM_CERTIFICATE, ONLY(facts.tls.warnings, warning));
    CRITICAL(PROBLEM_SETTINGS, ONLY(facts.documents.errors, error));
    WARNING(PROBLEM_SETTINGS, ONLY(facts.documents.ignored, text));
    WARNING(PROBLEM_SETTINGS, ONLY(facts.differences, difference));
    WARNING(PROBLEM_RECOVERY, ONLY(facts.rejoining, rejoin));
    WARNING(PROBLEM_RECOVERY, ONLY(facts.history.notes, text));
    CRITICAL(PROBLEM_FLOW_LOSS, ONLY(facts.dropped, dropped));
}

Test(problem_status, writes_have_stopped_when_no_node_is_ready)
{
    json_t *list;

    facts.is_ready = false;
    facts.survey->count = 1;
    list = find();
    problem_sort(list);
    cr_assert_eq(json_array_size(list), 2);
    cr_assert(problem_is(json_array_get(list, 0), PROBLEM_WRITES_STOPPED));
    json_decref(list);
}
