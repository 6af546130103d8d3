/*
 * Blocks give the same rows and the same response whether or not the node knows their series, and
 * however the input is cut into pieces.
 *
 *      byte 0     the settings of the site and the request, as in runs_rig.h
 *      byte 1     decides where the input is cut
 *      from 2 on  the body of a request with encoding=blocks
 */
#include "node/write/decode/decode_blocks.h"
#include "tests/unit/node/write/decode/runs_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size >= 2 && size <= RIG_ROWS_MAX) {
        struct slice body = {(const char *)data + 2, size - 2};
        struct rig_outcome whole = rig_store(body, RIG_BLOCKS, data[0], 0, false);

        CHECK(rig_is_same(whole, rig_store(body, RIG_BLOCKS, data[0], data[1], true)));
    }
    return 0;
}
