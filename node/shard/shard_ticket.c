#include "node/shard/shard_ticket.h"

#include "client/wire/frame.h"
#include "client/wire/message.h"
#include "node/shard/shard_internal.h"

bool shard_ticket_is_needed(const struct order_request *request)
{
    struct message_database message;

    if (request->frame != FRAME_DATABASE)
        return request->frame == FRAME_DELETE || request->frame == FRAME_FORGET;
    /* Not only a drop: a retention takes rows too. */
    return message_get_database(request->message.data, request->message.size, &message) == ERR_OK &&
           message.op != DATABASE_LIST;
}

bool shard_ticket_admit(struct shard *shard, struct order_request *request)
{
    struct order_ticket *ticket = &request->ticket;
    struct group_state state;

    if (!ticket->shown) { /* It is of this node, or of an older one. */
        shard->ticket_taken = shard->ticket_given;
        return true;
    }
    if (shard_can_propose(shard, &request->route.answer)) {
        group_state(shard->group, &state);
        if (ticket->term == state.term && ticket->number > shard->ticket_taken &&
            ticket->number <= shard->ticket_given) {
            shard->ticket_taken = ticket->number;
            return true;
        }
        ticket->renewed = true;
        bytes_put_u64(&request->answer, state.term);
        bytes_put_u64(&request->answer, ++shard->ticket_given);
    }
    router_answer(shard->worker, &request->route);
    return false;
}
