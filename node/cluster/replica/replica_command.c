/*
 * The leader's side of a command (client/common/protocol/command.h), and reports of progress.
 *
 *    replica_admit_command() --> the state machine --> replica_propose_command() --> the log
 *
 * A state machine may take a while in between, so the deadline and the history are checked twice.
 */
#include <string.h>

#include "client/common/protocol/frame.h"
#include "client/common/protocol/message.h"
#include "node/cluster/replica/replica_internal.h"
#include "storage/base/buf.h"
#include "storage/base/fault.h"

enum { RETRY_MS = 50 };

/* ---- Peers of 0.14.0 ------------------------------------------------------------------------- */

/* Such a peer sends neither a deadline nor an ID. Instead it requests a ticket, which becomes stale
 * when the term changes, and when the leader accepts a command with that ticket, a later one or
 * none. False: the request has ended with a new ticket. */
static bool admit_ticket(struct replica *replica, struct order_request *request)
{
    struct order_ticket *ticket = &request->ticket;
    struct group_state state;

    if (!ticket->shown) {
        if (replica_takes_ticket(request->frame))
            replica->ticket_accepted = replica->ticket_issued;
        return true;
    }
    group_state(replica->group, &state);
    if (ticket->term == state.term && ticket->number > replica->ticket_accepted &&
        ticket->number <= replica->ticket_issued) {
        replica->ticket_accepted = ticket->number;
        return true;
    }
    ticket->renewed = true;
    bytes_put_u64(&request->answer, state.term);
    bytes_put_u64(&request->answer, ++replica->ticket_issued);
    router_answer(replica->worker, &request->route);
    return false;
}

/* ---- Commands -------------------------------------------------------------------------------- */

static bool is_late(const struct replica *replica, const struct order_request *request)
{
    return (request->clock != 0 && request->clock != replica->clock) ||
           (worker_now_ms() >= request->command.deadline_ms && !FAULT("rule.command_deadline"));
}

static enum command_fate fate_of(const struct replica *replica, const struct order_request *request)
{
    return request->command.id == 0 || FAULT("rule.command_id")
               ? COMMAND_FATE_NEW
               : command_history_find(&replica->history, &request->command, worker_now_ms());
}

/* ERR_OK: the command is in time, and is either new or has taken effect. */
static enum err check_command(const struct replica *replica, struct order_request *request,
                              enum command_fate fate)
{
    struct answer *response = &request->route.answer;

    if (is_late(replica, request)) {
        response->reason = REASON_DEADLINE;
        response->about = replica->clock;
        response->leader_ms = worker_now_ms();
        return err_set(ERR_BUSY, "the request did not reach the leader in time; retry");
    }
    if (fate == COMMAND_FATE_PENDING)
        return err_set(ERR_BUSY, "an earlier attempt of this request is still being committed");
    if (fate != COMMAND_FATE_FORGOTTEN)
        return ERR_OK;
    if (!request->command.is_in_doubt)
        return err_set(ERR_BUSY, "the leader has started after this request was sent; retry");
    response->reason = REASON_UNTRACEABLE;
    return err_set(ERR_TIMEOUT,
                   COMMAND_IN_DOUBT_TEXT ": the leader no longer remembers the first attempt");
}

/* Whether the client needs nothing but the success. Other commands find their own effect. */
static bool has_optional_response(const struct order_request *request)
{
    if (request->frame == FRAME_ACCESS)
        return request->message.size > 0 && !access_op_registers(request->message.data[0]);
    return request->frame == FRAME_DELETE || request->frame == FRAME_FORGET ||
           request->frame == FRAME_DATABASE || request->frame == FRAME_ROLLUP;
}

bool replica_admit_command(struct replica *replica, struct order_request *request)
{
    enum command_fate fate;
    enum err err;

    if (!replica_can_read(replica, &request->route.answer)) {
        router_answer(replica->worker, &request->route);
        return false;
    }
    fate = fate_of(replica, request);
    err = check_command(replica, request, fate);
    if (err != ERR_OK) {
        router_fail(replica->worker, &request->route, err, RETRY_MS);
        return false;
    }
    request->is_remembered = fate == COMMAND_FATE_APPLIED;
    if (!request->is_remembered || !has_optional_response(request))
        return admit_ticket(replica, request);
    router_answer(replica->worker, &request->route);
    return false;
}

enum err replica_propose_command(struct replica *replica, struct order_request *request,
                                 struct buf **entry)
{
    const struct command *command = &request->command;
    enum command_fate fate = fate_of(replica, request);
    enum err err = command_is_set(command) ? check_command(replica, request, fate) : ERR_OK;
    struct entry_header header;

    if (err == ERR_OK && fate == COMMAND_FATE_APPLIED)
        err = err_set(ERR_INVALID, "the change was applied, but its response was lost; check its "
                                   "result instead of repeating it");
    memcpy(&header, (*entry)->bytes, sizeof header);
    header.tag = FAULT("rule.command_id") ? 0 : command->id;
    if (err == ERR_OK)
        err = entry_write_header(entry, &header);
    if (err == ERR_OK)
        err = replica_propose(replica, *entry, &request->wait_index);
    if (err == ERR_OK && header.tag != 0)
        command_history_propose(&replica->history, header.tag, worker_now_ms());
    request->is_remembered |= err == ERR_OK;
    return err;
}

void replica_note_command(struct replica *replica, const struct buf *entry)
{
    bool had_effect = !replica->entry_is_void;
    struct entry_header header;

    replica->entry_is_void = false;
    if (entry == NULL || entry->size < sizeof header)
        return;
    memcpy(&header, entry->bytes, sizeof header);
    if (header.kind != ENTRY_BLOCK && header.tag != 0)
        command_history_apply(&replica->history, header.tag, had_effect, worker_now_ms());
}

/* ---- Progress -------------------------------------------------------------------------------- */

void replica_serve_applied(struct replica *replica, struct order_request *request)
{
    struct replica_progress progress;

    if (!replica_runs(replica)) {
        router_fail(replica->worker, &request->route,
                    err_set(ERR_UNAVAILABLE, "group %u has not started", replica->number), 0);
        return;
    }
    progress = replica_progress(replica);
    bytes_put_u64(&request->answer, progress.applied);
    bytes_put_u8(&request->answer, progress.backlogged);
    request->route.answer.code = ERR_OK;
    router_answer(replica->worker, &request->route);
}
