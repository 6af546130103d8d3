/*
 * shard_ticket.h - keep a late copy of an order from taking rows that came after its answer.
 *
 * An order without an answer is sent again, while the first copy may still wait in a connection.
 * So the leader takes an order in FRAME_ORDER only with a ticket that it has given out. A ticket is
 * void in another term, and once an order with it, with a later one or with none was taken. The
 * second copy gets its ticket after the first: when it is taken, the first is void.
 *
 * Nothing is saved: after a restart a node leads only in another term.
 *
 * Thread   The group's worker.
 */
#ifndef NODE_SHARD_SHARD_TICKET_H
#define NODE_SHARD_SHARD_TICKET_H

#include "node/shard/shard.h"

/** Whether the order may take rows or types. Any thread. */
bool shard_ticket_is_needed(const struct order_request *request);

/** True: propose the order at once, or never. False: it is answered, with an error if this node
 * does not lead, else with a new ticket. */
bool shard_ticket_admit(struct shard *shard, struct order_request *request);

#endif
