#include "client/common/meta/field_types.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

enum {
    ENTRY_HEAD = 3,    /* Bytes before a field's name: u8 type, u16 size. */
    UNINDEXED_MAX = 8, /* Up to this many fields are searched one by one. */
    TABLES_MIN = 64,
};

struct field_table {
    struct key_index *index; /* Owned: the offsets of the fields. NULL: there are only a few. */
    uint32_t key_size;
    uint32_t count;          /* Number of fields. */
    uint32_t size, capacity; /* Bytes of the fields, which follow the key. */
    char key[];
};

static uint64_t hash_of(struct slice name)
{
    return key_hash(name.data, name.size);
}

/* ---- The fields of one table --------------------------------------------------------------- */

struct slice field_types_key(const struct field_table *table)
{
    return (struct slice){table->key, table->key_size};
}

static struct field_entry entry_at(const struct field_table *table, uint32_t offset)
{
    const char *entry = table->key + table->key_size + offset;
    uint16_t size;

    memcpy(&size, entry + 1, sizeof size);
    return (struct field_entry){{entry + ENTRY_HEAD, size}, (enum field_type)entry[0]};
}

static struct slice name_at(const void *table, uint32_t offset)
{
    return entry_at(table, offset).name;
}

bool field_types_next(const struct field_table *table, uint32_t *cursor,
                      struct field_entry *ret_field)
{
    if (*cursor == table->size)
        return false;
    *ret_field = entry_at(table, *cursor);
    *cursor += ENTRY_HEAD + (uint32_t)ret_field->name.size;
    return true;
}

/* The offset of a field, or KEY_INDEX_NONE. */
static uint32_t find_field(const struct field_table *table, struct slice name)
{
    struct field_entry field;

    if (table->index != NULL)
        return key_index_find(table->index, table, name_at, name, hash_of(name));
    for (uint32_t at = 0, next = 0; field_types_next(table, &next, &field); at = next) {
        if (slice_equal(field.name, name))
            return at;
    }
    return KEY_INDEX_NONE;
}

static void drop_index(struct field_table *table)
{
    if (table->index != NULL)
        key_index_fini(table->index);
    free(table->index);
    table->index = NULL;
}

/* Without memory for an index, the fields are still found, only more slowly. */
static void build_index(struct field_table *table)
{
    struct field_entry field;

    drop_index(table);
    if (table->count > UNINDEXED_MAX)
        table->index = calloc(1, sizeof *table->index);
    if (table->index == NULL || key_index_reserve(table->index, table->count) != ERR_OK) {
        drop_index(table);
        return;
    }
    for (uint32_t at = 0, next = 0; field_types_next(table, &next, &field); at = next)
        key_index_add(table->index, hash_of(field.name), at);
}

/* The caller has reserved space for the field. */
static void append_field(struct field_table *table, struct slice name, enum field_type type)
{
    uint32_t offset = table->size;
    char *entry = table->key + table->key_size + offset;
    uint16_t size = (uint16_t)name.size;

    entry[0] = (char)type;
    memcpy(entry + 1, &size, sizeof size);
    memcpy(entry + ENTRY_HEAD, name.data, size);
    table->size += ENTRY_HEAD + (uint32_t)size;
    table->count++;
    if (table->index != NULL && key_index_reserve(table->index, 1) == ERR_OK)
        key_index_add(table->index, hash_of(name), offset);
    else
        build_index(table);
}

/* False: there is no memory, and the table is unchanged. */
static bool resize_table(struct field_table **table, uint32_t capacity)
{
    struct field_table *resized = realloc(*table, sizeof **table + (*table)->key_size + capacity);

    if (resized == NULL)
        return false;
    resized->capacity = capacity;
    *table = resized;
    return true;
}

/* ---- Tables -------------------------------------------------------------------------------- */

static struct slice key_at(const void *types, uint32_t at)
{
    return field_types_key(((const struct field_types *)types)->tables[at]);
}

/* The position of a table, or KEY_INDEX_NONE. */
static uint32_t find_table(const struct field_types *types, struct slice key)
{
    return key_index_find(&types->index, types, key_at, key, hash_of(key));
}

const struct field_table *field_types_table(const struct field_types *types, struct slice table_key)
{
    uint32_t at = find_table(types, table_key);

    return at == KEY_INDEX_NONE ? NULL : types->tables[at];
}

unsigned field_types_find(const struct field_types *types, struct slice table_key,
                          struct slice field)
{
    const struct field_table *table = field_types_table(types, table_key);
    uint32_t offset = table == NULL ? KEY_INDEX_NONE : find_field(table, field);

    return offset == KEY_INDEX_NONE ? 0 : entry_at(table, offset).type;
}

/* Resize the array of tables together with their index. False: there is no memory. */
static bool resize_map(struct field_types *types, uint32_t capacity)
{
    struct key_index index = {0};
    struct field_table **tables = NULL;

    if (key_index_reserve(&index, capacity) == ERR_OK)
        tables = realloc(types->tables, capacity * sizeof(struct field_table *));
    if (tables == NULL) {
        key_index_fini(&index);
        return false;
    }
    key_index_fini(&types->index);
    types->index = index;
    types->tables = tables;
    types->capacity = capacity;
    for (uint32_t at = 0; at < types->totals.tables; at++)
        key_index_add(&types->index, hash_of(key_at(types, at)), at);
    return true;
}

/* Append a table with space for `capacity` bytes of fields. False: there is no memory. */
static bool append_table(struct field_types *types, struct slice key, uint32_t capacity)
{
    uint32_t at = types->totals.tables;
    struct field_table *table;

    /* An index is filled to at most 7/8, so these capacities waste none of its slots. */
    if (at == types->capacity && !resize_map(types, at == 0 ? TABLES_MIN / 8 * 7 : 2 * at))
        return false;
    table = malloc(sizeof *table + key.size + capacity);
    if (table == NULL)
        return false;
    *table = (struct field_table){.key_size = (uint32_t)key.size, .capacity = capacity};
    memcpy(table->key, key.data, key.size);
    types->tables[at] = table;
    key_index_add(&types->index, hash_of(key), at);
    types->totals.tables++;
    types->totals.key_bytes += key.size;
    return true;
}

enum err field_types_add(struct field_types *types, struct slice table_key, struct slice field,
                         enum field_type type)
{
    uint32_t at = find_table(types, table_key), more = ENTRY_HEAD + (uint32_t)field.size;
    struct field_table **table;

    CHECK(field.size <= UINT16_MAX);
    if (at == KEY_INDEX_NONE) {
        at = types->totals.tables;
        if (!append_table(types, table_key, more))
            return err_set(ERR_NO_MEMORY, "no memory for the name of a table");
    }
    table = &types->tables[at];
    if (find_field(*table, field) != KEY_INDEX_NONE)
        return ERR_OK;
    if ((*table)->size + more > (*table)->capacity &&
        !resize_table(table, (*table)->size + (*table)->size / 8 + more))
        return err_set(ERR_NO_MEMORY, "no memory for the name of a field");
    append_field(*table, field, type);
    types->totals.fields++;
    types->totals.name_bytes += field.size;
    types->totals.field_key_bytes += table_key.size;
    return ERR_OK;
}

/* ---- Removing ------------------------------------------------------------------------------ */

void field_types_remove_table(struct field_types *types, struct slice table_key)
{
    struct field_totals *totals = &types->totals;
    uint32_t at = find_table(types, table_key), last;
    struct field_table *table;

    if (at == KEY_INDEX_NONE)
        return;
    table = types->tables[at];
    last = --totals->tables;
    totals->fields -= table->count;
    totals->key_bytes -= table->key_size;
    totals->name_bytes -= table->size - ENTRY_HEAD * table->count;
    totals->field_key_bytes -= (uint64_t)table->key_size * table->count;
    key_index_remove(&types->index, hash_of(table_key), at);
    if (at != last) {
        uint64_t hash = hash_of(key_at(types, last));

        key_index_remove(&types->index, hash, last);
        key_index_add(&types->index, hash, at);
        types->tables[at] = types->tables[last];
    }
    drop_index(table);
    free(table);
    if (types->capacity > TABLES_MIN && totals->tables < types->capacity / 4)
        (void)resize_map(types, types->capacity / 2);
}

void field_types_remove_field(struct field_types *types, struct slice table_key, struct slice field)
{
    uint32_t at = find_table(types, table_key), size = ENTRY_HEAD + (uint32_t)field.size;
    struct field_table *table = at == KEY_INDEX_NONE ? NULL : types->tables[at];
    uint32_t offset = table == NULL ? KEY_INDEX_NONE : find_field(table, field);
    char *entry;

    if (offset == KEY_INDEX_NONE)
        return;
    if (table->count == 1) {
        field_types_remove_table(types, table_key);
        return;
    }
    entry = table->key + table->key_size + offset;
    table->size -= size;
    table->count--;
    memmove(entry, entry + size, table->size - offset);
    types->totals.fields--;
    types->totals.name_bytes -= field.size;
    types->totals.field_key_bytes -= table_key.size;
    build_index(table);
    (void)resize_table(&types->tables[at], table->size);
}

void field_types_fini(struct field_types *types)
{
    for (uint32_t at = 0; at < types->totals.tables; at++) {
        drop_index(types->tables[at]);
        free(types->tables[at]);
    }
    free(types->tables);
    key_index_fini(&types->index);
    *types = (struct field_types){0};
}
