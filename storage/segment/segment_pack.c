#include "storage/segment/segment_pack.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_cell.h"
#include "storage/aggregate/aggregate_sum.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/codec/column.h"
#include "storage/codec/column_decimal.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_string.h"
#include "storage/codec/column_time.h"
#include "storage/codec/simd.h"
#include "storage/segment/segment_format.h"
#include "storage/segment/segment_writer.h"

enum {
    CELLS_MAX = 1 << 20,    /* Values of a chunk. Limits its memory. */
    TEXT_MAX = 1 << 20,     /* Bytes of a chunk's strings, unless a single row has more. */
    GROUP_PACKED = 4 << 20, /* A group ends early when its columns have this many bytes. */
    SPARSE_BYTES = 8,       /* A sparse value is not packed yet, and counts as so many of them. */
    BITMAP_WORDS = SEGMENT_CHUNK_ROWS / 64,
};
static_assert(SEGMENT_BITS_FIELDS_MAX * SEGMENT_CHUNK_ROWS <= CELLS_MAX,
              "a chunk of rows with bits is limited by its rows alone");
static_assert(GROUP_PACKED / SPARSE_BYTES + CELLS_MAX <= SEGMENT_SPARSE_GROUP_MAX,
              "readers accept every group");

/* The values of one field in the current chunk. */
struct chunk_field {
    uint32_t field, count;
    const uint64_t *bitmap; /* The rows that have one. */
    const uint64_t *values;
    const char *text; /* The bytes of strings. */
};

/* ---- Lifetime ------------------------------------------------------------------------------ */

void segment_pack_fini(struct segment_pack *pack)
{
    for (uint32_t i = 0; i < pack->column_capacity; i++) {
        struct segment_pack_column *column = &pack->columns[i];

        bytes_fini(&column->frame);
        bytes_fini(&column->entries);
        bytes_fini(&column->text);
        free(column->values);
    }
    free(pack->columns);
    pack->columns = NULL;
    pack->column_capacity = 0;
    segment_cells_fini(&pack->cells);
    segment_cells_fini(&pack->sparse);
}

static enum err no_memory(const struct segment_pack *pack)
{
    return err_set(ERR_NO_MEMORY, "packing %u rows of %u fields", pack->rows,
                   pack->table.field_count);
}

static enum err grow_columns(struct segment_pack *pack, uint32_t count)
{
    return ARRAY_RESERVE_ZEROED(pack->columns, pack->column_capacity, count) ? ERR_OK
                                                                             : no_memory(pack);
}

/* The fields that have arrays for the current chunk. */
static uint32_t array_count(const struct segment_pack *pack)
{
    return pack->form == SEGMENT_FORM_VALUES ? 0 : pack->table.field_count;
}

static void clear_chunk(struct segment_pack *pack)
{
    pack->rows = pack->runs = 0;
    pack->text = 0;
    pack->is_complete = !pack->has_strings && segment_row_bits(array_count(pack)) == 1;
    segment_cells_clear(&pack->cells);
    for (uint32_t i = 0; i < array_count(pack); i++) {
        struct segment_pack_column *column = &pack->columns[SEGMENT_COLUMNS + i];

        column->count = 0;
        bytes_clear(&column->text);
        memset(column->bitmap, 0, BITMAP_WORDS * sizeof *column->bitmap);
    }
}

void segment_pack_clear(struct segment_pack *pack)
{
    for (uint32_t i = 0; i < SEGMENT_COLUMNS + pack->table.field_count; i++) {
        struct segment_pack_column *column = &pack->columns[i];

        /* Each group of a wide table may have other fields, whose memory would add up. */
        if (pack->form == SEGMENT_FORM_VALUES && i >= SEGMENT_COLUMNS && column->chunks != 0) {
            bytes_fini(&column->frame);
            bytes_fini(&column->entries);
        }
        bytes_clear(&column->frame);
        bytes_clear(&column->entries);
        column->chunks = 0;
    }
    segment_cells_clear(&pack->sparse);
    pack->needs_list = false;
    pack->packed = 0;
    pack->group = (struct segment_group){
        .series_min = UINT32_MAX, .time_min_ns = INT64_MAX, .time_max_ns = INT64_MIN};
    clear_chunk(pack);
}

enum err segment_pack_table(struct segment_pack *pack, const struct segment_table *table,
                            enum segment_form form)
{
    uint32_t fields = table->field_count;
    enum err err;

    CHECK(form == SEGMENT_FORM_VALUES || fields <= SEGMENT_BITS_FIELDS_MAX);
    pack->table = *table;
    pack->form = form;
    pack->words = form == SEGMENT_FORM_COMPLETE ? 1 + fields : segment_row_words(fields);
    pack->has_strings = false;
    for (uint32_t i = 0; i < fields; i++)
        pack->has_strings |= table->fields[i].type == FIELD_STRING;
    /* Older versions count the values that a row lacks as well. */
    pack->rows_max = pack->allows_sparse || fields <= SEGMENT_BITS_FIELDS_MAX ? SEGMENT_CHUNK_ROWS
                                                                              : CELLS_MAX / fields;
    err = grow_columns(pack, SEGMENT_COLUMNS + fields);
    for (uint32_t i = 0; i < array_count(pack) && err == ERR_OK; i++) {
        struct segment_pack_column *column = &pack->columns[SEGMENT_COLUMNS + i];

        if (column->values == NULL)
            column->values = malloc((SEGMENT_CHUNK_ROWS + BITMAP_WORDS) * sizeof *column->values);
        if (column->values == NULL)
            return no_memory(pack);
        column->bitmap = column->values + SEGMENT_CHUNK_ROWS;
    }
    if (err != ERR_OK)
        return err;
    segment_pack_clear(pack);
    CHECK(pack->is_complete || form != SEGMENT_FORM_COMPLETE);
    return ERR_OK;
}

/* ---- Adding rows --------------------------------------------------------------------------- */

/* Bytes of all strings of a row. */
static size_t row_text(const struct segment_table *table, const uint64_t *row)
{
    const uint64_t *values = row + segment_row_at(table->field_count, 0);
    size_t size = 0;

    for (uint32_t i = 0; i < table->field_count; i++)
        if (table->fields[i].type == FIELD_STRING && segment_row_has(row, i))
            size += column_string_size(values[i]);
    return size;
}

/* How many of the rows still fit into the chunk. Their strings are added to *text. */
static uint32_t rows_that_fit(const struct segment_pack *pack, const uint64_t *rows, uint32_t count,
                              size_t *text)
{
    uint32_t room = pack->rows_max - pack->rows;

    count = count < room ? count : room;
    if (!pack->has_strings)
        return count;
    for (uint32_t row = 0; row < count; row++, rows += pack->words) {
        size_t size = row_text(&pack->table, rows);

        if (*text + size > TEXT_MAX && pack->rows + row > 0)
            return row;
        *text += size;
    }
    return count;
}

static void add_strings(struct segment_pack *pack, uint32_t field, const uint64_t *rows,
                        const char *text, uint32_t count)
{
    struct segment_pack_column *into = &pack->columns[SEGMENT_COLUMNS + field];
    uint32_t at = segment_row_at(pack->table.field_count, field);

    for (uint32_t i = 0; i < count; i++, rows += pack->words) {
        uint32_t size = column_string_size(rows[at]);

        if (!segment_row_has(rows, field))
            continue;
        into->values[into->count++] = column_string_make((uint32_t)into->text.size, size);
        if (size > 0)
            bytes_put(&into->text, text + column_string_offset(rows[at]), size);
    }
}

static void add_values(struct segment_pack *pack, uint32_t field, const uint64_t *rows,
                       uint32_t count, bool all)
{
    struct segment_pack_column *into = &pack->columns[SEGMENT_COLUMNS + field];
    const uint64_t *value = rows + segment_row_at(pack->table.field_count, field);
    uint64_t *values = into->values + into->count;

    if (all) {
        for (uint32_t i = 0; i < count; i++)
            values[i] = value[(size_t)i * pack->words];
        into->count += count;
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        into->values[into->count] = value[(size_t)i * pack->words];
        into->count += segment_row_has(rows + (size_t)i * pack->words, field);
    }
}

/* Set bits `first` to `end` - 1, one word at a time. */
static void set_bits(uint64_t *bitmap, uint32_t first, uint32_t end)
{
    for (uint32_t at = first, next; at < end; at = next) {
        next = (at / 64 + 1) * 64;
        next = next < end ? next : end;
        bitmap[at / 64] |= UINT64_MAX >> (64 - (next - at)) << at % 64;
    }
}

static void add_presence(struct segment_pack *pack, uint32_t field, const uint64_t *rows,
                         uint32_t count, bool all)
{
    uint64_t *bitmap = pack->columns[SEGMENT_COLUMNS + field].bitmap;
    uint32_t end = pack->rows + count;

    if (all) {
        set_bits(bitmap, pack->rows, end);
        return;
    }
    for (uint32_t at = pack->rows; at < end; at++, rows += pack->words)
        bitmap[at / 64] |= (uint64_t)segment_row_has(rows, field) << at % 64;
}

/* Add the values of up to 64 fields, whose bits are in the same word of a row. */
static void add_fields(struct segment_pack *pack, uint32_t word, const uint64_t *rows,
                       const char *const *texts, uint32_t count)
{
    uint32_t end = 64 * (word + 1);
    uint64_t some = 0, all = UINT64_MAX;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t bits = rows[(size_t)i * pack->words + 1 + word];

        some |= bits;
        all &= bits;
    }
    end = end < pack->table.field_count ? end : pack->table.field_count;
    for (uint32_t field = 64 * word; field < end; field++) {
        if ((some >> field % 64 & 1) == 0)
            continue;
        add_presence(pack, field, rows, count, all >> field % 64 & 1);
        if (pack->table.fields[field].type == FIELD_STRING)
            add_strings(pack, field, rows, texts[field], count);
        else
            add_values(pack, field, rows, count, all >> field % 64 & 1);
    }
}

static bool have_all_fields(const struct segment_pack *pack, const uint64_t *rows, uint32_t count)
{
    uint64_t all = UINT64_MAX;

    if (pack->form == SEGMENT_FORM_COMPLETE)
        return true;
    for (size_t i = 0; i < count; i++)
        all &= rows[i * pack->words + 1];
    return all == UINT64_MAX >> (64 - pack->table.field_count);
}

/* Copy two words of each row into two columns. Two rows at a time make a square, which is turned in
 * registers and so takes half the loads and stores. */
static void split_pairs(const uint64_t *rows, size_t words, uint32_t count, uint64_t *ret_left,
                        uint64_t *ret_right)
{
    size_t i = 0;

    for (; i + 2 <= count; i += 2, rows += 2 * words)
        segment_row_turn(rows, rows + words, ret_left + i, ret_right + i);
    if (i < count) {
        ret_left[i] = rows[0];
        ret_right[i] = rows[1];
    }
}

/* Add times and values to a complete chunk. */
static void add_complete(struct segment_pack *pack, const uint64_t *rows, uint32_t count)
{
    const struct segment_pack_column *columns = pack->columns + SEGMENT_COLUMNS;
    uint32_t fields = pack->table.field_count, first = pack->rows, field = fields % 2;
    uint64_t *times = (uint64_t *)pack->times_ns + first;
    size_t words = pack->words;

    /* If a row has bits, the first field's column gets them here, and its values below. */
    split_pairs(rows, words, count, times, columns[0].values + first);
    if (pack->form == SEGMENT_FORM_BITS && field == 1)
        for (size_t i = 0; i < count; i++)
            columns[0].values[first + i] = rows[i * words + 2];
    for (rows += words - fields; field < fields; field += 2)
        split_pairs(rows + field, words, count, columns[field].values + first,
                    columns[field + 1].values + first);
}

/* Give the columns of a complete chunk their counts and bitmaps. */
static void end_complete(struct segment_pack *pack)
{
    for (uint32_t i = 0; i < pack->table.field_count && pack->is_complete; i++) {
        pack->columns[SEGMENT_COLUMNS + i].count = pack->rows;
        set_bits(pack->columns[SEGMENT_COLUMNS + i].bitmap, 0, pack->rows);
    }
    pack->is_complete = false;
}

static void add_to_run(struct segment_pack *pack, uint32_t id, uint32_t rows)
{
    if (pack->runs == 0 || pack->ids[pack->runs - 1] != id) {
        CHECK(pack->runs == 0 || pack->ids[pack->runs - 1] < id);
        pack->ids[pack->runs] = id;
        pack->counts[pack->runs++] = 0;
    }
    pack->counts[pack->runs - 1] += rows;
}

enum err segment_pack_rows(struct segment_pack *pack, uint32_t id, const uint64_t *rows,
                           const char *const *texts, uint32_t count, uint32_t *ret_taken)
{
    uint32_t taken = rows_that_fit(pack, rows, count, &pack->text);

    CHECK(pack->form != SEGMENT_FORM_VALUES);
    CHECK(taken <= pack->rows_max - pack->rows);
    /* An empty chunk takes at least one row, or the caller would never get any further. */
    CHECK(taken > 0 || pack->rows > 0 || count == 0);
    *ret_taken = taken;
    if (taken == 0)
        return ERR_OK;
    add_to_run(pack, id, taken);
    if (pack->is_complete && have_all_fields(pack, rows, taken)) {
        add_complete(pack, rows, taken);
        pack->rows += taken;
        return ERR_OK;
    }
    end_complete(pack);
    for (uint32_t i = 0; i < taken; i++)
        pack->times_ns[pack->rows + i] = (int64_t)rows[(size_t)i * pack->words];
    for (uint32_t word = 0; word < segment_row_bits(pack->table.field_count); word++)
        add_fields(pack, word, rows, texts, taken);
    for (uint32_t i = 0; i < pack->table.field_count && pack->has_strings; i++)
        if (pack->columns[SEGMENT_COLUMNS + i].text.failed)
            return no_memory(pack);
    pack->rows += taken;
    return ERR_OK;
}

static bool is_string(const struct segment_pack *pack, uint32_t field)
{
    return field != SEGMENT_NO_FIELD && pack->table.fields[field].type == FIELD_STRING;
}

bool segment_pack_values(struct segment_pack *pack, uint32_t id, const struct segment_value *values,
                         uint32_t count)
{
    size_t text = pack->text;

    CHECK(pack->form == SEGMENT_FORM_VALUES);
    CHECK(pack->rows < pack->rows_max);
    for (uint32_t i = 0; i < count && pack->has_strings; i++)
        text += is_string(pack, values[i].field) ? values[i].size : 0;
    if (pack->rows > 0 && (text > TEXT_MAX || pack->cells.count + count > CELLS_MAX))
        return false;
    for (const struct segment_value *value = values; value < values + count; value++) {
        DCHECK(value->field < pack->table.field_count || count == 1);
        if (pack->has_strings && is_string(pack, value->field))
            segment_cells_add_text(&pack->cells, value->field, pack->rows,
                                   (struct slice){value->text, value->size});
        else if (value->field != SEGMENT_NO_FIELD)
            segment_cells_add(&pack->cells, value->field, pack->rows, value->bits);
    }
    add_to_run(pack, id, 1);
    pack->text = text;
    pack->times_ns[pack->rows++] = values[0].time_ns;
    return true;
}

/* ---- Packing a chunk ----------------------------------------------------------------------- */

static void find_extremes(enum field_type type, const uint64_t *values, uint32_t count,
                          struct segment_stats *stats)
{
    if (type == FIELD_FLOAT) {
        struct simd_float_totals totals;

        simd_kernels()->reduce_floats(values, count, &totals);
        stats->min = (uint64_t)simd_float_order((uint64_t)totals.min);
        stats->max = (uint64_t)simd_float_order((uint64_t)totals.max);
        if (!isnan(totals.sum)) /* The kernel takes a NaN for an extreme. */
            return;
    }
    stats->min = aggregate_cell_extreme(QUERY_MIN, type, values, count);
    stats->max = aggregate_cell_extreme(QUERY_MAX, type, values, count);
}

struct segment_stats segment_pack_stats(enum field_type type, const uint64_t *values,
                                        uint32_t count)
{
    struct segment_stats stats = {.count = (uint16_t)count, .sum_form = SEGMENT_SUM_NONE};
    unsigned form = 0;

    if (type == FIELD_STRING || count == 0)
        return stats;
    find_extremes(type, values, count, &stats);
    stats.first = values[0];
    stats.last = values[count - 1];
    if (type == FIELD_FLOAT) {
        if (aggregate_sum_decimals(values, count, &form, &stats.sum))
            stats.sum_form = (uint8_t)form;
        else
            stats.sum = 0;
    } else if (type != FIELD_BOOL) {
        struct int128 sum = aggregate_cell_sum(type, values, count);

        if (int128_fits_int64(sum)) {
            stats.sum = (int64_t)int128_low(sum);
            stats.sum_form = 0;
        }
    }
    return stats;
}

/* The result of segment_pack_stats() for floats, from what the codec has found out about them. */
static struct segment_stats stats_of_floats(const uint64_t *values, uint32_t count,
                                            const struct column_decimals *decimals)
{
    struct segment_stats stats = {
        .count = (uint16_t)count, .first = values[0], .last = values[count - 1]};
    int form = -1;

    if (decimals->are_all) {
        stats.min =
            column_decimal_bits((uint64_t)decimals->min, column_decimal(decimals->exponent));
        stats.max =
            column_decimal_bits((uint64_t)decimals->max, column_decimal(decimals->exponent));
        form = aggregate_sum_form(fmax(-float_from_bits(stats.min), float_from_bits(stats.max)));
    }
    if (form < (int)decimals->exponent)
        return segment_pack_stats(FIELD_FLOAT, values, count);
    /* The index has the sum with as many digits as fit. */
    stats.sum_form = (uint8_t)form;
    stats.sum = decimals->sum *
                (aggregate_sum_unit(decimals->exponent) / aggregate_sum_unit((unsigned)form));
    return stats;
}

/* Give a field its column and its index entry in the current chunk. False: no memory. */
static bool pack_column(struct segment_pack *pack, const struct chunk_field *of)
{
    enum field_type type = pack->table.fields[of->field].type;
    struct segment_pack_column *column = &pack->columns[SEGMENT_COLUMNS + of->field];
    size_t start = column->frame.size;
    struct column_decimals decimals;
    struct segment_stats stats;

    if (of->count > 0)
        column_put_presence(of->bitmap, pack->rows, of->count, &column->frame);
    if (of->count > 0 && type == FIELD_FLOAT) {
        column_put_dense_floats(pack->codec, of->values, of->count, &column->frame, &decimals);
        stats = stats_of_floats(of->values, of->count, &decimals);
    } else {
        if (of->count > 0)
            column_put_dense_values(pack->codec, type, of->values, of->count, of->text,
                                    &column->frame);
        stats = segment_pack_stats(type, of->values, of->count);
    }
    stats.end = (uint32_t)column->frame.size;
    bytes_put(&column->entries, &stats, sizeof stats);
    column->chunks |= UINT64_C(1) << pack->group.chunks;
    pack->packed += column->frame.size - start;
    return !column->frame.failed && !column->entries.failed;
}

static void keep_sparse(struct segment_pack *pack, const struct chunk_field *of)
{
    for (uint32_t word = 0, at = 0; at < of->count; word++) {
        for (uint64_t bits = of->bitmap[word]; bits != 0; bits &= bits - 1, at++) {
            uint32_t row = pack->group.rows + 64 * word + (uint32_t)__builtin_ctzll(bits);
            uint64_t value = of->values[at];
            struct slice text = {"", column_string_size(value)};

            if (!is_string(pack, of->field)) {
                segment_cells_add(&pack->sparse, of->field, row, value);
                continue;
            }
            if (text.size > 0)
                text.data = of->text + column_string_offset(value);
            segment_cells_add_text(&pack->sparse, of->field, row, text);
        }
    }
}

/* A chunk whose rows have all fields keeps its index, however few they are. False: no memory. */
static bool pack_field(struct segment_pack *pack, const struct segment_chunk *chunk,
                       const struct chunk_field *of)
{
    if (!pack->allows_sparse || of->count >= SEGMENT_COLUMN_VALUES_MIN ||
        chunk->points == chunk->rows * pack->table.field_count)
        return pack_column(pack, of);
    pack->needs_list = true;
    keep_sparse(pack, of);
    return !pack->sparse.failed;
}

static bool pack_arrays(struct segment_pack *pack, const struct segment_chunk *chunk)
{
    for (uint32_t field = 0; field < pack->table.field_count; field++) {
        const struct segment_pack_column *column = &pack->columns[SEGMENT_COLUMNS + field];

        if (!pack_field(pack, chunk,
                        &(struct chunk_field){field, column->count, column->bitmap, column->values,
                                              (const char *)column->text.data}))
            return false;
    }
    return true;
}

/* Deal with the fields `first` to `end` - 1, which the chunk lacks. False: no memory. */
static bool skip_fields(struct segment_pack *pack, uint32_t first, uint32_t end)
{
    pack->needs_list |= pack->allows_sparse && first < end;
    for (uint32_t field = first; field < end && !pack->allows_sparse; field++)
        if (!pack_column(pack, &(struct chunk_field){.field = field}))
            return false;
    return true;
}

static bool pack_cells(struct segment_pack *pack, const struct segment_chunk *chunk)
{
    const struct segment_cells_column *taken = &pack->taken;
    uint32_t next = 0;

    if (!segment_cells_sort(&pack->cells))
        return false;
    for (; segment_cells_next(&pack->cells, &pack->taken); next = taken->field + 1) {
        uint64_t bitmap[BITMAP_WORDS] = {0};

        for (uint32_t at = 0; at < taken->count; at++)
            bitmap[taken->rows[at] / 64] |= UINT64_C(1) << taken->rows[at] % 64;
        if (!skip_fields(pack, next, taken->field) ||
            !pack_field(pack, chunk,
                        &(struct chunk_field){taken->field, taken->count, bitmap, taken->values,
                                              (const char *)pack->cells.text.data}))
            return false;
    }
    return skip_fields(pack, next, pack->table.field_count);
}

static struct segment_chunk chunk_of(const struct segment_pack *pack)
{
    struct segment_chunk chunk = {.rows = pack->rows,
                                  .runs = pack->runs,
                                  .series_min = (uint32_t)pack->ids[0],
                                  .series_max = (uint32_t)pack->ids[pack->runs - 1],
                                  .time_min_ns = INT64_MAX,
                                  .time_max_ns = INT64_MIN};

    for (uint32_t run = 0, row = 0; run < pack->runs; run++) { /* The times of a run ascend. */
        chunk.time_min_ns = min_i64(chunk.time_min_ns, pack->times_ns[row]);
        row += (uint32_t)pack->counts[run];
        chunk.time_max_ns = max_i64(chunk.time_max_ns, pack->times_ns[row - 1]);
    }
    chunk.points = pack->cells.count;
    for (uint32_t i = 0; i < array_count(pack); i++)
        chunk.points += pack->columns[SEGMENT_COLUMNS + i].count;
    return chunk;
}

static void add_to_group(struct segment_group *group, const struct segment_chunk *chunk)
{
    group->chunks++;
    group->rows += chunk->rows;
    group->points += chunk->points;
    if (chunk->series_min < group->series_min)
        group->series_min = chunk->series_min;
    group->series_max = chunk->series_max;
    if (chunk->time_min_ns < group->time_min_ns)
        group->time_min_ns = chunk->time_min_ns;
    if (chunk->time_max_ns > group->time_max_ns)
        group->time_max_ns = chunk->time_max_ns;
}

enum err segment_pack_end_chunk(struct segment_pack *pack)
{
    struct bytes *runs = &pack->columns[0].frame, *times = &pack->columns[1].frame;
    size_t before = runs->size + times->size;
    struct segment_chunk chunk;

    CHECK(pack->rows > 0);
    CHECK(pack->group.chunks < SEGMENT_GROUP_CHUNKS);
    end_complete(pack);
    chunk = chunk_of(pack);
    if (pack->runs > 1) {
        column_int_put(pack->ids, pack->runs, runs);
        column_int_put(pack->counts, pack->runs, runs);
    }
    if (pack->codec >= COLUMN_CODEC_GRIDS)
        column_time_put_dense(pack->times_ns, pack->counts, pack->runs, pack->scratch, times);
    else
        column_time_put(pack->times_ns, pack->counts, pack->runs, pack->scratch, times);
    chunk.runs_end = (uint32_t)runs->size;
    chunk.times_end = (uint32_t)times->size;
    bytes_put(&pack->columns[1].entries, &chunk, sizeof chunk);
    pack->packed += runs->size + times->size - before;
    if (runs->failed || times->failed || pack->columns[1].entries.failed ||
        !(pack->form == SEGMENT_FORM_VALUES ? pack_cells : pack_arrays)(pack, &chunk))
        return no_memory(pack);
    add_to_group(&pack->group, &chunk);
    clear_chunk(pack);
    return ERR_OK;
}

/* ---- Ending a group ------------------------------------------------------------------------ */

bool segment_pack_is_full(const struct segment_pack *pack)
{
    size_t sparse = (size_t)pack->sparse.count * SPARSE_BYTES + pack->sparse.text.size;

    return pack->group.chunks == SEGMENT_GROUP_CHUNKS || pack->packed + sparse >= GROUP_PACKED;
}

void segment_pack_sparse(const struct segment_pack *pack, struct bytes *out)
{
    const struct segment_cells_column *taken = &pack->taken;

    column_int_put(taken->rows, taken->count, out);
    column_put_dense_values(pack->codec, pack->table.fields[taken->field].type, taken->values,
                            taken->count, (const char *)pack->sparse.text.data, out);
}
