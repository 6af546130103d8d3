#include "storage/block/block_builder.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder_rows.h"
#include "storage/block/block_mixed.h"
#include "storage/block/entry.h"
#include "storage/codec/column_string.h"

/* For steps on the way of a row that take less time than their calls would. */
#define INLINE static inline __attribute__((always_inline))

enum {
    FIELDS_MIN = 8,
    ROWS_MIN = 8,
    ROWS_ALIKE = 32, /* Rows after which a block is compared with the previous one. */
    TEXT_MIN = 64,
    SERIES_MIN = 8,
    TABLES_MIN = 4,

    /* No new row is accepted once the block may take this much. The rest of ENTRY_SIZE_MAX is for
     * the current row, however large it is. */
    ENCODED_ROW_MAX = ENTRY_SIZE_MAX / 2,
    ENCODED_MAX = ENTRY_SIZE_MAX - 64 * 1024,

    /* The most that each of these adds to the encoded size, with its share of headers. */
    TABLE_COST = 128,
    SERIES_COST = 24,
    ROW_COST = 24,
    FIELD_COST = 128,
    VALUE_COST = 12,
};

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err block_builder_new(struct block_builder **ret_builder)
{
    struct block_builder *builder = calloc(1, sizeof *builder);

    if (builder != NULL)
        builder->lz4 = LZ4_createStream();
    if (builder == NULL || builder->lz4 == NULL) {
        free(builder);
        return err_set(ERR_NO_MEMORY, "block builder");
    }
    *ret_builder = builder;
    return ERR_OK;
}

void block_builder_free(struct block_builder *builder)
{
    if (builder == NULL)
        return;
    block_arena_fini(&builder->arena);
    bytes_fini(&builder->body);
    bytes_fini(&builder->piece);
    LZ4_freeStream(builder->lz4);
    free(builder);
}

static void reset_bytes(struct bytes *bytes)
{
    if (bytes->capacity > BLOCK_ARENA_KEEP_MAX)
        bytes_fini(bytes);
    bytes_clear(bytes);
}

/* The capacity for the next block. Sizes vary with the requests that share a block, and an array
 * that turns out too small is copied, so the estimate falls slowly unless it is far off. The last
 * element does not count: if it made the arrays grow, that may be why the block was cut. */
static uint32_t next_estimate(uint32_t estimate, uint32_t count)
{
    uint32_t lowered = estimate - estimate / 16;

    if (count < lowered && count >= estimate / 4)
        return lowered;
    return count > 0 ? count - 1 : 0;
}

void block_builder_reset(struct block_builder *builder)
{
    struct block_builder empty = {
        .series_before = next_estimate(builder->series_before, builder->series_count),
        .arena = builder->arena,
        .lz4 = builder->lz4,
        .body = builder->body,
        .piece = builder->piece,
    };

    if (builder->arena.used == 0)
        return; /* It is empty, and must keep its estimates. */
    if (builder->table_keys.count == 1) {
        empty.rows_before = next_estimate(builder->rows_before, builder->rows);
        empty.fields_before = builder->tables[0]->names.count;
    }
    block_arena_reset(&empty.arena);
    reset_bytes(&empty.body);
    reset_bytes(&empty.piece);
    *builder = empty;
}

uint32_t block_builder_rows(const struct block_builder *builder)
{
    return builder->rows;
}

uint32_t block_builder_points(const struct block_builder *builder)
{
    return builder->points;
}

uint32_t block_builder_series_count(const struct block_builder *builder)
{
    return builder->series_count;
}

size_t block_builder_bytes(const struct block_builder *builder)
{
    return builder->arena.used;
}

static enum err no_memory(const struct block_builder *builder)
{
    return err_set(ERR_NO_MEMORY, "block builder: %u rows in %zu bytes", builder->rows,
                   builder->arena.used);
}

/* Replace an array in the arena, which has `count` elements, by a larger one. False: no memory. */
static bool grow(struct block_builder *builder, void *array, size_t element, uint32_t count,
                 uint32_t capacity)
{
    void *grown;
    void *old;

    memcpy(&old, array, sizeof old);
    grown = block_arena_grow(&builder->arena, old, count * element, capacity * element);
    if (grown != NULL)
        memcpy(array, &grown, sizeof grown);
    return grown != NULL;
}

/* Make room for element `count` of an array, by doubling it if it is full. False: no memory. */
static inline bool reserve(struct block_builder *builder, void *array, size_t element,
                           uint32_t count, uint32_t *capacity, uint32_t first)
{
    uint32_t larger = *capacity == 0 ? first : 2 * *capacity;

    if (count < *capacity)
        return true;
    if (!grow(builder, array, element, count, larger))
        return false;
    *capacity = larger;
    return true;
}

/* The next capacity for a full column of rows or values. A block that begins like the previous one
 * probably ends like it too, so its columns skip the sizes in between. */
static uint32_t next_capacity(const struct block_builder *builder, uint32_t capacity)
{
    bool alike = capacity >= ROWS_ALIKE && builder->table_keys.count == 1 &&
                 builder->tables[0]->names.count <= builder->fields_before;

    capacity = capacity == 0 ? ROWS_MIN : 2 * capacity;
    while (alike && capacity < builder->rows_before)
        capacity *= 2;
    return capacity;
}

/* The builders of all shards append to more arrays than the processor follows by itself. */
INLINE void fetch_after(const void *element)
{
    __builtin_prefetch((const void *)((uintptr_t)element + 2 * CACHE_LINE), 1);
}

/* ---- Series and tables --------------------------------------------------------------------- */

static enum err search_table(struct block_builder *builder, const void *key, size_t size,
                             uint32_t *ret_table)
{
    struct builder_table *table;
    uint64_t hash = key_hash(key, size);
    uint32_t at = key_map_find(&builder->table_keys, hash, key, size);

    *ret_table = at;
    if (at != KEY_MAP_NONE)
        return ERR_OK;
    at = builder->table_keys.count;
    if (at == BLOCK_TABLES_MAX)
        return err_set(ERR_LIMIT, "block: more than %d tables", BLOCK_TABLES_MAX);
    table = block_arena_take(&builder->arena, sizeof *table);
    if (table == NULL ||
        !reserve(builder, &builder->tables, sizeof(struct builder_table *), at,
                 &builder->table_capacity, TABLES_MIN) ||
        !key_map_add(&builder->table_keys, &builder->arena, hash, key, size))
        return no_memory(builder);
    *table = (struct builder_table){
        .key = builder->table_keys.keys[at],
        .mixed_key = block_mixed_stored_key(builder->table_keys.keys[at]),
        .number = at,
        .first = KEY_MAP_NONE,
    };
    builder->tables[at] = table;
    builder->encoded_max += size + TABLE_COST;
    *ret_table = at;
    return ERR_OK;
}

INLINE enum err find_table(struct block_builder *builder, const void *key, size_t size,
                           uint32_t *ret_table)
{
    if (builder->series_count > 0) { /* Usually the table of the series added last. */
        *ret_table = builder->series[builder->series_count - 1].table;
        if (slice_equal_short(builder->tables[*ret_table]->key, (struct slice){key, size}))
            return ERR_OK;
    }
    return search_table(builder, key, size, ret_table);
}

/* Series that were added with an id are compared by hash and id, the others by their keys. */
static inline bool is_series(const struct block_builder *builder, uint32_t number, uint64_t hash,
                             struct slice key, uint32_t id)
{
    const struct builder_key *own = &builder->keys[number];

    if (own->hash != hash)
        return false;
    if (own->key.data == NULL)
        return builder->series[number].id == id;
    return slice_equal_short(own->key, key);
}

static uint32_t find_series(const struct block_builder *builder, uint64_t hash, const void *key,
                            size_t size, uint32_t id)
{
    uint32_t mask = 2 * builder->series_capacity - 1;

    if (builder->series_capacity == 0)
        return KEY_MAP_NONE;
    for (uint32_t at = (uint32_t)(hash >> 32) & mask; builder->slots[at] != 0; at = (at + 1) & mask)
        if (builder->slots[at] >> 32 == hash >> 32) {
            uint32_t number = (uint32_t)builder->slots[at] - 1;

            if (is_series(builder, number, hash, (struct slice){key, size}, id))
                return number;
        }
    return KEY_MAP_NONE;
}

static void put_slot(struct block_builder *builder, uint32_t number)
{
    uint64_t hash = builder->keys[number].hash;
    uint32_t mask = 2 * builder->series_capacity - 1;
    uint32_t at = (uint32_t)(hash >> 32) & mask;

    while (builder->slots[at] != 0)
        at = (at + 1) & mask;
    builder->slots[at] = hash >> 32 << 32 | (number + 1);
}

/* Make room for more series, and for their slots if they are searched. False: no memory. */
static bool grow_series(struct block_builder *builder, bool searched)
{
    struct block_arena *arena = &builder->arena;
    uint32_t count = builder->series_count;
    uint32_t capacity = 2 * builder->series_capacity;
    uint64_t *slots = NULL;

    while (capacity < SERIES_MIN || capacity < builder->series_before)
        capacity = capacity == 0 ? SERIES_MIN : 2 * capacity;
    if (searched)
        slots = block_arena_take(arena, 2 * (size_t)capacity * sizeof *slots);
    if ((searched && slots == NULL) ||
        !grow(builder, &builder->series, sizeof *builder->series, count, capacity) ||
        !grow(builder, &builder->keys, sizeof *builder->keys, count, capacity))
        return false;
    builder->series_capacity = capacity;
    builder->slots = slots;
    if (!searched)
        return true;
    memset(slots, 0, 2 * (size_t)capacity * sizeof *slots);
    for (uint32_t number = 0; number < count; number++)
        put_slot(builder, number);
    return true;
}

INLINE void put_series(struct block_builder *builder, uint32_t id, uint32_t table)
{
    struct builder_series *series = &builder->series[builder->series_count++];

    fetch_after(series);
    *series = (struct builder_series){id, table};
    builder->encoded_max += SERIES_COST;
}

INLINE enum err add_series(struct block_builder *builder, struct slice table_key, struct slice key,
                           uint32_t id, bool searched, uint32_t *ret_series)
{
    uint32_t at = builder->series_count, table;
    char *copy = NULL;
    enum err err;

    CHECK(key.size <= KEY_SIZE_MAX);
    DCHECK(at == 0 || searched == (builder->slots != NULL));
    if (at == BLOCK_SERIES_MAX || builder->encoded_max > ENCODED_ROW_MAX)
        return err_set(ERR_LIMIT, "block: %u series and %u rows fill it", at, builder->rows);
    err = find_table(builder, table_key.data, table_key.size, &table);
    if (err != ERR_OK)
        return err;
    if (at == builder->series_capacity && !grow_series(builder, searched))
        return no_memory(builder);
    if (id == BLOCK_ID_NONE) {
        copy = block_arena_take(&builder->arena, key.size);
        if (copy == NULL)
            return no_memory(builder);
        memcpy(copy, key.data, key.size);
        builder->encoded_max += key.size;
    }
    if (searched || id == BLOCK_ID_NONE)
        builder->keys[at] = (struct builder_key){.key = {copy, key.size}};
    put_series(builder, id, table);
    *ret_series = at;
    return ERR_OK;
}

static enum err find_or_add_series(struct block_builder *builder, struct slice table_key,
                                   struct slice key, uint64_t hash, uint32_t id,
                                   uint32_t *ret_series)
{
    uint32_t at = find_series(builder, hash, key.data, key.size, id);

    if (at == KEY_MAP_NONE) {
        enum err err = add_series(builder, table_key, key, id, true, &at);

        if (err != ERR_OK)
            return err;
        builder->keys[at].hash = hash;
        put_slot(builder, at);
    } else if (id != BLOCK_ID_NONE) {
        builder->series[at].id = id; /* The sender may have learned it since. */
    }
    *ret_series = at;
    return ERR_OK;
}

enum err block_builder_series(struct block_builder *builder, const void *key, size_t key_size,
                              size_t table_key_size, uint64_t hash, uint32_t id,
                              uint32_t *ret_series)
{
    CHECK(table_key_size <= key_size);
    return find_or_add_series(builder, (struct slice){key, table_key_size},
                              (struct slice){key, key_size}, hash, id, ret_series);
}

enum err block_builder_mixed_series(struct block_builder *builder, struct slice section,
                                    struct slice key, uint64_t hash, uint32_t id,
                                    uint32_t *ret_series)
{
    return find_or_add_series(builder, section, key, hash, id, ret_series);
}

enum err block_builder_add_series(struct block_builder *builder, const void *key, size_t key_size,
                                  size_t table_key_size, uint32_t id, uint32_t *ret_series)
{
    CHECK(table_key_size <= key_size || id != BLOCK_ID_NONE);
    return add_series(builder, (struct slice){key, table_key_size}, (struct slice){key, key_size},
                      id, false, ret_series);
}

enum err block_builder_add_series_to(struct block_builder *builder, struct slice section,
                                     struct slice key, uint32_t id, uint32_t *ret_series)
{
    return add_series(builder, section, key, id, false, ret_series);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static bool grow_rows(struct block_builder *builder, struct builder_table *table)
{
    uint32_t capacity = next_capacity(builder, table->row_capacity);

    if (!grow(builder, &table->series, sizeof *table->series, table->rows, capacity) ||
        !grow(builder, &table->times_ns, sizeof *table->times_ns, table->rows, capacity))
        return false;
    table->row_capacity = capacity;
    return true;
}

INLINE void put_row(struct block_builder *builder, struct builder_table *table, uint32_t series,
                    int64_t time_ns)
{
    uint32_t *row_series = &table->series[table->rows];
    int64_t *row_time_ns = &table->times_ns[table->rows];

    DCHECK(table->rows < table->row_capacity);
    table->rows++;
    fetch_after(row_series);
    fetch_after(row_time_ns);
    *row_series = series;
    *row_time_ns = time_ns;
    builder->rows++;
    builder->encoded_max += ROW_COST;
}

enum err block_builder_row(struct block_builder *builder, uint32_t series, int64_t time_ns)
{
    struct builder_table *table;

    CHECK(series < builder->series_count);
    builder->table = NULL;
    if (builder->rows == BLOCK_ROWS_MAX || builder->encoded_max > ENCODED_ROW_MAX)
        return err_set(ERR_LIMIT, "block: %u rows with %u points fill it", builder->rows,
                       builder->points);
    table = builder->tables[builder->series[series].table];
    if (table->rows == table->row_capacity && !grow_rows(builder, table))
        return no_memory(builder);
    put_row(builder, table, series, time_ns);
    builder->table = table;
    builder->last = KEY_MAP_NONE;
    builder->row_points = 0;
    return ERR_OK;
}

void block_builder_undo_row(struct block_builder *builder)
{
    struct builder_table *table = builder->table;

    CHECK(table != NULL);
    CHECK(table->rows > 0);
    CHECK(builder->points >= builder->row_points);
    table->rows--;
    builder->rows--;
    for (uint32_t at = 0; at < table->names.count; at++) {
        struct builder_field *field = &table->fields[at];

        while (field->count > 0 && field->rows[field->count - 1] >= table->rows)
            field->count--;
    }
    builder->points -= builder->row_points;
    builder->table = NULL;
}

/* ---- Values -------------------------------------------------------------------------------- */

static enum err add_field(struct block_builder *builder, struct builder_table *table, uint64_t hash,
                          const char *name, size_t name_size, enum field_type type)
{
    uint32_t at = table->names.count;

    if (name_size < 1 || name_size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "field name of %zu bytes: 1 to %d are allowed", name_size,
                       NAME_SIZE_MAX);
    if (at == FIELD_COUNT_MAX)
        return err_set(ERR_LIMIT, "field %.*s: more than %d fields in one table", (int)name_size,
                       name, FIELD_COUNT_MAX);
    if (!reserve(builder, &table->fields, sizeof *table->fields, at, &table->field_capacity,
                 FIELDS_MIN) ||
        !key_map_add(&table->names, &builder->arena, hash, name, name_size))
        return no_memory(builder);
    table->fields[at] = (struct builder_field){
        .name = table->names.keys[at],
        .type = type,
        .next = KEY_MAP_NONE,
    };
    builder->encoded_max += name_size + FIELD_COST;
    return ERR_OK;
}

/* The field is not the one that was expected: look its name up, and expect it next time. */
static enum err search_field(struct block_builder *builder, const char *name, size_t name_size,
                             enum field_type type, uint32_t *ret_at)
{
    struct builder_table *table = builder->table;
    uint64_t hash = key_hash(name, name_size);
    uint32_t at = key_map_find(&table->names, hash, name, name_size);

    if (at == KEY_MAP_NONE) {
        enum err err = add_field(builder, table, hash, name, name_size, type);

        if (err != ERR_OK)
            return err;
        at = table->names.count - 1;
    }
    if (builder->last == KEY_MAP_NONE)
        table->first = at;
    else
        table->fields[builder->last].next = at;
    *ret_at = at;
    return ERR_OK;
}

static enum err take_other_type(struct builder_field *field, enum field_type type)
{
    if (field->count > 0)
        return err_set(ERR_TYPE_CONFLICT, "field %.*s is %s, but was %s earlier",
                       (int)field->name.size, field->name.data, field_type_name(type),
                       field_type_name(field->type));
    field->type = type; /* All rows that had the field were removed. */
    return ERR_OK;
}

static bool grow_values(struct block_builder *builder, struct builder_field *field)
{
    /* The number of rows says nothing about a field that some of them lack. */
    uint32_t capacity = field->count > 0 && field->count + 1 < builder->table->rows
                            ? 2 * field->capacity
                            : next_capacity(builder, field->capacity);

    if (!grow(builder, &field->rows, sizeof *field->rows, field->count, capacity) ||
        !grow(builder, &field->values, sizeof *field->values, field->count, capacity))
        return false;
    field->capacity = capacity;
    return true;
}

INLINE enum err add_value_to(struct block_builder *builder, struct builder_field *field,
                             uint32_t row, uint64_t bits)
{
    if (field->count > 0 && field->rows[field->count - 1] == row) {
        field->values[field->count - 1] = bits; /* The row has the name twice. */
        return ERR_OK;
    }
    if (field->count == field->capacity && !grow_values(builder, field))
        return no_memory(builder);
    if (builder->encoded_max > ENCODED_MAX - VALUE_COST)
        return err_set(ERR_TOO_LARGE, "row: more than %d bytes", ENTRY_SIZE_MAX - ENCODED_ROW_MAX);
    DCHECK(field->count == 0 || field->rows[field->count - 1] < row);
    field->values[field->count] = bits;
    field->rows[field->count] = (uint16_t)row;
    field->count++;
    builder->points++;
    builder->row_points++;
    builder->encoded_max += VALUE_COST;
    return ERR_OK;
}

INLINE enum err add_value(struct block_builder *builder, struct builder_field *field, uint64_t bits)
{
    return add_value_to(builder, field, builder->table->rows - 1, bits);
}

/* Find the field of this name in the current row's table, or add it. */
static inline enum err find_field(struct block_builder *builder, const char *name, size_t name_size,
                                  enum field_type type, uint32_t *ret_at)
{
    struct builder_table *table = builder->table;
    uint32_t at;

    CHECK(table != NULL);
    /* Rows of a table usually have the same fields in the same order. */
    at = builder->last == KEY_MAP_NONE ? table->first : table->fields[builder->last].next;
    if (at == KEY_MAP_NONE ||
        !slice_equal_short(table->fields[at].name, (struct slice){name, name_size})) {
        enum err err = search_field(builder, name, name_size, type, &at);

        if (err != ERR_OK)
            return err;
    }
    builder->last = at;
    *ret_at = at;
    return table->fields[at].type == type ? ERR_OK : take_other_type(&table->fields[at], type);
}

enum err block_builder_value(struct block_builder *builder, const char *name, size_t name_size,
                             enum field_type type, uint64_t bits)
{
    uint32_t at;
    enum err err = find_field(builder, name, name_size, type, &at);

    return err != ERR_OK ? err : add_value(builder, &builder->table->fields[at], bits);
}

/* Whether the number is known to be of this field, and the field has room for it. */
INLINE bool takes_number(const struct builder_field *field, const struct block_number *number)
{
    return field->given == number->name.data && field->name.size == number->name.size &&
           field->type == number->type && field->count < field->capacity;
}

INLINE void put_number(struct builder_field *field, uint32_t row, uint64_t bits)
{
    uint32_t at = field->count;
    uint64_t *value = &field->values[at];
    uint16_t *value_row = &field->rows[at];

    fetch_after(value);
    fetch_after(value_row);
    *value = bits;
    *value_row = (uint16_t)row;
    field->count = at + 1;
}

/* The current row has got the first `count` fields of its table from put_number(). */
INLINE void count_numbers(struct block_builder *builder, uint32_t count)
{
    static_assert(ENCODED_ROW_MAX + ROW_COST + FIELD_COUNT_MAX * VALUE_COST < ENCODED_MAX,
                  "a row that was begun has room for a number in each field");
    builder->last = count == 0 ? KEY_MAP_NONE : count - 1;
    builder->points += count;
    builder->row_points = count;
    builder->encoded_max += (size_t)count * VALUE_COST;
}

enum err block_builder_numbers(struct block_builder *builder, const struct block_number *numbers,
                               uint32_t count)
{
    struct builder_table *table = builder->table;
    uint32_t at = 0, usual;
    enum err err = ERR_OK;

    CHECK(table != NULL);
    DCHECK(builder->row_points == 0);
    usual = count < table->names.count ? count : table->names.count;
    for (; at < usual && takes_number(&table->fields[at], &numbers[at]); at++)
        put_number(&table->fields[at], table->rows - 1, numbers[at].bits);
    count_numbers(builder, at);
    for (; at < count && err == ERR_OK; at++) {
        struct slice name = numbers[at].name;

        err =
            block_builder_value(builder, name.data, name.size, numbers[at].type, numbers[at].bits);
        if (err == ERR_OK)
            table->fields[builder->last].given = name.data;
    }
    return err;
}

/* Make a similar row's table the current one. False: the row is not similar, or does not fit. */
INLINE bool takes_similar_row(struct block_builder *builder, uint32_t series, uint32_t id,
                              const struct block_number *numbers, uint32_t count)
{
    struct builder_table *table = builder->table;
    bool is_new = series == builder->series_count;

    CHECK(series <= builder->series_count);
    if (!is_new)
        table = builder->tables[builder->series[series].table];
    if (table == NULL || table->rows == table->row_capacity || count != table->names.count ||
        builder->rows == BLOCK_ROWS_MAX || builder->encoded_max > ENCODED_ROW_MAX - SERIES_COST ||
        (is_new && (id == BLOCK_ID_NONE || series == builder->series_capacity)))
        return false;
    for (uint32_t at = 0; at < count; at++)
        if (!takes_number(&table->fields[at], &numbers[at]))
            return false;
    builder->table = table;
    return true;
}

INLINE void put_similar_row(struct block_builder *builder, uint32_t series, uint32_t id,
                            int64_t time_ns, const struct block_number *numbers, uint32_t count)
{
    struct builder_table *table = builder->table;

    if (series == builder->series_count) {
        DCHECK(builder->slots == NULL);
        DCHECK(series < builder->series_capacity);
        put_series(builder, id, table->number);
    }
    DCHECK(builder->series[series].table == table->number);
    for (uint32_t at = 0, row = table->rows; at < count; at++) {
        DCHECK(takes_number(&table->fields[at], &numbers[at]));
        put_number(&table->fields[at], row, numbers[at].bits);
    }
    put_row(builder, table, series, time_ns);
    count_numbers(builder, count);
}

struct block_run block_builder_begin_run(struct block_builder *builder, uint32_t series,
                                         uint32_t id, const struct block_number *numbers,
                                         uint32_t count)
{
    uint64_t row_cost = SERIES_COST + ROW_COST + (uint64_t)count * VALUE_COST;
    const struct builder_table *table;
    uint32_t rows;

    if (!takes_similar_row(builder, series, id, numbers, count))
        return (struct block_run){0};
    table = builder->table;
    rows = min_u32(table->row_capacity - table->rows, BLOCK_ROWS_MAX - builder->rows);
    for (uint32_t at = 0; at < count; at++)
        rows = min_u32(rows, table->fields[at].capacity - table->fields[at].count);
    if (builder->encoded_max + rows * row_cost > ENCODED_ROW_MAX)
        rows = 1;
    return (struct block_run){.rows = rows, .series_end = builder->series_capacity};
}

/* Rows of one field are the most common, and get a copy without the loops. */
void block_builder_run_row(struct block_builder *builder, uint32_t series, uint32_t id,
                           int64_t time_ns, const struct block_number *numbers, uint32_t count)
{
    if (count == 1)
        put_similar_row(builder, series, id, time_ns, numbers, 1);
    else
        put_similar_row(builder, series, id, time_ns, numbers, count);
}

/* Append the bytes of a string to its field, and return their range. */
static enum err add_text(struct block_builder *builder, struct builder_field *field,
                         const void *data, size_t size, uint64_t *ret_bits)
{
    if (size > ENCODED_MAX - ENCODED_ROW_MAX || builder->encoded_max > ENCODED_MAX - size)
        return err_set(ERR_TOO_LARGE, "field %.*s: a string of %zu bytes in a row of at most %d",
                       (int)field->name.size, field->name.data, size,
                       ENTRY_SIZE_MAX - ENCODED_ROW_MAX);
    if (size > field->text_capacity - field->text_size) {
        uint32_t capacity = field->text_capacity < TEXT_MIN ? TEXT_MIN : field->text_capacity;
        char *text;

        while (capacity - field->text_size < size)
            capacity *= 2;
        text = block_arena_grow(&builder->arena, field->text, field->text_size, capacity);
        if (text == NULL)
            return no_memory(builder);
        field->text = text;
        field->text_capacity = capacity;
    }
    if (size > 0)
        memcpy(field->text + field->text_size, data, size);
    *ret_bits = column_string_make(field->text_size, (uint32_t)size);
    field->text_size += (uint32_t)size;
    builder->encoded_max += size;
    return ERR_OK;
}

enum err block_builder_string(struct block_builder *builder, const char *name, size_t name_size,
                              const void *data, size_t size)
{
    uint64_t bits = 0;
    uint32_t at;
    enum err err = find_field(builder, name, name_size, FIELD_STRING, &at);

    if (err == ERR_OK)
        err = add_text(builder, &builder->table->fields[at], data, size, &bits);
    return err == ERR_OK ? add_value(builder, &builder->table->fields[at], bits) : err;
}

enum err block_builder_column(struct block_builder *builder, struct slice name,
                              enum field_type type, uint32_t count, const uint8_t *present,
                              const uint64_t *bits, const char *text)
{
    uint32_t at;
    enum err err = find_field(builder, name.data, name.size, type, &at);

    CHECK(count <= builder->table->rows);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct builder_field *field = &builder->table->fields[at];
        uint64_t value = bits[i];
        uint32_t size = column_string_size(value);

        if (!present[i])
            continue;
        if (type == FIELD_STRING)
            err = add_text(builder, field, size > 0 ? text + column_string_offset(value) : "", size,
                           &value);
        if (err == ERR_OK)
            err = add_value_to(builder, field, builder->table->rows - count + i, value);
    }
    return err;
}

/* ---- Rows of another builder --------------------------------------------------------------- */

static uint32_t find_key(const struct key_map *map, struct slice key)
{
    return key_map_find(map, key_hash(key.data, key.size), key.data, key.size);
}

static bool takes_fields(const struct builder_table *table, const struct builder_table *other)
{
    uint32_t count = table->names.count;

    for (uint32_t i = 0; i < other->names.count; i++) {
        uint32_t at = find_key(&table->names, other->fields[i].name);

        if (at != KEY_MAP_NONE && table->fields[at].type != other->fields[i].type)
            return false;
        count += at == KEY_MAP_NONE;
    }
    return count <= FIELD_COUNT_MAX;
}

static bool takes_builder(const struct block_builder *builder, const struct block_builder *other)
{
    if (builder->rows + other->rows > BLOCK_ROWS_MAX ||
        builder->series_count + other->series_count > BLOCK_SERIES_MAX ||
        builder->table_keys.count + other->table_keys.count > BLOCK_TABLES_MAX ||
        builder->encoded_max + other->encoded_max > ENCODED_ROW_MAX)
        return false;
    for (uint32_t i = 0; i < other->table_keys.count; i++) {
        uint32_t at = find_key(&builder->table_keys, other->tables[i]->key);

        if (at != KEY_MAP_NONE && !takes_fields(builder->tables[at], other->tables[i]))
            return false;
    }
    return true;
}

/* Copy values to the current table, in which their rows begin at `first_row`. */
static enum err append_field(struct block_builder *builder, const struct builder_field *other,
                             uint32_t first_row)
{
    uint32_t at = 0, count = other->count;
    enum err err = find_field(builder, other->name.data, other->name.size, other->type, &at);
    struct builder_field *field;
    uint64_t *values, text = 0;
    uint16_t *rows;

    if (err != ERR_OK || count == 0)
        return err;
    field = &builder->table->fields[at];
    while (field->capacity < field->count + count) {
        if (!grow_values(builder, field))
            return no_memory(builder);
    }
    values = memcpy(field->values + field->count, other->values, count * sizeof *values);
    rows = field->rows + field->count;
    for (uint32_t i = 0; i < count; i++)
        rows[i] = (uint16_t)(first_row + other->rows[i]);
    if (other->type == FIELD_STRING) {
        err = add_text(builder, field, other->text, other->text_size, &text);
        if (err != ERR_OK)
            return err;
        for (uint32_t i = 0; i < count; i++)
            values[i] =
                column_string_make(column_string_offset(text) + column_string_offset(values[i]),
                                   column_string_size(values[i]));
    }
    field->count += count;
    builder->points += count;
    builder->encoded_max += (size_t)count * VALUE_COST;
    return ERR_OK;
}

static enum err append_table(struct block_builder *builder, struct builder_table *table,
                             const struct builder_table *other, uint32_t first_series)
{
    uint32_t first_row = table->rows, count = other->rows;
    enum err err = ERR_OK;

    while (table->row_capacity < first_row + count) {
        if (!grow_rows(builder, table))
            return no_memory(builder);
    }
    if (count > 0)
        memcpy(table->times_ns + first_row, other->times_ns, count * sizeof *table->times_ns);
    for (uint32_t row = 0; row < count; row++)
        table->series[first_row + row] = first_series + other->series[row];
    table->rows += count;
    builder->rows += count;
    builder->encoded_max += (size_t)count * ROW_COST;
    builder->table = table;
    builder->last = KEY_MAP_NONE;
    for (uint32_t i = 0; i < other->names.count && err == ERR_OK; i++)
        err = append_field(builder, &other->fields[i], first_row);
    builder->table = NULL;
    return err;
}

enum err block_builder_append(struct block_builder *builder, const struct block_builder *other)
{
    uint32_t tables[BLOCK_TABLES_MAX], first_series = builder->series_count;

    CHECK(builder->slots == NULL);
    if (!takes_builder(builder, other))
        return err_set(ERR_LIMIT, "block: %u further rows do not fit", other->rows);
    while (builder->series_capacity < first_series + other->series_count) {
        if (!grow_series(builder, false))
            return no_memory(builder);
    }
    for (uint32_t i = 0; i < other->table_keys.count; i++) {
        const struct builder_table *table = other->tables[i];
        enum err err = search_table(builder, table->key.data, table->key.size, &tables[i]);

        if (err == ERR_OK)
            err = append_table(builder, builder->tables[tables[i]], table, first_series);
        CHECK(err == ERR_OK || err == ERR_NO_MEMORY);
        if (err != ERR_OK)
            return err;
    }
    for (uint32_t i = 0, count = other->series_count; i < count; i++) {
        struct builder_series series = other->series[i];

        CHECK(series.id != BLOCK_ID_NONE);
        DCHECK(series.table < other->table_keys.count);
        builder->series[first_series + i] =
            (struct builder_series){series.id, tables[series.table]};
    }
    builder->series_count += other->series_count;
    builder->encoded_max += (size_t)other->series_count * SERIES_COST;
    return ERR_OK;
}
