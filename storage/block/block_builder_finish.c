/*
 * block_builder_finish.c - encodes the rows of a builder as one block.
 *
 *     series --> places, directory
 *     tables, by key --> sections: order rows by (place, time), then runs, times, fields by name
 *     all sections --> LZ4 --> body
 */
#define LZ4_STATIC_LINKING_ONLY /* For LZ4_compress_fast_extState_fastReset(). */
#include <lz4.h>

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/crc32c.h"
#include "storage/base/varint.h"
#include "storage/block/block_builder_rows.h"
#include "storage/block/block_mixed.h"
#include "storage/block/entry.h"
#include "storage/block/radix.h"
#include "storage/codec/column.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_time.h"
#include "storage/codec/pack.h"

enum {
    SAVED_PERCENT_MIN = 3, /* If LZ4 saves less, decompressing is not worth the reader's time. */
    SORT_STEPS_MAX = 8,    /* If insertion takes more steps for each row, radix sort is faster. */
    DENSE_IDS_MAX = 16,    /* If ids are on average further apart, radix sort beats a bitmap. */
};

/* What the steps share. The arrays are in the arena and large enough for the largest table. */
struct work {
    struct block_builder *builder;
    uint32_t known;      /* Series with an id. */
    uint32_t fresh;      /* Series without one. */
    uint32_t *directory; /* The series of each fresh place. */
    uint32_t *ids;       /* The id of each known place. */
    uint32_t *places;    /* The place of each series. */
    uint64_t *keys;      /* Sort keys, then values of a field. */
    uint64_t *counts;    /* Rows of each run. */
    uint64_t *scratch;   /* Places of runs, then for column_time_put(). */
    int64_t *times_ns;   /* The rows' times, in their new order. */
    uint32_t *order;     /* The rows in their new order. */
    uint32_t *spare;     /* For radix_sort(). */
    uint32_t *ranks;     /* Counters of places, then each row's new position, if `ranked`. */
    uint64_t *bitmap;    /* The rows, in their new order, that have the field. */
    uint32_t *before;    /* For each word of `bitmap`, the bits set in the words before. */
    uint32_t runs;       /* A run is all rows of one place. */
    bool ranked;         /* Only fields that some rows lack need `ranks`. */
    bool moved;          /* The new order differs from the old one. */
    struct builder_table **tables; /* The tables with rows, by key. */
    uint32_t table_count;          /* How many `tables` there are. */
    struct builder_field **fields; /* The current table's fields with values, by name. */
    int64_t time_min_ns;           /* The earliest time of all rows. */
    int64_t time_max_ns;           /* The latest time of all rows. */
};

static bool take_work(struct block_builder *builder, struct work *ret_work)
{
    struct block_arena *arena = &builder->arena;
    size_t series = builder->series_count;
    size_t rows = series; /* The directory is sorted with the same arrays. */
    size_t fields = 1;
    struct work work = {.builder = builder, .time_min_ns = INT64_MAX, .time_max_ns = INT64_MIN};

    for (uint32_t at = 0; at < builder->table_keys.count; at++) {
        const struct builder_table *table = builder->tables[at];

        rows = table->rows > rows ? table->rows : rows;
        fields = table->names.count > fields ? table->names.count : fields;
    }
    work.directory = block_arena_take(arena, series * sizeof *work.directory);
    work.ids = block_arena_take(arena, series * sizeof *work.ids);
    work.places = block_arena_take(arena, series * sizeof *work.places);
    work.keys = block_arena_take(arena, rows * sizeof *work.keys);
    work.counts = block_arena_take(arena, rows * sizeof *work.counts);
    work.scratch = block_arena_take(arena, rows * sizeof *work.scratch);
    work.times_ns = block_arena_take(arena, rows * sizeof *work.times_ns);
    work.order = block_arena_take(arena, rows * sizeof *work.order);
    work.spare = block_arena_take(arena, rows * sizeof *work.spare);
    work.ranks = block_arena_take(arena, rows * sizeof *work.ranks);
    work.bitmap = block_arena_take(arena, (rows + 63) / 64 * sizeof *work.bitmap);
    work.before = block_arena_take(arena, (rows + 63) / 64 * sizeof *work.before);
    work.tables = block_arena_take(arena, builder->table_keys.count * sizeof(void *));
    work.fields = block_arena_take(arena, fields * sizeof(void *));
    *ret_work = work;
    return work.directory != NULL && work.ids != NULL && work.places != NULL && work.keys != NULL &&
           work.counts != NULL && work.scratch != NULL && work.times_ns != NULL &&
           work.order != NULL && work.spare != NULL && work.ranks != NULL && work.bitmap != NULL &&
           work.before != NULL && work.tables != NULL && work.fields != NULL;
}

/* ---- Directory ----------------------------------------------------------------------------- */

/* Find the places of series whose ids are from `low` to `low + span - 1`. A bitmap of the ids has
 * them in order, and each of them once. False: no memory. */
static bool place_dense_ids(struct work *work, uint32_t low, uint32_t span)
{
    struct block_arena *arena = &work->builder->arena;
    const struct builder_series *series = work->builder->series;
    uint32_t count = work->builder->series_count, words = (span + 63) / 64, known = 0;
    uint32_t *ids = work->ids, *places = work->places;
    uint64_t *present = block_arena_take(arena, words * sizeof *present);
    uint16_t *place_of = block_arena_take(arena, span * sizeof *place_of);

    static_assert(BLOCK_SERIES_MAX <= 1 << 16, "a place is kept in 16 bits");
    if (present == NULL || place_of == NULL)
        return false;
    memset(present, 0, words * sizeof *present);
    for (uint32_t at = 0; at < count; at++) {
        uint32_t offset = series[at].id - low;

        if (offset < span)
            present[offset / 64] |= 1ull << offset % 64;
    }
    for (uint32_t word = 0; word < words; word++)
        for (uint64_t bits = present[word]; bits != 0; bits &= bits - 1) {
            uint32_t offset = word * 64 + (uint32_t)__builtin_ctzll(bits);

            place_of[offset] = (uint16_t)known;
            ids[known++] = low + offset;
        }
    for (uint32_t at = 0; at < count; at++) {
        uint32_t offset = series[at].id - low;

        if (offset < span)
            places[at] = place_of[offset];
    }
    work->known = known;
    return true;
}

static void place_sparse_ids(struct work *work)
{
    const struct builder_series *series = work->builder->series;
    uint32_t count = work->builder->series_count, with_id = 0, known = 0;
    uint32_t *ids = work->ids, *places = work->places;
    uint64_t *pairs = work->keys;

    for (uint32_t at = 0; at < count; at++)
        if (series[at].id != BLOCK_ID_NONE)
            pairs[with_id++] = radix_pair(series[at].id, at);
    pairs = radix_sort_pairs(pairs, with_id, work->counts);
    for (uint32_t i = 0, last = BLOCK_ID_NONE; i < with_id; i++) {
        uint32_t id = (uint32_t)(pairs[i] >> 32);

        known += id != last;
        ids[known - 1] = last = id;
        places[(uint32_t)pairs[i]] = known - 1;
    }
    work->known = known;
}

/* Known series are ordered by id, and share a place if an id was added twice. The fresh ones follow
 * in the order in which they were added. False: no memory. */
static bool give_places(struct work *work)
{
    const struct builder_series *series = work->builder->series;
    uint32_t count = work->builder->series_count, low = BLOCK_ID_NONE, end = 0, fresh = 0;

    for (uint32_t at = 0; at < count; at++) {
        uint32_t id = series[at].id, after = id + 1; /* BLOCK_ID_NONE wraps around to 0. */

        low = id < low ? id : low;
        end = after > end ? after : end;
        fresh += after == 0;
    }
    if (fresh == count || (end - low) / DENSE_IDS_MAX > count - fresh)
        place_sparse_ids(work);
    else if (!place_dense_ids(work, low, end - low))
        return false;
    for (uint32_t at = 0, place = work->known; place < work->known + fresh; at++)
        if (series[at].id == BLOCK_ID_NONE) {
            work->directory[place] = at;
            work->places[at] = place++;
        }
    work->fresh = fresh;
    return true;
}

/* Put the distance of each known id from the first of its group into work->keys. Returns the bits
 * that the largest one needs. */
static unsigned find_id_offsets(struct work *work)
{
    uint64_t any = 0;

    for (uint32_t place = 0; place < work->known; place++) {
        work->keys[place] = work->ids[place] - work->ids[place / BLOCK_ID_GROUP * BLOCK_ID_GROUP];
        any |= work->keys[place];
    }
    return pack_width(any);
}

static size_t directory_size(const struct work *work, unsigned id_width)
{
    size_t groups = (work->known + BLOCK_ID_GROUP - 1) / BLOCK_ID_GROUP;
    size_t size = (work->known > 0) + (groups + work->fresh) * sizeof(uint32_t) +
                  pack_size(work->known, id_width);

    for (uint32_t at = work->known; at < work->known + work->fresh; at++) {
        uint8_t varint[VARINT_SIZE_MAX];
        size_t key_size = work->builder->keys[work->directory[at]].key.size;

        size += (size_t)(varint_put(varint, key_size) - varint) + key_size;
    }
    return size;
}

/* Returns the byte after the directory. */
static uint8_t *put_directory(const struct work *work, unsigned id_width, uint8_t *out)
{
    const struct builder_series *series = work->builder->series;
    uint32_t count = work->known + work->fresh;

    if (work->known > 0)
        *out++ = (uint8_t)id_width;
    for (uint32_t at = 0; at < work->known; at += BLOCK_ID_GROUP, out += sizeof(uint32_t))
        memcpy(out, &work->ids[at], sizeof(uint32_t));
    pack_put(work->keys, work->known, id_width, out);
    out += pack_size(work->known, id_width);
    for (uint32_t at = work->known; at < count; at++, out += sizeof(uint32_t))
        memcpy(out, &series[work->directory[at]].id, sizeof(uint32_t));
    for (uint32_t at = work->known; at < count; at++) {
        struct slice key = work->builder->keys[work->directory[at]].key;

        out = varint_put(out, key.size);
        memcpy(out, key.data, key.size);
        out += key.size;
    }
    return out;
}

/* ---- Order of rows ------------------------------------------------------------------------- */

/* Put the place of each row into work->keys. */
static void find_places(struct work *work, const struct builder_table *table)
{
    const uint32_t *places = work->places, *series = table->series;
    const int64_t *times_ns = table->times_ns;
    int64_t min_ns = work->time_min_ns, max_ns = work->time_max_ns;
    uint64_t *keys = work->keys;

    for (uint32_t row = 0, rows = table->rows; row < rows; row++) {
        min_ns = times_ns[row] < min_ns ? times_ns[row] : min_ns;
        max_ns = times_ns[row] > max_ns ? times_ns[row] : max_ns;
        keys[row] = places[series[row]];
    }
    work->time_min_ns = min_ns;
    work->time_max_ns = max_ns;
}

/* Order the rows by a counting sort of their places, whose counters also are the runs. Its loops
 * have no branch, because those of rows in random order cannot be predicted. */
static void count_places(struct work *work, const struct builder_table *table)
{
    uint32_t places = work->known + work->fresh, rows = table->rows, runs = 0, moved = 0;
    uint32_t *starts = work->ranks, *order = work->order;
    const uint64_t *keys = work->keys;
    const int64_t *from_ns = table->times_ns;
    uint64_t *run_places = work->scratch, *counts = work->counts;
    int64_t *to_ns = work->times_ns;

    memset(starts, 0, places * sizeof *starts);
    for (uint32_t row = 0; row < rows; row++)
        starts[keys[row]]++;
    for (uint32_t place = 0, start = 0; place < places; place++) {
        uint32_t count = starts[place];

        starts[place] = start;
        start += count;
        run_places[runs] = place;
        counts[runs] = count;
        runs += count > 0;
    }
    for (uint32_t row = 0; row < rows; row++) {
        uint32_t at = starts[keys[row]]++;

        order[at] = row;
        to_ns[at] = from_ns[row];
        moved |= at ^ row;
    }
    work->runs = runs;
    work->moved = moved != 0;
}

/* Find the times and the runs of the rows in work->order, which is sorted by place. */
static void find_runs(struct work *work, const struct builder_table *table)
{
    const uint64_t *keys = work->keys;
    const uint32_t *order = work->order;
    uint64_t *places = work->scratch, *counts = work->counts, last = UINT64_MAX, count = 0;
    uint32_t runs = 0, rows = table->rows, moved = 0;

    for (uint32_t at = 0; at < rows; at++) {
        uint64_t place = keys[order[at]];

        work->times_ns[at] = table->times_ns[order[at]];
        moved |= at ^ order[at];
        runs += place != last;
        count = place != last ? 1 : count + 1;
        places[runs - 1] = last = place;
        counts[runs - 1] = count;
    }
    work->runs = runs;
    work->moved = moved != 0;
}

/* Sort the rows of each run by time, by insertion: usually there are few, or they are nearly
 * sorted. False: it takes too many steps, and only a part of the rows is sorted. */
static bool sort_inside_runs(struct work *work, uint32_t rows)
{
    const uint64_t *keys = work->keys;
    uint32_t *order = work->order;
    int64_t *times_ns = work->times_ns;
    uint64_t steps = (uint64_t)rows * SORT_STEPS_MAX, last = keys[order[0]];

    for (uint32_t i = 1; i < rows; i++) {
        uint32_t row = order[i], at = i;
        uint64_t place = keys[row];
        int64_t time_ns = times_ns[i];
        /* Each half of the condition is unpredictable, but the whole is nearly always false. */
        bool is_early = (place == last) & (time_ns < times_ns[i - 1]);

        last = place;
        if (!is_early)
            continue;
        for (; at > 0 && keys[order[at - 1]] == place && times_ns[at - 1] > time_ns; at--) {
            order[at] = order[at - 1];
            times_ns[at] = times_ns[at - 1];
        }
        order[at] = row;
        times_ns[at] = time_ns;
        work->moved = true;
        if (steps < i - at)
            return false;
        steps -= i - at;
    }
    return true;
}

/* Sort a table's rows by (place, time) into work->order and work->times_ns. Rows that are equal in
 * both keep their order. Put the place of each run into work->scratch, its rows into
 * work->counts. */
static void order_rows(struct work *work, const struct builder_table *table)
{
    uint32_t places = work->known + work->fresh, rows = table->rows;

    work->ranked = false;
    find_places(work, table);
    if (rows >= places / 2) {
        count_places(work, table);
    } else { /* Each of many small tables must not pay for the places of all. */
        for (uint32_t row = 0; row < rows; row++)
            work->order[row] = row;
        radix_sort(work->keys, rows, work->order, work->spare);
        find_runs(work, table);
    }
    if (work->runs < rows && !sort_inside_runs(work, rows)) {
        /* The sort is stable: after the second one, rows of the same place are in order of time. */
        for (uint32_t row = 0; row < rows; row++)
            work->scratch[row] = (uint64_t)table->times_ns[row] - (uint64_t)work->time_min_ns;
        radix_sort(work->scratch, rows, work->order, work->spare);
        radix_sort(work->keys, rows, work->order, work->spare);
        find_runs(work, table);
    }
    CHECK(work->runs >= 1);
    CHECK(work->runs <= places); /* Rows of one place are next to each other. */
}

/* ---- Sections ------------------------------------------------------------------------------ */

/* Append builder->piece to the body, with its size in front. */
static void put_piece(struct block_builder *builder)
{
    bytes_put_string(&builder->body, builder->piece.data, builder->piece.size);
    builder->body.failed |= builder->piece.failed;
    bytes_clear(&builder->piece);
}

/* Put the field's values into work->keys in the new order of rows, and its rows into
 * work->bitmap. */
static void gather(struct work *work, const struct builder_table *table,
                   const struct builder_field *field)
{
    uint32_t words = column_words(table->rows);
    uint32_t before = 0;

    CHECK(field->count <= table->rows);
    if (field->count == table->rows) {
        for (uint32_t at = 0; at < table->rows; at++)
            work->keys[at] = field->values[work->order[at]];
        return;
    }
    for (uint32_t at = 0; at < table->rows && work->moved && !work->ranked; at++)
        work->ranks[work->order[at]] = at;
    work->ranked = true;
    memset(work->bitmap, 0, words * sizeof *work->bitmap);
    for (uint32_t i = 0; i < field->count; i++) {
        uint32_t rank = work->moved ? work->ranks[field->rows[i]] : field->rows[i];

        work->bitmap[rank / 64] |= 1ull << rank % 64;
    }
    for (uint32_t word = 0; word < words; word++) {
        work->before[word] = before;
        before += (uint32_t)__builtin_popcountll(work->bitmap[word]);
    }
    CHECK(before == field->count); /* No row has two values. */
    for (uint32_t i = 0; i < field->count; i++) {
        uint32_t rank = work->moved ? work->ranks[field->rows[i]] : field->rows[i];
        uint64_t lower = work->bitmap[rank / 64] & ((1ull << rank % 64) - 1);

        work->keys[work->before[rank / 64] + (uint32_t)__builtin_popcountll(lower)] =
            field->values[i];
    }
}

static void put_field(struct work *work, const struct builder_table *table,
                      const struct builder_field *field)
{
    struct block_builder *builder = work->builder;
    const uint64_t *values = work->keys;

    CHECK(table->mixed_key.size == 0 ||
          (field->count == table->rows && field->type != FIELD_STRING));
    if (field->count == table->rows && !work->moved)
        values = field->values;
    else
        gather(work, table, field);
    bytes_put_string(&builder->body, field->name.data, field->name.size);
    bytes_put_u8(&builder->body, (uint8_t)field->type);
    column_put_presence(work->bitmap, table->rows, field->count, &builder->body);
    column_put_values(field->type, values, field->count, field->text, &builder->piece);
    put_piece(builder);
}

static int compare_fields(const void *a, const void *b)
{
    return slice_compare((*(struct builder_field *const *)a)->name,
                         (*(struct builder_field *const *)b)->name);
}

static void put_section(struct work *work, const struct builder_table *table)
{
    struct block_builder *builder = work->builder;
    uint32_t fields = 0;
    uint32_t runs;

    order_rows(work, table);
    runs = work->runs;
    for (uint32_t at = 0; at < table->names.count; at++)
        if (table->fields[at].count > 0) /* All rows that had it may have been removed. */
            work->fields[fields++] = &table->fields[at];
    qsort(work->fields, fields, sizeof work->fields[0], compare_fields);

    CHECK(table->mixed_key.size == 0 || (fields >= 1 && fields <= BLOCK_MIXED_FIELDS_MAX));
    bytes_put_slice(&builder->body, table->mixed_key.size > 0 ? table->mixed_key : table->key);
    bytes_put_varint(&builder->body, runs);
    bytes_put_varint(&builder->body, table->rows);
    bytes_put_varint(&builder->body, fields);
    column_int_put(work->scratch, runs, &builder->piece);
    column_int_put(work->counts, runs, &builder->piece);
    put_piece(builder);
    column_time_put(work->times_ns, work->counts, runs, work->scratch, &builder->piece);
    put_piece(builder);
    for (uint32_t at = 0; at < fields; at++)
        put_field(work, table, work->fields[at]);
}

static int compare_tables(const void *a, const void *b)
{
    const struct builder_table *left = *(struct builder_table *const *)a;
    const struct builder_table *right = *(struct builder_table *const *)b;
    int order = (left->mixed_key.size == 0) - (right->mixed_key.size == 0);

    return order != 0 ? order : slice_compare(left->key, right->key);
}

static void put_sections(struct work *work)
{
    struct block_builder *builder = work->builder;

    bytes_clear(&builder->body);
    bytes_clear(&builder->piece);
    for (uint32_t at = 0; at < builder->table_keys.count; at++)
        if (builder->tables[at]->rows > 0)
            work->tables[work->table_count++] = builder->tables[at];
    qsort(work->tables, work->table_count, sizeof work->tables[0], compare_tables);
    for (uint32_t at = 0; at < work->table_count; at++)
        put_section(work, work->tables[at]);
}

/* ---- The block ----------------------------------------------------------------------------- */

/* Compress builder->body into builder->piece. Returns the one to store. */
static const struct bytes *compress(struct block_builder *builder)
{
    size_t raw_size = builder->body.size;
    size_t room = raw_size - (raw_size * SAVED_PERCENT_MIN + 99) / 100;
    uint8_t *out;
    int size;

    if (raw_size == 0)
        return &builder->body;
    bytes_clear(&builder->piece);
    out = bytes_add(&builder->piece, room);
    if (out == NULL)
        return &builder->body; /* Without memory for it, store the body uncompressed. */
    size = LZ4_compress_fast_extState_fastReset(builder->lz4, (const char *)builder->body.data,
                                                (char *)out, (int)raw_size, (int)room, 1);
    builder->piece.size = (size_t)size;
    return size > 0 ? &builder->piece : &builder->body;
}

static void fill_header(const struct work *work, const struct bytes *body, uint8_t *block,
                        size_t directory)
{
    const struct block_builder *builder = work->builder;
    struct block_header header = {
        .magic = BLOCK_MAGIC,
        .version = work->table_count > 0 && work->tables[0]->mixed_key.size > 0
                       ? BLOCK_VERSION_MIXED
                       : BLOCK_VERSION,
        .tables = (uint16_t)work->table_count,
        .rows = builder->rows,
        .time_min_ns = builder->rows == 0 ? 0 : work->time_min_ns,
        .time_max_ns = builder->rows == 0 ? 0 : work->time_max_ns,
        .known = work->known,
        .fresh = work->fresh,
        .directory_size = (uint32_t)directory,
        .directory_crc = crc32c(0, block + sizeof header, directory),
        .body_size = (uint32_t)body->size,
        .body_raw_size = (uint32_t)builder->body.size,
        .body_crc = crc32c(0, body->data, body->size),
        .points = builder->points,
    };

    header.header_crc = block_header_crc(&header);
    memcpy(block, &header, sizeof header);
}

enum err block_builder_finish(struct block_builder *builder, size_t headroom, struct buf **ret_buf,
                              uint32_t *ret_fresh_series)
{
    const struct bytes *body;
    struct work work;
    struct buf *buf;
    size_t directory, size;
    unsigned id_width;
    uint8_t *block, *end;

    if (!take_work(builder, &work) || !give_places(&work))
        return err_set(ERR_NO_MEMORY, "block of %u rows", builder->rows);
    put_sections(&work);
    if (builder->body.failed)
        return err_set(ERR_NO_MEMORY, "block of %u rows", builder->rows);
    if (builder->body.size > BLOCK_BODY_RAW_MAX)
        return err_set(ERR_TOO_LARGE, "block of %u rows: body of %zu bytes", builder->rows,
                       builder->body.size);
    body = compress(builder);
    id_width = find_id_offsets(&work);
    directory = directory_size(&work, id_width);
    size = headroom + sizeof(struct block_header) + directory + body->size;
    if (size > ENTRY_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "block of %u rows: %zu bytes", builder->rows, size);
    buf = buf_new((uint32_t)size);
    if (buf == NULL)
        return err_set(ERR_NO_MEMORY, "block of %zu bytes", size);
    buf->size = (uint32_t)size;
    block = buf->bytes + headroom;
    memset(buf->bytes, 0, headroom);
    end = put_directory(&work, id_width, block + sizeof(struct block_header));
    CHECK(end == block + sizeof(struct block_header) + directory);
    if (body->size > 0)
        memcpy(end, body->data, body->size);
    fill_header(&work, body, block, directory);
    if (ret_fresh_series != NULL && work.fresh > 0)
        memcpy(ret_fresh_series, work.directory + work.known, work.fresh * sizeof(uint32_t));
    block_builder_reset(builder);
    *ret_buf = buf;
    return ERR_OK;
}

enum err block_builder_empty(size_t headroom, struct buf **ret_buf)
{
    struct block_builder *builder;
    enum err err = block_builder_new(&builder);

    if (err != ERR_OK)
        return err;
    err = block_builder_finish(builder, headroom, ret_buf, NULL);
    block_builder_free(builder);
    return err;
}
