#include "node/write/decode/otlp_seen.h"

#include "client/common/formats/protobuf.h"

enum {
    SLOTS_MAX = 65536,
    MESSAGE_BYTES_PER_SLOT = 16, /* Nearly all points have several times as many. */
};

size_t otlp_seen_size(size_t message_size)
{
    size_t capacity = 16;

    while (capacity < SLOTS_MAX && capacity < message_size / MESSAGE_BYTES_PER_SLOT)
        capacity *= 2;
    return capacity * sizeof(struct otlp_seen_slot);
}

void otlp_seen_init(struct otlp_seen *seen, void *slots, size_t size)
{
    *seen = (struct otlp_seen){memset(slots, 0, size), size / sizeof *seen->slots, 0};
}

/* Labels are not sorted, and their order must not matter, so their hashes are added. */
uint64_t otlp_seen_series(const struct classic_point *point)
{
    struct reader rest = protobuf_on((struct slice){point->head, point->labels_size});
    uint64_t parts[] = {0, key_hash(point->name.data, point->name.size), point->rows[0].kind};
    struct protobuf_field label;

    while (protobuf_next(&rest, &label))
        parts[0] += key_hash(label.bytes.data, label.bytes.size);
    return key_hash(parts, sizeof parts);
}

enum err otlp_seen_add(struct otlp_seen *seen, uint64_t series, int64_t time_ns, uint64_t content)
{
    uint64_t parts[] = {series, (uint64_t)time_ns};
    uint64_t row = key_hash(parts, sizeof parts) | UINT64_C(1) << 63;
    size_t mask = seen->capacity - 1, at = (size_t)(row & mask);

    if (seen->count == seen->capacity / 4 * 3)
        otlp_seen_init(seen, seen->slots, seen->capacity * sizeof *seen->slots);
    while (seen->slots[at].row != 0 && seen->slots[at].row != row)
        at = (at + 1) & mask;
    if (seen->slots[at].row == 0) {
        seen->slots[at] = (struct otlp_seen_slot){row, content};
        seen->count++;
    }
    if (seen->slots[at].content == content)
        return ERR_OK;
    return err_set(
        ERR_INVALID,
        "another data point has the same labels and millisecond: tell them apart with "
        "an attribute, service.instance.id, or otlp.promote (otel.scope.name for two libraries)");
}
