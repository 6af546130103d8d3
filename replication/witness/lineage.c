#include "replication/witness/lineage.h"

#include <stdbool.h>
#include <string.h>

static enum lineage_order order_of(uint64_t a, uint64_t b)
{
    if (a == b)
        return LINEAGE_SAME;
    return a < b ? LINEAGE_OLDER : LINEAGE_NEWER;
}

static bool leads_to(const struct lineage *shorter, const struct lineage *longer)
{
    uint32_t at = longer->length - shorter->length;

    return at >= LINEAGE_LIVES || (shorter->lives[0].id == longer->lives[at].id &&
                                   shorter->lives[0].position <= longer->lives[at].position);
}

enum lineage_order lineage_compare(const struct lineage *a, const struct lineage *b)
{
    if (a->length == 0 || b->length == 0)
        return order_of(a->length, b->length);
    if (a->birth != b->birth)
        return order_of(a->birth, b->birth);
    if (a->length < b->length)
        return leads_to(a, b) ? LINEAGE_OLDER : LINEAGE_FORKED;
    if (a->length > b->length)
        return leads_to(b, a) ? LINEAGE_NEWER : LINEAGE_FORKED;
    if (a->lives[0].id != b->lives[0].id)
        return LINEAGE_FORKED;
    return order_of(a->lives[0].position, b->lives[0].position);
}

void lineage_add(struct lineage *lineage, uint64_t id, uint64_t position)
{
    memmove(&lineage->lives[1], &lineage->lives[0], (LINEAGE_LIVES - 1) * sizeof lineage->lives[0]);
    lineage->lives[0] = (struct lineage_life){id, position};
    lineage->length++;
}
