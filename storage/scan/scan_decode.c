#include "storage/scan/scan_decode.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/shown_name.h"
#include "storage/codec/simd.h"
#include "storage/query/marker.h"
#include "storage/scan/scan_filter.h"
#include "storage/scan/scan_hidden.h"

enum { ROWS_MIN = SEGMENT_CHUNK_ROWS };
enum { PREFETCH_AHEAD = 4 }; /* Most head blocks are only checked for a series, which is quick. */
enum { SEARCHED_NAMES_MAX = 4 }; /* Comparing so many names is faster than hashing one. */
enum { STRIDE_ROWS_MIN = 8 };    /* Strides that are shorter on average do not save time. */

/* ---- Requested names ----------------------------------------------------------------------- */

/* If the query lists its fields: the position of a field in that list, or SCAN_COLUMN_NONE. */
static uint32_t find_asked(const struct scan_decode *decode, struct slice name)
{
    char buffer[NAME_SIZE_MAX];
    uint32_t at;

    if (decode->listed == NULL) {
        for (uint32_t i = 0; i < decode->column_count; i++) {
            if (shown_name_is(name, decode->columns[i].name))
                return i;
        }
        return SCAN_COLUMN_NONE;
    }
    name = shown_name(name, buffer);
    at = key_map_find(&decode->names, key_hash(name.data, name.size), name.data, name.size);
    return at != KEY_MAP_NONE ? decode->listed[at] : SCAN_COLUMN_NONE;
}

/* Index the names of a long list, since each field of each section is looked up in it. If a name is
 * there twice, the first one counts. */
static bool index_names(struct scan_decode *decode)
{
    if (decode->column_count <= SEARCHED_NAMES_MAX)
        return true;
    decode->listed =
        block_arena_take(&decode->arena, decode->column_count * sizeof *decode->listed);
    for (uint32_t i = 0; i < decode->column_count && decode->listed != NULL; i++) {
        struct slice name = decode->columns[i].name;
        uint64_t hash = key_hash(name.data, name.size);

        if (key_map_find(&decode->names, hash, name.data, name.size) != KEY_MAP_NONE)
            continue;
        decode->listed[decode->names.count] = i;
        if (!key_map_add(&decode->names, &decode->arena, hash, name.data, name.size))
            return false;
    }
    return decode->listed != NULL;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err scan_decode_init(struct scan_decode *decode, const struct snapshot *snapshot,
                          const struct query *query, const struct scan_limits *limits,
                          const struct scan_match *match)
{
    uint32_t asked = query != NULL ? query->field_count : 0, more = 0;
    const struct slice *filtered =
        asked > 0 && match->filter != NULL ? scan_filter_fields(match->filter, &more) : NULL;

    *decode = (struct scan_decode){
        .snapshot = snapshot,
        .query = query,
        .limits = limits,
        .match = match,
        .columns = calloc((size_t)asked + more + 1, sizeof *decode->columns),
        .column_count = asked,
        .reader.row_name = slice_from_text(QUERY_ROW_FIELD),
        .column_capacity = asked + more + 1,
    };
    if (decode->columns == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for %" PRIu32 " fields", asked);
    for (uint32_t i = 0; i < asked; i++) {
        decode->columns[i].name = slice_from_text(query->fields[i]);
        decode->columns[i].is_marker = query->markers && marker_is_field(query->fields[i]);
        decode->has_markers |= decode->columns[i].is_marker;
    }
    if (asked == 0 && query != NULL)
        decode->has_markers = query->markers && query->agg == QUERY_RAW;
    for (uint32_t i = 0; i < more; i++)
        if (find_asked(decode, filtered[i]) == SCAN_COLUMN_NONE)
            decode->columns[decode->column_count++].name = filtered[i];
    decode->hidden_count = decode->column_count - asked;
    if (index_names(decode))
        return ERR_OK;
    scan_decode_fini(decode);
    return err_set(ERR_NO_MEMORY, "scan: no memory for the names of %" PRIu32 " fields", asked);
}

static void free_rows(struct scan_decode *decode)
{
    free(decode->runs);
    free(decode->strides);
    free(decode->times_ns);
    free(decode->ids);
    free(decode->counts);
    free(decode->present);
    free(decode->bits);
}

/* Have room for the rows of a section. What was there is lost. A chunk of a segment has at most
 * ROWS_MIN, a block in memory may have BLOCK_ROWS_MAX. */
static enum err grow_rows(struct scan_decode *decode, uint32_t rows)
{
    uint32_t most = decode->rows_max == 0 ? ROWS_MIN : decode->rows_max;

    CHECK(rows <= BLOCK_ROWS_MAX); /* The readers have seen to it. */
    if (rows <= decode->rows_max)
        return ERR_OK;
    while (most < rows)
        most *= 2;
    free_rows(decode);
    decode->rows_max = most;
    decode->runs = malloc(most * sizeof *decode->runs);
    decode->strides = malloc(most / STRIDE_ROWS_MIN * sizeof *decode->strides);
    decode->times_ns = malloc(most * sizeof *decode->times_ns);
    decode->ids = malloc(most * sizeof *decode->ids);
    decode->counts = malloc(most * sizeof *decode->counts);
    decode->present = malloc(most * sizeof *decode->present);
    decode->bits = malloc(most * sizeof *decode->bits);
    if (decode->runs != NULL && decode->strides != NULL && decode->times_ns != NULL &&
        decode->ids != NULL && decode->counts != NULL && decode->present != NULL &&
        decode->bits != NULL)
        return ERR_OK;
    decode->rows_max = 0;
    return err_set(ERR_NO_MEMORY, "scan: no memory to decode %" PRIu32 " rows", rows);
}

void scan_decode_fini(struct scan_decode *decode)
{
    catalog_deleted_free(decode->deleted);
    free(decode->columns);
    free_rows(decode);
    block_arena_fini(&decode->arena);
    bytes_fini(&decode->name);
    free(decode->asked);
    section_fini(&decode->reader);
    *decode = (struct scan_decode){0};
}

/* ---- Columns ------------------------------------------------------------------------------- */

static enum err add_column(struct scan_decode *decode, uint64_t hash, struct slice name,
                           enum field_type type)
{
    const struct bytes *key = &decode->name;

    if (!ARRAY_GROW(decode->columns, decode->column_capacity, decode->column_count, 1))
        return err_set(ERR_NO_MEMORY, "scan: no memory for %" PRIu32 " fields",
                       decode->column_count + 1);
    if (!key_map_add(&decode->names, &decode->arena, hash, key->data, key->size))
        return err_set(ERR_NO_MEMORY, "scan: no memory for a field's name");
    /* The name is the end of the key. */
    name.data = decode->names.keys[decode->column_count].data + key->size - name.size;
    decode->columns[decode->column_count++] = (struct scan_column){.name = name, .type = type};
    return ERR_OK;
}

static enum err find_or_add(struct scan_decode *decode, const struct segment_field *field,
                            uint32_t *ret_column)
{
    struct bytes *key = &decode->name;
    uint64_t hash;

    bytes_clear(key);
    if (decode->query == NULL) {
        struct slice table_key = decode->reader.section.table_key;

        bytes_put(key, table_key.data, table_key.size);
        bytes_put_u8(key, (uint8_t)field->type);
    }
    bytes_put(key, field->name.data, field->name.size);
    if (key->failed)
        return err_set(ERR_NO_MEMORY, "scan: no memory for a field's name");
    hash = key_hash(key->data, key->size);
    *ret_column = key_map_find(&decode->names, hash, key->data, key->size);
    if (*ret_column != KEY_MAP_NONE)
        return ERR_OK;
    *ret_column = decode->column_count;
    return add_column(decode, hash, field->name, field->type);
}

static bool has_list(const struct scan_decode *decode)
{
    return decode->query != NULL && decode->query->field_count > 0;
}

uint32_t scan_decode_column(const struct scan_decode *decode, struct slice name)
{
    uint32_t column;

    if (has_list(decode))
        return find_asked(decode, name);
    column = key_map_find(&decode->names, key_hash(name.data, name.size), name.data, name.size);
    return column != KEY_MAP_NONE ? column : SCAN_COLUMN_NONE;
}

static enum err find_column(struct scan_decode *decode, struct scan_field *asked)
{
    struct segment_field field = section_field(&decode->reader, asked->field);
    struct scan_column *column;
    uint32_t found = SCAN_COLUMN_NONE;

    if (has_list(decode)) {
        found = find_asked(decode, field.name);
    } else {
        enum err err = find_or_add(decode, &field, &found);

        if (err != ERR_OK)
            return err;
    }
    column = &decode->columns[found];
    if (column->type != 0 && column->type != field.type)
        return err_set(ERR_TYPE_CONFLICT, "field %.*s is stored as %s and as %s",
                       (int)column->name.size, column->name.data, field_type_name(column->type),
                       field_type_name(field.type));
    column->type = field.type;
    asked->column = found;
    return ERR_OK;
}

enum err scan_decode_fields(struct scan_decode *decode, uint32_t sections)
{
    enum err err = ERR_OK;

    CHECK(sections <= decode->reader.count - decode->reader.at);
    for (uint32_t i = 0; i < decode->asked_count && err == ERR_OK; i++) {
        struct scan_field *asked = &decode->asked[i];

        err = section_stats(&decode->reader, asked->field, &asked->stats);
        asked->values = 0;
        if (err == ERR_OK && asked->stats == NULL)
            err = section_values(&decode->reader, asked->field, &asked->values);
        for (uint32_t k = 0; k < sections && err == ERR_OK && asked->stats != NULL; k++)
            asked->values += asked->stats[k].count;
        if (err == ERR_OK && asked->values > 0 && asked->column == SCAN_COLUMN_NONE)
            err = find_column(decode, asked);
    }
    return err;
}

enum err scan_decode_skip_markers(struct scan_decode *decode, bool *ret_has_values)
{
    bool has_values = !decode->has_markers;

    for (uint32_t i = 0; i < decode->asked_count && decode->has_markers; i++) {
        struct scan_field *asked = &decode->asked[i];
        const struct segment_stats *stats = NULL;
        enum err err = section_is_markers(asked->field)
                           ? section_stats(&decode->reader, asked->field - SECTION_MARKERS, &stats)
                           : ERR_OK;

        if (err != ERR_OK)
            return err;
        if (stats != NULL && stats->sum_form != SEGMENT_SUM_NONE)
            asked->values = 0;
        has_values |= asked->values > 0;
    }
    *ret_has_values = has_values;
    return ERR_OK;
}

/* Two names may be shown alike. Only the first one fills their column. */
static bool is_asked(struct scan_decode *decode, struct slice name)
{
    uint32_t column = find_asked(decode, name);

    if (column == SCAN_COLUMN_NONE || !shown_name_has_sign(decode->columns[column].name.data))
        return column != SCAN_COLUMN_NONE;
    for (uint32_t i = 0; i < decode->asked_count; i++) {
        if (find_asked(decode, section_field(&decode->reader, decode->asked[i].field).name) ==
            column)
            return false;
    }
    return true;
}

static void list_field(struct scan_decode *decode, uint32_t at, struct segment_field field)
{
    if (!has_list(decode) || is_asked(decode, field.name))
        decode->asked[decode->asked_count++] =
            (struct scan_field){.field = at, .column = SCAN_COLUMN_NONE, .type = field.type};
}

static enum err list_markers(struct scan_decode *decode, uint32_t at, struct segment_field field)
{
    char buffer[NAME_SIZE_MAX];
    struct slice name = marker_field_of(field.name, buffer);
    uint32_t column;

    if (field.type != FIELD_FLOAT || name.size == 0)
        return ERR_OK;
    if (!has_list(decode)) {
        enum err err = find_or_add(decode, &(struct segment_field){name, FIELD_BOOL}, &column);

        if (err != ERR_OK)
            return err;
        decode->columns[column].is_marker = true;
    } else if ((column = find_asked(decode, name)) == SCAN_COLUMN_NONE ||
               !decode->columns[column].is_marker) {
        return ERR_OK;
    }
    /* Two names may be shown alike here too. */
    for (uint32_t i = 0; i < decode->asked_count && has_list(decode); i++)
        if (decode->asked[i].column == column)
            return ERR_OK;
    decode->columns[column].type = FIELD_BOOL;
    decode->asked[decode->asked_count++] =
        (struct scan_field){.field = SECTION_MARKERS + at, .column = column, .type = FIELD_BOOL};
    return ERR_OK;
}

/* List the fields of the section that the query asks for. The list stays valid for the next
 * sections of the same table. */
static enum err list_asked(struct scan_decode *decode)
{
    struct section_reader *reader = &decode->reader;
    uint32_t fields = reader->section.fields;
    bool row_field = decode->query != NULL && decode->query->row_field;

    if (reader->table != NULL && reader->table == decode->asked_of)
        return ERR_OK;
    decode->asked_count = 0;
    decode->asked_of = NULL;
    if (!ARRAY_RESERVE(decode->asked, decode->asked_capacity,
                       fields * (1u + decode->has_markers) + row_field))
        return err_set(ERR_NO_MEMORY, "scan: no memory for %" PRIu32 " fields", fields);
    if (row_field)
        list_field(decode, SECTION_ROW_FIELD, section_field(reader, SECTION_ROW_FIELD));
    for (uint32_t i = 0; i < fields; i++) {
        struct segment_field field = section_field(reader, i);
        enum err err;

        if (decode->has_markers && field.name.size >= MARKER_PREFIX_SIZE &&
            marker_is_field(field.name.data))
            continue;
        if (decode->has_markers && (err = list_markers(decode, i, field)) != ERR_OK)
            return err;
        if (!row_field || !slice_equal(field.name, reader->row_name))
            list_field(decode, i, field);
    }
    decode->asked_of = reader->table;
    return ERR_OK;
}

/* ---- Runs ---------------------------------------------------------------------------------- */

/* The position of an id in the region, or hi - lo. Nearly all ids come in ascending order, so the
 * search goes on from the last hit, in steps that double. */
static uint32_t find_slot(const struct scan_decode *decode, uint32_t id, uint32_t *cursor)
{
    const uint32_t *ids = decode->match->ids + decode->region.lo;
    uint32_t count = decode->region.hi - decode->region.lo;
    uint32_t low = *cursor, high, step = 1;

    if (low > 0 && ids[low - 1] >= id)
        low = 0;
    while (low + step < count && ids[low + step] <= id) {
        low += step;
        step *= 2;
    }
    high = low + step < count ? low + step : count;
    while (high - low > 1) { /* ids[low] <= id < ids[high], if it is there at all */
        uint32_t middle = low + (high - low) / 2;

        if (ids[middle] <= id)
            low = middle;
        else
            high = middle;
    }
    if (low >= count || ids[low] != id)
        return count;
    *cursor = low;
    return low;
}

uint32_t scan_decode_find_time(const int64_t *times_ns, uint32_t rows, int64_t time_ns)
{
    uint32_t low = 0;

    while (rows > low) {
        uint32_t middle = low + (rows - low) / 2;

        if (times_ns[middle] < time_ns)
            low = middle + 1;
        else
            rows = middle;
    }
    return low;
}

/* Cut the rows of a series into runs whose times ascend, and keep those in the region. (A block may
 * have rows in any order: the later of two equal ones wins.) */
static void add_runs(struct scan_decode *decode, uint32_t slot, uint32_t start, uint32_t rows)
{
    for (uint32_t at = start, end = start + rows; at < end;) {
        const int64_t *times_ns = decode->times_ns + at;
        uint32_t length = 1, first = 0, after;

        while (at + length < end && times_ns[length] > times_ns[length - 1])
            length++;
        after = length;
        if (times_ns[0] < decode->region.from_ns)
            first = scan_decode_find_time(times_ns, length, decode->region.from_ns);
        if (times_ns[length - 1] > decode->region.last_ns)
            after = scan_decode_find_time(times_ns, length, decode->region.last_ns + 1);
        if (after > first) {
            decode->runs[decode->run_count++] = (struct scan_run){
                slot, at + first, after - first, times_ns[first], times_ns[after - 1]};
            decode->kept += after - first;
        }
        at += length;
    }
}

/* The slot of a series, or hi - lo if it is not in the region. */
static uint32_t wanted_slot(const struct scan_decode *decode, uint32_t id, uint32_t *cursor)
{
    const struct scan_region *region = &decode->region;
    uint32_t count = region->hi - region->lo;
    uint32_t slot = find_slot(decode, id, cursor);

    return slot < count && region->only != NULL && region->only[slot] != region->want ? count
                                                                                      : slot;
}

uint32_t scan_decode_slot(const struct scan_decode *decode, uint32_t id)
{
    uint32_t cursor = 0;

    return wanted_slot(decode, id, &cursor);
}

/* As find_slots(), for a chunk that can have only the series in slots `first` up to `end`. The ids
 * of both ascend, so one pass merges them. Each slice of an export and each part of a GROUP BY
 * wants a few series of every chunk, so this has to be cheap for the runs that are not wanted. */
static uint32_t merge_slots(struct scan_decode *decode, uint32_t first, uint32_t end)
{
    const struct scan_region *region = &decode->region;
    const uint32_t *ids = decode->match->ids + region->lo;
    uint32_t count = region->hi - region->lo, runs = decode->reader.section.runs;
    uint32_t *slots = decode->ids, at = 0, found = 0;

    for (uint32_t slot = first; slot < end && at < runs; slot++) {
        uint32_t id = ids[slot];

        while (at < runs && slots[at] < id)
            slots[at++] = count;
        if (at < runs && slots[at] == id &&
            (region->only == NULL || region->only[slot] == region->want)) {
            slots[at++] = slot;
            found++;
        }
    }
    while (at < runs)
        slots[at++] = count;
    return found;
}

/* Replace the ids of the part's runs by slots. Returns how many are in the region. */
static uint32_t find_slots(struct scan_decode *decode, struct block_part part)
{
    const uint32_t *ids = decode->match->ids + decode->region.lo;
    uint32_t count = decode->region.hi - decode->region.lo, cursor = 0, found = 0;
    uint32_t first = ids[0], range = ids[count - 1] - first, *slots = decode->ids;
    const bool *only = decode->region.only;
    bool all = only == NULL;

    if (decode->source->segment != NULL && range != count - 1) {
        const struct section *section = &decode->reader.section;
        uint32_t low = scan_match_lower_bound(ids, count, section->series_min);
        uint32_t most = low + section->runs;

        if (most >= count || ids[most] > section->series_max)
            return merge_slots(decode, low, most < count ? most : count);
    }
    for (uint32_t i = part.first_run, next = 0; i < part.end_run; i++) {
        uint32_t id = slots[i], slot;

        if (id - first > range) /* Most series of a large block are not in a small region. */
            slot = count;
        else if (range == count - 1)
            slot = all || only[id - first] == decode->region.want ? id - first : count;
        else if (all && next < count && ids[next] == id)
            slot = cursor = next;
        else
            slot = wanted_slot(decode, id, &cursor);
        slots[i] = slot;
        next = slot + 1;
        found += slot < count;
    }
    return found;
}

static bool is_in_time(const struct scan_decode *decode)
{
    return decode->reader.section.time_min_ns >= decode->region.from_ns &&
           decode->reader.section.time_max_ns <= decode->region.last_ns;
}

bool scan_decode_is_whole(const struct scan_decode *decode)
{
    return decode->reader.section.is_sorted && is_in_time(decode);
}

static void take_one_run(struct scan_decode *decode)
{
    const struct section *section = &decode->reader.section;
    uint32_t slot = scan_decode_slot(decode, section->series_min);

    if (slot == decode->region.hi - decode->region.lo)
        return;
    decode->runs[decode->run_count++] =
        (struct scan_run){slot, 0, section->rows, section->time_min_ns, section->time_max_ns};
    decode->kept = section->rows;
    decode->ids[0] = slot;
    decode->counts[0] = section->rows;
}

/* Read the times of a part as strides. `stride_count` stays 0 if they are irregular. */
static enum err read_strides(struct scan_decode *decode, struct block_part part)
{
    const struct section *section = &decode->reader.section;
    const struct column_time_part runs = {.runs = section->runs,
                                          .rows = section->rows,
                                          .first = part.first_run,
                                          .end = part.end_run,
                                          .start = part.first_row,
                                          .counts = decode->counts,
                                          .min_ns = section->time_min_ns,
                                          .max_ns = section->time_max_ns};
    uint32_t most = (part.end_row - part.first_row) / STRIDE_ROWS_MIN;
    struct reader times;
    enum err err;

    if (most < part.end_run - part.first_run)
        return ERR_OK;
    err = section_packed_times(&decode->reader, &times);
    if (err == ERR_OK)
        decode->stride_count =
            column_time_get_strides(times, &runs, decode->bits, most, decode->strides);
    return err;
}

/* Remove the rows outside of the region's times from a stride. False: none is left. */
static bool clip_stride(const struct scan_region *region, struct column_time_stride *stride)
{
    int64_t last_ns = column_time_at(stride, stride->rows - 1);

    if (last_ns < region->from_ns || stride->first_ns > region->last_ns)
        return false;
    if (last_ns > region->last_ns)
        stride->rows = (uint32_t)((region->last_ns - stride->first_ns) / stride->step_ns) + 1;
    if (stride->first_ns < region->from_ns) {
        uint32_t early = (uint32_t)((region->from_ns - stride->first_ns - 1) / stride->step_ns) + 1;

        stride->first_ns = column_time_at(stride, early);
        stride->start += early;
        stride->rows -= early;
    }
    return stride->rows > 0;
}

/* Keep the strides that are in the region, and join those of each series into a run. */
static void take_strides(struct scan_decode *decode)
{
    uint32_t slots = decode->region.hi - decode->region.lo, count = 0;
    struct scan_run *run = NULL;

    for (uint32_t i = 0; i < decode->stride_count; i++) {
        struct column_time_stride stride = decode->strides[i];
        uint32_t slot = decode->ids[stride.run];

        if (slot == slots || !clip_stride(&decode->region, &stride))
            continue;
        if (run == NULL || decode->strides[count - 1].run != stride.run) {
            run = &decode->runs[decode->run_count++];
            *run = (struct scan_run){slot, stride.start, 0, stride.first_ns, 0};
        }
        run->rows += stride.rows;
        run->last_ns = column_time_at(&stride, stride.rows - 1);
        decode->kept += stride.rows;
        decode->strides[count++] = stride;
    }
    decode->stride_count = count;
    if (run != NULL) {
        decode->first_row = decode->runs[0].start;
        decode->end_row = run->start + run->rows;
    }
}

static void expand_strides(struct scan_decode *decode)
{
    const struct simd_kernels *kernels = simd_kernels();

    for (uint32_t i = 0; i < decode->stride_count; i++) {
        const struct column_time_stride *stride = &decode->strides[i];

        kernels->fill_times(stride->first_ns, stride->step_ns, stride->rows,
                            decode->times_ns + stride->start);
    }
}

enum err scan_decode_times(struct scan_decode *decode)
{
    enum err err = ERR_OK;

    if (!decode->has_times && decode->stride_count > 0)
        expand_strides(decode);
    else if (!decode->has_times)
        err = section_read_times(&decode->reader, decode->times_ns);
    decode->has_times |= err == ERR_OK;
    return err;
}

enum err scan_decode_strides(struct scan_decode *decode)
{
    enum err err = ERR_OK;

    /* Only take_one_run() finds a run without reading times in either form. */
    if (!decode->has_times && decode->stride_count == 0)
        err = read_strides(decode, (struct block_part){0, 1, 0, decode->section_rows});
    return err == ERR_OK && decode->stride_count == 0 ? scan_decode_times(decode) : err;
}

/* Shrink a part to begin and end with runs that are in the region. There is at least one. */
static struct block_part trim_part(const struct scan_decode *decode, struct block_part part)
{
    uint32_t slots = decode->region.hi - decode->region.lo;

    while (decode->ids[part.first_run] == slots)
        part.first_row += decode->counts[part.first_run++];
    while (decode->ids[part.end_run - 1] == slots)
        part.end_row -= decode->counts[--part.end_run];
    return part;
}

/* Each run is in the region, and its times ascend. */
static enum err take_all_runs(struct scan_decode *decode)
{
    uint32_t runs = decode->reader.section.runs;
    enum err err = scan_decode_times(decode);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0, start = 0; i < runs; i++) {
        uint32_t rows = decode->counts[i];

        decode->runs[i] = (struct scan_run){decode->ids[i], start, rows, decode->times_ns[start],
                                            decode->times_ns[start + rows - 1]};
        start += rows;
    }
    decode->run_count = runs;
    decode->kept = decode->section_rows;
    return scan_hidden_cut(decode);
}

enum err scan_decode_runs(struct scan_decode *decode)
{
    const struct section *section = &decode->reader.section;
    uint32_t count = decode->region.hi - decode->region.lo, found;
    const uint32_t *ids = decode->match->ids + decode->region.lo;
    struct block_part part;
    enum err err;

    if (section->runs == 1 && scan_decode_is_whole(decode)) {
        take_one_run(decode);
        return ERR_OK;
    }
    err = section_read_some_runs(&decode->reader, ids[0], ids[count - 1], decode->ids,
                                 decode->counts, &part);
    found = err == ERR_OK ? find_slots(decode, part) : 0;
    if (found == 0)
        return err;
    part = trim_part(decode, part);
    if (!scan_decode_has_hidden(decode))
        err = read_strides(decode, part);
    if (err != ERR_OK || decode->stride_count > 0) {
        take_strides(decode);
        return err;
    }
    if (found == section->runs && is_in_time(decode) &&
        (section->is_sorted || found == section->rows))
        return take_all_runs(decode);
    decode->first_row = part.first_row;
    decode->end_row = part.end_row;
    err = section_read_some_times(&decode->reader, part.first_run, part.end_run, decode->times_ns);
    decode->has_times = err == ERR_OK;
    for (uint32_t i = part.first_run, start = part.first_row; i < part.end_run && err == ERR_OK;
         i++) {
        if (decode->ids[i] < count)
            add_runs(decode, decode->ids[i], start, decode->counts[i]);
        start += decode->counts[i];
    }
    return err == ERR_OK && decode->kept > 0 ? scan_hidden_cut(decode) : err;
}

/* ---- Sources ------------------------------------------------------------------------------- */

bool scan_decode_overlaps(const struct scan_decode *decode, const struct scan_region *region,
                          const struct snapshot_source *source)
{
    uint32_t table = decode->match->table;

    if (source->rows == 0 || region->lo >= region->hi)
        return false;
    if (table != CATALOG_NONE && (source->table_min > table || source->table_max < table))
        return false;
    return source->series_min <= decode->match->ids[region->hi - 1] &&
           source->series_max >= decode->match->ids[region->lo] &&
           source->time_min_ns <= region->last_ns && source->time_max_ns >= region->from_ns;
}

/* Whether the region has a series in a range of ids. Its series may be few and far apart, as in one
 * part of a large GROUP BY, so comparing its first and last one is not enough. */
static bool has_series(const struct scan_decode *decode, uint32_t id_min, uint32_t id_max)
{
    const uint32_t *ids = decode->match->ids + decode->region.lo;
    uint32_t count = decode->region.hi - decode->region.lo;

    return id_min <= ids[count - 1] && id_max >= ids[0] &&
           (ids[count - 1] - ids[0] == count - 1 ||
            ids[scan_match_lower_bound(ids, count, id_min)] <= id_max);
}

/* Whether the section may have rows of the region. Comparing the tables only saves work, because
 * all matching series are of the query's table. */
static bool is_wanted(const struct scan_decode *decode, struct slice table_key)
{
    const struct section *section = &decode->reader.section;
    const struct scan_region *region = &decode->region;

    return section->time_min_ns <= region->last_ns && section->time_max_ns >= region->from_ns &&
           has_series(decode, section->series_min, section->series_max) &&
           (decode->query == NULL || slice_equal(section->table_key, table_key));
}

static bool is_gone(const struct scan_decode *decode)
{
    return snapshot_is_gone(decode->snapshot, decode->source, decode->reader.section.table_key);
}

/* The fields of a mixed section are only those of the query's table if it has a selected series. */
static enum err check_mixed(struct scan_decode *decode, bool *ret_is_wanted)
{
    const uint32_t *ids = decode->match->ids + decode->region.lo;
    struct block_part part;
    enum err err = section_read_some_runs(&decode->reader, ids[0],
                                          ids[decode->region.hi - decode->region.lo - 1],
                                          decode->ids, decode->counts, &part);

    *ret_is_wanted = err == ERR_OK && find_slots(decode, part) > 0;
    return err;
}

static enum err decode_sections(struct scan_decode *decode, scan_decode_cb callback, void *arg)
{
    struct slice table_key = {"", 0};
    enum err err = ERR_OK;

    if (decode->match->table != CATALOG_NONE)
        table_key = catalog_view_table_key(decode->snapshot->series, decode->match->table);
    for (uint32_t i = 0; i < decode->reader.count && err == ERR_OK; i += decode->done) {
        bool wanted;

        section_go(&decode->reader, i);
        decode->done = 1;
        wanted = is_wanted(decode, table_key) && !is_gone(decode);
        if (wanted)
            err = grow_rows(decode, decode->reader.section.rows);
        if (wanted && err == ERR_OK && decode->reader.section.is_mixed)
            err = check_mixed(decode, &wanted);
        if (!wanted || err != ERR_OK)
            continue;
        if (scan_decode_has_hidden(decode)) {
            decode->reader.section.is_sorted = false; /* The index also counts deleted rows. */
            err = scan_hidden_mask(decode);
        }
        if (err == ERR_OK)
            err = list_asked(decode);
        decode->run_count = 0;
        decode->stride_count = 0;
        decode->kept = 0;
        decode->has_times = false;
        decode->section_rows = decode->reader.section.rows;
        decode->first_row = 0;
        decode->end_row = decode->section_rows;
        if (err == ERR_OK && decode->asked_count > 0)
            err = callback(arg, decode);
        CHECK(decode->done > 0);
        CHECK(decode->done <= decode->reader.count - i);
    }
    return err;
}

static enum err decode_source(struct scan_decode *decode, scan_decode_cb callback, void *arg)
{
    enum err err;

    if (!has_series(decode, decode->source->series_min, decode->source->series_max) ||
        !section_may_have(decode->source, decode->match->ids + decode->region.lo,
                          decode->region.hi - decode->region.lo))
        return ERR_OK;
    /* The directory of the segment before may be freed, and another table may get its address. */
    if (decode->source->segment != decode->reader.cursor.segment)
        decode->asked_of = NULL;
    err = section_open_table(&decode->reader, decode->source, decode->snapshot->series,
                             decode->match->table);
    if (err == ERR_OK)
        err = decode_sections(decode, callback, arg);
    if (err != ERR_CORRUPT || decode->source->segment != NULL)
        return err; /* The error already names the segment's file and offset. */
    return err_wrap(err, "head block of %" PRIu32 " rows, number %zu of the snapshot",
                    decode->source->rows, (size_t)(decode->source - decode->snapshot->sources));
}

enum err scan_decode_region(struct scan_decode *decode, const struct scan_region *region,
                            scan_decode_cb section, void *arg)
{
    decode->region = *region;
    for (uint32_t i = 0; i < decode->snapshot->source_count; i++) {
        enum err err;

        decode->source = &decode->snapshot->sources[i];
        if (i + PREFETCH_AHEAD < decode->snapshot->source_count)
            section_prefetch(decode->source + PREFETCH_AHEAD);
        if ((region->pass != NULL && region->pass[i]) ||
            !scan_decode_overlaps(decode, region, decode->source))
            continue;
        err = scan_check(decode->limits);
        if (err == ERR_OK)
            err = decode_source(decode, section, arg);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

enum err scan_decode_backwards(struct scan_decode *decode, const struct scan_region *region,
                               scan_decode_needs needs, scan_decode_cb section, void *arg)
{
    decode->region = *region;
    for (uint32_t i = decode->snapshot->source_count; i-- > 0;) {
        const struct snapshot_source *source = &decode->snapshot->sources[i];
        enum err err;

        if (!scan_decode_overlaps(decode, region, source) || !needs(arg, decode, source))
            continue;
        decode->source = source;
        err = scan_check(decode->limits);
        if (err == ERR_OK)
            err = decode_source(decode, section, arg);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}
