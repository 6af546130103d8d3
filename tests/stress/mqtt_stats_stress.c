/*
 * Workers count and sample MQTT messages while another thread reads the status. No count may be
 * lost, and no sample may be torn.
 */
#include "node/write/mqtt/mqtt_stats.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "tests/support/threads.h"

enum { TURNS = 2000 };

static const struct payload_rule rule = {.name = "rule 1", .topic = "a/#"};

static void run(uint32_t number)
{
    const char name[] = {(char)('a' + number), '\0'};
    struct mqtt_rejection samples[MQTT_REJECTIONS_MAX];

    for (int i = 0; i < TURNS; i++) {
        mqtt_stats_add(&rule, &(struct mqtt_counts){.of[MQTT_COUNT_ROWS] = 1});
        mqtt_stats_reject(name, &rule, 0, slice_from_text(name), slice_from_text(name), name);
        CHECK(mqtt_stats_get(&rule).of[MQTT_COUNT_ROWS] > (uint64_t)i);
        for (uint32_t left = mqtt_stats_rejections(samples); left-- > 0;)
            CHECK(strcmp(samples[left].source, samples[left].reason) == 0);
    }
}

int main(void)
{
    const struct payload_rule reloaded = {.name = "rule 1", .topic = "b/#"};

    log_line_set_level(LOG_ERROR);
    threads_run(run);
    CHECK(mqtt_stats_get(&rule).of[MQTT_COUNT_ROWS] == THREADS * TURNS);
    CHECK(mqtt_stats_get(&reloaded).of[MQTT_COUNT_ROWS] == 0);
    mqtt_stats_add(&reloaded, &(struct mqtt_counts){.of[MQTT_COUNT_ROWS] = 1});
    CHECK(mqtt_stats_get(&reloaded).of[MQTT_COUNT_ROWS] == 1);
    CHECK(mqtt_stats_get(NULL).of[MQTT_COUNT_ROWS] == THREADS * TURNS + 1);
    return 0;
}
