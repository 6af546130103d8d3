/*
 * audit_refusals.h - counts refused logins by origin, and rations the entries of denied requests.
 *
 * Anybody can cause a refusal, so one costs no memory and no write. A period has rows for the first
 * AUDIT_REFUSALS_NAMED origins, and for each port one with the source "other" for the rest.
 *
 * Memory   The structures hold no pointers. Zeroed ones are valid.
 * Thread   One at a time.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_REFUSALS_H
#define NODE_SITE_AUDIT_AUDIT_REFUSALS_H

#include "node/site/audit/audit_entry.h"

enum {
    AUDIT_REFUSALS_NAMED = 32,
    AUDIT_REFUSALS_MAX = AUDIT_REFUSALS_NAMED + 16, /* There are fewer ports than that. */
    /* So many denied requests get an entry at once, and then one in each interval. */
    AUDIT_REFUSALS_BURST = 100,
    AUDIT_REFUSALS_INTERVAL_MS = 10 * 60 * 1000,
};

struct audit_refusals {
    uint32_t count; /* Rows keep their places. */
    struct audit_refusal {
        struct audit_origin origin;
        uint64_t refused;
    } rows[AUDIT_REFUSALS_MAX];
};

void audit_refusals_add(struct audit_refusals *refusals, const struct audit_origin *origin);

/** Whether a denied request may have an entry now. `*spent_ms` is the state of the ration. */
bool audit_refusals_admit(uint64_t *spent_ms, uint64_t now_ms);

#endif
