#include "node/site/audit/audit_refusals.h"

#include "storage/base/check.h"

static uint32_t find(const struct audit_refusals *refusals, const struct audit_origin *origin)
{
    for (uint32_t at = 0; at < refusals->count; at++) {
        const struct audit_origin *known = &refusals->rows[at].origin;

        if (strcmp(known->source, origin->source) == 0 && strcmp(known->port, origin->port) == 0 &&
            strcmp(known->client, origin->client) == 0)
            return at;
    }
    return refusals->count;
}

void audit_refusals_add(struct audit_refusals *refusals, const struct audit_origin *origin)
{
    struct audit_origin other = {.source = "other"};
    uint32_t at = find(refusals, origin);

    if (at == refusals->count && at >= AUDIT_REFUSALS_NAMED) {
        memcpy(other.port, origin->port, sizeof other.port);
        origin = &other;
        at = find(refusals, origin);
    }
    CHECK(at < AUDIT_REFUSALS_MAX);
    if (at == refusals->count)
        refusals->rows[refusals->count++] = (struct audit_refusal){.origin = *origin};
    refusals->rows[at].refused++;
}

/* Each entry uses up an interval, and the ration may be spent by a burst in advance. */
bool audit_refusals_admit(uint64_t *spent_ms, uint64_t now_ms)
{
    uint64_t until_ms = (*spent_ms > now_ms ? *spent_ms : now_ms) + AUDIT_REFUSALS_INTERVAL_MS;

    if (until_ms - now_ms > (uint64_t)AUDIT_REFUSALS_BURST * AUDIT_REFUSALS_INTERVAL_MS)
        return false;
    *spent_ms = until_ms;
    return true;
}
