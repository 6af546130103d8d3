#include <criterion/criterion.h>
#include <string.h>

#include "replication/restart/restart_history.h"
#include "tests/support/boundaries.h"
#include "tests/support/mem_disk.h"

enum { A = 1, B, C, D };

static struct member {
    struct mem_disk *disk;
    struct restart_history *history;
    uint32_t epoch;
    uint64_t position;
    bool alone, leaderless;
} site[D + 1];
static uint64_t now_ms = 1, starts;
static uint32_t save_ms;

static void open_node(uint64_t id)
{
    struct restart_history_options options = {.disk = mem_disk_table(site[id].disk),
                                              .dir = "/data",
                                              .server = id,
                                              .servers = {C, A, B},
                                              .count = 3,
                                              .epoch = ++site[id].epoch,
                                              .start = ++starts,
                                              .save_ms = save_ms};

    if (id == D) { /* It has founded a site of its own, or joins with no seeds. */
        options.servers[0] = D;
        options.count = 1;
    }
    restart_history_free(site[id].history);
    cr_assert_eq(restart_history_open(&options, &site[id].history), ERR_OK, "%s", err_detail());
}

static enum err start(uint64_t id)
{
    open_node(id);
    return restart_history_begin(site[id].history, site[id].position);
}

static void tell(uint64_t from, uint64_t to)
{
    struct restart_history_facts facts = {.led = !site[from].leaderless, .alone = site[from].alone};
    struct bytes bytes = {0};
    enum err err;

    restart_history_advance(site[from].history, ++site[from].position);
    (void)restart_history_tick(site[from].history, &facts, now_ms);
    restart_history_encode(site[from].history, &bytes);
    cr_assert_eq(restart_history_receive(site[to].history, from, bytes.data, bytes.size), ERR_OK);
    err = restart_history_save(site[to].history, true);
    (void)err; /* Some tests let disks fail. */
    bytes_fini(&bytes);
}

/* Whether they trust each other afterwards. */
static bool talk(uint64_t a, uint64_t b)
{
    for (int i = 0; i < 3; i++, now_ms += RESTART_GRACE_MS) {
        tell(a, b);
        tell(b, a);
    }
    return restart_history_trusts(site[a].history, b) && restart_history_trusts(site[b].history, a);
}

static void new_disk(uint64_t id)
{
    const struct disk *disk;

    if (site[id].disk != NULL)
        mem_disk_free(site[id].disk);
    site[id] = (struct member){.disk = mem_disk_new(), .history = site[id].history};
    disk = mem_disk_table(site[id].disk);
    cr_assert_eq(disk->make_dir(disk->ctx, "/data"), ERR_OK);
    cr_assert_eq(disk->sync_dir(disk->ctx, "/"), ERR_OK);
}

static void set_up(void)
{
    for (uint64_t id = A; id <= C; id++) {
        new_disk(id);
        cr_assert_eq(start(id), ERR_OK);
    }
    cr_assert(talk(A, B) && talk(B, C) && talk(A, C));
}

static void tear_down(void)
{
    for (uint64_t id = A; id <= D && site[id].disk != NULL; id++) {
        restart_history_free(site[id].history);
        mem_disk_free(site[id].disk);
    }
}

TestSuite(restart_history, .init = set_up, .fini = tear_down);

/* B is copied, continues in contact with A, and is then restored from the copy. */
static void put_b_back(int starts_between)
{
    struct member copy = site[B];

    copy.disk = mem_disk_clone(copy.disk);
    for (int i = 0; i < starts_between; i++)
        cr_assert_eq(start(B), ERR_OK);
    cr_assert(talk(A, B));
    mem_disk_free(site[B].disk);
    copy.history = site[B].history;
    site[B] = copy;
}

Test(restart_history, a_copy_is_stale_though_it_has_started_more_often_and_written_more)
{
    put_b_back(1);
    for (int i = 0; i < 5; i++, site[B].position += 100)
        cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_view(site[B].history, B).stale_by, A);
}

Test(restart_history, a_copy_from_before_all_remembered_incarnations_is_stale)
{
    put_b_back(2 * HISTORY_INCARNATIONS);
    cr_assert_eq(start(B), ERR_OK);
    cr_assert(talk(A, C));
    cr_assert_not(talk(B, C), "C has it from A");
}

Test(restart_history, a_stale_node_stays_so_and_keeps_its_log_until_the_others_agree)
{
    put_b_back(0);
    cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(A, B));
    cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(B, C));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN);
    cr_assert(talk(A, C));
    tell(A, B);
    tell(C, B);
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_REJOIN);
}

Test(restart_history, no_failed_write_and_no_power_cut_makes_a_copy)
{
    uint32_t failed = 0;

    for (uint64_t seed = 0; seed < 3000; seed++) {
        mem_disk_fail(site[B].disk, MEM_DISK_WRITE | MEM_DISK_SYNC, 1 + seed % 11, ERR_DISK_FULL,
                      seed % 2 == 0);
        failed += start(B) != ERR_OK;
        cr_assert(talk(A, B), "seed %d", (int)seed);
        mem_disk_crash(site[B].disk, seed % 3 == 0 ? MEM_DISK_PROCESS : MEM_DISK_TORN, seed);
    }
    cr_assert_gt(failed, 0);
}

Test(restart_history, one_page_is_enough)
{
    for (uint64_t page = 0; page < 2; page++) {
        mem_disk_flip(site[B].disk, "/data/" RESTART_REPORT_FILE, page * RESTART_REPORT_PAGE + 20,
                      1);
        cr_assert_eq(start(B), ERR_OK);
        cr_assert(talk(A, B));
    }
}

Test(restart_history, a_disk_that_was_replaced_under_an_earlier_release_is_no_copy)
{
    site[A].epoch++; /* They have run release 0.1.0, which keeps no history. */
    site[C].epoch++;
    new_disk(B);
    for (uint64_t id = A; id <= C; id++)
        cr_assert_eq(start(id), ERR_OK);
    cr_assert(talk(A, B) && talk(B, C));
}

static uint64_t saved_serial(uint64_t id)
{
    struct restart_report saved;
    struct bytes buffer = {0};

    cr_assert_eq(restart_report_load(mem_disk_table(site[id].disk), "/data", &buffer, &saved),
                 ERR_OK);
    bytes_fini(&buffer);
    return saved.serial;
}

Test(restart_history, positions_wait_for_a_longer_save_interval)
{
    uint64_t serial, saved_at_ms;

    save_ms = 5 * RESTART_SAVE_MS;
    cr_assert_eq(start(A), ERR_OK);
    cr_assert(talk(A, B) && talk(A, C));
    cr_assert_eq(restart_history_save(site[A].history, true), ERR_OK);
    serial = saved_serial(A);
    saved_at_ms = now_ms;
    while (saved_serial(A) == serial && now_ms - saved_at_ms < 2 * (uint64_t)save_ms) {
        struct bytes bytes = {0};

        now_ms += RESTART_SAVE_MS;
        restart_history_advance(site[B].history, ++site[B].position);
        restart_history_encode(site[B].history, &bytes);
        cr_assert_eq(restart_history_receive(site[A].history, B, bytes.data, bytes.size), ERR_OK);
        bytes_fini(&bytes);
        (void)restart_history_tick(site[A].history, &(struct restart_history_facts){.led = true},
                                   now_ms);
        cr_assert_eq(restart_history_save(site[A].history, false), ERR_OK);
    }
    cr_assert_eq(now_ms - saved_at_ms, save_ms);
}

static void go_alone(uint64_t id)
{
    cr_assert_eq(restart_history_plan_alone(site[id].history), ERR_OK);
    cr_assert_eq(restart_history_save(site[id].history, false), ERR_OK);
    open_node(id);
    cr_assert_eq(restart_history_plan(site[id].history), RESTART_REPORT_GO_ALONE);
    cr_assert_eq(restart_history_plan_done(site[id].history), ERR_OK);
    cr_assert_eq(restart_history_begin(site[id].history, site[id].position), ERR_OK);
}

Test(restart_history, two_that_went_on_alone_keep_apart_until_one_does_so_again)
{
    go_alone(A);
    go_alone(B);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_view(site[A].history, B).standing, RESTART_DIVERGED);
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN);
    go_alone(A);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_SET_ASIDE);
}

Test(restart_history, an_empty_node_displaces_no_data)
{
    go_alone(A);
    open_node(A);
    restart_history_blank(site[A].history);
    cr_assert_eq(restart_history_plan_alone(site[A].history), ERR_INVALID);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN);
    go_alone(B);
    cr_assert_eq(restart_history_view(site[B].history, B).generation.number, 2);
}

/* ---- With a site map ----------------------------------------------------------------------- */

/* A set has the bit 1 << id for each node. */
static void set_members(uint64_t id, unsigned set, unsigned dead)
{
    struct restart_history_member members[D];
    uint32_t count = 0;

    for (uint64_t member = D; member >= A; member--) {
        if (set >> member & 1)
            members[count++] = (struct restart_history_member){member, dead >> member & 1};
    }
    restart_history_set_members(site[id].history, members, count);
}

enum { ABC = 1 << A | 1 << B | 1 << C };

static void map_all(void)
{
    for (uint64_t id = A; id <= C; id++)
        set_members(id, ABC, 0);
    cr_assert(talk(A, B) && talk(B, C) && talk(A, C));
}

static struct restart_report said_by(uint64_t id)
{
    struct bytes bytes = {0};
    struct restart_report said;

    restart_history_encode(site[id].history, &bytes);
    cr_assert_eq(restart_report_decode(bytes.data, bytes.size, &said), ERR_OK);
    bytes_fini(&bytes);
    return said;
}

Test(restart_history, a_site_of_one_saves_only_with_a_map_and_reports_only_what_is_saved)
{
    new_disk(D);
    cr_assert_eq(start(D), ERR_OK);
    cr_assert(restart_history_trusts(site[D].history, D));
    cr_assert_eq(restart_history_save(site[D].history, true), ERR_OK);
    cr_assert_not(mem_disk_exists(site[D].disk, "/data/" RESTART_REPORT_FILE));
    set_members(D, 1 << D, 0);
    cr_assert_eq(said_by(D).histories[0].length, 0);
    cr_assert_eq(restart_history_save(site[D].history, false), ERR_OK);
    cr_assert(said_by(D).mapped && said_by(D).histories[0].length == 1);
}

Test(restart_history, nodes_come_and_go_and_histories_stay_with_their_ids)
{
    cr_assert_not(said_by(A).mapped);
    map_all();
    new_disk(D);
    cr_assert_eq(start(D), ERR_OK);
    cr_assert(talk(A, D), "before either has a map with both");
    put_b_back(1);
    set_members(D, ABC | 1 << D, 0);
    cr_assert(talk(A, D));
    set_members(D, 1 << B | 1 << D, 0);
    cr_assert_not(restart_history_trusts(site[D].history, A));
    cr_assert_eq(restart_history_view(site[D].history, A).standing, RESTART_AWAY);
    cr_assert_eq(restart_history_save(site[D].history, false), ERR_OK);
    cr_assert_eq(start(D), ERR_OK);
    cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(D, B), "D has it from A");
    cr_assert_eq(restart_history_view(site[B].history, B).stale_by, D);
}

Test(restart_history, a_stale_node_waits_for_the_living_and_for_leaders_of_all_groups)
{
    map_all();
    put_b_back(0);
    cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN, "C is away");
    now_ms += RESTART_AWAY_MS;
    tell(B, A);
    set_members(B, ABC, 1 << A | 1 << C);
    tell(B, A);
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN, "nobody is left");
    site[A].leaderless = true;
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN,
                 "it has the only replica");
    site[A].leaderless = false;
    tell(A, B);
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_REJOIN);
}

Test(restart_history, a_stale_node_that_was_a_sole_voter_keeps_its_rows_aside)
{
    map_all();
    put_b_back(0);
    site[B].alone = true;
    cr_assert_eq(start(B), ERR_OK);
    cr_assert(!talk(A, B) && talk(A, C) && !talk(A, B) && !talk(C, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_SET_ASIDE);
}

Test(restart_history, a_brief_report_carries_positions_and_keeps_the_older_incarnations)
{
    struct bytes full = {0}, brief = {0};
    uint64_t revision;

    for (int i = 0; i < 3; i++)
        cr_assert_eq(start(B), ERR_OK);
    map_all();
    revision = restart_history_revision(site[B].history);
    restart_history_advance(site[B].history, 4711);
    restart_history_encode(site[B].history, &full);
    restart_history_encode_since(site[B].history, revision, &brief);
    cr_assert_lt(brief.size, full.size);
    cr_assert_eq(restart_history_receive(site[A].history, B, brief.data, brief.size), ERR_OK);
    cr_assert_eq(said_by(A).histories[1].incarnations[0].position, 4711);
    cr_assert_eq(said_by(A).histories[1].incarnations[3].id,
                 said_by(B).histories[1].incarnations[3].id);

    cr_assert_eq(start(A), ERR_OK);
    cr_assert_eq(restart_history_receive(site[A].history, B, brief.data, brief.size), ERR_OK);
    cr_assert_eq(restart_history_view(site[A].history, B).standing, RESTART_AWAY,
                 "it lacks the full one");
    bytes_clear(&brief);
    restart_history_encode_since(site[B].history, revision - 1, &brief);
    cr_assert_eq(brief.size, full.size);
    bytes_fini(&full);
    bytes_fini(&brief);
}

static void follow(uint64_t id)
{
    struct bytes command = {0};

    cr_assert_eq(restart_history_save(site[id].history, false), ERR_OK);
    open_node(id);
    cr_assert_eq(restart_history_plan(site[id].history), RESTART_REPORT_FOLLOW);
    restart_history_command(site[id].history, &command);
    cr_assert(command.size == 5 && memcmp(command.data, "order", 5) == 0);
    bytes_fini(&command);
    cr_assert_eq(restart_history_plan_done(site[id].history), ERR_OK);
    cr_assert_eq(restart_history_begin(site[id].history, site[id].position), ERR_OK);
}

static void recover_some(uint64_t id)
{
    cr_assert_eq(restart_history_plan_command(site[id].history, (struct slice){"order", 5}, true),
                 ERR_OK);
    follow(id);
}

Test(restart_history, a_command_spreads_and_a_node_that_missed_one_is_stale_and_keeps_its_data)
{
    map_all();
    for (int i = 0; i < 2; i++) {
        recover_some(A);
        cr_assert_not(talk(A, B));
        follow(B);
        cr_assert(talk(A, B));
    }
    site[A].leaderless = true;
    cr_assert(!talk(A, C) && !talk(B, C));
    cr_assert_eq(restart_history_view(site[C].history, C).standing, RESTART_STALE);
    cr_assert_eq(restart_history_plan(site[C].history), RESTART_REPORT_NO_PLAN);
    site[A].leaderless = false;
    cr_assert(talk(A, B) && !talk(A, C) && !talk(B, C));
    cr_assert_eq(restart_history_plan(site[C].history), RESTART_REPORT_SET_ASIDE);
}

Test(restart_history, a_copy_from_before_a_command_does_not_execute_it_again)
{
    struct member copy;

    map_all();
    copy = site[B];
    copy.disk = mem_disk_clone(copy.disk);
    recover_some(A);
    tell(A, B);
    follow(B);
    cr_assert(talk(A, B));
    mem_disk_free(site[B].disk);
    copy.history = site[B].history;
    site[B] = copy;
    cr_assert_eq(start(B), ERR_OK);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_NO_PLAN);
    cr_assert_eq(restart_history_view(site[B].history, B).stale_by, A);
}

static void skip_to_generation(uint64_t id, uint32_t number)
{
    const struct disk *disk = mem_disk_table(site[id].disk);
    struct restart_report saved;
    struct bytes buffer = {0};

    cr_assert_eq(restart_report_load(disk, "/data", &buffer, &saved), ERR_OK);
    saved.generation.number = number;
    cr_assert_eq(restart_report_save(&saved, disk, "/data", true), ERR_OK);
    bytes_fini(&buffer);
    cr_assert_eq(start(id), ERR_OK);
}

Test(restart_history, generations_pass_every_boundary_and_end_with_a_clear_error)
{
    go_alone(A);
    for (unsigned i = 0; i <= BOUNDARIES_32; i++) {
        uint32_t number = i < BOUNDARIES_32 ? (uint32_t)boundary(i) : UINT32_MAX;

        skip_to_generation(A, number - 1);
        go_alone(A);
        cr_assert_eq(restart_history_view(site[A].history, A).generation.number, number);
    }
    cr_assert_eq(restart_history_plan_alone(site[A].history), ERR_LIMIT);
    cr_assert_not(talk(A, B));
    cr_assert_eq(restart_history_plan(site[B].history), RESTART_REPORT_SET_ASIDE);
}
