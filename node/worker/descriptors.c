#include "node/worker/descriptors.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <unistd.h>

#include "replication/log/log.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/segment/segment_cache.h"

enum {
    FOR_PROCESS = 64, /* Standard streams, admin port and socket, and the single threads. */
    FOR_WORKER = 12,  /* Its event loop, its ports, and one connection that it rejects. */
    FOR_PEER = 4,     /* For each worker: a link in each direction, and a replacement for each. */
    FOR_POOL_THREAD = 3, /* This includes the matching scan thread. */
    GROWTH_SHARE = 16,   /* Links to future nodes get up to this fraction of the limit. */
    SHARED_MIN = 16,
    SEGMENTS_MAX = 4096, /* Each open file takes kernel memory. */

    WAIT_MS = 20,
    START_MS_MAX = 30000,
    STOP_MS_MAX = 5000,
    CLOSE_TRIES = 3, /* Other threads may take the descriptors that were freed. */
    LACK_MS = 3000,
};

/* ---- Running out ----------------------------------------------------------------------------- */

static bool again(struct descriptors *descriptors, uint64_t tries, uint64_t timeout_ms)
{
    if (tries == 1)
        metric_add(METRIC_DESCRIPTORS_LACKED, 1);
    if (segment_cache_close_idle() && tries <= CLOSE_TRIES)
        return true;
    atomic_store(&descriptors->lacked_ms, clk_coarse_ms());
    log_every(10000, LOG_WARN,
              "out of file descriptors: work is delayed, but no data is lost; raise LimitNOFILE or "
              "fs.file-max: %s",
              err_detail());
    if (tries * WAIT_MS > timeout_ms)
        return false;
    (void)usleep(WAIT_MS * 1000);
    return true;
}

static bool others_again(void *arg, uint64_t tries)
{
    struct descriptors *descriptors = arg;

    return again(descriptors, tries, descriptors->phase == DESCRIPTORS_STARTING ? START_MS_MAX : 0);
}

static bool log_again(void *arg, uint64_t tries)
{
    static const uint64_t timeout_ms[] = {[DESCRIPTORS_STARTING] = START_MS_MAX,
                                          [DESCRIPTORS_RUNNING] = UINT64_MAX,
                                          [DESCRIPTORS_STOPPING] = STOP_MS_MAX};
    struct descriptors *descriptors = arg;

    return again(descriptors, tries, timeout_ms[descriptors->phase]);
}

bool descriptors_lack(const struct descriptors *descriptors)
{
    uint64_t lacked_ms = atomic_load(&descriptors->lacked_ms);

    return lacked_ms != 0 && clk_coarse_ms() < lacked_ms + LACK_MS;
}

/* ---- Shares -------------------------------------------------------------------------------- */

static uint64_t raise_limit(void)
{
    struct rlimit limit = {0};

    (void)getrlimit(RLIMIT_NOFILE, &limit);
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
        return limit.rlim_max;
    return limit.rlim_cur;
}

/* Nodes can be added while the site runs, so reserve links for its largest size if that is
 * cheap. */
static uint64_t peers_of(const struct options *options, uint64_t workers, uint64_t limit)
{
    uint64_t cheap = min_u64(OPTIONS_NODES_MAX - 1, limit / GROWTH_SHARE / (workers * FOR_PEER));

    return cheap > options->cluster.node_count - 1 ? cheap : options->cluster.node_count - 1;
}

static uint64_t reserve_of(const struct options *options, uint64_t limit)
{
    uint64_t workers = options->workers;
    uint64_t log_files = options->log.bytes_max / options->log.file_bytes + 2 + LOG_SMALL_FILES_MAX;

    /* The log is that long only while a node is down, so its reserve is capped at half of the
     * limit. Otherwise it could lock out clients permanently. */
    if (log_files > limit / 2)
        log_warn("the log may need %" PRIu64 " open files, but the process is limited to %" PRIu64
                 ": raise LimitNOFILE or log.file_bytes",
                 log_files, limit);
    return FOR_PROCESS + min_u64(log_files, limit / 2) +
           workers * (FOR_WORKER + FOR_PEER * peers_of(options, workers, limit)) +
           (uint64_t)FOR_POOL_THREAD * options->pool_threads;
}

void descriptors_init(struct descriptors *descriptors, const struct options *options,
                      const struct disk *below)
{
    uint64_t limit = raise_limit(), reserve = reserve_of(options, limit);
    uint64_t shared = limit > reserve + SHARED_MIN ? limit - reserve : SHARED_MIN;
    uint64_t connections =
        min_u64(options->limits.connections, shared - min_u64(shared / 4, SEGMENTS_MAX));

    descriptors->connections_cut = options->limits.connections - (uint32_t)connections;
    segment_cache_limit(SEGMENT_CACHE_FILES, min_u64(shared - connections, SEGMENTS_MAX));
    if (descriptors->connections_cut > 0)
        log_warn("the limit of %" PRIu64 " open files allows %" PRIu64
                 " client connections, fewer than limits.connections (%" PRIu32
                 "): raise LimitNOFILE",
                 limit, connections, options->limits.connections);
    (void)patient_disk_init(&descriptors->disk, below, others_again, descriptors);
    (void)patient_disk_init(&descriptors->log_disk, below, log_again, descriptors);
}
