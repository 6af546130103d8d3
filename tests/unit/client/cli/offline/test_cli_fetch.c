/*
 * A backup fetches a shard from a mock leader, whose files change meanwhile.
 */
#include "client/cli/offline/cli_fetch.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/common/protocol/fetch.h"
#include "client/lib/client.h"
#include "replication/log/log.h"
#include "storage/compaction/manifest.h"
#include "storage/disk/dry_disk.h"
#include "storage/disk/twin.h"

/* The leader has the segments 1, 2 and 4. It drops the first two when the second is requested. */
static struct manifest leader;
static uint32_t requests[5]; /* For each segment, by its number. */
static uint32_t catalog_requests, installs;

static void put_snapshot(struct bytes *out)
{
    struct fetch_snapshot snapshot = {leader.sealed_index, 1, 1, {"c", 1}, {0}};
    struct bytes state = {0};

    manifest_encode(&leader, &state);
    snapshot.state = (struct slice){(const char *)state.data, state.size};
    fetch_put_snapshot(&snapshot, out);
    bytes_fini(&state);
}

enum err client_order_copy(struct millrace *m, const struct fetch_piece *piece, struct bytes *out)
{
    static const char zeros[FETCH_PIECE_MAX];

    (void)m;
    if (piece->kind == FETCH_KIND_SEALED) {
        struct fetch_state state = {.term = 1, .first = 1, .last = 1, .leads = true};

        put_snapshot(out);
        state.snapshot_size = out->size;
        state.snapshot_hash = key_hash(out->data, out->size);
        bytes_clear(out);
        fetch_put_state(&state, out);
    } else if (piece->kind == FETCH_KIND_SNAPSHOT) {
        put_snapshot(out);
    } else if (piece->kind == FETCH_KIND_SEGMENT && piece->number == 2) {
        manifest_remove(&leader, (const uint64_t[]){1, 2}, 2);
        return err_set(ERR_NOT_FOUND, "no such segment");
    } else {
        ++*(piece->kind == FETCH_KIND_SEGMENT ? &requests[piece->number] : &catalog_requests);
        bytes_put(out, zeros, piece->length);
    }
    return ERR_OK;
}

enum err log_write(struct log *log, struct log_record *const *records, size_t count)
{
    (void)log;
    cr_assert_eq(records[count - 1]->index, leader.sealed_index);
    installs++;
    return ERR_OK;
}

void cli_sleep_ms(uint32_t ms)
{
    (void)ms;
}

Test(cli_fetch, files_that_the_leader_drops_are_removed_and_the_others_are_fetched_once)
{
    static const char *const kept[] = {"00000001.mrc", "00000004.mrs", MANIFEST_NAME,
                                       (MANIFEST_NAME TWIN_SUFFIX)};
    char dir[] = "/tmp/millrace-fetch-XXXXXX", shard[64], path[128];
    struct manifest saved;
    struct dry_disk dry;

    cr_assert_eq(
        manifest_load_any(dry_disk_init(&dry, disk_system()), GOLDEN_DIR "/store_v8", &leader),
        ERR_OK);
    cr_assert_not_null(mkdtemp(dir));
    cr_assert_eq(cli_fetch_shard(NULL, leader.shard, 1, dir, NULL), ERR_OK, "%s", err_detail());
    cr_assert(catalog_requests == 1 && requests[1] == 1 && requests[4] == 1 && installs == 1);

    (void)snprintf(shard, sizeof shard, "%s/shard-%u", dir, leader.shard);
    cr_assert_eq(manifest_load_any(disk_system(), shard, &saved), ERR_OK);
    cr_assert(saved.segment_count == 1 && saved.segments[0].number == 4);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", shard, kept[i]);
        cr_assert_eq(unlink(path), 0, "%s is missing", path);
    }
    cr_assert_eq(rmdir(shard), 0, "the backup has other files too");
    cr_assert_eq(rmdir(dir), 0);
    manifest_fini(&saved);
    manifest_fini(&leader);
}
