#include "node/write/mqtt/mqtt_pairs.h"

#include <stddef.h>

#include "storage/base/check.h"

/* NULL: there are too many groups. */
static struct mqtt_pairs_group *group_of(struct mqtt_pairs *pairs, uint64_t filters)
{
    for (uint32_t i = 0; i < pairs->count; i++) {
        if (pairs->groups[i].filters == filters)
            return &pairs->groups[i];
    }
    if (pairs->count == MQTT_PAIRS_GROUPS_MAX)
        return NULL;
    pairs->groups[pairs->count] = (struct mqtt_pairs_group){.filters = filters};
    return &pairs->groups[pairs->count++];
}

static void finish_run(struct mqtt_pairs_group *group, uint32_t filter_count)
{
    bool is_evidence = group->run == filter_count && group->paired_count < MQTT_PAIRS_NEEDED;

    for (uint32_t i = 0; i < group->paired_count; i++)
        is_evidence &= group->paired[i] != group->last;
    if (is_evidence)
        group->paired[group->paired_count++] = group->last;
    group->is_refuted |= group->run % filter_count != 0;
    group->run = 0;
}

bool mqtt_pairs_is_copy(struct mqtt_pairs *pairs, uint64_t filters, uint32_t filter_count,
                        uint64_t message)
{
    struct mqtt_pairs_group *group = group_of(pairs, filters);

    CHECK(filter_count >= 2);
    if (group == NULL)
        return false;
    if (message != group->last)
        finish_run(group, filter_count);
    group->last = message;
    return group->run++ % filter_count != 0 && group->paired_count == MQTT_PAIRS_NEEDED &&
           !group->is_refuted;
}
