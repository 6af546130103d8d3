/*
 * A file of client names. Whatever is accepted has only valid names, each of them once.
 */
#include "client/cli/read/name_list.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct name_list list = {0};
    enum err err = name_list_parse(&list, (struct slice){(const char *)data, size});

    for (uint32_t at = 0; at < list.count && err == ERR_OK; at++) {
        struct slice name = slice_from_text(list.entries[at].name);

        CHECK(access_is_name(name));
        CHECK(name_list_find(&list, name) == at);
    }
    name_list_fini(&list);
    return 0;
}
