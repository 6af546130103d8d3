#include "storage/store_alerts.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"
#include "storage/store_internal.h"

enum {
    SAMPLES_PER_CHECKPOINT = 3, /* Pending, firing, and ALERTS_FOR_STATE. */
    /* The series of one alert fall into different shards, which get uneven shares. */
    UNEVEN_SERIES = 16,
};

void store_alerts_fini(struct store *store)
{
    free(store->alerts.counts);
    store->alerts = (struct store_alerts){.producer = store->alerts.producer};
}

void store_alerts_set_producer(struct store *store, uint64_t producer)
{
    store->alerts.producer = producer;
}

static enum store_alerts_kind kind_of_table(struct slice key)
{
    struct reader reader = reader_on(key.data, key.size);
    struct slice table;

    (void)reader_slice(&reader, NAME_SIZE_MAX);
    table = reader_slice(&reader, NAME_SIZE_MAX);
    if (slice_is(table, "ALERTS_CHECKPOINT"))
        return STORE_ALERTS_CHECKPOINT;
    return slice_is(table, "ALERTS") || slice_is(table, "ALERTS_FOR_STATE") ? STORE_ALERTS_SAMPLE
                                                                            : STORE_ALERTS_NONE;
}

static bool has_own_tags(struct slice key)
{
    struct key_parts parts;

    return key_parse(key.data, key.size, &parts) == 0 && parts.tag_count == 2 &&
           slice_is(parts.tags[0].name, "alert") && slice_is(parts.tags[1].name, "rule");
}

enum store_alerts_kind store_alerts_kind_of(struct slice key)
{
    enum store_alerts_kind kind = kind_of_table(key);

    return kind == STORE_ALERTS_CHECKPOINT && !has_own_tags(key) ? STORE_ALERTS_NONE : kind;
}

/* Add the series with rows from an id on to the counts of databases `first` and up. */
static void count_from(const struct store *store, const struct catalog_view *view, uint32_t id,
                       uint32_t first, uint32_t databases, struct store_alerts_count *counts)
{
    enum store_alerts_kind kind = STORE_ALERTS_NONE;
    uint32_t table = CATALOG_NONE, database = CATALOG_NONE;
    char buffer[CATALOG_KEY_ROOM];

    for (uint32_t position = catalog_view_seek(view, id); position < view->series; position++) {
        id = catalog_view_id(view, position);
        if (catalog_view_table(view, id) != table) {
            table = catalog_view_table(view, id);
            kind = kind_of_table(catalog_view_table_key(view, table));
            database = catalog_view_database(view, table);
        }
        if (kind != STORE_ALERTS_NONE && database >= first && database - first < databases &&
            !retired_has(store->retired.ids, position) &&
            !catalog_view_is_forgotten(view, position) &&
            (kind == STORE_ALERTS_SAMPLE || has_own_tags(catalog_view_key(view, id, buffer))))
            counts[database - first].of[kind]++;
    }
}

/* Bring the counts up to the applied series. Returns false if there is no memory. */
static bool follow_catalog(struct store *store)
{
    struct store_alerts *alerts = &store->alerts;
    uint32_t forgotten = catalog_total(store->catalog) - catalog_series(store->catalog);
    struct catalog_view view;

    if (alerts->counts == NULL || alerts->databases != store->databases.count ||
        alerts->retired != store->retired.total || alerts->forgotten != forgotten) {
        store_alerts_fini(store);
        alerts->counts = calloc(store->databases.count + 1, sizeof *alerts->counts);
        if (alerts->counts == NULL)
            return false;
        alerts->databases = store->databases.count;
        alerts->retired = store->retired.total;
        alerts->forgotten = forgotten;
    }
    view = catalog_view(store->catalog);
    count_from(store, &view, alerts->end, 0, alerts->databases, alerts->counts);
    alerts->end = view.count;
    catalog_view_fini(&view);
    return true;
}

uint32_t store_alerts_exempt(struct store *store, struct slice database, uint32_t shards)
{
    uint32_t number = database_map_find(&store->databases, database);
    struct store_alerts_count count;
    struct catalog_view view;
    uint64_t samples_max;

    if (number == DATABASE_NONE || !follow_catalog(store))
        return 0;
    count = store->alerts.counts[number];
    view = catalog_view_tentative(store->catalog);
    count_from(store, &view, store->alerts.end, number, 1, &count);
    catalog_view_fini(&view);
    samples_max = (uint64_t)SAMPLES_PER_CHECKPOINT * count.of[STORE_ALERTS_CHECKPOINT];
    samples_max += shards > 1 && samples_max > 0 ? UNEVEN_SERIES : 0;
    return count.of[STORE_ALERTS_CHECKPOINT] +
           (uint32_t)min_u64(count.of[STORE_ALERTS_SAMPLE], samples_max);
}
