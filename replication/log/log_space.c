/*
 * How the log copes with a full disk: ballast files, writes that wait for space, and the probe.
 *
 * Any other program can take a reserve that is merely left free. Part of the reserve is therefore
 * held by two *ballast* files, which contain no data and are removed when their space is needed.
 * They count toward the reserve, so removing them does not make the disk look less full. At
 * startup, the log checks which of them exist.
 */
#include <limits.h>
#include <string.h>

#include "replication/log/log_internal.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"

static const char *const ballast_names[LOG_BALLASTS] = {"ballast-log", "ballast-drops"};

/* ---- Ballast ------------------------------------------------------------------------------- */

bool log_give_ballast(struct log *log, enum log_ballast which)
{
    const struct disk *disk = log->options.disk;
    char path[PATH_MAX];

    if (!atomic_exchange(&log->has_ballast[which], false))
        return false;
    log_files_path_of(log, ballast_names[which], path);
    if (disk->remove(disk->ctx, path) != ERR_OK)
        return false;
    (void)disk->sync_dir(disk->ctx, log->dir); /* Some file systems free the space only then. */
    log_warn("the disk is full; removed the ballast file %s to free up space", path);
    return true;
}

/* A failure is ignored. The log works without ballast, and the next log_prepare() tries again. */
static void make_ballast(struct log *log, enum log_ballast which)
{
    const struct disk *disk = log->options.disk;
    unsigned flags = FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_ALLOCATE;
    struct file *file;
    char path[PATH_MAX];
    enum err err;

    log_files_path_of(log, ballast_names[which], path);
    if (disk->open(disk->ctx, path, flags, &file) != ERR_OK)
        return;
    err = disk->truncate(file, log->options.ballast_bytes[which]);
    disk->close(file);
    if (err == ERR_OK)
        atomic_store(&log->has_ballast[which], true);
    else
        (void)disk->remove(disk->ctx, path);
}

void log_room_find_ballast(struct log *log)
{
    const struct disk *disk = log->options.disk;

    for (int i = 0; i < LOG_BALLASTS; i++) {
        struct file *file;
        char path[PATH_MAX];
        uint64_t size;

        log_files_path_of(log, ballast_names[i], path);
        if (log->options.ballast_bytes[i] == 0 ||
            disk->open(disk->ctx, path, FILE_READ, &file) != ERR_OK) {
            atomic_store(&log->has_ballast[i], false);
            continue;
        }
        atomic_store(&log->has_ballast[i],
                     disk->size(file, &size) == ERR_OK && size == log->options.ballast_bytes[i]);
        disk->close(file);
    }
}

uint64_t log_room_needed(const struct log *log, uint64_t bytes)
{
    /* The ballast for drops may have been given to the seals, whose space the log must not take. */
    if (!atomic_load(&log->has_ballast[LOG_BALLAST_DROPS]))
        bytes += log->options.ballast_bytes[LOG_BALLAST_DROPS];
    return bytes;
}

enum err log_room_keep_ballast(struct log *log, uint64_t *ret_bytes)
{
    const struct disk *disk = log->options.disk;
    uint64_t free_bytes, total_bytes, bytes;
    enum err err = disk->free_bytes(disk->ctx, log->dir, &free_bytes, &total_bytes);

    if (err != ERR_OK)
        return err;
    atomic_store(&log->full_file_fits, free_bytes >= log_room_needed(log, log->options.file_bytes));
    bytes = free_bytes;
    for (int i = 0; i < LOG_BALLASTS; i++)
        bytes += atomic_load(&log->has_ballast[i]) ? log->options.ballast_bytes[i] : 0;
    if (free_bytes < log->options.ballast_bytes[LOG_BALLAST_LOG])
        (void)log_give_ballast(log, LOG_BALLAST_LOG);
    for (int i = 0; i < LOG_BALLASTS && bytes >= log->options.reserve_bytes; i++)
        if (log->options.ballast_bytes[i] > 0 && !atomic_load(&log->has_ballast[i]))
            make_ballast(log, (enum log_ballast)i);
    *ret_bytes = bytes;
    return ERR_OK;
}

/* ---- Writing ------------------------------------------------------------------------------- */

uint64_t log_room_bytes(struct log *log)
{
    uint64_t bytes = 0, newest_bytes;

    (void)pthread_mutex_lock(&log->lock);
    newest_bytes = log->files[log->file_count - 1]->part.bytes;
    for (uint32_t i = log->current_at; i < log->file_count; i++)
        bytes += log->files[i]->part.bytes;
    if (log_position_file(log->stats.position) == log->files[log->current_at]->part.number)
        bytes -= log_position_offset(log->stats.position);
    (void)pthread_mutex_unlock(&log->lock);
    if (newest_bytes >= log->options.file_bytes)
        return bytes;
    /* Small files leave the space free that a file of the full size would have taken. */
    if (atomic_load(&log->full_file_fits))
        return log->options.file_bytes;
    return bytes < newest_bytes ? bytes : newest_bytes; /* A record cannot span two files. */
}

void log_wait_for_room(struct log *log, bool (*wait)(void *arg), void *arg)
{
    log->wait = wait;
    log->wait_arg = arg;
}

bool log_room_try_again(struct log *log, enum err err)
{
    return err == ERR_DISK_FULL && (log_give_ballast(log, LOG_BALLAST_LOG) ||
                                    (log->wait != NULL && log->wait(log->wait_arg)));
}

enum err log_room_write(struct log *log, uint64_t offset, size_t size)
{
    enum err err;

    if (FAULT("log.write"))
        return err_set(ERR_IO, "write to the log in %s: injected", log->dir);
    do {
        err = log->options.disk->write(log->current->part.file, offset, log->stage, size);
    } while (log_room_try_again(log, err));
    return err;
}

/* The probe writes zeros where the next batch will go, so recovery finds no record there. */
enum err log_probe(struct log *log)
{
    enum err err = ERR_OK;

    THREAD_OWNED(&log->owner);
    CHECK(!log->finished);
    CHECK(log->staged == 0);
    if (log->failed.code != ERR_OK)
        return err_restore(&log->failed);
    memset(log->stage, 0, LOG_ALIGN);
    if (log->at < log->current->part.bytes)
        err = log_room_write(log, log->at, LOG_ALIGN);
    if (err != ERR_OK) {
        err_save(&log->failed, err);
        return err;
    }
    log->dirty = true;
    return log_sync(log);
}
