/*
 * file.h - the disk as a table of functions, so that tests can lose, tear and fail writes.
 *
 * The product uses disk_system(). The simulator and the fault tests have their own tables, in which
 * bytes that were not synced can vanish. Every call blocks: only the log writer and pool threads
 * may make them, and the program while it starts. A worker whose loop is running may only read,
 * after disk_set_nonblocking().
 *
 * Errors   ERR_IO with path and errno's text; ERR_DISK_FULL for ENOSPC, EDQUOT, EFBIG;
 *          ERR_NOT_FOUND for ENOENT. After a failed write or sync the caller must not try again,
 *          but give up the file: the kernel may have dropped the data.
 *          ERR_NO_FILES for EMFILE and ENFILE, from open, sync_dir and list. The call has done
 *          nothing and may be made again. It says nothing about the file or the disk.
 */
#ifndef STORAGE_DISK_FILE_H
#define STORAGE_DISK_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct file; /* An open file. Each table has its own struct. */

enum file_flags {
    FILE_READ = 0,
    FILE_WRITE = 1,
    FILE_CREATE = 2,   /* With FILE_WRITE. Fails if the file exists, unless with FILE_TRUNCATE. */
    FILE_TRUNCATE = 4, /* With FILE_WRITE. */
    FILE_DIRECT = 8,   /* O_DIRECT if the file system has it. */
    FILE_ONCE = 16, /* The file will not be read again soon. Bytes leave the page cache after they
                          are synced, or read, unless they were in there before. */
    /* For a new file: switch copy-on-write off for it and its folder, if the file system has such a
     * switch. Overwriting then needs no free space. */
    FILE_IN_PLACE = 32,
    FILE_ALLOCATE = 64, /* truncate() takes the space, and leaves no hole. */
};

struct disk {
    void *ctx;
    enum err (*open)(void *ctx, const char *path, unsigned flags, struct file **ret_file);
    void (*close)(struct file *file);
    /* Read or write all of `size` bytes. ERR_END: the file ends before; what it has is read. */
    enum err (*read)(struct file *file, uint64_t offset, void *bytes, size_t size);
    enum err (*write)(struct file *file, uint64_t offset, const void *bytes, size_t size);
    enum err (*sync)(struct file *file); /* fdatasync */
    /* Map the first `size` bytes for reading, until unmap(). `size` is not 0, and the file has
     * them. Meanwhile the file may be closed and removed, but not changed. If the disk cannot read
     * some bytes later, touching them raises SIGBUS. */
    enum err (*map)(struct file *file, uint64_t size, const void **ret_bytes);
    void (*unmap)(const void *bytes, uint64_t size);
    enum err (*size)(struct file *file, uint64_t *ret_size);
    enum err (*truncate)(struct file *file, uint64_t size);
    bool (*is_direct)(const struct file *file);
    /* Whether `path` leads to this very file. Any error means no. It takes no file descriptor. */
    bool (*has_path)(const struct file *file, const char *path);
    enum err (*rename)(void *ctx, const char *from, const char *to);
    /* As rename(), but the file that is replaced gets the name `from` in the same step, if the file
     * system can do that. */
    enum err (*exchange)(void *ctx, const char *from, const char *to);
    enum err (*remove)(void *ctx, const char *path);
    enum err (*make_dir)(void *ctx, const char *path); /* ERR_OK if it exists. */
    enum err (*sync_dir)(void *ctx, const char *path);
    /* Call `each` for every name in the directory, in any order. */
    enum err (*list)(void *ctx, const char *path, void (*each)(void *arg, const char *name),
                     void *arg);
    enum err (*free_bytes)(void *ctx, const char *path, uint64_t *ret_free, uint64_t *ret_total);
};

/**
 * The real disk. Static. Fault points (fault.h): disk.open, disk.read, disk.write, disk.full,
 * disk.sync.
 * A write beyond the limit of file sizes raises SIGXFSZ. If a program ignores that signal, it gets
 * ERR_DISK_FULL instead.
 */
const struct disk *disk_system(void);

/** Let this thread read only what the kernel has cached, so that a worker may do it. Meanwhile a
 * read of the real disk that would wait, and any open, fails with ERR_BUSY. */
void disk_set_nonblocking(bool is_nonblocking);

/**
 * Replace a small file in one step: write DIR/NAME.tmp, sync, rename, sync_dir. After an error the
 * old file is still there, unless sync_dir failed: then it may be either of the two after a loss of
 * power.
 */
MUST_CHECK enum err disk_replace(const struct disk *disk, const char *dir, const char *name,
                                 const void *bytes, size_t size);

/**
 * Sync a file that an earlier process wrote, and drop it from the page cache. After a failed sync
 * the cache may hold what the disk does not; what is read after this call is on the disk.
 *
 * Errors   those of open and sync
 */
MUST_CHECK enum err disk_settle(const struct disk *disk, const char *path);

/** Sync the directory above a path, so that its name survives a crash. Errors as sync_dir. */
MUST_CHECK enum err disk_sync_parent(const struct disk *disk, const char *path);

/**
 * Read a whole file of at most `max` bytes.
 *
 * Returns  *ret_bytes, which the caller frees; a NUL follows them that *ret_size does not include
 * Errors   ERR_TOO_LARGE, and those of open and read
 */
MUST_CHECK enum err disk_read_all(const struct disk *disk, const char *path, size_t max,
                                  uint8_t **ret_bytes, size_t *ret_size);

/** Copy a file and sync the copy, but not its name. A file of that name is overwritten. Errors:
 * ERR_NO_MEMORY, and those of open, read and write. */
MUST_CHECK enum err disk_copy(const struct disk *disk, const char *from, const char *to);

#endif
