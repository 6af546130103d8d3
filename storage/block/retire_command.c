#include "storage/block/retire_command.h"

#include "storage/base/bytes.h"
#include "storage/block/entry.h"

struct buf *retire_command_entry(uint32_t shard, const struct retire_command *command)
{
    struct entry_header header = {.kind = ENTRY_RETIRE, .shard = shard};
    struct bytes bytes = {0};
    struct buf *entry;

    bytes_put_u64(&bytes, command->as_of);
    bytes_put_u32(&bytes, command->first);
    bytes_put(&bytes, command->bits, command->size);
    entry = entry_new(header, &bytes);
    bytes_fini(&bytes);
    return entry;
}

enum err retire_command_read(const struct buf *entry, struct retire_command *ret_command)
{
    struct retire_command command;
    struct reader reader;

    if (entry->size < sizeof(struct entry_header))
        return err_set(ERR_INVALID, "an order to retire series has only %u bytes", entry->size);
    reader = reader_on(entry->bytes + sizeof(struct entry_header),
                       entry->size - sizeof(struct entry_header));
    command.as_of = reader_u64(&reader);
    command.first = reader_u32(&reader);
    command.size = (uint32_t)reader_left(&reader);
    command.bits = reader.at;
    if (command.size == 0 || command.size > RETIRE_COMMAND_SERIES / 8 || command.first % 8 != 0 ||
        command.first / 8 + command.size > UINT32_MAX / 8)
        return err_set(ERR_INVALID, "an order to retire series has %u bytes of ids from %u on",
                       command.size, command.first);
    *ret_command = command;
    return ERR_OK;
}
