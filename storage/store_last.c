#include "storage/store_last.h"

#include <string.h>

#include "storage/base/shown_name.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"

/* If more blocks than this were applied during a scan, the values that it found are not kept. */
enum { BLOCKS_SINCE_MAX = 256 };

/* ---- One value ----------------------------------------------------------------------------- */

/* Whether a time is before the cutoff of the series' database. */
static bool is_gone(const struct store *store, uint32_t id, int64_t time_ns)
{
    const struct database_map *databases = &store->databases;
    uint32_t database;

    if (time_ns >= store->cutoff_max_ns)
        return false;
    database = catalog_database(store->catalog, id);
    return database == CATALOG_NONE ||
           time_ns < cutoffs_find(&store->cutoffs, databases->names[database]).before_ns;
}

enum last_answer store_last(struct store *store, uint32_t id, uint32_t field,
                            struct last_value *ret_value)
{
    uint32_t number = last_cache_find(&store->last, id);
    struct last_line *line;
    enum last_answer known;

    if (number == LAST_NO_LINE)
        return LAST_UNKNOWN;
    line = &store->last.lines[number];
    if (line->credit < LAST_CREDIT)
        line->credit = LAST_CREDIT;
    known = last_cache_get(&store->last, number, field, ret_value);
    return known == LAST_VALUE && is_gone(store, id, ret_value->time_ns) ? LAST_NONE : known;
}

/* ---- Learning ------------------------------------------------------------------------------ */

bool store_last_serves(const struct query *query)
{
    for (uint32_t i = 0; i < query->where_count; i++)
        if (query->where[i].op != QUERY_EQUAL)
            return false;
    if (query->about != QUERY_ROWS || query->filter.size > 0 || query->changes.on ||
        query->tables.names.size > 0 || query->computed.size > 0 || query->row_field ||
        query->markers)
        return false;
    return query->agg == QUERY_RAW ? query->last : query->agg == QUERY_LAST && query->every_ns == 0;
}

void store_last_begin(const struct store *store, const struct query *query,
                      struct last_found *found)
{
    found->index = store->applied_index;
    found->epoch = store->last.epoch;
    found->series = catalog_count(store->catalog);
    /* With an end or a limit, a scan does not see the newest values of all series. */
    found->wanted = store->options.last_bytes > 0 && store_last_serves(query) &&
                    query->limit == 0 && query->to_ns == INT64_MAX;
}

/* Whether rows of one of the series may have been applied since the scan began. */
static bool is_outdated(const struct store *store, const struct last_found *found)
{
    const struct head_block *blocks;
    uint32_t count;

    if (found->index < store->sealed_index || found->epoch != store->last.epoch)
        return true;
    count = head_after(&store->head, found->index, &blocks);
    if (count > BLOCKS_SINCE_MAX)
        return true;
    for (uint32_t i = 0; i < count; i++) {
        struct block_view view =
            block_view_again(blocks[i].entry->bytes + sizeof(struct entry_header), blocks[i].size);

        if (block_view_may_have(&view, found->ids, found->id_count))
            return true;
    }
    return false;
}

/* Keep the values that were found for one series. False: something did not fit, and the series may
 * be gone from the cache. */
static bool put_found(struct last_cache *cache, uint32_t line, const struct last_found *found,
                      uint32_t id)
{
    for (uint32_t i = 0; i < found->cell_count; i++) {
        const struct last_found_cell *cell = &found->cells[i];
        uint32_t field;

        if (cell->id != id)
            continue;
        field = last_cache_add_field(cache, cell->name);
        if (field == LAST_NO_FIELD || !last_cache_put(cache, line, field, &cell->value))
            return false;
    }
    return true;
}

/* Fields that were asked for and not found have no value. */
static void put_missing(struct last_cache *cache, uint32_t line, const struct query *query)
{
    for (uint32_t i = 0; i < query->field_count; i++) {
        struct slice name = {query->fields[i], strlen(query->fields[i])};
        uint32_t field = last_cache_add_field(cache, name);

        if (field == LAST_NO_FIELD || !last_cache_put(cache, line, field, NULL))
            return;
    }
    if (query->field_count == 0)
        cache->lines[line].complete = true;
}

void store_last_learn(struct store *store, const struct query *query,
                      const struct last_found *found)
{
    if (!found->wanted || found->failed || store_lacks_catalog(store) || is_outdated(store, found))
        return;
    /* A wider result is never served from memory, and keeping it would hold the worker for a time
     * that grows with the square of its columns. */
    if (query->field_count > STORE_LAST_COLUMNS_MAX ||
        found->cell_count > found->id_count * STORE_LAST_COLUMNS_MAX)
        return;
    /* The cache follows writes by the names that they have. */
    for (uint32_t i = 0; i < query->field_count; i++)
        if (shown_name_has_sign(query->fields[i]))
            return;
    for (uint32_t i = 0; i < found->id_count; i++) {
        uint32_t line = last_cache_add(&store->last, found->ids[i]);

        if (line != LAST_NO_LINE && put_found(&store->last, line, found, found->ids[i]) &&
            query->from_ns == INT64_MIN)
            put_missing(&store->last, line, query);
    }
    if (!query->page.on)
        store_last_put_set(store, query, found);
}
