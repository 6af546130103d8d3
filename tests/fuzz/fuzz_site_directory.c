/* A directory from anybody: what is accepted can be saved, and reads back the same. */
#include <string.h>

#include "client/common/net/site_directory.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {(const char *)data, size};
    struct site_directory directory;
    struct bytes text = {0};

    if (site_directory_get(input, &directory) != ERR_OK)
        return 0;
    CHECK(strpbrk(directory.nodes, "/ \n") == NULL);
    site_directory_put(&directory, &text);
    CHECK(slice_equal(bytes_text(&text), input));
    bytes_fini(&text);
    return 0;
}
