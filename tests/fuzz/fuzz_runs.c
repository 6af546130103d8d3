/*
 * However a text is cut into runs, binary frames or pieces, it gives the rows and the responses
 * that the parser gives it line by line.
 *
 *      byte 0     the settings of the site and the request, as in runs_rig.h
 *      byte 1     decides where the text is cut
 *      from 2 on  line protocol
 */
#include "node/write/decode/line_run.h"
#include "tests/unit/node/write/decode/runs_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size >= 2 && size <= RIG_ROWS_MAX)
        CHECK(rig_compare((struct slice){(const char *)data + 2, size - 2}, data[0], data[1]) ==
              NULL);
    return 0;
}
