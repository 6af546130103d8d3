#include "storage/compaction/compact.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/metric.h"
#include "storage/catalog/database_map.h"
#include "storage/compaction/merge.h"
#include "storage/segment/segment.h"

enum {
    SPARE_BYTES = 256 * 1024 * 1024, /* Disk space that a compaction leaves to seals and the log. */
    PATH_SIZE = 4096,
};

/* Release the outputs from `count` on. */
static void keep_outputs(struct compact_job *job, uint32_t count)
{
    while (job->output_count > count) {
        struct compact_output *output = &job->outputs[--job->output_count];

        for (uint32_t i = 0; i < output->input_count; i++)
            segment_unref(output->inputs[i]);
        free(output->inputs);
        segment_unref(output->segment);
    }
}

void compact_job_free(struct compact_job *job)
{
    if (job == NULL)
        return;
    keep_outputs(job, 0);
    free(job->outputs);
    catalog_view_fini(&job->series);
    bytes_fini(&job->tombstones);
    free(job->replaced);
    compactions_fini(&job->compactions);
    free(job);
}

/* ---- Making -------------------------------------------------------------------------------- */

/* The inputs, opened once more, and their groups as sources of a merge. */
struct sources {
    struct segment **segments;
    uint32_t segment_count;
    struct snapshot_source *sources;
    uint32_t count;
};

/* If the merge found a segment damaged, flag it for all its readers. */
static void sources_fini(const struct compact_output *output, struct sources *sources)
{
    for (uint32_t i = 0; i < sources->segment_count; i++) {
        if (segment_is_damaged(sources->segments[i]))
            segment_set_damaged(output->inputs[i]);
        segment_unref(sources->segments[i]);
    }
    free(sources->segments);
    free(sources->sources);
}

static void add_groups(struct sources *sources, struct segment *segment)
{
    for (uint32_t i = 0; i < segment_groups(segment); i++)
        sources->sources[sources->count++] = snapshot_group(segment, i);
}

static enum err sources_init(const struct compact_output *output, struct sources *sources)
{
    size_t groups = 0;

    for (uint32_t i = 0; i < output->input_count; i++)
        groups += segment_groups(output->inputs[i]);
    sources->segments = calloc((size_t)output->input_count + 1, sizeof(struct segment *));
    sources->sources = malloc((groups + 1) * sizeof *sources->sources);
    if (sources->segments == NULL || sources->sources == NULL)
        return err_set(ERR_NO_MEMORY, "%zu groups of %u segments", groups, output->input_count);
    for (uint32_t i = 0; i < output->input_count; i++) {
        enum err err = segment_open_again(output->inputs[i], &sources->segments[i]);

        if (err == ERR_CORRUPT)
            segment_set_damaged(output->inputs[i]);
        if (err != ERR_OK)
            return err;
        sources->segment_count++;
        add_groups(sources, sources->segments[i]);
    }
    return ERR_OK;
}

static enum err check_room(const struct compact_job *job, const struct compact_output *output)
{
    uint64_t needed = SPARE_BYTES, free_bytes = 0, total = 0;
    enum err err = job->disk->free_bytes(job->disk->ctx, job->dir, &free_bytes, &total);

    for (uint32_t i = 0; i < output->input_count; i++)
        needed += segment_info(output->inputs[i])->size;
    if (err == ERR_OK && free_bytes < needed)
        err = err_set(ERR_DISK_FULL,
                      "%s: %" PRIu64 " MiB are free, but %" PRIu64
                      " MiB are needed, including %d reserved for other work",
                      job->dir, free_bytes >> 20, (needed >> 20) + 1, SPARE_BYTES >> 20);
    return err;
}

static enum err merge_inputs(const struct compact_job *job, const struct compact_output *output,
                             const struct sources *sources, struct segment_writer *writer)
{
    struct merge_filter filter = {
        .from_ns = output->cutoff_ns, .last_ns = INT64_MAX, .exact_fields = output->exact_fields};
    struct tombstone *tombstones = NULL;
    uint32_t count = 0;
    enum err err = tombstones_parse(&job->tombstones, UINT64_MAX, &tombstones, &count);

    if (err != ERR_OK)
        return err;
    /* Leave out the rows that deletes up to the order hide. If the clean index was raised since
     * then, later deletes count as well, but they hide no row of the new segment. */
    for (uint32_t i = 0; i < count; i++)
        filter.tombstone_count += tombstones[i].index <= output->info.clean_index;
    filter.later_count = count - filter.tombstone_count;
    filter.tombstones = tombstones;
    err = merge_sources(sources->sources, sources->count, &job->series, &filter, job->memory,
                        &job->control, writer);
    free(tombstones);
    if (err == ERR_OK && FAULT("compact.merge"))
        err = err_set(ERR_IO, "injected after a merge");
    return err;
}

/* Write the file and fill in `info`. If there are no rows, `info` stays as it is. */
static enum err make_file(const struct compact_job *job, const struct compact_output *output,
                          const struct sources *sources, struct segment_info *info)
{
    struct segment_info made = {
        .number = info->number, .first_index = info->first_index, .last_index = info->last_index};
    struct segment_writer *writer = NULL;
    bool empty = false;
    enum err err = segment_writer_new(job->disk, job->dir, job->shard, &made, output->version,
                                      COLUMN_CODEC_DICTIONARIES, &writer);

    if (err == ERR_OK)
        err = merge_inputs(job, output, sources, writer);
    if (err == ERR_OK)
        empty = segment_writer_count(writer) == 0;
    if (err == ERR_OK && !empty)
        err = segment_writer_finish(writer, &made);
    segment_writer_free(writer);
    if (err == ERR_OK && FAULT("compact.segment"))
        err = err_set(ERR_IO, "injected after a segment");
    if (err != ERR_OK || empty)
        return err;
    made.clean_index = info->clean_index;
    made.database = info->database;
    made.window_first_ns = info->window_first_ns;
    made.window_last_ns = info->window_last_ns;
    made.bound_ns = info->bound_ns;
    *info = made;
    return ERR_OK;
}

/* Remove the unfinished file. A finished one stays, because a manifest whose sync failed may name
 * it. */
static void remove_temporary(const struct compact_job *job, const struct compact_output *output)
{
    char name[SEGMENT_NAME_SIZE], path[PATH_SIZE];
    struct err_note note;

    err_save(&note, ERR_OK);
    segment_name(output->info.number, name);
    (void)snprintf(path, sizeof path, "%s/%s.tmp", job->dir, name);
    (void)job->disk->remove(job->disk->ctx, path); /* If it stays, the next start removes it. */
    (void)err_restore(&note);
}

static enum err make_output(const struct compact_job *job, struct compact_output *output)
{
    struct sources sources = {0};
    struct segment_info info = output->info;
    enum err err = check_room(job, output);

    CHECK(output->segment == NULL);
    if (err == ERR_OK)
        err = sources_init(output, &sources);
    if (err == ERR_OK)
        err = make_file(job, output, &sources, &info);
    sources_fini(output, &sources);
    if (err != ERR_OK || info.rows == 0)
        remove_temporary(job, output);
    if (err == ERR_OK && info.rows > 0)
        err = segment_open_idle(job->disk, job->dir, job->shard, &info, &output->segment);
    if (err != ERR_OK)
        return err_wrap(err, "shard %u: compacting into segment %" PRIu64 " from %u segments",
                        job->shard, output->info.number, output->input_count);
    output->info = info;
    metric_add(METRIC_WRITTEN_COMPACTED, info.size);
    return ERR_OK;
}

enum err compact_run(struct compact_job *job)
{
    for (uint32_t i = 0; i < job->output_count; i++) {
        enum err err = make_output(job, &job->outputs[i]);

        if (err != ERR_OK && i == 0)
            return err;
        if (err != ERR_OK) /* The next job meets the error again, and reports it. */
            keep_outputs(job, i);
    }
    return ERR_OK;
}

/* ---- Adopting ------------------------------------------------------------------------------ */

static enum err keep_tombstones(struct compact_job *job, const struct manifest *from,
                                struct manifest *manifest)
{
    struct database_map databases = {0};
    enum err err = database_map_extend(&databases, &job->series);

    if (err == ERR_OK && job->keeps_tombstones)
        err = cutoffs_copy(&from->tombstones, &manifest->tombstones);
    else if (err == ERR_OK)
        err = manifest_keep_tombstones(manifest, &databases, &from->tombstones,
                                       &manifest->tombstones);
    database_map_fini(&databases);
    if (err == ERR_OK)
        err = cutoffs_copy(&manifest->tombstones, &job->tombstones);
    return err;
}

/* Add the new segment to the manifest. If it has no rows, it stays in the list of compactions,
 * without inputs, until a seal command drops it. */
static enum err put_in_place(struct compact_output *output, struct manifest *manifest)
{
    struct compactions *waiting = &manifest->compactions;
    struct compaction *compaction = compactions_find(waiting, output->info.number);
    uint64_t *parts = NULL;
    uint32_t count = 0;
    enum err err;

    CHECK(compaction != NULL); /* compact_adopt() found it, and this is a copy. */
    CHECK(compaction->input_count > 0);
    err = compactions_parts(waiting, compaction, &parts, &count);
    if (err != ERR_OK)
        return err;
    output->info.clean_index = compaction->info.clean_index; /* It may have been raised since. */
    free(compaction->inputs);
    compaction->inputs = NULL;
    compaction->input_count = 0;
    compaction->exact_fields = false;
    /* The bound is the same on all replicas. The times of the inputs are not: they depend on which
     * inputs a replica has made. */
    compaction->info.time_min_ns = compaction->info.time_max_ns = compaction->info.bound_ns;
    if (output->segment != NULL) {
        compactions_remove(waiting, output->info.number);
        err = manifest_add(manifest, &output->info);
    }
    for (uint32_t i = 0; i < count; i++)
        /* Inputs that have no rows, or were not made here. */
        compactions_remove(waiting, parts[i]);
    free(parts);
    return err;
}

/* Find the outputs that are still wanted, and remove the files of the others. */
static void skip_dropped(struct compact_job *job)
{
    job->gone = true;
    for (uint32_t i = 0; i < job->output_count; i++) {
        struct compact_output *output = &job->outputs[i];

        output->adopted =
            compactions_find(&job->sealer->manifest.compactions, output->info.number) != NULL;
        job->gone &= !output->adopted;
        if (!output->adopted && output->segment != NULL)
            seal_remove_file(job->sealer, output->info.number, "");
    }
}

static enum err list_inputs(struct compact_job *job)
{
    size_t most = 0;

    for (uint32_t i = 0; i < job->output_count; i++)
        most += job->outputs[i].input_count;
    free(job->replaced);
    job->replaced_count = 0;
    job->replaced = malloc((most + 1) * sizeof *job->replaced);
    if (job->replaced == NULL)
        return err_set(ERR_NO_MEMORY, "%zu segments", most);
    for (uint32_t i = 0; i < job->output_count; i++) {
        const struct compact_output *output = &job->outputs[i];

        for (uint32_t n = 0; output->adopted && n < output->input_count; n++)
            job->replaced[job->replaced_count++] = segment_info(output->inputs[n])->number;
    }
    compactions_sort(job->replaced, job->replaced_count);
    return ERR_OK;
}

static enum err change_manifest(struct compact_job *job, struct manifest *manifest)
{
    const struct sealer *sealer = job->sealer;
    enum err err = ERR_OK;

    /* Removing all inputs at once takes a single pass over a large manifest. */
    manifest_remove(manifest, job->replaced, job->replaced_count);
    for (uint32_t i = 0; i < job->output_count && err == ERR_OK; i++)
        if (job->outputs[i].adopted)
            err = put_in_place(&job->outputs[i], manifest);
    bytes_put(&manifest->producers, sealer->manifest.producers.data,
              sealer->manifest.producers.size);
    if (err == ERR_OK && manifest->producers.failed)
        err = err_set(ERR_NO_MEMORY, "producers");
    if (err == ERR_OK)
        err = cutoffs_copy(&sealer->manifest.cutoffs, &manifest->cutoffs);
    if (err == ERR_OK)
        err = keep_tombstones(job, &sealer->manifest, manifest);
    compactions_fini(&job->compactions); /* Left by an attempt that failed. */
    if (err == ERR_OK)
        err = compactions_copy(&manifest->compactions, &job->compactions);
    if (err == ERR_OK && FAULT("compact.manifest"))
        err = err_set(ERR_IO, "injected before the manifest");
    return err;
}

/* Replace the manifest on the disk and in memory. Other threads read it under the lock:
 * store_damage.h. */
static enum err replace_manifest(struct compact_job *job, struct manifest *manifest)
{
    struct sealer *sealer = job->sealer;
    enum err err;

    (void)pthread_mutex_lock(&sealer->lock);
    err = seal_save_manifest(sealer, manifest);
    if (err == ERR_OK) {
        job->manifest_bytes = sealer->spares[0].written + sealer->spares[1].written;
        manifest_fini(&sealer->manifest);
        sealer->manifest = *manifest;
    }
    (void)pthread_mutex_unlock(&sealer->lock);
    return err;
}

enum err compact_adopt(struct compact_job *job)
{
    struct sealer *sealer = job->sealer;
    struct manifest manifest;
    enum err err;

    CHECK(!job->adopted);
    CHECK(!job->gone);
    skip_dropped(job);
    if (job->gone)
        return ERR_OK;
    err = list_inputs(job);
    if (err == ERR_OK)
        err = seal_copy_manifest(sealer, &manifest);
    if (err != ERR_OK)
        return err;
    err = change_manifest(job, &manifest);
    if (err == ERR_OK)
        err = replace_manifest(job, &manifest);
    if (err != ERR_OK) {
        manifest_fini(&manifest);
        return err_wrap(err, "shard %u: installing segment %" PRIu64, job->shard,
                        job->outputs[0].info.number);
    }
    job->sealed_index = manifest.sealed_index;
    job->adopted = true;
    metric_add(METRIC_SEGMENT_COMPACTED, job->replaced_count);
    return ERR_OK;
}
