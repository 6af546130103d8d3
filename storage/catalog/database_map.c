#include "storage/catalog/database_map.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"

void database_map_fini(struct database_map *map)
{
    for (uint32_t i = 0; i < map->count; i++)
        if (map->names[i].size > 0)
            free((char *)(uintptr_t)map->names[i].data);
    free(map->names);
    free(map->of_table);
    *map = (struct database_map){0};
}

struct slice database_map_name(struct slice table_key)
{
    struct reader reader = reader_on(table_key.data, table_key.size);
    struct slice name = reader_slice(&reader, NAME_SIZE_MAX);

    return reader.bad ? (struct slice){"", 0} : name;
}

uint32_t database_map_find(const struct database_map *map, struct slice name)
{
    for (uint32_t i = 0; i < map->count && name.size > 0; i++)
        if (slice_equal(map->names[i], name))
            return i;
    return DATABASE_NONE;
}

/* Append free numbers until there are `count`. */
static enum err add_numbers(struct database_map *map, uint32_t count)
{
    while (map->count < count) {
        if (!ARRAY_GROW(map->names, map->capacity, map->count, 8))
            return err_set(ERR_NO_MEMORY, "%u databases", count);
        map->names[map->count++] = (struct slice){"", 0};
    }
    return ERR_OK;
}

static enum err add_name(struct database_map *map, uint32_t number, struct slice name)
{
    char *copy = add_numbers(map, number + 1) == ERR_OK ? malloc(name.size + 1) : NULL;

    if (copy == NULL)
        return err_set(ERR_NO_MEMORY, "%u databases", number + 1);
    map->names[number] = (struct slice){memcpy(copy, name.data, name.size), name.size};
    map->version++;
    return ERR_OK;
}

static enum err make_room(struct database_map *map, uint32_t tables)
{
    uint32_t capacity = map->table_capacity == 0 ? 16 : map->table_capacity;
    uint32_t *of_table;

    if (tables <= map->table_capacity)
        return ERR_OK;
    while (capacity < tables)
        capacity *= 2;
    of_table = realloc(map->of_table, capacity * sizeof *of_table);
    if (of_table == NULL)
        return err_set(ERR_NO_MEMORY, "databases of %u tables", tables);
    map->of_table = of_table;
    map->table_capacity = capacity;
    return ERR_OK;
}

static enum err add_tables(struct database_map *map, const struct catalog_view *view)
{
    enum err err = make_room(map, view->tables);

    while (err == ERR_OK && map->tables < view->tables) {
        uint32_t table = catalog_view_table_number(view, map->tables);
        struct slice name = database_map_name(catalog_view_table_key(view, table));
        uint32_t number = catalog_view_database(view, table);

        if (name.size == 0)
            return err_set(ERR_CORRUPT, "table %u has no canonical key", table);
        if (number >= map->count || map->names[number].size == 0)
            err = add_name(map, number, name);
        if (err == ERR_OK) {
            map->of_table[map->tables++] = number;
            map->table_end = table + 1;
        }
    }
    if (err == ERR_OK)
        map->table_end = view->table_end;
    return err;
}

enum err database_map_extend(struct database_map *map, const struct catalog_view *view)
{
    struct database_map fresh = {.version = map->version + 1};
    enum err err;

    /* The difference is the number of tables that were forgotten. */
    if (map->table_end - map->tables == view->table_end - view->tables)
        return add_tables(map, view);
    /* The count never falls, since a forgotten database has segments until the next seal. */
    err = add_numbers(&fresh, map->count);
    if (err == ERR_OK)
        err = add_tables(&fresh, view);
    if (err != ERR_OK) {
        database_map_fini(&fresh);
        return err;
    }
    database_map_fini(map);
    *map = fresh;
    return ERR_OK;
}
