#include "tests/sitesim/runtime/library/disk.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/clocks.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/journal.h"
#include "tests/sitesim/runtime/library/processes.h"
#include "tests/sitesim/runtime/library/self.h"

#define SYNC_MIN_NS    (300 * NS_PER_US)
#define SYNC_JITTER_NS (700 * NS_PER_US)
#define SEGMENT_SUFFIX ".mrs"

/* Fill in the status of a descriptor, and return whether its changes are journaled. */
static bool is_journaled(int fd, mode_t type, struct stat *ret_status)
{
    return self_thread()->host != DRIVER_HOST && KERNEL(fstat, fd, ret_status) == 0 &&
           (ret_status->st_mode & S_IFMT) == type && ret_status->st_dev == simulation->disk_device;
}

/* Each write, sync and rename is a step, before which the power may fail. */
static void step(void)
{
    struct host *host = self_host();

    self_maybe_preempt();
    if (host->steps_until_power_cut > 0 && --host->steps_until_power_cut == 0)
        processes_power_off(self_thread()->host);
}

/* A change of the switch also affects the calls that are being delayed. */
static void delay(int64_t from_ns, const int64_t *switch_ns)
{
    while (simulation->now_ns < from_ns + *switch_ns)
        (void)self_wait(KEY_SWITCH, from_ns + *switch_ns);
}

/* ---- Writing ---- */

static bool is_zero(const struct iovec *part)
{
    const char *bytes = part->iov_base;

    return part->iov_len > 0 && bytes[0] == 0 && memcmp(bytes, bytes + 1, part->iov_len - 1) == 0;
}

static void occupy(struct host *host, int64_t size)
{
    if (host->written_ns < simulation->now_ns)
        host->written_ns = simulation->now_ns;
    if (host->disk_bytes_per_s > 0)
        host->written_ns += size * NS_PER_S / host->disk_bytes_per_s;
}

long disk_write(int fd, const struct iovec *parts, int count, int64_t offset)
{
    struct stat file = {0};
    int64_t at = offset, size = 0;

    if (is_journaled(fd, S_IFREG, &file)) {
        step();
        (void)KERNEL(fstat, fd, &file);
        if (offset == DISK_AT_POSITION)
            at = KERNEL(lseek, fd, 0, KERNEL(fcntl, fd, F_GETFL) & O_APPEND ? SEEK_END : SEEK_CUR);
        for (int i = 0; i < count; i++) {
            simulation_record("writes", at + size, parts[i].iov_base, parts[i].iov_len);
            size += (int64_t)parts[i].iov_len;
        }
        journal_save(fd, &file, at, size);
        /* A node fills each new log file with zeros. A hole reads the same, and takes no memory. */
        if (offset >= file.st_size && count == 1 && is_zero(parts))
            return KERNEL(ftruncate, fd, offset + size) == 0 ? size : -ENOSPC;
        occupy(self_host(), size);
    }
    if (offset == DISK_AT_POSITION)
        return KERNEL(writev, fd, parts, count);
    return KERNEL(pwritev, fd, parts, count, offset);
}

HOOK(ssize_t, pwritev, int fd, const struct iovec *parts, int count, off_t offset)
{
    return hook_result(offset < 0 ? -EINVAL : disk_write(fd, parts, count, offset));
}
HOOK_ALIAS(pwritev64, pwritev);

HOOK(ssize_t, pwrite, int fd, const void *bytes, size_t size, off_t offset)
{
    return hook_pwritev(fd, &(struct iovec){(void *)bytes, size}, 1, offset);
}
HOOK_ALIAS(pwrite64, pwrite);

long disk_resize(int fd, int64_t size)
{
    struct stat file = {0};

    if (is_journaled(fd, S_IFREG, &file))
        journal_save(fd, &file, size, INT64_MAX);
    return KERNEL(ftruncate, fd, size);
}

HOOK(int, ftruncate, int fd, off_t size)
{
    return hook_status(disk_resize(fd, size));
}
HOOK_ALIAS(ftruncate64, ftruncate);

HOOK(int, truncate, const char *path, off_t size)
{
    long fd = KERNEL(open, path, O_WRONLY), result = fd < 0 ? fd : disk_resize((int)fd, size);

    if (fd >= 0)
        (void)KERNEL(close, fd);
    return hook_status(result);
}
HOOK_ALIAS(truncate64, truncate);

HOOK(int, posix_fallocate, int fd, off_t offset, off_t size)
{
    struct stat file = {0};
    long result = KERNEL(fstat, fd, &file);

    return (int)-(result == 0 && file.st_size < offset + size ? disk_resize(fd, offset + size)
                                                              : result);
}
HOOK_ALIAS(posix_fallocate64, posix_fallocate);

/* ---- Syncing ---- */

/* A node compares its clock with the times of its files. A whole second marks a time as simulated.
 */
static void set_modified(int fd)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                     {.tv_sec = clocks_read(CLOCK_REALTIME).tv_sec}};

    (void)KERNEL(utimensat, fd, NULL, times, 0);
}

HOOK(int, fsync, int fd)
{
    const struct host *host = self_host();
    struct journal_mark mark = {0};
    struct stat status = {0};
    bool is_file;

    if (KERNEL(fcntl, fd, F_GETFD) < 0)
        return hook_status(-EBADF);
    step();
    is_file = is_journaled(fd, S_IFREG, &status);
    if (is_file)
        mark = journal_mark(&status);
    delay(host->written_ns, &(int64_t){0});
    delay(self_after(SYNC_MIN_NS + simulation_draw(SYNC_JITTER_NS)), &host->sync_ns);
    if (host->syncs_fail)
        return hook_status(-EIO);
    if (is_file)
        set_modified(fd);
    if (is_file && !host->ignores_syncs)
        journal_commit(&status, mark);
    if (is_journaled(fd, S_IFDIR, &status))
        journal_commit_names(fd, &status);
    return 0;
}
HOOK_ALIAS(fdatasync, fsync);

/* ---- Names ---- */

HOOK(int, mkdir, const char *path, mode_t mode)
{
    long result = KERNEL(mkdir, path, mode);
    long fd = result == 0 ? KERNEL(open, path, O_DIRECTORY) : -1;
    struct stat directory = {0};

    if (fd < 0)
        return hook_status(result);
    if (is_journaled((int)fd, S_IFDIR, &directory))
        journal_commit_names((int)fd, &directory);
    return hook_status(KERNEL(close, fd));
}

HOOK(int, renameat2, int from_fd, const char *from, int to_fd, const char *to, unsigned flags)
{
    step();
    if (self_host()->seals_fail && strstr(to, SEGMENT_SUFFIX) != NULL)
        return hook_status(-ENOSPC);
    return hook_status(KERNEL(renameat2, from_fd, from, to_fd, to, flags));
}

HOOK(int, rename, const char *from, const char *to)
{
    return hook_renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}

HOOK(int, flock, int fd, int operation)
{
    for (;;) {
        long result = KERNEL(flock, fd, operation | LOCK_NB);

        if (result != -EWOULDBLOCK || (operation & LOCK_NB))
            return hook_status(result);
        self_sleep_until(self_after(NS_PER_MS));
    }
}

/* ---- Reading ---- */

/* Other files are small, and stay in the page cache. */
static bool is_slow_to_read(int fd)
{
    char link[32], path[PATH_MAX] = "";

    if (self_host()->read_ns == 0)
        return false;
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return KERNEL(readlink, link, path, sizeof path - 1) > 0 &&
           strstr(path, SEGMENT_SUFFIX) != NULL;
}

HOOK(ssize_t, preadv2, int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (is_slow_to_read(fd)) {
        if (flags & RWF_NOWAIT)
            return hook_result(-EAGAIN);
        delay(simulation->now_ns, &self_host()->read_ns);
    }
    return hook_result(KERNEL(preadv, fd, parts, count, offset));
}
HOOK_ALIAS(preadv64v2, preadv2);

HOOK(ssize_t, pread, int fd, void *bytes, size_t size, off_t offset)
{
    return hook_preadv2(fd, &(struct iovec){bytes, size}, 1, offset, 0);
}
HOOK_ALIAS(pread64, pread);
HOOK_ALIAS(__pread_chk, pread);
