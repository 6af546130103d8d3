#include "client/common/meta/schema_map.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/seal_order.h"
#include "storage/block/tombstone.h"

static void free_database(struct schema_database *database)
{
    free(database->name);
    free(database->policy_names);
    free(database->cutoffs_ns);
}

void schema_map_fini(struct schema_map *map)
{
    field_types_fini(&map->fields);
    for (uint32_t i = 0; i < map->database_count; i++)
        free_database(&map->databases[i]);
    free(map->databases);
    key_index_fini(&map->names);
    free(map->live);
    *map = (struct schema_map){0};
}

unsigned schema_map_find(const struct schema_map *map, struct slice table_key, struct slice field)
{
    return field_types_find(&map->fields, table_key, field);
}

enum err schema_map_add(struct schema_map *map, struct slice table_key, struct slice field,
                        enum field_type type)
{
    if (map->fields.totals.fields >= SCHEMA_FIELDS_MAX)
        return err_set(
            ERR_LIMIT,
            "schema: the site has reached its limit of %d fields; use tags or fewer tables",
            (int)SCHEMA_FIELDS_MAX);
    return field_types_add(&map->fields, table_key, field, type);
}

/* Forget the tables of a tombstone or, if that is NULL, of a database. */
static void forget_tables(struct schema_map *map, const struct tombstone *tombstone,
                          struct slice database)
{
    for (uint32_t at = map->fields.totals.tables; at > 0; at--) {
        struct slice key = field_types_key(map->fields.tables[at - 1]), name;
        struct reader reader = reader_on(key.data, key.size);

        name.data = reader_string(&reader, NAME_SIZE_MAX, &name.size);
        if (tombstone != NULL ? tombstone_has_table(tombstone, key) : slice_equal(name, database))
            field_types_remove_table(&map->fields, key);
    }
}

void schema_map_forget(struct schema_map *map, struct slice database, struct slice table_key)
{
    map->forgets++;
    if (database.size > 0)
        forget_tables(map, NULL, database);
    else
        field_types_remove_table(&map->fields, table_key);
}

void schema_map_forget_deleted(struct schema_map *map, const struct tombstone *tombstone)
{
    map->forgets++;
    forget_tables(map, tombstone, (struct slice){"", 0});
}

/* ---- Databases ----------------------------------------------------------------------------- */

static struct slice name_at(const void *map, uint32_t place)
{
    return slice_from_text(((const struct schema_map *)map)->databases[place].name);
}

static struct schema_database *find_database(const struct schema_map *map, struct slice name)
{
    uint32_t place =
        key_index_find(&map->names, map, name_at, name, key_hash(name.data, name.size));

    return place == KEY_INDEX_NONE ? NULL : &map->databases[place];
}

const struct schema_database *schema_map_database(const struct schema_map *map, struct slice name)
{
    return find_database(map, name);
}

bool schema_map_has_database(const struct schema_map *map, struct slice name)
{
    const struct schema_database *database = find_database(map, name);

    return database != NULL && !database->dropped;
}

static bool find_policies(const struct policy_list *list, struct slice name,
                          struct policy_state *ret_state)
{
    const struct schema_database *database = find_database(list->records, name);

    if (!schema_map_is_listed(database))
        return false;
    *ret_state = database->policies;
    return true;
}

struct policy_list schema_map_policies(const struct schema_map *map)
{
    return (struct policy_list){.find = find_policies, .records = map};
}

/* `policies` may borrow from the database itself. */
static enum err set_policies(struct schema_database *database, struct policy_state policies)
{
    char *names = malloc(policy_names_size(&policies) + 1);

    if (names == NULL)
        return err_set(ERR_NO_MEMORY, "the name of a retention policy");
    policy_copy_names(&policies, names);
    free(database->policy_names);
    database->policy_names = names;
    database->policies = policies;
    return ERR_OK;
}

/* Forget the database that was dropped first. NULL: none was. */
static struct schema_database *evict(struct schema_map *map)
{
    struct schema_database *oldest = NULL;

    for (uint32_t i = 0; i < map->database_count; i++) {
        struct schema_database *database = &map->databases[i];

        if (!schema_map_is_listed(database) && (oldest == NULL || database->drop < oldest->drop))
            oldest = database;
    }
    if (oldest != NULL) {
        key_index_remove(&map->names, key_hash(oldest->name, strlen(oldest->name)),
                         (uint32_t)(oldest - map->databases));
        free_database(oldest);
    }
    return oldest;
}

/* A new place counts as dropped, like an evicted one. NULL: there is no memory. */
static struct schema_database *add_place(struct schema_map *map)
{
    struct schema_database *databases =
        realloc(map->databases, (map->database_count + 1) * sizeof *databases);
    uint32_t *live = realloc(map->live, (map->database_count + 1) * sizeof *live);

    map->databases = databases != NULL ? databases : map->databases;
    map->live = live != NULL ? live : map->live;
    if (databases == NULL || live == NULL || key_index_reserve(&map->names, 1) != ERR_OK)
        return NULL;
    map->dropped_count++;
    return &databases[map->database_count++];
}

static void set_dropped(struct schema_map *map, struct schema_database *database, bool dropped)
{
    uint32_t place = (uint32_t)(database - map->databases), count = schema_map_live_count(map);
    uint32_t at = 0;

    if (database->dropped == dropped)
        return;
    database->dropped = dropped;
    if (!dropped) {
        map->live[count] = place;
        map->dropped_count--;
        return;
    }
    while (at < count && map->live[at] != place)
        at++;
    CHECK(at < count);
    memmove(map->live + at, map->live + at + 1, (count - at - 1) * sizeof *map->live);
    map->dropped_count++;
}

static enum err append_database(struct schema_map *map, struct slice name,
                                struct schema_database **ret_database)
{
    bool is_full = map->database_count == SCHEMA_RECORDS_MAX;
    char *copy = strndup(name.data, name.size);
    struct schema_database *database = copy == NULL ? NULL : is_full ? evict(map) : add_place(map);
    enum err err = copy != NULL && is_full ? ERR_LIMIT : ERR_NO_MEMORY;

    if (database == NULL) {
        free(copy);
        return err_set(err, "no room for a database beside %u others", map->database_count);
    }
    *database = (struct schema_database){.name = copy, .dropped = true};
    key_index_add(&map->names, key_hash(copy, strlen(copy)), (uint32_t)(database - map->databases));
    set_dropped(map, database, false);
    *ret_database = database;
    return ERR_OK;
}

enum err schema_map_set_database(struct schema_map *map, struct slice name,
                                 const struct schema_database *database)
{
    struct schema_database *own = find_database(map, name);
    enum err err = own == NULL ? append_database(map, name, &own) : ERR_OK;

    if (err == ERR_OK)
        err = set_policies(own, database->policies);
    if (err != ERR_OK)
        return err;
    if (database->drop != own->drop) { /* The cutoffs were those of the dropped database. */
        free(own->cutoffs_ns);
        own->cutoffs_ns = NULL;
    }
    set_dropped(map, own, database->dropped);
    own->retention_ns = database->retention_ns;
    own->retention_bytes = database->retention_bytes;
    own->series_max = database->series_max;
    own->drop = database->drop;
    own->is_policy = database->is_policy;
    own->dropped_ms = database->dropped_ms;
    own->altered = database->altered;
    if (own->altered > map->altered_max)
        map->altered_max = own->altered;
    if (own->drop > map->drop_max)
        map->drop_max = own->drop;
    return ERR_OK;
}

enum err schema_map_add_database(struct schema_map *map, struct slice name)
{
    static const struct schema_database plain = {0};

    if (find_database(map, name) != NULL)
        return ERR_OK;
    return schema_map_set_database(map, name, &plain);
}

enum err schema_map_cut(struct schema_map *map, struct slice name, uint32_t shard, uint32_t shards,
                        int64_t cutoff_ns)
{
    struct schema_database *database = find_database(map, name);

    if (database == NULL) {
        enum err err = append_database(map, name, &database);

        if (err != ERR_OK)
            return err;
    }
    if (database->cutoffs_ns == NULL) {
        database->cutoffs_ns = malloc(shards * sizeof *database->cutoffs_ns);
        if (database->cutoffs_ns == NULL)
            return err_set(ERR_NO_MEMORY, "cutoffs of %u shards", shards);
        for (uint32_t i = 0; i < shards; i++)
            database->cutoffs_ns[i] = INT64_MIN;
    }
    database->cutoffs_ns[shard] = cutoff_ns;
    return ERR_OK;
}

int64_t schema_map_window_ns(uint64_t retention_ns)
{
    static const int64_t minutes[] = {1440, 720, 360, 180, 120, 60, 30, 15, 10, 5, 2, 1};
    int64_t window_ns = SEAL_WINDOW_DEFAULT_NS;

    if (retention_ns == 0)
        return window_ns;
    for (size_t i = 0; i < sizeof minutes / sizeof minutes[0]; i++) {
        window_ns = minutes[i] * SEAL_WINDOW_MIN_NS;
        if ((uint64_t)window_ns <= retention_ns / 24)
            break;
    }
    return window_ns;
}
