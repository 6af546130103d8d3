#include "node/worker/memory_watch.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "node/worker/memory.h"
#include "node/worker/spill.h"
#include "storage/base/clk.h"
#include "storage/base/huge_kept.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/thread.h"

enum {
    GROWTH_PER_MS = 4 << 20, /* In bytes; more than a few threads can fault in per millisecond. */
    PAUSE_MS_MIN = 5,
    PAUSE_MS_MAX = 1000,
    LINE_MS = 60000,
    OVERSIZE_BYTES = 8 << 20,  /* jemalloc has a separate arena for blocks from this size on. */
    OVERSIZE_DECAY_MS = 10000, /* As in the other arenas. */
    /* Under a lower memory.limit, a few such blocks are too large a share to keep. */
    OVERSIZE_LIMIT_MIN = 1 << 30,
};

/* This is jemalloc's control function. It is NULL with another allocator. */
extern int mallctl(const char *name, void *old, size_t *old_size, void *value, size_t value_size)
    __attribute__((weak));

static struct {
    /* Kept open, so that it still works when descriptors have run out; -1: it is not open. */
    int statm;
    uint64_t limit;
    _Atomic uint64_t connections, sockets; /* In bytes; the former include the latter. */
    uv_thread_t thread;
    uv_mutex_t lock;
    uv_cond_t wake;
    bool stop; /* Under `lock`. */
} watch;

struct resident {
    uint64_t all, own; /* In bytes, with and without mapped files; 0: not known. */
};

/* Without the `idle` bytes of connections. */
static struct resident measure(uint64_t idle)
{
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), all, files;
    char text[128] = "", *at;

    if (mallctl == NULL || watch.statm < 0 || pread(watch.statm, text, sizeof text - 1, 0) <= 0)
        return (struct resident){0};
    (void)strtoull(text, &at, 10);
    all = strtoull(at, &at, 10);
    files = strtoull(at, &at, 10);
    /* Connections may take less than they are counted with, and 0 would mean unknown. */
    idle = min_u64(idle, (all - files - 1) * page);
    return (struct resident){all * page - idle, (all - files) * page - idle};
}

static enum memory_pressure pressure_of(uint64_t own, uint64_t limit)
{
    if (own > limit / 16 * 13)
        return MEMORY_SHORT;
    return own == 0 || own > limit / 16 * 11 ? MEMORY_TIGHT : MEMORY_AMPLE;
}

/* Measure the process and set the memory pressure. Returns the pause until the next check in ms,
 * which is about the least time in which the process could reach its limit. */
static uint64_t check_memory(void)
{
    uint64_t connections = min_u64(watch.connections, watch.limit - BUDGET_LIMIT_MIN / 2);
    uint64_t idle = connections - min_u64(connections, watch.sockets);
    uint64_t limit = watch.limit - connections, pause_ms;
    struct resident resident = measure(idle);

    spill_tidy(resident.all > limit / 8 * 5);
    (void)huge_kept_tidy(resident.all > 0 && resident.all <= limit / 8 * 5, clk_coarse_ms());
    if (resident.all > limit / 8 * 5) {
        (void)mallctl("arena.4096.purge", NULL, NULL, NULL, 0); /* MALLCTL_ARENAS_ALL. */
        resident = measure(idle);
    }
    memory_set_pressure(pressure_of(resident.own, limit));
    if (memory_is_short())
        log_every(LINE_MS, LOG_WARN,
                  "memory is low, so writes and large queries are delayed: %" PRIu64 " of %" PRIu64
                  " MiB are in use (memory.limit)",
                  (resident.own + connections) >> 20, watch.limit >> 20);
    pause_ms = PAUSE_MS_MIN + (resident.all < limit ? (limit - resident.all) / GROWTH_PER_MS : 0);
    return pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
}

static void run(void *arg)
{
    (void)arg;
    thread_begin("memory");
    uv_mutex_lock(&watch.lock);
    while (!watch.stop)
        (void)uv_cond_timedwait(&watch.wake, &watch.lock, check_memory() * (uint64_t)NS_PER_MS);
    uv_mutex_unlock(&watch.lock);
}

/* jemalloc returns a very large block to the kernel as soon as it is freed. A large query would
 * then spend a third of its time on page faults, for the arrays of each shard and each part. Let
 * that arena keep its free pages for a moment, as the others do. check_memory() purges it too. */
static void keep_oversize_pages(void)
{
    void *block = malloc(OVERSIZE_BYTES);
    ssize_t decay_ms = OVERSIZE_DECAY_MS;
    unsigned arena = 0;
    size_t size = sizeof arena, never = SIZE_MAX;
    char name[64];

    if (block != NULL && mallctl("arenas.lookup", &arena, &size, &block, sizeof block) == 0) {
        (void)snprintf(name, sizeof name, "arena.%u.dirty_decay_ms", arena);
        (void)mallctl(name, NULL, NULL, &decay_ms, sizeof decay_ms);
        (void)snprintf(name, sizeof name, "arena.%u.oversize_threshold", arena);
        (void)mallctl(name, NULL, NULL, &never, sizeof never);
    }
    free(block);
}

enum err memory_watch_start(uint64_t limit)
{
    watch.limit = limit;
    watch.stop = false;
    watch.statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (watch.statm < 0)
        log_warn("cannot read /proc/self/statm: memory.limit is enforced only through its budgets");
    if (watch.statm >= 0 && mallctl != NULL && limit >= OVERSIZE_LIMIT_MIN)
        keep_oversize_pages();
    if (uv_mutex_init(&watch.lock) != 0 || uv_cond_init(&watch.wake) != 0 ||
        uv_thread_create(&watch.thread, run, NULL) != 0)
        return err_set(ERR_NO_MEMORY, "no thread to watch the memory");
    return ERR_OK;
}

void memory_watch_set_connections(uint32_t count, uint32_t bytes_each)
{
    watch.connections = (uint64_t)count * bytes_each;
    watch.sockets = (uint64_t)count * BUDGET_SOCKET_BYTES;
}

void memory_watch_stop(void)
{
    uv_mutex_lock(&watch.lock);
    watch.stop = true;
    uv_cond_signal(&watch.wake);
    uv_mutex_unlock(&watch.lock);
    (void)uv_thread_join(&watch.thread);
    uv_cond_destroy(&watch.wake);
    uv_mutex_destroy(&watch.lock);
    if (watch.statm >= 0)
        (void)close(watch.statm);
    spill_tidy(false);
    (void)huge_kept_tidy(false, clk_coarse_ms());
}
