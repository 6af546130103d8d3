#include "storage/scan/scan_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/shown_name.h"

enum {
    CELL_SIZE = sizeof(uint64_t) + 1,
    WIDE_COLUMNS = 1024,       /* More tags and fields than this make a table wide for changes. */
    WIDE_CHANGED_FIELDS = 512, /* The most fields in one batch of its changes. */
    WIDE_FIELDS = COLUMNS_MAX - 1 - TAG_COUNT_MAX, /* The same for its other pages. */
    SERIES_AHEAD = 1024,                           /* Series whose tags are looked up together. */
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
    batch->field_at = NULL;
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
    if (err == ERR_OK)
        err = batch->take(batch->arg, &batch->columns);
    columns_clear(&batch->columns);
    return err;
}

/* Find the batch's column for a column of the scan, or add it. */
static enum err find_field(struct scan_batch *batch, uint32_t column, uint32_t *ret_at)
{
    const struct scan_decode *decode = batch->decode;
    enum err err = ERR_OK;

    if (column >= batch->field_capacity) {
        uint32_t *field_at = realloc(batch->field_at, decode->column_count * sizeof *field_at);

        if (field_at == NULL)
            return err_set(ERR_NO_MEMORY, "scan: no memory for a result's columns");
        for (uint32_t i = batch->field_capacity; i < decode->column_count; i++)
            field_at[i] = SCAN_COLUMN_NONE;
        batch->field_at = field_at;
        batch->field_capacity = decode->column_count;
    }
    if (batch->field_at[column] == SCAN_COLUMN_NONE) {
        struct slice name = decode->columns[column].name;

        batch->shared |= memchr(name.data, 0, name.size) != NULL;
        err = columns_column(&batch->columns, name, COLUMN_FIELD, decode->columns[column].type,
                             &batch->field_at[column]);
    }
    *ret_at = batch->field_at[column];
    return err;
}

static uint32_t shown_count(const struct scan_batch *batch)
{
    return batch->decode->column_count - batch->decode->hidden_count;
}

/* A scan meets the fields of all series that share a chunk with the selected ones. If they exceed
 * the columns of a result, a batch gets only those that its rows have. */
static bool omits_empty_fields(const struct scan_batch *batch)
{
    return 1 + batch->tags.count + shown_count(batch) > COLUMNS_MAX;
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

static enum err begin(struct scan_batch *batch)
{
    uint32_t at;
    enum err err;

    batch->begun = true;
    if (has_all_columns(batch))
        return ERR_OK;
    columns_fini(&batch->columns);
    err = columns_column(&batch->columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at);

    batch->tag_columns = batch->tags.count;
    for (uint32_t i = 0; i < batch->tags.count && err == ERR_OK; i++) {
        err = columns_column(&batch->columns, batch->tags.keys[i], COLUMN_TAG, FIELD_STRING, &at);
        DCHECK(err != ERR_OK || at == 1 + i);
    }
    for (uint32_t i = 0; i < batch->field_capacity; i++)
        batch->field_at[i] = SCAN_COLUMN_NONE;
    for (uint32_t i = 0; i < shown_count(batch) && err == ERR_OK; i++) {
        if (batch->decode->columns[i].type != 0 && !omits_empty_fields(batch))
            err = find_field(batch, i, &at);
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

/* Number the tags of the next series as well. Each new tag starts a new batch, so it is better to
 * find several at once. */
static enum err look_ahead(struct scan_batch *batch, uint32_t id)
{
    const struct scan_match *match = batch->decode->match;
    uint32_t low = 0, high = match->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (match->ids[middle] <= id)
            low = middle + 1;
        else
            high = middle;
    }
    for (uint32_t i = low; i < match->count && i - low < SERIES_AHEAD; i++) {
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

static enum err begin_series(struct scan_batch *batch, uint32_t id)
{
    bool news = false;
    enum err err = parse_series(batch, id, batch->key, &batch->parts);

    if (err == ERR_OK)
        err = number_tags(batch, &batch->parts, batch->tag_numbers, &news);
    if (err == ERR_OK && news)
        err = look_ahead(batch, id);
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

/* Write the tags of the last `rows` rows. The text of a value is stored once for each series and
 * batch. */
static enum err put_tags(struct scan_batch *batch, uint32_t rows)
{
    for (size_t i = 0; i < batch->parts.tag_count; i++) {
        struct slice value = batch->parts.tags[i].value;
        uint32_t at = 1 + batch->tag_numbers[i], last = batch->columns.rows - 1;
        struct column *column = &batch->columns.columns[at];

        if (!batch->has_tags) {
            enum err err = columns_set_string(&batch->columns, at, value.data, value.size);

            if (err != ERR_OK)
                return err;
            batch->tag_bits[i] = column->values[last];
            batch->size += value.size;
        }
        for (uint32_t row = last + 1 - rows; row <= last; row++) {
            column->values[row] = batch->tag_bits[i];
            column->present[row] = 1;
        }
    }
    batch->has_tags = true;
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err put_strings(struct scan_batch *batch, struct column *column,
                            const struct scan_values *values, uint32_t start, uint32_t rows)
{
    uint32_t first = batch->columns.rows - rows;
    size_t before = column->text.size;

    for (uint32_t i = 0; i < rows; i++) {
        uint64_t bits = values->bits[start + i];
        uint32_t length = (uint32_t)(bits >> 32);

        if (!column->present[first + i])
            column->values[first + i] = 0;
        if (!values->present[start + i])
            continue;
        column->values[first + i] = (uint64_t)length << 32 | column->text.size;
        bytes_put(&column->text, values->text + (uint32_t)bits, length);
        if (column->text.failed || column->text.size > UINT32_MAX)
            return err_set(ERR_NO_MEMORY, "scan: no memory for strings of field %s", column->name);
    }
    batch->size += column->text.size - before;
    return ERR_OK;
}

static bool is_omitted(const struct scan_batch *batch, const struct scan_values *values,
                       uint32_t start, uint32_t rows)
{
    return omits_empty_fields(batch) && memchr(values->present + start, 1, rows) == NULL;
}

/* Make sure that the batch has a column for each field of the chunk. */
static enum err find_fields(struct scan_batch *batch, const struct scan_chunk *chunk,
                            uint32_t start, uint32_t rows)
{
    enum err err = ERR_OK;

    for (uint32_t f = 0; f < chunk->field_count && err == ERR_OK; f++) {
        uint32_t at;

        if (!is_omitted(batch, &chunk->fields[f], start, rows))
            err = find_field(batch, chunk->fields[f].column, &at);
    }
    return err;
}

/* Append rows. If the series does not write all columns, the rows are cleared first. */
static enum err begin_rows(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t start,
                           uint32_t rows)
{
    struct columns *columns = &batch->columns;
    enum err err = find_fields(batch, chunk, start, rows);

    if (err != ERR_OK)
        return err;
    if (batch->shared || omits_empty_fields(batch) ||
        columns->count != 1 + batch->parts.tag_count + chunk->field_count)
        return columns_rows(columns, rows);
    err = columns_reserve(columns, rows);
    columns->rows += err == ERR_OK ? rows : 0;
    return err;
}

/* Put values into a column that may have those of another field. */
static enum err put_shared(struct scan_batch *batch, struct column *column,
                           const struct scan_values *values, uint32_t start, uint32_t rows)
{
    uint32_t first = batch->columns.rows - rows;

    for (uint32_t i = 0; i < rows; i++) {
        if (values->present[start + i]) {
            column->present[first + i] = 1;
            column->values[first + i] = values->bits[start + i];
        }
    }
    return values->text != NULL ? put_strings(batch, column, values, start, rows) : ERR_OK;
}

static enum err put_fields(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t start,
                           uint32_t rows)
{
    uint32_t first = batch->columns.rows - rows;
    enum err err = ERR_OK;

    for (uint32_t f = 0; f < chunk->field_count && err == ERR_OK; f++) {
        const struct scan_values *values = &chunk->fields[f];
        struct column *column;

        if (is_omitted(batch, values, start, rows))
            continue;
        column = &batch->columns.columns[batch->field_at[values->column]];
        if (batch->shared) {
            err = put_shared(batch, column, values, start, rows);
            continue;
        }
        memcpy(column->present + first, values->present + start, rows);
        if (values->text != NULL)
            err = put_strings(batch, column, values, start, rows);
        else
            memcpy(column->values + first, values->bits + start, rows * sizeof(uint64_t));
    }
    return err;
}

/* The size at which the current batch is handed out. */
static size_t batch_bytes(const struct scan_batch *batch)
{
    return batch->page_left < SCAN_BATCH_BYTES ? (size_t)batch->page_left : SCAN_BATCH_BYTES;
}

/* How many of the rows go into the current batch: at least one, and not many more than it has room
 * for. */
static uint32_t rows_that_fit(const struct scan_batch *batch, const struct scan_chunk *chunk,
                              uint32_t start, uint32_t rows)
{
    size_t most_bytes = batch_bytes(batch);
    size_t room = most_bytes > batch->size ? most_bytes - batch->size : 0;
    /* The fields of the chunk may all be new columns. */
    size_t row_size = (batch->columns.count + chunk->field_count) * (size_t)CELL_SIZE, size = 0;
    bool has_text = false;
    uint32_t most = (uint32_t)(room / row_size) + 1;

    most = most < rows ? most : rows;
    if (most > batch->rows_left)
        most = (uint32_t)batch->rows_left;
    for (uint32_t f = 0; f < chunk->field_count; f++)
        has_text |= chunk->fields[f].text != NULL;
    for (uint32_t i = 0; i < most && has_text; i++) {
        size += row_size;
        for (uint32_t f = 0; f < chunk->field_count; f++)
            size += chunk->fields[f].text != NULL ? (size_t)(chunk->fields[f].bits[start + i] >> 32)
                                                  : 0;
        if (size >= room)
            return i + 1;
    }
    return most;
}

/* Add rows that all have a value, as many as the current batch takes. *rows becomes their
 * number. */
static enum err put_rows(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t start,
                         uint32_t *rows)
{
    struct columns *columns = &batch->columns;
    enum err err = ERR_OK;

    if (!has_tag_columns(batch)) {
        err = scan_batch_flush(batch);
        if (err == ERR_OK)
            err = begin(batch);
        if (err != ERR_OK)
            return err;
    }
    *rows = rows_that_fit(batch, chunk, start, *rows);
    err = begin_rows(batch, chunk, start, *rows);
    if (err != ERR_OK)
        return err;
    memcpy(columns->columns[0].values + columns->rows - *rows, chunk->times_ns + start,
           *rows * sizeof *chunk->times_ns);
    memset(columns->columns[0].present + columns->rows - *rows, 1, *rows);
    CHECK(*rows <= batch->rows_left);
    batch->rows_left -= *rows;
    batch->size += *rows * (size_t)CELL_SIZE * columns->count;
    err = put_tags(batch, *rows);
    if (err == ERR_OK)
        err = put_fields(batch, chunk, start, *rows);
    if (err == ERR_OK && batch->size >= batch_bytes(batch))
        err = scan_batch_flush(batch);
    return err;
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

/* ---- Wide tables --------------------------------------------------------------------------- */

/* Readers of changes and of whole tables do not know the fields in advance, and must not get stuck
 * at a table with more columns than a result can have. Its batches hold one series each. If even
 * that has too many fields, consecutive batches have the same rows with a share of them. */
static bool is_wide(const struct scan_batch *batch)
{
    const struct query *query = batch->decode->query;

    if (query->changes.on)
        return batch->tags.count + shown_count(batch) > WIDE_COLUMNS;
    return query->page.on && query->field_count == 0 && query->limit == 0 &&
           omits_empty_fields(batch);
}

/* The fields of one batch of a wide table. */
struct share {
    uint32_t count;
    uint32_t fields[WIDE_FIELDS]; /* Their positions in the chunk. */
    uint32_t places[WIDE_FIELDS]; /* Their columns, or 0, which is that of the time. */
    struct columns_names names;
};

/* How many of the rows, at least one, fill a batch. */
static uint32_t wide_rows(const struct scan_batch *batch, const struct scan_chunk *chunk,
                          uint32_t start, uint32_t rows)
{
    uint64_t size = 0;
    uint32_t count = 0;

    for (; count < rows && size < batch_bytes(batch); count++) {
        size += (1 + batch->parts.tag_count + chunk->field_count) * CELL_SIZE;
        for (uint32_t f = 0; f < chunk->field_count; f++)
            if (chunk->fields[f].text != NULL && chunk->fields[f].present[start + count])
                size += chunk->fields[f].bits[start + count] >> 32;
    }
    return count;
}

static enum err put_wide_tags(struct scan_batch *batch)
{
    struct columns *columns = &batch->columns;
    enum err err = ERR_OK;

    for (size_t i = 0; i < batch->parts.tag_count && err == ERR_OK; i++) {
        struct slice value = batch->parts.tags[i].value;
        uint32_t at = 0;

        err = columns_column(columns, batch->tags.keys[batch->tag_numbers[i]], COLUMN_TAG,
                             FIELD_STRING, &at);
        if (err == ERR_OK && columns->rows > 1)
            columns_set(columns, at, columns->columns[at].values[0]);
        else if (err == ERR_OK)
            err = columns_set_string(columns, at, value.data, value.size);
    }
    return err;
}

static bool has_share(const struct scan_chunk *chunk, uint32_t row, const struct share *share)
{
    for (uint32_t i = 0; i < share->count; i++) {
        if (chunk->fields[share->fields[i]].present[row])
            return true;
    }
    return false;
}

static enum err put_wide_row(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t row,
                             struct share *share)
{
    struct columns *columns = &batch->columns;
    enum err err = columns_row(columns);

    if (err != ERR_OK)
        return err;
    columns_set(columns, 0, (uint64_t)chunk->times_ns[row]);
    err = put_wide_tags(batch);
    for (uint32_t i = 0; i < share->count && err == ERR_OK; i++) {
        const struct scan_values *values = &chunk->fields[share->fields[i]];
        const struct scan_column *column = &batch->decode->columns[values->column];
        uint64_t bits = values->bits[row];

        if (!values->present[row])
            continue;
        if (share->places[i] == 0)
            err = columns_column_among(columns, &share->names, column->name, COLUMN_FIELD,
                                       column->type, &share->places[i]);
        if (err == ERR_OK && values->text != NULL)
            err = columns_set_string(columns, share->places[i], values->text + (uint32_t)bits,
                                     (size_t)(bits >> 32));
        else if (err == ERR_OK)
            columns_set(columns, share->places[i], bits);
    }
    return err;
}

/* Changes are written elsewhere as they come, so they have no row without a value. Other readers
 * get all rows in each batch, which lets them join the shares again. */
static enum err put_share(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t start,
                          uint32_t rows, struct share *share)
{
    uint32_t at = 0;
    enum err err;

    columns_fini(&batch->columns);
    err = columns_column(&batch->columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at);
    for (uint32_t row = start; row < start + rows && err == ERR_OK; row++) {
        if (!batch->decode->query->changes.on || has_share(chunk, row, share))
            err = put_wide_row(batch, chunk, row, share);
    }
    batch->size = (size_t)batch->columns.rows * batch->columns.count * CELL_SIZE;
    for (uint32_t i = 0; i < batch->columns.count; i++)
        batch->size += batch->columns.columns[i].text.size;
    return err == ERR_OK ? scan_batch_flush(batch) : err;
}

static enum err put_wide(struct scan_batch *batch, const struct scan_chunk *chunk, uint32_t start,
                         uint32_t *rows)
{
    uint32_t most = batch->decode->query->changes.on ? WIDE_CHANGED_FIELDS : WIDE_FIELDS;
    enum err err = scan_batch_flush(batch);

    *rows = batch->page_left > 0 ? wide_rows(batch, chunk, start, *rows) : 1;
    for (uint32_t field = 0; field < chunk->field_count && err == ERR_OK;) {
        struct share share = {0};

        for (; field < chunk->field_count && share.count < most; field++) {
            if (memchr(chunk->fields[field].present + start, 1, *rows) != NULL)
                share.fields[share.count++] = field;
        }
        if (share.count > 0)
            err = put_share(batch, chunk, start, *rows, &share);
    }
    return err;
}

/* ---- Adding -------------------------------------------------------------------------------- */

enum err scan_batch_add(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                        uint32_t rows)
{
    struct scan_batch *batch = arg;
    enum err err = id != batch->id ? begin_series(batch, id) : ERR_OK;

    for (uint32_t at = start, end = start + rows; at < end && err == ERR_OK;) {
        uint32_t after = at;

        while (after < end && scan_collect_has_value(chunk, after))
            after++;
        while (at < after && err == ERR_OK) {
            uint32_t some = after - at;

            if (batch->rows_left == 0)
                return ERR_END;
            err = is_wide(batch) ? put_wide(batch, chunk, at, &some)
                                 : put_rows(batch, chunk, at, &some);
            at += some;
            if (err == ERR_OK && batch->page_left == 0)
                err = end_page(batch, chunk->times_ns[at - 1]);
        }
        at = after + 1;
    }
    return err;
}
