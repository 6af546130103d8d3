#include "node/write/mqtt/mqtt_inbox_queue.h"

/* No format has more rows than one for so many bytes. Each may need a timestamp. */
enum { ROW_BYTES_MIN = 4 };
enum { FETCH_AHEAD_BYTES = 512 };

static void drop_front(struct bytes *bytes, size_t size)
{
    bytes->size -= size;
    memmove(bytes->data, bytes->data + size, bytes->size);
}

/* Reuse the space of finished messages, if they take half of a buffer. */
static void compact(struct mqtt_inbox *inbox)
{
    size_t count = (size_t)(inbox->finished - inbox->base);
    size_t size = count > 0 ? (size_t)text_finished(inbox) : 0;

    if (count == 0 || (count < inbox->end - inbox->finished && size <= inbox->text.size / 2))
        return;
    drop_front(&inbox->text, size);
    drop_front(&inbox->messages, count * sizeof(struct mqtt_message));
    inbox->text_base += size;
    inbox->base = inbox->finished;
}

static void reserve(struct bytes *bytes, size_t size)
{
    if (bytes_add(bytes, size) != NULL)
        bytes->size -= size;
}

void mqtt_inbox_expect(struct mqtt_inbox *inbox, size_t count, size_t size)
{
    if (mqtt_inbox_is_empty(inbox))
        return;
    reserve(&inbox->text, size);
    reserve(&inbox->messages, count * sizeof(struct mqtt_message));
}

bool mqtt_inbox_add(struct mqtt_inbox *inbox, const struct mqtt_publish *publish,
                    enum mqtt_inbox_kind kind)
{
    /* To initialize it in its place, gcc would first clear it with a slow string instruction. */
    const struct mqtt_message added = {.text_at = inbox->text_base + inbox->text.size,
                                       .payload_size = (uint32_t)publish->payload.size,
                                       .topic_size = (uint16_t)publish->topic.size,
                                       .id = publish->id,
                                       .qos = publish->qos,
                                       .kind = (uint8_t)kind,
                                       .is_resent = publish->duplicate,
                                       .is_late = inbox->has_backlog && publish->qos > 0,
                                       .needs_time = inbox->from_broker && publish->retain};
    uint8_t *text;
    struct mqtt_message *message;

    if (inbox->has_failed)
        return false;
    compact(inbox);
    text = bytes_add(&inbox->text, publish->topic.size + publish->payload.size);
    message = text == NULL ? NULL : (void *)bytes_add(&inbox->messages, sizeof *message);
    if (message == NULL)
        return false;
    /* Both buffers are usually new, so each line of them would be a cache miss. */
    __builtin_prefetch((const void *)((uintptr_t)message + FETCH_AHEAD_BYTES), 1);
    __builtin_prefetch((const void *)((uintptr_t)text + FETCH_AHEAD_BYTES), 1);
    memcpy(text, publish->topic.data, publish->topic.size);
    memcpy(text + publish->topic.size, publish->payload.data, publish->payload.size);
    *message = added;
    inbox->end++;
    return true;
}

void mqtt_inbox_queue_stamp(struct mqtt_inbox *inbox)
{
    uint64_t from = inbox->stamped > inbox->finished ? inbox->stamped : inbox->finished, count = 0;
    int64_t time_ns = inbox->next_ns;

    for (uint64_t i = from; i < inbox->end; i++)
        count += 1 + message_at(inbox, i)->payload_size / ROW_BYTES_MIN;
    if (count == 0 ||
        (!inbox->is_will && !ingest_reserve_times(inbox->context->ingest, count, &time_ns)))
        return;
    for (uint64_t i = from; i < inbox->end; i++) {
        struct mqtt_message *message = message_at(inbox, i);

        message->arrival_ns = time_ns;
        time_ns += 1 + message->payload_size / ROW_BYTES_MIN;
    }
    if (from <= inbox->placed) /* With an arrival time, the message may yield different rows. */
        inbox->row_at = 0;
    inbox->stamped = inbox->end;
    inbox->next_ns = time_ns;
}
