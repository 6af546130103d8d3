#include "storage/compaction/seal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/block/seal_order.h"
#include "storage/block/tombstone.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/position_set.h"
#include "storage/compaction/compact_order.h"
#include "storage/compaction/merge.h"
#include "storage/compaction/seal_parts.h"
#include "storage/segment/segment.h"
#include "storage/snapshot/cutoffs.h"

enum { PATH_SIZE = 4096 };

enum err seal_job_new(struct sealer *sealer, const struct head_block *blocks, uint32_t count,
                      struct seal_job **ret_job)
{
    struct seal_job *job = calloc(1, sizeof *job);

    if (job != NULL && count > 0)
        job->blocks = malloc(count * sizeof *job->blocks);
    if (job == NULL || (count > 0 && job->blocks == NULL)) {
        free(job);
        return err_set(ERR_NO_MEMORY, "a seal of %u blocks", count);
    }
    job->sealer = sealer;
    job->block_count = count;
    for (uint32_t i = 0; i < count; i++) {
        job->blocks[i] = blocks[i];
        (void)buf_ref(blocks[i].entry);
    }
    *ret_job = job;
    return ERR_OK;
}

/* Drop the results of an attempt that failed, or that the store has not taken over. */
static void forget_results(struct seal_job *job)
{
    while (job->segment_count > 0)
        segment_unref(job->segments[--job->segment_count]);
    free(job->dropped);
    free(job->cleaned);
    free(job->room);
    job->dropped = NULL;
    job->dropped_count = 0;
    job->cleaned = NULL;
    job->cleaned_count = 0;
    job->room = NULL;
    compactions_fini(&job->compactions);
}

void seal_job_free(struct seal_job *job)
{
    if (job == NULL)
        return;
    for (uint32_t i = 0; i < job->block_count; i++)
        buf_unref(job->blocks[i].entry);
    free(job->blocks);
    buf_unref(job->order);
    buf_unref(job->retired);
    bytes_fini(&job->producers);
    bytes_fini(&job->cutoffs);
    bytes_fini(&job->marks);
    bytes_fini(&job->tombstones);
    catalog_view_fini(&job->series);
    catalog_run_unref(job->change.run);
    forget_results(job);
    free(job->segments);
    free(job);
}

/* ---- Rules --------------------------------------------------------------------------------- */

/* What a seal does with each database. */
struct rules {
    struct database_map databases;
    struct seal_rule *rules; /* Owned: one for each database. */
    bool *tables;            /* Owned: the result of rules_tables(). */
    struct tombstone *tombstones;
    uint32_t tombstone_count;
    bool shares_windows; /* SHARED in seal_parts.h. */
};

static void rules_fini(struct rules *rules)
{
    database_map_fini(&rules->databases);
    free(rules->rules);
    free(rules->tables);
    free(rules->tombstones);
}

/* For each table's position, whether it belongs to the database. Borrowed until the next call. */
static const bool *rules_tables(const struct rules *rules, uint32_t database)
{
    CHECK(database < rules->databases.count);
    for (uint32_t i = 0; i < rules->databases.tables; i++)
        rules->tables[i] = rules->databases.of_table[i] == database;
    return rules->tables;
}

/* The manifest may still have segments of forgotten databases, with numbers beyond those in use. */
static uint32_t count_numbers(const struct manifest *manifest, uint32_t count)
{
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        count = max_u32(count, manifest->segments[i].database + 1);
    for (uint32_t i = 0; i < manifest->compactions.count; i++)
        count = max_u32(count, manifest->compactions.items[i].info.database + 1);
    return count;
}

static enum err rules_init(const struct seal_job *job, const struct manifest *manifest,
                           struct rules *rules)
{
    struct seal_database database;
    struct seal_order order;
    uint32_t count;
    enum err err = seal_order_read(job->order, &order);

    CHECK(err == ERR_OK); /* The order was read before, when it was applied. */
    rules->shares_windows = order.extended;
    err = database_map_extend(&rules->databases, &job->series);
    if (err != ERR_OK)
        return err;
    count = count_numbers(manifest, rules->databases.count);
    rules->rules = malloc(((size_t)count + 1) * sizeof *rules->rules);
    rules->tables = malloc(rules->databases.tables + 1);
    if (rules->rules == NULL || rules->tables == NULL)
        return err_set(ERR_NO_MEMORY, "%u databases", rules->databases.count);
    for (uint32_t i = 0; i < count; i++) {
        struct cutoff cutoff = {.before_ns = INT64_MIN, .erased_index = job->last_index};

        /* A free number stays gone: what is left of a forgotten database has no rows. */
        if (i < rules->databases.count && rules->databases.names[i].size > 0)
            cutoff = cutoffs_find(&job->cutoffs, rules->databases.names[i]);
        /* Only a drop in this seal's own order concerns these blocks. Earlier orders froze and
         * dropped the rows from before them, so none of those are here. */
        rules->rules[i] = (struct seal_rule){.window_ns = SEAL_WINDOW_DEFAULT_NS,
                                             .cutoff_ns = cutoff.before_ns,
                                             .gone = cutoff.erased_index == job->last_index};
    }
    err = tombstones_parse(&job->tombstones, job->last_index, &rules->tombstones,
                           &rules->tombstone_count);
    while (err == ERR_OK && seal_order_next(&order, &database)) {
        uint32_t number = database_map_find(&rules->databases, database.name);

        if (number != DATABASE_NONE)
            rules->rules[number].window_ns = database.window_ns;
    }
    return err;
}

/* ---- In the pool --------------------------------------------------------------------------- */

static enum err add_segment(struct seal_job *job, const struct manifest *manifest,
                            const struct segment_info *info)
{
    if (!ARRAY_GROW(job->segments, job->segment_capacity, job->segment_count, 4))
        return err_set(ERR_NO_MEMORY, "%u segments", job->segment_count + 1);
    return segment_open_idle(job->sealer->disk, job->sealer->dir, manifest->shard, info,
                             &job->segments[job->segment_count]);
}

void seal_remove_file(const struct sealer *sealer, uint64_t number, const char *end)
{
    char name[SEGMENT_NAME_SIZE];
    char path[PATH_SIZE];
    enum err err;

    segment_name(number, name);
    (void)snprintf(path, sizeof path, "%s/%s%s", sealer->dir, name, end);
    err = sealer->disk->remove(sealer->disk->ctx, path);
    if (err != ERR_OK && err != ERR_NOT_FOUND) /* The next start removes it. */
        log_warn("failed to remove the obsolete file %s: %s", path, err_detail());
}

/* The frozen blocks between two cuts. */
struct stretch {
    uint64_t first_index, last_index;
    const struct head_block *blocks;
    uint32_t count;
};

/* Dictionaries take too long for the seals of a busy shard, so compactions add them. The part with
 * the oldest rows of an import is often the only one of its kind, and is then never compacted. */
static enum column_codec codec_of(const struct seal_part *part)
{
    return part->from_ns == INT64_MIN ? COLUMN_CODEC_DICTIONARIES : COLUMN_CODEC_GRIDS;
}

static enum err write_stretch(struct seal_job *job, const struct rules *rules,
                              const struct seal_part *part, const struct stretch *stretch,
                              struct manifest *manifest)
{
    const struct sealer *sealer = job->sealer;
    int64_t cutoff_ns = rules->rules[part->database].cutoff_ns;
    struct merge_filter filter = {.tables = rules_tables(rules, part->database),
                                  .from_ns = part->from_ns < cutoff_ns ? cutoff_ns : part->from_ns,
                                  .last_ns = part->last_ns,
                                  .tombstones = rules->tombstones,
                                  .tombstone_count = rules->tombstone_count};
    struct segment_info info = {.number = manifest->next_segment,
                                .first_index = stretch->first_index,
                                .last_index = stretch->last_index};
    struct segment_writer *writer = NULL;
    bool empty = false; /* EMPTY in seal_parts.h. */
    uint16_t version = compactions_version(&manifest->compactions, info.number);
    enum err err = segment_writer_new(sealer->disk, sealer->dir, manifest->shard, &info, version,
                                      codec_of(part), &writer);

    if (err == ERR_OK)
        err = merge_blocks(stretch->blocks, stretch->count, &job->series, &filter, sealer->memory,
                           &(struct merge_control){.cancel = sealer->cancel}, writer);
    if (err == ERR_OK)
        empty = segment_writer_count(writer) == 0;
    if (err == ERR_OK && !empty)
        err = segment_writer_finish(writer, &info);
    segment_writer_free(writer);
    if (err == ERR_DISK_FULL) /* A smaller seal of another shard may fit, and free space. */
        seal_remove_file(sealer, info.number, ".tmp");
    if (empty) {
        seal_remove_file(sealer, info.number, ".tmp");
        return ERR_OK;
    }
    metric_add(METRIC_WRITTEN_SEALED, info.size);
    info.clean_index = job->last_index;
    info.bound_ns = info.time_max_ns;
    info.database = part->database;
    info.window_first_ns = part->from_ns;
    info.window_last_ns = part->last_ns;
    if (err == ERR_OK && FAULT("seal.segment"))
        err = err_set(ERR_IO, "injected after a segment");
    if (err == ERR_OK)
        err = manifest_add(manifest, &info);
    if (err == ERR_OK)
        err = add_segment(job, manifest, &info);
    if (err != ERR_OK)
        return err;
    job->segment_count++;
    manifest->next_segment++;
    return ERR_OK;
}

/* If a table has too many fields for one segment (WIDE in merge.h), halve the log indexes as a cut
 * would. A single block always fits. An older replica fails here, and so writes nothing else. */
static enum err write_or_halve(struct seal_job *job, const struct rules *rules,
                               const struct seal_part *part, const struct stretch *stretch,
                               struct manifest *manifest)
{
    uint64_t middle = stretch->first_index + (stretch->last_index - stretch->first_index) / 2;
    struct stretch before = {stretch->first_index, middle, stretch->blocks, 0}, after;
    enum err err = write_stretch(job, rules, part, stretch, manifest);

    if (err != ERR_TOO_LARGE || stretch->count < 2)
        return err;
    while (before.count < stretch->count && stretch->blocks[before.count].index <= middle)
        before.count++;
    after = (struct stretch){middle + 1, stretch->last_index, stretch->blocks + before.count,
                             stretch->count - before.count};
    err = write_or_halve(job, rules, part, &before, manifest);
    return err == ERR_OK ? write_or_halve(job, rules, part, &after, manifest) : err;
}

static struct seal_cuts cuts_of(const struct seal_job *job, struct slice database)
{
    struct seal_order order;
    struct seal_cuts cuts;

    CHECK(seal_order_read(job->order, &order) == ERR_OK); /* It was, when it was applied. */
    while (seal_order_cuts(&order, &cuts))
        if (slice_equal(cuts.database, database))
            return cuts;
    return (struct seal_cuts){.count = 0};
}

/* Cuts outside of the seal are skipped: another seal may have been ordered just before it. */
static enum err write_part(struct seal_job *job, const struct rules *rules,
                           const struct seal_part *part, struct manifest *manifest)
{
    struct seal_cuts cuts = cuts_of(job, rules->databases.names[part->database]);
    uint64_t after = manifest->sealed_index;
    uint32_t at = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i <= cuts.count && err == ERR_OK; i++) {
        struct stretch stretch = {after + 1, i < cuts.count ? cuts.indexes[i] : job->last_index,
                                  job->blocks + at, 0};
        bool may_have_rows = false;

        if (stretch.last_index <= after || stretch.last_index > job->last_index)
            continue;
        for (; at < job->block_count && job->blocks[at].index <= stretch.last_index; at++) {
            may_have_rows |= job->blocks[at].time_min_ns <= part->last_ns &&
                             job->blocks[at].time_max_ns >= part->from_ns;
            stretch.count++;
        }
        if (may_have_rows)
            err = write_or_halve(job, rules, part, &stretch, manifest);
        after = stretch.last_index;
    }
    return err;
}

static int compare_segments(const void *a, const void *b)
{
    return manifest_compare(segment_info(*(struct segment *const *)a),
                            segment_info(*(struct segment *const *)b));
}

static enum err write_segments(struct seal_job *job, const struct rules *rules,
                               struct manifest *manifest)
{
    struct seal_part *parts = NULL;
    uint32_t count = 0;
    enum err err = seal_parts_find(job->blocks, job->block_count, &job->series, &rules->databases,
                                   rules->rules, rules->shares_windows, &parts, &count);

    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = write_part(job, rules, &parts[i], manifest);
    free(parts);
    if (job->segment_count > 1)
        qsort(job->segments, job->segment_count, sizeof(struct segment *), compare_segments);
    if (err == ERR_OK) {
        job->room = malloc(((size_t)manifest->segment_count + 1) * sizeof(struct segment *));
        if (job->room == NULL)
            err = err_set(ERR_NO_MEMORY, "%u segments", manifest->segment_count);
    }
    return err;
}

static enum err write_catalog(struct seal_job *job, struct manifest *manifest)
{
    const struct sealer *sealer = job->sealer;
    struct catalog_file_options options = {.disk = sealer->disk,
                                           .dir = sealer->dir,
                                           .shard = manifest->shard,
                                           .cancel = sealer->cancel};
    struct seal_order order;

    CHECK(seal_order_read(job->order, &order) == ERR_OK); /* It was, when it was applied. */
    options.small = order.extended ? CATALOG_FILE_SMALL : CATALOG_FILE_SMALL_LEVEL_9;
    catalog_run_unref(job->change.run); /* Left by an attempt that failed later on. */
    job->change = (struct catalog_change){0};
    return catalog_file_write(&options, &job->series, &manifest->catalog, sealer->runs,
                              &job->change);
}

/* The manifest on the disk names the new run, if any, in place of some older ones: remove those. If
 * that fails, the next start removes them. */
static void take_run(struct sealer *sealer, struct catalog_run *run,
                     const struct catalog_files *before, const struct catalog_files *now)
{
    uint32_t kept = now->count - (run != NULL);

    CHECK(kept <= before->count);
    for (uint32_t i = kept; i < before->count; i++) {
        char name[CATALOG_FILE_NAME_SIZE];
        char path[PATH_SIZE];

        catalog_run_unref(sealer->runs[i]);
        sealer->runs[i] = NULL;
        catalog_file_name(&before->files[i], name);
        (void)snprintf(path, sizeof path, "%s/%s", sealer->dir, name);
        (void)(sealer->disk->remove(sealer->disk->ctx, path) == ERR_OK);
    }
    if (run != NULL)
        sealer->runs[kept] = catalog_run_ref(run);
}

enum err seal_copy_manifest(struct sealer *sealer, struct manifest *ret_copy)
{
    enum err err;

    (void)pthread_mutex_lock(&sealer->lock);
    err = manifest_copy(&sealer->manifest, ret_copy);
    (void)pthread_mutex_unlock(&sealer->lock);
    return err;
}

enum err seal_save_manifest(struct sealer *sealer, struct manifest *copy)
{
    const struct manifest *now = &sealer->manifest;

    for (uint32_t from = 0, to = 0; from < now->segment_count && to < copy->segment_count;) {
        const struct segment_info *current = &now->segments[from];
        struct segment_info *copied = &copy->segments[to];
        int order = current->number == copied->number ? 0 : manifest_compare(current, copied);

        if (order == 0)
            copied->size = current->size;
        from += order <= 0;
        to += order >= 0;
    }
    return manifest_update(copy, sealer->spares, sealer->disk, sealer->dir);
}

/* Copy the manifest for the seal to change. If the seal fails half way, the manifest in memory is
 * still the same as that on the disk. */
static enum err copy_manifest(const struct seal_job *job, struct manifest *ret_manifest)
{
    enum err err = seal_copy_manifest(job->sealer, ret_manifest);

    if (err != ERR_OK)
        return err;
    buf_unref(ret_manifest->retired);
    ret_manifest->retired = NULL;
    err = catalog_view_squeeze(&job->series, job->retired, &ret_manifest->retired);
    /* Only version 12 omits the set's trailing zeros, and a manifest can return to a lower version.
     * Without trimming, a replica that has loaded it in between would write different bytes. */
    if (err == ERR_OK)
        err = position_set_trim(&ret_manifest->retired);
    bytes_put(&ret_manifest->producers, job->producers.data, job->producers.size);
    bytes_clear(&ret_manifest->marks);
    bytes_put(&ret_manifest->marks, job->marks.data, job->marks.size);
    if (ret_manifest->producers.failed || ret_manifest->marks.failed)
        err = err_set(ERR_NO_MEMORY, "producers and marks");
    if (err == ERR_OK)
        err = cutoffs_copy(&job->cutoffs, &ret_manifest->cutoffs);
    if (err != ERR_OK)
        manifest_fini(ret_manifest);
    return err;
}

static enum err take_cleans(struct seal_job *job, const struct seal_order *order,
                            struct manifest *manifest)
{
    if (order->cleans_left == 0)
        return ERR_OK;
    job->cleaned = malloc(order->cleans_left * sizeof *job->cleaned);
    if (job->cleaned == NULL)
        return err_set(ERR_NO_MEMORY, "%u clean segments", order->cleans_left);
    return compact_order_clean(manifest, *order, job->last_index, job->cleaned,
                               &job->cleaned_count);
}

static enum err change_segments(struct seal_job *job, struct manifest *manifest)
{
    struct rules rules = {0};
    struct seal_order order;
    enum err err = seal_order_read(job->order, &order);

    CHECK(err == ERR_OK); /* The order was read before, when it was applied. */
    if (order.upgrades && manifest->compactions.upgraded_from == 0)
        manifest->compactions.upgraded_from = manifest->next_segment;
    if (order.sparse && manifest->compactions.sparse_from == 0)
        manifest->compactions.sparse_from = manifest->next_segment;
    err = rules_init(job, manifest, &rules);
    if (err == ERR_OK)
        err = compact_order_drop(manifest, order, rules.rules, &job->dropped, &job->dropped_count);
    if (err == ERR_OK)
        err = take_cleans(job, &order, manifest);
    if (err == ERR_OK)
        err = compact_order_take(manifest, order, job->last_index, rules.rules);
    if (err == ERR_OK)
        err = write_segments(job, &rules, manifest);
    if (err == ERR_OK)
        err = manifest_keep_tombstones(manifest, &rules.databases, &job->tombstones,
                                       &manifest->tombstones);
    rules_fini(&rules);
    return err;
}

static enum err write_all(struct seal_job *job, struct manifest *manifest)
{
    enum err err = change_segments(job, manifest);

    if (err == ERR_OK && FAULT("seal.catalog"))
        err = err_set(ERR_IO, "injected before the catalog");
    if (err == ERR_OK)
        err = write_catalog(job, manifest);
    if (err == ERR_OK && FAULT("seal.manifest"))
        err = err_set(ERR_IO, "injected before the manifest");
    if (err == ERR_OK)
        err = compactions_copy(&manifest->compactions, &job->compactions);
    if (err != ERR_OK)
        return err;
    manifest->sealed_index = job->last_index;
    manifest->chain = job->chain;
    manifest->rows = job->rows;
    manifest->points = job->points;
    return ERR_OK;
}

/* Replace the manifest on the disk and in memory. Other threads read it under the lock:
 * store_damage.h. */
static enum err replace_manifest(struct seal_job *job, struct manifest *manifest)
{
    struct sealer *sealer = job->sealer;
    enum err err;

    (void)pthread_mutex_lock(&sealer->lock);
    err = seal_save_manifest(sealer, manifest);
    if (err == ERR_OK) {
        job->manifest_bytes = sealer->spares[0].written + sealer->spares[1].written;
        take_run(sealer, job->change.run, &sealer->manifest.catalog, &manifest->catalog);
        manifest_fini(&sealer->manifest);
        sealer->manifest = *manifest;
    }
    (void)pthread_mutex_unlock(&sealer->lock);
    return err;
}

static enum err seal_one(struct seal_job *job)
{
    struct sealer *sealer = job->sealer;
    struct manifest manifest;
    enum err err = copy_manifest(job, &manifest);

    CHECK(!job->sealed);
    CHECK(job->last_index > sealer->manifest.sealed_index);
    if (err != ERR_OK)
        return err;
    forget_results(job);
    err = write_all(job, &manifest);
    if (err == ERR_OK)
        err = replace_manifest(job, &manifest);
    if (err != ERR_OK) {
        manifest_fini(&manifest);
        return err_wrap(err, "shard %u: sealing log index %" PRIu64 " to %" PRIu64,
                        sealer->manifest.shard, sealer->manifest.sealed_index + 1, job->last_index);
    }
    job->sealed = true;
    /* The tombstones that remain are some of the old ones, so the buffer is large enough. */
    bytes_clear(&job->tombstones);
    bytes_put(&job->tombstones, manifest.tombstones.data, manifest.tombstones.size);
    return ERR_OK;
}

enum err seal_run(struct seal_job *job)
{
    while (!job->sealed) {
        struct seal_job *oldest = job;
        enum err err;

        while (oldest->before != NULL && !oldest->before->sealed)
            oldest = oldest->before;
        err = seal_one(oldest);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

bool seal_drops_rows(const struct seal_job *job)
{
    for (; job != NULL && !job->sealed; job = job->before) {
        struct seal_database database;
        struct seal_order order;

        CHECK(seal_order_read(job->order, &order) == ERR_OK); /* It was, when it was applied. */
        if (order.empties_left > 0)
            return true;
        while (seal_order_next(&order, &database))
            if (database.drop != 0 || database.cutoff_ns != INT64_MIN)
                return true;
    }
    return false;
}
