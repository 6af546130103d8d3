/*
 * Decodes arbitrary bytes as a change of continuous queries, as a list of them, and as the state in
 * their mark. An accepted change must be applicable, and whatever is encoded again must be
 * accepted.
 */
#include "client/common/meta/rollup_list.h"
#include "node/rollups/state/rollup_state.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_change(struct slice input)
{
    struct rollup_change change;
    struct bytes list = {0};

    if (rollup_list_get_change(input, &change) != ERR_OK)
        return;
    if (rollup_list_apply(&list, 1, &change) == ERR_OK) {
        CHECK(rollup_list_check(bytes_slice(&list)) == ERR_OK);
        CHECK(rollup_list_readers(bytes_slice(&list), change.rollup.source) == 1);
    }
    bytes_fini(&list);
}

static void read_list(struct slice input)
{
    struct reader reader = rollup_list_open(input);
    struct bytes list = {0};
    struct rollup first;

    if (rollup_list_check(input) != ERR_OK || !rollup_list_next(&reader, &first))
        return;
    bytes_put(&list, input.data, input.size);
    rollup_list_drop_database(&list, 1, first.database);
    CHECK(rollup_list_check(bytes_slice(&list)) == ERR_OK);
    CHECK(!rollup_list_find(bytes_slice(&list), first.database, first.name, &first));
    bytes_fini(&list);
}

static void read_state(struct slice input)
{
    struct rollup_progress progress = {.id = 5}, again = {.id = 5};
    struct windows windows = {.every_ns = 60};
    struct rollup_head head;
    struct bytes bytes = {0};

    if (rollup_state_merge(input, &progress) != ERR_OK)
        return;
    CHECK(rollup_state_head(input, &head) == ERR_OK);
    rollup_frozen_load(&bytes, head.frozen, (struct rollup_present){0, 30});
    CHECK(bytes.size <= head.frozen.size);
    bytes_clear(&bytes);
    rollup_state_begin(&head, &bytes);
    rollup_state_put(&head, &progress, 1, &bytes);
    CHECK(rollup_state_merge(bytes_slice(&bytes), &again) == ERR_OK);
    CHECK(again.pending.count == progress.pending.count);
    (void)rollup_windows_expire(&again.pending, &windows, again.horizon_ns);
    for (unsigned i = 0; i < 8 && again.pending.count > 0; i++)
        rollup_windows_done(&again.pending, rollup_windows_step(&again.pending, &windows, 3));
    bytes_fini(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {(const char *)data, size};

    read_change(input);
    read_list(input);
    read_state(input);
    return 0;
}
