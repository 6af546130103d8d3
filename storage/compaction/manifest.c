#include "storage/compaction/manifest.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/crc32c.h"
#include "storage/base/metric.h"
#include "storage/block/tombstone.h"
#include "storage/disk/twin.h"
#include "storage/snapshot/cutoffs.h"
#include "storage/snapshot/marks.h"
#include "storage/snapshot/retired.h"

enum {
    CRC_AT = 4,
    SUMMED_FROM = 8,
    SIZE_AT = 16,
    COMPACTION_SIZE = 10 * 8 + 2 * 4, /* A compaction without its inputs. */

    /* The flags, from version 12 on. */
    FLAG_SLOTS = 1,
    FLAG_NOTHING_FORGOTTEN = 2, /* The catalog's files are listed as in earlier versions. */
    FLAG_EXACT_FIELDS = 4,      /* Each compaction ends with its `exact_fields`. */
};

void manifest_fini(struct manifest *manifest)
{
    free(manifest->segments);
    compactions_fini(&manifest->compactions);
    bytes_fini(&manifest->cutoffs);
    buf_unref(manifest->retired);
    bytes_fini(&manifest->tombstones);
    bytes_fini(&manifest->marks);
    bytes_fini(&manifest->producers);
    *manifest = (struct manifest){0};
}

int manifest_compare(const struct segment_info *a, const struct segment_info *b)
{
    if (a->last_index != b->last_index)
        return a->last_index < b->last_index ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

enum err manifest_add(struct manifest *manifest, const struct segment_info *info)
{
    uint32_t count = manifest->segment_count, at = count;
    struct segment_info *segments;

    if (count >= MANIFEST_SEGMENTS_MAX)
        return err_set(ERR_LIMIT, "reached the limit of %u segments", count);
    segments = realloc(manifest->segments, (count + 1) * sizeof *segments);
    if (segments == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", count + 1);
    while (at > 0 && manifest_compare(&segments[at - 1], info) > 0)
        at--;
    CHECK(at == 0 || manifest_compare(&segments[at - 1], info) != 0);
    memmove(segments + at + 1, segments + at, (count - at) * sizeof *segments);
    segments[at] = *info;
    manifest->segments = segments;
    manifest->segment_count++;
    return ERR_OK;
}

void manifest_remove(struct manifest *manifest, const uint64_t *numbers, uint32_t count)
{
    uint32_t kept = 0;

    if (count == 0)
        return;
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        if (!compactions_have(numbers, count, manifest->segments[i].number))
            manifest->segments[kept++] = manifest->segments[i];
    manifest->segment_count = kept;
}

enum err manifest_copy(const struct manifest *from, struct manifest *ret_copy)
{
    struct manifest copy = *from;
    size_t size = from->segment_count * sizeof *copy.segments;
    enum err err;

    copy.producers = copy.cutoffs = copy.tombstones = copy.marks = (struct bytes){0};
    copy.compactions = (struct compactions){0};
    copy.segments = malloc(size + 1);
    if (copy.segments == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", from->segment_count);
    if (size > 0)
        memcpy(copy.segments, from->segments, size);
    copy.retired = retired_share(from->retired);
    bytes_put(&copy.marks, from->marks.data, from->marks.size);
    err = copy.marks.failed ? err_set(ERR_NO_MEMORY, "marks")
                            : compactions_copy(&from->compactions, &copy.compactions);
    if (err != ERR_OK) {
        manifest_fini(&copy);
        return err;
    }
    *ret_copy = copy;
    return ERR_OK;
}

/* ---- The line-up --------------------------------------------------------------------------- */

static int compare_places(const void *a, const void *b)
{
    return manifest_compare(*(const struct segment_info *const *)a,
                            *(const struct segment_info *const *)b);
}

/* Merge `added`, which is in log order, into `infos`, which has room for both. */
static void merge_places(const struct segment_info **infos, uint32_t count,
                         const struct segment_info *const *added, uint32_t added_count)
{
    while (added_count > 0) {
        if (count > 0 && manifest_compare(infos[count - 1], added[added_count - 1]) > 0) {
            infos[count + added_count - 1] = infos[count - 1];
            count--;
        } else {
            infos[count + added_count - 1] = added[added_count - 1];
            added_count--;
        }
    }
}

enum err manifest_line_up(const struct manifest *manifest, const struct segment_info ***ret_infos,
                          uint32_t *ret_count)
{
    const struct compactions *compactions = &manifest->compactions;
    size_t most = (size_t)manifest->segment_count + compactions->count;
    const struct segment_info **infos = malloc((most + compactions->count + 1) * sizeof *infos);
    const struct segment_info **planned;
    uint64_t *inputs = NULL;
    uint32_t input_count = 0, count = 0, planned_count = 0;
    enum err err = infos == NULL ? err_set(ERR_NO_MEMORY, "%zu segments", most)
                                 : compactions_inputs(compactions, &inputs, &input_count);

    if (err != ERR_OK) {
        free(infos);
        return err;
    }
    planned = infos + most;
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        if (input_count == 0 ||
            !compactions_have(inputs, input_count, manifest->segments[i].number))
            infos[count++] = &manifest->segments[i];
    for (uint32_t i = 0; i < compactions->count; i++)
        if (!compactions_have(inputs, input_count, compactions->items[i].info.number))
            planned[planned_count++] = &compactions->items[i].info;
    free(inputs);
    qsort(planned, planned_count, sizeof *planned, compare_places);
    merge_places(infos, count, planned, planned_count);
    *ret_infos = infos;
    *ret_count = count + planned_count;
    return ERR_OK;
}

static bool may_hide(const struct tombstone *tombstone, uint32_t database,
                     const struct segment_info *info)
{
    return info->database == database && info->clean_index < tombstone->index &&
           info->time_min_ns <= tombstone->last_ns && info->time_max_ns >= tombstone->first_ns;
}

static bool is_needed(const struct manifest *manifest, const struct tombstone *tombstone,
                      uint32_t database)
{
    for (uint32_t i = 0; i < manifest->segment_count; i++)
        if (may_hide(tombstone, database, &manifest->segments[i]))
            return true;
    /* Ordered segments count as well, because other replicas may have made them already. */
    for (uint32_t i = 0; i < manifest->compactions.count; i++)
        if (manifest->compactions.items[i].input_count > 0 &&
            may_hide(tombstone, database, &manifest->compactions.items[i].info))
            return true;
    return false;
}

enum err manifest_keep_tombstones(const struct manifest *manifest,
                                  const struct database_map *databases, const struct bytes *list,
                                  struct bytes *ret_list)
{
    struct reader reader = reader_on(list->data, list->size);
    struct tombstone tombstone;
    struct bytes kept = {0};
    struct slice bytes;

    while (tombstones_next(&reader, &tombstone, &bytes)) {
        uint32_t database = database_map_find(databases, database_map_name(tombstone.table_key));

        if (is_needed(manifest, &tombstone, database))
            tombstones_add(&kept, tombstone.index, bytes);
    }
    if (kept.failed) {
        bytes_fini(&kept);
        return err_set(ERR_NO_MEMORY, "deletes");
    }
    bytes_fini(ret_list);
    *ret_list = kept;
    return ERR_OK;
}

/* ---- Bytes --------------------------------------------------------------------------------- */

static uint8_t *set_u64(uint8_t *at, uint64_t value)
{
    return (uint8_t *)memcpy(at, &value, sizeof value) + sizeof value;
}

static uint8_t *set_u32(uint8_t *at, uint32_t value)
{
    return (uint8_t *)memcpy(at, &value, sizeof value) + sizeof value;
}

/* Every seal encodes all segments, so they get their space at once. */
static void put_segments(const struct segment_info *infos, uint32_t count, struct bytes *out)
{
    uint8_t *at = count > 0 ? bytes_add(out, (size_t)count * MANIFEST_SEGMENT_SIZE) : NULL;

    for (uint32_t i = 0; at != NULL && i < count; i++) {
        const struct segment_info *info = &infos[i];

        at = set_u64(at, info->number);
        at = set_u64(at, info->first_index);
        at = set_u64(at, info->last_index);
        at = set_u64(at, info->clean_index);
        at = set_u32(at, info->database);
        at = set_u64(at, (uint64_t)info->window_first_ns);
        at = set_u64(at, (uint64_t)info->window_last_ns);
        at = set_u64(at, info->size);
        at = set_u64(at, info->rows);
        at = set_u64(at, info->points);
        at = set_u64(at, (uint64_t)info->time_min_ns);
        at = set_u64(at, (uint64_t)info->time_max_ns);
        at = set_u64(at, (uint64_t)info->bound_ns);
        at = set_u64(at, info->hash);
        at = set_u32(at, info->groups);
    }
}

void manifest_put_segment(const struct segment_info *info, struct bytes *out)
{
    put_segments(info, 1, out);
}

struct segment_info manifest_get_segment(struct reader *reader)
{
    struct segment_info info = {0};

    info.number = reader_u64(reader);
    info.first_index = reader_u64(reader);
    info.last_index = reader_u64(reader);
    info.clean_index = reader_u64(reader);
    info.database = reader_u32(reader);
    info.window_first_ns = (int64_t)reader_u64(reader);
    info.window_last_ns = (int64_t)reader_u64(reader);
    info.size = reader_u64(reader);
    info.rows = reader_u64(reader);
    info.points = reader_u64(reader);
    info.time_min_ns = (int64_t)reader_u64(reader);
    info.time_max_ns = (int64_t)reader_u64(reader);
    info.bound_ns = (int64_t)reader_u64(reader);
    info.hash = reader_u64(reader);
    info.groups = reader_u32(reader);
    return info;
}

static void put_compaction(const struct compaction *compaction, uint16_t flags, struct bytes *out)
{
    const struct segment_info *info = &compaction->info;

    bytes_put_u64(out, info->number);
    bytes_put_u64(out, info->first_index);
    bytes_put_u64(out, info->last_index);
    bytes_put_u64(out, info->clean_index);
    bytes_put_u32(out, info->database);
    bytes_put_u64(out, (uint64_t)info->window_first_ns);
    bytes_put_u64(out, (uint64_t)info->window_last_ns);
    bytes_put_u64(out, (uint64_t)info->time_min_ns);
    bytes_put_u64(out, (uint64_t)info->time_max_ns);
    bytes_put_u64(out, (uint64_t)info->bound_ns);
    bytes_put_u64(out, (uint64_t)compaction->cutoff_ns);
    bytes_put_u32(out, compaction->input_count);
    for (uint32_t i = 0; i < compaction->input_count; i++)
        bytes_put_u64(out, compaction->inputs[i]);
    if ((flags & FLAG_EXACT_FIELDS) != 0)
        bytes_put_u8(out, compaction->exact_fields);
}

static struct compaction get_compaction(struct reader *reader)
{
    struct compaction compaction = {.input_count = 0};
    struct segment_info *info = &compaction.info;

    info->number = reader_u64(reader);
    info->first_index = reader_u64(reader);
    info->last_index = reader_u64(reader);
    info->clean_index = reader_u64(reader);
    info->database = reader_u32(reader);
    info->window_first_ns = (int64_t)reader_u64(reader);
    info->window_last_ns = (int64_t)reader_u64(reader);
    info->time_min_ns = (int64_t)reader_u64(reader);
    info->time_max_ns = (int64_t)reader_u64(reader);
    info->bound_ns = (int64_t)reader_u64(reader);
    compaction.cutoff_ns = (int64_t)reader_u64(reader);
    compaction.input_count = reader_u32(reader);
    return compaction;
}

/* The lowest one that can say it all. */
static uint16_t version_of_contents(const struct manifest *manifest)
{
    enum tombstone_form form = tombstones_form(&manifest->tombstones);
    bool has_retired = manifest->retired != NULL;

    if (manifest->compactions.upgraded_from != 0)
        return MANIFEST_VERSION_UPGRADED;
    if (form == TOMBSTONE_RANGES || marks_need_level_7(&manifest->marks))
        return MANIFEST_VERSION_LEVEL_7;
    if (manifest->marks.size > 0)
        return MANIFEST_VERSION_LEVEL_6;
    if (form == TOMBSTONE_EXTENDED)
        return MANIFEST_VERSION_LEVEL_5;
    if (form == TOMBSTONE_WIDE)
        return MANIFEST_VERSION_LEVEL_4;
    return form == TOMBSTONE_OF_DATABASE || has_retired ? MANIFEST_VERSION_LEVEL_2
                                                        : MANIFEST_VERSION;
}

static uint16_t flags_for(const struct manifest *manifest)
{
    uint16_t flags = manifest->slots > 0 ? FLAG_SLOTS : 0;

    for (uint32_t i = 0; i < manifest->compactions.count; i++)
        if (manifest->compactions.items[i].exact_fields)
            flags |= FLAG_EXACT_FIELDS;
    if (manifest->catalog.forgotten == 0 && (flags != 0 || manifest->compactions.sparse_from != 0))
        flags |= FLAG_NOTHING_FORGOTTEN;
    return flags;
}

static uint16_t version_for(const struct manifest *manifest)
{
    if (manifest->compactions.sparse_from != 0)
        return MANIFEST_VERSION_SPARSE;
    if (manifest->catalog.forgotten > 0 || flags_for(manifest) != 0)
        return MANIFEST_VERSION_FORGETTING;
    return manifest->next_segment > SEGMENT_NAME_WRAP ? MANIFEST_VERSION_LONG_NAMES
                                                      : version_of_contents(manifest);
}

/* The list of the catalog's files, and the rest of the slots that it begins. */
static void put_catalog(const struct manifest *manifest, struct bytes *out)
{
    size_t end = out->size + (size_t)manifest->slots * MANIFEST_SEGMENT_SIZE, size;
    uint8_t *zeros;

    catalog_files_encode(&manifest->catalog, out);
    if (manifest->slots == 0)
        return;
    bytes_put_u32(out, manifest->slots);
    CHECK(out->size < end);
    size = end - out->size;
    zeros = bytes_add(out, size);
    if (zeros != NULL)
        memset(zeros, 0, size);
}

/* The size of the set in memory depends on when this replica has squeezed it, so version 12 omits
 * the zeros at its end. */
static void put_retired(const struct buf *retired, uint16_t version, struct bytes *out)
{
    uint32_t size = retired == NULL ? 0 : retired->size;

    while (version >= MANIFEST_VERSION_FORGETTING && size > 0 && retired->bytes[size - 1] == 0)
        size--;
    if (version >= MANIFEST_VERSION_LEVEL_2)
        bytes_put_u32(out, size);
    if (size > 0)
        bytes_put(out, retired->bytes, size);
}

void manifest_encode(const struct manifest *manifest, struct bytes *out)
{
    uint16_t version = version_for(manifest), flags = flags_for(manifest);
    size_t start = out->size;
    uint64_t size;
    uint32_t crc;

    bytes_put_u32(out, MANIFEST_MAGIC);
    bytes_put_u32(out, 0);
    bytes_put_u16(out, version);
    bytes_put_u16(out, flags);
    bytes_put_u32(out, manifest->shard);
    bytes_put_u64(out, 0);
    bytes_put_u64(out, manifest->sealed_index);
    bytes_put_u64(out, manifest->next_segment);
    bytes_put_u64(out, manifest->chain);
    bytes_put_u64(out, manifest->rows);
    bytes_put_u64(out, manifest->points);
    put_catalog(manifest, out);
    bytes_put_u32(out, manifest->segment_count);
    put_segments(manifest->segments, manifest->segment_count, out);
    bytes_put_u32(out, manifest->compactions.count);
    for (uint32_t i = 0; i < manifest->compactions.count; i++)
        put_compaction(&manifest->compactions.items[i], flags, out);
    bytes_put_u32(out, (uint32_t)manifest->cutoffs.size);
    bytes_put(out, manifest->cutoffs.data, manifest->cutoffs.size);
    bytes_put_u32(out, (uint32_t)manifest->tombstones.size);
    bytes_put(out, manifest->tombstones.data, manifest->tombstones.size);
    put_retired(manifest->retired, version, out);
    if (version >= MANIFEST_VERSION_LEVEL_6)
        bytes_put_u32(out, (uint32_t)manifest->marks.size);
    bytes_put(out, manifest->marks.data, manifest->marks.size);
    if (version >= MANIFEST_VERSION_UPGRADED)
        bytes_put_u64(out, manifest->compactions.upgraded_from);
    if (version >= MANIFEST_VERSION_SPARSE)
        bytes_put_u64(out, manifest->compactions.sparse_from);
    bytes_put(out, manifest->producers.data, manifest->producers.size);
    if (out->failed)
        return;
    size = out->size - start;
    memcpy(out->data + start + SIZE_AT, &size, sizeof size);
    crc = crc32c(0, out->data + start + SUMMED_FROM, (size_t)size - SUMMED_FROM);
    memcpy(out->data + start + CRC_AT, &crc, sizeof crc);
}

static bool is_sound(const struct manifest *manifest, const struct segment_info *info)
{
    return info->number > 0 && info->number < manifest->next_segment && info->first_index > 0 &&
           info->first_index <= info->last_index && info->last_index <= info->clean_index &&
           info->clean_index <= manifest->sealed_index && info->time_min_ns <= info->time_max_ns &&
           info->window_first_ns <= info->time_min_ns &&
           info->time_max_ns <= info->window_last_ns && info->time_max_ns <= info->bound_ns;
}

static enum err get_catalog(struct manifest *manifest, struct reader *reader, uint16_t version,
                            uint16_t flags)
{
    bool has_forgotten =
        version >= MANIFEST_VERSION_FORGETTING && (flags & FLAG_NOTHING_FORGOTTEN) == 0;
    size_t left = reader_left(reader), size;
    const uint8_t *zeros;
    enum err err = catalog_files_decode(reader, has_forgotten, &manifest->catalog);

    if (err != ERR_OK || (flags & FLAG_SLOTS) == 0)
        return err;
    manifest->slots = reader_u32(reader);
    if (reader->bad || manifest->slots < MANIFEST_SLOTS_MIN ||
        manifest->slots > left / MANIFEST_SEGMENT_SIZE)
        return err_set(ERR_CORRUPT, "%u slots with the flags %u do not fit", manifest->slots,
                       flags);
    size = (size_t)manifest->slots * MANIFEST_SEGMENT_SIZE - (left - reader_left(reader));
    zeros = reader_take(reader, size);
    for (size_t i = 0; i < size; i++)
        if (zeros[i] != 0)
            return err_set(ERR_CORRUPT, "its %u slots are not empty", manifest->slots);
    return ERR_OK;
}

static enum err get_segments(struct manifest *manifest, struct reader *reader)
{
    uint32_t count = reader_u32(reader);

    if (reader->bad || count > reader_left(reader) / MANIFEST_SEGMENT_SIZE)
        return err_set(ERR_CORRUPT, "%u segments do not fit", count);
    if (count > MANIFEST_SEGMENTS_MAX)
        return err_set(ERR_LIMIT, "%u segments exceed the limit", count);
    manifest->segments = malloc(((size_t)count + 1) * sizeof *manifest->segments);
    if (manifest->segments == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", count);
    for (uint32_t i = 0; i < count; i++) {
        struct segment_info info = manifest_get_segment(reader);

        if (!is_sound(manifest, &info) ||
            (i > 0 && manifest_compare(&manifest->segments[i - 1], &info) >= 0))
            return err_set(ERR_CORRUPT, "segment %u of %u: out of order", i, count);
        manifest->segments[manifest->segment_count++] = info;
    }
    return ERR_OK;
}

/* Read the inputs, which follow their compaction. */
static enum err get_inputs(struct compaction *compaction, struct reader *reader)
{
    if (compaction->input_count > reader_left(reader) / sizeof *compaction->inputs)
        return err_set(ERR_CORRUPT, "%u inputs do not fit", compaction->input_count);
    compaction->inputs = malloc(((size_t)compaction->input_count + 1) * sizeof(uint64_t));
    if (compaction->inputs == NULL)
        return err_set(ERR_NO_MEMORY, "%u inputs", compaction->input_count);
    for (uint32_t i = 0; i < compaction->input_count; i++)
        compaction->inputs[i] = reader_u64(reader);
    return ERR_OK;
}

static enum err get_compactions(struct manifest *manifest, struct reader *reader, uint16_t flags)
{
    uint32_t count = reader_u32(reader);
    uint64_t before = 0;

    if (reader->bad || count > reader_left(reader) / COMPACTION_SIZE)
        return err_set(ERR_CORRUPT, "%u compactions do not fit", count);
    for (uint32_t i = 0; i < count; i++) {
        struct compaction compaction = get_compaction(reader);
        uint8_t exact_fields;
        enum err err;

        if (reader->bad || !is_sound(manifest, &compaction.info) ||
            compaction.info.number <= before)
            return err_set(ERR_CORRUPT, "compaction %u of %u: out of order", i, count);
        before = compaction.info.number;
        err = get_inputs(&compaction, reader);
        exact_fields = (flags & FLAG_EXACT_FIELDS) != 0 ? reader_u8(reader) : 0;
        compaction.exact_fields = exact_fields != 0;
        if (err == ERR_OK)
            err = compactions_add(&manifest->compactions, &compaction);
        if (err == ERR_OK && (reader->bad || exact_fields > 1))
            err = err_set(ERR_CORRUPT, "compaction %u of %u is malformed", i, count);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* Numbers of segments and compactions, ascending. */
static enum err all_numbers(const struct manifest *manifest, uint64_t **ret_numbers)
{
    uint32_t count = manifest->segment_count;
    uint64_t *numbers = malloc(((size_t)count + manifest->compactions.count + 1) * sizeof *numbers);

    if (numbers == NULL)
        return err_set(ERR_NO_MEMORY, "%u segments", count);
    for (uint32_t i = 0; i < count; i++)
        numbers[i] = manifest->segments[i].number;
    for (uint32_t i = 0; i < manifest->compactions.count; i++)
        numbers[count + i] = manifest->compactions.items[i].info.number;
    compactions_sort(numbers, count + manifest->compactions.count);
    *ret_numbers = numbers;
    return ERR_OK;
}

static bool ascend(const uint64_t *numbers, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++)
        if (numbers[i] <= numbers[i - 1])
            return false;
    return true;
}

/* Numbers are unique. Every input exists, is older, and belongs to only one compaction. */
static enum err check_numbers(const struct manifest *manifest)
{
    uint32_t count = manifest->segment_count + manifest->compactions.count, input_count = 0;
    uint64_t *numbers = NULL, *inputs = NULL;
    enum err err = all_numbers(manifest, &numbers);
    bool good = true;

    if (err == ERR_OK)
        err = compactions_inputs(&manifest->compactions, &inputs, &input_count);
    if (err == ERR_OK)
        good = ascend(numbers, count) && ascend(inputs, input_count);
    for (uint32_t i = 0; i < input_count && good; i++)
        good = compactions_have(numbers, count, inputs[i]);
    for (uint32_t i = 0; i < manifest->compactions.count && err == ERR_OK; i++) {
        const struct compaction *compaction = &manifest->compactions.items[i];

        for (uint32_t n = 0; n < compaction->input_count; n++)
            good &= compaction->inputs[n] < compaction->info.number;
    }
    free(numbers);
    free(inputs);
    if (err == ERR_OK && !good)
        err = err_set(ERR_CORRUPT, "its %u segments and %u compactions contradict each other",
                      manifest->segment_count, manifest->compactions.count);
    return err;
}

/* Read a list that follows its size, and keep it in its stored form. */
static enum err get_list(struct reader *reader, enum err (*check)(const void *bytes, size_t size),
                         struct bytes *ret_list)
{
    uint32_t size = reader_u32(reader);
    const uint8_t *bytes = reader_take(reader, size);
    enum err err = reader->bad ? err_set(ERR_CORRUPT, "a list of %u bytes does not fit", size)
                               : check(bytes, size);

    if (err != ERR_OK)
        return err;
    bytes_put(ret_list, bytes, size);
    return ret_list->failed ? err_set(ERR_NO_MEMORY, "a list of %u bytes", size) : ERR_OK;
}

static enum err get_retired(struct manifest *manifest, struct reader *reader, uint16_t version)
{
    uint32_t size = version >= MANIFEST_VERSION_LEVEL_2 ? reader_u32(reader) : 0;
    const uint8_t *bytes = reader_take(reader, size);
    uint32_t series = catalog_files_series(&manifest->catalog);

    if (reader->bad || size > series / 8 + 1 ||
        (size > series / 8 && bytes[size - 1] >> series % 8 != 0) ||
        (version >= MANIFEST_VERSION_FORGETTING && size > 0 && bytes[size - 1] == 0))
        return err_set(ERR_CORRUPT, "%u bytes of retired series do not fit", size);
    if (size == 0)
        return ERR_OK;
    manifest->retired = buf_new(size);
    if (manifest->retired == NULL)
        return err_set(ERR_NO_MEMORY, "%u bytes of retired series", size);
    memcpy(manifest->retired->bytes, bytes, size);
    manifest->retired->size = size;
    return ERR_OK;
}

static bool has_good_versions(const struct manifest *manifest)
{
    const struct compactions *list = &manifest->compactions;

    return list->upgraded_from <= manifest->next_segment &&
           list->sparse_from <= manifest->next_segment &&
           (list->sparse_from == 0 ||
            (list->upgraded_from != 0 && list->upgraded_from <= list->sparse_from));
}

static enum err get_body(struct manifest *manifest, struct reader *reader, uint16_t version,
                         uint16_t flags)
{
    enum err err;

    manifest->sealed_index = reader_u64(reader);
    manifest->next_segment = reader_u64(reader);
    manifest->chain = reader_u64(reader);
    manifest->rows = reader_u64(reader);
    manifest->points = reader_u64(reader);
    err = get_catalog(manifest, reader, version, flags);
    if (err == ERR_OK)
        err = get_segments(manifest, reader);
    if (err == ERR_OK)
        err = get_compactions(manifest, reader, flags);
    if (err == ERR_OK)
        err = check_numbers(manifest);
    if (err == ERR_OK)
        err = get_list(reader, cutoffs_check, &manifest->cutoffs);
    if (err == ERR_OK)
        err = get_list(reader, tombstones_check, &manifest->tombstones);
    if (err == ERR_OK)
        err = get_retired(manifest, reader, version);
    if (err == ERR_OK && version >= MANIFEST_VERSION_LEVEL_6)
        err = get_list(reader, marks_check, &manifest->marks);
    if (version >= MANIFEST_VERSION_UPGRADED)
        manifest->compactions.upgraded_from = reader_u64(reader);
    if (version >= MANIFEST_VERSION_SPARSE)
        manifest->compactions.sparse_from = reader_u64(reader);
    if (err == ERR_OK && flags != flags_for(manifest))
        err = err_set(ERR_CORRUPT, "the flags %u do not match the contents", flags);
    /* Releases up to 0.8.1 chose the version by the contents alone. */
    if (err == ERR_OK &&
        ((version != version_for(manifest) && version != version_of_contents(manifest)) ||
         !has_good_versions(manifest)))
        err = err_set(ERR_CORRUPT, "its contents do not fit format version %u", version);
    if (err != ERR_OK)
        return err;
    bytes_put(&manifest->producers, reader->at, reader_left(reader));
    return manifest->producers.failed ? err_set(ERR_NO_MEMORY, "producers") : ERR_OK;
}

enum err manifest_check(const void *bytes, size_t size)
{
    struct reader reader = reader_on(bytes, size);
    uint32_t magic = reader_u32(&reader);
    uint32_t crc = reader_u32(&reader);

    if (size < SUMMED_FROM || magic != MANIFEST_MAGIC ||
        crc != crc32c(0, (const uint8_t *)bytes + SUMMED_FROM, size - SUMMED_FROM))
        return err_set(ERR_CORRUPT, "the file of %zu bytes is corrupt or is not a manifest", size);
    return ERR_OK;
}

enum err manifest_decode(const void *bytes, size_t size, struct manifest *ret_manifest)
{
    struct reader reader = reader_on(bytes, size);
    struct manifest manifest = {0};
    uint16_t version, flags;
    enum err err = manifest_check(bytes, size);

    if (err != ERR_OK)
        return err;
    (void)reader_u64(&reader); /* Skip magic and checksum. */
    version = reader_u16(&reader);
    if (version < MANIFEST_VERSION || version > MANIFEST_VERSION_SPARSE)
        return err_set(ERR_VERSION,
                       "unsupported format version %u; this release reads versions %d to %d",
                       version, MANIFEST_VERSION, MANIFEST_VERSION_SPARSE);
    flags = reader_u16(&reader);
    manifest.shard = reader_u32(&reader);
    if (reader_u64(&reader) != size)
        return err_set(ERR_CORRUPT, "the size of %zu bytes does not match the header", size);
    err = get_body(&manifest, &reader, version, version >= MANIFEST_VERSION_FORGETTING ? flags : 0);
    if (err != ERR_OK) {
        manifest_fini(&manifest);
        return err;
    }
    *ret_manifest = manifest;
    return ERR_OK;
}

/* ---- Disk ---------------------------------------------------------------------------------- */

static enum err encode_file(const struct manifest *manifest, struct bytes *out)
{
    manifest_encode(manifest, out);
    if (out->failed)
        return err_set(ERR_NO_MEMORY, "a manifest of %u segments", manifest->segment_count);
    if (out->size > MANIFEST_SIZE_MAX)
        return err_set(ERR_LIMIT, "a manifest of %zu bytes", out->size);
    return ERR_OK;
}

enum err manifest_save(const struct manifest *manifest, const struct disk *disk, const char *dir)
{
    struct bytes bytes = {0};
    enum err err = encode_file(manifest, &bytes);

    if (err == ERR_OK)
        err = twin_save(disk, dir, MANIFEST_NAME, bytes.data, bytes.size);
    if (err == ERR_OK)
        metric_add(METRIC_WRITTEN_MANIFEST, 2 * bytes.size);
    bytes_fini(&bytes);
    return err;
}

enum err manifest_update(const struct manifest *manifest, struct spare spares[2],
                         const struct disk *disk, const char *dir)
{
    struct bytes bytes = {0};
    enum err err = encode_file(manifest, &bytes);

    if (err == ERR_OK)
        err = twin_update(spares, disk, dir, MANIFEST_NAME, bytes.data, bytes.size);
    if (err == ERR_OK)
        metric_add(METRIC_WRITTEN_MANIFEST, spares[0].written + spares[1].written);
    bytes_fini(&bytes);
    return err;
}

enum err manifest_load(const struct disk *disk, const char *dir, uint32_t shard,
                       struct manifest *ret_manifest)
{
    struct manifest manifest = {0};
    enum err err = manifest_load_any(disk, dir, &manifest);

    if (err == ERR_OK && manifest.shard != shard) {
        err = err_set(ERR_CORRUPT, "%s/" MANIFEST_NAME ": it belongs to shard %u", dir,
                      manifest.shard);
        manifest_fini(&manifest);
    }
    if (err == ERR_OK)
        *ret_manifest = manifest;
    return err;
}

enum err manifest_load_any(const struct disk *disk, const char *dir, struct manifest *ret_manifest)
{
    uint8_t *bytes;
    size_t size;
    enum err err =
        twin_load(disk, dir, MANIFEST_NAME, MANIFEST_SIZE_MAX, manifest_check, &bytes, &size);

    if (err != ERR_OK)
        return err;
    err = manifest_decode(bytes, size, ret_manifest);
    free(bytes);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s/" MANIFEST_NAME, dir);
}

enum err manifest_verify(const struct disk *disk, const char *dir)
{
    return twin_verify(disk, dir, MANIFEST_NAME, MANIFEST_SIZE_MAX, manifest_check);
}
