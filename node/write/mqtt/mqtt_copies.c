#include "node/write/mqtt/mqtt_copies.h"

#include "storage/base/check.h"
#include "storage/base/types.h"

enum { PROBES = 8 };

void mqtt_copies_begin(struct mqtt_copies *copies, uint64_t now_ms)
{
    if (!mqtt_copies_are_expected(copies))
        copies->began_ms = now_ms;
    copies->ends_ms = UINT64_MAX;
}

void mqtt_copies_settle(struct mqtt_copies *copies, uint64_t now_ms)
{
    if (copies->ends_ms == UINT64_MAX) {
        copies->ends_ms = now_ms + MQTT_COPIES_LATE_MS;
    } else if (mqtt_copies_are_expected(copies) && now_ms >= copies->ends_ms) {
        memset(copies->awaited, 0, sizeof copies->awaited);
        copies->ends_ms = 0;
    }
}

static uint64_t hash_of(const struct mqtt_publish *publish)
{
    return 3 * key_hash(publish->topic.data, publish->topic.size) +
           key_hash(publish->payload.data, publish->payload.size);
}

static bool is_recent(const struct mqtt_copies *copies, uint64_t hash, uint64_t then_ms)
{
    const struct mqtt_copies_slot *slot = &copies->recent[hash % MQTT_COPIES_SLOTS];

    return slot->hash == hash && (uint32_t)then_ms - slot->at_ms <= MQTT_COPIES_RECENT_MS;
}

bool mqtt_copies_is_copy(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                         uint32_t count)
{
    struct mqtt_copies_slot *unused = NULL;
    uint64_t hash = hash_of(publish);

    CHECK(mqtt_copies_are_expected(copies));
    if (is_recent(copies, hash, copies->began_ms))
        return false;
    for (uint32_t i = 0; i < PROBES; i++) {
        struct mqtt_copies_slot *slot = &copies->awaited[(hash + i) % MQTT_COPIES_SLOTS];

        if (slot->count == 0) {
            unused = slot;
        } else if (slot->hash == hash) {
            slot->count--;
            return true;
        }
    }
    if (unused != NULL)
        *unused = (struct mqtt_copies_slot){.hash = hash, .count = count};
    return false;
}

uint32_t mqtt_copies_note(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                          uint64_t now_ms)
{
    uint64_t hash = hash_of(publish);
    struct mqtt_copies_slot *slot = &copies->recent[hash % MQTT_COPIES_SLOTS];
    uint32_t before = is_recent(copies, hash, now_ms) ? slot->count : 0;

    CHECK(!mqtt_copies_are_expected(copies));
    *slot = (struct mqtt_copies_slot){hash, before + (before < UINT32_MAX), (uint32_t)now_ms};
    return slot->count;
}
