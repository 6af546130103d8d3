#include "client/common/protocol/command.h"

#include "client/common/protocol/access.h"
#include "client/common/protocol/ca_wire.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/invitation.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/registry_wire.h"
#include "client/common/protocol/time_limits.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"
#include "storage/block/mark_request.h"

enum { IN_DOUBT = 1, HAS_LIVE_COPY = 2 }; /* The flags of the frame. */

/* ---- Kinds --------------------------------------------------------------------------------- */

static enum command_kind kind_of_mark(struct slice payload)
{
    struct mark_request request;

    if (mark_request_get(payload.data, payload.size, &request) != ERR_OK ||
        request.op == MARK_GET || request.op == MARK_LIST || request.op == MARK_REPORT)
        return COMMAND_NONE;
    return request.op != MARK_CLEAR && request.mark.version == MARK_VERSION_ANY
               ? COMMAND_ONCE
               : COMMAND_IDEMPOTENT;
}

/* An uplink's delete has a fence, and leaves a receipt. */
static enum command_kind kind_of_delete(struct slice payload)
{
    struct message_delete message;

    return message_get_delete(payload.data, payload.size, &message) == ERR_OK &&
                   (message.is_removal || message.receipt.source != 0)
               ? COMMAND_IDEMPOTENT
               : COMMAND_ONCE;
}

static enum command_kind kind_of_config(unsigned op)
{
    if (op == CONFIG_CHANGE || op == CONFIG_DISMISS || op == CONFIG_ACKNOWLEDGE)
        return COMMAND_ONCE;
    return op == CONFIG_BACKUP || op == CONFIG_CENTER || op == CONFIG_SAVE_FILES ||
                   op == CONFIG_REWRITE
               ? COMMAND_IDEMPOTENT
               : COMMAND_NONE;
}

static enum command_kind kind_of_registry(unsigned op)
{
    if (op == REGISTRY_GET || op == REGISTRY_LIST)
        return COMMAND_NONE;
    return op == REGISTRY_SET || op == REGISTRY_CLAIM ? COMMAND_IDEMPOTENT : COMMAND_ONCE;
}

static enum command_kind once_unless(bool reads)
{
    return reads ? COMMAND_NONE : COMMAND_ONCE;
}

enum command_kind command_kind_of(uint16_t type, struct slice payload)
{
    uint8_t op = payload.size > 0 ? (uint8_t)payload.data[0] : 0;

    switch (type) {
    case FRAME_DELETE:
        return kind_of_delete(payload);
    case FRAME_MARK:
        return kind_of_mark(payload);
    case FRAME_CONFIG:
        return kind_of_config(op);
    case FRAME_REGISTRY:
        return kind_of_registry(op);
    case FRAME_DATABASE:
        return once_unless(op == DATABASE_LIST);
    case FRAME_ACCESS:
        return once_unless(access_op_reads(op));
    case FRAME_CA:
        return once_unless(op == CA_SHOW || op == CA_SHOW_BROWSER);
    case FRAME_INVITE:
        return once_unless(op == INVITATION_LIST || op == INVITATION_CHECK_GATEWAY);
    case FRAME_FORGET:
    case FRAME_CHANGE:
    case FRAME_ROLLUP:
        return COMMAND_ONCE;
    case FRAME_FINALIZE:
    case FRAME_JOIN:
        return COMMAND_IDEMPOTENT;
    default:
        return COMMAND_NONE;
    }
}

/* ---- Copies -------------------------------------------------------------------------------- */

struct command command_new(enum command_kind kind, uint64_t deadline_ms)
{
    struct command command = {.deadline_ms = kind == COMMAND_NONE ? 0 : deadline_ms};

    while (kind == COMMAND_ONCE && command.id == 0)
        rand_entropy(&command.id, sizeof command.id);
    return command;
}

void command_doubt(struct command *command, struct command_copy copy)
{
    if (copy.sent_ms == 0)
        return;
    if (command->since_ms == 0)
        command->since_ms = copy.sent_ms;
    command->live_until_ms = max_u64(command->live_until_ms, copy.expires_ms);
    command->is_in_doubt = true;
}

struct command_copy command_put(const struct command *command, const struct write_deadline *clock,
                                struct command_copy copy, uint16_t type, struct slice payload,
                                struct bytes *out)
{
    /* The allowance for drift grows with the age of a reading, and would use up the copy's time. */
    bool is_valid = clock->reading.clock != 0 && copy.sent_ms < copy.expires_ms &&
                    copy.sent_ms <= clock->heard_ms + min_u64(copy.expires_ms - copy.sent_ms,
                                                              TIME_LIMIT_REQUEST_MS);
    bool has_live_copy = command->has_live_copy || command_is_live(command, copy.sent_ms);

    CHECK(copy.expires_ms <= command->deadline_ms);
    bytes_put_u64(out, is_valid ? clock->reading.clock : WRITE_DEADLINE_UNKNOWN_CLOCK);
    bytes_put_u64(out, max_u64(write_deadline_before(clock, copy.expires_ms), 1));
    bytes_put_u64(out, command->id);
    bytes_put_u64(out,
                  max_u64(write_deadline_before(clock, command->since_ms != 0 ? command->since_ms
                                                                              : copy.sent_ms),
                          1));
    bytes_put_u8(out, (command->is_in_doubt ? IN_DOUBT : 0) | (has_live_copy ? HAS_LIVE_COPY : 0));
    bytes_put_u16(out, type);
    bytes_put(out, payload.data, payload.size);
    return is_valid ? copy : (struct command_copy){0};
}

enum err command_get(struct slice bytes, struct command_frame *ret_frame)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct command *command = &ret_frame->command;
    uint8_t flags;

    *ret_frame = (struct command_frame){.clock = reader_u64(&reader)};
    command->deadline_ms = reader_u64(&reader);
    command->id = reader_u64(&reader);
    command->since_ms = reader_u64(&reader);
    flags = reader_u8(&reader);
    command->is_in_doubt = (flags & IN_DOUBT) != 0;
    command->has_live_copy = (flags & HAS_LIVE_COPY) != 0;
    ret_frame->type = reader_u16(&reader);
    if (reader.bad || flags > (IN_DOUBT | HAS_LIVE_COPY) || ret_frame->clock == 0 ||
        command->deadline_ms == 0 || command->since_ms == 0)
        return err_set(ERR_INVALID, "malformed COMMAND frame of %zu bytes", bytes.size);
    ret_frame->payload = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return ERR_OK;
}
