#include "node/settings/open_files.h"

#include "replication/log/log.h"
#include "storage/base/integers.h"

enum {
    FOR_PROCESS = 64, /* Standard streams, admin port and socket, and the single threads. */
    FOR_WORKER = 12,  /* Its event loop, its ports, and one connection that it rejects. */
    FOR_PEER = 4,     /* For each worker: a link in each direction, and a replacement for each. */
    FOR_POOL_THREAD = 5, /* This includes three threads that scan. */
    GROWTH_SHARE = 16,   /* Links to future nodes get up to this fraction of the limit. */
    SHARED_MIN = 16,
};

/* Nodes can be added while the site runs, so reserve links for its largest size if that is
 * cheap. */
static uint64_t peers_of(uint32_t node_count, uint64_t workers, uint64_t limit)
{
    uint64_t cheap = min_u64(OPTIONS_NODES_MAX - 1, limit / GROWTH_SHARE / (workers * FOR_PEER));

    return max_u64(cheap, node_count - 1);
}

struct open_files open_files_divide(const struct options *options, uint32_t node_count,
                                    uint64_t limit)
{
    uint64_t workers = options->workers, reserve;
    struct open_files files;

    files.log_needed = options->log.bytes_max / options->log.file_bytes + 2 + LOG_SMALL_FILES_MAX;
    /* The log is that long only while a node is down, so its reserve is capped at half of the
     * limit. Otherwise it could lock out clients permanently. */
    files.log = min_u64(files.log_needed, limit / 2);
    reserve = FOR_PROCESS + files.log +
              workers * (FOR_WORKER + FOR_PEER * peers_of(node_count, workers, limit)) +
              (uint64_t)FOR_POOL_THREAD * options->pool_threads;
    files.shared = limit > reserve + SHARED_MIN ? limit - reserve : SHARED_MIN;
    files.connections = files.shared - min_u64(files.shared / 4, OPEN_FILES_SEGMENTS_MAX);
    return files;
}
