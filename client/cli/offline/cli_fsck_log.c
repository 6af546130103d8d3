#include <inttypes.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/offline/cli_fsck.h"
#include "replication/log/log.h"
#include "replication/log/log_format.h"
#include "replication/raft/group_message.h"
#include "storage/base/check.h"

enum { PATH_SIZE = 4096 };

struct lookout {
    const struct disk *disk;
    const char *dir;
    uint32_t files;
    bool known;
    struct log_file_header header; /* Of any file with a good header. */
};

/* ---- Whose log it is ----------------------------------------------------------------------- */

static enum err read_header(const struct lookout *lookout, const char *name,
                            struct log_file_header *ret_header)
{
    static alignas(LOG_ALIGN) uint8_t page[LOG_ALIGN];
    char path[PATH_SIZE];
    struct file *file;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/%s", lookout->dir, name);
    err = lookout->disk->open(lookout->disk->ctx, path, FILE_READ, &file);
    if (err != ERR_OK)
        return err;
    err = lookout->disk->read(file, 0, page, sizeof page);
    lookout->disk->close(file);
    return err == ERR_OK ? log_file_header_get(page, ret_header) : err;
}

static void look_at(void *arg, const char *name)
{
    struct lookout *lookout = arg;
    const char *ending = strrchr(name, '.');

    if (ending == NULL || strcmp(ending, ".log") != 0)
        return;
    lookout->files++;
    if (!lookout->known)
        lookout->known = read_header(lookout, name, &lookout->header) == ERR_OK;
}

enum err cli_fsck_log_owner(const struct disk *disk, const char *dir, uint64_t *ret_node,
                            uint64_t *ret_cluster)
{
    struct lookout lookout = {.disk = disk, .dir = dir};
    enum err err = disk->list(disk->ctx, dir, look_at, &lookout);

    if (err == ERR_OK && !lookout.known)
        err = err_set(ERR_NOT_FOUND, "%s: no file in the directory has a valid header", dir);
    if (err != ERR_OK)
        return err;
    *ret_node = lookout.header.node;
    *ret_cluster = lookout.header.cluster;
    return ERR_OK;
}

/* ---- Replaying ----------------------------------------------------------------------------- */

/* Record number `record` replaces the earlier entries of its group from `index` on. */
struct cut {
    uint64_t record, index;
};

static size_t cut_count(const struct cli_fsck_group *group)
{
    return group->cuts.size / sizeof(struct cut);
}

static struct cut cut_at(const struct cli_fsck_group *group, size_t at)
{
    struct cut cut;

    memcpy(&cut, group->cuts.data + at * sizeof cut, sizeof cut);
    return cut;
}

/* Cuts that the new one covers are dropped, so both members ascend. */
static void add_cut(struct cli_fsck_group *group, struct cut cut)
{
    while (cut_count(group) > 0 && cut_at(group, cut_count(group) - 1).index >= cut.index)
        group->cuts.size -= sizeof cut;
    bytes_put(&group->cuts, &cut, sizeof cut);
}

static void note_configuration(struct cli_fsck_group *group, const struct log_record *record)
{
    if (record->payload == NULL || (record->kind == LOG_ENTRY && record->type != GROUP_CHANGE))
        return;
    buf_unref(group->configuration);
    group->configuration = buf_ref(record->payload);
}

static enum err replay(void *arg, const struct log_record *record)
{
    struct cli_fsck_log *log = arg;
    struct cli_fsck_group *group = &log->groups[record->group];

    log->records++;
    if (record->group >= log->group_count)
        log->group_count = record->group + 1;
    if (record->kind == LOG_DROP || record->kind == LOG_INSTALL)
        add_cut(group, (struct cut){log->records, 0});
    else if (record->kind == LOG_ENTRY && record->index <= group->last)
        add_cut(group, (struct cut){log->records, record->index});
    if (group->cuts.failed)
        return err_set(ERR_NO_MEMORY, "no memory to follow the log");
    note_configuration(group, record);
    if (record->kind == LOG_DROP) {
        buf_unref(group->configuration);
        *group = (struct cli_fsck_group){.dropped = true, .cuts = group->cuts};
    } else if (record->kind == LOG_INSTALL ||
               (record->kind == LOG_SNAPSHOT && record->index > group->snapshot)) {
        group->snapshot = record->index;
        if (record->kind == LOG_INSTALL || group->last < record->index) {
            group->last = record->index;
            group->term = record->term;
        }
    } else if (record->kind == LOG_ENTRY && record->index > group->snapshot) {
        group->last = record->index;
        group->term = record->term;
    }
    return ERR_OK;
}

void cli_fsck_log_fini(struct cli_fsck_log *log)
{
    for (uint32_t g = 0; g < log->group_count; g++) {
        buf_unref(log->groups[g].configuration);
        bytes_fini(&log->groups[g].cuts);
    }
    free(log->groups);
    *log = (struct cli_fsck_log){0};
}

enum err cli_fsck_log_check(const struct disk *disk, const char *dir, uint32_t groups_max,
                            struct damage_sink *sink, struct cli_fsck_log *ret_log)
{
    struct lookout lookout = {.disk = disk, .dir = dir};
    struct cli_fsck_log log = {.groups_max = groups_max};
    struct log_options options = {
        .disk = disk, .dir = dir, .groups = groups_max, .file_bytes = LOG_FILE_BYTES_MIN};
    uint64_t end;
    enum err err = disk->list(disk->ctx, dir, look_at, &lookout);

    if (err != ERR_OK || lookout.files == 0) {
        damage_report(sink, dir, DAMAGE_NOWHERE, "the directory is missing or empty");
        return ERR_OK;
    }
    if (!lookout.known) {
        damage_report(sink, dir, 0, "no file in the directory has a valid header");
        return ERR_OK;
    }
    log.groups = calloc(groups_max, sizeof *log.groups);
    if (log.groups == NULL)
        return err_set(ERR_NO_MEMORY, "%" PRIu32 " groups", groups_max);
    options.node = log.node = lookout.header.node;
    options.cluster = log.cluster = lookout.header.cluster;
    err = log_check(&options, replay, &log, &end);
    log.good = err == ERR_OK;
    if (err != ERR_OK && err != ERR_NO_MEMORY) {
        /* The text is "log DIR/NNNNNNNN.log: offset ...". Without its first word it begins with the
         * file, like all other reports. */
        if (strncmp(err_detail(), "log ", 4) == 0) {
            struct err_note note;

            err_save(&note, err);
            (void)err_set(err, "%s", note.detail + 4);
            damage_report_error(sink, NULL);
        } else {
            damage_report_error(sink, dir);
        }
        err = ERR_OK;
    }
    if (err != ERR_OK) {
        cli_fsck_log_fini(&log);
        return err;
    }
    *ret_log = log;
    return ERR_OK;
}

/* ---- The entries that count ---------------------------------------------------------------- */

struct second_pass {
    const struct cli_fsck_log *log;
    uint64_t records;
    size_t *next_cut; /* Owned. By group: its first cut that is still ahead. */
    cli_fsck_entry_cb each;
    void *arg;
};

static enum err pass_entry(void *arg, const struct log_record *record)
{
    struct second_pass *pass = arg;
    const struct cli_fsck_group *group = &pass->log->groups[record->group];
    size_t *next = &pass->next_cut[record->group];

    pass->records++;
    while (*next < cut_count(group) && cut_at(group, *next).record <= pass->records)
        ++*next;
    if (record->kind != LOG_ENTRY ||
        (*next < cut_count(group) && cut_at(group, *next).index <= record->index))
        return ERR_OK;
    return pass->each(pass->arg, record->group, record->index,
                      record->type == GROUP_COMMAND ? record->payload : NULL);
}

enum err cli_fsck_log_each(const struct disk *disk, const char *dir, const struct cli_fsck_log *log,
                           cli_fsck_entry_cb each, void *arg)
{
    struct second_pass pass = {.log = log, .each = each, .arg = arg};
    struct log_options options = {.disk = disk,
                                  .dir = dir,
                                  .node = log->node,
                                  .cluster = log->cluster,
                                  .groups = log->groups_max,
                                  .file_bytes = LOG_FILE_BYTES_MIN};
    uint64_t end;
    enum err err;

    CHECK(log->good);
    pass.next_cut = calloc(log->groups_max, sizeof *pass.next_cut);
    if (pass.next_cut == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to follow the log");
    err = log_check(&options, pass_entry, &pass, &end);
    free(pass.next_cut);
    return err;
}
