/*
 * The meta group's state machine: who declares a field first decides its type, on every replica
 * alike, and a saved state is the same state. What it has of databases is in test_meta_database.c.
 */
#include "client/common/protocol/level.h"
#include "node/worker/memory.h"
#include "node/worker/names_budget.h"
#include "storage/base/crc32c.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/segment/segment.h"
#include "tests/support/seed.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

/* ---- Deciding ------------------------------------------------------------------------------ */

Test(meta, the_first_in_the_log_decides)
{
    open_meta();
    declare("db", "a", FIELD_INT);
    declare("db", "ab", FIELD_FLOAT); /* Asked before the first is decided. */
    cr_assert_eq(done_count, 0);
    apply_all();
    cr_assert_eq(done_count, 2);
    cr_assert_eq(last_types[0], FIELD_INT);
    cr_assert_eq(last_types[1], FIELD_FLOAT);
    cr_assert_eq(lessons, 2 * (1 + 2), "each worker learns each field once");
    declare("db", "ba", FIELD_STRING); /* Known: nothing is proposed. */
    cr_assert_eq(done_count, 3);
    cr_assert_eq(last_types[0], FIELD_FLOAT);
    cr_assert_eq(last_types[1], FIELD_INT);
    cr_assert_eq(proposed_count, 4, "each asked for the database, too");
    cr_assert_eq(database_lessons, 1 + 2, "it was made once");
    expect_type("other", 'a', 0);
    close_meta();
}

Test(meta, who_does_not_lead_answers_what_is_known_and_else_names_the_leader)
{
    open_meta();
    declare("db", "a", FIELD_INT);
    apply_all();
    leads = false;
    declare("db", "a", FIELD_BOOL);
    cr_assert_eq(last_code, ERR_OK);
    declare("db", "b", FIELD_BOOL);
    cr_assert_eq(last_code, ERR_NOT_LEADER);
    cr_assert_eq(proposed_count, 2);
    close_meta();
}

/* Add fields to database "full" until `room` bytes of the budget are left, or a little more. */
static void fill_names(uint64_t room)
{
    struct schema_map *map = &meta->state.map;

    memory_open(BUDGET_LIMIT_MIN);
    cr_assert_eq(schema_map_add_database(map, (struct slice){"full", 4}), ERR_OK);
    for (uint32_t i = 0;
         names_budget_cost(&node, &map->fields.totals) + room + 100 < names_budget_limit(); i++) {
        if (schema_map_add(map, (struct slice){"\004full\001t", 7},
                           (struct slice){(char *)&i, sizeof i}, FIELD_INT) != ERR_OK)
            cr_assert_fail("%s", err_detail());
    }
}

Test(meta, names_beyond_the_budget_are_refused_before_they_are_proposed)
{
    uint64_t before;

    open_meta();
    meta->state.level = 2;
    declare("db", "a", FIELD_INT);
    apply_all();
    fill_names(150); /* For two more fields, but not for four. */
    declare("db", "abc", FIELD_INT);
    cr_assert_eq(last_code, ERR_END);
    declare("db", "abc", FIELD_INT);
    cr_assert_eq(last_code, ERR_BUSY, "the same names may be in flight, so this is no refusal");
    apply_all();
    before = proposed_count;
    declare("db", "ade", FIELD_INT);
    cr_assert_eq(last_code, ERR_LIMIT);
    cr_assert_not_null(strstr(err_detail(), "6 MiB that memory.limit"), "%s", err_detail());
    declare("new", "a", FIELD_INT);
    cr_assert_eq(last_code, ERR_LIMIT);
    declare("db", "cba", FIELD_INT);
    cr_assert_eq(last_code, ERR_OK);
    cr_assert_eq(proposed_count, before);

    change(DATABASE_DROP, "full", 0);
    declare("db", "ade", FIELD_INT);
    apply_all();
    cr_assert_eq(last_code, ERR_OK);
    close_meta();
}

static const struct slice WIDE_TABLE = {"\002db\001t", 5};

static void add_fields(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (schema_map_add(&meta->state.map, WIDE_TABLE, (struct slice){(char *)&i, sizeof i},
                           FIELD_INT) != ERR_OK)
            cr_assert_fail("%s", err_detail());
    }
}

/* An uplink skips the fields of this group. Without one, it would stop. */
static void expect_quota_of_d(struct route *route)
{
    struct quota_groups groups = quota_groups_of_field(WIDE_TABLE, (struct slice){"d", 1});

    cr_assert_eq(route->answer.reason, REASON_QUOTA);
    cr_assert(quota_groups_have(&groups, route->answer.about));
    done_cb(route);
}

Test(meta, a_table_gets_no_more_fields_than_a_segment_holds)
{
    struct declare_request *request = make_request((struct slice){"db", 2}, "ad", FIELD_INT);
    uint64_t before;

    open_meta();
    memory_open(UINT64_C(1) << 30);
    declare("db", "a", FIELD_INT);
    apply_all();
    add_fields(SEGMENT_FIELDS_MAX - 3);
    declare("db", "bcd", FIELD_INT);
    cr_assert_eq(last_code, ERR_LIMIT);
    declare("db", "abc", FIELD_INT);
    cr_assert_eq(last_code, ERR_END);
    declare("db", "d", FIELD_INT);
    cr_assert_eq(last_code, ERR_BUSY, "it would fit without those in flight");
    apply_all();
    expect_type("db", 'c', FIELD_INT);

    before = proposed_count;
    request->route.done = expect_quota_of_d;
    meta_declare(meta, request);
    cr_assert_eq(last_code, ERR_LIMIT);
    /* HTTP uplinks before 0.9.0 recognize a full center by "would exceed". */
    cr_assert(strstr(err_detail(), "would exceed the limit of 65535 for table \"t\""));
    cr_assert_eq(proposed_count, before);
    declare("db", "cba", FIELD_INT);
    cr_assert_eq(last_code, ERR_OK);
    declare("other", "d", FIELD_INT);
    apply_all();
    cr_assert_eq(last_code, ERR_OK);

    field_types_remove_field(&meta->state.map.fields, WIDE_TABLE, (struct slice){"a", 1});
    declare("db", "d", FIELD_INT);
    meta_lost(meta);
    cr_assert_eq(meta->waiting_fields, 0);
    apply_all();
    expect_type("db", 'd', FIELD_INT);
    close_meta();
}

Test(meta, a_replica_applies_fields_that_an_older_leader_has_accepted)
{
    open_meta();
    declare("db", "ab", FIELD_INT);
    add_fields(SEGMENT_FIELDS_MAX);
    apply_all();
    declare("db", "ab", FIELD_INT);
    cr_assert_eq(last_code, ERR_OK);
    close_meta();
}

Test(meta, a_replica_applies_names_that_exceed_its_own_budget)
{
    open_meta();
    declare("db", "abcdefgh", FIELD_INT);
    fill_names(0);
    apply_all();
    expect_type("db", 'h', FIELD_INT);
    meta_tick(meta, now_ms);
    cr_assert_gt(names_budget_used(), names_budget_limit());
    close_meta();
}

Test(meta, ends_who_waits_when_leadership_goes)
{
    open_meta();
    declare("db", "a", FIELD_INT);
    declare("db", "b", FIELD_INT);
    meta_lost(meta);
    cr_assert_eq(done_count, 2);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    apply_all(); /* They may be committed all the same. */
    cr_assert_eq(done_count, 2);
    expect_type("db", 'a', FIELD_INT);
    declare("db", "b", FIELD_FLOAT);
    cr_assert_eq(last_types[0], FIELD_INT);
    close_meta();
}

Test(meta, databases_are_made_only_where_that_is_allowed)
{
    open_meta();
    declare("db", "a", FIELD_INT);
    apply_all();
    node.options.databases.auto_create = false;
    declare("new", "a", FIELD_INT);
    cr_assert_eq(last_code, ERR_NOT_FOUND);
    declare("db", "b", FIELD_INT);
    apply_all();
    cr_assert_eq(last_code, ERR_OK);
    close_meta();
}

Test(meta, a_field_of_a_database_that_was_dropped_meanwhile_is_refused)
{
    open_meta();
    declare("db", "a", FIELD_INT);
    apply_all();
    database(&(struct message_database){.op = DATABASE_DROP, .name = {"db", 2}});
    declare("db", "b", FIELD_INT);
    apply_all();
    cr_assert_eq(last_code, ERR_NOT_FOUND);
    close_meta();
}

/* ---- From outside -------------------------------------------------------------------------- */

Test(meta, proposes_nothing_that_makes_no_sense)
{
    static const uint8_t nonsense[] = {1, 2, 3, 4, 5, 6, 7, 8, 9};
    struct declare_request *request;

    open_meta();
    meta_declare(meta, make_request((struct slice){"a\0b", 3}, "a", FIELD_INT));
    cr_assert_eq(last_code, ERR_INVALID, "a name with a NUL would be another one each time");
    for (size_t size = 0; size <= sizeof nonsense; size++) {
        request = calloc(1, sizeof *request);
        request->route = (struct route){.done = done_cb};
        bytes_put(&request->message, nonsense, size);
        meta_declare(meta, request);
        cr_assert_eq(last_code, ERR_INVALID);
    }
    cr_assert_eq(proposed_count, 0);
    close_meta();
}

/* ---- Saved --------------------------------------------------------------------------------- */

Test(meta, what_is_saved_is_there_after_a_restart)
{
    open_meta();
    declare("db", "abc", FIELD_INT);
    declare("other", "x", FIELD_STRING);
    apply_all();
    meta_tick(meta, 1000);
    cr_assert_null(job, "not at once: more may come");
    meta_tick(meta, 7000);
    cr_assert_not_null(job);
    job->run(job);
    declare("db", "d", FIELD_BOOL); /* Meanwhile: not in what is saved. */
    apply_all();
    job->done(job);
    job = NULL;
    cr_assert_eq(sealed, 4);
    meta_close(meta);
    open_meta();
    cr_assert_eq(meta_applied(meta), 4);
    expect_type("db", 'c', FIELD_INT);
    expect_type("other", 'x', FIELD_STRING);
    expect_type("db", 'd', 0);
    cr_assert(schema_map_has_database(&meta_state(meta)->map, (struct slice){"other", 5}));
    cr_assert_eq(meta_apply(meta, 5, proposed[4]), ERR_OK); /* The log has the rest. */
    expect_type("db", 'd', FIELD_BOOL);
    close_meta();
}

Test(meta, a_damaged_file_is_not_taken)
{
    uint64_t chance = seed_of_run("meta");
    const struct schema_database gone = {.retention_ns = 1, .drop = 6, .dropped = true};
    struct meta_state state = {.applied = 7, .level = 2}, other;
    struct bytes bytes = {0};

    for (unsigned i = 0; i < 20; i++) {
        char name[8];

        (void)snprintf(name, sizeof name, "f%u", i);
        cr_assert_eq(schema_map_add(&state.map, (struct slice){"\002db\001t", 5},
                                    (struct slice){name, strlen(name)}, FIELD_INT),
                     ERR_OK);
    }
    cr_assert_eq(schema_map_add_database(&state.map, (struct slice){"db", 2}), ERR_OK);
    cr_assert_eq(schema_map_set_database(&state.map, (struct slice){"gone", 4}, &gone), ERR_OK);
    meta_encode(&state, &bytes);
    cr_assert_eq(meta_decode(bytes.data, bytes.size, &other), ERR_OK);
    cr_assert_eq(other.applied, 7);
    cr_assert_eq(other.map.fields.totals.fields, 20);
    cr_assert_not(schema_map_has_database(&other.map, (struct slice){"gone", 4}));
    cr_assert_eq(schema_map_database(&other.map, (struct slice){"gone", 4})->drop, 6);
    schema_map_fini(&other.map);
    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(meta_decode(bytes.data, size, &other), ERR_CORRUPT);
    for (size_t at = 0; at < bytes.size; at++) {
        uint8_t bit = (uint8_t)(1 << seed_below(&chance, 8));

        bytes.data[at] ^= bit;
        cr_assert_eq(meta_decode(bytes.data, bytes.size, &other), ERR_CORRUPT);
        bytes.data[at] ^= bit;
    }
    bytes_fini(&bytes);
    schema_map_fini(&state.map);
}

/* What a later program has written is not damaged: the message leaves it to the operator. */
Test(meta, a_file_of_another_version_is_named)
{
    struct bytes bytes = {0};
    uint32_t crc;

    open_meta();
    meta_close(meta);
    meta_encode(&(struct meta_state){.level = LEVEL}, &bytes);
    bytes.data[8] = META_VERSION + 1;
    crc = crc32c(0, bytes.data + 8, bytes.size - 8);
    memcpy(bytes.data + 4, &crc, sizeof crc);
    cr_assert_eq(twin_save(node.disk, directory, "meta.mrc", bytes.data, bytes.size), ERR_OK);
    bytes_fini(&bytes);
    cr_assert_eq(meta_open(&replica, false, &meta), ERR_VERSION);
    cr_assert_not_null(strstr(err_detail(), "/meta.mrc: unsupported format version 11"), "%s",
                       err_detail());
    remove_files();
}

Test(meta, saves_again_when_what_was_saved_is_damaged)
{
    open_meta();
    meta_tick(meta, now_ms);
    cr_assert_null(job, "nothing has changed");
    meta_save_again(meta);
    meta_tick(meta, now_ms);
    cr_assert_not_null(job);
    job->run(job);
    job->done(job);
    job = NULL;
    meta_tick(meta, now_ms);
    cr_assert_null(job, "once");
    close_meta();
}

Test(meta, replicas_of_one_log_are_equal)
{
    uint64_t chance = seed_of_run("meta");
    struct bytes one = {0}, two = {0};

    open_meta();
    for (unsigned i = 0; i < 200; i++) {
        char fields[3] = {(char)('a' + seed_below(&chance, 26)),
                          (char)('a' + seed_below(&chance, 26)), '\0'};

        declare(seed_below(&chance, 2) == 0 ? "db" : "other", fields,
                (enum field_type)(1 + seed_below(&chance, 5)));
        if (seed_below(&chance, 20) == 0)
            change((enum database_op)(DATABASE_CREATE + seed_below(&chance, 3)), "db", HOUR_NS);
        if (seed_below(&chance, 4) == 0)
            apply_all();
    }
    apply_all();
    meta_encode(meta_state(meta), &one);
    meta_close(meta);
    open_meta();
    applied = 0;
    apply_all();
    meta_encode(meta_state(meta), &two);
    cr_assert_eq(one.size, two.size);
    cr_assert_eq(memcmp(one.data, two.data, one.size), 0);
    bytes_fini(&one);
    bytes_fini(&two);
    close_meta();
}

Test(meta, the_state_of_another_node_is_there_after_a_start)
{
    struct bytes state = {0};
    struct meta_state other = {.applied = 70, .level = 1};
    struct slice bytes;

    open_meta();
    declare("db", "a", FIELD_FLOAT);
    apply_all();
    cr_assert_eq(schema_map_add(&other.map, (struct slice){"\002db\001t", 5},
                                (struct slice){"b", 1}, FIELD_INT),
                 ERR_OK);
    meta_encode(&other, &state);
    schema_map_fini(&other.map);
    bytes = (struct slice){(const char *)state.data, state.size};
    cr_assert_eq(meta_install(&node, bytes, 71), ERR_INVALID); /* It is of another index. */
    bytes.size--;
    cr_assert_eq(meta_install(&node, bytes, 70), ERR_CORRUPT);
    bytes.size++;
    cr_assert_eq(meta_install(&node, bytes, 70), ERR_OK, "%s", err_detail());
    bytes_fini(&state);

    meta_close(meta);
    cr_assert_eq(meta_open(&replica, true, &meta), ERR_OK); /* It comes from another node. */
    cr_assert_eq(meta_applied(meta), 0);
    cr_assert_eq(meta_state(meta)->map.fields.totals.fields, 0);
    meta_close(meta);
    cr_assert_eq(meta_open(&replica, false, &meta), ERR_OK);
    cr_assert_eq(meta_applied(meta), 70);
    cr_assert_eq(meta->saved, 70);
    cr_assert_eq(schema_map_find(&meta_state(meta)->map, (struct slice){"\002db\001t", 5},
                                 (struct slice){"b", 1}),
                 FIELD_INT);
    cr_assert_eq(meta_state(meta)->map.fields.totals.fields, 1);
    close_meta();
}
