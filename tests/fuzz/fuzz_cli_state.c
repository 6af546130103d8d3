/*
 * The clients and documents of a backup, which `millrace restore` reads from one entry of the log.
 * An empty later state drops every client that is accepted.
 */
#include "client/cli/offline/cli_carry.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice bytes = {(const char *)data, size};
    struct cli_state state = {0};
    struct cli_carry carry = {0};

    (void)restore_record_get(bytes);
    if (cli_state_apply(&state, ENTRY_DOCUMENTS, bytes) != ERR_OK)
        CHECK(state.access.count == 0);
    CHECK(cli_carry_clients(&carry, &state, &(struct cli_state){0}) == ERR_OK);
    CHECK(state.access.count == 0);
    cli_carry_fini(&carry);
    cli_state_fini(&state);
    return 0;
}
