#include "storage/scan/scan_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/shown_name.h"

enum {
    CELL_SIZE = sizeof(uint64_t) + 1,
    SPARSE_COLUMNS = 64,    /* Fewer tags and fields are cheaper to keep from batch to batch. */
    CHANGED_COLUMNS = 1024, /* The most tags and fields in a batch of changes. */
    SERIES_AHEAD = 1024,    /* Series whose tags are looked up together. */
    TAGS_AHEAD = 512,       /* That ends early once so many tags are known. */
};

struct scan_batch_pick {
    const struct scan_values *values;
    uint32_t count; /* Its values in the rows that count_values() has seen last. */
};

/* Rows of one series, with some of their fields. */
struct stretch {
    const int64_t *times_ns; /* Those of the whole chunk. */
    uint32_t start, rows;
    struct scan_batch_pick *picks, *end;
};

void scan_batch_init(struct scan_batch *batch, const struct scan_decode *decode, scan_batch_cb take,
                     void *arg)
{
    uint64_t limit = decode->query->limit;

    *batch = (struct scan_batch){
        .decode = decode,
        .take = take,
        .arg = arg,
        .rows_left = limit == 0 ? UINT64_MAX : limit,
        .bytes_left = decode->limits->result_bytes,
        .page_left = decode->query->page.on ? decode->limits->page_bytes : UINT64_MAX,
        .next = {.series = QUERY_PLACE_END},
        .id = CATALOG_NONE,
    };
}

void scan_batch_fini(struct scan_batch *batch)
{
    columns_fini(&batch->columns);
    block_arena_fini(&batch->arena);
    free(batch->field_at);
    free(batch->picks);
    batch->field_at = NULL;
    batch->picks = NULL;
}

/* ---- Batches ------------------------------------------------------------------------------- */

enum err scan_batch_flush(struct scan_batch *batch)
{
    size_t size = batch->size;
    enum err err;

    batch->size = 0;
    batch->has_tags = batch->begun = false;
    if (batch->columns.rows == 0)
        return ERR_OK;
    if (size > batch->bytes_left)
        return err_set(
            ERR_LIMIT,
            "the result is larger than %" PRIu64
            " bytes: narrow the time range, select fewer fields or series, or set a row limit",
            batch->decode->limits->result_bytes);
    batch->bytes_left -= size;
    batch->page_left -= size < batch->page_left ? size : batch->page_left;
    err = scan_check(batch->decode->limits); /* One source may fill many batches. */
    if (err == ERR_OK && !batch->decode->limits->takes_packed)
        err = columns_unpack(&batch->columns);
    if (err == ERR_OK)
        err = batch->take(batch->arg, &batch->columns);
    columns_clear(&batch->columns);
    batch->columns.is_packed = true;
    return err;
}

static bool has_field(const struct scan_batch *batch, uint32_t column)
{
    return column < batch->field_capacity && batch->field_at[column] != SCAN_COLUMN_NONE;
}

/* Give the batch a column for a column of the scan. */
static enum err add_field(struct scan_batch *batch, uint32_t column)
{
    const struct scan_column *field = &batch->decode->columns[column];
    uint32_t known = batch->field_capacity;

    if (!ARRAY_RESERVE(batch->field_at, batch->field_capacity, batch->decode->column_count))
        return err_set(ERR_NO_MEMORY, "scan: no memory for a result's columns");
    while (known < batch->field_capacity)
        batch->field_at[known++] = SCAN_COLUMN_NONE;
    batch->shared |= memchr(field->name.data, 0, field->name.size) != NULL;
    return (batch->shared ? columns_column : columns_add)(
        &batch->columns, field->name, COLUMN_FIELD, field->type, &batch->field_at[column]);
}

static uint32_t shown_count(const struct scan_batch *batch)
{
    return batch->decode->column_count - batch->decode->hidden_count;
}

/* Whether the reader takes batches one by one, whatever their columns are. */
static bool is_open_page(const struct scan_batch *batch)
{
    const struct query *query = batch->decode->query;

    return query->page.on && query->field_count == 0 && (query->limit == 0 || query->changes.on);
}

static bool omits_empty_fields(const struct scan_batch *batch)
{
    return batch->tags.count + shown_count(batch) >
           (is_open_page(batch) ? SPARSE_COLUMNS : COLUMNS_MAX - 1);
}

/* The bytes that every cell counts. Those with a value count CELL_SIZE in all. */
static size_t empty_size(const struct scan_batch *batch)
{
    uint32_t asked = batch->decode->query->changes.page_bytes;

    /* The lowest bit is a flag, which means nothing but one byte more to an older node. */
    return is_open_page(batch) && omits_empty_fields(batch) && (asked == 0 || asked % 2 == 1)
               ? 1
               : CELL_SIZE;
}

/* The most fields that a batch takes before it ends or is divided, instead of causing an error. */
static uint32_t fields_max(const struct scan_batch *batch)
{
    if (batch->decode->query->changes.on)
        return CHANGED_COLUMNS - batch->tags.count;
    return is_open_page(batch) ? COLUMNS_MAX - 1 - batch->tags.count : UINT32_MAX;
}

/* Whether the last batch had a column for every tag and field that is known by now. Then its
 * columns are used again. */
static bool has_all_columns(const struct scan_batch *batch)
{
    uint32_t known = 0;

    for (uint32_t i = 0; i < shown_count(batch); i++)
        known += batch->decode->columns[i].type != 0;
    return batch->columns.count > 0 && batch->tag_columns == batch->tags.count &&
           batch->columns.count == 1 + batch->tag_columns + known;
}

/* Hand out the current batch, and begin the next one. */
static enum err begin(struct scan_batch *batch)
{
    bool omits = omits_empty_fields(batch);
    enum err err = scan_batch_flush(batch);
    uint32_t at;

    batch->begun = err == ERR_OK;
    if (err != ERR_OK || (!omits && has_all_columns(batch)))
        return err;
    columns_fini(&batch->columns);
    batch->columns.is_packed = true;
    err = columns_add(&batch->columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at);
    batch->tag_columns = batch->tags.count;
    for (uint32_t i = 0; i < batch->tags.count && err == ERR_OK; i++)
        err = columns_add(&batch->columns, batch->tags.keys[i], COLUMN_TAG, FIELD_STRING, &at);
    for (uint32_t i = 0; i < batch->field_capacity; i++)
        batch->field_at[i] = SCAN_COLUMN_NONE;
    for (uint32_t i = 0; i < shown_count(batch) && !omits && err == ERR_OK; i++) {
        if (batch->decode->columns[i].type != 0)
            err = add_field(batch, i);
    }
    return err;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err parse_series(const struct scan_batch *batch, uint32_t id, char *room,
                             struct key_parts *parts)
{
    struct slice key = catalog_view_key(batch->decode->snapshot->series, id, room);

    if (key_parse(key.data, key.size, parts) != 0)
        return err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", id);
    return ERR_OK;
}

/* Find the numbers of a series' tags. New tags get the next ones, and set *ret_news. */
static enum err number_tags(struct scan_batch *batch, const struct key_parts *parts,
                            uint32_t *ret_numbers, bool *ret_news)
{
    for (size_t i = 0; i < parts->tag_count; i++) {
        char room[NAME_SIZE_MAX];
        struct slice name = shown_name(parts->tags[i].name, room);
        uint64_t hash = key_hash(name.data, name.size);

        batch->shared |= name.data == room;
        ret_numbers[i] = key_map_find(&batch->tags, hash, name.data, name.size);
        if (ret_numbers[i] != KEY_MAP_NONE)
            continue;
        ret_numbers[i] = batch->tags.count;
        if (!key_map_add(&batch->tags, &batch->arena, hash, name.data, name.size))
            return err_set(ERR_NO_MEMORY, "scan: no memory for a tag's name");
        *ret_news = true;
    }
    return ERR_OK;
}

static bool may_forget_tags(const struct scan_batch *batch)
{
    return is_open_page(batch) || batch->decode->query->changes.on;
}

/* Number the tags of the next series as well. Each new tag starts a new batch, so it is better to
 * find several at once. If all tags stay, each call may add an eighth: with one at a time, the work
 * would grow with the square of their number. */
static enum err look_ahead(struct scan_batch *batch, uint32_t id)
{
    const struct scan_match *match = batch->decode->match;
    uint32_t low = 0, high = match->count, enough = TAGS_AHEAD;

    if (!may_forget_tags(batch))
        enough = (uint32_t)max_u64(enough, batch->tags.count + batch->tags.count / 8);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (match->ids[middle] <= id)
            low = middle + 1;
        else
            high = middle;
    }
    for (uint32_t i = low; i < match->count && i - low < SERIES_AHEAD && batch->tags.count < enough;
         i++) {
        uint32_t numbers[TAG_COUNT_MAX];
        char room[CATALOG_KEY_ROOM];
        struct key_parts parts;
        bool news;
        enum err err = parse_series(batch, match->ids[i], room, &parts);

        if (err == ERR_OK)
            err = number_tags(batch, &parts, numbers, &news);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* Hand out the current batch, and leave the next ones only the tags of the current series. */
static enum err forget_other_tags(struct scan_batch *batch)
{
    enum err err = scan_batch_flush(batch);
    bool news;

    columns_fini(&batch->columns);
    block_arena_fini(&batch->arena);
    batch->arena = (struct block_arena){0};
    batch->tags = (struct key_map){0};
    return err == ERR_OK ? number_tags(batch, &batch->parts, batch->tag_numbers, &news) : err;
}

static enum err begin_series(struct scan_batch *batch, uint32_t id)
{
    bool news = false;
    enum err err = parse_series(batch, id, batch->key, &batch->parts);

    if (err == ERR_OK)
        err = number_tags(batch, &batch->parts, batch->tag_numbers, &news);
    if (err == ERR_OK && news)
        err = look_ahead(batch, id);
    if (err == ERR_OK && batch->tags.count > TAGS_AHEAD + TAG_COUNT_MAX && may_forget_tags(batch))
        err = forget_other_tags(batch);
    batch->id = id;
    batch->has_tags = false;
    return err;
}

/* Whether the batch has a column for each tag of the current series. */
static bool has_tag_columns(const struct scan_batch *batch)
{
    for (size_t i = 0; i < batch->parts.tag_count; i++) {
        if (batch->tag_numbers[i] >= batch->tag_columns)
            return false;
    }
    return batch->begun;
}

/* ---- Values -------------------------------------------------------------------------------- */

static uint32_t count_present(const uint8_t *present, uint32_t rows)
{
    uint32_t count = 0;

    for (; rows >= 8; rows -= 8, present += 8) {
        uint64_t eight;

        memcpy(&eight, present, 8);
        count += (uint32_t)(eight * UINT64_C(0x0101010101010101) >> 56);
    }
    while (rows > 0)
        count += present[--rows];
    return count;
}

/* Count the values of each field in the first `rows` rows. Returns how many fields have any. */
static uint32_t count_values(const struct stretch *stretch, uint32_t rows)
{
    uint32_t used = 0;

    for (struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++) {
        pick->count = count_present(pick->values->present + stretch->start, rows);
        used += pick->count > 0;
    }
    return used;
}

/* Append `count` values of the last `rows` rows to a column. If two names share it, there is one
 * row, whose later value counts. NULL: ERR_NO_MEMORY. */
static uint64_t *add_values(struct scan_batch *batch, struct column *column, uint32_t rows,
                            uint32_t count)
{
    uint8_t *present = column->present + batch->columns.rows - rows;

    column->value_count -= *present;
    if (count == rows)
        memset(present, 1, rows);
    return columns_pack(column, count);
}

static enum err add_text(struct scan_batch *batch, struct column *column, struct slice text,
                         uint64_t *ret_place)
{
    *ret_place = column_string_make((uint32_t)column->text.size, (uint32_t)text.size);
    bytes_put(&column->text, text.data, text.size);
    batch->size += text.size;
    if (column->text.failed || column->text.size > UINT32_MAX)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the strings of %s", column->name);
    return ERR_OK;
}

/* Write the tags of the last `rows` rows. The text of a value is stored once for each series and
 * batch. */
static enum err put_tags(struct scan_batch *batch, uint32_t rows)
{
    for (size_t i = 0; i < batch->parts.tag_count; i++) {
        struct column *column = &batch->columns.columns[1 + batch->tag_numbers[i]];
        uint64_t *places = add_values(batch, column, rows, rows);

        if (places == NULL ||
            (!batch->has_tags &&
             add_text(batch, column, batch->parts.tags[i].value, &batch->tag_bits[i]) != ERR_OK))
            return ERR_NO_MEMORY;
        for (uint64_t place = batch->tag_bits[i], *end = places + rows; places < end; places++)
            *places = place;
    }
    batch->has_tags = true;
    return ERR_OK;
}

static enum err put_field(struct scan_batch *batch, const struct stretch *stretch,
                          const struct scan_batch_pick *pick)
{
    const struct scan_values *from = pick->values;
    const uint8_t *present = from->present + stretch->start;
    const uint64_t *bits = from->bits + stretch->start;
    struct column *column = &batch->columns.columns[batch->field_at[from->column]];
    uint32_t rows = stretch->rows, count = pick->count;
    uint64_t *values = add_values(batch, column, rows, count);
    bool is_rare = count < rows / 8;
    enum err err = ERR_OK;

    if (values == NULL)
        return ERR_NO_MEMORY;
    if (count == rows)
        memcpy(values, bits, rows * sizeof *bits);
    else
        memcpy(column->present + batch->columns.rows - rows, present, rows);
    for (uint32_t row = 0, at = 0; at < count && count < rows; at += present[row++]) {
        if (is_rare)
            row = (uint32_t)((const uint8_t *)memchr(present + row, 1, rows - row) - present);
        values[at] = bits[row];
    }
    for (uint32_t at = 0; at < count && from->text != NULL && err == ERR_OK; at++)
        err = add_text(batch, column,
                       (struct slice){from->text + column_string_offset(values[at]),
                                      column_string_size(values[at])},
                       &values[at]);
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* The size at which the current batch is handed out. */
static size_t batch_bytes(const struct scan_batch *batch)
{
    return batch->page_left < SCAN_BATCH_BYTES ? (size_t)batch->page_left : SCAN_BATCH_BYTES;
}

/* How many of the rows go into the current batch: at least one, and not many more than it has room
 * for. */
static uint32_t rows_that_fit(const struct scan_batch *batch, const struct stretch *stretch)
{
    size_t most_bytes = batch_bytes(batch), room = most_bytes - min_u64(batch->size, most_bytes);
    /* The fields may all be new columns, and have all values. */
    size_t row_size = (batch->columns.count + (size_t)(stretch->end - stretch->picks)) * CELL_SIZE;
    size_t size = 0;
    bool has_text = false;
    uint32_t most;

    if (empty_size(batch) < CELL_SIZE) /* Otherwise, ever fewer rows would seem to fit. */
        room = max_u64(room, most_bytes / 2);
    most = (uint32_t)min_u64(min_u64(room / row_size + 1, stretch->rows), batch->rows_left);
    for (const struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++)
        has_text |= pick->values->text != NULL;
    for (uint32_t i = 0; i < most && has_text; i++) {
        size += row_size;
        for (const struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++) {
            if (pick->values->text != NULL && pick->values->present[stretch->start + i])
                size += column_string_size(pick->values->bits[stretch->start + i]);
        }
        if (size >= room)
            return i + 1;
    }
    return most;
}

static bool needs_column(const struct scan_batch *batch, const struct scan_batch_pick *pick)
{
    return !has_field(batch, pick->values->column) &&
           (pick->count > 0 || !omits_empty_fields(batch));
}

/* Give the batch a column for each field of the stretch. It ends first if they would be too many,
 * or if their empty cells in its rows so far would fill it. */
static enum err find_fields(struct scan_batch *batch, const struct stretch *stretch)
{
    const struct columns *columns = &batch->columns;
    enum err err = ERR_OK;
    size_t fresh = 0;

    for (const struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++)
        fresh += needs_column(batch, pick);
    if (fresh == 0)
        return ERR_OK;
    if (columns->count - 1 - batch->tag_columns + fresh > fields_max(batch) ||
        batch->size + fresh * columns->rows * empty_size(batch) >= batch_bytes(batch))
        err = begin(batch);
    batch->size += fresh * columns->rows * empty_size(batch);
    for (struct scan_batch_pick *pick = stretch->picks; pick < stretch->end && err == ERR_OK;
         pick++)
        err = needs_column(batch, pick) ? add_field(batch, pick->values->column) : ERR_OK;
    return err;
}

/* Add rows whose values are counted, and whose fields have columns. */
static enum err put_counted(struct scan_batch *batch, const struct stretch *stretch)
{
    struct columns *columns = &batch->columns;
    size_t empty = empty_size(batch), rows = stretch->rows;
    size_t values = rows * (1 + batch->parts.tag_count);
    enum err err = columns_rows(columns, stretch->rows);
    uint64_t *times;

    if (err != ERR_OK)
        return err;
    times = add_values(batch, columns->columns, stretch->rows, stretch->rows);
    if (times == NULL)
        return ERR_NO_MEMORY;
    memcpy(times, stretch->times_ns + stretch->start, rows * sizeof *times);
    err = put_tags(batch, stretch->rows);
    for (const struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++) {
        if (pick->count > 0 && err == ERR_OK)
            err = put_field(batch, stretch, pick);
        values += pick->count;
    }
    batch->rows_left -= min_u64(rows, batch->rows_left); /* Each share of a row counts. */
    batch->size += rows * columns->count * empty + values * (CELL_SIZE - empty);
    return err;
}

/* Add rows whose values are counted, and that fit an empty batch. */
static enum err put_rows(struct scan_batch *batch, const struct stretch *stretch)
{
    struct stretch one = *stretch;
    enum err err = has_tag_columns(batch) ? ERR_OK : begin(batch);

    if (err == ERR_OK)
        err = find_fields(batch, stretch);
    if (err == ERR_OK && !batch->shared)
        return put_counted(batch, stretch);
    for (one.rows = 1; one.start < stretch->start + stretch->rows && err == ERR_OK; one.start++) {
        (void)count_values(&one, 1);
        err = put_counted(batch, &one);
    }
    return err;
}

static bool has_value(const struct stretch *stretch, uint32_t row)
{
    for (const struct scan_batch_pick *pick = stretch->picks; pick < stretch->end; pick++) {
        if (pick->values->present[row])
            return true;
    }
    return false;
}

/* Move on to the next consecutive rows before `end` that have a value. False: there are none. */
static bool next_rows(struct stretch *stretch, uint32_t end)
{
    uint32_t row = stretch->start + stretch->rows;

    while (row < end && !has_value(stretch, row))
        row++;
    stretch->start = row;
    while (row < end && has_value(stretch, row))
        row++;
    stretch->rows = row - stretch->start;
    return stretch->rows > 0;
}

/* Changes are written elsewhere as they come, so they have no row without a value. Other readers
 * get all rows in each batch, which lets them join the shares again. */
static enum err put_share(struct scan_batch *batch, struct stretch share)
{
    uint32_t end = share.start + share.rows;
    enum err err = ERR_OK;

    if (!batch->decode->query->changes.on)
        return put_rows(batch, &share);
    for (share.rows = 0; err == ERR_OK && next_rows(&share, end);) {
        (void)count_values(&share, share.rows);
        err = put_rows(batch, &share);
    }
    return err;
}

static enum err put_shares(struct scan_batch *batch, const struct stretch *stretch)
{
    struct stretch share = *stretch;
    enum err err = scan_batch_flush(batch);

    for (uint32_t left = count_values(stretch, stretch->rows); left > 0 && err == ERR_OK;) {
        uint32_t wanted = min_u32(left, fields_max(batch));

        left -= wanted;
        for (share.end = share.picks; wanted > 0; share.end++)
            wanted -= share.end->count > 0;
        err = put_share(batch, share);
        if (err == ERR_OK)
            err = scan_batch_flush(batch);
        share.picks = share.end;
    }
    return err;
}

/* Add as many of the rows as the current batch takes. The stretch is cut to those. */
static enum err put_some(struct scan_batch *batch, struct stretch *stretch)
{
    enum err err = has_tag_columns(batch) ? ERR_OK : begin(batch);

    if (err != ERR_OK)
        return err;
    stretch->rows = rows_that_fit(batch, stretch);
    while (count_values(stretch, stretch->rows) > fields_max(batch)) {
        if (batch->tags.count > batch->parts.tag_count)
            err = forget_other_tags(batch);
        else if (count_values(stretch, 1) <= fields_max(batch))
            stretch->rows /= 2;
        else
            return put_shares(batch, stretch);
        if (err != ERR_OK)
            return err;
    }
    err = put_rows(batch, stretch);
    return err == ERR_OK && batch->size >= batch_bytes(batch) ? scan_batch_flush(batch) : err;
}

/* The page is full: the next one starts after this row. */
static enum err end_page(struct scan_batch *batch, int64_t time_ns)
{
    if (time_ns < INT64_MAX)
        batch->next = (struct query_place){batch->id, time_ns + 1};
    else
        batch->next = (struct query_place){batch->id + 1, INT64_MIN};
    return ERR_END;
}

/* Add rows that all have a value. */
static enum err put_all(struct scan_batch *batch, struct stretch some)
{
    enum err err = ERR_OK;

    for (uint32_t end = some.start + some.rows; some.start < end && err == ERR_OK;) {
        if (batch->rows_left == 0)
            return ERR_END;
        some.rows = end - some.start;
        err = put_some(batch, &some);
        some.start += some.rows;
        if (err == ERR_OK && batch->page_left == 0)
            err = end_page(batch, some.times_ns[some.start - 1]);
    }
    return err;
}

enum err scan_batch_add(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                        uint32_t rows)
{
    struct scan_batch *batch = arg;
    struct stretch stretch = {.times_ns = chunk->times_ns, .start = start};
    enum err err = id != batch->id ? begin_series(batch, id) : ERR_OK;
    bool omits = omits_empty_fields(batch);

    if (!ARRAY_RESERVE(batch->picks, batch->pick_capacity, chunk->field_count + 1))
        return err_set(ERR_NO_MEMORY, "scan: no memory for a result's columns");
    stretch.picks = stretch.end = batch->picks;
    for (uint32_t f = 0; f < chunk->field_count; f++) {
        if (!omits || memchr(chunk->fields[f].present + start, 1, rows) != NULL)
            stretch.end++->values = &chunk->fields[f];
    }
    while (err == ERR_OK && next_rows(&stretch, start + rows))
        err = put_all(batch, stretch);
    return err;
}
