#include "client/lib/names.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_text.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/huge.h"
#include "storage/text/quote.h"

/* Series and keys are allocated in large chunks that never move, since the I/O thread keeps
 * pointers to them. */
enum { SERIES_CHUNK = 65536, KEY_ROOM = 256 * 1024, SERIES_MAX = 1 << 28 };

static_assert(KEY_SIZE_MAX <= UINT16_MAX, "a series has 16 bits for the size of its key");

struct key_room {
    struct key_room *next;
    size_t used;
    uint8_t bytes[KEY_ROOM];
};

struct names {
    struct slice database; /* Owned. */
    uint32_t shards;

    struct table *tables; /* Owned. */
    uint32_t table_count, table_capacity;
    struct key_index table_by_key;

    struct series **chunks; /* Owned: chunks of SERIES_CHUNK series each. */
    uint32_t chunk_count;
    uint32_t series_count;
    /* Owned: the table of each series, small enough for the cache. UINT8_MAX: the series tells. */
    uint8_t *tables_of;
    uint32_t tables_of_capacity;
    struct key_index series_by_key;
    struct key_room *keys; /* Owned. */
    uint32_t found;        /* The series that names_find_series() has found last. */
    bool is_in_order;      /* That was the series after the one that it had found before. */
};

/* ---- Life ---------------------------------------------------------------------------------- */

static enum err check_size(const char *what, struct slice name, size_t size_max)
{
    if (name.size == 0)
        return err_set(ERR_INVALID, "%s is empty", what);
    if (name.size > size_max)
        return err_set(ERR_LIMIT, "%s \"%s\" has %zu bytes, at most %zu are allowed", what,
                       quote(name).text, name.size, size_max);
    return ERR_OK;
}

static enum err check_name(const char *what, struct slice name)
{
    return check_size(what, name, NAME_SIZE_MAX);
}

enum err names_new(struct slice database, uint32_t shards, struct names **ret_names)
{
    struct names *names;
    char *copy;
    enum err err = check_name("database", database);

    CHECK(shards <= UINT16_MAX);
    if (err != ERR_OK)
        return err;
    names = calloc(1, sizeof *names);
    copy = malloc(database.size);
    if (!names || !copy) {
        free(names);
        free(copy);
        return err_set(ERR_NO_MEMORY, "names of a client");
    }
    memcpy(copy, database.data, database.size);
    names->database = (struct slice){copy, database.size};
    names->shards = shards;
    *ret_names = names;
    return ERR_OK;
}

static void table_fini(struct table *table)
{
    for (uint32_t i = 0; i < table->field_count; i++)
        free(table->fields[i].name);
    free(table->fields);
    free(table->key);
    key_index_fini(&table->by_name);
}

void names_free(struct names *names)
{
    if (!names)
        return;
    for (uint32_t i = 0; i < names->table_count; i++)
        table_fini(&names->tables[i]);
    for (uint32_t i = 0; i < names->chunk_count; i++)
        huge_free(names->chunks[i], SERIES_CHUNK * sizeof(struct series));
    while (names->keys) {
        struct key_room *next = names->keys->next;

        free(names->keys);
        names->keys = next;
    }
    free(names->tables);
    free(names->chunks);
    free(names->tables_of);
    key_index_fini(&names->table_by_key);
    key_index_fini(&names->series_by_key);
    free((char *)names->database.data);
    free(names);
}

struct slice names_database(const struct names *names)
{
    return names->database;
}

uint32_t names_series_count(const struct names *names)
{
    return names->series_count;
}

/* ---- Tables and fields --------------------------------------------------------------------- */

static struct slice table_key_of(const void *names, uint32_t at)
{
    const struct table *table = &((const struct names *)names)->tables[at];

    return (struct slice){(const char *)table->key, table->key_size};
}

static enum err find_table(struct names *names, const uint8_t *key, size_t size, size_t name_size,
                           uint32_t *ret_table)
{
    uint64_t hash = key_hash(key, size);
    uint32_t at = key_index_find(&names->table_by_key, names, table_key_of,
                                 (struct slice){(const char *)key, size}, hash);
    struct table table = {.key_size = size};

    if (at != KEY_INDEX_NONE) {
        *ret_table = at;
        return ERR_OK;
    }
    if (!ARRAY_GROW(names->tables, names->table_capacity, names->table_count, 8) ||
        key_index_reserve(&names->table_by_key, 1) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "%u names", (unsigned)names->table_count + 1);
    table.key = malloc(size);
    if (!table.key)
        return err_set(ERR_NO_MEMORY, "a table's key");
    memcpy(table.key, key, size);
    table.name = (struct slice){(const char *)table.key + size - name_size, name_size};
    key_index_add(&names->table_by_key, hash, names->table_count);
    names->tables[names->table_count] = table;
    *ret_table = names->table_count++;
    return ERR_OK;
}

struct table *names_table(struct names *names, uint32_t table)
{
    return &names->tables[table];
}

struct table *names_table_of(struct names *names, uint32_t series)
{
    uint32_t table = names->table_count == 1 ? 0 : names->tables_of[series];

    return &names->tables[table < UINT8_MAX ? table : names_series_at(names, series)->table];
}

void names_forget_types(struct names *names)
{
    for (struct table *table = names->tables; table < names->tables + names->table_count; table++) {
        for (uint32_t i = 0; i < table->field_count; i++)
            table->fields[i].type = 0;
        memset(table->lookups, 0, sizeof table->lookups);
    }
}

static enum err add_field(struct table *table, struct slice name, uint64_t hash)
{
    struct field field = {.size = name.size};
    enum err err = check_name("field", name);

    if (err == ERR_OK)
        err = line_text_check_name("field", name);
    if (err != ERR_OK)
        return err;
    if (table->field_count >= NAMES_FIELDS_MAX)
        return err_set(ERR_LIMIT,
                       "field \"%s\" would be field number %u of the table, at most %d are allowed",
                       quote(name).text, (unsigned)table->field_count + 1, NAMES_FIELDS_MAX);
    if (!ARRAY_GROW(table->fields, table->field_capacity, table->field_count, 8) ||
        key_index_reserve(&table->by_name, 1) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "%u names", (unsigned)table->field_count + 1);
    field.name = strndup(name.data, name.size);
    if (!field.name)
        return err_set(ERR_NO_MEMORY, "a field's name");
    key_index_add(&table->by_name, hash, table->field_count);
    table->fields[table->field_count++] = field;
    return ERR_OK;
}

static bool field_is(const struct field *field, const char *name, size_t size)
{
    return field->size == size && memcmp(field->name, name, size) == 0;
}

/* The place of a field; table->field_count: there is none. */
static uint32_t search_field(const struct table *table, const char *name, size_t size)
{
    uint64_t hash = key_hash(name, size);
    uint32_t at, probes = 0;

    while ((at = key_index_next(&table->by_name, hash, &probes)) != KEY_INDEX_NONE) {
        if (field_is(&table->fields[at], name, size))
            return at;
    }
    return table->field_count;
}

struct field *names_known_field(struct table *table, const char *name, uint32_t at)
{
    if (at >= table->field_count || strcmp(table->fields[at].name, name) != 0)
        at = search_field(table, name, strlen(name));
    return at < table->field_count ? &table->fields[at] : NULL;
}

enum err names_field(struct table *table, const char *name, size_t size, struct field **ret_field)
{
    uint32_t at = table->guess;

    if (at >= table->field_count || !field_is(&table->fields[at], name, size))
        at = search_field(table, name, size);
    if (at == table->field_count) {
        enum err err = add_field(table, (struct slice){name, size}, key_hash(name, size));

        if (err != ERR_OK)
            return err;
    }
    table->guess = at + 1 < table->field_count ? at + 1 : 0;
    *ret_field = &table->fields[at];
    return ERR_OK;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err check_tags(const struct tag *tags, size_t count)
{
    enum err err = ERR_OK;

    if (count > TAG_COUNT_MAX)
        return err_set(ERR_LIMIT, "%zu tags, at most %d are allowed", count, TAG_COUNT_MAX);
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        err = check_name("tag name", tags[i].name);
        if (err == ERR_OK)
            err = check_size("tag value", tags[i].value, TAG_VALUE_SIZE_MAX);
        if (err != ERR_OK)
            err = err_wrap(err, "tag \"%s\"", quote(tags[i].name).text);
    }
    return err;
}

static const uint8_t *keep_key(struct names *names, const uint8_t *key, size_t size)
{
    uint8_t *kept;

    if (!names->keys || KEY_ROOM - names->keys->used < size) {
        struct key_room *room = malloc(sizeof *room);

        if (!room)
            return NULL;
        room->next = names->keys;
        room->used = 0;
        names->keys = room;
    }
    kept = names->keys->bytes + names->keys->used;
    memcpy(kept, key, size);
    names->keys->used += size;
    return kept;
}

static struct series *next_free_series(struct names *names)
{
    uint32_t chunk = names->series_count / SERIES_CHUNK;

    if (chunk == names->chunk_count) {
        struct series **chunks = realloc(names->chunks, (chunk + 1) * sizeof(struct series *));

        if (!chunks)
            return NULL;
        names->chunks = chunks;
        /* A chunk is a huge page. Not the first: a few series take only the pages they touch. */
        chunks[chunk] = chunk == 0 ? aligned_alloc(CACHE_LINE, SERIES_CHUNK * sizeof **chunks)
                                   : huge_alloc(SERIES_CHUNK * sizeof **chunks);
        if (!chunks[chunk])
            return NULL;
        if (chunk == 0)
            huge_avoid(chunks[0], SERIES_CHUNK * sizeof **chunks);
        names->chunk_count++;
    }
    return &names->chunks[chunk][names->series_count % SERIES_CHUNK];
}

/* Rows in any order search the index for each series, so it stays half empty. */
static enum err reserve_series(struct names *names)
{
    return key_index_reserve(&names->series_by_key, names->series_count / 4 * 3 + 1);
}

static enum err add_series(struct names *names, const uint8_t *key, size_t size, uint64_t hash,
                           size_t table_key_size, size_t table_name_size)
{
    struct series *series;
    uint32_t table = 0;
    enum err err = find_table(names, key, table_key_size, table_name_size, &table);

    if (err != ERR_OK)
        return err;
    if (names->series_count >= SERIES_MAX)
        return err_set(ERR_LIMIT, "more than %d series", SERIES_MAX);
    if (!ARRAY_GROW(names->tables_of, names->tables_of_capacity, names->series_count, 8) ||
        reserve_series(names) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "%u names", (unsigned)names->series_count + 1);
    series = next_free_series(names);
    if (!series)
        return err_set(ERR_NO_MEMORY, "series %u", (unsigned)names->series_count);
    series->key = keep_key(names, key, size);
    if (!series->key)
        return err_set(ERR_NO_MEMORY, "the key of series %u", (unsigned)names->series_count);
    key_index_add(&names->series_by_key, hash, names->series_count);
    atomic_init(&series->id, BLOCK_ID_NONE);
    series->shard = (uint16_t)key_shard(hash, names->shards);
    series->key_size = (uint16_t)size;
    series->table = table;
    series->batch = series->place = 0;
    names->tables_of[names->series_count] = table < UINT8_MAX ? (uint8_t)table : UINT8_MAX;
    names->series_count++;
    return ERR_OK;
}

static inline bool series_is(const struct series *series, struct slice key)
{
    return slice_equal_short((struct slice){(const char *)series->key, series->key_size}, key);
}

static bool find_series(struct names *names, struct slice key, uint64_t hash, uint32_t *ret_series)
{
    uint32_t at, probes = 0;

    while ((at = key_index_next(&names->series_by_key, hash, &probes)) != KEY_INDEX_NONE) {
        if (series_is(names_series_at(names, at), key)) {
            *ret_series = at;
            return true;
        }
    }
    return false;
}

/* A program that polls its sources names them in the same order each time. Trying the next series
 * first then saves the hash, and the cache miss in the index. */
bool names_find_series(struct names *names, struct slice table, const struct tag *tags,
                       size_t tag_count, uint32_t *ret_series)
{
    char bytes[KEY_SIZE_MAX];
    struct slice key = {bytes,
                        key_write(names->database, table, tags, tag_count, bytes, sizeof bytes)};
    uint32_t next = names->found + 1, at = next;
    const struct series *guess = names->is_in_order ? names_series_at(names, next) : NULL;

    if (!(guess && series_is(guess, key)) &&
        !find_series(names, key, key_hash(key.data, key.size), &at))
        return false;
    names->is_in_order = at == next;
    *ret_series = names->found = at;
    return true;
}

enum err names_series(struct names *names, struct slice table, const struct tag *tags,
                      size_t tag_count, uint32_t *ret_series)
{
    uint8_t key[KEY_SIZE_MAX];
    size_t size, table_key_size;
    uint64_t hash;
    enum err err = check_name("table", table);

    if (err == ERR_OK)
        err = check_tags(tags, tag_count);
    if (err != ERR_OK)
        return err;
    size = key_write(names->database, table, tags, tag_count, key, sizeof key);
    if (size == 0)
        return line_text_refuse_key(table, tags, tag_count);
    hash = key_hash(key, size);
    if (find_series(names, (struct slice){(const char *)key, size}, hash, ret_series))
        return ERR_OK;

    err = line_text_check_head(table, tags, tag_count);
    if (err != ERR_OK)
        return err;
    /* A series key begins with its table key. Writing the table key again changes no byte, and
     * returns its size. */
    table_key_size = key_write_table(names->database, table, key, sizeof key);
    err = add_series(names, key, size, hash, table_key_size, table.size);
    if (err == ERR_OK)
        *ret_series = names->series_count - 1;
    return err;
}

struct series *names_series_at(struct names *names, uint32_t series)
{
    if (series >= names->series_count)
        return NULL;
    return &names->chunks[series / SERIES_CHUNK][series % SERIES_CHUNK];
}
