#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem_health.h"
#include "node/api/status/problem_status.h"

static json_t *status; /* That of node 1. */
static struct status_facts facts = {.server = 1, .is_ready = true, .meta.leader = 1};

static json_t *parse(const char *text)
{
    char copy[256];
    json_t *json;

    (void)snprintf(copy, sizeof copy, "%s", text);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json = json_loads(copy, 0, NULL);
    cr_assert_not_null(json, "%s", text);
    return json;
}

static void free_status(void)
{
    json_decref(status);
    free(facts.survey);
    facts.survey = NULL;
}

TestSuite(problem_health, .fini = free_status);

/* A healthy site, in which each node hears all others. */
static void make_site(int count)
{
    free_status();
    status = parse("{'server': 1, 'ready': true, 'nodes': [], 'health': []}");
    for (int server = 1; server <= count; server++) {
        json_t *heard = json_array();

        for (int other = 1; other <= count; other++) {
            if (other != server)
                json_array_append_new(heard, json_integer(other));
        }
        json_array_append_new(json_object_get(status, "nodes"),
                              json_pack("{s:i, s:b}", "server", server, "up", true));
        json_array_append_new(json_object_get(status, "health"),
                              json_pack("{s:i, s:o, s:[], s:i}", "server", server, "hears", heard,
                                        "links", "window_ms", 60000));
    }
}

static json_t *item(const char *member, int server)
{
    return json_array_get(json_object_get(status, member), (size_t)server - 1);
}

static void report(int server, const char *members)
{
    cr_assert_eq(json_object_update_new(item("health", server), parse(members)), 0);
}

static void observe(int from, int to, const char *members)
{
    json_t *link = parse(members);

    problem_set(link, "server", to);
    json_array_append_new(json_object_get(item("health", from), "links"), link);
    if (from == 1)
        json_object_set_new(item("nodes", to), "up", json_boolean(problem_flag(link, "connected")));
}

static const struct survey *survey(void)
{
    free(facts.survey);
    facts.survey = survey_read(status);
    return facts.survey;
}

/* The kind and subject of each problem, with "!" if it is critical. */
static const char *listed(void)
{
    static char text[4096];
    json_t *list = json_array();
    size_t size = 0;

    text[0] = '\0';
    (void)survey();
    problem_status_add_site(list, &facts);
    for (size_t at = 0; at < json_array_size(list); at++) {
        const json_t *problem = json_array_get(list, at);

        size +=
            (size_t)snprintf(text + size, sizeof text - size, "%s%s: %s%s", at > 0 ? ", " : "",
                             problem_string(problem, "kind"), problem_string(problem, "subject"),
                             problem_fails(problem) ? "!" : "");
    }
    json_decref(list);
    return text;
}

#define CUT    "{'silent_s': 5}"
#define SILENT "{'connected': true, 'silent_s': 10}"
#define LOSSY  "{'connected': true, 'lossy_s': 15}"
#define STALLS "{'stalls': 4, 'stalled_ms': 7500, 'longest_stall_ms': 1500}"

Test(problem_health, a_cut_link_between_running_nodes_is_critical_and_neither_is_down)
{
    make_site(3);
    cr_assert_str_empty(listed());
    report(1, "{'hears': [3]}");
    observe(1, 2, CUT);
    cr_assert_str_eq(listed(), "link: link between nodes 1 and 2!");
    cr_assert(problem_health_is_cut_off(survey(), 2));
    make_site(3);
    observe(3, 2, SILENT);
    cr_assert_str_eq(listed(), "link: link between nodes 2 and 3!");
}

Test(problem_health, a_node_that_nobody_hears_is_only_down)
{
    make_site(3);
    report(1, "{'hears': [3]}");
    report(3, "{'age_ms': 2501}");
    observe(1, 2, "{'silent_s': 60, 'outages': 1, 'lossy_s': 20}");
    cr_assert_str_eq(listed(), "node_down: node 2!", "an old report proves nothing");
    report(3, "{'age_ms': 0, 'hears': [1]}");
    observe(3, 2, CUT);
    observe(2, 3, LOSSY);
    cr_assert_str_eq(listed(), "node_down: node 2!");
    cr_assert_not(problem_health_is_cut_off(survey(), 2));
}

Test(problem_health, a_node_that_has_just_died_is_no_cut_link)
{
    make_site(3);
    observe(1, 2, "{'silent_s': 4, 'outages': 1}");
    cr_assert_str_eq(listed(), "node_down: node 2!");
}

Test(problem_health, a_link_that_keeps_breaking_is_named_even_while_the_node_seems_down)
{
    make_site(2);
    report(1, "{'hears': []}");
    observe(1, 2, "{'silent_s': 9, 'outages': 3}");
    cr_assert_str_eq(listed(), "node_down: node 2!, link: link between nodes 1 and 2");
}

Test(problem_health, a_frozen_node_is_down_although_it_is_connected)
{
    make_site(3);
    report(1, "{'hears': [3]}");
    report(3, "{'hears': [1]}");
    observe(1, 2, SILENT);
    cr_assert_str_eq(listed(), "node_down: node 2!");
}

Test(problem_health, only_repeated_trouble_makes_a_link_unreliable)
{
    static const char *const links[] = {LOSSY, "{'connected': true, 'outages': 3}",
                                        "{'connected': true, 'slow_s': 15}"};

    make_site(2);
    observe(1, 2, "{'connected': true, 'silent_s': 9, 'outages': 2, 'lossy_s': 14, 'slow_s': 14}");
    cr_assert_str_empty(listed());
    for (size_t i = 0; i < sizeof links / sizeof *links; i++) {
        make_site(2);
        report(1, "{'hears': []}");
        observe(1, 2, links[i]);
        cr_expect_str_eq(listed(), "link: link between nodes 1 and 2", "%s", links[i]);
    }
}

Test(problem_health, a_node_with_most_links_bad_is_named_once)
{
    make_site(5);
    observe(1, 4, LOSSY);
    observe(4, 2, LOSSY);
    cr_assert_str_eq(listed(),
                     "link: link between nodes 1 and 4, link: link between nodes 2 and 4");
    observe(3, 4, LOSSY);
    cr_assert_str_eq(listed(), "link: node 4 network");
    observe(5, 4, CUT);
    observe(2, 3, LOSSY);
    cr_assert_str_eq(listed(), "link: node 4 network!, link: link between nodes 2 and 3");
}

Test(problem_health, a_bad_switch_blames_no_node_and_hides_no_cut)
{
    json_t *list = json_array();

    make_site(12);
    for (int a = 1; a <= 12; a++) {
        for (int b = a + 1; b <= 12; b++)
            observe(a, b, a == 11 ? CUT : LOSSY);
    }
    problem_health_add(list, survey());
    cr_assert_eq(json_array_size(list), 32);
    cr_assert_str_eq(problem_string(json_array_get(list, 0), "subject"),
                     "link between nodes 11 and 12");
    json_decref(list);
}

Test(problem_health, a_node_stalls_if_it_does_so_repeatedly_and_the_others_do_not)
{
    make_site(3);
    report(2, "{'stalls': 5, 'stalled_ms': 31000, 'longest_stall_ms': 30000}");
    cr_assert_str_empty(listed());
    report(2, STALLS);
    observe(3, 2, SILENT);
    cr_assert_str_eq(listed(), "stalls: node 2", "its silence is no fault of the network");
    report(3, "{'links': [], 'stalled_ms': 1200}");
    cr_assert_str_empty(listed(), "the load hits other nodes too");
    report(3, "{'stalled_ms': 0, 'window_ms': 9999}");
    report(1, "{'window_ms': 9999}");
    cr_assert_str_empty(listed(), "the others have only just started");
    make_site(1);
    report(1, STALLS);
    cr_assert_str_empty(listed());
}

Test(problem_health, the_advice_of_a_node_that_is_cut_off_is_a_symptom_while_the_site_works)
{
    json_t *advice =
        parse("{'kind': 'recovery', 'server': 2, 'cause': 'run millrace node recover'}");
    json_t *clock = parse("{'kind': 'clock', 'server': 2, 'cause': '+900 s off'}");

    make_site(3);
    cr_assert_not(problem_health_is_symptom(survey(), advice));
    observe(1, 2, CUT);
    cr_assert(problem_health_is_symptom(survey(), advice));
    cr_assert_not(problem_health_is_symptom(survey(), clock));
    json_object_set_new(status, "ready", json_false());
    cr_assert_not(problem_health_is_symptom(survey(), advice));
    json_decref(advice);
    json_decref(clock);
}

Test(problem_health, a_survey_is_written_as_it_was_read)
{
    json_t *again;

    make_site(3);
    report(2, STALLS);
    observe(1, 2, CUT);
    again = survey_json(survey());
    json_decref(status);
    status = again;
    cr_assert_str_eq(listed(), "link: link between nodes 1 and 2!");
    cr_assert_eq(survey()->nodes[1].report.stalled_ms, 7500);
}
