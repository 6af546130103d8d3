/*
 * policy_order.h - what a command about a database does to retention policies (policy.h).
 *
 * The meta group applies these commands, and so does an export from a backup whose log has some
 * that meta.mrc lacks. Both must resolve a name to the same rows, so they share these rules.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_POLICY_ORDER_H
#define CLIENT_COMMON_PROTOCOL_POLICY_ORDER_H

#include "client/common/protocol/message.h"
#include "client/common/protocol/policy.h"

/** Check that a CREATE, ALTER or DROP is possible, apart from the limit on databases. `has_record`
 * says whether its name has ever existed. ERR_VERSION, ERR_INVALID, ERR_NOT_FOUND. */
MUST_CHECK enum err policy_order_check(struct policy_list list, uint32_t level, bool has_record,
                                       const struct message_database *message);

/** Change what the record that the command names says about its first policy. The result may borrow
 * from the message. */
void policy_order_change_first(const struct message_database *message, uint32_t level,
                               struct policy_state *policies);

/** For a command about any other policy, change the record of its database: make the policy the
 * default, or leave none after a drop. The result may borrow from the message. Returns whether
 * anything has changed. */
bool policy_order_change_default(const struct message_database *message,
                                 struct policy_state *owner);

#endif
