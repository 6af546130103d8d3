#include "storage/catalog/catalog_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/crc32c.h"
#include "storage/base/metric.h"
#include "storage/base/turnstile.h"
#include "storage/catalog/catalog_build.h"

enum { PATH_SIZE = 4096, WINDOW = 1 << 20 };

/* ---- Which files --------------------------------------------------------------------------- */

uint32_t catalog_files_series(const struct catalog_files *files)
{
    uint32_t series = 0;

    for (uint32_t i = 0; i < files->count; i++)
        series += files->files[i].count;
    return series;
}

uint32_t catalog_files_end(const struct catalog_files *files)
{
    return catalog_files_series(files) + files->forgotten;
}

static uint64_t end_of(const struct catalog_file_info *info)
{
    return (uint64_t)info->first + info->count + info->holes;
}

void catalog_files_encode(const struct catalog_files *files, struct bytes *out)
{
    bytes_put_u32(out, files->count);
    for (uint32_t i = 0; i < files->count; i++) {
        bytes_put_u32(out, files->files[i].first);
        bytes_put_u32(out, files->files[i].count);
        bytes_put_u64(out, files->files[i].size);
        bytes_put_u32(out, files->files[i].crc);
        if (files->forgotten > 0) {
            bytes_put_u32(out, files->files[i].holes);
            bytes_put_u32(out, files->files[i].forgotten);
        }
    }
    if (files->forgotten > 0) {
        bytes_put_u32(out, files->forgotten);
        bytes_put_u32(out, files->table_end);
    }
}

/* Ranges and names ascend, and no more ids are missing than were forgotten. */
static enum err check_order(const struct catalog_files *files)
{
    uint64_t end = 0, series = 0;
    uint32_t forgotten = 0;

    for (uint32_t i = 0; i < files->count; i++) {
        const struct catalog_file_info *info = &files->files[i];

        series += info->count;
        if (info->first < end || info->count == 0 || info->forgotten < forgotten ||
            end_of(info) - series > info->forgotten)
            return err_set(ERR_CORRUPT,
                           "file %u of %u of the catalog: does not follow the one before", i,
                           files->count);
        end = end_of(info);
        forgotten = info->forgotten;
    }
    if (forgotten > files->forgotten || series + files->forgotten > CATALOG_SERIES_MAX)
        return err_set(ERR_CORRUPT, "a catalog of %" PRIu64 " series and %u forgotten ones", series,
                       files->forgotten);
    return ERR_OK;
}

enum err catalog_files_decode(struct reader *reader, bool has_forgotten,
                              struct catalog_files *ret_files)
{
    struct catalog_files files = {.count = reader_u32(reader)};
    enum err err;

    if (files.count > CATALOG_FILES_MAX)
        return err_set(ERR_CORRUPT, "%u files of the catalog, at most %d are allowed", files.count,
                       CATALOG_FILES_MAX);
    for (uint32_t i = 0; i < files.count; i++) {
        struct catalog_file_info *info = &files.files[i];

        info->first = reader_u32(reader);
        info->count = reader_u32(reader);
        info->size = reader_u64(reader);
        info->crc = reader_u32(reader);
        if (has_forgotten) {
            info->holes = reader_u32(reader);
            info->forgotten = reader_u32(reader);
        }
    }
    if (has_forgotten) {
        files.forgotten = reader_u32(reader);
        files.table_end = reader_u32(reader);
    }
    if (reader->bad || has_forgotten != (files.forgotten > 0))
        return err_set(ERR_CORRUPT, "the list of %u files of the catalog is malformed",
                       files.count);
    err = check_order(&files);
    if (err == ERR_OK)
        *ret_files = files;
    return err;
}

enum err catalog_files_loaded(const struct catalog_files *files, struct catalog *catalog)
{
    if (files->forgotten == 0)
        return ERR_OK;
    return catalog_load_end(catalog, catalog_files_end(files), files->table_end);
}

uint64_t catalog_file_number(const struct catalog_file_info *info)
{
    return end_of(info) + info->forgotten;
}

void catalog_file_name_of(uint64_t number, char ret_name[CATALOG_FILE_NAME_SIZE])
{
    (void)snprintf(ret_name, CATALOG_FILE_NAME_SIZE, "%08" PRIu64 CATALOG_FILE_SUFFIX, number);
}

void catalog_file_name(const struct catalog_file_info *info, char ret_name[CATALOG_FILE_NAME_SIZE])
{
    catalog_file_name_of(catalog_file_number(info), ret_name);
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* Verify the checksums by reading the whole file. So an I/O error is reported here, and does not
 * raise a signal when the mapped file is used. */
static enum err verify(const struct disk *disk, struct file *file,
                       const struct catalog_run_header *header)
{
    size_t room = header->size < WINDOW ? (size_t)header->size : WINDOW;
    uint8_t *window = malloc(room);
    uint32_t crc = 0;
    enum err err = ERR_OK;

    if (window == NULL)
        return err_set(ERR_NO_MEMORY, "a window of %zu bytes", room);
    for (uint64_t at = sizeof *header; at < header->size && err == ERR_OK;) {
        uint64_t left = header->size - at;
        size_t part = left < room ? (size_t)left : room;

        err = disk->read(file, at, window, part);
        if (err == ERR_OK)
            crc = crc32c(crc, window, part);
        at += part;
    }
    free(window);
    if (err == ERR_OK && crc != header->body_crc)
        err = err_set(ERR_CORRUPT, "offset %zu to the end: bad checksum", sizeof *header);
    return err;
}

static enum err check_file(const struct disk *disk, struct file *file, uint32_t shard,
                           const struct catalog_file_info *info)
{
    struct catalog_run_header header;
    uint64_t size = 0;
    enum err err = disk->size(file, &size);

    if (err != ERR_OK)
        return err;
    if (size != info->size || size < sizeof header)
        return err_set(ERR_CORRUPT,
                       "the file has %" PRIu64 " bytes, but the manifest says %" PRIu64, size,
                       info->size);
    err = disk->read(file, 0, &header, sizeof header);
    if (err == ERR_OK)
        err = catalog_run_check(&header, size, shard);
    if (err == ERR_OK && (header.crc != info->crc || header.first != info->first ||
                          header.count != info->count || header.holes != info->holes))
        err =
            err_set(ERR_CORRUPT, "offset 0: a valid catalog file, but not the one in the manifest");
    return err == ERR_OK ? verify(disk, file, &header) : err;
}

static enum err open_file(const struct disk *disk, struct file *file, uint32_t shard,
                          const struct catalog_file_info *info, struct catalog_run **ret_run)
{
    const void *bytes = NULL;
    enum err err = check_file(disk, file, shard, info);

    if (err == ERR_OK)
        err = disk->map(file, info->size, &bytes);
    return err == ERR_OK ? catalog_run_open(bytes, info->size, shard, disk, ret_run) : err;
}

enum err catalog_file_verify(const struct disk *disk, const char *path, uint32_t shard,
                             const struct catalog_file_info *info)
{
    struct file *file;
    enum err err = disk->open(disk->ctx, path, FILE_READ, &file);

    if (err == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "%s: missing; the manifest lists %u series in it", path,
                       info->count);
    if (err != ERR_OK)
        return err;
    err = check_file(disk, file, shard, info);
    disk->close(file);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", path);
}

enum err catalog_file_open(const struct disk *disk, const char *dir, uint32_t shard,
                           const struct catalog_file_info *info, struct catalog_run **ret_run)
{
    char name[CATALOG_FILE_NAME_SIZE];
    char path[PATH_SIZE];
    struct file *file;
    enum err err;

    catalog_file_name(info, name);
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    err = disk->open(disk->ctx, path, FILE_READ, &file);
    if (err == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "%s: missing; the manifest lists %u series in it", path,
                       info->count);
    if (err != ERR_OK)
        return err;
    err = open_file(disk, file, shard, info, ret_run);
    disk->close(file);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", path);
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* A change of the files: the first `kept` stay, and the others become one with the new series. */
struct rewrite {
    const struct catalog_file_options *options;
    const struct catalog_view *view;
    uint32_t forgotten; /* All ids that the view lacks or has forgotten. */
    uint32_t kept;
    uint32_t series; /* Those of the new file; 0: there is none. */
};

static struct rewrite rewrite_of(const struct catalog_file_options *options,
                                 const struct catalog_view *view)
{
    return (struct rewrite){.options = options,
                            .view = view,
                            .forgotten = view->count - view->series + catalog_view_pending(view)};
}

/* How many series of a file the view has not forgotten. Its pending ones may include some that an
 * earlier seal has already removed from the file. */
static uint32_t count_remaining(const struct catalog_view *view,
                                const struct catalog_file_info *info)
{
    uint32_t end = catalog_view_seek(view, (uint32_t)end_of(info)), series = 0;

    for (uint32_t position = catalog_view_seek(view, info->first); position < end; position++)
        series += !catalog_view_is_forgotten(view, position);
    return series;
}

static void plan(struct rewrite *rewrite, const struct catalog_files *files)
{
    const struct catalog_file_info *infos = files->files;
    uint32_t kept = files->count, left = rewrite->forgotten - files->forgotten;
    uint64_t series = rewrite->view->count - catalog_files_end(files);

    while (left > 0) {
        uint32_t remaining;

        CHECK(kept > 0); /* Only series that were sealed are forgotten. */
        remaining = count_remaining(rewrite->view, &infos[--kept]);
        left -= infos[kept].count - remaining;
        series += remaining;
    }
    while (series > 0 && kept > 0 &&
           (infos[kept - 1].count < rewrite->options->small ||
            infos[kept - 1].count < CATALOG_FILE_GROWTH * series))
        series += infos[--kept].count;
    rewrite->kept = kept;
    rewrite->series = (uint32_t)series;
}

static enum err write_runs(const struct rewrite *rewrite, const char *path,
                           struct catalog_run *const *runs, uint32_t count,
                           struct catalog_run_header *ret_header)
{
    const struct catalog_file_options *options = rewrite->options;
    const struct disk *disk = options->disk;
    struct catalog_merge merge = {.runs = runs,
                                  .count = count,
                                  .shard = options->shard,
                                  .view = rewrite->forgotten > 0 ? rewrite->view : NULL,
                                  .cancel = options->cancel};
    struct file *file;
    enum err err = disk->open(disk->ctx, path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &file);

    if (err != ERR_OK)
        return err;
    if (count == 1 && merge.view == NULL && runs[0]->header.shard == options->shard) {
        *ret_header = runs[0]->header;
        err = disk->write(file, 0, runs[0]->bytes, (size_t)runs[0]->header.size);
    } else {
        err = catalog_merge(&merge, disk, file, ret_header);
    }
    if (err == ERR_OK)
        err = disk->sync(file);
    disk->close(file);
    return err;
}

static enum err write_file(const struct rewrite *rewrite, struct catalog_run *const *runs,
                           uint32_t count, struct catalog_file_info *ret_info)
{
    const struct disk *disk = rewrite->options->disk;
    const char *dir = rewrite->options->dir;
    uint32_t first = runs[0]->header.first, end = catalog_run_end(&runs[count - 1]->header);
    struct catalog_file_info info = {.first = first,
                                     .count = rewrite->series,
                                     .holes = end - first - rewrite->series,
                                     .forgotten = rewrite->forgotten};
    struct catalog_run_header header;
    char name[CATALOG_FILE_NAME_SIZE];
    char path[PATH_SIZE], temporary[PATH_SIZE];
    struct err_note note;
    enum err err;

    catalog_file_name(&info, name);
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    (void)snprintf(temporary, sizeof temporary, "%s/%s.tmp", dir, name);
    err = write_runs(rewrite, temporary, runs, count, &header);
    if (err == ERR_OK)
        err = disk->rename(disk->ctx, temporary, path);
    if (err != ERR_OK) {
        err_save(&note, err);
        (void)disk->remove(disk->ctx, temporary); /* If it stays, the next start removes it. */
        return err_wrap(err_restore(&note), "%s", path);
    }
    metric_add(METRIC_WRITTEN_CATALOG, header.size);
    info.size = header.size;
    info.crc = header.crc;
    *ret_info = info;
    return disk->sync_dir(disk->ctx, dir);
}

/* Merge the files after the kept ones, and the new series, into one. */
static enum err write_run(const struct rewrite *rewrite, const struct catalog_files *files,
                          struct catalog_run *const *runs, struct catalog_file_info *ret_info)
{
    const struct catalog_file_options *options = rewrite->options;
    struct catalog_run *inputs[CATALOG_FILES_MAX + 1], *built = NULL;
    uint32_t first_new = catalog_files_end(files), count = 0;
    enum err err = ERR_OK;

    CHECK(rewrite->kept < CATALOG_FILES_MAX);
    for (uint32_t i = rewrite->kept; i < files->count; i++) {
        inputs[count++] = runs[i];
        err = catalog_run_verify(runs[i]);
        if (err != ERR_OK)
            return err_wrap(err, "%s: the run of the catalog to series %u", options->dir,
                            catalog_run_end(&runs[i]->header));
    }
    if (first_new < rewrite->view->count) {
        err = catalog_build(rewrite->view, first_new, rewrite->view->count, options->shard,
                            options->cancel, &built);
        inputs[count++] = built;
    }
    if (err == ERR_OK)
        err = write_file(rewrite, inputs, count, ret_info);
    catalog_run_unref(built);
    return err;
}

/* Keep the first files, and append the new one if there is any. */
static void change_files(const struct rewrite *rewrite, const struct catalog_file_info *info,
                         struct catalog_files *files)
{
    memset(files->files + rewrite->kept, 0, (files->count - rewrite->kept) * sizeof *info);
    files->count = rewrite->kept;
    if (rewrite->series > 0)
        files->files[files->count++] = *info;
    files->forgotten = rewrite->forgotten;
    files->table_end = rewrite->forgotten > 0 ? rewrite->view->table_end : 0;
    CHECK(catalog_files_end(files) == rewrite->view->count);
}

enum err catalog_file_write(const struct catalog_file_options *options,
                            const struct catalog_view *view, struct catalog_files *files,
                            struct catalog_run *const *runs, struct catalog_change *ret_change)
{
    struct rewrite rewrite = rewrite_of(options, view);
    struct catalog_change change = {.first = catalog_files_end(files), .end = view->count};
    struct catalog_file_info info = {0};
    enum err err = ERR_OK;

    plan(&rewrite, files);
    if (rewrite.kept < files->count)
        change.first = files->files[rewrite.kept].first;
    if (rewrite.series > 0) {
        bool steps_aside = (uint64_t)rewrite.series + (rewrite.forgotten - files->forgotten) >=
                               CATALOG_FILE_LONG &&
                           turnstile_step_aside();

        err = write_run(&rewrite, files, runs, &info);
        if (err == ERR_OK)
            err =
                catalog_file_open(options->disk, options->dir, options->shard, &info, &change.run);
        if (steps_aside)
            turnstile_step_back();
    }
    if (err != ERR_OK)
        return err;
    change_files(&rewrite, &info, files);
    *ret_change = change;
    return ERR_OK;
}

enum err catalog_file_rewrite(const struct catalog_file_options *options,
                              const struct catalog_view *view, struct catalog_files *ret_files)
{
    struct rewrite rewrite = rewrite_of(options, view);
    struct catalog_run *runs[CATALOG_FILES_MAX];
    struct catalog_file_info info = {0};
    struct catalog_files files = {0};
    uint32_t count = 0;
    const struct catalog_part *parts = catalog_view_parts(view, &count);
    enum err err = ERR_OK;

    CHECK(catalog_view_part_size(view, --count) == 0);
    CHECK(count <= CATALOG_FILES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        CHECK(parts[i].run != NULL);
        runs[i] = parts[i].run;
    }
    rewrite.series = view->count - rewrite.forgotten;
    if (count > 0 && rewrite.series > 0)
        err = write_file(&rewrite, runs, count, &info);
    if (err != ERR_OK)
        return err;
    change_files(&rewrite, &info, &files);
    *ret_files = files;
    return ERR_OK;
}
