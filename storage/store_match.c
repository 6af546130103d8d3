#include "storage/store_match.h"

#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/catalog/catalog_match.h"
#include "storage/catalog/catalog_tags.h"
#include "storage/catalog/young_index.h"
#include "storage/query/query_keys.h"
#include "storage/scan/scan_match.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"

bool store_match_tags(const struct catalog_view *view, uint32_t id, const struct query *query)
{
    char buffer[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(view, id, buffer);

    for (uint32_t i = 0; i < query->where_count && key.size > 0; i++) {
        if (!slice_is(catalog_tags_find(key, query->where[i].name), query->where[i].value))
            return false;
    }
    return true;
}

/* An error counts as a match, so that a scan reports it. */
static bool run_may_match(const struct catalog_run *run, uint32_t table, const struct query *query,
                          bool compares)
{
    struct label_match *conditions = NULL;
    bool found = label_match_new(query->where, query->where_count, &conditions) != ERR_OK ||
                 !catalog_match_is_empty(run, table, conditions, compares);

    label_match_free(conditions);
    return found;
}

static bool keys_may_match(const struct catalog_view *view, const struct catalog_part *part,
                           uint32_t first, uint32_t end, uint32_t table, const struct query *query)
{
    for (uint32_t slot = first; slot < end; slot++) {
        uint32_t id = catalog_part_id(part, slot);

        if ((table == CATALOG_NONE || catalog_view_table(view, id) == table) &&
            store_match_tags(view, id, query))
            return true;
    }
    return false;
}

static bool young_may_match(const struct catalog_view *view, const struct catalog_part *part,
                            uint32_t size, uint32_t table, const struct query *query)
{
    struct young_index_search search = {query, size, STORE_MATCH_YOUNG_MAX, STORE_MATCH_YOUNG_MAX,
                                        &(struct scan_limits){0}};
    struct bytes list;
    const uint32_t *firsts;
    bool found = false;

    if (young_index_find(part->young, &search, &list) != ERR_OK)
        return size > STORE_MATCH_YOUNG_MAX || keys_may_match(view, part, 0, size, table, query);
    firsts = (const void *)list.data;
    for (size_t i = 0; i < list.size / sizeof *firsts && !found; i++)
        found = keys_may_match(view, part, firsts[i], min_u32(firsts[i] + YOUNG_INDEX_GROUP, size),
                               table, query);
    bytes_fini(&list);
    return found;
}

/* A query for several tables is taken to be for all tables of the shard. */
static bool may_match(const struct catalog_view *view, const struct query *query)
{
    uint32_t count = 0, table = CATALOG_NONE;
    const struct catalog_part *parts = catalog_view_parts(view, &count);
    bool compares = (uint64_t)view->series * query->where_count <= STORE_MATCH_CHECKS_MAX;

    if (view->tables > STORE_MATCH_CHECKS_MAX)
        return true;
    if (query->about == QUERY_ROWS && query->tables.names.size == 0 &&
        !scan_match_table(view, query, &table))
        return false;
    if (query->where_count == 0)
        return true;
    while (count-- > 0) {
        if (parts[count].run != NULL
                ? run_may_match(parts[count].run, table, query, compares)
                : young_may_match(view, &parts[count], catalog_view_part_size(view, count), table,
                                  query))
            return true;
    }
    return false;
}

bool store_match_is_empty(const struct store *store, const struct query *query)
{
    struct catalog_view view;
    bool empty;

    if (query->changes.on && query->changes.since >= store->applied_index)
        return true;
    if ((query->about != QUERY_ROWS && (query->about != QUERY_TABLES || query->where_count == 0)) ||
        query->filter.size > 0 || store_lacks_catalog(store))
        return false;
    for (uint32_t i = 0; i < query->where_count; i++) {
        if (query->where[i].op != QUERY_EQUAL)
            return false;
    }
    view = catalog_view(store->catalog);
    empty = !may_match(&view, query);
    catalog_view_fini(&view);
    return empty;
}

/* ---- Listed series ------------------------------------------------------------------------- */

struct key_search {
    const struct catalog *catalog;
    struct bytes ids;
};

static void find_key(void *ctx, struct slice key)
{
    struct key_search *search = ctx;
    uint32_t id = catalog_find(search->catalog, key.data, key.size, key_hash(key.data, key.size));

    if (id < catalog_count(search->catalog)) /* A tentative series has no rows yet. */
        bytes_put_u32(&search->ids, id);
}

static int compare_ids(const void *left, const void *right)
{
    const uint32_t *a = left, *b = right;

    return *a < *b ? -1 : *a > *b;
}

bool store_match_keys(const struct store *store, const struct query *query, struct bytes *ret_ids)
{
    struct key_search search = {.catalog = store->catalog};
    size_t count, kept = 0;
    uint32_t *ids;

    if (store_lacks_catalog(store) || !query_keys_each(query, find_key, &search) ||
        search.ids.failed) {
        bytes_fini(&search.ids);
        return false;
    }
    ids = (void *)search.ids.data;
    count = search.ids.size / sizeof *ids;
    if (count > 1)
        qsort(ids, count, sizeof *ids, compare_ids);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || ids[i] != ids[kept - 1])
            ids[kept++] = ids[i];
    }
    search.ids.size = kept * sizeof *ids;
    *ret_ids = search.ids;
    return true;
}
