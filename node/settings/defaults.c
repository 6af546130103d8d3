#include "node/settings/defaults.h"

#include "node/settings/open_files.h"
#include "storage/base/integers.h"

#define MIB UINT64_C(1048576)

enum {
    WORKERS_MAX = 64,
    WORKER_MIB = 256,
    WORKER_FILES = 256,
    POOL_THREAD_MIB = 64, /* With less of their budget for each, seals take smaller steps. */
    QUERY_MIB = 32,
    QUERIES_MIN = 4,
    QUERIES_MAX = 64,
    INFLIGHT_MIB_PER_WORKER = 32, /* Enough for a body of the default limits.body_bytes. */
    CONNECTIONS_MIN = 1024,
    HEADS_MIB_MIN = 256,
    HEADS_MIB_MAX = 1024 * 1024,
    SEAL_MIB = 16,
};

static uint64_t clamp(uint64_t value, uint64_t least, uint64_t most)
{
    return max_u64(least, min_u64(value, most));
}

static uint64_t budget_mib(const struct options *options, enum budget budget)
{
    return budget_bytes(budget_divided(options), budget) / MIB;
}

/* Each worker has its own ports, buffers and copy of all names. In a small container on a large
 * host, one for each core would leave little memory and few descriptors to clients. */
uint32_t defaults_workers(const struct options *options, uint32_t cores, uint64_t files)
{
    uint64_t fitting = min_u64(budget_divided(options) / MIB / WORKER_MIB, files / WORKER_FILES);

    return (uint32_t)min_u64(min_u32(cores, WORKERS_MAX),
                             max_u64(fitting, options->cluster.shards + 1));
}

uint32_t defaults_pool_threads(const struct options *options)
{
    return (uint32_t)clamp(options->workers / 2, 1,
                           budget_mib(options, BUDGET_POOL) / POOL_THREAD_MIB);
}

uint32_t defaults_queries(const struct options *options)
{
    return (uint32_t)clamp(min_u32(2 * options->workers, QUERIES_MAX), QUERIES_MIN,
                           budget_mib(options, BUDGET_RESULTS) / QUERY_MIB);
}

/* More than the workers can store in a moment would only make writes wait longer. */
uint64_t defaults_inflight_bytes(const struct options *options)
{
    return INFLIGHT_MIB_PER_WORKER * MIB * max_u32(options->workers, 2);
}

/* It assumes the largest site, so that a change of cluster.nodes needs no restart. If the files do
 * not suffice for the minimum, the node warns at startup. */
uint32_t defaults_connections(const struct options *options, uint64_t files)
{
    return (uint32_t)clamp(open_files_divide(options, OPTIONS_NODES_MAX, files).connections,
                           CONNECTIONS_MIN, OPTIONS_CONNECTIONS_MAX);
}

/* The log keeps all unsealed rows, and has to stay within its limit while seals fail. */
uint64_t defaults_head_bytes(const struct options *options)
{
    return clamp(options->log.bytes_max / MIB / 2, HEADS_MIB_MIN, HEADS_MIB_MAX) * MIB;
}

/* Large heads slow down queries and restarts, so spare memory alone does not enlarge seals. */
uint64_t defaults_seal_bytes(const struct options *options, bool has_given_heads)
{
    uint64_t bytes = OPTIONS_SEAL_BYTES_DERIVED_MAX;

    if (!has_given_heads)
        bytes = max_u64(bytes / options->cluster.shards, SEAL_MIB * MIB);
    return min_u64(bytes, options->storage.head_bytes_max / options->cluster.shards / 2);
}
