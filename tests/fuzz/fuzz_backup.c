/*
 * The record of a site's backups.
 */
#include <stdlib.h>

#include "node/site/config/config_schedule.h"
#include "storage/base/check.h"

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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_schedule((struct slice){(const char *)data, size});
    return 0;
}
