/* Opening files, and those of their attributes that would differ from one run to the next. */
#include <fcntl.h>
#include <linux/magic.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/disk.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

enum { BLOCK_BYTES = 4096, DISK_BLOCKS = 25 << 20, FREE_BLOCKS = 20 << 20, NAME_SIZE_MAX = 255 };

/* ---- Opening ---- */

static const char *stand_in_for(const char *path)
{
    return strcmp(path, "/proc/self/statm") == 0 ? SIMULATION_STATM : path;
}

static bool is_random(const char *path)
{
    return strcmp(path, "/dev/urandom") == 0 || strcmp(path, "/dev/random") == 0;
}

HOOK(int, open, const char *path, int flags, ...)
{
    va_list arguments;
    long fd;

    (void)self_thread();
    if ((flags & O_DSYNC) != 0) /* O_SYNC includes it. */
        simulation_fail("O_SYNC and O_DSYNC are not simulated; call fsync() on %s", path);
    va_start(arguments, flags);
    fd = KERNEL(open, stand_in_for(path), flags & ~O_TRUNC, va_arg(arguments, mode_t));
    va_end(arguments);
    if (fd >= 0 && (flags & O_TRUNC))
        (void)disk_resize((int)fd, 0); /* Like O_TRUNC, this has no effect on a device or a pipe. */
    return hook_status(is_random(path) ? descriptors_add(fd, DESCRIPTOR_RANDOM)
                                       : descriptors_add_real(fd));
}
HOOK_ALIAS(open64, open);
HOOK_ALIAS(__open_2, open);
HOOK_ALIAS(__open64_2, open);

HOOK(FILE *, fopen, const char *path, const char *mode)
{
    (void)self_thread();
    if (is_random(path))
        simulation_fail("%s is simulated only through open()", path);
    return HOOK_NEXT(fopen)(stand_in_for(path), mode);
}
HOOK_ALIAS(fopen64, fopen);

HOOK(FILE *, fdopen, int fd, const char *mode)
{
    (void)self_thread();
    if (descriptors_find(fd) != NULL)
        simulation_fail("stdio on a socket is not simulated");
    return HOOK_NEXT(fdopen)(fd, mode);
}

/* ---- Times ---- */

/* A file that has changed during the run has the kernel's time until it is synced. Programs only
 * compare the time of a change of status with an earlier one, and the journal's hard links must not
 * change it. */
HOOK(int, fstatat, int directory, const char *path, struct stat *ret_status, int flags)
{
    long result = KERNEL(newfstatat, directory, path, ret_status, flags);

    (void)self_thread();
    if (result == 0) {
        const struct timespec modified = ret_status->st_mtim;

        if (modified.tv_nsec != 0 && modified.tv_sec >= simulation->real_start_s &&
            modified.tv_sec <= ret_status->st_ctim.tv_sec)
            ret_status->st_mtim = (struct timespec){.tv_sec = SIMULATION_EPOCH_S};
        ret_status->st_ctim = modified;
    }
    return hook_status(result);
}
HOOK_ALIAS(fstatat64, fstatat);

HOOK(int, stat, const char *path, struct stat *ret_status)
{
    return hook_fstatat(AT_FDCWD, path, ret_status, 0);
}
HOOK_ALIAS(stat64, stat);

HOOK(int, lstat, const char *path, struct stat *ret_status)
{
    return hook_fstatat(AT_FDCWD, path, ret_status, AT_SYMLINK_NOFOLLOW);
}
HOOK_ALIAS(lstat64, lstat);

HOOK(int, fstat, int fd, struct stat *ret_status)
{
    return hook_fstatat(fd, "", ret_status, AT_EMPTY_PATH);
}
HOOK_ALIAS(fstat64, fstat);

/* ---- Space ---- */

HOOK(int, statfs, const char *path, struct statfs *ret_disk)
{
    const int host = self_thread()->host;
    const fsblkcnt_t free_blocks = simulation->hosts[host].disk_is_full ? 0 : FREE_BLOCKS;

    *ret_disk = (struct statfs){.f_type = EXT4_SUPER_MAGIC,
                                .f_bsize = BLOCK_BYTES,
                                .f_frsize = BLOCK_BYTES,
                                .f_blocks = DISK_BLOCKS,
                                .f_bfree = free_blocks,
                                .f_bavail = free_blocks,
                                .f_namelen = NAME_SIZE_MAX};
    return hook_status(KERNEL(access, path, F_OK));
}
HOOK_ALIAS(statfs64, statfs);

HOOK(int, statvfs, const char *path, struct statvfs *ret_disk)
{
    struct statfs disk;
    int result = hook_statfs(path, &disk);

    *ret_disk = (struct statvfs){.f_bsize = BLOCK_BYTES,
                                 .f_frsize = BLOCK_BYTES,
                                 .f_blocks = disk.f_blocks,
                                 .f_bfree = disk.f_bfree,
                                 .f_bavail = disk.f_bavail,
                                 .f_namemax = NAME_SIZE_MAX};
    return result;
}
HOOK_ALIAS(statvfs64, statvfs);
