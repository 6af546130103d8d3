/*
 * The record of a site's backups, and meta.mrc as an export from a backup reads it. For every state
 * that a node accepts, the export must resolve each database to the same rows as that node.
 */
#include <stdlib.h>
#include <string.h>

#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_schema.h"
#include "node/cluster/meta/meta.h"
#include "node/site/config/config_schedule.h"
#include "storage/base/check.h"
#include "storage/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_schedule(struct slice text)
{
    static const struct site_map map = {.node_count = 1, .nodes = {{.id = 1}}};
    const struct schedule_facts facts = {.now_s = 1700000000, .every_s = 60, .to = "/"};
    struct schedule schedule;
    json_t *list = json_array();
    char *again;

    (void)(config_schedule_get(text, 7, &map, &schedule) == ERR_OK);
    CHECK(schedule.count == 1);
    config_schedule_add_problems(&schedule, &facts, list);
    (void)config_schedule_poll(&schedule.records[0], &facts, 1, false);
    again = config_schedule_put(&schedule);
    CHECK(again != NULL);
    CHECK(config_schedule_get(slice_from_text(again), 7, &map, &schedule) == ERR_OK);
    free(again);
    json_decref(list);
}

static void expect_same(const struct meta_state *state, const struct cli_schema *schema)
{
    CHECK(schema->applied == state->applied);
    for (uint32_t i = 0; i < state->map.database_count; i++) {
        struct slice name = slice_from_text(state->map.databases[i].name);
        struct policy_storage expected, found;
        uint64_t drop;
        bool exists = policy_resolve(schema_map_policies(&state->map), name, &expected) == ERR_OK &&
                      schema_map_has_database(&state->map, policy_storage_name(&expected));

        CHECK((cli_schema_resolve(schema, name, &found, &drop) == ERR_OK) == exists);
        CHECK(!exists || strcmp(found.text, expected.text) == 0);
    }
}

static void try_schema(const uint8_t *data, size_t size)
{
    struct cli_schema schema = {0};
    struct meta_state state;
    uint8_t *bytes = malloc(size);
    uint32_t crc = crc32c(0, data + 8, size - 8);
    enum err err;

    CHECK(bytes != NULL);
    memcpy(bytes, data, size);
    memcpy(bytes + 4, &crc, sizeof crc);
    if (cli_part_check_meta(bytes, size) != ERR_OK) {
        free(bytes);
        return;
    }
    err = cli_schema_decode(&schema, bytes, size);
    if (meta_decode(bytes, size, &state) == ERR_OK) {
        CHECK(err == ERR_OK);
        expect_same(&state, &schema);
        meta_state_fini(&state);
    }
    cli_schema_fini(&schema);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_schedule((struct slice){(const char *)data, size});
    if (size >= 8)
        try_schema(data, size);
    return 0;
}
