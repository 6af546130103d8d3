/*
 * allowance.h - how much of its rate limits one client has used on this node.
 *
 *    allowance_check(): is anything left?  -->  the write  -->  allowance_charge(): all of it
 *
 * RATES    A client may use one period's worth at once: a second of rows and bytes, and a minute of
 *          new series. A write of any size is admitted while anything is left. What it takes beyond
 *          that is a debt, and later writes wait until time has paid it off. No batch is thus too
 *          large, and the average rate still holds.
 * CHANGES  A changed limit starts without debt. Open connections stay open.
 * ERRORS   A rejection is ERR_BUSY, names the limit, and charges nothing.
 * Owner    The node has one for each slot (struct access_client), so a pointer to it never dangles.
 * Thread   Any, without a lock. The atomics are relaxed, since they publish nothing else.
 */
#ifndef NODE_WORKER_ALLOWANCE_H
#define NODE_WORKER_ALLOWANCE_H

#include <stdatomic.h>

#include "client/common/protocol/access.h"

/* Clients retry after this time at the latest, so that they notice a limit that was raised. */
enum { ALLOWANCE_RETRY_MS_MAX = 2000 };

/** A zeroed struct has no limits. */
struct allowance {
    _Atomic uint64_t limits[ACCESS_LIMITS];
    /* For each rate, the time at which all charges are paid off, by clk_now_ns(). */
    _Atomic uint64_t paid_ns[ACCESS_CONNECTIONS];
    _Atomic uint64_t connections; /* The number of open connections. */
    /* By the position of a token: a use that the site has yet to record (gate.h). The high half has
     * the first bytes of the token's hash, and the low half the token time. */
    _Atomic uint64_t uses[ACCESS_TOKENS_MAX];
};

/** Reserve the allowances of all ACCESS_SLOTS. Only those in use take memory. NULL: no memory. */
struct allowance *allowance_table_new(void);
void allowance_table_free(struct allowance *table); /* NULL is allowed. */

void allowance_set(struct allowance *allowance, const uint64_t limits[ACCESS_LIMITS]);

/** Check that some of a rate is left. NULL has no limits. ERR_BUSY sets *retry_ms to 1 or more. */
MUST_CHECK enum err allowance_check(const struct allowance *allowance, enum access_limit rate,
                                    uint64_t now_ns, uint32_t *retry_ms);
/** Charge for rows, bytes or series. NULL is allowed. */
void allowance_charge(struct allowance *allowance, enum access_limit rate, uint64_t amount,
                      uint64_t now_ns);

/** Count a new connection. ERR_BUSY: the client is at its limit. */
MUST_CHECK enum err allowance_enter(struct allowance *allowance);
/** Count a connection as closed. NULL is allowed. */
void allowance_leave(struct allowance *allowance);

#endif
