/*
 * gateway_stored.h - runs the uplinks that the site stores, beside those of gateway.yaml.
 *
 * A thread polls the site. When an uplink or a token has changed, it stops the stored uplinks, and
 * starts the new set. They continue from their saved positions, as after a reload.
 *
 * FAILURES  While the site does not respond, the last set keeps running. A document that cannot be
 *           used is logged, and does not keep the others from running.
 * NAMES     An uplink of the file takes precedence over a stored one of the same name, and reports
 *           the clash as its error.
 * Thread    The main thread, except gateway_stored_name().
 */
#ifndef CLIENT_GATEWAY_GATEWAY_STORED_H
#define CLIENT_GATEWAY_GATEWAY_STORED_H

#include "client/gateway/gateway_uplinks.h"

struct gateway_stored;

/** Begin to poll. `own` has the uplinks of the file, or is NULL. Both arguments are borrowed until
 * the stop. For a gateway that has not joined its site, *ret_stored is unchanged. */
MUST_CHECK enum err gateway_stored_start(const struct local_site *site, struct gateway_uplinks *own,
                                         struct gateway_stored **ret_stored);
/** Stop the uplinks, and free. NULL is allowed, as below. */
void gateway_stored_stop(struct gateway_stored *stored);

/** Log a line of counters for each uplink. */
void gateway_stored_log(struct gateway_stored *stored);

/** As gateway_uplinks_name(), with a copy of the name. Returns false if there are no more. */
bool gateway_stored_name(struct gateway_stored *stored, uint32_t at,
                         char ret_name[UPLINK_NAME_MAX + 1], bool *ret_sending);

#endif
