#include "client/cli/offline/cli_split.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/offline/cli_damage.h"
#include "client/cli/offline/cli_fsck.h"
#include "client/cli/offline/cli_split_meta.h"
#include "client/cli/offline/cli_target.h"
#include "client/common/protocol/fixed_settings.h"
#include "client/common/protocol/site_recovery.h"
#include "client/lib/changes/changes_cursor.h"
#include "client/lib/changes/changes_reader.h"
#include "client/uplink/uplink_spans.h"
#include "replication/log/log.h"
#include "storage/base/cgroup.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/thread.h"
#include "storage/compaction/seal.h"
#include "storage/disk/dry_disk.h"
#include "storage/store_damage.h"
#include "storage/store_marks.h"

enum { FOLDER_SIZE = PATH_MAX + 32, SPLIT_THREADS_MAX = 16 };

struct job {
    struct cli_copy source; /* With the old number of groups. */
    const char *to;
    char parents[PATH_MAX];         /* The directory in which the old shards are sealed. */
    struct fixed_settings settings; /* Those of the backup. */
    struct cli_split_meta meta;
    /* While shards are split, the threads change only these three. */
    _Atomic uint64_t rows;  /* Written so far. */
    _Atomic uint32_t taken; /* The last old group that a thread has begun. */
    atomic_bool has_failed; /* No further shard is begun. */
    /* By the old group: its store while the log is applied, and the entry that has sealed it. */
    struct store *stores[SITE_GROUPS_MAX];
    struct site_log_end ends[SITE_GROUPS_MAX];
    struct buf *configurations[SITE_GROUPS_MAX]; /* Counted: its members. */
};

static void folder_of(const struct job *job, uint32_t group, char ret_path[FOLDER_SIZE])
{
    (void)snprintf(ret_path, FOLDER_SIZE, "%s/shard-%" PRIu32, job->parents, group - 1);
}

/* ---- The fixed settings -------------------------------------------------------------------- */

static enum err load_settings(struct job *job, const char *dir)
{
    char path[PATH_MAX];
    uint8_t *bytes;
    size_t size;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" FIXED_SETTINGS_FILE, dir);
    err = disk_read_all(disk_system(), path, FIXED_SETTINGS_FILE_MAX, &bytes, &size);
    if (err == ERR_OK) {
        err = fixed_settings_decode((const char *)bytes, size, &job->settings);
        free(bytes);
    }
    if (err == ERR_OK && (job->settings.shards != job->source.group_count - 1 ||
                          job->settings.producers_max > 1 << 20))
        err = err_set(ERR_CORRUPT, "it does not match the site map");
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
        return err_set(err,
                       "%s is missing or corrupt: restore the site without --split, and split a "
                       "new backup of it",
                       path);
    return err;
}

static enum err save_settings(const struct job *job)
{
    struct fixed_settings settings = job->settings;
    char text[FIXED_SETTINGS_FILE_MAX];
    size_t size;

    settings.shards *= job->meta.factor;
    size = fixed_settings_encode(&settings, text);
    return disk_replace(disk_system(), job->to, FIXED_SETTINGS_FILE, text, size);
}

/* ---- Sealing the old shards ---------------------------------------------------------------- */

static enum err open_store(struct job *job, uint32_t group)
{
    char dir[FOLDER_SIZE];
    const struct store_options options = {.disk = disk_system(),
                                          .dir = dir,
                                          .shard = group - 1,
                                          .series_max = UINT32_MAX,
                                          .head_bytes_max = UINT64_MAX,
                                          .seal_bytes = UINT64_MAX,
                                          .producers_max = job->settings.producers_max};
    enum err err = cli_copy_folder(&job->source, job->parents, group - 1, &(uint64_t){0});

    if (err == ERR_UNAVAILABLE)
        return err_wrap(ERR_CORRUPT, "the backup lacks a file of shard %" PRIu32, group - 1);
    folder_of(job, group, dir);
    return err == ERR_OK ? store_open(&options, &job->stores[group]) : err;
}

static enum err apply_next(struct store *store, struct buf *command)
{
    enum store_outcome outcome;
    struct seal_job *seal;
    enum err err = store_apply(store, store_applied_index(store) + 1, command, &outcome, &seal);

    if (err != ERR_OK || seal == NULL)
        return err;
    err = seal_run(seal);
    store_seal_done(store, seal, err != ERR_OK);
    return err;
}

/* Check that the store has applied exactly the entries before `index`. Entry 1 is the group's first
 * configuration, which the log may hold as a snapshot. */
static enum err reach(struct store *store, uint32_t group, uint64_t index)
{
    if (index == 2 && store_applied_index(store) == 0)
        return apply_next(store, NULL);
    if (index == store_applied_index(store) + 1)
        return ERR_OK;
    return err_set(ERR_CORRUPT,
                   "the files and the log of shard %" PRIu32 " do not meet at index %" PRIu64,
                   group - 1, index);
}

static enum err apply(void *arg, uint32_t group, uint64_t index, struct buf *command)
{
    struct store *store = ((struct job *)arg)->stores[group];
    enum err err;

    if (store == NULL || index <= store_applied_index(store))
        return ERR_OK;
    err = reach(store, group, index);
    return err == ERR_OK ? apply_next(store, command) : err;
}

/* Seal the head, as a leader would with one more entry. */
static enum err seal(struct job *job, uint32_t group, const struct cli_fsck_group *log)
{
    struct store *store = job->stores[group];
    uint64_t index = log->last + 1;
    struct bytes cuts = {0};
    struct buf *entry = NULL;
    enum err err = reach(store, group, index);

    if (err == ERR_OK && log->configuration == NULL)
        err = err_set(ERR_CORRUPT, "the log lacks the members of shard %" PRIu32, group - 1);
    if (err != ERR_OK)
        return err;
    job->configurations[group] = buf_ref(log->configuration);
    store_marks_list_cuts(store, &cuts);
    if (!cuts.failed)
        entry =
            seal_order_entry(group - 1, index, &(struct seal_content){.cuts = bytes_slice(&cuts)});
    err = entry != NULL ? apply_next(store, entry) : err_set(ERR_NO_MEMORY, "no memory for a seal");
    buf_unref(entry);
    bytes_fini(&cuts);
    CHECK(err != ERR_OK || store_sealed_index(store) == index);
    job->ends[group] = (struct site_log_end){log->term, index};
    return err;
}

/* Seal all old shards that come from one backup, in one pass over its log. */
static enum err seal_all_of(struct job *job, const char *backup)
{
    struct dry_disk dry;
    const struct disk *disk = dry_disk_init(&dry, disk_system());
    struct cli_fsck_log log = {0};
    struct cli_damage printer;
    char path[PATH_MAX];
    enum err err;

    (void)snprintf(path, sizeof path, "%s/log", backup);
    cli_damage_init(&printer, stderr, false);
    err = cli_fsck_log_check(disk, path, SITE_GROUPS_MAX, &printer.sink, &log);
    if (err == ERR_OK && !log.good)
        err = err_set(ERR_CORRUPT, "its log cannot be read");
    for (uint32_t g = 1; g < job->source.group_count && err == ERR_OK; g++) {
        if (job->source.from[g] == backup)
            err = open_store(job, g);
    }
    if (err == ERR_OK)
        err = cli_fsck_log_each(disk, path, &log, apply, job);
    for (uint32_t g = 1; g < job->source.group_count; g++) {
        if (job->stores[g] == NULL)
            continue;
        if (err == ERR_OK)
            err = seal(job, g, &log.groups[g]);
        store_close(job->stores[g]);
        job->stores[g] = NULL;
    }
    cli_fsck_log_fini(&log);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", backup);
}

/* ---- Positions ----------------------------------------------------------------------------- */

/* A reader that was in the middle of a table names the next series by its ID, which the new shard
 * does not know. It begins that table again, and so may repeat rows but misses none. */
static void restart_table(struct query_place *place)
{
    if (place->series != QUERY_PLACE_END)
        *place = CHANGES_PLACE_FIRST;
}

static enum err restart_uplink(struct mark *mark, struct bytes *out)
{
    struct uplink_spans spans;
    enum err err = uplink_spans_read(&spans, mark);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < spans.count; i++)
        restart_table(&spans.span[i].place.at);
    return uplink_spans_write(&spans, mark, out);
}

static enum err restart_feed(struct mark *mark, struct bytes *out)
{
    struct changes_cursor cursor;
    enum err err = changes_cursor_get(mark, &cursor);

    if (err != ERR_OK)
        return err;
    restart_table(&cursor.place);
    return changes_cursor_put(&cursor, out, mark);
}

static enum err put_state(const struct mark *original, struct bytes *out)
{
    struct mark mark = *original;
    bool is_reading = false;
    enum err err = ERR_INVALID;

    for (uint32_t i = 0; i < mark.range_count; i++)
        is_reading |= mark.ranges[i].upto != 0 && mark.state.size > 0;
    if (is_reading && mark.key.kind == MARK_UPLINK)
        err = restart_uplink(&mark, out);
    else if (is_reading && mark.key.kind == MARK_POSITION)
        err = restart_feed(&mark, out);
    if (err != ERR_INVALID)
        return err == ERR_OK ? ERR_OK
                             : err_wrap(err, "the position of an uplink or a subscription");
    /* The state names no series, or it is malformed, which its owner reports. */
    bytes_put(out, mark.state.data, mark.state.size);
    return ERR_OK;
}

/* ---- The new shards ------------------------------------------------------------------------ */

/* A thread that splits old shards, one after another. */
struct splitter {
    struct job *job;
    struct thread thread;
    struct cli_split_meta usage; /* Only that of its own shards. */
    struct err_note result;
};

static enum err take_usage(void *arg, const struct split_usage *usage)
{
    return cli_split_meta_add_usage(&((struct splitter *)arg)->usage, usage);
}

static void count_rows(void *arg, uint64_t rows)
{
    cli_progress_show(0, atomic_fetch_add(&((struct splitter *)arg)->job->rows, rows) + rows);
}

static enum err split_shard(struct splitter *splitter, uint32_t group)
{
    const struct job *job = splitter->job;
    char dir[FOLDER_SIZE];
    enum err err;

    folder_of(job, group, dir);
    err = split_run(&(struct split_options){.disk = disk_system(),
                                            .parent = dir,
                                            .to = job->to,
                                            .shard = group - 1,
                                            .shards = job->meta.shards,
                                            .factor = job->meta.factor,
                                            .put_state = put_state,
                                            .on_usage = take_usage,
                                            .on_rows = count_rows,
                                            .arg = splitter});
    cli_target_remove(dir);
    return err;
}

static void split_in_turn(void *arg)
{
    struct splitter *splitter = arg;
    struct job *job = splitter->job;
    enum err err = ERR_OK;

    while (err == ERR_OK && !atomic_load(&job->has_failed)) {
        uint32_t group = atomic_fetch_add(&job->taken, 1) + 1;

        if (group >= job->source.group_count)
            break;
        if (job->source.from[group] != NULL)
            err = split_shard(splitter, group);
    }
    err_save(&splitter->result, err);
    if (err != ERR_OK)
        atomic_store(&job->has_failed, true);
}

/* This thread takes part, so the split also ends if no other one can be started. */
static enum err split_in_parallel(struct job *job, uint32_t shards)
{
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    uint64_t cores = cgroup_cores("", online > 1 ? (uint64_t)online : 1);
    uint64_t wanted = min_u64(min_u64(cores, shards), SPLIT_THREADS_MAX);
    struct splitter splitters[SPLIT_THREADS_MAX] = {{.job = job}};
    uint32_t count = 1;
    enum err err = ERR_OK;

    for (; count < wanted; count++) {
        splitters[count].job = job;
        if (thread_start(&splitters[count].thread, "split", 0, split_in_turn, &splitters[count]) !=
            ERR_OK)
            break;
    }
    split_in_turn(&splitters[0]);
    for (uint32_t i = 1; i < count; i++)
        thread_join(&splitters[i].thread);
    for (uint32_t i = 0; i < count; i++) {
        if (err == ERR_OK)
            err = splitters[i].result.code != ERR_OK
                      ? err_restore(&splitters[i].result)
                      : cli_split_meta_add_all(&job->meta, &splitters[i].usage);
        cli_split_meta_fini(&splitters[i].usage);
    }
    return err;
}

static enum err split_shards(struct job *job)
{
    const struct disk *disk = disk_system();
    uint32_t own = 0;
    enum err err;

    if (snprintf(job->parents, sizeof job->parents, "%s/parents", job->to) >= PATH_MAX)
        return err_set(ERR_INVALID, "the path %.64s... is too long", job->to);
    err = disk->make_dir(disk->ctx, job->parents);
    cli_progress_start("restore", "rows", 0);
    for (uint32_t g = 1; g < job->source.group_count && err == ERR_OK; g++) {
        own += job->source.from[g] != NULL;
        if (job->source.from[g] != NULL && job->ends[g].index == 0)
            err = seal_all_of(job, job->source.from[g]);
    }
    job->meta.is_partial = own < job->meta.shards;
    if (err == ERR_OK)
        err = split_in_parallel(job, own);
    cli_progress_stop();
    cli_target_remove(job->parents);
    return err;
}

/* The log of a new shard begins as if its files had come from another node. It has the members
 * of its parent until the node starts, and becomes its only voter. */
static enum err begin_logs(const struct job *job, const struct cli_copy *copy)
{
    struct log *log;
    enum err err = cli_copy_log_open(copy, job->to, &log);

    if (err != ERR_OK)
        return err;
    for (uint32_t g = 1; g < copy->group_count && err == ERR_OK; g++) {
        uint32_t parent = (g - 1) / job->meta.factor + 1;
        struct site_log_end end = job->ends[parent];
        struct log_record term = {.group = g, .kind = LOG_TERM, .term = end.term};
        struct log_record install = {.group = g,
                                     .kind = LOG_INSTALL,
                                     .index = end.index,
                                     .term = end.term,
                                     .aux = end.index,
                                     .payload = job->configurations[parent]};

        if (end.index != 0)
            err = log_write(log, (struct log_record *const[]){&term, &install}, 2);
    }
    if (err == ERR_OK)
        err = log_finish(log);
    log_close(log);
    return err;
}

/* ---- The directory ------------------------------------------------------------------------- */

static enum err copy_meta(struct job *job, const struct cli_copy *copy, const char *like)
{
    struct cli_copy editing = *copy;
    enum err err = copy->from[0] != NULL ? cli_split_meta_load(&job->meta, copy->from[0]) : ERR_OK;

    editing.edit_meta = cli_split_meta_edit;
    editing.arg = &job->meta;
    if (err == ERR_OK)
        err = cli_copy_run(&editing, like, job->to);
    return err == ERR_OK ? cli_split_meta_save(&job->meta, job->to) : err;
}

enum err cli_split_run(struct cli_copy *copy, uint32_t shards, const char *like, const char *to)
{
    struct job *job = calloc(1, sizeof *job);
    enum err err;

    CHECK(shards % (copy->group_count - 1) == 0);
    if (job == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a split");
    job->source = *copy;
    job->source.refers = true;
    job->to = to;
    job->meta.shards = copy->group_count - 1;
    job->meta.factor = shards / job->meta.shards;
    for (uint32_t g = 1; g < copy->group_count; g++)
        copy->from[g] = NULL;
    copy->group_count = shards + 1;
    err = load_settings(job, like);
    if (err == ERR_OK)
        err = split_shards(job);
    if (err == ERR_OK)
        err = copy_meta(job, copy, like);
    if (err == ERR_OK)
        err = begin_logs(job, copy);
    if (err == ERR_OK)
        err = save_settings(job);
    if (err == ERR_OK)
        cli_split_meta_report(&job->meta);
    cli_split_meta_fini(&job->meta);
    for (uint32_t g = 1; g < job->source.group_count; g++)
        buf_unref(job->configurations[g]);
    free(job);
    return err;
}
