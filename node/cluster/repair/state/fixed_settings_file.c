#include "node/cluster/repair/state/fixed_settings_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/protocol/message.h"
#include "node/cluster/repair/state/rejoin_list.h"
#include "replication/raft/group.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/compaction/manifest.h"
#include "storage/disk/dry_disk.h"
#include "storage/disk/twin.h"

enum { PATH_SIZE = 4096 };

/* ---- The file ------------------------------------------------------------------------------ */

/* A corrupt file is logged, and also yields ERR_NOT_FOUND. */
static enum err load(const struct disk *disk, const char *dir, struct fixed_settings *ret_settings)
{
    char path[PATH_SIZE];
    uint8_t *bytes;
    size_t size;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" FIXED_SETTINGS_FILE, dir);
    err = disk_read_all(disk, path, FIXED_SETTINGS_FILE_MAX, &bytes, &size);
    if (err == ERR_OK) {
        err = fixed_settings_decode((const char *)bytes, size, ret_settings);
        free(bytes);
    }
    if (err != ERR_CORRUPT && err != ERR_TOO_LARGE && err != ERR_IO)
        return err == ERR_VERSION ? err_wrap(err, "%s", path) : err;
    log_warn("%s is corrupt and will be rebuilt: %s", path, err_detail());
    return ERR_NOT_FOUND;
}

enum err fixed_settings_file_save(const struct disk *disk, const char *dir,
                                  const struct fixed_settings *settings)
{
    char text[FIXED_SETTINGS_FILE_MAX];
    size_t size = fixed_settings_encode(settings, text);

    return disk_replace(disk, dir, FIXED_SETTINGS_FILE, text, size);
}

/* ---- Inferring the settings from the log and the shards ------------------------------------ */

struct traces {
    bool used;          /* There are records or sealed rows, or corruption that may hide them. */
    bool has_log;       /* The log has a file. */
    bool rejoins;       /* Groups may have neither records nor folders. */
    uint32_t shards;    /* The number of shards up to the last one with records or sealed rows. */
    uint32_t folders;   /* The number of shards up to the last one with a folder. */
    uint32_t producers; /* The most that a manifest remembers. */
    uint32_t member_count;
    uint64_t members[GROUP_SERVERS_MAX]; /* The servers of the last configuration in the log. */
};

static void trace_name(void *arg, const char *name)
{
    static const char prefix[] = "shard-";
    struct traces *traces = arg;
    unsigned long number;
    char *end;

    traces->rejoins |= strncmp(name, REJOIN_FILE, strlen(REJOIN_FILE)) == 0;
    if (strncmp(name, prefix, strlen(prefix)) != 0)
        return;
    number = strtoul(name + strlen(prefix), &end, 10);
    if (*end == '\0' && number < TOPOLOGY_SHARDS_MAX)
        traces->folders = max_u32(traces->folders, (uint32_t)number + 1);
}

static void trace_log_name(void *arg, const char *name)
{
    struct traces *traces = arg;
    const char *ending = strrchr(name, '.');

    traces->has_log |= ending != NULL && strcmp(ending, ".log") == 0;
}

static enum err trace_record(void *arg, const struct log_record *record)
{
    struct traces *traces = arg;
    uint32_t count = group_record_servers(record, traces->members);

    traces->used = true;
    traces->shards = max_u32(traces->shards, record->group); /* Group 0 is not a shard. */
    if (count > 0)
        traces->member_count = count;
    return ERR_OK;
}

/* Corruption is not an error here. The code that opens the log and the shards knows how to handle
 * it. */
static enum err ignore_corruption(enum err err, struct traces *traces)
{
    bool corrupt = err == ERR_CORRUPT || err == ERR_IO;

    traces->used |= corrupt;
    return corrupt || err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err trace_shard(const struct disk *disk, const char *dir, uint32_t shard,
                            struct traces *traces)
{
    char path[PATH_SIZE];
    struct manifest manifest;
    struct reader producers;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/shard-%" PRIu32, dir, shard);
    err = manifest_load(disk, path, shard, &manifest);
    if (err != ERR_OK)
        return ignore_corruption(err, traces);
    producers = reader_on(manifest.producers.data, manifest.producers.size);
    traces->producers = max_u32(traces->producers, reader_u32(&producers));
    if (manifest.sealed_index > 0) {
        traces->used = true;
        traces->shards = max_u32(traces->shards, shard + 1);
    }
    manifest_fini(&manifest);
    return ERR_OK;
}

static enum err trace(const char *dir, struct log_options log, struct traces *traces)
{
    struct dry_disk dry;
    const struct disk *disk = dry_disk_init(&dry, log.disk);
    uint64_t end;
    enum err err = disk->list(disk->ctx, dir, trace_name, traces);

    for (uint32_t shard = 0; shard < traces->folders && err == ERR_OK; shard++)
        err = trace_shard(disk, dir, shard, traces);
    if (err != ERR_OK)
        return err;
    log.disk = disk;
    log.groups = TOPOLOGY_SHARDS_MAX + 1;
    err = disk->list(disk->ctx, log.dir, trace_log_name, traces);
    if (err == ERR_OK && traces->has_log)
        err = log_check(&log, trace_record, traces, &end);
    return ignore_corruption(err, traces);
}

/* Of all settings that could have left these traces, return those nearest to the configured
 * ones. */
static struct fixed_settings nearest(const struct traces *traces, struct fixed_settings settings)
{
    /* Without a site map, all folders are made before the first record is written. */
    uint32_t shards_max = max_u32(traces->shards, traces->folders);

    if (settings.shards > shards_max && shards_max > 0 && !traces->rejoins && settings.site == 0)
        settings.shards = shards_max;
    settings.shards = max_u32(settings.shards, traces->shards);
    settings.producers_max = max_u32(settings.producers_max, traces->producers);
    if (traces->member_count > 0)
        settings.node_count = 0;
    for (uint32_t i = 0; i < traces->member_count && i < FIXED_SETTINGS_NODES_MAX; i++)
        fixed_settings_add_node(&settings, traces->members[i]);
    return settings;
}

/* ---- A blank directory --------------------------------------------------------------------- */

/* Failures are only logged, since the node never opens a folder beyond its number of shards. */
static void remove_shard(const struct disk *disk, const char *dir, uint32_t shard)
{
    static const char *const names[] = {MANIFEST_NAME, (MANIFEST_NAME TWIN_SUFFIX)};
    char path[PATH_SIZE];
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof names / sizeof *names && err == ERR_OK; i++) {
        (void)snprintf(path, sizeof path, "%s/shard-%" PRIu32 "/%s", dir, shard, names[i]);
        err = disk->remove(disk->ctx, path);
        if (err == ERR_NOT_FOUND) /* An earlier attempt may have been interrupted. */
            err = ERR_OK;
    }
    *strrchr(path, '/') = '\0';
    if (err == ERR_OK && rmdir(path) != 0 && errno != ENOENT)
        err = err_set(ERR_IO, "%s", strerror(errno));
    if (err != ERR_OK)
        log_warn("failed to remove the unused folder %s; remove it manually: %s", path,
                 err_detail());
}

/* Adapt what an earlier start has left in a blank directory to another number of shards. */
static enum err refit(const struct disk *disk, const char *dir, const struct traces *traces,
                      uint32_t shards)
{
    struct rejoin_list list;
    enum err err;

    for (uint32_t shard = shards; shard < traces->folders; shard++)
        remove_shard(disk, dir, shard);
    if (!traces->rejoins)
        return ERR_OK;
    err = rejoin_list_init(&list, shards + 1);
    for (uint32_t group = 0; group <= shards && err == ERR_OK; group++)
        rejoin_list_set(&list, group, REJOIN_LOST);
    if (err == ERR_OK)
        err = rejoin_list_save(&list, disk, dir);
    rejoin_list_fini(&list);
    return err;
}

/* ---- Holding ------------------------------------------------------------------------------- */

static enum err compare(const struct fixed_settings *configured, const struct fixed_settings *kept)
{
    struct err_note note;

    err_save(&note, fixed_settings_compare(configured, kept, "in the data directory"));
    if (note.code == ERR_OK)
        return ERR_OK;
    if (configured->shards != kept->shards && configured->site == kept->site && kept->site != 0)
        return err_set(note.code,
                       "%s. Set it to %" PRIu32
                       "; only millrace restore --split changes it. If the "
                       "other nodes have %" PRIu32 " and all rows, move this directory away",
                       note.detail, kept->shards, configured->shards);
    return err_set(note.code,
                   "%s. Revert it. To change it, use millrace export and import with a new site. "
                   "If the other nodes have the new value and all rows, move this directory away",
                   note.detail);
}

enum err fixed_settings_file_hold(const char *dir, const struct log_options *log,
                                  struct fixed_settings *settings)
{
    struct traces traces = {0};
    struct fixed_settings kept = {0};
    enum err err = load(log->disk, dir, &kept);
    bool found = err == ERR_OK;

    if (!found && err != ERR_NOT_FOUND)
        return err;
    if (found && settings->site == 0)
        settings->site = kept.site;
    if (found && settings->site == kept.site && compare(settings, &kept) == ERR_OK) {
        *settings = kept;
        return ERR_OK;
    }
    err = trace(dir, *log, &traces);
    if (err != ERR_OK)
        return err;
    if (!found)
        kept = nearest(&traces, *settings);
    kept.site = settings->site; /* The map is saved first, so a crash may have come in between. */
    if (traces.used)
        err = compare(settings, &kept);
    else if (kept.shards != settings->shards)
        err = refit(log->disk, dir, &traces, settings->shards);
    if (err == ERR_OK)
        err = fixed_settings_file_save(log->disk, dir, settings);
    if (err != ERR_DISK_FULL || !traces.used)
        return err;
    log_warn("%s/" FIXED_SETTINGS_FILE " could not be written; retrying at the next start: %s", dir,
             err_detail());
    return ERR_OK;
}
