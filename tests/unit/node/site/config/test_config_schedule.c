#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "node/site/config/config_schedule.h"
#include "storage/disk/file.h"

enum { CLUSTER = 7, HOUR_S = 3600, DAY_S = 24 * HOUR_S, START_S = 1700000000 };

static struct site_map map;
static struct schedule schedule;
static struct schedule_record *const first = &schedule.records[0];
static struct schedule_facts facts;
static int64_t run_id;

static void set_up(void)
{
    map = (struct site_map){.node_count = 2, .nodes = {{.id = 1}, {.id = 2}}};
    facts = (struct schedule_facts){
        .now_s = START_S, .every_s = DAY_S, .to = "/b", .index = 10, .ca_version = 1, .clients = 1};
    cr_assert_eq(config_schedule_get((struct slice){"", 0}, CLUSTER, &map, &schedule), ERR_OK);
}

TestSuite(config_schedule, .init = set_up);

/* Every step goes through the document, as it does on a site. */
static void reload(int64_t cluster)
{
    char *text = config_schedule_put(&schedule);

    cr_assert_eq(config_schedule_get(slice_from_text(text), cluster, &map, &schedule), ERR_OK);
    free(text);
}

static bool begins(struct schedule_record *record)
{
    (void)config_schedule_poll(record, &facts, ++run_id, false);
    reload(CLUSTER);
    return record->run_id == run_id;
}

static enum schedule_due take(struct schedule_record *record)
{
    if (!begins(record))
        return SCHEDULE_NOT_DUE;
    config_schedule_succeed(record, &facts, "/b/x");
    reload(CLUSTER);
    return record->good.is_extra ? SCHEDULE_EXTRA : SCHEDULE_REGULAR;
}

static void revoke_token(void)
{
    facts.clients_index = ++facts.index;
    facts.clients += 2;
}

/* A letter for each finding: w for a warning, c for a critical one; capitals have no grace. */
static const char *problems(void)
{
    static char letters[8];
    json_t *list = json_array();
    size_t count;

    config_schedule_add_problems(&schedule, &facts, list);
    count = json_array_size(list);
    for (size_t i = 0; i < count; i++) {
        const json_t *finding = json_array_get(list, i);

        letters[i] =
            "wWcC"[2 * problem_fails(finding) + (problem_integer(finding, "grace_s") == 0)];
    }
    letters[count] = '\0';
    json_decref(list);
    return letters;
}

Test(config_schedule, the_three_lowest_data_nodes_take_backups)
{
    map = (struct site_map){.node_count = 6,
                            .nodes = {{.id = 9},
                                      {.id = 1, .arbiter = true},
                                      {.id = 7},
                                      {.id = 2, .leaving = true},
                                      {.id = 8},
                                      {.id = 3, .dead = true}}};
    reload(CLUSTER);
    cr_assert_eq(schedule.count, 3);
    cr_assert(first[0].server == 3 && first[1].server == 7 && first[2].server == 8);
}

Test(config_schedule, a_backup_is_due_after_its_interval_a_wrong_clock_or_a_new_destination)
{
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
    facts.now_s += DAY_S - 1;
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE);
    facts.now_s++;
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
    facts.now_s -= SCHEDULE_SLACK_S;
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE);
    facts.now_s = 5;
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE);
    facts.to = "/c";
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
}

Test(config_schedule, changed_credentials_make_an_extra_backup_due_that_moves_no_regular_one)
{
    take(first);
    facts.now_s += HOUR_S;
    facts.clients_index = ++facts.index;
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE, "a restart alone");
    revoke_token();
    cr_assert_eq(take(first), SCHEDULE_EXTRA);
    revoke_token();
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE);
    facts.now_s += SCHEDULE_PAUSE_S;
    cr_assert_eq(take(first), SCHEDULE_EXTRA);
    facts.ca_version++;
    cr_assert_eq(take(first), SCHEDULE_EXTRA);
    facts.now_s = START_S + DAY_S;
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
}

Test(config_schedule, a_revocation_during_a_backup_makes_another_one_due)
{
    cr_assert(begins(first));
    revoke_token();
    config_schedule_succeed(first, &facts, "/b/x");
    cr_assert_eq(take(first), SCHEDULE_EXTRA);
    facts.now_s += HOUR_S;
    cr_assert_eq(take(first), SCHEDULE_NOT_DUE);
}

Test(config_schedule, one_interruption_is_retried_at_once_and_a_failure_after_a_pause)
{
    cr_assert(begins(first));
    cr_assert_not(config_schedule_poll(first, &facts, run_id, false), "a repeated request");
    cr_assert(first->run_id == run_id && first->error[0] == '\0');
    cr_assert(begins(first));
    cr_assert_not(begins(first));
    cr_assert(first->run_id == 0 && strstr(first->error, "interrupted") != NULL);
    facts.now_s += SCHEDULE_PAUSE_S;
    cr_assert_eq(take(first), SCHEDULE_REGULAR);
    cr_assert_str_empty(first->error);
}

Test(config_schedule, a_problem_is_critical_only_if_no_node_has_a_current_backup)
{
    cr_assert_str_eq(problems(), "wwc");
    take(first);
    cr_assert_str_eq(problems(), "w");
    take(first + 1);
    cr_assert_str_empty(problems());
    facts.ca_version++;
    cr_assert_str_eq(problems(), "ww");
    facts.now_s += DAY_S + SCHEDULE_GRACE_S;
    cr_assert_str_eq(problems(), "WWC");
    cr_assert(begins(first));
    cr_assert_str_eq(problems(), "W");
    facts.now_s += SCHEDULE_RUN_S + SCHEDULE_GRACE_S;
    cr_assert_str_eq(problems(), "WWC", "its node has died meanwhile");
    config_schedule_fail(first, "full");
    take(first + 1);
    cr_assert_str_eq(problems(), "W");
}

Test(config_schedule, a_restored_site_has_no_records_and_another_tag)
{
    schedule.tag = 42;
    take(first);
    reload(CLUSTER + 1);
    cr_assert(schedule.tag == 0 && config_schedule_due(first, &facts) == SCHEDULE_REGULAR);
}

Test(config_schedule, version_1_is_read_and_written_and_a_later_one_is_refused)
{
    uint8_t *golden;
    size_t size;
    char *text;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/backups_v1.json", 4096, &golden, &size),
                 ERR_OK);
    map.node_count = 1;
    cr_assert_eq(
        config_schedule_get((struct slice){(char *)golden, size}, CLUSTER, &map, &schedule),
        ERR_OK);
    cr_assert(first->good.started_s == START_S && first->last.is_extra && first->on_data_disk);
    text = config_schedule_put(&schedule);
    cr_assert(strlen(text) == size - 1 && memcmp(text, golden, size - 1) == 0, "%s", text);
    free(text);
    free(golden);
    cr_assert_eq(config_schedule_get(slice_from_text("{\"version\":2}"), CLUSTER, &map, &schedule),
                 ERR_VERSION);
    cr_assert_eq(config_schedule_get(slice_from_text("{"), CLUSTER, &map, &schedule), ERR_CORRUPT);
}
