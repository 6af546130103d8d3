/*
 * map_file.h - the file "sitemap": the site map as it was when its nodes last changed.
 *
 * It tells a node its peers before anything else is opened, even if the node has lost meta.mrc or
 * has not received it yet. It is a cache: its group records may be stale, and the meta group or any
 * peer can replace it. For the format, see docs/internals/formats.md.
 *
 * Thread   Any. Blocks on the disk.
 */
#ifndef NODE_CLUSTER_REPAIR_STATE_MAP_FILE_H
#define NODE_CLUSTER_REPAIR_STATE_MAP_FILE_H

#include "client/common/protocol/site_map.h"
#include "storage/disk/file.h"

/** Read the file. ERR_NOT_FOUND, also for a corrupt file, which is logged. ERR_VERSION,
 * ERR_NO_MEMORY, ERR_NO_FILES. On failure `ret_map` is undefined. */
MUST_CHECK enum err map_file_load(const struct disk *disk, const char *dir,
                                  struct site_map *ret_map);
/** Replace the file atomically. ERR_NO_MEMORY, and errors of the disk. */
MUST_CHECK enum err map_file_save(const struct disk *disk, const char *dir,
                                  const struct site_map *map);

/** A hash of the site id and of the nodes' ids, addresses and keys; never 0. While it stays the
 * same, the file need not be replaced. */
uint32_t map_file_digest(const struct site_map *map);

#endif
