#include "node/api/status/status_deliveries.h"

#include <stdio.h>

#include "client/common/monitoring/problem.h"
#include "node/deliveries/deliveries.h"
#include "node/worker/report_table.h"

enum {
    REQUEST_MS = 2500,
    /* An age is older when it arrives. Otherwise a history would seem newer after each exchange. */
    TRANSIT_MS = 1000,
};

static void add_key(void *keys, uint64_t key, const void *record, size_t size)
{
    (void)record, (void)size;
    (void)json_array_append_new(keys, json_integer((json_int_t)key));
}

void status_deliveries_put(json_t *report, uint64_t now_ms)
{
    json_t *wanted = json_array(), *requested = json_array(), *senders = json_array();

    (void)report_table_each(REPORT_SENDER_WANTED, now_ms, add_key, wanted);
    (void)report_table_each(REPORT_SENDER_REQUESTED, now_ms, add_key, requested);
    for (size_t at = 0; at < json_array_size(requested); at++) {
        json_int_t key = json_integer_value(json_array_get(requested, at));
        struct deliveries_history found;

        if (deliveries_find((uint64_t)key, now_ms, &found))
            (void)json_array_append_new(
                senders,
                json_pack(
                    "{s:I, s:I, s:I, s:I, s:s}", "key", key, "age_ms",
                    (json_int_t)(now_ms > found.delivered_ms ? now_ms - found.delivered_ms : 0),
                    "interval_ms", (json_int_t)found.interval_ms, "count", (json_int_t)found.count,
                    "client", found.client));
    }
    json_decref(requested);
    (void)json_object_set_new(report, "wanted", wanted);
    (void)json_object_set_new(report, "senders", senders);
}

void status_deliveries_take(json_t *report, uint64_t now_ms)
{
    const json_t *wanted = json_object_get(report, "wanted");
    const json_t *senders = json_object_get(report, "senders");

    for (size_t at = 0; at < json_array_size(wanted); at++) {
        uint64_t key = (uint64_t)json_integer_value(json_array_get(wanted, at));

        report_table_put((struct report_slot){REPORT_SENDER_REQUESTED, key, now_ms, REQUEST_MS},
                         NULL, 0);
    }
    for (size_t at = 0; at < json_array_size(senders); at++) {
        const json_t *sender = json_array_get(senders, at);
        uint64_t age_ms = ((uint64_t)problem_integer(sender, "age_ms") & INT64_MAX) + TRANSIT_MS;
        struct deliveries_history history = {.delivered_ms = now_ms > age_ms ? now_ms - age_ms : 0,
                                             .interval_ms =
                                                 (uint32_t)problem_integer(sender, "interval_ms"),
                                             .count = (uint32_t)problem_integer(sender, "count")};

        (void)snprintf(history.client, sizeof history.client, "%s",
                       problem_string(sender, "client"));
        deliveries_learn((uint64_t)problem_integer(sender, "key"), &history, now_ms);
    }
    (void)json_object_del(report, "wanted");
    (void)json_object_del(report, "senders");
}
