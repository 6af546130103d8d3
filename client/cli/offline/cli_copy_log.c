/*
 * cli_copy_log.c - write the log of a copied data directory anew: cli_copy.h.
 *
 * A running node goes on writing its log. So the copy does not look for its end, where bytes are on
 * their way: it ends as soon as every group has what it needs.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/cli/offline/cli_copy.h"
#include "client/cli/offline/cli_fsck.h"
#include "client/cli/offline/cli_redact.h"
#include "client/cli/offline/cli_reserve.h"
#include "replication/log/log.h"
#include "replication/log/log_format.h"
#include "replication/raft/group_message.h"
#include "storage/block/entry.h"
#include "storage/disk/dry_disk.h"

enum {
    PATH_SIZE = 4096,
    RECORDS_MAX = 64,        /* Records that are written at a time. */
    PENDING_BYTES = 1 << 20, /* They are written before that many if they are so large. */
};

#define FILE_BYTES (UINT64_C(64) << 20)

struct log_copy {
    const struct cli_copy *copy;
    struct cli_copy_group *groups;
    const char *from;     /* The directory that is read. */
    uint32_t first, last; /* The groups that are copied, if they come from there. */
    struct log *log;
    struct log_record records[RECORDS_MAX]; /* Not written yet. They own their payloads. */
    uint32_t pending;
    size_t pending_bytes;
};

/* One write can extend the log by at most a file. */
static enum err check_reserve(const struct cli_copy *copy)
{
    return copy->reserve_dir != NULL ? cli_reserve_check(copy->reserve_dir, FILE_BYTES) : ERR_OK;
}

static enum err write_pending(struct log_copy *copy)
{
    struct log_record *list[RECORDS_MAX];
    enum err err = check_reserve(copy->copy);

    for (uint32_t i = 0; i < copy->pending; i++)
        list[i] = &copy->records[i];
    if (err == ERR_OK && copy->pending > 0)
        err = log_write(copy->log, list, copy->pending);
    for (uint32_t i = 0; i < copy->pending; i++)
        buf_unref(copy->records[i].payload);
    copy->pending = 0;
    copy->pending_bytes = 0;
    return err;
}

static bool is_copied(const struct log_copy *copy, uint32_t group)
{
    return group >= copy->first && group <= copy->last && copy->copy->from[group] == copy->from;
}

/* Keep account of what the copied log has. False: the record is left out. */
static bool takes(struct cli_copy_group *group, const struct log_record *record)
{
    switch (record->kind) {
    case LOG_ENTRY:
        if (record->index > group->last + 1 || record->index < group->first)
            group->first = record->index;
        group->last = record->index;
        group->term = record->term;
        return true;
    case LOG_SNAPSHOT:
    case LOG_INSTALL:
        /* It speaks of files that are newer than the copied ones. They have no need of it, if the
         * entries are still there. No file holds entry 1, the first configuration. */
        if (record->index > group->stored && record->index > 1)
            return false;
        group->snapshot = record->index;
        if (group->last < record->index || record->kind == LOG_INSTALL) {
            group->last = record->index;
            group->first = record->index + 1;
            group->term = record->term;
        }
        return true;
    case LOG_DROP:
        *group = (struct cli_copy_group){.stored = group->stored};
        return true;
    default:
        return true;
    }
}

/* Whether a node could start with it. The record of a snapshot may come long after the entries that
 * it covers, of which the first may be gone. */
static bool is_whole(const struct cli_copy_group *group)
{
    return group->last != 0 && group->last >= group->stored && group->first <= group->snapshot + 1;
}

static bool has_enough(const struct log_copy *copy)
{
    const struct cli_acked *need = copy->copy->need;

    for (uint32_t i = copy->first; i <= copy->last; i++) {
        const struct cli_copy_group *group = &copy->groups[i];

        if (is_copied(copy, i) && (!is_whole(group) || group->last < need->groups[i].index ||
                                   group->term < need->groups[i].term))
            return false;
    }
    return true;
}

static bool is_meta_command(const struct log_record *record)
{
    return record->group == 0 && record->kind == LOG_ENTRY && record->type == GROUP_COMMAND &&
           record->payload != NULL;
}

static enum err take_record(void *arg, const struct log_record *record)
{
    struct log_copy *copy = arg;
    struct log_record *own = &copy->records[copy->pending];
    enum err err;

    if (record->group >= copy->copy->group_count)
        return err_set(ERR_CORRUPT,
                       "the log has records of group %" PRIu32 ", but shard %" PRIu32 " is missing",
                       record->group, record->group - 1);
    if (!is_copied(copy, record->group) || !takes(&copy->groups[record->group], record))
        return ERR_OK;
    *own = *record;
    if (own->payload != NULL) {
        (void)buf_ref(own->payload);
        copy->pending_bytes += own->payload->size;
    }
    copy->pending++;
    if (copy->copy->edit_meta != NULL && is_meta_command(own) &&
        (err = copy->copy->edit_meta(copy->copy->arg, &own->payload)) != ERR_OK)
        return err;
    if (copy->copy->redact != NULL && is_meta_command(own) &&
        (err = cli_redact_entry(copy->copy->redact, own->index, &own->payload)) != ERR_OK)
        return err;
    if (copy->pending < RECORDS_MAX && copy->pending_bytes < PENDING_BYTES)
        return ERR_OK;
    err = write_pending(copy);
    return err == ERR_OK && copy->copy->need != NULL && has_enough(copy) ? ERR_END : err;
}

static enum err ignore(void *arg, const struct log_record *record)
{
    (void)arg;
    (void)record;
    return ERR_OK;
}

static enum err check(const struct log_copy *copy)
{
    for (uint32_t i = copy->first; i <= copy->last; i++) {
        const struct cli_copy_group *group = &copy->groups[i];

        if (is_copied(copy, i) && !is_whole(group))
            return err_set(ERR_UNAVAILABLE,
                           "the log has entries %" PRIu64 " to %" PRIu64 " of group %" PRIu32
                           ", but the files cover entries up to %" PRIu64,
                           group->first, group->last, i, group->stored);
    }
    return copy->copy->need == NULL || has_enough(copy)
               ? ERR_OK
               : err_set(ERR_UNAVAILABLE, "the node has not caught up with the other nodes");
}

static enum err replay(struct log_copy *copy, const struct log_options *from)
{
    uint64_t end;
    enum err err = log_check(from, take_record, copy, &end);

    /* A running node writes where this reads, so its end may look like damage. */
    if ((err == ERR_CORRUPT || err == ERR_NOT_FOUND) && copy->copy->need != NULL)
        err = has_enough(copy) ? ERR_OK : err_wrap(ERR_UNAVAILABLE, "the log is changing");
    if (err == ERR_OK || err == ERR_END)
        err = write_pending(copy);
    return err == ERR_OK ? check(copy) : err;
}

static enum err copy_from(struct log_copy *copy)
{
    char dir[PATH_SIZE];
    struct dry_disk dry;
    struct log_options from = {.disk = dry_disk_init(&dry, disk_system()),
                               .dir = dir,
                               .groups = SITE_GROUPS_MAX,
                               .file_bytes = FILE_BYTES};
    enum err err;

    (void)snprintf(dir, sizeof dir, "%s/log", copy->from);
    err = cli_fsck_log_owner(from.disk, dir, &from.node, &from.cluster);
    if (err == ERR_OK)
        err = replay(copy, &from);
    for (uint32_t i = 0; i < copy->pending; i++)
        buf_unref(copy->records[i].payload);
    return err;
}

enum err cli_copy_log(const struct cli_copy *copy, struct cli_copy_group *groups, uint32_t first,
                      uint32_t last, struct log *log)
{
    enum err err = ERR_OK;

    /* One pass over a directory's log copies all its groups, and none of them stays empty. */
    for (uint32_t g = first; g <= last && err == ERR_OK; g++) {
        if (copy->from[g] != NULL && groups[g].last == 0)
            err = copy_from(&(struct log_copy){.copy = copy,
                                               .groups = groups,
                                               .from = copy->from[g],
                                               .first = g,
                                               .last = last,
                                               .log = log});
    }
    return err;
}

enum err cli_copy_log_open(const struct cli_copy *copy, const char *dir, struct log **ret_log)
{
    char path[PATH_SIZE];
    struct log_options options = {.disk = disk_system(),
                                  .dir = path,
                                  .node = copy->node,
                                  .cluster = copy->cluster,
                                  .groups = copy->group_count,
                                  .file_bytes = FILE_BYTES};
    enum err err = check_reserve(copy);

    (void)snprintf(path, sizeof path, "%s/log", dir);
    return err == ERR_OK ? log_open(&options, ignore, NULL, ret_log) : err;
}

enum err cli_copy_log_drop(struct log *log, uint32_t group)
{
    struct log_record record = {.group = group, .kind = LOG_DROP};

    return log_write(log, (struct log_record *const[]){&record}, 1);
}

static enum err write_entry(struct log *log, struct site_log_end at, uint8_t kind,
                            struct slice body)
{
    struct entry_header header = {.kind = kind, .size = (uint32_t)(sizeof header + body.size)};
    struct log_record record = {.kind = LOG_ENTRY,
                                .type = GROUP_COMMAND,
                                .index = at.index,
                                .term = at.term,
                                .payload = buf_new(header.size)};
    enum err err;

    if (record.payload == NULL)
        return err_set(ERR_NO_MEMORY, "an entry of %zu bytes", body.size);
    entry_stamp(&header);
    memcpy(record.payload->bytes, &header, sizeof header);
    memcpy(record.payload->bytes + sizeof header, body.data, body.size);
    record.payload->size = header.size;
    err = log_write(log, (struct log_record *const[]){&record}, 1);
    buf_unref(record.payload);
    return err;
}

enum err cli_copy_log_append(const struct cli_copy *copy, const char *dir, struct site_log_end end,
                             struct slice list)
{
    struct reader entries = reader_on(list.data, list.size);
    struct log *log;
    enum err err = cli_copy_log_open(copy, dir, &log);

    if (err != ERR_OK)
        return err;
    while (err == ERR_OK && reader_left(&entries) > 0) {
        uint8_t kind = reader_u8(&entries);

        end.index++;
        err = write_entry(log, end, kind, reader_slice(&entries, ENTRY_SIZE_MAX));
    }
    if (err == ERR_OK)
        err = log_finish(log);
    log_close(log);
    return err;
}
