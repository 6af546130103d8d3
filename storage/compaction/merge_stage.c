#include "storage/compaction/merge_stage.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/huge_kept.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/compaction/merge_mixed.h"
#include "storage/compaction/merge_values.h"

#define NONE UINT32_MAX

/* `count` rows that go from row `from` of a section to row `to` of a stage. */
struct piece {
    uint32_t from, to, count;
};

enum {
    /* Fields that are decoded at a time, before they are written into the rows. */
    COLUMNS_MAX = 64,
    AHEAD_SHORT = 16,      /* Prefetch distance in pieces, if they have a row or two. */
    AHEAD_LONG = 2,        /* The same for longer pieces. */
    FETCH_WORDS_MAX = 512, /* The processor prefetches the rest of a piece by itself. */
    /* Values that are decoded at a time: they fit into a core's cache. */
    COLUMN_VALUES = 1 << 17,
    /* For fewer runs, decoding all ids is faster than searching the block for those of a slice. */
    SEARCH_RUNS_MIN = 64,

    /* A bucket and its sorted copy fit the second cache of a core. */
    BUCKET_WORDS = 96 * 1024 / sizeof(uint64_t),
    /* With fewer series, the cache keeps the line that each of them is filling. */
    BUCKET_SERIES_MIN = 4096,
    /* Runs that take more words on average fill whole cache lines by themselves. */
    BUCKET_RUN_WORDS_MAX = 16,
};

/* One field of the section, decoded: a value for each row. */
struct column {
    const uint64_t *values;
    const uint8_t *present; /* By row, whether it has the field; NULL: all rows have it. */
    uint32_t field;         /* The place of the field in the table. */
};

/* What is read of one section. */
struct loaded {
    struct merge_source source;
    struct huge_scratch values, present; /* Of `columns_max` fields. */
    struct column columns[COLUMNS_MAX];
    uint32_t column_count, columns_max;
    struct huge_scratch
        room;             /* Of the pieces: up to one for each row, as a run may be cut by time. */
    struct piece *pieces; /* Borrowed from `room`. */
    uint32_t piece_count;
};

/* ---- Making stages ------------------------------------------------------------------------- */

static uint64_t *row_at(const struct merge_stage *stage, uint32_t row)
{
    return stage->words_of_rows + (size_t)row * stage->words;
}

static uint32_t rows_of(const struct merge_plan *plan, const struct merge_slice *slice,
                        uint32_t position)
{
    return slice->cut ? (uint32_t)slice->items : plan->items[position];
}

static struct merge_stage *stage_of(const struct merge_stages *stages,
                                    const struct merge_plan *plan, uint32_t position)
{
    return &stages->stages[merge_plan_place_of(plan, position) - stages->first];
}

static struct slice key_of_table(const void *series, uint32_t number)
{
    return catalog_view_table_key(series, number);
}

/* The stage of a table, or NULL if the table is not in the slice. */
static struct merge_stage *find_stage(const struct merge_stages *stages,
                                      const struct merge_plan *plan, struct slice key)
{
    uint32_t number;

    if (plan->series->tables == 1)
        return stages->stages;
    number = key_index_find(&stages->by_key, plan->series, key_of_table, key,
                            key_hash(key.data, key.size));
    return number == KEY_INDEX_NONE
               ? NULL
               : &stages->stages[merge_plan_place(plan, number) - stages->first];
}

static void free_stages(struct merge_stages *stages)
{
    for (uint32_t i = 0; stages->stages != NULL && i < stages->count; i++) {
        struct merge_stage *stage = &stages->stages[i];

        for (uint32_t f = 0; stage->texts != NULL && f < stage->table->field_count; f++)
            bytes_fini(&stage->texts[f]);
        free(stage->texts);
    }
    key_index_fini(&stages->by_key);
    free(stages->stages);
    free(stages->cursor);
    free(stages->stage_at);
    stages->stages = NULL;
    stages->cursor = stages->stage_at = NULL;
    stages->bucket_count = stages->sorted_end = 0;
}

void merge_stage_fini(struct merge_stages *stages)
{
    free_stages(stages);
    huge_kept_release(&stages->scratch);
    free(stages->buckets);
    free(stages->sorted);
}

/* Reserve memory for all stages, and give each its part. */
static enum err make_room(struct merge_stages *stages)
{
    size_t words = 0, tags = 0, size;
    uint64_t *next_row;
    uint16_t *next_tag;

    for (uint32_t i = 0; i < stages->count; i++) {
        words += (size_t)stages->stages[i].rows * stages->stages[i].words;
        tags += stages->stages[i].has_buckets ? stages->stages[i].rows : 0;
    }
    size = (words + 1) * sizeof *next_row + tags * sizeof *next_tag;
    if (tags > 0 && stages->sorted == NULL)
        stages->sorted = malloc(BUCKET_WORDS * sizeof *stages->sorted);
    if ((tags > 0 && stages->sorted == NULL) || !huge_kept_reserve(&stages->scratch, size))
        return err_set(ERR_NO_MEMORY, "a slice of %zu bytes", size);
    next_row = stages->scratch.bytes;
    next_tag = (uint16_t *)(next_row + words);
    for (uint32_t i = 0; i < stages->count; i++) {
        struct merge_stage *stage = &stages->stages[i];

        stage->words_of_rows = next_row;
        stage->tags = next_tag;
        next_row += (size_t)stage->rows * stage->words;
        next_tag += stage->has_buckets ? stage->rows : 0;
    }
    return ERR_OK;
}

/* Whether buckets pay, in a slice with this many series. */
static bool wants_buckets(const struct merge_stage *stage, uint32_t series)
{
    return series >= BUCKET_SERIES_MIN && stage->table->form != SEGMENT_FORM_VALUES &&
           stage->table->rows * stage->words <= stage->table->runs * BUCKET_RUN_WORDS_MAX;
}

/* Put the next series of a stage into its last bucket, or into a new one. False: no memory. */
static bool add_to_bucket(struct merge_stages *stages, const struct merge_stage *stage,
                          uint32_t position, uint32_t rows)
{
    struct merge_bucket *last = stage->rows > 0 ? &stages->buckets[stages->bucket_count - 1] : NULL;

    if (last != NULL && position - last->first <= UINT16_MAX &&
        ((uint64_t)stage->rows - last->start + rows) * stage->words <= BUCKET_WORDS) {
        last->last = position;
        last->series++;
        return true;
    }
    if (!ARRAY_GROW(stages->buckets, stages->bucket_capacity, stages->bucket_count, 64))
        return false;
    stages->buckets[stages->bucket_count++] =
        (struct merge_bucket){position, position, 1, stage->rows, stage->rows};
    return true;
}

static enum err make_stages(const struct merge_plan *plan, const struct merge_slice *slice,
                            struct merge_stages *stages)
{
    stages->first = merge_plan_place_of(plan, plan->order[slice->first]);
    stages->count = merge_plan_place_of(plan, plan->order[slice->end - 1]) - stages->first + 1;
    stages->stages = calloc(stages->count, sizeof *stages->stages);
    stages->cursor = malloc(((size_t)plan->series->series + 1) * sizeof *stages->cursor);
    if (plan->has_mixed)
        stages->stage_at = malloc(((size_t)plan->series->series + 1) * sizeof *stages->stage_at);
    if (stages->stages == NULL || stages->cursor == NULL ||
        (plan->has_mixed && stages->stage_at == NULL) ||
        key_index_reserve(&stages->by_key, stages->count) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "a slice of %u tables", stages->count);
    for (uint32_t i = 0; i < stages->count; i++) {
        struct merge_stage *stage = &stages->stages[i];
        struct slice key;

        stage->table = plan->tables[stages->first + i];
        key = key_of_table(plan->series, stage->table->number);
        key_index_add(&stages->by_key, key_hash(key.data, key.size), stage->table->number);
        stage->words = stage->table->words;
        stage->has_buckets = wants_buckets(stage, slice->end - slice->first);
        stage->texts = calloc((size_t)stage->table->field_count + 1, sizeof *stage->texts);
        if (stage->texts == NULL)
            return err_set(ERR_NO_MEMORY, "a slice of %u fields", stage->table->field_count);
    }
    memset(stages->cursor, 0xff, ((size_t)plan->series->series + 1) * sizeof *stages->cursor);
    for (uint32_t i = slice->first; i < slice->end; i++) {
        uint32_t position = plan->order[i];
        uint32_t rows = rows_of(plan, slice, position);
        struct merge_stage *stage = stage_of(stages, plan, position);

        if (stage->has_buckets && !add_to_bucket(stages, stage, position, rows))
            return err_set(ERR_NO_MEMORY, "a slice of %u series", slice->end - slice->first);
        stages->cursor[position] = stage->has_buckets ? stages->bucket_count - 1 : stage->rows;
        if (plan->has_mixed)
            stages->stage_at[position] = (uint32_t)(stage - stages->stages);
        stage->end_bucket = stages->bucket_count;
        stage->rows += rows;
    }
    return make_room(stages);
}

/* ---- Copying ------------------------------------------------------------------------------- */

/* Have room for the rows of the section, and for as many of its fields as are decoded at a time. */
static enum err loaded_reserve(struct loaded *loaded)
{
    const struct section *section = &loaded->source.reader.section;
    uint32_t columns = COLUMN_VALUES / section->rows;
    size_t values;

    columns = columns > COLUMNS_MAX ? COLUMNS_MAX : columns;
    loaded->columns_max = columns > section->fields ? section->fields : columns;
    values = (size_t)loaded->columns_max * section->rows;
    if (!huge_scratch_reserve(&loaded->values, values * sizeof(uint64_t)) ||
        !huge_scratch_reserve(&loaded->present, values) ||
        !huge_scratch_reserve(&loaded->room, section->rows * sizeof *loaded->pieces))
        return err_set(ERR_NO_MEMORY, "a section of %u rows", section->rows);
    loaded->pieces = loaded->room.bytes;
    return ERR_OK;
}

static void loaded_fini(struct loaded *loaded)
{
    merge_plan_close(&loaded->source);
    huge_scratch_fini(&loaded->values);
    huge_scratch_fini(&loaded->present);
    huge_scratch_fini(&loaded->room);
}

static void add_piece(struct loaded *loaded, uint32_t from, uint32_t end, uint32_t *cursor)
{
    if (from == end)
        return;
    loaded->pieces[loaded->piece_count++] = (struct piece){from, *cursor, end - from};
    *cursor += end - from;
}

/* Find the pieces of a run that are in the slice, by looking at each row. */
static void cut_run(const struct merge_slice *slice, struct loaded *loaded, uint32_t row,
                    uint32_t end, uint32_t *cursor)
{
    while (row < end) {
        uint32_t from = row;

        while (row < end && merge_stage_takes(slice, &loaded->source, row))
            row++;
        add_piece(loaded, from, row, cursor);
        while (row < end && !merge_stage_takes(slice, &loaded->source, row))
            row++;
    }
}

/* Find the pieces of a section whose rows all go to the places of their series. */
static void find_runs(const struct merge_stages *stages, struct loaded *loaded)
{
    const struct merge_source *source = &loaded->source;
    const uint32_t *positions = source->positions, *counts = source->counts;
    struct piece *piece = loaded->pieces;
    uint32_t *cursor = stages->cursor;
    uint32_t row = source->part.first_row, end_run = source->part.end_run;

    for (uint32_t run = source->part.first_run; run < end_run; run++) {
        uint32_t position = positions[run], count = counts[run], to = cursor[position];

        if (to != NONE) {
            *piece++ = (struct piece){row, to, count};
            cursor[position] = to + count;
        }
        row += count;
    }
    loaded->piece_count = (uint32_t)(piece - loaded->pieces);
}

static bool in_bucket(const struct merge_bucket *bucket, uint32_t position)
{
    return position - bucket->first <= bucket->last - bucket->first;
}

/* Tag the rows of run `first` and of those that follow it in the same bucket. Returns the run after
 * them, and the number of their rows. */
static uint32_t tag_runs(const struct merge_source *source, uint32_t first,
                         struct merge_bucket bucket, uint16_t *tags, uint32_t *ret_rows)
{
    const uint32_t *positions = source->positions, *counts = source->counts;
    uint32_t run = first, end_run = source->part.end_run, rows = 0;

    for (; run < end_run && in_bucket(&bucket, positions[run]); run++) {
        uint16_t tag = (uint16_t)(positions[run] - bucket.first);

        tags[rows++] = tag;
        for (uint32_t more = counts[run] - 1; more > 0; more--)
            tags[rows++] = tag;
    }
    *ret_rows = rows;
    return run;
}

/* The same for a stage with buckets: all runs of one bucket make one piece. */
static void find_bucket_runs(const struct merge_stages *stages, const struct merge_stage *stage,
                             struct loaded *loaded)
{
    const struct merge_source *source = &loaded->source;
    uint32_t row = source->part.first_row, number = NONE;

    for (uint32_t run = source->part.first_run, rows; run < source->part.end_run; row += rows) {
        uint32_t position = source->positions[run];

        /* Usually it is the next bucket, whereas the cursors miss the cache. */
        if (number == NONE || ++number == stage->end_bucket ||
            !in_bucket(&stages->buckets[number], position))
            number = stages->cursor[position];
        if (number == NONE) {
            rows = source->counts[run++];
        } else {
            struct merge_bucket *bucket = &stages->buckets[number];

            run = tag_runs(source, run, *bucket, stage->tags + bucket->next, &rows);
            add_piece(loaded, row, row + rows, &bucket->next);
        }
    }
}

/* Find the pieces of a section of which some rows may be outside of the slice, or deleted. */
static void cut_runs(const struct merge_slice *slice, const struct merge_stages *stages,
                     const struct merge_stage *stage, struct loaded *loaded)
{
    const struct merge_source *source = &loaded->source;
    uint32_t row = source->part.first_row;

    for (uint32_t run = source->part.first_run; run < source->part.end_run; run++) {
        uint32_t position = source->positions[run], end = row + source->counts[run];

        if (stages->cursor[position] != NONE && stage->has_buckets) {
            struct merge_bucket *bucket = &stages->buckets[stages->cursor[position]];
            uint32_t to = bucket->next;

            cut_run(slice, loaded, row, end, &bucket->next);
            for (; to < bucket->next; to++)
                stage->tags[to] = (uint16_t)(position - bucket->first);
        } else if (stages->cursor[position] != NONE) {
            cut_run(slice, loaded, row, end, &stages->cursor[position]);
        }
        row = end;
    }
}

/* Find the rows of the section that are in the slice. */
static void find_pieces(const struct merge_slice *slice, const struct merge_stages *stages,
                        const struct merge_stage *stage, struct loaded *loaded)
{
    const struct section *section = &loaded->source.reader.section;

    loaded->piece_count = 0;
    if (section->time_min_ns < slice->from_ns || section->time_max_ns > slice->to_ns ||
        loaded->source.has_deleted)
        cut_runs(slice, stages, stage, loaded);
    else if (stage->has_buckets)
        find_bucket_runs(stages, stage, loaded);
    else
        find_runs(stages, loaded);
}

/* The size of the strings of all pieces, and where the last of them ends in the column's text. */
static uint64_t measure_text(const struct loaded *loaded, const uint8_t *present,
                             const uint64_t *values, uint64_t *ret_end)
{
    uint64_t total = 0, end = 0;

    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        const struct piece *piece = &loaded->pieces[i];

        for (uint32_t row = piece->from; row < piece->from + piece->count; row++) {
            uint64_t size = column_string_size(values[row]);

            if (!present[row])
                continue;
            total += size;
            end = max_u64(end, column_string_offset(values[row]) + size);
        }
    }
    *ret_end = end;
    return total;
}

/* Copy the strings of all pieces into the stage's text, and let the values refer to it.
 *
 * A column stores a repeated string once, and slices are planned by that size. A copy for each row
 * could take thousands of times more. So the rows share the column's text if that is smaller. */
static enum err copy_text(struct bytes *into, const struct loaded *loaded, const uint8_t *present,
                          uint64_t *values, const char *text)
{
    uint64_t end, total = measure_text(loaded, present, values, &end);
    bool is_shared = end <= total;
    size_t start = into->size;

    if (start + min_u64(end, total) > UINT32_MAX)
        return err_set(ERR_LIMIT, "over 4 GiB of text in one slice");
    if (is_shared)
        bytes_put(into, text, (size_t)end);
    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        const struct piece *piece = &loaded->pieces[i];

        for (uint32_t row = piece->from; row < piece->from + piece->count; row++) {
            uint32_t from = column_string_offset(values[row]);
            uint32_t size = column_string_size(values[row]);

            if (!present[row])
                continue;
            values[row] =
                column_string_make((uint32_t)(is_shared ? start + from : into->size), size);
            if (!is_shared)
                bytes_put(into, text + from, size);
        }
    }
    return into->failed ? err_set(ERR_NO_MEMORY, "text of a slice") : ERR_OK;
}

/* Decode a field of the section into the next column. */
static enum err read_column(struct merge_stage *stage, struct loaded *loaded, uint32_t field,
                            uint32_t at, uint32_t count)
{
    uint32_t rows = loaded->source.reader.section.rows;
    struct column *column = &loaded->columns[loaded->column_count];
    uint64_t *values = (uint64_t *)loaded->values.bytes + (size_t)loaded->column_count * rows;
    uint8_t *present = (uint8_t *)loaded->present.bytes + (size_t)loaded->column_count * rows;
    const char *text = NULL;
    enum err err =
        section_read_some_values(&loaded->source.reader, field, loaded->source.part.first_row,
                                 loaded->source.part.end_row, present, values, &text);

    if (err == ERR_OK && text != NULL)
        err = copy_text(&stage->texts[at], loaded, present, values, text);
    *column = (struct column){values, count == rows ? NULL : present, at};
    loaded->column_count++;
    return err;
}

/* Bits to set in word `at` of every row, to say that it has these fields. */
struct bits {
    uint32_t at;
    uint64_t bits;
};

/* Find the bits of the fields that all rows have. Usually they are in one word. */
static uint32_t find_bits(const struct loaded *loaded, struct bits *ret_bits)
{
    uint32_t count = 0;

    for (uint32_t c = 0; c < loaded->column_count; c++) {
        uint32_t field = loaded->columns[c].field, at = 1 + field / 64;

        if (loaded->columns[c].present != NULL)
            continue;
        if (count == 0 || ret_bits[count - 1].at != at)
            ret_bits[count++] = (struct bits){at, 0};
        ret_bits[count - 1].bits |= (uint64_t)1 << field % 64;
    }
    return count;
}

/* Prefetch the rows of a piece after piece `at`: each is far from the one before. Inlined by force:
 * gcc drops calls of a function that does nothing but prefetch. */
static inline __attribute__((always_inline)) void
fetch_after(const struct merge_stage *stage, const struct loaded *loaded, uint32_t at)
{
    const uint64_t *row;
    size_t words;

    at += loaded->pieces[0].count > 2 ? AHEAD_LONG : AHEAD_SHORT;
    if (at >= loaded->piece_count)
        return;
    row = row_at(stage, loaded->pieces[at].to);
    words = (size_t)loaded->pieces[at].count * stage->words;
    words = words < FETCH_WORDS_MAX ? words : FETCH_WORDS_MAX;
    for (size_t word = 0; word < words; word += CACHE_LINE / sizeof *row)
        __builtin_prefetch(row + word, 1);
    __builtin_prefetch(row + words - 1, 1);
}

/* Write a row's time, and that it has no field yet. */
static void begin_row(uint64_t *row, int64_t time_ns, uint32_t bits)
{
    row[0] = (uint64_t)time_ns;
    memset(row + 1, 0, bits * sizeof *row);
}

/* The usual case of put_values(): the rows are new, and one word says which fields they have. The
 * fewer steps a row takes, the more of their cache misses overlap. */
static void put_new_rows(const struct merge_stage *stage, const struct loaded *loaded,
                         const uint32_t *at, uint64_t bits)
{
    const int64_t *times_ns = loaded->source.times_ns;
    const uint64_t *values = loaded->columns[0].values;
    uint32_t columns = loaded->column_count, words = stage->words;

    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        struct piece piece = loaded->pieces[i];
        uint64_t *row = row_at(stage, piece.to);

        fetch_after(stage, loaded, i);
        for (uint32_t from = piece.from; from < piece.from + piece.count; from++, row += words) {
            row[0] = (uint64_t)times_ns[from];
            row[1] = bits;
            row[at[0]] = values[from];
            for (uint32_t c = 1; c < columns; c++)
                row[at[c]] = loaded->columns[c].values[from];
        }
    }
}

static void put_values(const struct merge_stage *stage, const struct loaded *loaded, bool first)
{
    uint32_t row_bits = segment_row_bits(stage->table->field_count);
    struct bits bits[COLUMNS_MAX];
    uint32_t at[COLUMNS_MAX];
    uint32_t bits_count = find_bits(loaded, bits);

    for (uint32_t c = 0; c < loaded->column_count; c++)
        at[c] = segment_row_at(stage->table->field_count, loaded->columns[c].field);
    if (first && row_bits == 1 && loaded->column_count > 0) {
        put_new_rows(stage, loaded, at, bits_count > 0 ? bits[0].bits : 0);
        return;
    }
    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        const struct piece *piece = &loaded->pieces[i];
        uint64_t *row = row_at(stage, piece->to);

        fetch_after(stage, loaded, i);
        for (uint32_t from = piece->from; from < piece->from + piece->count; from++) {
            if (first)
                begin_row(row, loaded->source.times_ns[from], row_bits);
            for (uint32_t b = 0; b < bits_count; b++)
                row[bits[b].at] |= bits[b].bits;
            for (uint32_t c = 0; c < loaded->column_count; c++)
                row[at[c]] = loaded->columns[c].values[from];
            row += stage->words;
        }
    }
}

/* For a field that some rows lack, set the bit of the rows that have it. */
static void put_present(const struct merge_stage *stage, const struct loaded *loaded,
                        const struct column *column)
{
    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        const struct piece *piece = &loaded->pieces[i];

        for (uint32_t r = 0; r < piece->count; r++)
            if (column->present[piece->from + r])
                segment_row_set(row_at(stage, piece->to + r), column->field);
    }
}

/* put_values() for complete rows with one field. Most pieces have a single row, so the steps for
 * each piece decide the speed. */
static void put_pairs(const struct merge_stage *stage, const struct loaded *loaded)
{
    const uint64_t *times = (const uint64_t *)loaded->source.times_ns;
    const uint64_t *values = loaded->columns[0].values;
    const struct piece *piece = loaded->pieces, *end = piece + loaded->piece_count;
    uint64_t *rows = stage->words_of_rows;

    for (; piece < end; piece++) {
        uint64_t *row = rows + 2 * (size_t)piece->to;
        size_t from = piece->from, last = from + piece->count - 1;

        if (end - piece > AHEAD_SHORT)
            __builtin_prefetch(rows + 2 * (size_t)piece[AHEAD_SHORT].to, 1);
        for (; from < last; from += 2, row += 4)
            segment_row_turn(times + from, values + from, row, row + 2);
        if (from == last) {
            row[0] = times[from];
            row[1] = values[from];
        }
    }
}

/* put_values() for complete rows. */
static void put_complete(const struct merge_stage *stage, const struct loaded *loaded, bool first)
{
    const uint64_t *from[1 + COLUMNS_MAX];
    uint32_t at[1 + COLUMNS_MAX], count = 0;
    size_t words = stage->words;

    if (first) {
        from[count] = (const uint64_t *)loaded->source.times_ns;
        at[count++] = 0;
    }
    for (uint32_t c = 0; c < loaded->column_count; c++) {
        from[count] = loaded->columns[c].values;
        at[count++] = 1 + loaded->columns[c].field;
    }
    for (uint32_t i = 0; i < loaded->piece_count; i++) {
        struct piece piece = loaded->pieces[i];
        uint64_t *row = row_at(stage, piece.to);
        size_t r = piece.from, end = r + piece.count;

        fetch_after(stage, loaded, i);
        for (; r + 4 <= end; r += 4, row += 4 * words)
            for (uint32_t c = 0; c < count; c++) {
                const uint64_t *values = from[c] + r;
                uint64_t *to = row + at[c];

                to[0] = values[0];
                to[words] = values[1];
                to[2 * words] = values[2];
                to[3 * words] = values[3];
            }
        for (; r < end; r++, row += words)
            for (uint32_t c = 0; c < count; c++)
                row[at[c]] = from[c][r];
    }
}

static void put_columns(struct merge_stage *stage, struct loaded *loaded, bool first)
{
    if (stage->table->form == SEGMENT_FORM_BITS)
        put_values(stage, loaded, first);
    else if (stage->words == 2 && loaded->column_count == 1)
        put_pairs(stage, loaded);
    else
        put_complete(stage, loaded, first);
    for (uint32_t c = 0; c < loaded->column_count; c++)
        if (loaded->columns[c].present != NULL)
            put_present(stage, loaded, &loaded->columns[c]);
    loaded->column_count = 0;
}

static enum err copy_fields(const struct merge_plan *plan, struct merge_stage *stage,
                            struct loaded *loaded)
{
    struct section_reader *reader = &loaded->source.reader;
    uint32_t hint = 0;
    bool first = true;
    enum err err = ERR_END;

    for (uint32_t i = 0;
         loaded->piece_count > 0 && (err = section_next_field(reader, &i)) == ERR_OK; i++) {
        struct segment_field field = section_field(reader, i);
        uint32_t values = 0, at;

        err = section_values(reader, i, &values);
        if (err != ERR_OK)
            return err;
        if (values == 0)
            continue;
        at = merge_plan_field(stage->table, &field, hint);
        if (at == NONE && (plan->filter.exact_fields || stage->table->omits_fields))
            continue;      /* Only omitted or hidden rows have it. */
        CHECK(at != NONE); /* The plan was made from the same bytes. */
        err = read_column(stage, loaded, i, at, values);
        if (err != ERR_OK)
            return err;
        if (loaded->column_count == loaded->columns_max) {
            put_columns(stage, loaded, first);
            first = false;
        }
        hint = at + 1;
    }
    if (err != ERR_END)
        return err;
    if (first || loaded->column_count > 0)
        put_columns(stage, loaded, first);
    return ERR_OK;
}

static bool is_wanted(const struct merge_stages *stages, const uint32_t ids[2],
                      const struct merge_source *source, uint32_t run)
{
    return source->ids[run] >= ids[0] && source->ids[run] <= ids[1] &&
           stages->cursor[source->positions[run]] != NONE;
}

/* Leave out the runs at both ends that are not of the slice. False: none is left. */
static bool narrow(const struct merge_stages *stages, const uint32_t ids[2], struct loaded *loaded)
{
    struct merge_source *source = &loaded->source;
    uint32_t first = source->part.first_run, end = source->part.end_run;
    uint32_t first_row = source->part.first_row, end_row = source->part.end_row;

    while (first < end && !is_wanted(stages, ids, source, first))
        first_row += source->counts[first++];
    while (first < end && !is_wanted(stages, ids, source, end - 1))
        end_row -= source->counts[--end];
    source->part = (struct block_part){first, end, first_row, end_row};
    return first < end;
}

static enum err copy_section(const struct merge_plan *plan, const struct merge_slice *slice,
                             struct merge_stages *stages, struct loaded *loaded,
                             const uint32_t ids[2])
{
    const struct section *section = &loaded->source.reader.section;
    struct merge_stage *stage =
        section->is_mixed ? NULL : find_stage(stages, plan, section->table_key);
    enum err err;

    if (stage == NULL && !section->is_mixed)
        return ERR_OK;
    err = section->runs < SEARCH_RUNS_MIN ? merge_plan_runs(plan, &loaded->source, 0, UINT32_MAX)
                                          : merge_plan_runs(plan, &loaded->source, ids[0], ids[1]);
    if (err != ERR_OK || !narrow(stages, ids, loaded))
        return err;
    err = merge_hidden_times_of(plan, &loaded->source, loaded->source.part.first_run,
                                loaded->source.part.end_run);
    if (err != ERR_OK)
        return err;
    if (stage == NULL)
        return merge_mixed_copy(slice, stages, &loaded->source, &loaded->values);
    if (stage->table->form == SEGMENT_FORM_VALUES)
        return merge_values_copy(slice, stages, stage, &loaded->source);
    err = loaded_reserve(loaded);
    if (err != ERR_OK)
        return err;
    find_pieces(slice, stages, stage, loaded);
    return copy_fields(plan, stage, loaded);
}

static enum err copy_source(const struct merge_plan *plan, const struct merge_slice *slice,
                            const struct snapshot_source *from, struct merge_stages *stages,
                            struct loaded *loaded, const uint32_t ids[2])
{
    struct section_reader *reader = &loaded->source.reader;
    enum err err = merge_plan_open(plan, from, false, &loaded->source);

    for (uint32_t s = 0; err == ERR_OK && s < reader->count; s++) {
        section_go(reader, s);
        if (reader->section.series_min <= ids[1] && reader->section.series_max >= ids[0] &&
            reader->section.time_min_ns <= slice->to_ns &&
            reader->section.time_max_ns >= slice->from_ns)
            err = merge_plan_wrap(copy_section(plan, slice, stages, loaded, ids), &loaded->source);
    }
    return err;
}

enum err merge_stage_fill(const struct merge_plan *plan, const struct merge_slice *slice,
                          struct merge_stages *stages)
{
    uint32_t first = UINT32_MAX, last = 0;
    uint32_t ids[2]; /* The smallest and the largest id. */
    struct loaded loaded = {0};
    enum err err;

    free_stages(stages);
    for (uint32_t i = slice->first; i < slice->end; i++) {
        first = plan->order[i] < first ? plan->order[i] : first;
        last = plan->order[i] > last ? plan->order[i] : last;
    }
    ids[0] = catalog_view_id(plan->series, first);
    ids[1] = catalog_view_id(plan->series, last);
    err = make_stages(plan, slice, stages);
    for (uint32_t i = 0; i < plan->source_count && err == ERR_OK; i++)
        if (merge_plan_has(&plan->sources[i], slice, ids[0], ids[1]) &&
            (err = merge_plan_go_on(plan)) == ERR_OK)
            err = copy_source(plan, slice, &plan->sources[i], stages, &loaded, ids);
    loaded_fini(&loaded);
    return err;
}

/* ---- Taking -------------------------------------------------------------------------------- */

/* Inlined by force, so that a row of a constant size is moved without a loop. */
static inline __attribute__((always_inline)) void move_rows(const uint64_t *from,
                                                            const uint16_t *tags, uint32_t rows,
                                                            uint32_t words, uint32_t *next,
                                                            uint64_t *sorted)
{
    for (uint32_t row = 0; row < rows; row++, from += words)
        memcpy(sorted + (size_t)next[tags[row]]++ * words, from, words * sizeof *from);
}

/* Sort the rows of a bucket by series, which keeps the log order of each. The first series is at
 * place `at` of the plan's order. Each series' cursor is left at the end of its rows. */
static void sort_bucket(struct merge_stages *stages, const struct merge_plan *plan,
                        const struct merge_stage *stage, const struct merge_bucket *bucket,
                        uint32_t at)
{
    const uint64_t *from = row_at(stage, bucket->start);
    const uint16_t *tags = stage->tags + bucket->start;
    uint32_t *next = stages->cursor + bucket->first, rows = 0;

    stages->sorted_end = at + bucket->series;
    for (; at < stages->sorted_end; at++) {
        stages->cursor[plan->order[at]] = rows;
        rows += plan->items[plan->order[at]];
    }
    CHECK(rows == bucket->next - bucket->start); /* The plan was made from the same bytes. */
    if (stage->words == 2)
        move_rows(from, tags, rows, 2, next, stages->sorted);
    else if (stage->words == 3)
        move_rows(from, tags, rows, 3, next, stages->sorted);
    else
        move_rows(from, tags, rows, stage->words, next, stages->sorted);
}

struct merge_series merge_stage_take(struct merge_stages *stages, const struct merge_plan *plan,
                                     const struct merge_slice *slice, uint32_t at)
{
    uint32_t position = plan->order[at], count = rows_of(plan, slice, position);
    const struct merge_stage *stage = stage_of(stages, plan, position);
    uint64_t *rows = stage->has_buckets ? stages->sorted : stage->words_of_rows;

    if (stage->has_buckets && at >= stages->sorted_end) {
        const struct merge_bucket *bucket = &stages->buckets[stages->cursor[position]];

        CHECK(bucket->first == position);
        if (bucket->series == 1)
            return (struct merge_series){stage, row_at(stage, bucket->start), count};
        sort_bucket(stages, plan, stage, bucket, at);
    }
    CHECK(stages->cursor[position] >= count);
    CHECK(stages->cursor[position] <= stage->rows);
    return (struct merge_series){
        stage, rows + (size_t)(stages->cursor[position] - count) * stage->words, count};
}
