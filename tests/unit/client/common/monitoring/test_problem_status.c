#include <criterion/criterion.h>
#include <string.h>

#include "client/common/monitoring/problem_status.h"

static const char healthy[] =
    "{'server': 1, 'ready': true, 'meta_leader': 2, 'shards': [{'leader': 1}],"
    " 'nodes': [{'server': 1, 'up': true}, {'server': 2, 'up': true}],"
    " 'site': {'nodes': [{'id': 1, 'disk_total_bytes': 1000}]},"
    " 'disk': {'speed': 'well', 'free_bytes': 50, 'growth_bytes_per_day': 7},"
    " 'clock': {'site_time': 'agreed', 'trusted': true, 'skew_ms': 2000},"
    " 'tls': {'begins_unix_s': 0, 'time_unix_s': 60000, 'expires_unix_s': 86400}}";

static json_t *parse(const char *text)
{
    char copy[1024];
    json_t *json;

    cr_assert_lt(strlen(text), sizeof copy);
    memcpy(copy, text, strlen(text) + 1);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json = json_loads(copy, 0, NULL);
    cr_assert_not_null(json, "%s", text);
    return json;
}

/* The findings of a healthy status after a change. */
static json_t *find(const char *change)
{
    json_t *status = parse(healthy), *changed = parse(change), *list = json_array();

    cr_assert_eq(json_object_update_recursive(status, changed), 0);
    problem_status_add_node(list, status);
    problem_status_add_site(list, status);
    json_decref(changed);
    json_decref(status);
    return list;
}

Test(problem_status, a_healthy_status_has_none)
{
    json_t *list = find("{}");

    cr_assert_eq(json_array_size(list), 0);
    json_decref(list);
}

Test(problem_status, removed_files_are_listed_for_a_day)
{
    json_t *list = find("{'removed': {'files': 1, 'since_s': 86400}}");

    cr_assert_eq(json_array_size(list), 0);
    json_decref(list);
}

Test(problem_status, each_condition_gives_one_problem_with_a_remedy)
{
    static const struct {
        const char *change;
        enum problem_kind kind;
        bool fails;
    } cases[] = {
        {"{'nodes': [{'server': 2, 'up': false}]}", PROBLEM_NODE_DOWN, true},
        {"{'shards': [{'leader': 0}]}", PROBLEM_NO_LEADER, true},
        {"{'meta_leader': 0}", PROBLEM_NO_LEADER, true},
        {"{'disk': {'site_full': true}}", PROBLEM_WRITES_STOPPED, true},
        {"{'commit_wait_s': 15}", PROBLEM_WRITES_STOPPED, true},
        {"{'commit_wait_s': 15, 'disk': {'site_full': true}}", PROBLEM_WRITES_STOPPED, true},
        {"{'disk': {'reads_hang': true}}", PROBLEM_DISK, false},
        {"{'ready': false}", PROBLEM_NOT_READY, false},
        {"{'disk': {'full': true}}", PROBLEM_DISK, false},
        {"{'disk': {'growth_bytes_per_day': 8}}", PROBLEM_DISK, false},
        {"{'disk': {'free_bytes': 49}}", PROBLEM_DISK, false},
        {"{'disk': {'speed': 'hangs'}}", PROBLEM_DISK, false},
        {"{'disk': {'compactions_failing': 1}}", PROBLEM_DISK, false},
        {"{'disk': {'seals_failing': 1}}", PROBLEM_DISK, false},
        {"{'site': {'lacks_space': true, 'under_replicated': 1}}", PROBLEM_DISK, true},
        {"{'removed': {'files': 1, 'since_s': 86399}}", PROBLEM_DISK, false},
        {"{'damaged': [{'since_s': 60}]}", PROBLEM_CORRUPT_FILE, false},
        {"{'damaged': [{'since_s': 61}]}", PROBLEM_CORRUPT_FILE, true},
        {"{'clock': {'trusted': false}}", PROBLEM_CLOCK, false},
        {"{'clock': {'site_time': 'unknown'}}", PROBLEM_CLOCK, false},
        {"{'clock': {'retention_waits': true}}", PROBLEM_CLOCK, false},
        {"{'clock': {'retention_late_s': 601}}", PROBLEM_CLOCK, false},
        {"{'tls': {'time_unix_s': 70000}}", PROBLEM_CERTIFICATE, false},
        {"{'tls': {'problems': [{'server': 1, 'action': 'a'}]}}", PROBLEM_CERTIFICATE, true},
        {"{'tls': {'problems': [{'server': 2, 'action': 'a'}]}}", PROBLEM_CERTIFICATE, false},
        {"{'documents': {'errors': [{}]}}", PROBLEM_SETTINGS, true},
        {"{'documents': {'ignored': ['a']}}", PROBLEM_SETTINGS, false},
        {"{'settings_differ': [{}]}", PROBLEM_SETTINGS, false},
        {"{'refuses': 'a'}", PROBLEM_SETTINGS, false},
        {"{'lacks_descriptors': true}", PROBLEM_LIMIT, false},
        {"{'memory_short': true}", PROBLEM_LIMIT, false},
        {"{'names_low': true, 'names_limit_bytes': 1}", PROBLEM_LIMIT, false},
        {"{'quotas': [{}]}", PROBLEM_LIMIT, false},
        {"{'rejoining': [{}]}", PROBLEM_RECOVERY, false},
        {"{'history': {'notes': ['a']}}", PROBLEM_RECOVERY, false},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        json_t *list = find(cases[i].change), *problem = json_array_get(list, 0);

        cr_expect_eq(json_array_size(list), 1, "%s", cases[i].change);
        cr_expect(problem_is(problem, cases[i].kind), "%s", cases[i].change);
        cr_expect_eq(problem_fails(problem), cases[i].fails, "%s", cases[i].change);
        cr_expect_str_neq(problem_string(problem, "remedy"), "", "%s", cases[i].change);
        json_decref(list);
    }
}

Test(problem_status, writes_have_stopped_when_no_node_is_ready)
{
    json_t *list = find("{'ready': false, 'nodes': [{'server': 1, 'up': true}]}");

    problem_sort(list);
    cr_assert_eq(json_array_size(list), 2);
    cr_assert(problem_is(json_array_get(list, 0), PROBLEM_WRITES_STOPPED));
    json_decref(list);
}
