#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/site/audit/audit_spool.h"
#include "tests/support/mem_disk.h"

#define DIR  "data"
#define PATH DIR "/" AUDIT_SPOOL_FILE

static const struct audit_entry example = {.time_ns = 1700000000000010007,
                                           .origin = {"ann", "10.0.0.7", "http"},
                                           .action = {"delete", "plant: pump", "DELETE FROM pump"},
                                           .outcome = AUDIT_FAILED,
                                           .error = "no leader"};

static struct mem_disk *new_disk(void)
{
    struct mem_disk *disk = mem_disk_new();
    const struct disk *table = mem_disk_table(disk);

    cr_assert_eq(table->make_dir(table->ctx, DIR), ERR_OK);
    cr_assert_eq(table->sync_dir(table->ctx, "."), ERR_OK);
    return disk;
}

static enum err save(struct mem_disk *disk, uint32_t count)
{
    struct audit_spool spool = {0};
    enum err err;

    for (uint32_t i = 0; i < count; i++)
        (void)audit_spool_add(&spool, &example);
    err = audit_spool_save(&spool, mem_disk_table(disk), DIR);
    bytes_fini(&spool.entries);
    return err;
}

/* The number of entries, including those that were omitted, or the negated error. */
static int load(struct mem_disk *disk)
{
    struct audit_spool spool = {0};
    enum err err = audit_spool_load(mem_disk_table(disk), DIR, &spool);
    struct reader reader = reader_on(spool.entries.data, spool.entries.size);
    struct audit_entry entry;
    int count = (int)spool.omitted;

    for (; reader_left(&reader) > 0; count++) {
        audit_entry_get(&reader, &entry);
        cr_assert_str_eq(entry.action.detail, example.action.detail);
    }
    bytes_fini(&spool.entries);
    return err == ERR_OK ? count : -(int)err;
}

Test(audit_spool, a_power_cut_at_any_call_leaves_the_old_content_or_the_new)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct mem_disk *disk = new_disk();
        bool is_first = seed % 2 == 0, is_saved;
        int count;

        cr_assert(is_first || save(disk, 30) == ERR_OK);
        mem_disk_fail(disk, MEM_DISK_ANY, 1 + seed / 2 % 10, ERR_IO, true);
        is_saved = save(disk, is_first ? 0 : 50) == ERR_OK;
        mem_disk_crash(disk, MEM_DISK_TORN, seed);
        count = load(disk);
        if (is_first)
            cr_assert(count == 0 || (!is_saved && count == -ERR_NOT_FOUND), "%d", count);
        else
            cr_assert(count == 50 || (!is_saved && count == 30), "%d", count);
        mem_disk_free(disk);
    }
}

Test(audit_spool, it_needs_no_space_after_its_first_save_and_counts_what_does_not_fit)
{
    struct mem_disk *disk = new_disk();

    cr_assert_eq(save(disk, 0), ERR_OK);
    mem_disk_limit(disk, 2 * AUDIT_SPOOL_COPY_SIZE);
    cr_assert_eq(save(disk, 5000), ERR_OK);
    cr_assert_eq(load(disk), 5000);
    mem_disk_free(disk);
}

Test(audit_spool, one_corrupt_copy_loses_nothing_and_two_are_reported)
{
    struct mem_disk *disk = new_disk();

    cr_assert_eq(load(disk), -ERR_NOT_FOUND);
    cr_assert_eq(save(disk, 3), ERR_OK);
    mem_disk_flip(disk, PATH, 40, 1);
    cr_assert_eq(load(disk), 3);
    mem_disk_flip(disk, PATH, AUDIT_SPOOL_COPY_SIZE + 40, 1);
    cr_assert_eq(load(disk), -ERR_CORRUPT);
    mem_disk_free(disk);
}

Test(audit_spool, the_golden_copy_is_read_and_written)
{
    FILE *file = fopen(GOLDEN_DIR "/audit_spool_v1.bin", "rb");
    struct mem_disk *disk = new_disk();
    char golden[256];
    uint8_t *written;
    size_t size, written_size;

    cr_assert_not_null(file);
    size = fread(golden, 1, sizeof golden, file);
    (void)fclose(file);
    mem_disk_put(disk, PATH, golden, size);
    cr_assert_eq(load(disk), 1);
    mem_disk_put(disk, PATH, "", 0);
    cr_assert_eq(save(disk, 1), ERR_OK);
    written = mem_disk_get(disk, PATH, &written_size);
    cr_assert_eq(memcmp(written, golden, size), 0);
    free(written);
    mem_disk_free(disk);
}
