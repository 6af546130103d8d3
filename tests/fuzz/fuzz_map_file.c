/*
 * Fuzzes the file "sitemap". The checksum is corrected first, so that the input reaches the
 * decoder. A map that loads must survive a round trip, and a node that has it must accept its next
 * version, unless that lists a key which the map has dropped.
 */
#include "node/cluster/membership/peer_map.h"
#include "node/cluster/repair/state/map_file.h"
#include "storage/base/check.h"
#include "storage/base/crc32c.h"
#include "storage/base/log_line.h"
#include "tests/support/mem_disk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_map(const struct disk *disk, const struct site_map *map)
{
    static struct site_map next;
    struct peer_map_own own = {.server = map->nodes[0].id, .site = map->site, .map = map};
    enum peer_map_verdict verdict, expected = PEER_MAP_TAKE;

    CHECK(map_file_save(disk, "data", map) == ERR_OK);
    CHECK(map_file_load(disk, "data", &next) == ERR_OK);
    CHECK(map_file_digest(&next) == map_file_digest(map));
    for (uint32_t at = 0; at < map->node_count; at++) {
        if (site_map_had_key(map, map->nodes[at].key))
            expected = PEER_MAP_DIVERGED;
    }
    next.version++;
    CHECK(peer_map_compare(&own, &next, &verdict) == ERR_OK);
    CHECK(verdict == (next.version == 0 ? PEER_MAP_STALE : expected));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct site_map map;
    struct mem_disk *mem = mem_disk_new();
    const struct disk *disk = mem_disk_table(mem);
    struct bytes file = {0};

    log_line_set_level(LOG_ERROR);
    CHECK(disk->make_dir(disk->ctx, "data") == ERR_OK);
    bytes_put(&file, data, size);
    bytes_put_u32(&file, crc32c(0, data, size));
    CHECK(!file.failed);
    mem_disk_put(mem, "data/sitemap", file.data, file.size);
    if (map_file_load(disk, "data", &map) == ERR_OK)
        check_map(disk, &map);
    bytes_fini(&file);
    mem_disk_free(mem);
    return 0;
}
