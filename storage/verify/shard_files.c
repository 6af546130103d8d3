#include "storage/verify/shard_files.h"

#include <assert.h>

#include "storage/compaction/manifest.h"

/* NOLINTNEXTLINE(misc-redundant-expression) */
static_assert(sizeof SHARD_FILES_MANIFEST == sizeof MANIFEST_NAME, "they are the same");

enum err shard_files_each(const struct disk *disk, const char *dir, uint32_t shard,
                          enum err (*each)(void *arg, const char *name), void *arg,
                          uint64_t *ret_sealed_index)
{
    struct manifest manifest;
    enum err err = manifest_load(disk, dir, shard, &manifest);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < manifest.catalog.count && err == ERR_OK; i++) {
        char name[CATALOG_FILE_NAME_SIZE];

        catalog_file_name(&manifest.catalog.files[i], name);
        err = each(arg, name);
    }
    for (uint32_t i = 0; i < manifest.segment_count && err == ERR_OK; i++) {
        char name[SEGMENT_NAME_SIZE];

        segment_name(manifest.segments[i].number, name);
        err = each(arg, name);
    }
    *ret_sealed_index = manifest.sealed_index;
    manifest_fini(&manifest);
    return err;
}
