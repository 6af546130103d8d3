/*
 * uplink_audit.h - a verification that the gateway starts by itself, on a thread of its own.
 *
 * It has its own connections, so rows keep flowing meanwhile. It changes nothing, and only returns
 * the time ranges that the sender should send again. Which ones those are depends on its reason
 * (enum uplink_doubt):
 *
 * Target   The hours in which the center has fewer values, or for which some are unsent, except in
 *          the known tables. Where the center has any values, it only gets those that it lacks.
 * Age      None, since the differences were made at the center on purpose.
 *
 * Nothing is ever deleted or overwritten, so the other hours that differ are counted as left.
 *
 * Thread   The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_AUDIT_H
#define CLIENT_UPLINK_SEND_UPLINK_AUDIT_H

#include "client/uplink/local_site.h"
#include "client/uplink/send/uplink_sender.h"

struct uplink_audit;

struct uplink_audit_result {
    struct err_note error; /* Unless this is ERR_OK, the other members are not valid. */
    struct uplink_verified verified;
    uint64_t values;       /* The number of values that the site has. */
    uint64_t hours_resent; /* An hour counts once for each table. */
    /* The center denied the verification, so nothing was counted and everything is sent again. */
    bool resends_all;
};

/** Start a verification for the reason in status->doubt. `site`, `config` and `storage` are
 * borrowed until uplink_audit_free(). Errors: ERR_NO_MEMORY, ERR_UNAVAILABLE. */
MUST_CHECK enum err uplink_audit_start(const struct local_site *site,
                                       const struct uplink_config *config, const char *storage,
                                       const struct uplink_status *status, int64_t site_ns,
                                       struct uplink_audit **ret_audit);

/** Return the result, which is borrowed from the audit, or NULL while it is still running. */
const struct uplink_audit_result *uplink_audit_result(struct uplink_audit *audit);

/** Cancel the audit if it is running, wait for its thread, and free it. NULL is allowed. */
void uplink_audit_free(struct uplink_audit *audit);

#endif
