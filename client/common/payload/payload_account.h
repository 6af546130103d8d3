/*
 * payload_account.h - makes sure that no scalar of a JSON message vanishes.
 *
 * A decoder sets `is_placed` for each node that it makes a field, a tag, a name or a timestamp. It
 * may ignore a node only because the user's rule or a format in the manual says so, and never for
 * what a name or a word suggests. Any other scalar counts as left out, so that the message is kept.
 * Losing a value thus takes an explicit call, and forgetting one does not lose it.
 *
 * `null` and NaN are no values, and "" is never a loss. A rule with `fields` ignores all nodes
 * that are not wanted.
 * SenML and EdgeX have no free members, and account for their own.
 *
 * Thread   That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_ACCOUNT_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_ACCOUNT_H

#include "client/common/payload/payload_build.h"

/** A rule or a format says that a node and its descendants are not stored. It may be NULL. */
void payload_account_ignore(struct json_node *node);

/** The rule's `fields` select a node and its descendants. */
void payload_account_want(struct json_node *node);

/** Count the scalars of payload->json that are neither placed nor ignored. */
void payload_account_close(struct payload *payload);

#endif
