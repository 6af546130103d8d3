/*
 * kill_at.c - a library for LD_PRELOAD that kills a process at the Nth change of a file, or write
 * to a socket.
 *
 * $KILL_AT_FILE has two 32-bit numbers, which all processes share: the calls that are left, and
 * the ID of the victim. Without a victim, the caller's process group is killed. The test arms a
 * running program by writing the file; a count of 0 is off.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static struct {
    atomic_int left;
    int victim;
} * shared;

__attribute__((constructor)) static void open_file(void)
{
    const char *path = getenv("KILL_AT_FILE");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        abort();
    (void)close(fd);
}

static void count(void)
{
    if (shared != NULL && atomic_load(&shared->left) > 0 && atomic_fetch_sub(&shared->left, 1) == 1)
        (void)kill(shared->victim, SIGKILL);
}

/* Other writes only wake a thread, or print. */
static void count_if_socket(int fd)
{
    struct stat status;

    if (fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode))
        count();
}

#define WRAP(type, name, parameters, before, ...)                         \
    type name parameters                                                  \
    {                                                                     \
        before;                                                           \
        return ((__typeof__(&name))dlsym(RTLD_NEXT, #name))(__VA_ARGS__); \
    }

struct iovec;
struct msghdr;
int rename(const char *from, const char *to);
ssize_t writev(int fd, const struct iovec *parts, int part_count);
ssize_t send(int fd, const void *data, size_t size, int flags);
ssize_t sendmsg(int fd, const struct msghdr *message, int flags);

WRAP(int, fsync, (int fd), count(), fd)
WRAP(int, fdatasync, (int fd), count(), fd)
WRAP(int, rename, (const char *from, const char *to), count(), from, to)
WRAP(int, mkdir, (const char *path, mode_t mode), count(), path, mode)
WRAP(int, unlink, (const char *path), count(), path)
WRAP(ssize_t, write, (int fd, const void *data, size_t size), count_if_socket(fd), fd, data, size)
WRAP(ssize_t, writev, (int fd, const struct iovec *parts, int n), count_if_socket(fd), fd, parts, n)
WRAP(ssize_t, send, (int fd, const void *data, size_t size, int flags), count(), fd, data, size,
     flags)
WRAP(ssize_t, sendmsg, (int fd, const struct msghdr *message, int flags), count(), fd, message,
     flags)
