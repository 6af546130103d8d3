#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/log/log_internal.h"
#include "replication/log/log_read_ahead.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"

/*
 * Recovery passes over the files once, in order. A record is *good* if its checksum is right for
 * its place. It is *in order* if it also continues the log: it is where the record before it ended,
 * or at the next multiple of 4096, its gap says which, and its life is not an earlier one.
 *
 *    in order        in order        bad   good: leftovers       zeros, or the file's earlier use
 *   | r | r | r |   | r | r |     | ~~~~~ | r | r |  ~~~~ | r |
 *                           ^end  ^the new life begins here
 *
 * Good records after the end tell what the bad one is. If one of them says that the log was synced
 * beyond the end, then the bad record was on the disk once, and the log is corrupt. Otherwise it
 * was being written when the power failed. Such leftovers stay in the file. They do no harm: the
 * states of the new life are written and synced first, and after them a leftover is of an earlier
 * life.
 */

struct recovery {
    struct log *log;
    log_replay_cb replay;
    void *arg;
    struct log_reader reader; /* Its room is the log's stage. */

    uint64_t noted_end; /* The position where an orderly stop says that the log ends; 0: unknown. */
    bool is_new;        /* There were no files, so there is nothing to replay. */
    uint32_t current_at; /* The file that is being replayed, by its place in log->files. */
    uint64_t end;        /* The offset in it where the last record in order ends. */
};

static enum err corrupt(const struct recovery *recovery, uint32_t number, uint64_t offset,
                        const char *what)
{
    return err_set(ERR_CORRUPT,
                   "log %s/%08" PRIu32 ".log: offset %" PRIu64
                   ": %s. See docs/operate/repair.md; on a single-node site, keep the directory",
                   recovery->log->dir, number, offset, what);
}

/* ---- Which files there are ----------------------------------------------------------------- */

struct listing {
    uint32_t *numbers; /* Owned. Numbers of the .log files. */
    uint32_t count;
    uint32_t *spares; /* Owned. Numbers of the .spare files. */
    uint32_t spare_count;
    uint32_t *unfinished; /* Owned. Numbers of the .tmp files. */
    uint32_t unfinished_count;
    bool no_memory;
};

static void listing_add(struct listing *listing, uint32_t **numbers, uint32_t *count,
                        uint32_t number)
{
    uint32_t *grown = realloc(*numbers, (*count + 1) * sizeof *grown);

    if (grown == NULL) {
        listing->no_memory = true;
        return;
    }
    *numbers = grown;
    (*numbers)[(*count)++] = number;
}

static void listing_each(void *arg, const char *name)
{
    struct listing *listing = arg;
    const char *ending = strchr(name, '.');
    uint64_t number = 0;

    if (ending == NULL || ending - name < 8 || ending - name > 10)
        return; /* The name is not that of a log file. */
    for (const char *digit = name; digit < ending; digit++) {
        if (*digit < '0' || *digit > '9')
            return;
        number = number * 10 + (uint64_t)(*digit - '0');
    }
    if (number == 0 || number > UINT32_MAX)
        return;
    if (strcmp(ending, ".log") == 0)
        listing_add(listing, &listing->numbers, &listing->count, (uint32_t)number);
    else if (strcmp(ending, ".spare") == 0)
        listing_add(listing, &listing->spares, &listing->spare_count, (uint32_t)number);
    else if (strcmp(ending, ".tmp") == 0)
        listing_add(listing, &listing->unfinished, &listing->unfinished_count, (uint32_t)number);
}

static void listing_fini(struct listing *listing)
{
    free(listing->numbers);
    free(listing->spares);
    free(listing->unfinished);
}

/* ---- Opening them -------------------------------------------------------------------------- */

static enum err check_header(const struct recovery *recovery, const struct log_file_header *header,
                             uint32_t number, uint64_t size)
{
    const struct log_options *options = &recovery->log->options;

    if (header->node != options->node || header->cluster != options->cluster)
        return err_set(ERR_INVALID,
                       "log %s/%08" PRIu32 ".log belongs to node %" PRIu64 " in cluster %016" PRIx64
                       ", but this is node %" PRIu64 " in cluster %016" PRIx64
                       ": check node.id and the data directory",
                       options->dir, number, header->node, header->cluster, options->node,
                       options->cluster);
    if (header->number != number)
        return corrupt(recovery, number, 0, "the header has a different file number");
    if (header->file_bytes != size)
        return corrupt(recovery, number, size, "the file size does not match the header");
    return ERR_OK;
}

/* A file gets its name only after its header was synced. So one without a header is damaged, and
 * not just unfinished. */
static enum err open_file(struct recovery *recovery, uint32_t number)
{
    struct log *log = recovery->log;
    const struct disk *disk = log->options.disk;
    struct log_file_header header;
    struct file *file;
    char path[PATH_MAX];
    uint64_t size = 0;
    enum err err;

    log_files_path(log, number, "log", path);
    /* After a failed sync the page cache may hold records that the disk does not. O_DIRECT alone is
     * not enough: some file systems lack it, and some accept it and use the cache all the same. */
    err = disk_settle(disk, path);
    if (err == ERR_OK)
        err = disk->open(disk->ctx, path, FILE_WRITE | FILE_DIRECT, &file);
    if (err != ERR_OK)
        return err;
    err = disk->size(file, &size);
    if (err == ERR_OK && size < LOG_ALIGN)
        err = corrupt(recovery, number, size, "the file ends inside its header");
    if (err == ERR_OK)
        err = disk->read(file, 0, recovery->reader.room, LOG_ALIGN);
    if (err == ERR_OK)
        err = log_file_header_get(recovery->reader.room, &header);
    if (err == ERR_CORRUPT)
        err = corrupt(recovery, number, 0, "the file's header is corrupt");
    if (err == ERR_OK)
        err = check_header(recovery, &header, number, size);
    if (err == ERR_OK)
        err = log_files_open(log, &header, file);
    if (err != ERR_OK)
        disk->close(file);
    return err;
}

/* A spare whose size cannot be read counts as empty, so log_prepare() removes it. */
static enum err add_spare(struct log *log, uint32_t number)
{
    const struct disk *disk = log->options.disk;
    struct log_spare spare = {.number = number};
    struct file *file;
    char path[PATH_MAX];

    log_files_path(log, number, "spare", path);
    if (disk->open(disk->ctx, path, FILE_READ, &file) == ERR_OK) {
        if (disk->size(file, &spare.bytes) != ERR_OK)
            spare.bytes = 0;
        disk->close(file);
    }
    return log_files_add_spare(log, spare);
}

static enum err open_listed(struct recovery *recovery, struct listing *listing)
{
    struct log *log = recovery->log;
    const struct disk *disk = log->options.disk;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < listing->unfinished_count && err == ERR_OK; i++) {
        char path[PATH_MAX];

        log_files_path(log, listing->unfinished[i], "tmp", path);
        err = disk->remove(disk->ctx, path);
    }
    for (uint32_t i = 0; i < listing->spare_count && err == ERR_OK; i++)
        err = add_spare(log, listing->spares[i]);
    if (err == ERR_OK && listing->count > 0)
        qsort(listing->numbers, listing->count, sizeof *listing->numbers, array_compare_u32);
    for (uint32_t i = 0; i < listing->count && err == ERR_OK; i++) {
        if (i > 0 && listing->numbers[i] != listing->numbers[i - 1] + 1)
            return corrupt(recovery, listing->numbers[i - 1] + 1, 0, "the file is missing");
        err = open_file(recovery, listing->numbers[i]);
    }
    return err;
}

static enum err open_files(struct recovery *recovery)
{
    struct log *log = recovery->log;
    const struct disk *disk = log->options.disk;
    struct listing listing = {0};
    enum err err = log_files_make_dir(log);

    if (err == ERR_OK)
        err = disk->list(disk->ctx, log->dir, listing_each, &listing);
    if (err == ERR_OK && listing.no_memory)
        err = err_set(ERR_NO_MEMORY, "log: list of files");
    if (err == ERR_OK)
        err = open_listed(recovery, &listing);
    if (err == ERR_OK && listing.count == 0) {
        /* A small one, so that the first start is quick. log_prepare() makes the next one. */
        uint64_t bytes = log->sizing.bytes;

        recovery->is_new = true;
        err = log_files_create(log, 1, bytes < LOG_STAGE_BYTES ? bytes : LOG_STAGE_BYTES);
    }
    listing_fini(&listing);
    return err;
}

/* ---- Replaying them ------------------------------------------------------------------------ */

static enum err replay(struct recovery *recovery, const struct log_record *record)
{
    enum err err = log_adopt(recovery->log, record);

    return err == ERR_OK ? recovery->replay(recovery->arg, record) : err;
}

static bool state_is_known(const struct log_group *group, const struct log_record *record,
                           const struct log_state_payload *snapshot, const uint8_t *configuration,
                           uint32_t configuration_size)
{
    return group->term == record->term && group->vote == record->aux &&
           memcmp(&group->snapshot, snapshot, sizeof *snapshot) == 0 &&
           group->configuration_size == configuration_size &&
           (configuration_size == 0 ||
            memcmp(group->configuration, configuration, configuration_size) == 0);
}

/* A LOG_STATE repeats what older records said. If those are gone, it is replayed in their place.
 * Even if one of them was a LOG_INSTALL, a LOG_SNAPSHOT will do: the entries that it made void are
 * gone too. */
static enum err replay_state(struct recovery *recovery, const struct log_record *state)
{
    struct log_group *group = &recovery->log->groups[state->group];
    uint32_t number = log_position_file(state->position);
    uint64_t offset = log_position_offset(state->position);
    struct log_state_payload snapshot;
    struct log_record record = {.group = state->group, .position = state->position};
    const uint8_t *configuration;
    uint32_t size;
    enum err err = ERR_OK;

    if (state->payload == NULL || state->payload->size < sizeof snapshot)
        return corrupt(recovery, number, offset, "a state record is too short");
    memcpy(&snapshot, state->payload->bytes, sizeof snapshot);
    configuration = state->payload->bytes + sizeof snapshot;
    size = state->payload->size - (uint32_t)sizeof snapshot;

    if (group->known) {
        if (!state_is_known(group, state, &snapshot, configuration, size))
            return corrupt(recovery, number, offset, "a state record contradicts older records");
        return ERR_OK;
    }
    if (state->term > 0) {
        record.kind = LOG_TERM;
        record.term = state->term;
        record.aux = state->aux;
        err = replay(recovery, &record);
    }
    if (err == ERR_OK && snapshot.snapshot_index > 0) {
        record.kind = LOG_SNAPSHOT;
        record.index = snapshot.snapshot_index;
        record.term = snapshot.snapshot_term;
        record.aux = snapshot.snapshot_aux;
        record.payload = buf_new(size);
        if (record.payload == NULL)
            return err_set(ERR_NO_MEMORY, "log: configuration of %" PRIu32 " bytes", size);
        memcpy(record.payload->bytes, configuration, size);
        record.payload->size = size;
        err = replay(recovery, &record);
        buf_unref(record.payload);
    }
    return err;
}

static enum err replay_record(struct recovery *recovery, struct log_file *file,
                              const struct log_record_header *header)
{
    uint64_t offset = log_position_offset(header->position);
    struct log_record record = {.group = header->group,
                                .kind = header->kind,
                                .type = header->type,
                                .index = header->index,
                                .term = header->term,
                                .aux = header->aux,
                                .payload = header->size == 0 ? NULL : recovery->reader.payload,
                                .position = header->position};

    if (header->kind < LOG_ENTRY || header->kind > LOG_DROP)
        return corrupt(recovery, file->part.number, offset, "a record of an unknown kind");
    if (header->group >= recovery->log->options.groups)
        return err_set(ERR_INVALID,
                       "log %s/%08" PRIu32 ".log has records of group %" PRIu32
                       ", but only %" PRIu32 " groups are configured",
                       recovery->log->dir, file->part.number, header->group,
                       recovery->log->options.groups);
    if (header->kind == LOG_STATE)
        return replay_state(recovery, &record);
    log_files_note(recovery->log, file, &record);
    log_files_cut(recovery->log, file); /* log_open() syncs before any file is released. */
    return replay(recovery, &record);
}

/* Replay the file at `current_at`, up to the last record in order. */
static enum err replay_file(struct recovery *recovery)
{
    struct log_file *file = recovery->log->files[recovery->current_at];
    struct log_record_header header;
    bool found = false;

    recovery->end = LOG_ALIGN;
    for (;;) {
        enum err err =
            log_reader_next(&recovery->reader, &file->part, recovery->end, &header, &found);

        if (err == ERR_OK && found)
            err = replay_record(recovery, file, &header);
        if (err != ERR_OK || !found)
            return err;
        CHECK(log_position_offset(header.position) >= recovery->end);
        recovery->end = log_position_offset(header.position) + log_record_bytes(header.size);
        CHECK(recovery->end <= file->part.bytes);
    }
}

static uint64_t end_of(const struct recovery *recovery)
{
    return log_position(recovery->log->files[recovery->current_at]->part.number, recovery->end);
}

/* Replay one file after the other, as long as the next one has a record. The next one was begun
 * after this one was synced, and its first record says where this one ended. */
static enum err replay_files(struct recovery *recovery)
{
    struct log *log = recovery->log;
    struct log_record_header header;
    bool begun = true;
    enum err err = replay_file(recovery);

    while (err == ERR_OK && recovery->current_at + 1 < log->file_count &&
           end_of(recovery) != recovery->noted_end) {
        uint32_t number = log->files[recovery->current_at]->part.number;
        const struct log_file *next = log->files[recovery->current_at + 1];

        err = log_reader_next(&recovery->reader, &next->part, LOG_ALIGN, &header, &begun);
        if (err != ERR_OK || !begun)
            break;
        if (header.synced != end_of(recovery))
            return corrupt(recovery, number, recovery->end,
                           "corrupt record: the next file shows that it had been synced");
        log->files[recovery->current_at++]->end = recovery->end;
        err = replay_file(recovery);
    }
    if (err == ERR_OK && recovery->current_at == 0 && recovery->end == LOG_ALIGN &&
        log->files[0]->part.number > 1)
        return corrupt(recovery, log->files[0]->part.number, LOG_ALIGN,
                       "the state records are missing, although an older file was released");
    if (err == ERR_OK && end_of(recovery) < recovery->noted_end)
        return corrupt(recovery, log->files[recovery->current_at]->part.number, recovery->end,
                       "corrupt record: the last shutdown recorded it as synced");
    return err;
}

/* ---- After the end ------------------------------------------------------------------------- */

/* Find the next place from `offset` on where a record may begin; the file's size: there is none. */
static enum err find_magic(struct recovery *recovery, const struct log_file *file, uint64_t offset,
                           uint64_t *ret_offset)
{
    while (offset < file->part.bytes) {
        enum err err = log_reader_load(&recovery->reader, &file->part, offset);

        if (err != ERR_OK)
            return err;
        for (; offset < recovery->reader.window_end; offset += 8) {
            uint32_t magic;

            memcpy(&magic, log_reader_at(&recovery->reader, offset), sizeof magic);
            if (magic == LOG_RECORD_MAGIC) {
                *ret_offset = offset;
                return ERR_OK;
            }
        }
    }
    *ret_offset = file->part.bytes;
    return ERR_OK;
}

/* Look for good records after the end that prove corruption. */
static enum err check_file_after(struct recovery *recovery, const struct log_file *file,
                                 uint64_t from)
{
    uint64_t end = end_of(recovery);

    for (;;) {
        struct log_record_header header;
        bool good;
        enum err err = find_magic(recovery, file, from, &from);

        if (err != ERR_OK || from == file->part.bytes)
            return err;
        err = log_reader_try(&recovery->reader, &file->part, from, &header, &good);
        if (err != ERR_OK)
            return err;
        if (good && header.synced > end)
            return corrupt(recovery, log_position_file(end), recovery->end,
                           "corrupt record: a later record shows that it had been synced");
        from += good ? log_record_bytes(header.size) : 8;
    }
}

static enum err check_after(struct recovery *recovery)
{
    const struct log *log = recovery->log;
    enum err err = ERR_OK;

    if (end_of(recovery) == recovery->noted_end)
        return ERR_OK;
    err = check_file_after(recovery, log->files[recovery->current_at], recovery->end);
    for (uint32_t i = recovery->current_at + 1; i < log->file_count && err == ERR_OK; i++)
        err = check_file_after(recovery, log->files[i], LOG_ALIGN);
    return err;
}

enum err log_recovery_run(struct log *log, log_replay_cb replay_cb, void *arg)
{
    struct recovery recovery = {.log = log, .replay = replay_cb, .arg = arg};
    enum err err;

    log_reader_init(&recovery.reader, log->options.disk, log->stage);
    err = open_files(&recovery);
    if (err == ERR_OK)
        recovery.noted_end = log_end_read(log);
    if (err == ERR_OK && log->options.read_ahead)
        recovery.reader.ahead = log_read_ahead_start(log);
    if (err == ERR_OK)
        err = replay_files(&recovery);
    if (err == ERR_OK)
        err = check_after(&recovery);
    /* The headers of all files could be read, so it is not the whole disk that fails. */
    if (err == ERR_IO && recovery.reader.unreadable)
        err = err_wrap(ERR_CORRUPT, "log %s cannot be read", log->dir);
    log_read_ahead_stop(recovery.reader.ahead);
    log_reader_fini(&recovery.reader);
    if (err != ERR_OK)
        return err;

    log->current_at = recovery.current_at;
    log->current = log->files[recovery.current_at];
    log->end = recovery.end;
    log->at = log_align(recovery.end);
    log->synced = log_position(log->current->part.number, log->end);
    log_sizing_demand(&log->sizing, log->files[log->file_count - 1]->part.bytes);
    log->stats.opened_at = log->synced;
    log->life = recovery.is_new ? 0 : (uint16_t)(recovery.reader.life + 1);
    CHECK(log->end >= LOG_ALIGN);
    CHECK(log->at <= log->current->part.bytes);
    /* Otherwise replay_files() would have found damage. */
    CHECK(log->synced >= recovery.noted_end);
    return ERR_OK;
}
