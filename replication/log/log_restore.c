#include "replication/log/log_restore.h"

#include <limits.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "replication/log/log_internal.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

enum { ATTEMPTS_MAX = 5 }; /* The other program may still be removing what is put back. */

/* ---- Checking ------------------------------------------------------------------------------ */

static bool is_short(const struct disk *disk, struct file *file, uint64_t bytes)
{
    uint64_t size;

    return disk->size(file, &size) == ERR_OK && size < bytes;
}

/* The next write makes a truncated file longer again, possibly up to its full size, but leaves a
 * hole in place of its header. A page that cannot be read is a matter for the scrub. */
static bool is_cut(const struct disk *disk, const struct log_part *part)
{
    static const uint8_t zeros[LOG_ALIGN];
    alignas(LOG_ALIGN) uint8_t page[LOG_ALIGN];

    return is_short(disk, part->file, part->bytes) ||
           (disk->read(part->file, 0, page, sizeof page) == ERR_OK &&
            memcmp(page, zeros, sizeof page) == 0);
}

/* A file after the current one has no records, so it can be restored even if it was truncated. */
static bool is_lost(const struct log *log, const struct log_file *file, uint32_t current)
{
    const struct disk *disk = log->options.disk;

    if (is_short(disk, file->part.file, file->part.bytes))
        return file->part.number > current;
    return !log_files_has_path(log, file) ||
           (file->copy != NULL && is_short(disk, file->copy, file->part.bytes));
}

/* Pin the oldest file that is lost. Returns NULL if there is none. */
static struct log_file *pin_lost(struct log *log, uint32_t from)
{
    uint32_t first, current;

    log_range(log, &first, &current);
    for (uint32_t number = max_u32(from, first);; number++) {
        struct log_file *file = log_files_pin(log, number);

        if (file == NULL && number > current)
            return NULL;
        if (file == NULL) /* It has just been released. */
            continue;
        if (is_lost(log, file, current))
            return file;
        log_files_unpin(log, file);
    }
}

bool log_restore_is_needed(struct log *log)
{
    struct log_file *file = pin_lost(log, 0);

    if (file != NULL)
        log_files_unpin(log, file);
    return file != NULL;
}

bool log_restore_is_cut(struct log *log, uint32_t number)
{
    struct log_file *file = log_files_pin(log, number);
    bool cut;

    if (file == NULL)
        return false;
    cut = is_cut(log->options.disk, &file->part);
    log_files_unpin(log, file);
    return cut;
}

/* ---- Restoring ----------------------------------------------------------------------------- */

/* Write and sync the file's header, its records, and zeros up to its size. */
static enum err copy_file(struct log *log, const struct log_file *file, struct file *copy)
{
    const struct disk *disk = log->options.disk;
    const struct log_part *part = &file->part;
    uint64_t end = log_align(log_verify_end(log, file));
    uint8_t *window = aligned_alloc(LOG_ALIGN, LOG_WINDOW_BYTES);
    enum err err;

    if (window == NULL)
        return err_set(ERR_NO_MEMORY, "log: a window of %d bytes", LOG_WINDOW_BYTES);
    log_file_header_put(&(struct log_file_header){.number = part->number,
                                                  .id = part->id,
                                                  .node = log->options.node,
                                                  .cluster = log->options.cluster,
                                                  .file_bytes = part->bytes},
                        window);
    err = disk->write(copy, 0, window, LOG_ALIGN);
    for (uint64_t at = LOG_ALIGN; at < part->bytes && err == ERR_OK;) {
        size_t size = (size_t)min_u64((at < end ? end : part->bytes) - at, LOG_WINDOW_BYTES);

        if (at < end)
            err = disk->read(part->file, at, window, size);
        else
            memset(window, 0, size);
        if (err == ERR_OK)
            err = disk->write(copy, at, window, size);
        at += size;
    }
    free(window);
    return err == ERR_OK ? disk->sync(copy) : err;
}

static enum err restore_file(struct log *log, struct log_file *file)
{
    const struct disk *disk = log->options.disk;
    char path[PATH_MAX], target[PATH_MAX];
    struct err_note note;
    struct file *copy;
    enum err err = log_files_make_dir(log);

    log_files_path(log, file->part.number, "tmp", path);
    log_files_path(log, file->part.number, "log", target);
    if (err == ERR_OK)
        err = disk->open(disk->ctx, path,
                         FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_DIRECT | FILE_IN_PLACE,
                         &copy);
    if (err != ERR_OK)
        return err;
    if ((err = copy_file(log, file, copy)) != ERR_OK ||
        (err = disk->rename(disk->ctx, path, target)) != ERR_OK ||
        (err = disk->sync_dir(disk->ctx, log->dir)) != ERR_OK) {
        err_save(&note, err);
        disk->close(copy);
        (void)disk->remove(disk->ctx, path); /* The disk may be full. */
        return err_restore(&note);
    }
    if (file->part.number > log->current->part.number) { /* It has no readers yet. */
        disk->close(file->part.file);
        file->part.file = copy;
    } else { /* If the copy were closed, another file could get the number of its inode. */
        if (file->copy != NULL)
            disk->close(file->copy);
        file->copy = copy;
    }
    atomic_store(&log->restored_number, file->part.number);
    atomic_fetch_add(&log->restored_count, 1);
    log_warn("another program removed or replaced %s, and the node restored it; exclude the data "
             "directory from cleanup jobs and log rotation",
             target);
    return ERR_OK;
}

enum err log_restore_all(struct log *log)
{
    uint32_t from = 0, attempts = 0;
    bool leaves = false;
    struct log_file *file;
    enum err err;

    THREAD_OWNED(&log->owner);
    CHECK(!log->dirty);
    while ((file = pin_lost(log, from)) != NULL) {
        from = file->part.number;
        leaves |= file == log->current;
        log_room_find_ballast(log);
        err = restore_file(log, file);
        log_files_unpin(log, file);
        if (err == ERR_OK)
            from++;
        else if (err == ERR_NOT_FOUND ? ++attempts == ATTEMPTS_MAX : !log_room_try_again(log, err))
            return err_wrap(err, "another program removed or replaced a file of the log, and it "
                                 "cannot be restored");
    }
    if (!leaves)
        return ERR_OK;
    err = log_next_file(log, 0);
    return err == ERR_OK ? log_sync(log) : err;
}

uint32_t log_restore_count(struct log *log, uint32_t *ret_number)
{
    uint32_t count = atomic_load(&log->restored_count);

    *ret_number = atomic_load(&log->restored_number);
    return count;
}
