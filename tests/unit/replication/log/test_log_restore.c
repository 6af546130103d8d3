#include <criterion/criterion.h>
#include <stdio.h>

#include "replication/log/log_restore.h"
#include "tests/unit/replication/log/log_fixture.h"

enum { FILE_BYTES = 64 * 1024, CURRENT = 3, NEXT = 4 };

static struct fixture *fixture;
static uint64_t seed;

static void write_some(void)
{
    cr_assert_eq(fixture_write_random(fixture, &seed, 5, 1000), ERR_OK, "%s", err_detail());
    cr_assert_eq(fixture_sync(fixture), ERR_OK, "%s", err_detail());
}

/* Two closed files, the current one and the next. */
static void set_up(void)
{
    uint32_t first, current = 0;

    seed = seed_of_run("log restore");
    fixture = fixture_new(FILE_BYTES);
    mem_disk_direct(fixture->disk, true);
    cr_assert_eq(fixture_open(fixture), ERR_OK, "%s", err_detail());
    for (uint64_t index = 1; current < CURRENT; index++) {
        fixture_add_entry(fixture, 0, 0, index, 5000);
        cr_assert_eq(fixture_write(fixture, 1), ERR_OK);
        log_range(fixture->log, &first, &current);
    }
    cr_assert_eq(fixture_sync(fixture), ERR_OK);
    cr_assert_eq(log_prepare(fixture->log), ERR_OK);
    cr_assert_not(log_restore_is_needed(fixture->log));
}

static void tear_down(void)
{
    fixture_free(fixture);
}

TestSuite(log_restore, .init = set_up, .fini = tear_down);

static const char *path_of(uint32_t number)
{
    static char path[32];

    (void)snprintf(path, sizeof path, "log/%08u.log", number);
    return path;
}

static void remove_file(uint32_t number)
{
    const struct disk *disk = fixture->options.disk;

    cr_assert_eq(disk->remove(disk->ctx, path_of(number)), ERR_OK);
    cr_assert_eq(disk->sync_dir(disk->ctx, "log"), ERR_OK);
}

static void truncate_file(uint32_t number)
{
    const struct disk *disk = fixture->options.disk;
    struct file *file;

    cr_assert_eq(disk->open(disk->ctx, path_of(number), FILE_WRITE | FILE_TRUNCATE, &file), ERR_OK);
    disk->close(file);
}

static void restore(uint32_t count)
{
    uint32_t number, before = log_restore_count(fixture->log, &number);

    cr_assert(log_restore_is_needed(fixture->log));
    cr_assert_eq(log_restore_all(fixture->log), ERR_OK, "%s", err_detail());
    cr_assert_not(log_restore_is_needed(fixture->log));
    cr_assert_eq(log_restore_count(fixture->log, &number), before + count);
}

static void expect_all_records_after_a_power_cut(void)
{
    write_some();
    mem_disk_crash(fixture->disk, MEM_DISK_POWER, 0);
    fixture_close(fixture);
    cr_assert_eq(fixture_open(fixture), ERR_OK, "%s", err_detail());
    fixture_check(fixture);
}

Test(log_restore, any_set_of_removed_files_comes_back_with_the_records_written_meanwhile)
{
    for (uint32_t set = 1; set < 1U << NEXT; set++) {
        for (uint32_t number = 1; number <= NEXT; number++) {
            if ((set >> (number - 1) & 1) != 0)
                remove_file(number);
        }
        write_some();
        restore((uint32_t)__builtin_popcount(set));
        expect_all_records_after_a_power_cut();
        tear_down();
        set_up();
    }
}

Test(log_restore, a_file_can_be_removed_again)
{
    for (int i = 0; i < 2; i++) {
        remove_file(CURRENT);
        restore(1);
        write_some();
    }
    expect_all_records_after_a_power_cut();
}

Test(log_restore, an_empty_file_and_an_outdated_copy_are_replaced)
{
    size_t size;
    uint8_t *copy = mem_disk_get(fixture->disk, path_of(CURRENT), &size);

    remove_file(1);
    mem_disk_put(fixture->disk, path_of(1), "", 0);
    remove_file(CURRENT);
    mem_disk_put(fixture->disk, path_of(CURRENT), copy, size);
    free(copy);
    write_some();
    restore(2);
    expect_all_records_after_a_power_cut();
}

Test(log_restore, a_file_that_cannot_be_opened_is_replaced)
{
    remove_file(CURRENT);
    mem_disk_put(fixture->disk, path_of(CURRENT), "", 0);
    mem_disk_fail(fixture->disk, MEM_DISK_OPEN, 1, ERR_IO, true);
    cr_assert(log_restore_is_needed(fixture->log));
    cr_assert_eq(log_restore_all(fixture->log), ERR_IO, "a restore that fails says so");
    mem_disk_fail(fixture->disk, 0, 0, ERR_OK, false);
    restore(1);
    expect_all_records_after_a_power_cut();
}

Test(log_restore, a_lack_of_descriptors_neither_feigns_nor_hides_a_loss)
{
    mem_disk_fail(fixture->disk, MEM_DISK_OPEN, 1, ERR_NO_FILES, true);
    cr_assert_not(log_restore_is_needed(fixture->log));
    remove_file(CURRENT);
    cr_assert(log_restore_is_needed(fixture->log));
}

Test(log_restore, an_exact_copy_is_replaced_before_it_is_outdated)
{
    size_t size;
    uint8_t *copy = mem_disk_get(fixture->disk, path_of(CURRENT), &size);

    remove_file(CURRENT);
    mem_disk_put(fixture->disk, path_of(CURRENT), copy, size);
    free(copy);
    restore(1);
    expect_all_records_after_a_power_cut();
}

Test(log_restore, a_restored_file_that_is_truncated_is_restored_again)
{
    remove_file(2);
    restore(1);
    truncate_file(2);
    restore(1);
    expect_all_records_after_a_power_cut();
}

Test(log_restore, a_truncated_file_stays_cut_when_writes_have_made_it_long_again)
{
    const struct disk *disk = fixture->options.disk;
    struct file *file;

    cr_assert_eq(disk->open(disk->ctx, path_of(2), FILE_WRITE | FILE_TRUNCATE, &file), ERR_OK);
    cr_assert_eq(disk->write(file, FILE_BYTES - 1, "x", 1), ERR_OK);
    disk->close(file);
    cr_assert(log_restore_is_cut(fixture->log, 2));
}

Test(log_restore, a_file_that_was_replaced_just_before_its_release_becomes_no_spare)
{
    write_some();
    remove_file(1);
    mem_disk_put(fixture->disk, path_of(1), "", 0);
    for (uint32_t group = 0; group < fixture->options.groups; group++)
        log_keep_after(fixture->log, group, UINT64_MAX);
    cr_assert_eq(log_prepare(fixture->log), ERR_OK, "%s", err_detail());
    cr_assert_not(mem_disk_exists(fixture->disk, path_of(1)));
    cr_assert_not(mem_disk_exists(fixture->disk, "log/00000001.spare"));
}

Test(log_restore, a_truncated_file_is_restored_only_if_it_had_no_records)
{
    truncate_file(NEXT);
    restore(1);
    expect_all_records_after_a_power_cut();
    cr_assert_not(log_restore_is_cut(fixture->log, 2));
    truncate_file(2);
    cr_assert(log_restore_is_cut(fixture->log, 2));
    cr_assert_not(log_restore_is_needed(fixture->log));
}

static bool free_space(void *waits)
{
    mem_disk_limit(fixture->disk, 0);
    return ++*(int *)waits == 1;
}

Test(log_restore, a_full_disk_is_waited_for)
{
    int waits = 0;

    remove_file(2);
    mem_disk_limit(fixture->disk, FILE_BYTES);
    cr_assert_eq(log_restore_all(fixture->log), ERR_DISK_FULL);
    cr_assert_not(mem_disk_exists(fixture->disk, "log/00000002.tmp"));
    log_wait_for_room(fixture->log, free_space, &waits);
    restore(1);
    cr_assert_eq(waits, 1);
    expect_all_records_after_a_power_cut();
}
