#include "tests/sitesim/runtime/library/journal.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/core/simulation.h"

struct path {
    char text[64];
};

static struct path path_of(const char *prefix, unsigned long number)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s%lu", prefix, number);
    return path;
}

/* ---- Contents ---- */

static long open_undo(const struct stat *file, int flags)
{
    struct path path = path_of(SIMULATION_DIR "/undo-", file->st_ino);

    return KERNEL(open, path.text, O_RDWR | flags, 0600);
}

static void append(long undo, const void *bytes, long size)
{
    CHECK(KERNEL(write, undo, bytes, size) == size);
}

/* The program may have opened the file only for writing. */
static void append_range(long undo, int fd, int64_t offset, int64_t size)
{
    struct path path = path_of("/proc/self/fd/", (unsigned long)fd);
    long source = KERNEL(open, path.text, O_RDONLY);
    const int64_t range[] = {offset, size};

    CHECK(source >= 0);
    append(undo, range, sizeof range);
    while (size > 0) {
        long copied = KERNEL(sendfile, undo, source, &offset, size);

        CHECK(copied > 0);
        size -= copied;
    }
    (void)KERNEL(close, source);
}

void journal_save(int fd, const struct stat *file, int64_t offset, int64_t size)
{
    long undo = open_undo(file, O_CREAT);

    CHECK(undo >= 0);
    if (KERNEL(lseek, undo, 0, SEEK_END) == 0) {
        const struct journal_mark synced = {file->st_size, sizeof synced};

        append(undo, &synced, sizeof synced);
    }
    size = min_i64(size, file->st_size - offset);
    if (size > 0)
        append_range(undo, fd, offset, size);
    (void)KERNEL(close, undo);
}

struct journal_mark journal_mark(const struct stat *file)
{
    struct path path = path_of(SIMULATION_DIR "/undo-", file->st_ino);
    struct stat undo = {0};

    (void)KERNEL(stat, path.text, &undo);
    return (struct journal_mark){file->st_size, undo.st_size};
}

void journal_commit(const struct stat *file, struct journal_mark mark)
{
    long undo = open_undo(file, 0);
    struct journal_mark synced = {0};

    if (undo < 0)
        return;
    CHECK(KERNEL(pread64, undo, &synced, sizeof synced, 0) == sizeof synced);
    if (mark.position >= synced.position) { /* A later sync may have ended first. */
        CHECK(KERNEL(pwrite64, undo, &mark, sizeof mark, 0) == sizeof mark);
        (void)KERNEL(fallocate, undo, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, sizeof mark,
                     mark.position - (int64_t)sizeof mark);
    }
    (void)KERNEL(close, undo);
}

/* ---- Names ---- */

static void link_name(long directory, long names, const char *name)
{
    (void)KERNEL(linkat, directory, name, names, name, 0);
}

static void unlink_if_stale(long directory, long names, const char *name)
{
    struct stat saved = {0}, present = {0};

    (void)KERNEL(newfstatat, names, name, &saved, 0);
    (void)KERNEL(newfstatat, directory, name, &present, 0);
    if (saved.st_ino == present.st_ino)
        return;
    (void)KERNEL(unlinkat, names, name, 0);
    if (saved.st_nlink == 1) {
        struct path undo = path_of(SIMULATION_DIR "/undo-", saved.st_ino);

        (void)KERNEL(unlink, undo.text);
    }
}

static void for_each_file(long listed, void (*visit)(long, long, const char *), long directory,
                          long names)
{
    static _Alignas(struct dirent64) char entries[32768];

    for (long size; (size = KERNEL(getdents64, listed, entries, sizeof entries)) > 0;) {
        for (long at = 0; at < size;) {
            const struct dirent64 *entry = (const void *)(entries + at);

            if (entry->d_type == DT_REG)
                visit(directory, names, entry->d_name);
            at += entry->d_reclen;
        }
    }
}

void journal_commit_names(int fd, const struct stat *directory)
{
    struct path path = path_of(SIMULATION_DIR "/names-", directory->st_ino);
    long present = KERNEL(openat, fd, ".", O_DIRECTORY);
    long names;

    (void)KERNEL(mkdir, path.text, 0700);
    names = KERNEL(open, path.text, O_DIRECTORY);
    CHECK(present >= 0);
    CHECK(names >= 0);
    for_each_file(names, unlink_if_stale, present, names);
    for_each_file(present, link_name, present, names);
    (void)KERNEL(close, names);
    (void)KERNEL(close, present);
}
