/*
 * Fuzzes the command that forgets series. The ranges of an accepted command must ascend, and must
 * survive a round trip.
 */
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/forget_command.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void write_again(struct forget_command command)
{
    struct forget_command_writer writer = {0};
    struct forget_command again;
    struct buf *entry;

    for (struct forget_command ahead = command; forget_command_next(&ahead);)
        forget_command_add(&writer, ahead.first, ahead.end);
    entry = forget_command_entry(&writer, 0, command.as_of);
    CHECK(entry != NULL && forget_command_read(entry, &again) == ERR_OK);
    CHECK(again.as_of == command.as_of);
    while (forget_command_next(&command)) {
        CHECK(forget_command_next(&again));
        CHECK(again.first == command.first && again.end == command.end);
    }
    CHECK(!forget_command_next(&again));
    buf_unref(entry);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf *entry = buf_new((uint32_t)size);
    struct forget_command command;

    CHECK(entry != NULL);
    entry->size = (uint32_t)size;
    if (size > 0)
        memcpy(entry->bytes, data, size);
    if (forget_command_read(entry, &command) == ERR_OK)
        write_again(command);
    buf_unref(entry);
    return 0;
}
