/*
 * The copied log of a running node: it ends when it has what was acknowledged, and not with an
 * entry that was never committed.
 */
#include "client/cli/offline/cli_copy.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "replication/log/log.h"
#include "storage/disk/file.h"
#include "tests/support/seed.h"

enum { FILE_BYTES = 1 << 20, ENTRIES = 200, FILLER = 1000 };

static char dir[] = "/tmp/test_cli_copy.XXXXXX";
static char from[64], to[64];

static void set_up(void)
{
    char path[80];

    cr_assert_not_null(mkdtemp(dir));
    (void)snprintf(from, sizeof from, "%s/from", dir);
    (void)snprintf(to, sizeof to, "%s/to", dir);
    cr_assert_eq(mkdir(from, 0700), 0);
    cr_assert_eq(mkdir(to, 0700), 0);
    (void)snprintf(path, sizeof path, "%s/log", from);
    cr_assert_eq(mkdir(path, 0700), 0);
}

static void tear_down(void)
{
    char command[80];

    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    cr_assert_eq(system(command), 0);
}

TestSuite(cli_copy, .init = set_up, .fini = tear_down);

static enum err ignore(void *arg, const struct log_record *record)
{
    (void)arg;
    (void)record;
    return ERR_OK;
}

static struct log *open_log(void)
{
    char path[80];
    const struct log_options options = {.disk = disk_system(),
                                        .dir = path,
                                        .node = 1,
                                        .cluster = 7,
                                        .groups = 1,
                                        .file_bytes = FILE_BYTES};
    struct log *log;

    (void)snprintf(path, sizeof path, "%s/log", from);
    cr_assert_eq(log_open(&options, ignore, NULL, &log), ERR_OK, "%s", err_detail());
    return log;
}

static void write_one(struct log *log, enum log_kind kind, uint64_t index, uint64_t term)
{
    struct log_record record = {.kind = (uint8_t)kind, .index = index, .term = term};
    struct log_record *list = &record;

    record.payload = buf_new(FILLER);
    cr_assert_not_null(record.payload);
    memset(record.payload->bytes, 0, FILLER);
    record.payload->size = FILLER;
    cr_assert_eq(log_write(log, &list, 1), ERR_OK, "%s", err_detail());
    buf_unref(record.payload);
}

static void write_entries(struct log *log, uint64_t first, uint64_t last, uint64_t term)
{
    for (uint64_t index = first; index <= last; index++)
        write_one(log, LOG_ENTRY, index, term);
}

static void end_log(struct log *log)
{
    cr_assert_eq(log_finish(log), ERR_OK, "%s", err_detail());
    log_close(log);
}

static enum err copy(uint64_t stored, uint64_t index, uint64_t term,
                     struct cli_copy_group *ret_group)
{
    const struct cli_acked need = {.groups = {{index, term}}};
    const struct cli_copy copy = {
        .group_count = 1, .from = {from}, .need = &need, .node = 1, .cluster = 8};
    struct log *log;
    enum err err;

    *ret_group = (struct cli_copy_group){.stored = stored};
    cr_assert_eq(cli_copy_log_open(&copy, to, &log), ERR_OK, "%s", err_detail());
    err = cli_copy_log(&copy, ret_group, 0, 0, log);
    log_close(log);
    return err;
}

Test(cli_copy, goes_on_to_the_entries_of_the_leader)
{
    struct log *log = open_log();
    struct cli_copy_group group;

    write_entries(log, 1, ENTRIES, 3); /* The second half was never committed. */
    write_entries(log, ENTRIES / 2, 2 * ENTRIES, 4);
    end_log(log);
    cr_assert_eq(copy(0, ENTRIES - 10, 4, &group), ERR_OK, "%s", err_detail());
    cr_assert_eq(group.term, 4);
    cr_assert_geq(group.last, ENTRIES - 10);
    cr_assert_lt(group.last, 2 * ENTRIES, "it read more than it needs");
}

Test(cli_copy, leaves_out_snapshots_of_newer_files)
{
    struct log *log = open_log();
    struct cli_copy_group group;

    write_entries(log, 1, ENTRIES, 1);
    write_one(log, LOG_SNAPSHOT, 50, 1);
    write_one(log, LOG_SNAPSHOT, 150, 1);
    end_log(log);
    cr_assert_eq(copy(60, ENTRIES, 1, &group), ERR_OK, "%s", err_detail());
    cr_assert_eq(group.snapshot, 50);
    cr_assert_eq(group.first, 0);
    cr_assert_eq(group.last, ENTRIES);
}

Test(cli_copy, refuses_a_log_that_lacks_entries)
{
    struct log *log = open_log();
    struct cli_copy_group group;

    write_one(log, LOG_SNAPSHOT, 90, 1);
    write_entries(log, 91, ENTRIES, 1);
    end_log(log);
    cr_assert_eq(copy(60, ENTRIES, 1, &group), ERR_UNAVAILABLE);
    cr_assert_eq(copy(90, ENTRIES + 1, 1, &group), ERR_UNAVAILABLE);
}

Test(cli_copy, a_replica_that_has_moved_away_is_not_taken_for_a_whole_one)
{
    struct log *log = open_log();
    struct cli_copy_group group;

    write_entries(log, 1, 10, 1);
    cr_assert_eq(cli_copy_log_drop(log, 0), ERR_OK);
    end_log(log);
    cr_assert_eq(copy(0, 10, 1, &group), ERR_UNAVAILABLE);
}

Test(cli_copy, takes_a_replica_that_was_received_before_its_first_seal)
{
    struct log *log = open_log();
    struct cli_copy_group group;

    write_one(log, LOG_INSTALL, 1, 1);
    write_entries(log, 2, 10, 1);
    end_log(log);
    cr_assert_eq(copy(0, 10, 1, &group), ERR_OK, "%s", err_detail());
    cr_assert_eq(group.snapshot, 1);
}

/* ---- Any sequence of writes and seals -------------------------------------------------------- */

enum { GROUPS = 2, STEPS = 40, SMALL_FILE_BYTES = 128 << 10, BURST_MAX = 40 };

struct replica {
    uint64_t last, stored;
};

static struct log *open_small_log(const char *parent, const char *name)
{
    char path[96];
    const struct log_options options = {.disk = disk_system(),
                                        .dir = path,
                                        .node = 1,
                                        .cluster = 7,
                                        .groups = GROUPS,
                                        .file_bytes = SMALL_FILE_BYTES};
    struct log *log;

    (void)snprintf(path, sizeof path, "%s/%s", parent, name);
    cr_assert_eq(log_open(&options, ignore, NULL, &log), ERR_OK, "%s", err_detail());
    return log;
}

static void write_to(struct log *log, uint32_t group, enum log_kind kind, uint64_t index)
{
    struct log_record record = {group, (uint8_t)kind, .index = index, .term = 1,
                                .payload = buf_new(FILLER)};

    memset(record.payload->bytes, 0, FILLER);
    record.payload->size = FILLER;
    cr_assert_eq(log_write(log, (struct log_record *const[]){&record}, 1), ERR_OK);
    buf_unref(record.payload);
}

/* As on a node, the store is saved first, and its record then lets the log release old files. */
static void write_and_seal(struct log *log, uint32_t group, struct replica *replica,
                           uint64_t *chance)
{
    for (uint64_t left = 1 + seed_below(chance, BURST_MAX); left > 0; left--)
        write_to(log, group, LOG_ENTRY, ++replica->last);
    if (seed_below(chance, 3) > 0) {
        replica->stored += 1 + seed_below(chance, replica->last - replica->stored);
        write_to(log, group, LOG_SNAPSHOT, replica->stored);
        log_keep_after(log, group, replica->stored);
    }
    cr_assert_eq(log_sync(log), ERR_OK);
    cr_assert_eq(log_prepare(log), ERR_OK, "%s", err_detail());
}

/* The site has acknowledged all entries, or else the last ones have arrived during the backup. */
static void check_copy(const struct replica *replicas, unsigned step, bool is_idle)
{
    struct cli_copy_group groups[GROUPS] = {0};
    struct cli_acked need = {0};
    const struct cli_copy copy = {.group_count = GROUPS, .from = {from, from}, .need = &need};
    char name[32];
    struct log *log;

    (void)snprintf(name, sizeof name, "%u-%d", step, is_idle);
    log = open_small_log(to, name);
    for (uint32_t g = 0; g < GROUPS; g++) {
        groups[g].stored = replicas[g].stored;
        need.groups[g] = (struct cli_acked_group){is_idle ? replicas[g].last : 1, 1};
    }
    cr_assert_eq(cli_copy_log(&copy, groups, 0, GROUPS - 1, log), ERR_OK, "step %u: %s", step,
                 err_detail());
    log_close(log);
    for (uint32_t g = 0; g < GROUPS; g++) {
        cr_assert_geq(groups[g].last, need.groups[g].index);
        cr_assert_leq(groups[g].first, groups[g].snapshot + 1);
        cr_assert_leq(groups[g].snapshot, replicas[g].stored);
    }
}

Test(cli_copy, succeeds_after_any_sequence_of_writes_and_seals)
{
    uint64_t chance = seed_of_run("cli_copy");
    struct log *log = open_small_log(from, "log");
    struct replica replicas[GROUPS] = {0};
    uint32_t oldest, current;

    for (unsigned step = 0; step < STEPS; step++) {
        uint32_t group = step < GROUPS ? step : (uint32_t)seed_below(&chance, GROUPS);

        write_and_seal(log, group, &replicas[group], &chance);
        if (step >= GROUPS) {
            check_copy(replicas, step, true);
            check_copy(replicas, step, false);
        }
    }
    log_range(log, &oldest, &current);
    cr_assert_gt(oldest, 1, "no file was released");
    log_close(log);
}
