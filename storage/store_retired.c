/*
 * store_retired.c - series that were dropped (snapshot/retired.h), as the log decides them.
 */
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/tombstone.h"
#include "storage/store_internal.h"

static uint32_t database_of(const struct store *store, uint32_t id)
{
    return store->databases.of_table[catalog_table(store->catalog, id)];
}

/* Have a set of `size` bytes that no snapshot or seal shares. */
static enum err own(struct store_retired *retired, uint32_t size)
{
    struct buf *old = retired->ids, *ids;

    if (old != NULL && old->size == size && atomic_load(&old->refs) == 1)
        return ERR_OK;
    ids = buf_new(size);
    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "%u bytes for retired series", size);
    ids->size = size;
    memset(ids->bytes, 0, size);
    if (old != NULL)
        memcpy(ids->bytes, old->bytes, old->size < size ? old->size : size);
    buf_unref(old);
    retired->ids = ids;
    return ERR_OK;
}

static enum err count(struct store *store)
{
    struct store_retired *retired = &store->retired;
    uint32_t *counts = calloc((size_t)store->databases.count + 1, sizeof *counts);

    if (counts == NULL)
        return err_set(ERR_NO_MEMORY, "retired series of %u databases", store->databases.count);
    free(retired->counts);
    *retired = (struct store_retired){retired->ids, counts, store->databases.count, 0};
    for (uint32_t id = 0; id < catalog_count(store->catalog); id++) {
        if (retired_has(retired->ids, id)) {
            counts[database_of(store, id)]++;
            retired->total++;
        }
    }
    return ERR_OK;
}

enum err store_retired_load(struct store *store, struct buf *ids)
{
    if (ids == NULL)
        return ERR_OK;
    store->retired.ids = buf_ref(ids);
    return count(store);
}

void store_retired_fini(struct store *store)
{
    buf_unref(store->retired.ids);
    free(store->retired.counts);
    store->retired = (struct store_retired){0};
}

enum err store_retire(struct store *store, struct slice database)
{
    uint32_t number = database_map_find(&store->databases, database);
    uint32_t series = catalog_count(store->catalog);
    enum err err;

    if (number == DATABASE_NONE)
        return ERR_OK;
    err = own(&store->retired, series / 8 + 1);
    if (err != ERR_OK)
        return err;
    for (uint32_t id = 0; id < series; id++)
        if (database_of(store, id) == number)
            store->retired.ids->bytes[id / 8] |= (uint8_t)(1u << id % 8);
    return count(store);
}

static enum err retire_chosen(struct store *store, const struct catalog_view *view,
                              const struct tombstone *tombstone, const bool *tables)
{
    char room[CATALOG_KEY_ROOM];
    bool some = false;

    for (uint32_t id = 0; id < view->count; id++) {
        enum err err;

        if (!tables[catalog_table(store->catalog, id)] || retired_has(store->retired.ids, id))
            continue;
        if (!tombstone_is_whole(tombstone) &&
            !tombstone_matches(tombstone, catalog_view_key(view, id, room)))
            continue;
        err = own(&store->retired, view->count / 8 + 1);
        if (err != ERR_OK)
            return err;
        store->retired.ids->bytes[id / 8] |= (uint8_t)(1u << id % 8);
        some = true;
    }
    return some ? count(store) : ERR_OK;
}

enum err store_retire_deleted(struct store *store, struct slice bytes)
{
    struct tombstone tombstone;
    struct catalog_view view;
    bool *tables;
    enum err err = tombstone_get(bytes.data, bytes.size, &tombstone);

    CHECK(err == ERR_OK);
    if (!tombstone_is_wide(&tombstone) || !tombstone_has_all_times(&tombstone))
        return ERR_OK;
    tables = calloc((size_t)catalog_tables(store->catalog) + 1, sizeof *tables);
    if (tables == NULL)
        return err_set(ERR_NO_MEMORY, "the tables of a delete");
    view = catalog_view(store->catalog);
    for (uint32_t i = 0; i < view.tables; i++)
        tables[i] = tombstone_has_table(&tombstone, catalog_view_table_key(&view, i));
    err = retire_chosen(store, &view, &tombstone, tables);
    catalog_view_fini(&view);
    free(tables);
    return err;
}

enum err store_revive(struct store *store, const struct block_view *view)
{
    struct store_retired *retired = &store->retired;
    uint32_t places = view->header.known + view->header.fresh;

    for (uint32_t place = 0; retired->ids != NULL && place < places; place++) {
        uint32_t id = block_view_id(view, place);
        enum err err;

        if (!retired_has(retired->ids, id))
            continue;
        err = own(retired, retired->ids->size);
        if (err != ERR_OK)
            return err;
        retired->ids->bytes[id / 8] ^= (uint8_t)(1u << id % 8);
        retired->counts[database_of(store, id)]--;
        if (--retired->total == 0)
            store_retired_fini(store);
    }
    return ERR_OK;
}

uint32_t store_retired_of(const struct store *store, struct slice database)
{
    uint32_t number = database_map_find(&store->databases, database);

    return number < store->retired.databases ? store->retired.counts[number] : 0;
}
