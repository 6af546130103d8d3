#include "node/query/core/held_rows.h"

#include "node/query/core/held_folds.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder.h"
#include "storage/codec/column_string.h"
#include "storage/scan/scan_labels.h"
#include "storage/scan/scan_slice.h"
#include "storage/scan/scan_summary.h"

enum {
    BLOCK_BYTES = 256 * 1024,
    BLOCKS_MIN = 32,           /* A small account has space for this many uncompressed blocks. */
    BUILDER_GROWS = 3,         /* Encoding takes this many times the size of the rows. */
    CATALOG_BYTES = 64 * 1024, /* What a small catalog touches of its arrays. */
    SERIES_BYTES = 40,         /* For each series in the catalog and in a scan, without its key. */
    NUMBER_SIZE = 4,           /* The size of the first part of a value of HELD_ROWS_TAG. */
    POSITION_SIZE = HELD_ROWS_SUFFIX_SIZE - 1, /* That of the second part. */
    BATCH_ROWS = 16 * 1024,
    BATCHES_MIN = 16, /* A small account has space for this many batches. */
    SCAN_BYTES_MIN = 256 * 1024,
    SCAN_BYTES_A_VALUE = 256, /* No scan needs more for a value, except for strings. */
    SCAN_S_MAX = 10,          /* A scan is part of a step, which cannot be canceled. */
};

#define ID_HASH UINT64_C(0x9e3779b97f4a7c15) /* 2^64 divided by the golden ratio. */

static const char WHAT[] = "the rows of a subquery";

struct held_rows {
    struct job_memory *memory;
    uint64_t charged, builder_charged;
    uint64_t scan_bytes; /* An amount of memory that is enough for any scan. */
    bool descending;
    struct catalog *catalog;
    struct catalog_view view;
    struct snapshot snapshot;
    struct block_builder *builder; /* NULL after the end. */
    struct snapshot_source open;   /* Describes the rows in the builder. */

    uint64_t row_count; /* The rows in the blocks and in the builder. */
    uint32_t run_rows;  /* The rows of the current run. */

    struct held_folds folds;
    bool streams;
    bool is_direct; /* Runs go to the folds without being packed. */

    /* The current tags. Without origins, their n-th row of a time has the id first_id + n. */
    uint32_t first_id;
    uint32_t first_number, number_end; /* The range of the numbers of their series so far. */
    uint32_t id, origin, position;     /* Those of their latest row, if they have an id. */
    int64_t time_ns;
    bool is_new_series;     /* No run of it has gone directly to the folds. */
    struct key_parts parts; /* Points into `key`. */
    char *number;           /* Points to the value of HELD_ROWS_TAG in `key`. */
    size_t key_size;
    char key[KEY_SIZE_MAX];
};

static const struct snapshot_source NO_ROWS = {.time_min_ns = INT64_MAX,
                                               .time_max_ns = INT64_MIN,
                                               .series_min = UINT32_MAX,
                                               .table_max = CATALOG_NONE};

static enum err charge(struct held_rows *rows, uint64_t *account, uint64_t bytes)
{
    enum err err = job_memory_charge(rows->memory, bytes, WHAT);

    if (err == ERR_OK)
        *account += bytes;
    return err;
}

static enum err begin_rows(struct held_rows *rows)
{
    enum err err = charge(rows, &rows->charged, CATALOG_BYTES);

    rows->scan_bytes = SCAN_BYTES_MIN;
    rows->open = NO_ROWS;
    rows->row_count = rows->first_id = 0;
    return err == ERR_OK ? catalog_new(&rows->catalog) : err;
}

static void drop_rows(struct held_rows *rows)
{
    for (uint32_t i = 0; i < rows->snapshot.source_count; i++)
        buf_unref(rows->snapshot.sources[i].entry);
    job_memory_free(rows->memory, rows->snapshot.sources);
    catalog_view_fini(&rows->view);
    catalog_free(rows->catalog);
    job_memory_refund(rows->memory, rows->charged);
    rows->snapshot = (struct snapshot){0};
    rows->view = (struct catalog_view){0};
    rows->catalog = NULL;
    rows->charged = 0;
}

static void drop_builder(struct held_rows *rows)
{
    block_builder_free(rows->builder);
    job_memory_refund(rows->memory, rows->builder_charged);
    rows->builder = NULL;
    rows->builder_charged = 0;
}

enum err held_rows_new(struct job_memory *memory, bool descending, struct held_rows **ret_rows)
{
    struct held_rows *rows = job_memory_take(memory, 1, sizeof *rows, WHAT);
    enum err err;

    if (rows == NULL)
        return memory->refused;
    rows->memory = rows->folds.memory = memory;
    rows->descending = descending;
    err = begin_rows(rows);
    if (err == ERR_OK)
        err = block_builder_new(&rows->builder);
    if (err != ERR_OK) {
        held_rows_free(rows);
        return err;
    }
    *ret_rows = rows;
    return ERR_OK;
}

void held_rows_free(struct held_rows *rows)
{
    if (rows == NULL)
        return;
    held_folds_fini(&rows->folds);
    drop_builder(rows);
    drop_rows(rows);
    job_memory_free(rows->memory, rows);
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static enum err end_block(struct held_rows *rows)
{
    struct snapshot *snapshot = &rows->snapshot;
    struct snapshot_source *source = job_memory_resize(
        rows->memory, snapshot->sources, snapshot->source_count + 1, sizeof *source, WHAT);
    enum err err;

    if (source == NULL)
        return rows->memory->refused;
    snapshot->sources = source;
    err = block_builder_finish(rows->builder, 0, &rows->open.entry, NULL);
    if (err != ERR_OK)
        return err;
    source += snapshot->source_count++;
    *source = rows->open;
    source->size = source->entry->size;
    rows->open = NO_ROWS;
    return charge(rows, &rows->charged, source->entry->capacity);
}

/* Make all rows so far readable through the snapshot. */
static enum err end_rows(struct held_rows *rows)
{
    enum err err = rows->open.rows > 0 ? end_block(rows) : ERR_OK;

    rows->view = catalog_view(rows->catalog);
    rows->snapshot.series = &rows->view;
    return err;
}

/* Choose the limits of a scan, and charge twice its memory limit, which is what it can take. */
static enum err begin_scan(struct held_rows *rows, struct scan_limits *ret_limits)
{
    uint64_t bytes = (rows->memory->limit - rows->memory->used) / 4;

    bytes = bytes < rows->scan_bytes ? bytes : rows->scan_bytes;
    *ret_limits =
        (struct scan_limits){.memory_bytes = bytes,
                             .result_bytes = bytes / 2,
                             .deadline_ns = clk_now_ns() + SCAN_S_MAX * UINT64_C(1000000000)};
    return job_memory_charge(rows->memory, 2 * bytes, WHAT);
}

static enum err end_scan(struct held_rows *rows, const struct scan_limits *limits, enum err err)
{
    job_memory_refund(rows->memory, 2 * limits->memory_bytes);
    return err;
}

/* ---- Streaming ------------------------------------------------------------------------------ */

bool held_rows_are_many(const struct held_rows *rows)
{
    return rows->row_count >= BATCH_ROWS ||
           rows->charged - CATALOG_BYTES >= rows->memory->limit / BATCHES_MIN;
}

enum err held_rows_expect(struct held_rows *rows, const struct query *query)
{
    CHECK(!rows->streams);
    return held_folds_add(&rows->folds, query);
}

void held_rows_stream(struct held_rows *rows, bool streams)
{
    rows->streams = streams;
    if (!streams)
        held_folds_fini(&rows->folds);
}

/* Add the rows so far to the folds, and drop them. */
static enum err fold_rows(struct held_rows *rows)
{
    struct scan_limits limits;
    enum err err = end_rows(rows);

    if (err == ERR_OK)
        err = begin_scan(rows, &limits);
    if (err == ERR_OK)
        err = end_scan(rows, &limits, held_folds_scan(&rows->folds, &rows->snapshot, &limits));
    drop_rows(rows);
    rows->is_direct = !rows->folds.needs_scan && !rows->descending;
    return err == ERR_OK ? begin_rows(rows) : err;
}

/* ---- Adding --------------------------------------------------------------------------------- */

enum err held_rows_series(struct held_rows *rows, struct slice table, const struct tag *tags,
                          uint32_t tag_count)
{
    static const struct slice database = {HELD_ROWS_DATABASE, sizeof HELD_ROWS_DATABASE - 1};
    struct tag all[QUERY_TAGS_MAX + 1] = {
        {{HELD_ROWS_TAG, sizeof HELD_ROWS_TAG - 1}, {".........", NUMBER_SIZE + POSITION_SIZE}}};
    uint32_t count = 1;

    CHECK(tag_count <= QUERY_TAGS_MAX);
    for (uint32_t i = 0; i < tag_count; i++) {
        if (tags[i].value.size > 0)
            all[count++] = tags[i];
    }
    rows->key_size = key_write(database, table, all, count, rows->key, sizeof rows->key);
    if (rows->key_size == 0 || key_parse(rows->key, rows->key_size, &rows->parts) != 0)
        return err_set(ERR_LIMIT,
                       "the tags of a subquery exceed the limit of %d bytes: group by fewer tags",
                       KEY_SIZE_MAX);
    rows->is_new_series = true;
    rows->number = rows->key + (key_tag(&rows->parts, HELD_ROWS_TAG).data - rows->key);
    rows->first_id = catalog_count(rows->catalog);
    rows->first_number = rows->number_end;
    return ERR_OK;
}

/* Write HELD_ROWS_TAG in big-endian order, so that rows with equal timestamps sort as they were
 * added. A descending scan reverses that order, so both parts are then inverted. The position has
 * 7 bits in each byte, because a sort key would escape a small byte and so change its size. */
static void write_tag(struct held_rows *rows)
{
    uint32_t flip = rows->descending ? UINT32_MAX : 0;
    uint32_t number = (rows->first_number + rows->origin) ^ flip, position = rows->position ^ flip;

    for (uint32_t i = NUMBER_SIZE; i-- > 0; number >>= 8)
        rows->number[i] = (char)number;
    for (uint32_t i = POSITION_SIZE; i-- > 0; position >>= 7)
        rows->number[NUMBER_SIZE + i] = (char)(position | 0x80);
}

static enum err add_series(struct held_rows *rows)
{
    struct slice key = {rows->key, rows->key_size};
    enum err err = charge(rows, &rows->charged, key.size + SERIES_BYTES);

    write_tag(rows);
    rows->id = catalog_count(rows->catalog);
    rows->number_end = max_u32(rows->number_end, rows->first_number + rows->origin + 1);
    if (err == ERR_OK)
        err = catalog_add(rows->catalog, key, rows->parts.table_key_size,
                          key_hash(key.data, key.size));
    if (err == ERR_OK)
        catalog_confirm(rows->catalog);
    rows->scan_bytes += 4 * key.size;
    return err;
}

/* Set the id of the next row, or CATALOG_NONE if it needs a new one. `origin` may be NULL. */
static void find_id(struct held_rows *rows, bool has_ids, int64_t time_ns, const uint32_t *origin)
{
    bool is_same = has_ids && (origin == NULL || *origin == rows->origin);
    uint32_t position = is_same && time_ns == rows->time_ns ? rows->position + 1 : 0;

    rows->time_ns = time_ns;
    if (is_same && position == rows->position)
        return;
    rows->origin = origin != NULL ? *origin : 0;
    rows->position = position;
    if (origin != NULL) {
        write_tag(rows);
        rows->id = catalog_find(rows->catalog, rows->key, rows->key_size,
                                key_hash(rows->key, rows->key_size));
    } else {
        rows->id = rows->first_id + position;
        rows->id = rows->id < catalog_count(rows->catalog) ? rows->id : CATALOG_NONE;
    }
}

static enum err add_rows(struct held_rows *rows, const int64_t *times_ns, const uint32_t *origins,
                         uint32_t count)
{
    struct snapshot_source *open = &rows->open;
    bool has_ids = catalog_count(rows->catalog) > rows->first_id;
    uint32_t series = 0;
    enum err err = ERR_OK;

    for (uint32_t row = 0; row < count && err == ERR_OK; row++) {
        int64_t time_ns = times_ns[row];
        uint32_t before = rows->id, id;

        find_id(rows, has_ids || row > 0, time_ns, origins != NULL ? &origins[row] : NULL);
        if (rows->id == CATALOG_NONE)
            err = add_series(rows);
        id = rows->id;
        /* Since the id is given, any hash will do that is the same each time. */
        if (err == ERR_OK && (row == 0 || id != before))
            err = block_builder_series(rows->builder, rows->key, rows->key_size,
                                       rows->parts.table_key_size, id * ID_HASH, id, &series);
        if (err == ERR_OK)
            err = block_builder_row(rows->builder, series, time_ns);
        open->time_min_ns = time_ns < open->time_min_ns ? time_ns : open->time_min_ns;
        open->time_max_ns = time_ns > open->time_max_ns ? time_ns : open->time_max_ns;
        open->series_min = id < open->series_min ? id : open->series_min;
        open->series_max = id > open->series_max ? id : open->series_max;
    }
    open->rows += count;
    rows->row_count += count;
    return err;
}

enum err held_rows_run(struct held_rows *rows, const int64_t *times_ns, const uint32_t *origins,
                       uint32_t count)
{
    uint64_t bits[HELD_ROWS_RUN_MAX];
    uint8_t present[HELD_ROWS_RUN_MAX];
    size_t bytes = block_builder_bytes(rows->builder);
    bool is_new_series = rows->is_new_series;
    enum err err = ERR_OK;

    CHECK(count <= HELD_ROWS_RUN_MAX);
    rows->run_rows = count;
    if (rows->streams && !rows->is_direct && held_rows_are_many(rows))
        err = fold_rows(rows);
    if (err == ERR_OK && rows->is_direct) {
        rows->is_new_series = false;
        err = held_folds_times(&rows->folds, &rows->parts, is_new_series, times_ns, count);
    }
    if (err == ERR_OK && !rows->is_direct && rows->open.rows > 0 &&
        (bytes >= BLOCK_BYTES || bytes >= rows->memory->limit / BLOCKS_MIN))
        err = end_block(rows);
    if (err == ERR_OK && !rows->is_direct)
        err = add_rows(rows, times_ns, origins, count);
    if (err != ERR_OK)
        return err;
    for (uint32_t row = 0; row < count; row++)
        bits[row] = true;
    memset(present, 1, count);
    return held_rows_column(rows, HELD_ROWS_FIELD,
                            &(struct points){FIELD_BOOL, bits, present, NULL});
}

enum err held_rows_column(struct held_rows *rows, const char *name, const struct points *points)
{
    uint32_t count = rows->run_rows;
    uint64_t text_size = 0, bytes;

    if (rows->is_direct)
        return held_folds_column(&rows->folds, name, points, count);
    for (uint32_t row = 0; points->type == FIELD_STRING && row < count; row++)
        text_size += column_string_size(points->bits[row]);
    bytes = (block_builder_bytes(rows->builder) + count * sizeof *points->bits + text_size) *
            BUILDER_GROWS;
    if (bytes > rows->builder_charged) {
        enum err err = charge(rows, &rows->builder_charged, bytes - rows->builder_charged);

        if (err != ERR_OK)
            return err;
    }
    rows->scan_bytes += (uint64_t)count * SCAN_BYTES_A_VALUE + 4 * text_size;
    return block_builder_column(rows->builder, slice_from_text(name), points->type, count,
                                points->present, points->bits, points->text);
}

enum err held_rows_end(struct held_rows *rows)
{
    enum err err = rows->streams && rows->row_count > 0 ? fold_rows(rows) : end_rows(rows);

    drop_builder(rows);
    return err;
}

/* ---- Querying -------------------------------------------------------------------------------- */

static enum err take_batch(void *columns, const struct columns *batch)
{
    return columns_append(columns, batch);
}

static enum err scan(const struct snapshot *snapshot, const struct query *query,
                     const struct scan_limits *limits, struct job_request *request)
{
    struct aggregate *aggregate = NULL;
    enum err err;

    if (query->slice.on)
        return scan_slice(snapshot, query, limits, &request->columns, &request->next);
    if (query->functions.size > 0)
        return scan_summary(snapshot, query, limits, take_batch, &request->columns);
    if (query->about != QUERY_ROWS)
        return scan_labels(snapshot, query, limits, take_batch, &request->columns);
    err = aggregate_new(query, limits->memory_bytes, &aggregate);
    if (err == ERR_OK)
        err = scan_aggregate(snapshot, query, limits, aggregate);
    if (err == ERR_OK)
        err = aggregate_finish(aggregate, &request->columns);
    aggregate_free(aggregate);
    return err;
}

enum err held_rows_query(struct held_rows *rows, struct job_env *env, const struct query *query,
                         struct job_request *request)
{
    struct scan_limits limits;
    enum err err;

    job_request_clear(env, request);
    request->outcome.code = ERR_OK;
    request->next = (struct query_place){.series = QUERY_PLACE_END};
    if (query->page.on && query->page.shard > 0)
        return ERR_OK;
    DCHECK(rows->builder == NULL); /* held_rows_end() has been called. */
    if (rows->streams) {
        err = held_folds_take(&rows->folds, query, &request->columns);
    } else {
        err = begin_scan(rows, &limits);
        if (err != ERR_OK)
            return err;
        err = end_scan(rows, &limits, scan(&rows->snapshot, query, &limits, request));
    }
    if (err == ERR_OK)
        err = charge(rows, &request->charged, columns_bytes(&request->columns));
    if (err == ERR_OK)
        return ERR_OK;
    job_request_clear(env, request);
    if (err == ERR_END)
        return err;
    if (err == ERR_TIMEOUT)
        return err_set(ERR_LIMIT,
                       "reading %s exceeded the limit of %d s: make it return fewer rows", WHAT,
                       SCAN_S_MAX);
    err_save(&request->outcome, err);
    return err == ERR_LIMIT ? ERR_OK : err;
}
