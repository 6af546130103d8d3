#include "node/cluster/repair/state/map_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/settings/options.h"
#include "storage/base/crc32c.h"
#include "storage/base/log_line.h"

enum { SUM_SIZE = 4, PATH_SIZE = 4096 };

static enum err decode(const uint8_t *bytes, size_t size, struct site_map *ret_map)
{
    struct reader sum;

    if (size < SUM_SIZE)
        return err_set(ERR_CORRUPT, "it has only %zu bytes", size);
    size -= SUM_SIZE;
    sum = reader_on(bytes + size, SUM_SIZE);
    if (reader_u32(&sum) != crc32c(0, bytes, size))
        return err_set(ERR_CORRUPT, "bad checksum");
    return site_map_decode(bytes, size, ret_map);
}

enum err map_file_load(const struct disk *disk, const char *dir, struct site_map *ret_map)
{
    char path[PATH_SIZE];
    uint8_t *bytes;
    size_t size;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" OPTIONS_MAP_FILE, dir);
    err = disk_read_all(disk, path, SITE_MAP_SIZE_MAX + SUM_SIZE, &bytes, &size);
    if (err == ERR_OK) {
        err = decode(bytes, size, ret_map);
        free(bytes);
    }
    if (err != ERR_CORRUPT && err != ERR_TOO_LARGE && err != ERR_IO)
        return err == ERR_VERSION ? err_wrap(err, "%s", path) : err;
    log_warn("%s is corrupt and will be rebuilt: %s", path, err_detail());
    return ERR_NOT_FOUND;
}

enum err map_file_save(const struct disk *disk, const char *dir, const struct site_map *map)
{
    struct bytes bytes = {0};
    enum err err;

    site_map_encode(map, &bytes);
    if (!bytes.failed)
        bytes_put_u32(&bytes, crc32c(0, bytes.data, bytes.size));
    err = bytes.failed ? err_set(ERR_NO_MEMORY, "the site map")
                       : disk_replace(disk, dir, OPTIONS_MAP_FILE, bytes.data, bytes.size);
    bytes_fini(&bytes);
    return err;
}

uint32_t map_file_digest(const struct site_map *map)
{
    uint32_t sum = crc32c(0, &map->site, sizeof map->site);

    for (uint32_t at = 0; at < map->node_count; at++) {
        const struct site_node *node = &map->nodes[at];

        sum = crc32c(sum, &node->id, sizeof node->id);
        sum = crc32c(sum, node->host, strlen(node->host) + 1);
        sum = crc32c(sum, &node->peer_port, sizeof node->peer_port);
        sum = crc32c(sum, node->key, sizeof node->key);
    }
    return sum == 0 ? 1 : sum;
}
