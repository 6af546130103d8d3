#include "storage/store_repack.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/metric.h"
#include "storage/compaction/merge.h"
#include "storage/snapshot/head_segment.h"
#include "storage/store_internal.h"

#define FOLDER "(memory)" /* Errors name it as the folder of a head segment. */

struct repack_job {
    struct head_view blocks;     /* Owned: the blocks that no head segment has yet. */
    struct head_segment *newest; /* Counted. Those after result->older are merged, too. */
    struct head_segment *result; /* Counted. It has no segment unless the job has succeeded. */
    struct catalog_view series;  /* Owned. */
    uint32_t shard;
    size_t memory; /* Bytes for copied rows. */
    atomic_bool canceled;
};

/* ---- Planning ------------------------------------------------------------------------------ */

/* Whether a period has just ended in which the shard applied little enough for a repack. The totals
 * of the store are compared, so that applying a block costs nothing more. */
static bool is_quiet(struct store *store, uint64_t now_ms)
{
    struct store_repack *repack = &store->repack;
    uint64_t total = store->points + store->applied_index * STORE_REPACK_BLOCK_COST;
    uint64_t cost = total - repack->period_total;
    bool busy = cost > STORE_REPACK_QUIET_COST;

    if (!busy && now_ms - repack->period_ms < STORE_REPACK_QUIET_MS)
        return false;
    if (busy || repack->waits_ms == 0)
        repack->waits_ms = now_ms;
    repack->period_ms = now_ms;
    repack->period_total = total;
    return !busy && now_ms - repack->waits_ms >= cost * STORE_REPACK_MS_PER_COST;
}

static uint64_t cost_of(const struct head_block *blocks, uint32_t count)
{
    uint64_t cost = 0;

    for (uint32_t i = 0; i < count; i++)
        if (blocks[i].rows > 0)
            cost += (uint64_t)blocks[i].points + STORE_REPACK_BLOCK_COST;
    return cost;
}

static bool is_full(const struct head_segment *newest)
{
    uint32_t count = 0;

    for (; newest != NULL; newest = newest->older)
        count++;
    return count == HEAD_SEGMENTS_MAX;
}

/* An empty head segment for new blocks of this cost, after those that are not merged with them. A
 * merge needs memory for a second copy, so a segment that is too large for that stays as it is. */
static struct head_segment *plan_result(struct head_segment *newest, uint64_t cost,
                                        uint64_t size_max)
{
    struct head_segment *older = newest, *result;
    uint64_t bytes = 0;

    for (; older != NULL && older->cost < 2 * cost; older = older->older) {
        bytes += older->disk.file.size;
        if (bytes > size_max / 2)
            break;
        cost += older->cost;
    }
    if (is_full(older))
        return NULL;
    result = head_segment_new(older, size_max);
    if (result != NULL)
        result->cost = cost;
    return result;
}

struct repack_job *store_repack_begin(struct store *store, uint64_t now_ms, uint64_t bytes_max)
{
    struct store_repack *repack = &store->repack;
    struct head_segment *newest = repack->newest;
    uint64_t bytes = head_segment_bytes(newest), cost;
    const struct head_block *blocks;
    struct repack_job *job;
    uint32_t count;

    if (!is_quiet(store, now_ms) || repack->job != NULL || store->seals != NULL ||
        now_ms < repack->retry_ms || bytes >= bytes_max)
        return NULL;
    count = head_after(&store->head, newest != NULL ? segment_info(newest->segment)->last_index : 0,
                       &blocks);
    cost = cost_of(blocks, count);
    job = cost >= STORE_REPACK_COST_MIN ? calloc(1, sizeof *job) : NULL;
    if (job == NULL)
        return NULL;
    job->result = plan_result(newest, cost, bytes_max - bytes);
    if (job->result == NULL) {
        free(job);
        return NULL;
    }
    job->blocks = head_view_share(&(struct head_view){store->head.array, blocks, count});
    job->newest = head_segment_ref(newest);
    job->series = catalog_view(store->catalog);
    job->shard = store->options.shard;
    job->memory = store->options.compact_memory;
    atomic_init(&job->canceled, false);
    repack->job = job;
    repack->waits_ms = now_ms;
    return job;
}

/* ---- Building ------------------------------------------------------------------------------ */

/* List what is merged in log order, and find its range of log indexes. */
static enum err list_sources(const struct repack_job *job, struct bytes *sources,
                             struct segment_info *info)
{
    struct segment *merged[HEAD_SEGMENTS_MAX];
    uint32_t count = 0;
    enum err err = ERR_OK;

    info->first_index = job->blocks.blocks[0].index;
    info->last_index = job->blocks.blocks[job->blocks.count - 1].index;
    for (const struct head_segment *at = job->newest; at != job->result->older; at = at->older) {
        CHECK(count < HEAD_SEGMENTS_MAX);
        merged[count++] = at->segment;
        info->first_index = segment_info(at->segment)->first_index;
    }
    while (count > 0 && err == ERR_OK)
        err = snapshot_list_groups(merged[--count], CATALOG_NONE, sources);
    for (uint32_t i = 0; i < job->blocks.count; i++) {
        struct snapshot_source source = snapshot_block(&job->blocks.blocks[i]);

        if (source.rows > 0)
            bytes_put(sources, &source, sizeof source);
    }
    return err == ERR_OK && sources->failed ? err_set(ERR_NO_MEMORY, "a list of head blocks") : err;
}

enum err store_repack_run(struct repack_job *job)
{
    struct memory_disk *disk = &job->result->disk;
    struct segment_info info = {.number = 1};
    struct segment_writer *writer = NULL;
    struct bytes sources = {0};
    enum err err = list_sources(job, &sources, &info);

    if (err == ERR_OK)
        err = segment_writer_new(&disk->table, FOLDER, job->shard, &info, SEGMENT_VERSION,
                                 COLUMN_CODEC_DENSE, &writer);
    if (err == ERR_OK)
        err = merge_sources((const void *)sources.data,
                            (uint32_t)(sources.size / sizeof(struct snapshot_source)), &job->series,
                            NULL, job->memory, &(struct merge_control){.cancel = &job->canceled},
                            writer);
    if (err == ERR_OK)
        err = segment_writer_finish(writer, &info);
    segment_writer_free(writer);
    bytes_fini(&sources);
    if (err != ERR_OK)
        return err;
    memory_disk_shrink(disk);
    info.clean_index = info.last_index;
    return segment_open_idle(&disk->table, FOLDER, job->shard, &info, &job->result->segment);
}

/* ---- Ending -------------------------------------------------------------------------------- */

/* Relaxed, because nothing else is handed over with the flag. */
bool store_repack_is_canceled(const struct repack_job *job)
{
    return atomic_load_explicit(&job->canceled, memory_order_relaxed);
}

static void set_newest(struct store_repack *repack, struct head_segment *newest)
{
    metric_sub(METRIC_MEMORY_REPACKED, head_segment_bytes(repack->newest));
    metric_add(METRIC_MEMORY_REPACKED, head_segment_bytes(newest));
    head_segment_unref(repack->newest);
    repack->newest = head_segment_ref(newest);
}

void store_repack_done(struct store *store, struct repack_job *job, uint64_t now_ms)
{
    struct store_repack *repack = &store->repack;
    bool wanted = !store_repack_is_canceled(job);

    CHECK(repack->job == job);
    repack->job = NULL;
    if (wanted && job->result->segment != NULL) {
        CHECK(repack->newest == job->newest);
        set_newest(repack, job->result);
    } else if (wanted) {
        repack->retry_ms = now_ms + STORE_REPACK_RETRY_MS;
    }
    head_view_fini(&job->blocks);
    head_segment_unref(job->newest);
    head_segment_unref(job->result);
    catalog_view_fini(&job->series);
    free(job);
}

void store_repack_drop(struct store *store)
{
    struct store_repack *repack = &store->repack;

    if (repack->job != NULL)
        atomic_store_explicit(&repack->job->canceled, true, memory_order_relaxed);
    set_newest(repack, NULL);
}

static bool is_corrupt(const struct head_segment *newest)
{
    for (; newest != NULL; newest = newest->older)
        if (segment_is_damaged(newest->segment))
            return true;
    return false;
}

void store_repack_trim(struct store *store, uint64_t now_ms, uint64_t bytes_max)
{
    struct store_repack *repack = &store->repack;

    if (store_repack_bytes(store) > bytes_max || (bytes_max == 0 && repack->job != NULL) ||
        is_corrupt(repack->newest)) {
        store_repack_drop(store);
        repack->retry_ms = now_ms + STORE_REPACK_RETRY_MS;
    }
}

uint64_t store_repack_bytes(const struct store *store)
{
    return head_segment_bytes(store->repack.newest);
}
