/*
 * native_command.c - the node as the receiver of a client's command
 * (client/common/protocol/command.h).
 *
 * A request that changes state but comes without a FRAME_COMMAND, as from an uplink or a library of
 * 0.14.0, gets its deadline and its ID here.
 */
#include <string.h>

#include "client/common/protocol/message.h"
#include "client/common/protocol/time_limits.h"
#include "node/api/ports/native_internal.h"
#include "node/worker/router_request.h"
#include "storage/base/fault.h"

/* A client uses a reading only on the connection that brought it, so one ID serves them all. */
enum { NODE_CLOCK = WRITE_DEADLINE_UNKNOWN_CLOCK + 1 };

static bool is_statement(uint16_t type)
{
    return type == FRAME_INFLUXQL || type == FRAME_INFLUXQL_MORE;
}

/* The client may have moved on to another node while this one was frozen. */
static bool is_late(const struct native_conn *conn, const struct command_frame *frame)
{
    return frame->clock != NODE_CLOCK || ((worker_now_ms() >= frame->command.deadline_ms ||
                                           conn_now_side(&conn->frames.conn) != CONN_NOW_THERE) &&
                                          !FAULT("rule.command_deadline"));
}

static void refuse_late(struct native_conn *conn, uint64_t number)
{
    struct answer response;

    answer_set(&response, err_set(ERR_BUSY, "the request did not reach the node in time; retry"), 0,
               NATIVE_RETRY_MS);
    response.reason = REASON_DEADLINE;
    response.about = NODE_CLOCK;
    response.leader_ms = worker_now_ms();
    native_send_error(conn, number, &response);
}

/* ERR_INVALID, ERR_NO_MEMORY. */
static enum err unwrap(struct slice bytes, struct command_frame *ret_frame, struct buf **ret_inner)
{
    enum err err = command_get(bytes, ret_frame);

    if (err != ERR_OK)
        return err;
    if (!is_statement(ret_frame->type) &&
        command_kind_of(ret_frame->type, ret_frame->payload) == COMMAND_NONE)
        return err_set(ERR_INVALID, "a COMMAND frame has a request of type %u that changes nothing",
                       ret_frame->type);
    *ret_inner = buf_new((uint32_t)ret_frame->payload.size);
    if (*ret_inner == NULL)
        return err_set(ERR_NO_MEMORY, "a request of %zu bytes", bytes.size);
    (*ret_inner)->size = (uint32_t)ret_frame->payload.size;
    memcpy((*ret_inner)->bytes, ret_frame->payload.data, ret_frame->payload.size);
    return ERR_OK;
}

struct buf *native_command_admit(struct native_conn *conn, const struct frame_header *header,
                                 struct buf *payload, struct native_frame *ret_frame)
{
    struct slice bytes = {(const char *)payload->bytes, payload->size};
    struct command_frame frame = {.clock = NODE_CLOCK, .type = header->type};
    struct frame_header inner = *header;
    enum command_kind kind = command_kind_of(header->type, bytes);
    enum err err = header->type == FRAME_COMMAND ? unwrap(bytes, &frame, &payload) : ERR_OK;

    if (err != ERR_OK) {
        native_refuse(conn, header->request, err, err == ERR_NO_MEMORY ? NATIVE_RETRY_MS : 0);
        return NULL;
    }
    if (header->type != FRAME_COMMAND)
        buf_ref(payload);
    if (kind != COMMAND_NONE)
        frame.command = command_new(kind, UINT64_MAX);
    if (command_is_set(&frame.command) && !is_statement(frame.type))
        frame.command.deadline_ms =
            min_u64(frame.command.deadline_ms, worker_now_ms() + TIME_LIMIT_REQUEST_MS);
    inner.type = frame.type;
    inner.size = payload->size;
    *ret_frame = (struct native_frame){frame.type, header->request, frame.command};

    /* Once more, since rights may have ended while the payload came. */
    if (native_access_allows(conn, &inner, payload)) {
        if (!command_is_set(&frame.command) || !is_late(conn, &frame))
            return payload;
        refuse_late(conn, header->request);
    }
    buf_unref(payload);
    return NULL;
}
