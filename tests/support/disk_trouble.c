/*
 * An LD_PRELOAD library that lets a test inject disk faults into one process, through the file
 * $DISK_TROUBLE_FILE. The file holds five i64: the milliseconds to add to each sync, whether the
 * disk reports that it is full, whether renaming a segment fails, the milliseconds to add to each
 * read of a segment, and whether syncs fail. A call that is being delayed notices a change at once.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { STEP_MS = 5 };

struct trouble {
    int64_t sync_ms, full, seals_fail, read_ms, syncs_fail;
};

static const struct trouble none;
static const volatile struct trouble *trouble = &none;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("DISK_TROUBLE_FILE");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof none, PROT_READ, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    trouble = mapped;
    (void)close(fd);
}

static void delay(const volatile int64_t *delay_ms)
{
    for (int64_t ms = 0; ms < *delay_ms; ms += STEP_MS)
        (void)nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000L}, NULL);
}

static int sync_late(long call, int fd)
{
    delay(&trouble->sync_ms);
    if (!trouble->syncs_fail)
        return (int)syscall(call, fd);
    errno = EIO;
    return -1;
}

int fdatasync(int fd)
{
    return sync_late(SYS_fdatasync, fd);
}

int fsync(int fd)
{
    return sync_late(SYS_fsync, fd);
}

static bool is_slow_to_read(int fd)
{
    char link[32], path[PATH_MAX] = "";

    if (trouble->read_ms == 0)
        return false;
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".mrs") != NULL;
}

ssize_t pread(int fd, void *bytes, size_t size, off_t offset)
{
    if (is_slow_to_read(fd))
        delay(&trouble->read_ms);
    return preadv(fd, &(struct iovec){bytes, size}, 1, offset);
}

/* A node calls this only to read what the page cache has, which would hide the slow disk. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (!is_slow_to_read(fd))
        return syscall(SYS_preadv2, fd, parts, count, offset, 0L, flags);
    errno = EAGAIN;
    return -1;
}

int statvfs(const char *path, struct statvfs *ret_status)
{
    struct statfs real;

    if (statfs(path, &real) != 0)
        return -1;
    *ret_status = (struct statvfs){.f_frsize = (unsigned long)real.f_frsize,
                                   .f_blocks = real.f_blocks,
                                   .f_bavail = trouble->full ? 0 : real.f_bavail};
    return 0;
}

int rename(const char *from, const char *to)
{
    if (!trouble->seals_fail || strstr(to, ".mrs") == NULL)
        return renameat(AT_FDCWD, from, AT_FDCWD, to);
    errno = ENOSPC;
    return -1;
}
