/*
 * gateway_destination.h - tells the site where an uplink's rows go (uplink_destination.h).
 *
 * Thread   The uplink's. The call blocks.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_DESTINATION_H
#define CLIENT_GATEWAY_GATEWAY_DESTINATION_H

#include "client/uplink/send/uplink_source.h"
#include "client/uplink/uplink_config.h"

/** Store the destination of a claimed target, unless the site has it already. Errors: those of the
 * source's registry and of uplink_record_read(); ERR_SEQUENCE if another gateway was faster. */
MUST_CHECK enum err gateway_destination_store(struct uplink_source *source,
                                              const struct uplink_config *config,
                                              const struct target_state *target);

#endif
