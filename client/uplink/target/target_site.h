/*
 * target_site.h - a Millrace site as the target of an uplink (target.h).
 *
 * The target tries its addresses in turn, and uses a single connection to any node or to a TCP load
 * balancer. That node forwards the requests to the leaders.
 */
#ifndef CLIENT_UPLINK_TARGET_TARGET_SITE_H
#define CLIENT_UPLINK_TARGET_TARGET_SITE_H

#include "client/uplink/target/target.h"

/** Check the options and create the target, without connecting. Errors: ERR_INVALID,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err target_site_new(const struct target_options *options,
                                    struct target **ret_target);

/** Whether the target is a claimed site whose node takes reports (fleet_wire.h). */
bool target_site_takes_reports(struct target *target);
/** Queue a report for such a target. It has no response, so it cannot fail or delay any rows. */
void target_site_report(struct target *target, struct slice report);

/** The same for the payload of a FRAME_PROGRESS. It is dropped if the node is too old for it. */
void target_site_progress(struct target *target, struct slice progress);

#endif
