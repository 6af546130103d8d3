/* The limits and the site maps of a meta group after a split. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/offline/cli_split_meta.h"
#include "client/common/meta/meta_state.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/policy.h"
#include "storage/base/audit_key.h"

static struct cli_split_meta meta = {.shards = 2, .factor = 4};
static const struct slice db = {"db", 2};

static void tear_down(void)
{
    cli_split_meta_fini(&meta);
}

TestSuite(cli_split_meta, .fini = tear_down);

static void add(struct split_usage usage)
{
    cr_assert_eq(cli_split_meta_add_usage(&meta, &usage), ERR_OK);
}

Test(cli_split_meta, a_size_limit_grows_with_the_fullest_child)
{
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 8000), 8000);
    add((struct split_usage){db, .bytes = 4000, .bytes_most = 1000, .parent_bytes = 4000});
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 8000), 8000);
    add((struct split_usage){db, .bytes = 110, .bytes_most = 30, .parent_bytes = 100});
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 8000), 9600);
    /* The parent's other bytes belong to retired series. */
    add((struct split_usage){db, .bytes = 10, .bytes_most = 10, .parent_bytes = 100});
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 8000), 32000);
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 0), 0);
    cr_assert_eq(cli_split_meta_bytes(&meta, db, INT64_MAX), INT64_MAX);
    cr_assert_eq(
        cli_split_meta_bytes(&meta, slice_from_text(AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS), 80),
        320);
}

Test(cli_split_meta, a_series_limit_grows_only_if_a_child_lacks_space)
{
    add((struct split_usage){db, .series = 80, .series_most = 30});
    cr_assert_eq(cli_split_meta_series(&meta, db, 1000000), 1000000);
    cr_assert_eq(cli_split_meta_series(&meta, db, 200), 8 * 33);
    cr_assert_eq(cli_split_meta_series(&meta, db, 160), 160); /* The parent was full too. */
    cr_assert_eq(cli_split_meta_series(&meta, db, 0), 0);
}

Test(cli_split_meta, a_shard_of_another_node_keeps_its_share)
{
    meta.is_partial = true;
    cr_assert_eq(cli_split_meta_bytes(&meta, db, 8000), 32000);
    cr_assert_eq(cli_split_meta_series(&meta, db, 200), 800);
    cr_assert(cli_split_meta_bytes(&meta, db, 0) == 0 && cli_split_meta_series(&meta, db, 0) == 0);
}

Test(cli_split_meta, an_entry_keeps_the_mark_of_its_policy)
{
    struct message_database message = {.op = DATABASE_CREATE,
                                       .sets_bytes = true,
                                       .retention_bytes = policy_mark(1000),
                                       .name = {"db/week", 7}};
    struct buf *entry;
    struct entry_header header = {.kind = ENTRY_DATABASE};
    struct bytes bytes = {0};

    bytes_put(&bytes, &header, sizeof header);
    message_put_database(&message, &bytes);
    entry = buf_from(&bytes);
    cr_assert_eq(entry_write_header(&entry, &header), ERR_OK);
    meta.is_partial = true;
    cr_assert_eq(cli_split_meta_edit(&meta, &entry), ERR_OK, "%s", err_detail());
    cr_assert_eq(entry_check(entry->bytes, entry->size, &header), ERR_OK);
    cr_assert_eq(
        message_get_database(entry->bytes + sizeof header, entry->size - sizeof header, &message),
        ERR_OK);
    cr_assert_eq(message.retention_bytes, policy_mark(4000));
    buf_unref(entry);
    bytes_fini(&bytes);
}

static void check_file(const char *name)
{
    static struct meta_state state;
    static struct site_map before;
    char path[512];
    uint8_t *bytes;
    size_t size;

    (void)snprintf(path, sizeof path, GOLDEN_DIR "/%s", name);
    cr_assert_eq(disk_read_all(disk_system(), path, 1 << 20, &bytes, &size), ERR_OK, "%s", path);
    cr_assert_eq(meta_decode(bytes, size, &state), ERR_OK);
    before = state.site;
    cr_assert_gt(before.group_count, 1, "%s", name);
    cli_split_meta_fini(&meta);
    meta = (struct cli_split_meta){.shards = before.group_count - 1, .factor = 3};
    cr_assert_eq(cli_split_meta_adapt(&meta, &state), ERR_OK, "%s", err_detail());
    meta_state_fini(&state);
    cr_assert_eq(meta_decode(meta.file.data, meta.file.size, &state), ERR_OK, "%s", err_detail());
    cr_assert_eq(state.site.group_count, 3 * meta.shards + 1);
    for (uint32_t shard = 0; shard < 3 * meta.shards; shard++)
        cr_assert_eq(state.site.groups[shard + 1].voters, before.groups[shard / 3 + 1].voters);
    meta_state_fini(&state);
    free(bytes);
}

Test(cli_split_meta, the_saved_state_gets_the_new_shards)
{
    check_file("meta_v8.bin");
}
