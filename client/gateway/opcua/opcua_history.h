/*
 * opcua_history.h - fills a gap from the history that a server keeps of some variables.
 *
 * It reads one page of one variable in each step, so the caller can go on publishing. The period
 * overlaps the samples on both sides of the gap, which replace themselves. A gap counts as
 * OPCUA_GAPS if any variable has no history, cannot be read, or needs more than `history` allows.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_HISTORY_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_HISTORY_H

#include "client/gateway/opcua/opcua_series.h"

/** Zeroed, it has no gap. */
struct opcua_history {
    int64_t since_ns;           /* The start of the gap, or 0 if there is none. */
    UA_DateTime from, until;    /* The period that is being read; 0 before the first step. */
    uint32_t at;                /* The variable that is being read. */
    uint32_t pages, failures;   /* Those of that variable. */
    UA_ByteString continuation; /* Owned. */
    bool is_counted;
};

/** Extend the gap back to `since_ns`, unless that is 0, and begin again with the first variable. */
void opcua_history_restart(struct opcua_history *history, int64_t since_ns);
/** Forget the gap. */
void opcua_history_fini(struct opcua_history *history);

/** Read a page. All variables must have been monitored before. Returns ERR_END if there is no gap
 * left. Errors: ERR_UNAVAILABLE, ERR_NOT_FOUND, ERR_NO_MEMORY; the step can be repeated. */
MUST_CHECK enum err opcua_history_step(struct opcua_history *history, struct opcua_series *series);

#endif
