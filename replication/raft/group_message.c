#include "replication/raft/group_message.h"

#include <stdlib.h>

#include "replication/raft/group_disk.h"
#include "replication/raft/raft_wire.h"
#include "storage/block/entry.h"

struct group_message *group_message_new(enum group_message_kind kind, uint64_t term, uint32_t count)
{
    struct group_message *message = calloc(1, sizeof *message);

    if (message == NULL)
        return NULL;
    message->kind = kind;
    message->term = term;
    if (count > 0) {
        message->append.entries = calloc(count, sizeof *message->append.entries);
        if (message->append.entries == NULL) {
            free(message);
            return NULL;
        }
        message->append.count = count;
    }
    return message;
}

void group_message_cut(struct group_append *append, uint32_t count)
{
    while (append->count > count)
        buf_unref(append->entries[--append->count].payload);
}

/* What is not known to be an order counts as rows. */
static bool has_rows(const struct group_entry *entry)
{
    struct entry_header header;

    return entry->type == GROUP_COMMAND &&
           (entry_check(entry->payload->bytes, entry->size, &header) != ERR_OK ||
            header.kind == ENTRY_BLOCK);
}

void group_message_fit(struct group_message *message, uint64_t row_bytes)
{
    uint64_t bytes = 0;

    if (message->kind != GROUP_APPEND)
        return;
    for (uint32_t i = 0; i < message->append.count; i++) {
        if (has_rows(&message->append.entries[i]))
            bytes += message->append.entries[i].size;
        if (bytes > row_bytes)
            group_message_cut(&message->append, i);
    }
}

void group_message_free(struct group_message *message)
{
    if (message == NULL)
        return;
    if (message->kind == GROUP_APPEND) {
        for (uint32_t i = 0; i < message->append.count; i++)
            buf_unref(message->append.entries[i].payload);
        free(message->append.entries);
    }
    free(message);
}

void group_message_take_commands(struct group_message *message,
                                 struct buf *(*take)(void *ctx, struct buf *payload), void *ctx)
{
    for (uint32_t i = 0; message->kind == GROUP_APPEND && i < message->append.count; i++) {
        struct group_entry *entry = &message->append.entries[i];

        if (entry->type == GROUP_COMMAND)
            entry->payload = take(ctx, entry->payload);
    }
}
