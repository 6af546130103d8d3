#include "client/common/payload/payload_rule.h"

#include <assert.h>

#define COUNT(array) ((uint32_t)(sizeof(array) / sizeof *(array)))
#define FIELD(text)                 \
    {                               \
        .path = PAYLOAD_SLICE(text) \
    }

/* ---- Built-in rules ------------------------------------------------------------------------ */

#define SHELLY_SUFFIX "/events/rpc"

enum { SHELLY = 6, EDGEX_BUS = 11 };

static const struct payload_item shelly[] = {FIELD("params")};
static const struct payload_item chirpstack[] = {FIELD("object"), FIELD("fCnt"),
                                                 FIELD("rxInfo.0.rssi")};
static const struct payload_item ttn[] = {FIELD("uplink_message.decoded_payload"),
                                          FIELD("uplink_message.f_cnt"),
                                          FIELD("uplink_message.rx_metadata.0.rssi")};

#define RULE(at, title, pattern) \
    .rule = {.number = PAYLOAD_RULES_MAX + at, .name = title, .topic = pattern}
#define IGNORED(at, title, pattern) [at] = {RULE(at, title, pattern), .ignore = true}
#define DEVICE(at, title, pattern, paths, time_path, raw_path)                \
    [at] = {RULE(at, title, pattern),       .omits_topic = true,              \
            .table = PAYLOAD_SLICE(title),  .time = PAYLOAD_SLICE(time_path), \
            .raw = PAYLOAD_SLICE(raw_path), .fields = {paths, COUNT(paths)},  \
            .has_long_prefix = at == SHELLY}

static const struct payload_mapping built_in[] = {
    IGNORED(0, "broker statistics", "$SYS/#"),
    IGNORED(1, "tasmota commands", "cmnd/#"),
    IGNORED(2, "tasmota discovery", "tasmota/discovery/#"),
    IGNORED(3, "zigbee2mqtt bridge", "zigbee2mqtt/bridge/#"),
    IGNORED(4, "homeassistant discovery", "homeassistant/+/+/config"),
    IGNORED(5, "homeassistant node discovery", "homeassistant/+/+/+/config"),
    DEVICE(SHELLY, "shelly", "{device}" SHELLY_SUFFIX, shelly, "params.ts", "params"),
    DEVICE(7, "chirpstack", "application/+/device/{device}/event/up", chirpstack, "time", "data"),
    DEVICE(8, "ttn", "v3/{application}/devices/{device}/up", ttn, "received_at",
           "uplink_message.frm_payload"),
    [9] = {RULE(9, "edgex", "edgex/events/#"), .format = PAYLOAD_EDGEX, .omits_topic = true},
    [10] = {RULE(10, "sparkplug", "spBv1.0/#"), .format = PAYLOAD_SPARKPLUG, .omits_topic = true},
    /* The status shows the numbers, so a new rule takes the next one, whatever its position. */
    [EDGEX_BUS] = {RULE(12, "edgex bus", "edgex/#"), .format = PAYLOAD_EDGEX, .omits_topic = true,
                   .ignore = true},
    [12] = {RULE(11, "default", "#")},
};
static_assert(COUNT(built_in) == PAYLOAD_RULE_BUILT_IN + 1, "the default rule is the last");
static_assert(PAYLOAD_RULES_MAX + COUNT(built_in) <= PAYLOAD_RULE_NUMBERS, "each has a number");

const struct payload_mapping *payload_rule_built_in(uint32_t at)
{
    return at < COUNT(built_in) ? &built_in[at] : NULL;
}

/* ---- Matching ------------------------------------------------------------------------------ */

static const char *level_end(const char *at, const char *end)
{
    while (at < end && *at != '/')
        at++;
    return at;
}

static bool is_wildcard(char c)
{
    return c == '+' || c == '#' || c == '{';
}

/* These three bytes occur only at the start of a level of a valid pattern. */
static bool matches(const char *pattern, const char *at, const char *end)
{
    for (;;) {
        if (*pattern == '#')
            return true;
        if (is_wildcard(*pattern)) {
            at = level_end(at, end);
            while (*pattern != '/' && *pattern != '\0')
                pattern++;
        }
        if (at == end)
            return *pattern == '\0' || strcmp(pattern, "/#") == 0;
        if (*pattern == '\0' || *pattern++ != *at++)
            return false;
    }
}

static inline __attribute__((always_inline)) const struct payload_mapping *
find(const struct payload_mapping *rules, uint32_t count, struct slice topic)
{
    /* Unrolled for the built-in rules, this compares the first byte with constants. */
#pragma GCC unroll 16
    for (uint32_t i = 0; i < count; i++) {
        const char *pattern = rules[i].rule.topic;

        if ((is_wildcard(*pattern) ? topic.data[0] != '$' : *pattern == topic.data[0]) &&
            matches(pattern, topic.data, topic.data + topic.size))
            return &rules[i];
    }
    return NULL;
}

struct slice payload_rule_long_prefix(struct slice topic)
{
    return (struct slice){topic.data, topic.size - strlen(SHELLY_SUFFIX)};
}

/* Users give a Shelly prefixes such as shellies/plug. No topic filter describes those, and other
 * devices may use such topics too, so the payload has to confirm it. */
bool payload_rule_needs_payload(struct slice topic)
{
    size_t size = strlen(SHELLY_SUFFIX);

    return topic.size > size && memcmp(topic.data + topic.size - size, SHELLY_SUFFIX, size) == 0;
}

static bool is_shelly(struct slice topic, struct slice bytes)
{
    return payload_rule_needs_payload(topic) && bytes.size > 0 &&
           memmem(bytes.data, bytes.size, "\"Notify", 7) != NULL;
}

bool payload_rule_is_edgex_bus(struct slice topic)
{
    return slice_starts_with(topic, "edgex/") && !slice_starts_with(topic, "edgex/events");
}

/* EdgeX's bus carries passwords, so a rule for all topics does not store it. */
static bool yields_to_edgex_bus(const struct payload_mapping *own, struct slice topic)
{
    return is_wildcard(own->rule.topic[0]) && !own->ignore && own->format != PAYLOAD_EDGEX &&
           payload_rule_is_edgex_bus(topic);
}

const struct payload_mapping *payload_rule_match(const struct payload_mapping *rules,
                                                 uint32_t count, struct slice topic,
                                                 struct slice bytes)
{
    const struct payload_mapping *own, *found;

    if (topic.size == 0)
        return &built_in[PAYLOAD_RULE_BUILT_IN];
    own = find(rules, count, topic);
    if (own != NULL && own->refined == NULL)
        return yields_to_edgex_bus(own, topic) ? &built_in[EDGEX_BUS] : own;
    found = find(built_in, PAYLOAD_RULE_BUILT_IN, topic);
    if (found == NULL && is_shelly(topic, bytes))
        found = &built_in[SHELLY];
    if (found == NULL)
        return own != NULL ? own : &built_in[PAYLOAD_RULE_BUILT_IN];
    return own != NULL ? &own->refined[found - built_in] : found;
}

bool payload_rule_next_name(const char **pattern, struct slice *topic, struct tag *ret_tag)
{
    while (**pattern != '\0' && **pattern != '#') {
        const char *name = *pattern, *name_end = strchrnul(name, '/');
        const char *level = topic->data, *end = level + topic->size, *stop = level_end(level, end);

        *pattern = name_end + (*name_end == '/');
        topic->data = stop + (stop < end);
        topic->size = (size_t)(end - topic->data);
        if (*name == '{') {
            *ret_tag = (struct tag){{name + 1, (size_t)(name_end - name) - 2},
                                    {level, (size_t)(stop - level)}};
            return true;
        }
    }
    return false;
}
