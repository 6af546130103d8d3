#include <criterion/criterion.h>

#include "node/api/status/status_deliveries.h"
#include "node/deliveries/deliveries.h"

static void take(const char *text, uint64_t now_ms)
{
    json_t *report = json_loads(text, 0, NULL);

    status_deliveries_take(report, now_ms);
    cr_assert_eq(json_object_size(report), 0);
    json_decref(report);
}

/* Returns the number of items. */
static size_t put(json_t *report, uint64_t now_ms)
{
    status_deliveries_put(report, now_ms);
    return json_array_size(json_object_get(report, "wanted")) +
           json_array_size(json_object_get(report, "senders"));
}

Test(status_deliveries, a_history_is_shared_on_request_and_never_gets_newer_by_that)
{
    struct deliveries_history history;
    json_t *report = json_object();

    take("{\"senders\":[{\"key\":-2,\"age_ms\":4000,\"count\":3,\"client\":\"c\"},7]}", 100000);
    cr_assert_eq(put(report, 100000), 0);
    take("{\"wanted\":[-2,4,\"x\"]}", 100000);
    cr_assert_gt(put(report, 101000), 0);
    status_deliveries_take(report, 101500);
    cr_assert(deliveries_find((uint64_t)-2, 101500, &history));
    cr_assert(history.delivered_ms == 95000 && strcmp(history.client, "c") == 0);
    cr_assert_eq(put(report, 110000), 0);
    json_decref(report);
}
