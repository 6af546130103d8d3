#include "storage/block/forget_command.h"

#include "storage/base/check.h"
#include "storage/block/entry.h"

void forget_command_add(struct forget_command_writer *writer, uint32_t first, uint32_t end)
{
    CHECK(first >= writer->end);
    CHECK(end > first);
    bytes_put_varint(&writer->ranges, first - writer->end);
    bytes_put_varint(&writer->ranges, end - first);
    writer->end = end;
}

struct buf *forget_command_entry(struct forget_command_writer *writer, uint32_t shard,
                                 uint64_t as_of)
{
    struct entry_header header = {.kind = ENTRY_FORGET_SERIES, .shard = shard};
    struct bytes bytes = {0};
    struct buf *entry;

    bytes_put_u64(&bytes, as_of);
    bytes_put(&bytes, writer->ranges.data, writer->ranges.size);
    entry = writer->ranges.failed ? NULL : entry_new(header, &bytes);
    bytes_fini(&bytes);
    bytes_fini(&writer->ranges);
    *writer = (struct forget_command_writer){0};
    return entry;
}

bool forget_command_next(struct forget_command *command)
{
    uint64_t gap, count;

    if (reader_left(&command->ranges) == 0)
        return false;
    gap = reader_varint(&command->ranges);
    count = reader_varint(&command->ranges);
    if (count == 0 || gap > UINT32_MAX - command->end || count > UINT32_MAX - command->end - gap)
        command->ranges.bad = true;
    if (command->ranges.bad)
        return false;
    command->first = command->end + (uint32_t)gap;
    command->end = command->first + (uint32_t)count;
    return true;
}

enum err forget_command_read(const struct buf *entry, struct forget_command *ret_command)
{
    struct forget_command command = {.ranges = reader_on(entry->bytes, entry->size)}, ahead;

    (void)reader_take(&command.ranges, sizeof(struct entry_header));
    command.as_of = reader_u64(&command.ranges);
    ahead = command;
    while (forget_command_next(&ahead))
        continue;
    if (ahead.ranges.bad || ahead.end == 0)
        return err_set(ERR_INVALID, "a command of %u bytes to forget series is malformed",
                       entry->size);
    *ret_command = command;
    return ERR_OK;
}
