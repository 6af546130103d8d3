#include "node/settings/shared_settings.h"

#include <string.h>

#include "node/settings/setting.h"
#include "storage/base/check.h"
#include "storage/base/crc32c.h"

enum { SHARED_MQTT_PORT = SHARED_TLS + 1, SHARED_MQTT_BROKERS, SHARED_MQTT_RULES };

static const char *const names[] = {
    [SHARED_ACCESS] = "access.required",
    [SHARED_TLS] = "tls.mode",
    [SHARED_MQTT_PORT] = "mqtt.port",
    [SHARED_MQTT_BROKERS] = "mqtt.brokers",
    [SHARED_MQTT_RULES] = "mqtt.rules",
    "mqtt.database",
    "rules.files",
    "rules.database",
    "rules.interval",
    "rules.external_labels",
    "rules.external_url",
    "quotas.names_percent",
    "quotas.series_percent",
    "otlp.promote",
    "prometheus.histogram_ranges",
};
static_assert(sizeof names / sizeof *names == SHARED_SETTINGS, "each setting has a name");

const char *shared_settings_name(uint32_t setting)
{
    CHECK(setting < SHARED_SETTINGS);
    return names[setting];
}

static uint32_t add_text(uint32_t digest, const char *text)
{
    return crc32c(digest, text, strlen(text) + 1);
}

/* The paths of credentials are left out, since each node has its own files. */
static uint32_t digest_brokers(const struct options_mqtt *mqtt)
{
    uint32_t digest = 0;

    for (uint32_t i = 0; i < mqtt->broker_count; i++) {
        const struct options_broker *broker = &mqtt->brokers[i];
        /* Release 0.6.0 has another default, and must get the same digest from the same file. */
        const char *rebirth = broker->rebirth && broker->names_rebirth ? "rebirth" : "";
        const char *texts[] = {broker->name,      broker->url,  broker->database,
                               broker->client_id, broker->user, rebirth};

        for (size_t at = 0; at < sizeof texts / sizeof *texts; at++)
            digest = add_text(digest, texts[at]);
        for (uint32_t at = 0; at < broker->topic_count; at++)
            digest = add_text(digest, broker->topics[at]);
    }
    return digest;
}

uint32_t shared_settings_value(const struct options *options, uint32_t setting)
{
    const char *name = shared_settings_name(setting);
    char text[SETTING_TEXT_MAX];

    switch (setting) {
    case SHARED_ACCESS:
        return 1u + options->access.required;
    case SHARED_TLS:
        return 1u + options_has_tls(options) + options->tls.demand;
    /* Nodes on one machine need different ports, so only on or off counts. */
    case SHARED_MQTT_PORT:
        return 1u + (options->mqtt.port != 0);
    case SHARED_MQTT_BROKERS:
        return digest_brokers(&options->mqtt) | 1;
    case SHARED_MQTT_RULES:
        return add_text(0, options->mqtt.rules) | 1;
    default:
        setting_format(setting_find(settings, setting_count, name, strlen(name)), options, text,
                       sizeof text);
        return add_text(0, text) | 1;
    }
}

uint64_t shared_settings_outliers(uint32_t setting, const uint32_t *values, uint32_t count)
{
    uint32_t best = 0, best_score = 0;
    uint64_t outliers = 0;

    CHECK(count <= 64);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t score = setting <= SHARED_TLS ? values[i] : 0;

        for (uint32_t other = 0; setting > SHARED_TLS && other < count; other++)
            score += values[i] != 0 && values[other] == values[i];
        if (score > best_score) {
            best = values[i];
            best_score = score;
        }
    }
    for (uint32_t i = 0; i < count; i++)
        outliers |= (uint64_t)(values[i] != 0 && values[i] != best) << i;
    return outliers;
}
