#include "node/worker/connection_memory.h"

#include "client/common/net/admission.h"
#include "client/common/net/tls_loop.h"
#include "node/worker/memory.h"
#include "node/worker/memory_watch.h"
#include "storage/base/integers.h"

void connection_memory_follow(const struct node *node)
{
    const struct options *options = &node->options;
    uint32_t open = atomic_load_explicit(&node->connections, memory_order_relaxed);

    memory_set_available(
        min_u64(budget_available(options, admission_weight(open)), memory_limit()));
    memory_watch_set_connections(open, budget_connection_bytes(options));
    tls_loop_limit_handshakes(admission_handshakes_max(open));
}

/* Spare connections remain, so that a device can always replace its session. */
uint32_t connection_memory_devices_max(const struct node *node)
{
    uint32_t max = node_connections_max(node);

    return max - 2 * admission_spare(max);
}
