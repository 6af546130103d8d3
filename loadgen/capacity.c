#include "loadgen/capacity.h"

#include <math.h>

enum { DAY_S = 86400, RUN_ROWS_MIN = 30 };

bool capacity_applies(const struct result *result)
{
    return result->usage.node_count > 0 && result->tally.counts.rows > 0 &&
           (result->plan.replay == NULL || result->plan.rate > 0);
}

struct capacity capacity_of(const struct result *result)
{
    const struct database_size *size = &result->size;
    const struct tally *tally = &result->tally;
    struct capacity capacity = {.value_bytes = CAPACITY_TYPICAL_VALUE_BYTES,
                                .is_measured = size->sealed_rows > 0 && tally->counts.points > 0 &&
                                               size->sealed_rows >= RUN_ROWS_MIN * size->runs};
    double values = tally_per_s(tally, tally->counts.points) * result->plan.retention_s;

    if (capacity.is_measured)
        capacity.value_bytes = (double)size->bytes / (double)size->sealed_rows *
                               (double)tally->counts.rows / (double)tally->counts.points;
    else if (result->plan.replay != NULL)
        capacity.value_bytes = NAN; /* A file may have texts of any size. */
    for (uint32_t n = 0; n < result->usage.node_count; n++) {
        const struct usage_node *node = &result->usage.nodes[n];
        double seconds = node->used.seconds > 0 ? node->used.seconds : NAN;
        bool has_responded = node->version[0] != '\0';

        capacity.nodes[n] = (struct capacity_node){
            .peak_memory_bytes = has_responded ? node->peak_bytes : NAN,
            .cores = node->used.cpu_s / seconds,
            .written_bytes_per_day = node->used.written_bytes / seconds * DAY_S,
            .disk_bytes = has_responded ? values * capacity.value_bytes * node->shard_share : NAN};
    }
    return capacity;
}

const char *capacity_source(const struct capacity *capacity)
{
    if (isnan(capacity->value_bytes))
        return "as too few rows were sealed; replay more of them into an empty database";
    return capacity->is_measured
               ? "as measured on the sealed rows"
               : "as is typical; measuring it takes a longer run into an empty database";
}
