/*
 * Adds years of history to the shard of a stopped node, for bench_years.py:
 *
 *     bench.years SHARD_DIR DAYS SPAN_DAYS
 *
 * The first series of each database gets a row for each hour of the DAYS days before its first
 * segment. The integer field "v" is the number of that hour since 1970. The days of each past span
 * of SPAN_DAYS share a segment, as after compaction.
 *
 * A node needs minutes to seal and merge that many days, so this program writes the segments
 * directly and syncs nothing.
 */
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/seal_order.h"
#include "storage/compaction/manifest.h"
#include "storage/segment/segment_writer.h"

enum { DATABASES_MAX = 64, HOURS_PER_DAY = 24 };

#define DAY_NS  SEAL_WINDOW_DEFAULT_NS
#define HOUR_NS (DAY_NS / HOURS_PER_DAY)

static struct disk disk;

static void must(enum err err)
{
    if (err == ERR_OK)
        return;
    (void)fprintf(stderr, "bench.years: %s\n", err_detail());
    exit(1);
}

static enum err no_sync(struct file *file)
{
    (void)file;
    return ERR_OK;
}

static enum err no_sync_dir(void *ctx, const char *path)
{
    (void)ctx, (void)path;
    return ERR_OK;
}

/* Add a segment with the days from `first` up to `end`, as if sealed at log index `index`. */
static void add_days(struct manifest *manifest, const char *dir, const struct segment *model,
                     int64_t first, int64_t end, uint64_t index)
{
    static const struct segment_field field = {{"v", 1}, FIELD_INT};
    const struct segment_table table = {segment_table(model, 0)->number, 1, &field};
    struct segment_info info = {
        .number = manifest->next_segment++, .first_index = index, .last_index = index};
    struct segment_writer *writer;

    must(segment_writer_new(&disk, dir, manifest->shard, &info, SEGMENT_VERSION,
                            COLUMN_CODEC_DICTIONARIES, &writer));
    must(segment_writer_table(writer, &table, SEGMENT_FORM_BITS));
    must(segment_writer_series(writer, segment_group(model, 0)->series_min,
                               (uint64_t)(end - first) * HOURS_PER_DAY));
    for (int64_t hour = first * HOURS_PER_DAY; hour < end * HOURS_PER_DAY; hour++) {
        const uint64_t row[] = {(uint64_t)(hour * HOUR_NS), 1, (uint64_t)hour};

        must(segment_writer_rows(writer, row, (const char *[]){NULL}, 1));
    }
    must(segment_writer_end_table(writer));
    must(segment_writer_finish(writer, &info));
    segment_writer_free(writer);
    info.clean_index = manifest->sealed_index;
    info.database = segment_info(model)->database;
    info.window_first_ns = first * DAY_NS;
    info.window_last_ns = end * DAY_NS - 1;
    info.bound_ns = info.time_max_ns;
    must(manifest_add(manifest, &info));
}

/* The history is spread over the log indexes before the models, so that log order follows time. */
static void add_history(struct manifest *manifest, const char *dir, struct segment *const *models,
                        int64_t days, int64_t span_days)
{
    int64_t today = manifest->segments[0].window_first_ns / DAY_NS;
    uint64_t indexes = manifest->segments[0].last_index - 1;

    for (int64_t first = today - days, end; first < today; first = end) {
        uint64_t index = 1 + indexes * (uint64_t)(first - today + days) / (uint64_t)days;

        end = (first / span_days + 1) * span_days;
        if (end > today)
            end = first + 1;
        for (uint32_t i = 0; i < DATABASES_MAX; i++)
            if (models[i] != NULL)
                add_days(manifest, dir, models[i], first, end, index);
    }
}

int main(int argc, char **argv)
{
    struct segment *models[DATABASES_MAX] = {0};
    int64_t days = argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    int64_t span_days = argc == 4 ? strtol(argv[3], NULL, 10) : 0;
    struct manifest manifest;

    if (days < 1 || span_days < 1) {
        (void)fprintf(stderr, "usage: bench.years SHARD_DIR DAYS SPAN_DAYS\n");
        return 2;
    }
    disk = *disk_system();
    disk.sync = no_sync;
    disk.sync_dir = no_sync_dir;
    must(manifest_load_any(&disk, argv[1], &manifest));
    CHECK(manifest.segment_count > 0);
    for (uint32_t i = 0; i < manifest.segment_count; i++) {
        const struct segment_info *info = &manifest.segments[i];

        CHECK(info->database < DATABASES_MAX);
        if (models[info->database] == NULL)
            must(segment_open(&disk, argv[1], manifest.shard, info, &models[info->database]));
    }
    add_history(&manifest, argv[1], models, days, span_days);
    if (manifest.segment_count >= MANIFEST_SLOTS_FROM) /* The seals would have added them. */
        manifest.slots = MANIFEST_SLOTS_MIN;
    must(manifest_save(&manifest, &disk, argv[1]));
    for (uint32_t i = 0; i < DATABASES_MAX; i++)
        segment_unref(models[i]);
    manifest_fini(&manifest);
    return 0;
}
