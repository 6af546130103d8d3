#include "node/write/mqtt/mqtt_copies.h"

#include "storage/base/types.h"

uint32_t mqtt_copies_note(struct mqtt_copies *copies, const struct mqtt_publish *publish,
                          uint64_t now_ms)
{
    uint64_t hash = 3 * key_hash(publish->topic.data, publish->topic.size) +
                    key_hash(publish->payload.data, publish->payload.size);
    struct mqtt_copies_slot *slot = &copies->recent[hash % MQTT_COPIES_SLOTS];
    bool is_recent = slot->hash == hash && (uint32_t)now_ms - slot->at_ms <= MQTT_COPIES_RECENT_MS;
    uint32_t before = is_recent ? slot->count : 0;

    *slot = (struct mqtt_copies_slot){hash, before + (before < UINT32_MAX), (uint32_t)now_ms};
    return slot->count;
}
