/*
 * The checks for removed files, which run here without the scrub's thread.
 */
#include <criterion/criterion.h>

#include "node/cluster/repair/scrub_internal.h"
#include "storage/disk/meta_format.h"
#include "tests/support/scrub_rig.h"

static struct scrub *scrub;

static void set_up(void)
{
    const struct entries_value value = {
        .table = "cpu", .host = "a", .field = "v", .type = FIELD_FLOAT};

    store_rig_init(&rig.replica);
    cr_assert_eq(store_rig_open(&rig.replica), ERR_OK);
    store_rig_write(&rig.replica, &(struct entries_from){0}, &value, 1);
    cr_assert_eq(store_rig_seal(&rig.replica), ERR_OK);
    rig_start(1);
    scrub = rig.scrub;
    scrub_stop(scrub);
    atomic_store(&scrub->stopping, false);
    scrub->sources[0].store = rig.replica.store;
    memcpy(rig.node.options.node.data_dir, "data", sizeof "data");
}

static void tear_down(void)
{
    scrub_free(scrub);
    log_close(rig.log);
    store_rig_fini(&rig.replica);
}

TestSuite(scrub_removed, .init = set_up, .fini = tear_down);

static void remove_file(const char *name)
{
    char path[64];

    (void)snprintf(path, sizeof path, "data/%s", name);
    cr_assert_eq(rig.node.disk->remove(rig.node.disk->ctx, path), ERR_OK);
}

/* Returns how many removed files were noticed so far. */
static uint64_t check(void)
{
    scrub_removed_check_node(scrub);
    scrub_removed_check_shard(scrub, 0);
    return scrub->status.removed;
}

Test(scrub_removed, a_file_of_a_shard_is_reported_once_and_queued_for_repair)
{
    char name[STORE_FILE_NAME_SIZE];
    struct store_file *files = NULL;
    uint32_t count = 0;

    cr_assert_eq(check(), 0);
    cr_assert_eq(store_files(rig.replica.store, &files, &count), ERR_OK);
    store_file_name(&files[count - 1], name);
    free(files);
    remove_file(name);
    cr_assert_eq(check(), 1);
    cr_assert_eq(check(), 1);
    cr_assert_eq(scrub_count(&scrub->list, 0), 1);
    cr_assert_str_eq(scrub->status.removed_file + strlen("shard-0/"), name);
}

Test(scrub_removed, a_manifest_is_written_again)
{
    remove_file(MANIFEST_NAME);
    cr_assert_eq(check(), 1);
    cr_assert(mem_disk_exists(rig.replica.disk, "data/" MANIFEST_NAME));
}

Test(scrub_removed, the_nodes_own_files_count_only_if_they_were_there_and_are_saved_again)
{
    uint8_t *epoch;
    size_t size;

    rig.node.epoch = 7;
    mem_disk_put(rig.replica.disk, "data/epoch", "7\n", 2);
    mem_disk_put(rig.replica.disk, "data/" META_FILE, "x", 1);
    mem_disk_put(rig.replica.disk, "data/loopback-default", "", 0);
    cr_assert_eq(check(), 0);
    rig.meta_saves = 0;
    remove_file("epoch");
    remove_file(META_FILE);
    remove_file("loopback-default");
    cr_assert_eq(check(), 3);
    cr_assert(mem_disk_exists(rig.replica.disk, "data/loopback-default"));
    cr_assert_eq(rig.meta_saves, 1);
    epoch = mem_disk_get(rig.replica.disk, "data/epoch", &size);
    cr_assert(epoch != NULL && size == 2 && memcmp(epoch, "7\n", 2) == 0);
    free(epoch);
}

Test(scrub_removed, an_own_file_that_cannot_be_opened_is_lost_unless_descriptors_are_short)
{
    mem_disk_put(rig.replica.disk, "data/" META_FILE, "x", 1);
    cr_assert_eq(check(), 0);
    rig.meta_saves = 0;
    mem_disk_fail(rig.replica.disk, MEM_DISK_OPEN, 1, ERR_NO_FILES, true);
    cr_assert_eq(check(), 0);
    mem_disk_fail(rig.replica.disk, MEM_DISK_OPEN, 1, ERR_IO, true);
    cr_assert_eq(check(), 1, "the files that never existed do not count");
    cr_assert_eq(rig.meta_saves, 1);
}

Test(scrub_removed, the_files_of_a_shard_that_cannot_be_listed_are_tried_one_by_one)
{
    mem_disk_fail(rig.replica.disk, MEM_DISK_LIST, 1, ERR_IO, true);
    cr_assert_eq(check(), 0);
    mem_disk_fail(rig.replica.disk, MEM_DISK_LIST | MEM_DISK_OPEN, 1, ERR_IO, true);
    cr_assert_gt(check(), 0);
    cr_assert_gt(scrub_count(&scrub->list, 0), 0);
}
