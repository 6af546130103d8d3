#include "node/worker/descriptors.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/settings/open_files.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/segment/segment_cache.h"

enum {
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

void descriptors_init(struct descriptors *descriptors, const struct options *options,
                      const struct disk *below)
{
    uint64_t limit = raise_limit();
    struct open_files files = open_files_divide(options, options->cluster.node_count, limit);
    uint64_t connections = min_u64(options->limits.connections, files.connections);

    descriptors->connections_cut = options->limits.connections - (uint32_t)connections;
    segment_cache_limit(SEGMENT_CACHE_FILES,
                        min_u64(files.shared - connections, OPEN_FILES_SEGMENTS_MAX));
    if (files.log_needed > files.log)
        log_warn("the log may need %" PRIu64 " open files, but the process is limited to %" PRIu64
                 ": raise LimitNOFILE or log.file_bytes",
                 files.log_needed, limit);
    if (descriptors->connections_cut > 0)
        log_warn("the limit of %" PRIu64 " open files allows %" PRIu64
                 " client connections, fewer than limits.connections (%" PRIu32
                 "): raise LimitNOFILE",
                 limit, connections, options->limits.connections);
    (void)patient_disk_init(&descriptors->disk, below, others_again, descriptors);
    (void)patient_disk_init(&descriptors->log_disk, below, log_again, descriptors);
}
