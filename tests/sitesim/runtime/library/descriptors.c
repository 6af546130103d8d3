#include "tests/sitesim/runtime/library/descriptors.h"

#include <fcntl.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

#define WATCHES_SIZE (DESCRIPTORS_MAX * sizeof(struct watch))

static struct descriptor entries[DESCRIPTORS_MAX];
static int entry_end; /* No entry from this index on was ever used. */
static struct descriptor *by_number[DESCRIPTORS_MAX];

struct descriptor *descriptors_find(int fd)
{
    (void)self_thread();
    return fd >= 0 && fd < DESCRIPTORS_MAX ? by_number[fd] : NULL;
}

struct descriptor *descriptors_find_kind(int fd, enum descriptor_kind kind)
{
    struct descriptor *descriptor = descriptors_find(fd);

    return descriptor != NULL && descriptor->kind == kind ? descriptor : NULL;
}

struct watch *descriptors_find_watch(const struct descriptor *epoll, int fd)
{
    for (int at = 0; at < epoll->watch_count; at++) {
        if (epoll->watches[at].fd == fd)
            return &epoll->watches[at];
    }
    return NULL;
}

bool descriptors_is_channel(int fd)
{
    struct stat status = {0};

    (void)self_thread();
    return KERNEL(fstat, fd, &status) == 0 &&
           (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode)) &&
           status.st_ino != simulation->outputs[0] && status.st_ino != simulation->outputs[1];
}

/* ---- Opening ---- */

/* The filter cannot tell which close() matters, but the number of such a descriptor comes back. */
long descriptors_add_real(long fd)
{
    if (descriptors_find((int)fd) != NULL)
        simulation_fail("descriptor %ld was closed by a call that bypassed the simulation", fd);
    return fd;
}

static long give_number(struct descriptor *descriptor, long fd)
{
    if (descriptors_add_real(fd) < 0 || descriptor == NULL)
        return fd;
    if (fd >= DESCRIPTORS_MAX)
        simulation_fail("a simulated process has at most %d descriptors", DESCRIPTORS_MAX);
    descriptor->references++;
    by_number[fd] = descriptor;
    return fd;
}

long descriptors_add(long fd, enum descriptor_kind kind)
{
    int at = 0;

    if (fd < 0)
        return fd;
    while (at < entry_end && entries[at].references > 0)
        at++;
    CHECK(at < DESCRIPTORS_MAX);
    if (at == entry_end)
        entry_end++;
    entries[at] = (struct descriptor){.kind = kind, .host = self_thread()->host, .due_ns = NEVER};
    if (kind == DESCRIPTOR_EPOLL) {
        entries[at].watches =
            mmap(NULL, WATCHES_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        CHECK(entries[at].watches != MAP_FAILED);
    }
    return give_number(&entries[at], fd);
}

/* ---- Closing ---- */

static void release(const struct descriptor *descriptor)
{
    if (descriptor->kind == DESCRIPTOR_CONNECTION)
        tcp_close(descriptor->end);
    if (descriptor->port != 0) {
        tcp_close_backlog(descriptor->port);
        simulation->network.ports[descriptor->port] = (struct port){0};
    }
    if (descriptor->watches != NULL)
        CHECK(munmap(descriptor->watches, WATCHES_SIZE) == 0);
}

static void take_number(int fd)
{
    struct descriptor *descriptor = descriptors_find(fd);

    if (descriptor == NULL) {
        if (descriptors_is_channel(fd))
            scheduler_wake_kernel();
        return;
    }
    for (struct descriptor *epoll = entries; epoll < entries + entry_end; epoll++) {
        struct watch *watch = epoll->references > 0 ? descriptors_find_watch(epoll, fd) : NULL;

        if (watch != NULL)
            *watch = epoll->watches[--epoll->watch_count];
    }
    by_number[fd] = NULL;
    if (--descriptor->references == 0)
        release(descriptor);
}

long descriptors_close(int fd)
{
    take_number(fd);
    return KERNEL(close, fd);
}

HOOK(int, close, int fd)
{
    return hook_status(descriptors_close(fd));
}

void descriptors_forget_all(void)
{
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
        if (by_number[fd] != NULL)
            by_number[fd] = NULL;
    }
    entry_end = 0;
}

/* ---- Duplicating ---- */

HOOK(int, dup, int fd)
{
    return hook_status(give_number(descriptors_find(fd), KERNEL(dup, fd)));
}

HOOK(int, dup3, int fd, int number, int flags)
{
    if (fd != number && KERNEL(fcntl, fd, F_GETFD) >= 0)
        take_number(number);
    return hook_status(give_number(descriptors_find(fd), KERNEL(dup3, fd, number, flags)));
}

HOOK(int, dup2, int fd, int number)
{
    return fd == number ? hook_status(KERNEL(dup2, fd, fd)) : hook_dup3(fd, number, 0);
}

HOOK(int, fcntl, int fd, int command, ...)
{
    va_list arguments;
    long result;

    va_start(arguments, command);
    result = KERNEL(fcntl, fd, command, va_arg(arguments, long));
    va_end(arguments);
    if (command == F_DUPFD || command == F_DUPFD_CLOEXEC)
        result = give_number(descriptors_find(fd), result);
    return hook_status(result);
}
HOOK_ALIAS(fcntl64, fcntl);
