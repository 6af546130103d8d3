/*
 * Fuzzes the frame of a command, and the classification of the request in it. An accepted frame
 * must have a deadline, and a node must be able to pass it on with no later times.
 */
#include "client/common/protocol/command.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void pass_on(const struct command_frame *frame)
{
    const struct command *command = &frame->command;
    struct write_deadline same_clock = {{frame->clock, 1}, 1};
    struct command_frame again;
    struct bytes out = {0};

    (void)command_put(command, &same_clock, (struct command_copy){1, command->deadline_ms},
                      frame->type, frame->payload, &out);
    CHECK(command_get(bytes_slice(&out), &again) == ERR_OK);
    CHECK(again.type == frame->type && slice_equal(again.payload, frame->payload));
    CHECK(again.command.id == command->id);
    CHECK(again.command.is_in_doubt == command->is_in_doubt);
    CHECK(again.command.has_live_copy == command->has_live_copy);
    CHECK(again.command.deadline_ms <= command->deadline_ms);
    CHECK(again.command.since_ms <= command->since_ms);
    bytes_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct command_frame frame;

    if (command_get((struct slice){(const char *)data, size}, &frame) != ERR_OK)
        return 0;
    CHECK(command_is_set(&frame.command));
    CHECK(frame.payload.data + frame.payload.size == (const char *)data + size);
    CHECK(command_kind_of(frame.type, frame.payload) <= COMMAND_ONCE);
    pass_on(&frame);
    return 0;
}
