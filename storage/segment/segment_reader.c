#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_format.h"
#include "storage/segment/segment_internal.h"

/* The cache closes an evicted file after it has unlocked. By then another thread may have freed the
 * segment, and the disk of a head segment with it, so this does not point to either. */
struct open_file {
    struct segment_cache_item item;
    void (*close)(struct file *file);
    struct file *file;
};

static _Atomic uint32_t damaged_count; /* Segments of this process that are flagged. */

/* Readers have the segment as const, since its contents stay the same. */
static struct segment *writable(const struct segment *segment)
{
    return (struct segment *)(uintptr_t)segment;
}

/* A sector that cannot be read is damage as well. A lack of memory or descriptors is not. */
static enum err judge(const struct segment *segment, enum err err)
{
    if (err == ERR_CORRUPT || err == ERR_IO)
        segment_set_damaged(segment);
    return err;
}

/* ---- Holding ------------------------------------------------------------------------------- */

static void close_file(struct segment_cache_item *item)
{
    struct open_file *open = (struct open_file *)item;

    open->close(open->file);
    free(open);
}

/* Check a file, put it into the cache and hold it. After an error it is closed. */
static enum err take_file(struct segment *segment, struct file *file, struct open_file **ret_open)
{
    struct open_file *open = malloc(sizeof *open);
    enum err err;

    if (open == NULL) {
        segment->disk->close(file);
        return err_set(ERR_NO_MEMORY, "an open file");
    }
    *open = (struct open_file){
        {.kind = SEGMENT_CACHE_FILES, .weight = 1, .drop = close_file}, segment->disk->close, file};
    err = segment_recognize(segment, file);
    if (err == ERR_OK)
        *ret_open = (struct open_file *)segment_cache_put(&segment->file, &open->item);
    else
        close_file(&open->item);
    return err;
}

static enum err hold_file(struct segment *segment, struct open_file **ret_open)
{
    const struct disk *disk = segment->disk;
    struct file *file = NULL;
    enum err err;

    *ret_open = (struct open_file *)segment_cache_hold(&segment->file);
    if (*ret_open != NULL)
        return ERR_OK;
    err = disk->open(disk->ctx, segment->path, segment->once ? FILE_ONCE : FILE_READ, &file);
    if (err == ERR_NOT_FOUND)
        return err_set(ERR_CORRUPT, "missing; the manifest lists %" PRIu64 " rows in it",
                       segment->info.rows);
    return err == ERR_OK ? take_file(segment, file, ret_open) : err;
}

static void remember(struct segment *segment, const struct segment_directory *directory)
{
    uint32_t id_min = UINT32_MAX, id_max = 0;

    for (uint32_t i = 0; i < segment->info.groups; i++) {
        id_min = min_u32(id_min, directory->groups[i].series_min);
        id_max = max_u32(id_max, directory->groups[i].series_max);
    }
    atomic_store_explicit(&segment->series_min, id_min, memory_order_relaxed);
    atomic_store_explicit(&segment->series_max, id_max, memory_order_relaxed);
    atomic_store_explicit(&segment->layout_hash, directory->layout_hash, memory_order_relaxed);
}

bool segment_may_have_series(const struct segment *segment, uint32_t id_min, uint32_t id_max)
{
    return id_max >= atomic_load_explicit(&segment->series_min, memory_order_relaxed) &&
           id_min <= atomic_load_explicit(&segment->series_max, memory_order_relaxed);
}

static enum err hold_directory(struct segment *segment)
{
    struct segment_cache_item *directory = NULL;
    struct open_file *open;
    enum err err;

    if (segment_cache_hold(&segment->directory) != NULL)
        return ERR_OK;
    err = hold_file(segment, &open);
    if (err != ERR_OK)
        return err;
    err = segment_read_directory(segment, open->file, &directory);
    segment_cache_release(&open->item);
    if (err == ERR_OK)
        remember(segment,
                 (struct segment_directory *)segment_cache_put(&segment->directory, directory));
    return err == ERR_END ? err_set(ERR_CORRUPT, "the file was truncated") : err;
}

enum err segment_hold(const struct segment *segment)
{
    enum err err = hold_directory(writable(segment));

    if (err != ERR_OK)
        return judge(segment, err_wrap(err, "%s", segment->path));
    (void)segment_ref(writable(segment));
    return ERR_OK;
}

void segment_release(const struct segment *segment)
{
    if (segment == NULL)
        return;
    segment_cache_release(segment->directory);
    segment_unref(writable(segment));
}

/* ---- Opening ------------------------------------------------------------------------------- */

static enum err new_at(const struct disk *disk, const char *path, uint32_t shard,
                       const struct segment_info *info, struct segment **ret_segment)
{
    size_t path_size = strlen(path) + 1;
    struct segment *segment = calloc(1, sizeof *segment + path_size);

    if (segment == NULL)
        return err_set(ERR_NO_MEMORY, "a segment");
    atomic_init(&segment->refs, 1);
    atomic_init(&segment->series_min, 0);
    atomic_init(&segment->series_max, UINT32_MAX);
    atomic_init(&segment->layout_hash, 0);
    atomic_init(&segment->clean_index, info->clean_index);
    segment->disk = disk;
    segment->info = *info;
    segment->shard = shard;
    memcpy(segment->path, path, path_size);
    *ret_segment = segment;
    return ERR_OK;
}

enum err segment_new(const struct disk *disk, const char *dir, uint32_t shard,
                     const struct segment_info *info, struct segment **ret_segment)
{
    char name[SEGMENT_NAME_SIZE], path[SEGMENT_PATH_SIZE];

    segment_name(info->number, name);
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return new_at(disk, path, shard, info, ret_segment);
}

/* The end of opening: hold the directory, or add the file's name to an error. */
static enum err opened(struct segment *segment, enum err err, struct segment **ret_segment)
{
    if (err == ERR_OK)
        err = hold_directory(segment);
    if (err != ERR_OK) {
        err = err_wrap(err, "%s", segment->path);
        segment_unref(segment);
        return err;
    }
    *ret_segment = segment;
    return ERR_OK;
}

enum err segment_open(const struct disk *disk, const char *dir, uint32_t shard,
                      const struct segment_info *info, struct segment **ret_segment)
{
    struct segment *segment = NULL;
    enum err err = segment_new(disk, dir, shard, info, &segment);

    return err == ERR_OK ? opened(segment, ERR_OK, ret_segment) : err;
}

enum err segment_open_idle(const struct disk *disk, const char *dir, uint32_t shard,
                           const struct segment_info *info, struct segment **ret_segment)
{
    enum err err = segment_open(disk, dir, shard, info, ret_segment);

    if (err == ERR_OK)
        segment_cache_release((*ret_segment)->directory);
    return err;
}

enum err segment_open_at(const struct disk *disk, const char *path, uint32_t shard,
                         const struct segment_info *info, struct segment **ret_segment)
{
    struct segment *segment = NULL;
    struct open_file *open;
    enum err err = new_at(disk, path, shard, info, &segment);

    return err == ERR_OK ? opened(segment, hold_file(segment, &open), ret_segment) : err;
}

enum err segment_open_again(const struct segment *segment, struct segment **ret_segment)
{
    struct segment_info info = segment->info;
    struct segment *again = NULL;
    enum err err;

    info.clean_index = segment_clean_index(segment);
    err = new_at(segment->disk, segment->path, segment->shard, &info, &again);
    if (err != ERR_OK)
        return err;
    again->once = true;
    return opened(again, ERR_OK, ret_segment);
}

enum err segment_open_alone(const struct disk *disk, const char *path, bool salvage,
                            uint32_t *ret_shard, struct segment **ret_segment)
{
    struct segment *segment = NULL;
    struct open_file *open;
    struct file *file;
    enum err err = new_at(disk, path, 0, &(struct segment_info){0}, &segment);

    if (err == ERR_OK)
        err = disk->open(disk->ctx, path, FILE_READ, &file);
    if (err != ERR_OK) {
        segment_unref(segment);
        return err; /* The detail already names the file. */
    }
    segment->salvage = salvage;
    err = segment_describe(segment, file);
    if (err == ERR_OK)
        err = take_file(segment, file, &open);
    else
        disk->close(file);
    err = opened(segment, err, ret_segment);
    if (err == ERR_OK)
        *ret_shard = (*ret_segment)->shard;
    return err;
}

struct segment *segment_ref(struct segment *segment)
{
    (void)atomic_fetch_add_explicit(&segment->refs, 1, memory_order_relaxed);
    return segment;
}

void segment_unref(struct segment *segment)
{
    uint32_t before;

    if (segment == NULL)
        return;
    /* Release: this thread has finished reading. Acquire, for the thread that frees: so have all
     * others. */
    before = atomic_fetch_sub_explicit(&segment->refs, 1, memory_order_acq_rel);
    CHECK(before >= 1);
    if (before > 1)
        return;
    segment_cache_forget(&segment->file);
    segment_cache_forget(&segment->directory);
    if (segment_is_damaged(segment))
        (void)atomic_fetch_sub_explicit(&damaged_count, 1, memory_order_relaxed);
    if (segment->condemned)
        segment_remover_take(segment);
    else
        free(segment);
}

/* ---- Looking ------------------------------------------------------------------------------- */

const struct segment_info *segment_info(const struct segment *segment)
{
    return &segment->info;
}

uint32_t segment_groups(const struct segment *segment)
{
    return segment->info.groups;
}

static const struct segment_directory *directory_of(const struct segment *segment)
{
    CHECK(segment->directory != NULL);
    return (const struct segment_directory *)segment->directory;
}

bool segment_has_intact_directory(const struct segment *segment)
{
    return directory_of(segment)->is_intact;
}

const struct segment_group *segment_group(const struct segment *segment, uint32_t at)
{
    CHECK(at < segment_groups(segment));
    return &directory_of(segment)->groups[at];
}

const struct segment_table *segment_table(const struct segment *segment, uint32_t group)
{
    return &directory_of(segment)->tables[segment_group(segment, group)->table];
}

enum err segment_read(const struct segment *segment, uint64_t offset, void *ret_bytes, size_t size)
{
    struct open_file *open;
    enum err err = hold_file(writable(segment), &open);

    if (err != ERR_OK)
        return judge(segment, err_wrap(err, "%s", segment->path));
    err = segment->disk->read(open->file, offset, ret_bytes, size);
    segment_cache_release(&open->item);
    if (err == ERR_END)
        err = err_set(ERR_CORRUPT, "%s: offset %" PRIu64 ": the file was truncated", segment->path,
                      offset);
    return judge(segment, err);
}

/* Relaxed, because no other memory depends on the flag. */
void segment_set_damaged(const struct segment *segment)
{
    if (!atomic_exchange_explicit(&writable(segment)->corrupt, true, memory_order_relaxed))
        (void)atomic_fetch_add_explicit(&damaged_count, 1, memory_order_relaxed);
}

bool segment_any_damaged(void)
{
    return atomic_load_explicit(&damaged_count, memory_order_relaxed) > 0;
}

bool segment_is_damaged(const struct segment *segment)
{
    return atomic_load_explicit(&segment->corrupt, memory_order_relaxed);
}

/* Relaxed, because an older value is right as well: see CLEAN in segment.h. */
uint64_t segment_clean_index(const struct segment *segment)
{
    return atomic_load_explicit(&segment->clean_index, memory_order_relaxed);
}

void segment_set_clean_index(struct segment *segment, uint64_t index)
{
    atomic_store_explicit(&segment->clean_index, index, memory_order_relaxed);
}

struct segment_proof segment_proof(const struct segment *segment)
{
    return segment->proof;
}

void segment_set_proof(struct segment *segment, struct segment_proof proof)
{
    segment->proof = proof;
}

const char *segment_path(const struct segment *segment)
{
    return segment->path;
}
