#include "replication/log/log_internal.h"

#include <inttypes.h>
#include <limits.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/rand.h"

/*
 *            create: zeros, header, sync, rename              log_prepare(): not needed now
 *   new.tmp -----------------------------------> NNNNNNNN.log ------------------------------.
 *                                                      ^                                    |
 *                                                      '------- MMMMMMMM.spare <------------'
 *                                     recycle: new header, sync, rename
 *
 * Each arrow ends with a sync of the directory, before the next one begins and before a record is
 * written into the file. So after a crash the numbers of the .log files have no gaps, and each file
 * has its header.
 */

enum {
    /* Small files that may fill before the entries in the oldest one are overdue. Each shard seals
     * once in that time, so the number grows with the groups. */
    CYCLE_FILES_PER_GROUP = 2,
    CYCLE_FILES_MIN = 8,
    /* Further files in rotation: the current and the next one, and those filled during seals. */
    CYCLE_FILES_EXTRA = 6,
    CYCLE_FILES_MAX = LOG_SMALL_FILES_MAX - CYCLE_FILES_EXTRA,
};

void log_files_path(const struct log *log, uint32_t number, const char *ending, char *path)
{
    (void)snprintf(path, strlen(log->dir) + LOG_PATH_ROOM, "%s/%08" PRIu32 ".%s", log->dir, number,
                   ending);
}

void log_files_path_of(const struct log *log, const char *name, char *path)
{
    (void)snprintf(path, strlen(log->dir) + LOG_PATH_ROOM, "%s/%s", log->dir, name);
}

bool log_files_has_path(const struct log *log, const struct log_file *file)
{
    char path[PATH_MAX];

    log_files_path(log, file->part.number, "log", path);
    return log->options.disk->has_path(file->copy != NULL ? file->copy : file->part.file, path);
}

/* ---- The table ----------------------------------------------------------------------------- */

/* Lock held. What must hold between any two changes of the table. */
static void check_table(const struct log *log)
{
    uint32_t count = log->file_count;

    CHECK(log->current_at < count);
    CHECK(log->files[count - 1]->part.number == log->files[0]->part.number + count - 1);
}

enum err log_files_open(struct log *log, const struct log_file_header *header, struct file *file)
{
    size_t indexes = log->options.groups * sizeof(uint64_t);
    struct log_file *entry = calloc(1, sizeof *entry + indexes);
    bool added;

    if (entry == NULL)
        return err_set(ERR_NO_MEMORY, "log: file %u", header->number);
    entry->part = (struct log_part){
        .number = header->number, .id = header->id, .bytes = header->file_bytes, .file = file};

    (void)pthread_mutex_lock(&log->lock);
    added = ARRAY_GROW(log->files, log->file_capacity, log->file_count, 16);
    if (added) {
        log->files[log->file_count++] = entry;
        check_table(log);
    }
    (void)pthread_mutex_unlock(&log->lock);

    if (!added) {
        free(entry);
        return err_set(ERR_NO_MEMORY, "log: table of files");
    }
    return ERR_OK;
}

enum err log_files_add_spare(struct log *log, struct log_spare spare)
{
    bool added;

    (void)pthread_mutex_lock(&log->lock);
    added = ARRAY_GROW(log->spares, log->spare_capacity, log->spare_count, 16);
    if (added)
        log->spares[log->spare_count++] = spare;
    (void)pthread_mutex_unlock(&log->lock);
    return added ? ERR_OK : err_set(ERR_NO_MEMORY, "log: table of spare files");
}

uint64_t log_files_bytes(const struct log *log)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < log->spare_count; i++)
        bytes += log->spares[i].bytes;
    for (uint32_t i = 0; i < log->file_count; i++)
        bytes += log->files[i]->part.bytes;
    return bytes;
}

bool log_lacks_next(struct log *log)
{
    bool lacks;

    (void)pthread_mutex_lock(&log->lock);
    lacks = log->current_at + 1 >= log->file_count;
    (void)pthread_mutex_unlock(&log->lock);
    return lacks;
}

void log_files_advance(struct log *log)
{
    CHECK(log->staged == 0); /* The old file is written. */
    CHECK(!log->dirty);      /* The old file is synced. */
    (void)pthread_mutex_lock(&log->lock);
    CHECK(log->current_at + 1 < log->file_count);
    CHECK(log->current == log->files[log->current_at]);
    log->current->end = log->end;
    log->current = log->files[++log->current_at];
    CHECK(log->current->end == 0);
    (void)pthread_mutex_unlock(&log->lock);
    log->at = LOG_ALIGN;
    log->end = LOG_ALIGN;
}

struct log_file *log_files_pin(struct log *log, uint32_t number)
{
    struct log_file *file = NULL;

    (void)pthread_mutex_lock(&log->lock);
    if (number >= log->files[0]->part.number &&
        number - log->files[0]->part.number < log->file_count) {
        file = log->files[number - log->files[0]->part.number];
        file->readers++;
    }
    (void)pthread_mutex_unlock(&log->lock);
    return file;
}

void log_files_unpin(struct log *log, struct log_file *file)
{
    (void)pthread_mutex_lock(&log->lock);
    CHECK(file->readers > 0);
    file->readers--;
    (void)pthread_mutex_unlock(&log->lock);
}

static void free_file(const struct log *log, struct log_file *file)
{
    if (file->copy != NULL)
        log->options.disk->close(file->copy);
    log->options.disk->close(file->part.file);
    free(file);
}

void log_files_fini(struct log *log)
{
    for (uint32_t i = 0; i < log->file_count; i++)
        free_file(log, log->files[i]);
    free(log->files);
    free(log->spares);
}

/* ---- Sizes --------------------------------------------------------------------------------- */

void log_adapt(struct log *log, uint64_t now_ms)
{
    (void)pthread_mutex_lock(&log->lock);
    log_sizing_observe(&log->sizing, log->stats.written_bytes, now_ms);
    (void)pthread_mutex_unlock(&log->lock);
}

/* Lock held. The size of a file that is created now. */
static uint64_t new_file_bytes(const struct log *log)
{
    return log->file_count < LOG_SMALL_FILES_MAX ? log->sizing.bytes : log->options.file_bytes;
}

/* Lock held. A file of twice the size will do, so that a load between two sizes does not replace
 * all files again and again. */
static bool is_reusable(const struct log *log, uint64_t bytes)
{
    uint64_t wanted = new_file_bytes(log);

    return bytes >= wanted && bytes <= 2 * wanted && bytes <= log->options.file_bytes;
}

/* Lock held. The size of the files in one cycle and `extra` more, or `limit` if that is less. Files
 * of the full size have no other limit. */
static uint64_t cycle_bytes(const struct log *log, uint32_t extra, uint64_t limit)
{
    uint64_t files = (uint64_t)CYCLE_FILES_PER_GROUP * log->options.groups;
    uint64_t bytes;

    if (log->sizing.bytes == log->options.file_bytes)
        return limit;
    if (files < CYCLE_FILES_MIN)
        files = CYCLE_FILES_MIN;
    if (files > CYCLE_FILES_MAX)
        files = CYCLE_FILES_MAX;
    bytes = (files + extra) * log->sizing.bytes;
    return bytes < limit ? bytes : limit;
}

bool log_is_overdue(struct log *log, uint64_t position)
{
    uint64_t bytes = 0;
    bool overdue;

    (void)pthread_mutex_lock(&log->lock);
    for (uint32_t i = 0; i < log->current_at; i++) {
        if (log->files[i]->part.number >= log_position_file(position))
            bytes += log->files[i]->part.bytes;
    }
    overdue = bytes >= cycle_bytes(log, 0, log->options.bytes_max / 2);
    (void)pthread_mutex_unlock(&log->lock);
    return overdue;
}

/* ---- Making files -------------------------------------------------------------------------- */

enum err log_files_make_dir(const struct log *log)
{
    const struct disk *disk = log->options.disk;
    enum err err = disk->make_dir(disk->ctx, log->dir);

    return err == ERR_OK ? disk_sync_parent(disk, log->dir) : err;
}

/* Write the header of an open file, rename it to NNNNNNNN.log, and add it to the table. Takes the
 * file over, on failure too. */
static enum err put_in_place(struct log *log, struct file *file, const char *path, uint32_t number,
                             uint64_t bytes)
{
    const struct disk *disk = log->options.disk;
    alignas(LOG_ALIGN) uint8_t page[LOG_ALIGN];
    char target[PATH_MAX];
    struct log_file_header header = {.number = number,
                                     .node = log->options.node,
                                     .cluster = log->options.cluster,
                                     .file_bytes = bytes};
    enum err err;

    while (header.id == 0)
        rand_entropy(&header.id, sizeof header.id);
    log_file_header_put(&header, page);
    log_files_path(log, number, "log", target);
    if ((err = disk->write(file, 0, page, sizeof page)) != ERR_OK ||
        (err = disk->sync(file)) != ERR_OK ||
        (err = disk->rename(disk->ctx, path, target)) != ERR_OK ||
        (err = disk->sync_dir(disk->ctx, log->dir)) != ERR_OK ||
        (err = log_files_open(log, &header, file)) != ERR_OK)
        goto close_file;
    return ERR_OK;

close_file:
    disk->close(file);
    return err;
}

/* On a full disk do not even begin: the attempt would take the last space from all others. */
static enum err check_space(const struct log *log, uint64_t bytes)
{
    const struct disk *disk = log->options.disk;
    uint64_t free_bytes, total_bytes;
    enum err err = disk->free_bytes(disk->ctx, log->dir, &free_bytes, &total_bytes);

    bytes = log_room_needed(log, bytes);
    if (err != ERR_OK || free_bytes >= bytes)
        return err;
    return err_set(ERR_DISK_FULL,
                   "log %s: the next file needs %" PRIu64 " bytes, but %" PRIu64
                   " are free: free up space, or shorten the retention",
                   log->dir, bytes, free_bytes);
}

enum err log_files_create(struct log *log, uint32_t number, uint64_t bytes)
{
    static alignas(LOG_ALIGN) const uint8_t zeros[256 * 1024];
    const struct disk *disk = log->options.disk;
    struct err_note note;
    struct file *file;
    char path[PATH_MAX];
    enum err err = check_space(log, bytes);

    if (err != ERR_OK)
        return err;
    log_files_path(log, number, "tmp", path);
    err = disk->open(disk->ctx, path,
                     FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_DIRECT | FILE_IN_PLACE, &file);
    if (err != ERR_OK)
        return err;
    /* Really write the zeros. In space that is only reserved each sync would have to commit the
     * file system's journal as well, which costs half as much again. */
    for (uint64_t at = 0; at < bytes && err == ERR_OK;) {
        uint64_t left = bytes - at;
        size_t piece = left < sizeof zeros ? (size_t)left : sizeof zeros;

        err = disk->write(file, at, zeros, piece);
        at += piece;
    }
    if (err == ERR_OK)
        return put_in_place(log, file, path, number, bytes);

    err_save(&note, err);
    disk->close(file);
    (void)disk->remove(disk->ctx, path); /* The disk may be full: give its space back. */
    return err_restore(&note);
}

/* Use a spare again. Its old records cannot be taken for new ones: PLACE in log_format.h. */
static enum err recycle(struct log *log, struct log_spare spare, uint32_t number)
{
    const struct disk *disk = log->options.disk;
    struct file *file;
    char path[PATH_MAX];
    uint64_t size;
    enum err err;

    log_files_path(log, spare.number, "spare", path);
    err = disk->open(disk->ctx, path, FILE_WRITE | FILE_DIRECT, &file);
    if (err != ERR_OK)
        return err;
    err = disk->size(file, &size);
    if (err == ERR_OK && size == spare.bytes)
        return put_in_place(log, file, path, number, size);
    disk->close(file);
    if (err == ERR_OK) /* Another program has changed the file. */
        err = disk->remove(disk->ctx, path);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, log->dir);
    return err != ERR_OK ? err : log_files_create(log, number, spare.bytes);
}

/* Lock held. Take a spare that is reusable, or one that is not, out of the
 * list. Its number is 0 if there is none. */
static struct log_spare take_spare(struct log *log, bool reusable)
{
    for (uint32_t i = log->spare_count; i-- > 0;) {
        struct log_spare spare = log->spares[i];

        if (is_reusable(log, spare.bytes) == reusable) {
            log->spares[i] = log->spares[--log->spare_count];
            return spare;
        }
    }
    return (struct log_spare){0};
}

enum err log_files_ensure_next(struct log *log)
{
    struct log_spare spare;
    uint64_t bytes;
    uint32_t number;
    enum err err = ERR_OK;

    (void)pthread_mutex_lock(&log->lock);
    while (log->preparing)
        (void)pthread_cond_wait(&log->prepared, &log->lock);
    if (log->current_at + 1 < log->file_count) {
        (void)pthread_mutex_unlock(&log->lock);
        return ERR_OK;
    }
    number = log->files[log->file_count - 1]->part.number + 1;
    /* Recovery would not find a file whose number has wrapped. The highest number stays unused, so
     * that loops over the numbers end. */
    if (number == 0 || number == UINT32_MAX) {
        (void)pthread_mutex_unlock(&log->lock);
        return err_set(ERR_LIMIT,
                       "log %s cannot start another file, because all file numbers are used; "
                       "replace this node with one that has an empty data directory",
                       log->dir);
    }
    log->preparing = true;
    bytes = new_file_bytes(log);
    spare = take_spare(log, true);
    (void)pthread_mutex_unlock(&log->lock);

    err = spare.number != 0 ? recycle(log, spare, number) : log_files_create(log, number, bytes);
    /* Another program has removed the spare or the directory. */
    if (err == ERR_NOT_FOUND && (err = log_files_make_dir(log)) == ERR_OK)
        err = log_files_create(log, number, bytes);

    (void)pthread_mutex_lock(&log->lock);
    CHECK(log->preparing);
    CHECK(err != ERR_OK || log->current_at + 1 < log->file_count);
    log->preparing = false;
    (void)pthread_cond_broadcast(&log->prepared);
    (void)pthread_mutex_unlock(&log->lock);
    return err;
}

/* ---- Releasing files ----------------------------------------------------------------------- */

void log_files_note(struct log *log, struct log_file *file, const struct log_record *record)
{
    struct log_group *group = &log->groups[record->group];
    uint64_t last = record->kind == LOG_DROP ? 0 : record->index;

    if (record->kind != LOG_ENTRY && record->kind != LOG_INSTALL && record->kind != LOG_DROP)
        return;
    if (record->kind == LOG_DROP) {
        /* A later replica of the group may need entries that this one did not. */
        (void)pthread_mutex_lock(&log->lock);
        group->keep_after = 0;
        (void)pthread_mutex_unlock(&log->lock);
    }
    if (last < group->last && (group->cut == 0 || last < group->cut - 1)) {
        group->cut = last + 1;
        log->cuts_dirty = true;
    }
    group->last = last;
    if (record->kind == LOG_ENTRY || last < file->last_index[record->group])
        file->last_index[record->group] = last;
}

void log_files_cut(struct log *log, const struct log_file *file)
{
    for (uint32_t g = 0; log->cuts_dirty && g < log->options.groups; g++) {
        uint64_t cut = log->groups[g].cut;

        for (uint32_t i = 0; cut != 0 && log->files[i] != file; i++) {
            if (log->files[i]->last_index[g] >= cut)
                log->files[i]->last_index[g] = cut - 1;
        }
        log->groups[g].cut = 0;
    }
    log->cuts_dirty = false;
}

/* Lock held. Whether the oldest file is no longer needed: neither its entries, nor its terms, votes
 * and snapshots. The latter are at the start of the next file too. They have to be on the disk, and
 * so has a later record which says that they are: if they get damaged, recovery must not take them
 * for a torn tail. */
static bool can_release_oldest(const struct log *log)
{
    const struct log_file *oldest = log->files[0];
    bool over = log_files_bytes(log) > log->options.bytes_max;

    if (log->current_at == 0 || oldest->readers > 0)
        return false;
    if (log->claimed_seen <= log_position(log->files[1]->part.number, LOG_ALIGN))
        return false;
    for (uint32_t g = 0; g < log->options.groups; g++) {
        const struct log_group *group = &log->groups[g];
        uint64_t index = oldest->last_index[g];

        if (index > group->keep_after && !(over && index <= group->snapshot_synced))
            return false;
    }
    return true;
}

/* Lock held. Take the oldest file out of the table. The caller owns it. */
static struct log_file *take_oldest(struct log *log)
{
    struct log_file *oldest = log->files[0];

    CHECK(log->current_at > 0); /* The oldest file is not the current one. */
    CHECK(oldest->readers == 0);
    log->file_count--;
    log->current_at--;
    memmove(log->files, log->files + 1, log->file_count * sizeof(struct log_file *));
    check_table(log);
    return oldest;
}

/* Close and free the file. Make it a spare if it is to be kept, else remove it. */
static enum err release(struct log *log, struct log_file *oldest, bool keep)
{
    const struct disk *disk = log->options.disk;
    struct log_spare spare = {oldest->part.number, oldest->part.bytes};
    char path[PATH_MAX];
    char target[PATH_MAX];
    enum err err;

    /* Another program's file is no spare, since the node may not be allowed to write to it. */
    keep = keep && !atomic_load(&oldest->condemned) && log_files_has_path(log, oldest);
    free_file(log, oldest);

    log_files_path(log, spare.number, "log", path);
    log_files_path(log, spare.number, "spare", target);
    err = keep ? disk->rename(disk->ctx, path, target) : disk->remove(disk->ctx, path);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, log->dir);
    return err == ERR_OK && keep ? log_files_add_spare(log, spare) : err;
}

static enum err release_all(struct log *log)
{
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        struct log_file *oldest = NULL;
        bool keep;

        (void)pthread_mutex_lock(&log->lock);
        keep = is_reusable(log, log->files[0]->part.bytes) &&
               log_files_bytes(log) <= cycle_bytes(log, CYCLE_FILES_EXTRA, log->options.bytes_max);
        if (can_release_oldest(log))
            oldest = take_oldest(log);
        (void)pthread_mutex_unlock(&log->lock);
        if (oldest == NULL)
            break;
        err = release(log, oldest, keep);
    }
    return err;
}

/* Remove the spares that are reusable, or those that are not. */
static enum err remove_spares(struct log *log, bool reusable)
{
    const struct disk *disk = log->options.disk;
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        struct log_spare spare;
        char path[PATH_MAX];

        (void)pthread_mutex_lock(&log->lock);
        spare = take_spare(log, reusable);
        (void)pthread_mutex_unlock(&log->lock);
        if (spare.number == 0)
            break;
        log_files_path(log, spare.number, "spare", path);
        err = disk->remove(disk->ctx, path);
    }
    return err;
}

enum err log_prepare(struct log *log)
{
    struct err_note next;
    uint64_t free_bytes = 0;
    enum err err = release_all(log);

    if (err == ERR_OK)
        err = remove_spares(log, false);
    if (err == ERR_OK)
        err = log_files_ensure_next(log);
    if (err != ERR_OK && err != ERR_DISK_FULL)
        return err;
    err_save(&next, err);
    if ((err = log_room_keep_ballast(log, &free_bytes)) != ERR_OK ||
        (err = err_restore(&next)) != ERR_OK)
        return err;
    if (free_bytes >= log->options.reserve_bytes)
        return ERR_OK;
    err = remove_spares(log, true);
    return err != ERR_OK
               ? err
               : err_set(ERR_DISK_FULL,
                         "log %s: %" PRIu64 " bytes are free including the ballast, but %" PRIu64
                         " must stay in reserve: free up space, or shorten the retention",
                         log->dir, free_bytes, log->options.reserve_bytes);
}

void log_keep_after(struct log *log, uint32_t group, uint64_t index)
{
    CHECK(group < log->options.groups);
    (void)pthread_mutex_lock(&log->lock);
    if (index > log->groups[group].keep_after)
        log->groups[group].keep_after = index;
    (void)pthread_mutex_unlock(&log->lock);
}
