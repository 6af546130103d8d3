#include "node/query/core/row_columns.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    ACCOUNT_SHARE = 16, /* Each buffer that grows takes at most 1/16 of the account. */
    BUFFER_FIRST = 4096,
    DICTIONARY_MAX = 2 << 20, /* The limit for the entries, and for their text, in bytes. */
    STRINGS_MAX = 256 * 1024,
    MERGED_ROWS_MAX = 1024, /* The most rows in a run that has several slices. */
    SLOTS = 128,
    CELLS_AT_ONCE = 16,
};

static const char WHAT[] = "a run of rows";

struct buffer {
    void *data; /* Owned. */
    size_t size, capacity;
};

/* The selected tags of one series. */
struct entry {
    uint64_t serial, first_row; /* Its owner: the slice, and the series in it. */
    uint64_t places[];          /* For each tag, a range of the dictionary's text. */
};

/* The picks of a run by slice, so that each column of a slice is found once and read in order. */
struct merged {
    uint32_t count;
    struct stretch {
        const struct row_slice *slice;
        uint32_t row; /* Its rows in the slice are consecutive from this one on. */
        uint16_t count, first;
    } stretches[MERGED_ROWS_MAX];
    uint16_t targets[MERGED_ROWS_MAX]; /* From `first` on, the rows of a stretch in the run. */
};

struct row_columns {
    struct job_memory *memory; /* Borrowed. */
    uint32_t count, rows_max;
    uint32_t tag_count, string_count; /* The number of wanted tags, and of string fields. */

    /* Owned arrays. */
    struct row_column *wanted;
    struct slice *tag_names;
    struct points *points;
    uint64_t *words;    /* The timestamps, and then the bits of each column. */
    uint8_t *present;   /* By column, then by row. */
    uint32_t *entry_at; /* For each row of the run, the offset of its entry. */

    struct buffer entries, tag_text; /* The dictionary. */
    struct buffer strings;           /* The string fields of a run that has several slices. */
};

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err row_columns_new(struct job_memory *memory, const struct row_column *wanted, uint32_t count,
                         uint32_t rows_max, struct row_columns **ret_columns)
{
    struct row_columns *columns = job_memory_take(memory, 1, sizeof *columns, WHAT);

    if (columns == NULL)
        return memory->refused;
    *columns = (struct row_columns){.memory = memory, .count = count, .rows_max = rows_max};
    columns->wanted = job_memory_take(memory, count, sizeof *wanted, WHAT);
    columns->tag_names = job_memory_take(memory, count, sizeof *columns->tag_names, WHAT);
    columns->points = job_memory_take(memory, count, sizeof *columns->points, WHAT);
    columns->words = job_memory_take(memory, count + 1, rows_max * sizeof(uint64_t), WHAT);
    columns->present = job_memory_take(memory, count, rows_max, WHAT);
    columns->entry_at = job_memory_take(memory, rows_max, sizeof *columns->entry_at, WHAT);
    if (columns->wanted == NULL || columns->tag_names == NULL || columns->points == NULL ||
        columns->words == NULL || columns->present == NULL || columns->entry_at == NULL) {
        row_columns_free(columns);
        return memory->refused;
    }
    for (uint32_t i = 0; i < count; i++) {
        columns->wanted[i] = wanted[i];
        if (wanted[i].tag != NULL)
            columns->tag_names[columns->tag_count++] = slice_from_text(wanted[i].tag);
        else
            columns->string_count += wanted[i].type == FIELD_STRING;
    }
    *ret_columns = columns;
    return ERR_OK;
}

void row_columns_free(struct row_columns *columns)
{
    if (columns == NULL)
        return;
    job_memory_free(columns->memory, columns->strings.data);
    job_memory_free(columns->memory, columns->tag_text.data);
    job_memory_free(columns->memory, columns->entries.data);
    job_memory_free(columns->memory, columns->entry_at);
    job_memory_free(columns->memory, columns->present);
    job_memory_free(columns->memory, columns->words);
    job_memory_free(columns->memory, columns->points);
    job_memory_free(columns->memory, columns->tag_names);
    job_memory_free(columns->memory, columns->wanted);
    job_memory_free(columns->memory, columns);
}

/* ---- Buffers ------------------------------------------------------------------------------- */

static size_t buffer_max(const struct row_columns *columns, size_t size_max)
{
    return (size_t)min_u64(size_max, columns->memory->limit / ACCOUNT_SHARE);
}

/* Make sure that `more` bytes fit. Only an empty buffer grows beyond `size_max`. */
static bool reserve(struct row_columns *columns, struct buffer *buffer, size_t more,
                    size_t size_max)
{
    size_t needed = buffer->size + more, capacity;
    void *data;

    if (needed <= buffer->capacity && buffer->data != NULL)
        return true;
    if (needed > size_max && buffer->size > 0)
        return false;
    capacity = (size_t)max_u64(needed, min_u64(max_u64(2 * needed, BUFFER_FIRST), size_max));
    data = job_memory_resize(columns->memory, buffer->data, capacity, 1, WHAT);
    if (data == NULL)
        return false;
    buffer->data = data;
    buffer->capacity = capacity;
    return true;
}

static uint64_t append(struct buffer *buffer, struct slice text)
{
    uint32_t offset = (uint32_t)buffer->size;

    memcpy((char *)buffer->data + offset, text.data, text.size);
    buffer->size += text.size;
    return column_string_make(offset, (uint32_t)text.size);
}

/* ---- Tags ---------------------------------------------------------------------------------- */

static struct entry *entry_of(const struct row_columns *columns, uint32_t offset)
{
    return (struct entry *)(void *)((char *)columns->entries.data + offset);
}

/* Decode the wanted tags of a series into a new entry. False: the dictionary is full. */
static bool add_entry(struct row_columns *columns, const struct row_slice *slice,
                      uint32_t first_row, struct order_tags *tags)
{
    size_t size = sizeof(struct entry) + columns->tag_count * sizeof(uint64_t);
    size_t size_max = buffer_max(columns, DICTIONARY_MAX);
    struct entry *entry;

    if (!reserve(columns, &columns->entries, size, size_max))
        return false;
    entry = entry_of(columns, (uint32_t)columns->entries.size);
    order_key_read(order_key_of(row_columns_key(slice, first_row)), tags);
    size = 0;
    /* The places refer to `tags` at first, whose text is then copied as far as it is needed. */
    for (uint32_t i = 0; i < columns->tag_count; i++) {
        struct slice value = order_key_tag(tags, columns->tag_names[i]);
        uint32_t offset = value.size > 0 ? (uint32_t)(value.data - tags->text) : 0;

        entry->places[i] = column_string_make(offset, (uint32_t)value.size);
        size += value.size;
    }
    if (!reserve(columns, &columns->tag_text, size, size_max))
        return false;
    for (uint32_t i = 0; i < columns->tag_count; i++)
        entry->places[i] = append(
            &columns->tag_text, (struct slice){tags->text + column_string_offset(entry->places[i]),
                                               column_string_size(entry->places[i])});
    entry->serial = slice->serial;
    entry->first_row = first_row;
    columns->entries.size += sizeof *entry + columns->tag_count * sizeof(uint64_t);
    return true;
}

/* Find or add the entry of each pick. Returns the number of picks that have one. */
static uint32_t find_entries(struct row_columns *columns, const struct row_pick *picks,
                             uint32_t count, struct order_tags *scratch)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct row_slice *slice = picks[i].slice;
        uint64_t *series = slice->columns.columns[ORDER_SERIES].values;
        uint32_t first_row = (uint32_t)series[picks[i].row];
        uint32_t at = (uint32_t)(series[first_row] >> 32);

        if (at >= columns->entries.size || entry_of(columns, at)->serial != slice->serial ||
            entry_of(columns, at)->first_row != first_row) {
            at = (uint32_t)columns->entries.size;
            if (!add_entry(columns, slice, first_row, scratch))
                return i;
            series[first_row] = (uint64_t)at << 32 | first_row;
        }
        columns->entry_at[i] = at;
    }
    return count;
}

static void gather_tag(const struct row_columns *columns, uint32_t tag, uint32_t count,
                       struct points *points)
{
    const struct points to = *points;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t place = entry_of(columns, columns->entry_at[i])->places[tag];

        to.bits[i] = place;
        to.present[i] = column_string_size(place) > 0;
    }
    points->text = columns->tag_text.data;
}

/* ---- Fields -------------------------------------------------------------------------------- */

/* The column of a field in a slice, or NULL if it has none. */
static inline const struct column *column_of(const struct row_slice *slice, uint32_t field)
{
    uint32_t at = slice->column_of[field];

    return at != 0 ? &slice->columns.columns[at] : NULL;
}

/* The number of picks at the start that are consecutive rows of one slice. */
static uint32_t count_consecutive(const struct row_pick *picks, uint32_t count)
{
    uint32_t rows = 1;

    while (rows < count && picks[rows].slice == picks[0].slice &&
           picks[rows].row == picks[0].row + rows)
        rows++;
    return rows;
}

/* Whether some of these rows have a value that a run of this type can take. */
static bool has_values(const struct column *column, unsigned type, uint32_t row, uint32_t count)
{
    return column != NULL &&
           (column->type == type ||
            (field_type_is_number(column->type) && field_type_is_number(type))) &&
           memchr(column->present + row, 1, count) != NULL;
}

static void copy_field(const struct column *column, uint32_t row, uint32_t count,
                       struct points *points)
{
    if (!has_values(column, points->type, row, count)) {
        memset(points->present, 0, count);
        return;
    }
    memcpy(points->present, column->present + row, count);
    memcpy(points->bits, column->values + row, count * sizeof *points->bits);
    if (column->text.data != NULL)
        points->text = (const char *)column->text.data;
    for (uint32_t i = 0; column->type != points->type && i < count; i++)
        points->bits[i] = points_cast(column->type, points->type, points->bits[i]);
}

static void find_stretches(const struct row_pick *picks, uint32_t count, struct merged *merged)
{
    uint16_t latest[SLOTS] = {0}; /* By serial number of a slice, its latest stretch. */
    uint16_t stretch_of[MERGED_ROWS_MAX], first = 0;

    merged->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint16_t *slot = &latest[picks[i].slice->serial % SLOTS];
        struct stretch *stretch = &merged->stretches[*slot];

        if (i == 0 || stretch->slice != picks[i].slice ||
            stretch->row + stretch->count != picks[i].row) {
            *slot = (uint16_t)merged->count++;
            stretch = &merged->stretches[*slot];
            *stretch = (struct stretch){.slice = picks[i].slice, .row = picks[i].row};
        }
        stretch->count++;
        stretch_of[i] = *slot;
    }
    for (uint32_t i = 0; i < merged->count; i++)
        merged->stretches[i].first = first += merged->stretches[i].count;
    for (uint32_t i = count; i-- > 0;)
        merged->targets[--merged->stretches[stretch_of[i]].first] = (uint16_t)i;
}

/* Slices are too large for the cache, and too many are read at once for the CPU to foresee it. So
 * fetch the values that the next run is likely to need. */
static void scatter(const struct merged *merged, const struct stretch *stretch,
                    const struct column *column, uint64_t *restrict bits)
{
    const uint64_t *restrict values = column->values + stretch->row;
    const uint16_t *targets = merged->targets + stretch->first;
    uint32_t count = stretch->count;
    uint32_t ahead = min_u32(2 * count, stretch->slice->columns.rows - stretch->row);

    for (uint32_t i = count; i < ahead; i += 8)
        __builtin_prefetch(values + i, 0, 2);
    for (uint32_t i = count; i < ahead; i += 64)
        __builtin_prefetch(column->present + stretch->row + i, 0, 2);
    for (uint32_t i = 0; i < count; i++)
        bits[targets[i]] = values[i];
}

/* Whether each row of the run has a value of this type. */
static bool is_dense(const struct merged *merged, uint32_t field, unsigned type)
{
    for (uint32_t i = 0; i < merged->count; i++) {
        const struct stretch *stretch = &merged->stretches[i];
        const struct column *column = column_of(stretch->slice, field);

        if (column == NULL || column->type != type ||
            memchr(column->present + stretch->row, 0, stretch->count) != NULL)
            return false;
    }
    return true;
}

/* Skip to each value, so that nulls cost next to nothing. Copying a few cells from there on is
 * faster than finding out which of them are null. */
static void scatter_sparse(const struct stretch *stretch, const uint16_t *targets,
                           const struct column *column, const struct points to)
{
    const uint8_t *present = column->present + stretch->row, *next;
    const uint64_t *values = column->values + stretch->row;
    uint32_t count = stretch->count;

    for (uint32_t i = 0; (next = memchr(present + i, 1, count - i)) != NULL;) {
        uint32_t end;

        i = (uint32_t)(next - present);
        for (end = min_u32(count, i + CELLS_AT_ONCE); i < end; i++) {
            to.present[targets[i]] = present[i];
            to.bits[targets[i]] = values[i];
        }
    }
}

/* Make the cells that were copied from a column of another type or text valid in the run. */
static void convert(struct row_columns *columns, const uint16_t *targets, uint32_t count,
                    const struct column *column, const struct points to)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t *bits = &to.bits[targets[i]];
        uint32_t size;

        if (!to.present[targets[i]])
            continue;
        size = column_string_size(*bits);
        if (to.type != FIELD_STRING)
            *bits = points_cast(column->type, to.type, *bits);
        else if (size > 0)
            *bits = append(
                &columns->strings,
                (struct slice){bytes_text(&column->text).data + column_string_offset(*bits), size});
        else
            *bits = 0;
    }
}

static void gather_field(struct row_columns *columns, const struct merged *merged, uint32_t count,
                         uint32_t field, struct points *points)
{
    bool has_all = is_dense(merged, field, points->type);

    memset(points->present, has_all, count);
    for (uint32_t i = 0; i < merged->count; i++) {
        const struct stretch *stretch = &merged->stretches[i];
        const struct column *column = column_of(stretch->slice, field);
        const uint16_t *targets = merged->targets + stretch->first;

        if (has_all)
            scatter(merged, stretch, column, points->bits);
        else if (has_values(column, points->type, stretch->row, stretch->count))
            scatter_sparse(stretch, targets, column, *points);
        else
            continue;
        if (column->type != points->type || points->type == FIELD_STRING)
            convert(columns, targets, stretch->count, column, *points);
    }
    if (points->type == FIELD_STRING)
        points->text = columns->strings.data;
}

/* The size of the strings of a run. */
static uint64_t strings_size(const struct row_columns *columns, const struct merged *merged)
{
    uint64_t size = 0;

    for (uint32_t i = 0; i < columns->count; i++) {
        const struct row_column *wanted = &columns->wanted[i];

        if (wanted->type != FIELD_STRING || wanted->field == ROW_NO_FIELD || wanted->tag != NULL)
            continue;
        for (const struct stretch *stretch = merged->stretches;
             stretch < merged->stretches + merged->count; stretch++) {
            const struct column *column = column_of(stretch->slice, wanted->field);

            if (!has_values(column, FIELD_STRING, stretch->row, stretch->count))
                continue;
            for (uint32_t row = stretch->row; row < stretch->row + stretch->count; row++)
                size += column->present[row] ? column_string_size(column->values[row]) : 0;
        }
    }
    return size;
}

/* The strings of a column share one text, so those of several slices have to be copied. Reserve
 * memory for that. False: they do not fit. */
static bool reserve_strings(struct row_columns *columns, const struct merged *merged)
{
    size_t size_max = buffer_max(columns, STRINGS_MAX);
    uint64_t size = strings_size(columns, merged);

    columns->strings.size = 0;
    return size <= size_max && reserve(columns, &columns->strings, (size_t)size, size_max);
}

/* ---- Runs ---------------------------------------------------------------------------------- */

/* `merged` is NULL if the picks are consecutive. */
static void gather(struct row_columns *columns, const struct row_pick *picks, uint32_t count,
                   const struct merged *merged)
{
    if (merged == NULL)
        memcpy(columns->words, picks->slice->columns.columns[ORDER_TIME].values + picks->row,
               count * sizeof *columns->words);
    for (uint32_t i = 0; merged != NULL && i < merged->count; i++) {
        const struct stretch *stretch = &merged->stretches[i];

        scatter(merged, stretch, &stretch->slice->columns.columns[ORDER_TIME], columns->words);
    }
    for (uint32_t i = 0, tag = 0; i < columns->count; i++) {
        const struct row_column *wanted = &columns->wanted[i];
        struct points *points = &columns->points[i];

        *points =
            (struct points){wanted->type, columns->words + (i + (size_t)1) * columns->rows_max,
                            columns->present + (size_t)i * columns->rows_max, ""};
        if (wanted->tag != NULL)
            gather_tag(columns, tag++, count, points);
        else if (wanted->field == ROW_NO_FIELD)
            memset(points->present, 0, count);
        else if (merged == NULL)
            copy_field(column_of(picks->slice, wanted->field), picks->row, count, points);
        else
            gather_field(columns, merged, count, wanted->field, points);
    }
}

enum err row_columns_gather(struct row_columns *columns, const struct row_pick *picks,
                            uint32_t count, struct order_tags *scratch, struct row_run *ret_run)
{
    struct merged merged;
    uint32_t consecutive;

    CHECK(count > 0 && count <= columns->rows_max);
    if (columns->tag_count > 0) {
        uint32_t found = find_entries(columns, picks, count, scratch);

        if (found == 0) {
            columns->entries.size = columns->tag_text.size = 0;
            found = find_entries(columns, picks, count, scratch);
        }
        if (found == 0)
            return columns->memory->refused;
        count = found;
    }
    consecutive = count_consecutive(picks, count);
    for (count = min_u32(count, MERGED_ROWS_MAX); count > consecutive; count /= 2) {
        find_stretches(picks, count, &merged);
        if (columns->string_count == 0 || reserve_strings(columns, &merged))
            break;
    }
    count = max_u32(count, consecutive);
    gather(columns, picks, count, count > consecutive ? &merged : NULL);
    *ret_run = (struct row_run){count, (int64_t *)columns->words, columns->points, NULL};
    return ERR_OK;
}
