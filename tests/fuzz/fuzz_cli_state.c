/*
 * The clients and documents of a backup, which `millrace restore` reads: a saved state, or one
 * entry of the log. An empty later state drops every client that is accepted. A split
 * rewrites the saved state.
 */
#include "client/cli/offline/cli_carry.h"
#include "client/cli/offline/cli_split_meta.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void split(const uint8_t *data, size_t size)
{
    struct cli_split_meta meta = {.shards = 4, .factor = 2, .is_partial = true};

    if (cli_split_meta_decode(&meta, data, size) == ERR_OK)
        CHECK(meta.file.size > 0);
    cli_split_meta_fini(&meta);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice bytes = {(const char *)data, size};
    struct cli_state state = {0};
    struct cli_carry carry = {0};

    (void)restore_record_get(bytes);
    split(data, size);
    if (cli_state_decode(bytes, &state) != ERR_OK) {
        cli_state_fini(&state);
        if (cli_state_apply(&state, ENTRY_DOCUMENTS, bytes) != ERR_OK)
            CHECK(state.access.count == 0);
    }
    CHECK(cli_carry_clients(&carry, &state, &(struct cli_state){0}) == ERR_OK);
    CHECK(state.access.count == 0);
    cli_carry_fini(&carry);
    cli_state_fini(&state);
    return 0;
}
