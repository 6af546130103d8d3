/*
 * gateway_ties.h - keeps CoAP requests with the same timestamp
 * (client/common/payload/payload_ties.h).
 *
 * A series is read from the site when its timestamps may be older than the gateway. That blocks the
 * caller for up to two seconds. If it fails, as it does without the role `reader`, nothing is read
 * for ten seconds, and payload_history_guess() applies.
 *
 * Memory   About 16 MiB at most, and a client from the first read on.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_TIES_H
#define CLIENT_GATEWAY_GATEWAY_TIES_H

#include "client/common/payload/payload_clock.h"
#include "client/common/payload/payload_history.h"
#include "client/uplink/local_site.h"

struct gateway_ties;

/** Create `*ties` if it is NULL, and make it read from a copy of `site`. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_ties_change(struct gateway_ties **ties, const struct local_site *site);
/** NULL is allowed. */
void gateway_ties_free(struct gateway_ties *ties);

/** Give a row its final time, and add it to the `clock` of its request. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_ties_place(struct gateway_ties *ties,
                                       const struct payload_history_row *row,
                                       struct payload_clock_message *clock);

#endif
