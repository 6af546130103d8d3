#include "tests/sitesim/runtime/core/simulation.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "tests/sitesim/runtime/core/kernel.h"

struct simulation *simulation;

static _Noreturn void exit_now(void)
{
    (void)KERNEL(exit_group, 1);
    __builtin_unreachable();
}

/* This can run while the allocator starts, so it calls nothing that a sanitizer would intercept. */
static long map_state(int open_flags)
{
    long fd = KERNEL(open, SIMULATION_FILE, O_RDWR | open_flags, 0600);
    long result = fd < 0 ? fd : KERNEL(ftruncate, fd, sizeof *simulation);

    if (result < 0)
        return result;
    result = kernel_call_filtered(
        SYS_mmap, (const long[]){0, sizeof *simulation, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0});
    (void)KERNEL(close, fd);
    if (result > 0)
        simulation = (struct simulation *)result;
    return result;
}

bool simulation_create(uint64_t seed)
{
    long result = map_state(O_CREAT | O_EXCL);

    if (result < 0) {
        errno = (int)-result;
        return false;
    }
    simulation->now_ns = SIMULATION_START_NS;
    rand_init(&simulation->choices, seed);
    rand_init(&simulation->entropy, rand_next(&simulation->choices));
    simulation->tcp.due_ns = NEVER;
    for (int host = 1; host < HOSTS; host++)
        simulation->hosts[host].clock_is_synchronized = true;
    network_init();
    return true;
}

void simulation_attach(void)
{
    static const char message[] = "libsitesim.so works only under millrace-sitesim.\n";

    if (map_state(0) < 0) {
        (void)KERNEL(write, 2, message, sizeof message - 1);
        exit_now();
    }
}

void simulation_fail(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(simulation->failure, sizeof simulation->failure, format, arguments);
    va_end(arguments);
    exit_now();
}

void check_failed(const char *cond, const char *file, int line, const char *func)
{
    simulation_fail("%s:%d: %s: the check `%s` has failed", file, line, func, cond);
}

int64_t simulation_draw(int64_t bound)
{
    CHECK(bound > 0);
    return (int64_t)(rand_next(&simulation->choices) % (uint64_t)bound);
}

void simulation_fill_random(void *bytes, size_t size)
{
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t word = rand_next(&simulation->entropy);

        memcpy((uint8_t *)bytes + at, &word, min_size(sizeof word, size - at));
    }
}

static void trace(const char *event, int64_t detail, size_t size)
{
    const struct thread *thread = scheduler_current();
    long fd = KERNEL(open, simulation->trace_path, O_WRONLY | O_APPEND | O_CREAT, 0644);
    char line[SIMULATION_TEXT_SIZE];
    int length = snprintf(line, sizeof line,
                          "%" PRId64 " host %d thread %d %s %" PRId64 " %zu %016" PRIx64 "\n",
                          simulation->now_ns - SIMULATION_START_NS, thread->host, thread->tid,
                          event, detail, size, simulation->hash);

    if (fd < 0 || KERNEL(write, fd, line, length) != length)
        simulation_fail("cannot write the trace to %s", simulation->trace_path);
    (void)KERNEL(close, fd);
}

void simulation_record(const char *event, int64_t detail, const void *bytes, size_t size)
{
    uint64_t hash = rand_mix(simulation->hash ^ (uint64_t)simulation->now_ns);

    hash = rand_mix(hash + (uint64_t)simulation->scheduler.current + ((uint64_t)detail << 16));
    simulation->hash = bytes != NULL ? hash ^ XXH3_64bits(bytes, size) : hash;
    if (simulation->trace_path[0] != '\0')
        trace(event, detail, size);
}
