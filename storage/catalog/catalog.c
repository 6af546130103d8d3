#include "storage/catalog/catalog.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/catalog/catalog_order.h"
#include "storage/catalog/catalog_parts.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/catalog_tables.h"
#include "storage/catalog/catalog_young.h"
#include "storage/catalog/database_map.h"
#include "storage/catalog/position_set.h"

static_assert(CATALOG_KEY_ROOM >= KEY_SIZE_MAX + 10,
              "a run writes a value's size before it checks the room");
static_assert(CATALOG_RUN_NONE == CATALOG_NONE, "a run's table may be none");
static_assert((int)CATALOG_BATCH <= (int)CATALOG_RUN_BATCH, "a run is asked for a batch");
static_assert(CATALOG_YOUNG_NONE == CATALOG_NONE, "both kinds of parts are asked");

struct database {
    struct slice name; /* Owned. Empty: the number is free. */
    uint32_t tables, series;
};

struct catalog {
    uint32_t count;
    uint32_t table_end; /* The number of the next new table. */
    /* The position of the newest series' table. The next series is usually in it, too. */
    uint32_t last_table;
    struct catalog_parts *parts; /* Owned, counted. */
    struct catalog_part young;   /* The last of the parts. */
    struct database *databases;  /* Owned: by number. */
    uint32_t database_count, database_capacity;
    struct catalog_orders *orders; /* Owned. */
};

/* ---- Parts --------------------------------------------------------------------------------- */

/* Each id is in at most one part, and new series have a part to go to. */
static void parts_check(const struct catalog_parts *parts)
{
    CHECK(parts->count > 0);
    for (uint32_t i = 1; i < parts->count; i++)
        CHECK(parts->parts[i - 1].first < parts->parts[i].first);
    CHECK(parts->parts[parts->count - 1].young != NULL);
}

static void take_parts(struct catalog *catalog, struct catalog_parts *parts)
{
    parts_check(parts);
    catalog_parts_unref(catalog->parts);
    catalog->parts = parts;
    catalog->young = parts->parts[parts->count - 1];
    CHECK(catalog->young.first <= catalog->count);
}

/* The id in a slot that a search has found. CATALOG_NONE: none was found, or it is forgotten. */
static uint32_t found_id(const struct catalog_parts *parts, const struct catalog_part *part,
                         uint32_t slot)
{
    if (slot == CATALOG_NONE || position_set_has(parts->forgotten, part->position + slot))
        return CATALOG_NONE;
    return catalog_part_id(part, slot);
}

static uint32_t find_in(const struct catalog_parts *parts, const struct catalog_part *part,
                        struct slice key, uint64_t hash)
{
    return found_id(parts, part,
                    part->run != NULL ? catalog_run_find(part->run, key, hash)
                                      : catalog_young_find(part->young, key, hash));
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err catalog_new(struct catalog **ret_catalog)
{
    struct catalog *catalog = calloc(1, sizeof *catalog);
    struct catalog_parts *parts = catalog_parts_new(1, NULL);

    if (catalog == NULL || parts == NULL || catalog_order_cache_new(&catalog->orders) != ERR_OK ||
        catalog_tables_new(&parts->tables) != ERR_OK ||
        catalog_young_new(&parts->parts[0].young) != ERR_OK) {
        catalog_order_cache_free(catalog != NULL ? catalog->orders : NULL);
        catalog_parts_unref(parts);
        free(catalog);
        return err_set(ERR_NO_MEMORY, "catalog");
    }
    parts->count = 1;
    catalog->last_table = CATALOG_NONE;
    take_parts(catalog, parts);
    *ret_catalog = catalog;
    return ERR_OK;
}

void catalog_free(struct catalog *catalog)
{
    if (catalog == NULL)
        return;
    for (uint32_t i = 0; i < catalog->database_count; i++)
        free((void *)(uintptr_t)catalog->databases[i].name.data);
    catalog_order_cache_free(catalog->orders);
    free(catalog->databases);
    catalog_parts_unref(catalog->parts);
    free(catalog);
}

uint32_t catalog_count(const struct catalog *catalog)
{
    return catalog->count;
}

uint32_t catalog_total(const struct catalog *catalog)
{
    return catalog->young.first + catalog_young_count(catalog->young.young);
}

uint32_t catalog_series(const struct catalog *catalog)
{
    return catalog->young.position + catalog_part_size(&catalog->young) - catalog->parts->pending;
}

uint32_t catalog_tables(const struct catalog *catalog)
{
    return catalog->parts->tables->count;
}

bool catalog_has_holes(const struct catalog *catalog)
{
    return catalog->young.position != catalog->young.first || catalog->parts->pending > 0;
}

uint32_t catalog_position(const struct catalog *catalog, uint32_t id)
{
    if (id >= catalog_total(catalog))
        return CATALOG_NONE;
    return catalog->young.position == catalog->young.first
               ? id
               : catalog_parts_position(catalog->parts, id);
}

bool catalog_knows(const struct catalog *catalog, uint32_t id)
{
    uint32_t position = catalog_position(catalog, id);

    return position != CATALOG_NONE && !position_set_has(catalog->parts->forgotten, position);
}

uint64_t catalog_new_bytes(const struct catalog *catalog)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < catalog->parts->count; i++) {
        if (catalog->parts->parts[i].young != NULL)
            bytes += catalog_young_bytes(catalog->parts->parts[i].young);
    }
    return bytes;
}

/* ---- Finding ------------------------------------------------------------------------------- */

/* The oldest part is the largest, so it is searched first. Only one part has a key with an id
 * that is not forgotten. */
uint32_t catalog_find(const struct catalog *catalog, const void *key, size_t size, uint64_t hash)
{
    const struct catalog_parts *parts = catalog->parts;
    uint32_t id = CATALOG_NONE;

    for (uint32_t i = 0; i < parts->count && id == CATALOG_NONE; i++)
        id = find_in(parts, &parts->parts[i], (struct slice){key, size}, hash);
    return id;
}

static void find_batch_in(const struct catalog_parts *parts, const struct catalog_part *part,
                          const struct slice *keys, const uint64_t *hashes, uint32_t count,
                          uint32_t *ids)
{
    uint32_t found[CATALOG_BATCH];

    memcpy(found, ids, count * sizeof *ids);
    if (part->run != NULL)
        catalog_run_find_batch(part->run, keys, hashes, count, found);
    for (uint32_t i = 0; i < count; i++) {
        if (ids[i] != CATALOG_NONE)
            continue;
        if (part->young != NULL)
            found[i] = catalog_young_find(part->young, keys[i], hashes[i]);
        ids[i] = found_id(parts, part, found[i]);
    }
}

void catalog_find_batch(const struct catalog *catalog, const struct slice *keys,
                        const uint64_t *hashes, uint32_t count, uint32_t *ret_ids)
{
    const struct catalog_parts *parts = catalog->parts;

    CHECK(count <= CATALOG_BATCH);
    for (uint32_t i = 0; i < count; i++) {
        ret_ids[i] = CATALOG_NONE;
        for (uint32_t part = 0; part < parts->count; part++)
            if (parts->parts[part].young != NULL)
                catalog_young_prefetch(parts->parts[part].young, hashes[i]);
    }
    for (uint32_t part = 0; part < parts->count; part++)
        find_batch_in(parts, &parts->parts[part], keys, hashes, count, ret_ids);
}

uint32_t catalog_find_new(const struct catalog *catalog, struct slice key, uint64_t hash)
{
    return find_in(catalog->parts, &catalog->young, key, hash);
}

bool catalog_has(const struct catalog *catalog, uint32_t id, struct slice key)
{
    uint32_t slot = 0;
    const struct catalog_part *part =
        id < catalog_total(catalog) ? catalog_parts_locate(catalog->parts, id, &slot) : NULL;

    if (part == NULL || position_set_has(catalog->parts->forgotten, part->position + slot))
        return false;
    if (part->young != NULL)
        return slice_equal(catalog_young_key(part->young, slot), key);
    return catalog_run_has(part->run, slot, key);
}

uint32_t catalog_find_table(const struct catalog *catalog, struct slice key)
{
    const struct catalog_tables *tables = catalog->parts->tables;
    uint32_t at = catalog_tables_find(tables, key);

    return at != CATALOG_NONE ? catalog_tables_at(tables, at)->number : CATALOG_NONE;
}

uint32_t catalog_table(const struct catalog *catalog, uint32_t id)
{
    CHECK(id < catalog_total(catalog));
    if (catalog->table_end == 1 && catalog->young.position == catalog->young.first)
        return 0;
    return catalog_parts_table(catalog->parts, id);
}

/* The entry of any table number, or NULL. */
static struct table_entry *entry_of(const struct catalog_tables *tables, uint32_t count,
                                    uint32_t number)
{
    uint32_t at = catalog_tables_position(tables, count, number);

    return at != CATALOG_NONE ? catalog_tables_at(tables, at) : NULL;
}

uint32_t catalog_database(const struct catalog *catalog, uint32_t id)
{
    const struct catalog_tables *tables = catalog->parts->tables;
    const struct table_entry *table = entry_of(tables, tables->count, catalog_table(catalog, id));

    return table != NULL ? table->database : CATALOG_NONE;
}

/* ---- Tables and databases ------------------------------------------------------------------ */

/* The number of a database; with an empty name, the lowest free one. Otherwise database_count. */
static uint32_t find_database(const struct catalog *catalog, struct slice name)
{
    uint32_t at = 0;

    while (at < catalog->database_count &&
           (catalog->databases[at].name.size != name.size ||
            (name.size > 0 && !slice_equal(catalog->databases[at].name, name))))
        at++;
    return at;
}

uint32_t catalog_database_series(const struct catalog *catalog, struct slice name)
{
    uint32_t at = find_database(catalog, name);

    return at < catalog->database_count ? catalog->databases[at].series : 0;
}

static bool is_named(const struct catalog *catalog, uint32_t database, struct slice name)
{
    return database < catalog->database_count && catalog->databases[database].tables > 0 &&
           slice_equal(catalog->databases[database].name, name);
}

/* The number that a database has, or would get. */
static uint32_t number_database(const struct catalog *catalog, const struct catalog_tables *tables,
                                struct slice name)
{
    uint32_t at = tables->count > 0 ? catalog_tables_at(tables, tables->count - 1)->database : 0;

    if (is_named(catalog, at, name)) /* Tables of one database often follow each other. */
        return at;
    at = find_database(catalog, name);
    return at < catalog->database_count ? at : find_database(catalog, (struct slice){"", 0});
}

/* Count a table of a database. Its first one gives it its name. */
static enum err enter_database(struct catalog *catalog, uint32_t number, struct slice name)
{
    char *copy;

    if (is_named(catalog, number, name)) {
        catalog->databases[number].tables++;
        return ERR_OK;
    }
    copy = malloc(name.size + 1);
    if (copy == NULL ||
        (number >= catalog->database_capacity &&
         !ARRAY_RESERVE_ZEROED(catalog->databases, catalog->database_capacity, 2 * number + 8))) {
        free(copy);
        return err_set(ERR_NO_MEMORY, "catalog of %u databases", number + 1);
    }
    CHECK(catalog->databases[number].tables == 0);
    catalog->databases[number] =
        (struct database){{memcpy(copy, name.data, name.size), name.size}, 1, 0};
    if (catalog->database_count <= number)
        catalog->database_count = number + 1;
    return ERR_OK;
}

static void leave_database(struct catalog *catalog, uint32_t number)
{
    struct database *database = &catalog->databases[number];

    CHECK(database->tables > 0);
    if (--database->tables > 0)
        return;
    CHECK(database->series == 0);
    free((void *)(uintptr_t)database->name.data);
    *database = (struct database){.tables = 0};
    while (catalog->database_count > 0 &&
           catalog->databases[catalog->database_count - 1].tables == 0)
        catalog->database_count--;
}

/* Append a table that has no series yet. */
static enum err add_table(struct catalog *catalog, struct catalog_tables *tables,
                          const struct table_entry *table)
{
    enum err err = catalog_tables_append(tables, table);

    if (err != ERR_OK)
        return err;
    err = enter_database(catalog, table->database, database_map_name(table->key));
    if (err != ERR_OK)
        catalog_tables_pop(tables);
    else if (catalog->table_end <= table->number)
        catalog->table_end = table->number + 1;
    return err;
}

/* Take back the newest table, which is tentative. */
static void remove_table(struct catalog *catalog)
{
    struct catalog_tables *tables = catalog->parts->tables;
    const struct table_entry *table = catalog_tables_at(tables, tables->count - 1);

    catalog->table_end = table->number;
    catalog->last_table = CATALOG_NONE;
    leave_database(catalog, table->database);
    catalog_tables_pop(tables);
}

/* ---- Adding -------------------------------------------------------------------------------- */

enum err catalog_add(struct catalog *catalog, struct slice key, size_t table_key_size,
                     uint64_t hash)
{
    struct catalog_tables *tables = catalog->parts->tables;
    struct slice name = {key.data, table_key_size};
    uint32_t total = catalog_total(catalog);
    uint32_t at = catalog->last_table;
    struct table_entry *table;
    enum err err;

    CHECK(table_key_size <= key.size);
    if (total >= CATALOG_SERIES_MAX)
        return err_set(ERR_LIMIT, "the shard has reached the limit of %u series", total);
    if (at == CATALOG_NONE || !slice_equal(catalog_tables_at(tables, at)->key, name))
        at = catalog_tables_find(tables, name);
    if (at == CATALOG_NONE) {
        uint32_t database = number_database(catalog, tables, database_map_name(name));

        at = tables->count;
        err = add_table(
            catalog, tables,
            &(struct table_entry){
                .key = name, .number = catalog->table_end, .database = database, .first = total});
        if (err != ERR_OK)
            return err;
    }
    table = catalog_tables_at(tables, at);
    err = catalog_young_add(catalog->young.young, key, table->number, hash);
    if (err == ERR_OK) {
        catalog->last_table = at;
        table->series++;
        catalog->databases[table->database].series++;
    } else if (table->series == 0) {
        remove_table(catalog);
    }
    return err;
}

void catalog_confirm(struct catalog *catalog)
{
    CHECK(catalog->count < catalog_total(catalog));
    catalog->count++;
}

void catalog_retract(struct catalog *catalog, uint32_t total)
{
    const struct catalog_tables *tables = catalog->parts->tables;

    CHECK(total >= catalog->count);
    while (catalog_total(catalog) > total) {
        uint32_t number = catalog_table(catalog, catalog_total(catalog) - 1);
        struct table_entry *table = entry_of(tables, tables->count, number);

        CHECK(table != NULL);
        CHECK(table->series > 0);
        catalog_young_remove(catalog->young.young);
        catalog->databases[table->database].series--;
        if (--table->series == 0) {
            CHECK(number == catalog->table_end - 1);
            remove_table(catalog);
        }
    }
}

/* ---- Views --------------------------------------------------------------------------------- */

static struct catalog_view view_below(const struct catalog *catalog, uint32_t count)
{
    const struct catalog_tables *tables = catalog->parts->tables;
    struct catalog_view view = {.catalog = catalog,
                                .parts = catalog_parts_ref(catalog->parts),
                                .count = count,
                                .series = catalog->young.position + (count - catalog->young.first),
                                .tables = tables->count,
                                .table_end = catalog->table_end};

    /* Tables of later series are the newest ones: leave them out. */
    while (view.tables > 0 && catalog_tables_at(tables, view.tables - 1)->first >= count)
        view.table_end = catalog_tables_at(tables, --view.tables)->number;
    return view;
}

struct catalog_view catalog_view(const struct catalog *catalog)
{
    return view_below(catalog, catalog->count);
}

struct catalog_view catalog_view_tentative(const struct catalog *catalog)
{
    return view_below(catalog, catalog_total(catalog));
}

struct catalog_view catalog_view_share(const struct catalog_view *view)
{
    (void)catalog_parts_ref(view->parts);
    return *view;
}

void catalog_view_fini(struct catalog_view *view)
{
    catalog_parts_unref(view->parts);
    *view = (struct catalog_view){0};
}

uint32_t catalog_view_find_position(const struct catalog_view *view, uint32_t id)
{
    return catalog_parts_position(view->parts, id);
}

uint32_t catalog_view_find_id(const struct catalog_view *view, uint32_t position)
{
    const struct catalog_part *part = &view->parts->parts[view->parts->count - 1];

    CHECK(position < view->series);
    while (part->position > position)
        part--;
    return catalog_part_id(part, position - part->position);
}

uint32_t catalog_view_seek(const struct catalog_view *view, uint32_t id)
{
    const struct catalog_part *part = catalog_parts_find(view->parts, id);
    uint32_t slot, size;

    if (part == NULL)
        return 0;
    slot = catalog_part_slot(part, id);
    size = catalog_view_part_size(view, (uint32_t)(part - view->parts->parts));
    return part->position + (slot < size ? slot : size);
}

uint32_t catalog_view_layout(const struct catalog_view *view)
{
    return view->count - view->series; /* Positions only shift when holes are added. */
}

bool catalog_view_is_forgotten(const struct catalog_view *view, uint32_t position)
{
    return position_set_has(view->parts->forgotten, position);
}

uint32_t catalog_view_pending(const struct catalog_view *view)
{
    return view->parts->pending;
}

struct slice catalog_view_key(const struct catalog_view *view, uint32_t id, char *room)
{
    const struct catalog_part *part;
    uint32_t slot = 0;

    CHECK(id < view->count);
    part = catalog_parts_locate(view->parts, id, &slot);
    if (part != NULL && part->young != NULL)
        return catalog_young_key(part->young, slot);
    return (struct slice){room, part != NULL ? catalog_run_key(part->run, slot, room) : 0};
}

uint32_t catalog_view_table(const struct catalog_view *view, uint32_t id)
{
    CHECK(id < view->count);
    return view->table_end == 1 && view->series == view->count
               ? 0
               : catalog_parts_table(view->parts, id);
}

uint32_t catalog_view_table_position(const struct catalog_view *view, uint32_t table)
{
    if (view->tables == view->table_end)
        return table < view->tables ? table : CATALOG_NONE;
    return catalog_tables_position(view->parts->tables, view->tables, table);
}

uint32_t catalog_view_table_number(const struct catalog_view *view, uint32_t position)
{
    CHECK(position < view->tables);
    return catalog_tables_at(view->parts->tables, position)->number;
}

struct slice catalog_view_table_key(const struct catalog_view *view, uint32_t table)
{
    const struct table_entry *entry = entry_of(view->parts->tables, view->tables, table);

    return entry != NULL ? entry->key : (struct slice){"", 0};
}

uint32_t catalog_view_database(const struct catalog_view *view, uint32_t table)
{
    const struct table_entry *entry = entry_of(view->parts->tables, view->tables, table);

    return entry != NULL ? entry->database : CATALOG_NONE;
}

uint32_t catalog_view_find_table(const struct catalog_view *view, struct slice key)
{
    uint32_t hash = (uint32_t)key_hash(key.data, key.size);

    for (uint32_t at = 0; at < view->tables; at++) {
        const struct table_entry *table = catalog_tables_at(view->parts->tables, at);

        if (table->hash == hash && slice_equal(table->key, key))
            return table->number;
    }
    return CATALOG_NONE;
}

uint64_t catalog_view_generation(const struct catalog_view *view)
{
    return view->parts->generation;
}

struct catalog_orders *catalog_view_orders(const struct catalog_view *view)
{
    return view->catalog->orders;
}

const struct catalog_part *catalog_view_parts(const struct catalog_view *view, uint32_t *ret_count)
{
    *ret_count = view->parts->count;
    return view->parts->parts;
}

uint32_t catalog_view_part_size(const struct catalog_view *view, uint32_t at)
{
    const struct catalog_part *part = &view->parts->parts[at];

    return (at + 1 < view->parts->count ? part[1].position : view->series) - part->position;
}

/* ---- Forgetting ------------------------------------------------------------------------------ */

uint32_t catalog_frozen(const struct catalog *catalog)
{
    return catalog->young.first;
}

enum err catalog_drop_tallied(struct catalog *catalog, const struct catalog_tally *tally)
{
    const struct catalog_tables *tables = catalog->parts->tables;
    struct catalog_parts *parts = NULL;
    enum err err;

    CHECK(catalog_total(catalog) == catalog->count);
    CHECK(catalog_tally_is_current(tally, catalog));
    CHECK(tally->part + 1 == catalog->parts->count);
    err = catalog_parts_drop(tally, &parts);
    if (err != ERR_OK)
        return err;
    for (uint32_t at = 0; at < tables->count; at++) {
        const struct table_entry *table = catalog_tables_at(tables, at);

        catalog->databases[table->database].series -= tally->of_table[at];
        if (tally->of_table[at] == table->series)
            leave_database(catalog, table->database);
    }
    catalog->last_table = CATALOG_NONE;
    take_parts(catalog, parts);
    return ERR_OK;
}

enum err catalog_drop(struct catalog *catalog, const struct buf *positions)
{
    struct catalog_tally tally;
    enum err err = catalog_tally_init(&tally, catalog, positions);

    while (err == ERR_OK)
        err = catalog_tally_step(&tally);
    if (err == ERR_END)
        err = catalog_drop_tallied(catalog, &tally);
    catalog_tally_fini(&tally);
    return err;
}

enum err catalog_view_squeeze(const struct catalog_view *view, struct buf *positions,
                              struct buf **ret_positions)
{
    const struct catalog_parts *parts = view->parts;

    if (parts->pending > 0)
        return position_set_squeeze(positions, view->series, parts->forgotten, parts->pending,
                                    ret_positions);
    *ret_positions = positions != NULL ? buf_ref(positions) : NULL;
    return ERR_OK;
}

/* ---- Seals --------------------------------------------------------------------------------- */

/* Copy the tentative series of the young part into `fresh`, which starts after the applied ones.
 * They are few: those of entries that are not applied yet. */
static enum err copy_tentative(struct catalog *catalog, struct catalog_young *fresh)
{
    struct catalog_young *young = catalog->young.young;
    enum err err = ERR_OK;

    for (uint32_t id = catalog->count; id < catalog_total(catalog) && err == ERR_OK; id++) {
        uint32_t number = id - catalog->young.first;
        struct slice key = catalog_young_key(young, number);

        err = catalog_young_add(fresh, key, catalog_young_table(young, number),
                                key_hash(key.data, key.size));
    }
    return err;
}

enum err catalog_freeze(struct catalog *catalog, struct catalog_view *ret_view)
{
    struct catalog_part fresh = {.first = catalog->count};
    struct catalog_parts *parts = NULL;
    uint32_t total = catalog_total(catalog);
    enum err err = ERR_OK;

    if (catalog->count == catalog->young.first) { /* No new series. */
        *ret_view = catalog_view(catalog);
        return ERR_OK;
    }
    err = catalog_young_new(&fresh.young);
    if (err == ERR_OK)
        err = copy_tentative(catalog, fresh.young);
    if (err == ERR_OK)
        parts = catalog_parts_new(catalog->parts->count + 1, catalog->parts);
    if (parts == NULL) {
        catalog_young_unref(fresh.young);
        return err != ERR_OK ? err : err_set(ERR_NO_MEMORY, "parts of a catalog");
    }
    while (catalog_total(catalog) > catalog->count)
        catalog_young_remove(catalog->young.young);
    for (uint32_t i = 0; i < catalog->parts->count; i++)
        catalog_parts_put(parts, &catalog->parts->parts[i]);
    catalog_parts_put(parts, &fresh);
    catalog_young_unref(fresh.young);
    take_parts(catalog, parts);
    CHECK(catalog_total(catalog) == total);
    *ret_view = catalog_view(catalog);
    return ERR_OK;
}

enum err catalog_replace(struct catalog *catalog, const struct catalog_change *change,
                         struct buf **positions)
{
    struct catalog_parts *parts = NULL;
    enum err err;

    if (change->first == change->end)
        return ERR_OK;
    err = catalog_parts_replace(catalog->parts, change, positions, &parts);
    if (err == ERR_OK)
        take_parts(catalog, parts);
    return err;
}

enum err catalog_adopt(struct catalog *catalog, struct catalog_run *run)
{
    return catalog_replace(
        catalog, &(struct catalog_change){run->header.first, catalog_run_end(&run->header), run},
        NULL);
}

/* ---- Loading --------------------------------------------------------------------------------- */

/* Append a table that no earlier run has. */
static enum err load_table(struct catalog *catalog, struct catalog_tables *tables,
                           const struct catalog_run *run, const struct catalog_run_table *table)
{
    struct slice name = database_map_name(table->key);
    struct table_entry entry = {.key = table->key,
                                .number = table->number,
                                .database = table->database,
                                .first = run->header.first};
    bool fits;

    if (run->header.version == CATALOG_RUN_VERSION) {
        entry.database = number_database(catalog, tables, name);
        fits = table->number == catalog->table_end;
    } else {
        fits = is_named(catalog, entry.database, name) ||
               (entry.database < CATALOG_TABLES_MAX &&
                find_database(catalog, name) == catalog->database_count &&
                (entry.database >= catalog->database_count ||
                 catalog->databases[entry.database].tables == 0));
    }
    if (!fits || name.size == 0 || table->number == CATALOG_NONE ||
        catalog_tables_find(tables, table->key) != CATALOG_NONE ||
        catalog_find_table(catalog, table->key) != CATALOG_NONE)
        return err_set(ERR_CORRUPT, "table %u is not the one before the run, or skips some",
                       table->number);
    return add_table(catalog, tables, &entry);
}

/* Merge the catalog's tables with those of a run. A table that is new to the catalog may have a low
 * number, if its series in the earlier runs were forgotten. */
static enum err load_tables(struct catalog *catalog, const struct catalog_run *run,
                            struct catalog_tables *tables)
{
    const struct catalog_tables *old = catalog->parts->tables;
    uint32_t at = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < run->header.tables && err == ERR_OK; i++) {
        const struct catalog_run_table *table = &run->tables[i];
        struct table_entry *entry = NULL;

        while (err == ERR_OK && at < old->count &&
               catalog_tables_at(old, at)->number <= table->number)
            err = catalog_tables_append(tables, entry = catalog_tables_at(old, at++));
        if (err == ERR_OK && (entry == NULL || entry->number != table->number))
            err = load_table(catalog, tables, run, table);
        if (err != ERR_OK)
            return err;
        entry = catalog_tables_at(tables, tables->count - 1);
        if (!slice_equal(entry->key, table->key) ||
            (table->database != CATALOG_NONE && table->database != entry->database))
            return err_set(ERR_CORRUPT, "table %u is not the one before the run", table->number);
        entry->series += table->series;
        catalog->databases[entry->database].series += table->series;
    }
    while (err == ERR_OK && at < old->count)
        err = catalog_tables_append(tables, catalog_tables_at(old, at++));
    return err;
}

enum err catalog_load(struct catalog *catalog, struct catalog_run *run)
{
    const struct catalog_run_header *header = &run->header;
    struct catalog_part young = {.first = catalog_run_end(header), .young = catalog->young.young};
    struct catalog_parts *parts;
    enum err err;

    CHECK(catalog_total(catalog) == catalog->young.first);
    if (header->first < catalog->count ||
        (header->version == CATALOG_RUN_VERSION && header->first != catalog_series(catalog)))
        return err_set(ERR_CORRUPT, "it begins with series %u, not %u", header->first,
                       catalog->count);
    parts = catalog_parts_new(catalog->parts->count + 1, NULL);
    if (parts == NULL)
        return err_set(ERR_NO_MEMORY, "parts of a catalog");
    err = catalog_tables_new(&parts->tables);
    if (err == ERR_OK)
        err = load_tables(catalog, run, parts->tables);
    if (err != ERR_OK) {
        catalog_parts_unref(parts);
        return err;
    }
    for (uint32_t i = 0; i + 1 < catalog->parts->count; i++)
        catalog_parts_put(parts, &catalog->parts->parts[i]);
    catalog_parts_put(parts, &(struct catalog_part){.first = header->first, .run = run});
    catalog_parts_put(parts, &young);
    catalog->count = young.first;
    catalog->last_table = CATALOG_NONE;
    take_parts(catalog, parts);
    return ERR_OK;
}

enum err catalog_load_end(struct catalog *catalog, uint32_t count, uint32_t table_end)
{
    struct catalog_parts *parts;

    CHECK(catalog_total(catalog) == catalog->young.first);
    if (count < catalog->count || table_end < catalog->table_end)
        return err_set(ERR_CORRUPT, "the catalog has series from %u on, or tables from %u on",
                       count, table_end);
    parts = catalog_parts_copy(catalog->parts);
    if (parts == NULL)
        return err_set(ERR_NO_MEMORY, "parts of a catalog");
    parts->parts[parts->count - 1].first = catalog->count = count;
    catalog->table_end = table_end;
    take_parts(catalog, parts);
    return ERR_OK;
}
