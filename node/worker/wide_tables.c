#include "node/worker/wide_tables.h"

#include <stdatomic.h>

#include "node/worker/node.h"

static atomic_bool blocked[NODE_GROUPS_MAX];

void wide_tables_publish(uint32_t shard, bool blocks)
{
    atomic_store_explicit(&blocked[group_of_shard(shard)], blocks, memory_order_relaxed);
}

bool wide_tables_block(uint32_t shard)
{
    return atomic_load_explicit(&blocked[group_of_shard(shard)], memory_order_relaxed);
}
