#include "client/common/meta/meta_state.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/disk/file.h"
#include "storage/disk/meta_format.h"

/* A split of a backup rewrites the file, and must change nothing but what it edits. */
Test(meta_state, every_version_is_decoded_and_encoded_to_the_same_bytes)
{
    for (int version = META_VERSION_1; version <= META_VERSION; version++) {
        struct bytes again = {0};
        struct meta_state state;
        char path[512];
        uint8_t *bytes;
        size_t size;

        (void)snprintf(path, sizeof path, GOLDEN_DIR "/meta_v%d.bin", version);
        cr_assert_eq(disk_read_all(disk_system(), path, META_FILE_MAX, &bytes, &size), ERR_OK);
        cr_assert_eq(meta_decode(bytes, size, &state), ERR_OK, "%s: %s", path, err_detail());
        meta_encode(&state, &again);
        cr_assert(slice_equal(bytes_text(&again), (struct slice){(const char *)bytes, size}), "%s",
                  path);
        meta_state_fini(&state);
        bytes_fini(&again);
        free(bytes);
    }
}
