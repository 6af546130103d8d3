/*
 * opcua_history.h - fills a gap from the history that a server keeps of some variables.
 *
 * It reads one page of one variable in each step, so the caller can go on publishing. The period
 * overlaps the samples on both sides of the gap, which replace themselves. A value also replaces a
 * repeat at exactly its time, which it proves outdated.
 *
 * A response proves nothing by itself: many histories are rings, and some servers end a page
 * without a continuation point. So a gap is a loss, and counts as OPCUA_GAPS, unless for each of
 * its variables:
 *
 *   - the history has a sample from before the gap, or the live value is that old;
 *   - each page continues the one before, by a continuation point or from its last sample;
 *   - the history reaches the live value.
 *
 * A history is ordered by source timestamps, and a source may lag. So for a variable with that
 * clock, "before the gap" means that the server got the sample before it, if the history says when.
 * Otherwise it means that the sample is no newer than the variable's last stored row.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_HISTORY_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_HISTORY_H

#include "client/gateway/opcua/opcua_series.h"

/** How far the history of one variable has been read. Zeroed, it has not begun. */
struct opcua_reading {
    int64_t start_ns;        /* Where the gap begins by the variable's clock, or 0. */
    uint32_t probes;         /* The requests that have looked for that. */
    UA_DateTime from, until; /* The period, by the timestamps that order the history. */
    UA_DateTime newest;      /* That timestamp of the newest sample so far, or 0. */
    int64_t newest_ns;       /* Its time, without `ties`. */
    uint64_t digest;         /* That of its value. */
    uint32_t ties;           /* The rows before it that may have the same time. */
    uint32_t pages, failures;
    UA_ByteString continuation; /* Owned. */
    bool has_start;             /* A sample is from before the gap. */
    bool is_cut;                /* The search for one was abandoned. */
    bool is_complete;           /* There are no more pages. */
};

/** Zeroed, it has no gap. */
struct opcua_history {
    int64_t since_ns; /* The start of the gap, or 0 if there is none. */
    bool is_total;    /* It affects all variables, and not only those with `has_gap`. */
    int64_t began_ns; /* The time of the first step, or 0. */
    uint32_t at;      /* The variable that is being read. */
    struct opcua_reading reading;
    bool is_counted;
    bool is_missed; /* It is counted for a variable that may have changed in it. */
};

/** Extend the gap back to `since_ns`, unless that is 0, and begin again with the first variable. */
void opcua_history_restart(struct opcua_history *history, int64_t since_ns, bool is_total);
/** Forget the gap. */
void opcua_history_fini(struct opcua_history *history);

/** Read a page. All variables must have been monitored before. Returns ERR_END if there is no gap
 * left. Errors: ERR_UNAVAILABLE, ERR_NOT_FOUND, ERR_NO_MEMORY; the step can be repeated. */
MUST_CHECK enum err opcua_history_step(struct opcua_history *history, struct opcua_series *series);

#endif
