/*
 * audit_tally.h - where all ports count their refusals, until audit_logins.h writes them.
 *
 * Owner    The process, as with all metrics.
 * Thread   Any: the counts are under a lock.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_TALLY_H
#define NODE_SITE_AUDIT_AUDIT_TALLY_H

#include "node/site/audit/audit_origin.h"
#include "node/site/audit/audit_refusals.h"

/** Whether refusals are counted. At first they are not. */
void audit_tally_enable(bool is_on);

void audit_tally_count(const struct audit_origin *origin);
/** Likewise for the other end of a connection, which has no name. `port` is static. */
void audit_tally_refuse(const struct conn *conn, const char *port);

/** Whether a denied request may have an entry of its own. Otherwise this counts it. */
bool audit_tally_admit(const struct audit_origin *origin);

/** The counts, which the caller may read and change until it unlocks them. */
struct audit_refusals *audit_tally_lock(void);
void audit_tally_unlock(void);

#endif
