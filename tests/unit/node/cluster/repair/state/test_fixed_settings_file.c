/*
 * The immutable settings of a directory on an in-memory disk. Directories with logs are in
 * tests/integration/operate/test_identity.py and in the simulator.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/repair/state/fixed_settings_file.h"
#include "storage/compaction/manifest.h"
#include "storage/disk/twin.h"
#include "storage/producers.h"
#include "tests/support/mem_disk.h"

#define PATH "data/" FIXED_SETTINGS_FILE

static struct mem_disk *mem;
static const struct disk *disk;

static enum err hold(uint32_t shards, uint32_t producers_max)
{
    const struct log_options log = {.disk = disk, .dir = "data/log"};

    return fixed_settings_file_hold(
        "data", &log, &(struct fixed_settings){shards, producers_max, 3, {1, 2, 3}, 0});
}

static void open_disk(void)
{
    mem = mem_disk_new();
    disk = mem_disk_table(mem);
    cr_assert_eq(disk->make_dir(disk->ctx, "data"), ERR_OK);
}

static void close_disk(void)
{
    mem_disk_free(mem);
}

TestSuite(fixed_settings_file, .init = open_disk, .fini = close_disk);

/* The last of four shards has sealed entries of 100 producers. */
static void seal(void)
{
    struct manifest manifest = {.shard = 3, .next_segment = 1, .sealed_index = 100};
    struct producers *producers;

    cr_assert_eq(producers_new(100, &producers), ERR_OK);
    for (uint64_t i = 1; i <= 100; i++)
        producers_note(producers, i, &(struct producer_state){1, 1}, i);
    producers_encode(producers, &manifest.producers);
    producers_free(producers);
    cr_assert_eq(disk->make_dir(disk->ctx, "data/shard-3"), ERR_OK);
    cr_assert_eq(manifest_save(&manifest, disk, "data/shard-3"), ERR_OK);
    manifest_fini(&manifest);
}

static size_t expect_file(const char *path)
{
    size_t size, golden_size;
    uint8_t *bytes = mem_disk_get(mem, PATH, &size), *golden;

    cr_assert_eq(disk_read_all(disk_system(), path, 4096, &golden, &golden_size), ERR_OK);
    cr_assert_eq(size, golden_size);
    cr_assert_arr_eq(bytes, golden, size);
    free(bytes);
    free(golden);
    return size;
}

static size_t expect_golden(void)
{
    return expect_file(GOLDEN_DIR "/charter_v1.bin");
}

Test(fixed_settings_file, changes_while_the_directory_is_blank_and_never_after)
{
    cr_assert_eq(hold(8, 64), ERR_OK);
    cr_assert_eq(hold(4, 4096), ERR_OK);
    seal();
    cr_assert_eq(hold(4, 4097), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "move this directory away"), "%s", err_detail());
    cr_assert_eq(hold(4, 4096), ERR_OK);
    (void)expect_golden();
}

Test(fixed_settings_file, is_learned_only_if_the_shards_agree)
{
    seal();
    cr_assert_eq(hold(3, 4096), ERR_INVALID);
    cr_assert_eq(hold(5, 4096), ERR_INVALID);
    cr_assert_eq(hold(4, 99), ERR_INVALID);
    cr_assert_not(mem_disk_exists(mem, PATH));
    cr_assert_eq(hold(4, 4096), ERR_OK);
    (void)expect_golden();
}

Test(fixed_settings_file, is_rebuilt_after_corruption_of_any_byte)
{
    seal();
    cr_assert_eq(hold(4, 4096), ERR_OK);
    for (size_t at = 0; at < expect_golden(); at++) {
        mem_disk_flip(mem, PATH, at, 1);
        cr_assert_eq(hold(4, 4096), ERR_OK, "%s", err_detail());
    }
}

Test(fixed_settings_file, keeps_no_node_from_starting_on_a_full_disk)
{
    seal();
    mem_disk_fail(mem, MEM_DISK_WRITE, 1, ERR_DISK_FULL, true);
    cr_assert_eq(hold(4, 4096), ERR_OK);
    cr_assert_not(mem_disk_exists(mem, PATH));
}

Test(fixed_settings_file, with_a_site_id_takes_any_nodes_and_remembers_it_without_the_map)
{
    const struct log_options log = {.disk = disk, .dir = "data/log"};
    struct fixed_settings mapped = {4, 4096, 3, {1, 2, 3}, 7146923405},
                          grown = {4, 4096, 2, {1, 9}, 0};

    seal();
    cr_assert_eq(hold(4, 4096), ERR_OK);
    cr_assert_eq(fixed_settings_file_hold("data", &log, &grown), ERR_INVALID);
    cr_assert_eq(fixed_settings_file_hold("data", &log, &mapped), ERR_OK);
    (void)expect_file(GOLDEN_DIR "/charter_v2.bin");
    cr_assert_eq(fixed_settings_file_hold("data", &log, &grown), ERR_OK);
    cr_assert_eq(grown.site, mapped.site);
    cr_assert_eq(hold(8, 4096), ERR_INVALID);
    (void)expect_file(GOLDEN_DIR "/charter_v2.bin");
}

Test(fixed_settings_file, is_learned_again_on_a_node_that_lacks_the_last_shards)
{
    const struct log_options log = {.disk = disk, .dir = "data/log"};

    seal();
    cr_assert_eq(
        fixed_settings_file_hold("data", &log, &(struct fixed_settings){12, 4096, 1, {1}, 5}),
        ERR_OK);
}

Test(fixed_settings_file, fewer_shards_remove_the_other_manifests_even_after_an_interruption)
{
    static const char *const folders[] = {"data/shard-0", "data/shard-1", "data/shard-2"};

    cr_assert_eq(hold(3, 64), ERR_OK);
    for (uint32_t shard = 0; shard < 3; shard++) {
        struct manifest manifest = {.shard = shard, .next_segment = 1};

        cr_assert_eq(disk->make_dir(disk->ctx, folders[shard]), ERR_OK);
        cr_assert_eq(manifest_save(&manifest, disk, folders[shard]), ERR_OK);
    }
    cr_assert_eq(disk->remove(disk->ctx, "data/shard-2/" MANIFEST_NAME), ERR_OK);
    cr_assert(mem_disk_exists(mem, "data/shard-2/" MANIFEST_NAME TWIN_SUFFIX));
    cr_assert_eq(hold(1, 64), ERR_OK, "%s", err_detail());
    cr_assert(mem_disk_exists(mem, "data/shard-0/" MANIFEST_NAME));
    cr_assert_not(mem_disk_exists(mem, "data/shard-1/" MANIFEST_NAME));
    cr_assert_not(mem_disk_exists(mem, "data/shard-1/" MANIFEST_NAME TWIN_SUFFIX));
    cr_assert_not(mem_disk_exists(mem, "data/shard-2/" MANIFEST_NAME TWIN_SUFFIX));
}
