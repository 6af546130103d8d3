/*
 * meta.mrc: bytes whose checksum is made right, so that what is behind it is reached. A state that
 * is read can be written, and is the same state when it is read again.
 */
#include <stdlib.h>
#include <string.h>

#include "client/common/meta/meta_state.h"
#include "storage/base/check.h"
#include "storage/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect_same(const struct meta_state *state)
{
    struct meta_state back;
    struct bytes again = {0};

    meta_encode(state, &again);
    CHECK(!again.failed);
    CHECK(meta_decode(again.data, again.size, &back) == ERR_OK);
    CHECK(back.applied == state->applied);
    CHECK(back.level == state->level);
    CHECK(documents_size(&back.documents) == documents_size(&state->documents));
    CHECK(back.access.count == state->access.count);
    CHECK(back.map.fields.totals.fields == state->map.fields.totals.fields);
    CHECK(back.map.database_count == state->map.database_count);
    meta_state_fini(&back);
    bytes_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct meta_state state;
    uint8_t *bytes = malloc(size + 1);
    uint32_t crc;

    CHECK(bytes != NULL);
    if (size > 0)
        memcpy(bytes, data, size);
    if (size >= 8) {
        crc = crc32c(0, bytes + 8, size - 8);
        memcpy(bytes + 4, &crc, sizeof crc);
    }
    if (meta_decode(bytes, size, &state) == ERR_OK) {
        expect_same(&state);
        meta_state_fini(&state);
    }
    free(bytes);
    return 0;
}
