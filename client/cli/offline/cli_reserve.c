#include "client/cli/offline/cli_reserve.h"

#include <inttypes.h>

#include "storage/disk/file.h"

#define RESERVE_BYTES (UINT64_C(1) << 30)

enum err cli_reserve_check(const char *dir, uint64_t size)
{
    const struct disk *disk = disk_system();
    uint64_t free_bytes, total_bytes, reserve;
    enum err err = disk->free_bytes(disk->ctx, dir, &free_bytes, &total_bytes);

    if (err != ERR_OK)
        return err;
    reserve = total_bytes / 20 < RESERVE_BYTES ? total_bytes / 20 : RESERVE_BYTES;
    if (free_bytes < reserve || free_bytes - reserve < size)
        return err_set(ERR_DISK_FULL, "the backup would leave less than %" PRIu64 " MiB free",
                       reserve >> 20);
    return ERR_OK;
}
