/*
 * The load generator's file of tokens. Each token that is accepted is a part of the file.
 */
#include <string.h>

#include "loadgen/token_list.h"
#include "storage/base/check.h"

enum { TOKENS = 2 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *file = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;
    struct token_list list = {0};

    if (file == NULL)
        return 0;
    if (token_list_read(file, TOKENS, &list) == ERR_OK) {
        for (int i = 0; i < TOKENS; i++) {
            CHECK(list.tokens[i][0] != '\0');
            CHECK(memmem(data, size, list.tokens[i], strlen(list.tokens[i])) != NULL);
        }
    }
    token_list_fini(&list);
    (void)fclose(file);
    return 0;
}
