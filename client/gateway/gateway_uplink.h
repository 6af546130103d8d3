/*
 * gateway_uplink.h - runs one uplink on a thread of its own, while this machine holds its lease.
 *
 *     standby --lease--> open the site --> claim the target --> send (uplink_sender.h)
 *        ^                    ^                   ^---- back off ----| an error of the target
 *        |                    '--------------------------------------| the site fails for long
 *        '-----------------------------------------------------------' the lease is lost
 *
 * The lease only keeps gateways from competing: the claim and the marks make a stale sender
 * harmless. A gateway that cannot reach the target offers its lease to the others now and then,
 * and so does one that cannot read the site.
 *
 * Thread   The one that starts it, except gateway_uplink_state().
 */
#ifndef CLIENT_GATEWAY_GATEWAY_UPLINK_H
#define CLIENT_GATEWAY_GATEWAY_UPLINK_H

#include "client/common/protocol/policy.h"
#include "client/gateway/gateway_lease.h"
#include "client/uplink/uplink_config.h"
#include "storage/block/mark.h"

struct gateway_uplink;

struct gateway_uplink_state {
    bool sending; /* This machine has the lease, and `storage` is valid. */
    /* Under this lease, the target has taken a page or there was none to send; nothing fails. */
    bool has_succeeded;
    struct policy_storage storage;
    char error[MARK_TEXT_MAX + 1], notice[MARK_TEXT_MAX + 1];
    uint64_t lag_ms;
    uint64_t hours_different; /* Those that the last verification could not repair. */
    /* By clk_coarse_ms(): when it last ran without an error, or else started; and the first and
     * the last of the errors since, or 0. */
    uint64_t worked_ms, failing_ms, failed_ms;
    uint64_t rows, bytes, deletes, refused, errors; /* Since the gateway started. */
};

/** Check the target's options and files, without connecting. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_uplink_check(const struct uplink_config *config);

/** Start uplink number `at`, which has the lease of that number. All pointers are borrowed until
 * the stop. Errors: those above, and ERR_UNAVAILABLE. */
MUST_CHECK enum err gateway_uplink_start(const struct uplink_configs *configs, uint32_t at,
                                         const struct local_site *site,
                                         struct gateway_leases *leases,
                                         struct gateway_uplink **ret_uplink);

/** Stop reading pages. The uplink waits briefly for those in flight, and saves its position. */
void gateway_uplink_wind_down(struct gateway_uplink *uplink);
/** Wait until the uplink has wound down, and free it. */
void gateway_uplink_stop(struct gateway_uplink *uplink);

/** Get the state as of a fraction of a second ago. Any thread may call it. */
void gateway_uplink_state(struct gateway_uplink *uplink, struct gateway_uplink_state *ret_state);

#endif
