/*
 * How a replica handles operators' commands, for any state machine.
 *
 * A command that gets no response is retried, while its first copy may still be waiting in a
 * connection. That copy must not remove rows that were written after the second one was
 * acknowledged. The leader therefore accepts a command in FRAME_ORDER only with a fencing token
 * that it has issued. A token becomes stale when the term changes, and when the leader accepts a
 * command with that token, a later one or none. The second copy gets its token after the first, so
 * accepting it makes the first one stale.
 *
 * Tokens are not saved, because after a restart a node can lead only in another term.
 */
#include "client/common/protocol/frame.h"
#include "client/common/protocol/message.h"
#include "node/cluster/replica/replica_internal.h"

bool replica_needs_token(const struct order_request *request)
{
    struct message_database message;

    if (request->frame != FRAME_DATABASE)
        return request->frame == FRAME_DELETE || request->frame == FRAME_FORGET ||
               request->frame == FRAME_CHANGE;
    /* A change of retention can remove rows too, not only a drop. */
    return message_get_database(request->message.data, request->message.size, &message) == ERR_OK &&
           message.op != DATABASE_LIST;
}

bool replica_admit_token(struct replica *replica, struct order_request *request)
{
    struct order_ticket *ticket = &request->ticket;
    struct group_state state;

    if (!ticket->shown) { /* It comes from this node. */
        replica->token_accepted = replica->token_issued;
        return true;
    }
    if (replica_can_read(replica, &request->route.answer)) {
        group_state(replica->group, &state);
        if (ticket->term == state.term && ticket->number > replica->token_accepted &&
            ticket->number <= replica->token_issued) {
            replica->token_accepted = ticket->number;
            return true;
        }
        ticket->renewed = true;
        bytes_put_u64(&request->answer, state.term);
        bytes_put_u64(&request->answer, ++replica->token_issued);
    }
    router_answer(replica->worker, &request->route);
    return false;
}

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
