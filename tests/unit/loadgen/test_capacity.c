#include "loadgen/capacity.h"

#include <criterion/criterion.h>
#include <math.h>

Test(capacity, follows_from_the_rate_the_sealed_rows_and_the_share_of_a_node)
{
    static struct result result = {
        .plan.retention_s = 1000,
        .tally = {.seconds = 10, .counts = {.rows = 1000, .points = 4000}},
        .size = {.sealed_rows = 600, .bytes = 4800, .runs = 20},
        .usage = {.node_count = 2,
                  .nodes = {{.version = "1",
                             .peak_bytes = 7,
                             .shard_share = 0.5,
                             .used = {.seconds = 8, .cpu_s = 2, .written_bytes = 80}}}}};
    struct capacity capacity = capacity_of(&result);

    cr_assert(capacity.is_measured && capacity.value_bytes == 2);
    cr_assert(capacity.nodes[0].peak_memory_bytes == 7 && capacity.nodes[0].cores == 0.25);
    cr_assert(capacity.nodes[0].written_bytes_per_day == 864000);
    cr_assert(capacity.nodes[0].disk_bytes == 400 * 1000 * 2 * 0.5);
    cr_assert(isnan(capacity.nodes[1].peak_memory_bytes) && isnan(capacity.nodes[1].cores));
    cr_assert(isnan(capacity.nodes[1].written_bytes_per_day) &&
              isnan(capacity.nodes[1].disk_bytes));

    result.size.runs = 21;
    capacity = capacity_of(&result);
    cr_assert(!capacity.is_measured && capacity.value_bytes > 4 && capacity_applies(&result));
    result.plan.replay = "file";
    cr_assert(isnan(capacity_of(&result).nodes[0].disk_bytes) && !capacity_applies(&result));
}
