/*
 * store_last_query.c - answer a query for last values from memory, with the result of a scan.
 *
 *     conditions --last_sets--> ids --last_cache--> cells --scan_batch--> the same columns
 */
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/shown_name.h"
#include "storage/query/present.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_batch.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"
#include "storage/store_last.h"
#include "storage/store_match.h"

enum {
    /* New series that are compared with a query's conditions. If there are more, a scan answers. */
    NEW_SERIES_MAX = 64,
    LOOKS_MAX = 32, /* Values that one query looks up in the head: about 50 us. */
};

/* ---- Which series -------------------------------------------------------------------------- */

static void put_string(struct bytes *bytes, const char *string)
{
    bytes_put(bytes, string, strlen(string) + 1);
}

static struct bytes set_name(const struct query *query)
{
    struct bytes name = {0};

    put_string(&name, query->database);
    put_string(&name, query->table);
    for (uint32_t i = 0; i < query->where_count; i++) {
        put_string(&name, query->where[i].name);
        put_string(&name, query->where[i].value);
    }
    return name;
}

void store_last_put_set(struct store *store, const struct query *query,
                        const struct last_found *found)
{
    struct bytes name = set_name(query);

    if (!name.failed)
        last_sets_put(&store->last_sets, (struct slice){(const char *)name.data, name.size},
                      found->ids, found->id_count, found->series);
    bytes_fini(&name);
}

/* Bring a set up to date: compare series that are newer than the set with the query's conditions.
 * False: one of them belongs to the set, or there are too many. */
static bool renew_set(const struct store *store, const struct query *query, struct last_set *set)
{
    uint32_t count = catalog_count(store->catalog), table;
    char key[KEY_SIZE_MAX];
    struct catalog_view view;
    bool same = true;
    size_t size;

    if (count == set->series)
        return true;
    if (count - set->series > NEW_SERIES_MAX || shown_name_has_sign(query->table))
        return false;
    size = key_write_table(slice_from_text(query->database), slice_from_text(query->table), key,
                           sizeof key);
    table = catalog_find_table(store->catalog, (struct slice){key, size});
    view = catalog_view(store->catalog);
    for (uint32_t id = set->series; id < count && same; id++)
        same = catalog_table(store->catalog, id) != table || !store_match_tags(&view, id, query);
    catalog_view_fini(&view);
    if (same)
        set->series = count;
    return same;
}

/* The cache may still have an expired value of a forgotten series, so such a set is found anew. */
static bool has_forgotten(const struct store *store, const struct last_set *set)
{
    for (uint32_t i = 0; i < set->count && catalog_has_holes(store->catalog); i++)
        if (!catalog_knows(store->catalog, set->ids[i]))
            return true;
    return false;
}

static const struct last_set *find_set(const struct store *store, const struct query *query)
{
    struct bytes name = set_name(query);
    struct last_set *set = NULL;

    if (!name.failed)
        set = last_sets_find(&store->last_sets, (struct slice){(const char *)name.data, name.size});
    bytes_fini(&name);
    return set != NULL && !has_forgotten(store, set) && renew_set(store, query, set) ? set : NULL;
}

/* ---- Which values -------------------------------------------------------------------------- */

/* What is known of a query's answer. */
struct known {
    struct store *store;
    const struct query *query;
    const struct last_set *set;
    int64_t from_ns;    /* Earlier values are left out. */
    int64_t horizon_ns; /* Only a scan can tell whether a later value gives way. */
    uint32_t fields[STORE_LAST_COLUMNS_MAX];
    struct scan_column columns[STORE_LAST_COLUMNS_MAX];
    uint32_t column_count;
};

/* The column of a field; STORE_LAST_COLUMNS_MAX: there is none. */
static uint32_t find_column(const struct known *known, uint32_t field)
{
    uint32_t column = 0;

    while (column < known->column_count && known->fields[column] != field)
        column++;
    return column < known->column_count ? column : STORE_LAST_COLUMNS_MAX;
}

static bool add_column(struct known *known, uint32_t field)
{
    uint32_t column = known->column_count;

    if (field == LAST_NO_FIELD || column == STORE_LAST_COLUMNS_MAX ||
        find_column(known, field) < STORE_LAST_COLUMNS_MAX)
        return false; /* A scan answers queries that list a field twice. */
    known->fields[column] = field;
    known->columns[column] = (struct scan_column){.name = known->store->last.names.keys[field]};
    known->column_count++;
    return true;
}

/* Check a known value, and note its column's type. False: only a scan can answer the query. */
static bool see(struct known *known, uint32_t column, const struct last_value *value)
{
    struct scan_column *seen = &known->columns[column];

    if (known->query->to_ns != INT64_MAX && value->time_ns >= known->query->to_ns)
        return false; /* The newest value before to_ns is not known. */
    if (value->time_ns < known->from_ns)
        return true;
    if (value->time_ns > known->horizon_ns)
        return false;
    if ((seen->type != 0 && seen->type != value->type) || scan_group_skips(known->query, value))
        return false;
    seen->type = value->type;
    return true;
}

static bool see_listed(struct known *known, uint32_t line)
{
    for (uint32_t column = 0; column < known->column_count; column++) {
        struct last_value value;
        enum last_answer answer =
            last_cache_get(&known->store->last, line, known->fields[column], &value);

        if (answer == LAST_UNKNOWN || (answer == LAST_VALUE && !see(known, column, &value)))
            return false;
    }
    return true;
}

static bool see_all(struct known *known, uint32_t line)
{
    struct last_cell_at at = {line, 0};
    enum last_answer answer;
    struct last_value value;
    uint32_t field;

    if (!known->store->last.lines[line].complete)
        return false;
    while (last_cache_next(&known->store->last, &at, &field, &answer, &value)) {
        uint32_t column = find_column(known, field);

        if (answer == LAST_NONE || value.time_ns < known->from_ns)
            continue;
        if (column == STORE_LAST_COLUMNS_MAX && !add_column(known, field))
            return false;
        if (!see(known, column == STORE_LAST_COLUMNS_MAX ? known->column_count - 1 : column,
                 &value))
            return false;
    }
    return true;
}

/* Look in the head for up to LOOKS_MAX values that are not known. The caller has to read the cache
 * again afterwards, because putting in one value may push out another. */
static void look_for(const struct known *known)
{
    struct store *store = known->store;
    uint32_t looks = 0;

    for (uint32_t i = 0; i < known->set->count; i++) {
        uint32_t id = known->set->ids[i], line = last_cache_find(&store->last, id);

        for (uint32_t column = 0; column < known->column_count; column++) {
            uint32_t field = known->fields[column];
            struct last_value value;

            if (line != LAST_NO_LINE &&
                last_cache_get(&store->last, line, field, &value) != LAST_UNKNOWN)
                continue;
            if (++looks > LOOKS_MAX || store_last_look(store, id, field, &value) == LAST_UNKNOWN)
                return;
            line = last_cache_find(&store->last, id);
        }
    }
}

/* Find the columns of the answer. False: some value is not known. */
static bool see_series(struct known *known)
{
    const struct query *query = known->query;

    for (uint32_t i = 0; i < query->field_count; i++) {
        struct slice name = {query->fields[i], strlen(query->fields[i])};

        if (shown_name_has_sign(name.data) ||
            !add_column(known, last_cache_add_field(&known->store->last, name)))
            return false;
    }
    look_for(known);
    for (uint32_t i = 0; i < known->set->count; i++) {
        uint32_t line = last_cache_find(&known->store->last, known->set->ids[i]);

        if (line == LAST_NO_LINE)
            return false;
        known->store->last.lines[line].credit = LAST_CREDIT;
        if (!(query->field_count > 0 ? see_listed(known, line) : see_all(known, line)))
            return false;
    }
    return true;
}

/* ---- Handing out --------------------------------------------------------------------------- */

static void make_row(const struct known *known, uint32_t line, struct scan_chunk *chunk)
{
    chunk->field_count = 0;
    for (uint32_t column = 0; column < known->column_count; column++) {
        struct scan_values *values = &chunk->fields[chunk->field_count];
        struct last_value value;

        if (last_cache_get(&known->store->last, line, known->fields[column], &value) !=
                LAST_VALUE ||
            value.time_ns < known->from_ns)
            continue;
        if (chunk->field_count == 0 || value.time_ns > chunk->times_ns[0])
            chunk->times_ns[0] = value.time_ns;
        values->column = column;
        values->present[0] = 1;
        values->bits[0] = value.bits;
        values->text = NULL;
        if (value.type == FIELD_STRING) {
            values->bits[0] = (uint64_t)value.text.size << 32;
            values->text =
                (char *)(uintptr_t)
                    value.text.data; /* Borrowed from the cache: hand_out() does not free it. */
        }
        chunk->field_count++;
    }
}

static enum err hand_out(const struct known *known, struct scan_batch *batch)
{
    size_t size;
    struct scan_chunk *chunk = scan_collect_new_chunk(1, known->column_count, &size);
    enum err err = ERR_OK;

    if (chunk == NULL)
        return err_set(ERR_NO_MEMORY, "a row of last values");
    for (uint32_t i = 0; i < known->set->count && err == ERR_OK; i++) {
        uint32_t id = known->set->ids[i];

        make_row(known, last_cache_find(&known->store->last, id), chunk);
        if (chunk->field_count > 0)
            err = scan_batch_add(batch, id, chunk, 0, 1);
    }
    chunk->field_count = 0;
    scan_collect_free_chunk(chunk);
    if (err == ERR_OK || err == ERR_END) /* ERR_END: the query's limit is reached. */
        err = scan_batch_flush(batch);
    return err;
}

static enum err answer(struct known *known, const struct scan_limits *limits, scan_batch_cb take,
                       void *arg)
{
    struct catalog_view view = catalog_view(known->store->catalog);
    struct snapshot snapshot = {.series = &view};
    struct scan_match match = {.ids = (uint32_t *)(uintptr_t)known->set->ids,
                               .count = known->set->count};
    struct scan_decode decode = {.snapshot = &snapshot,
                                 .query = known->query,
                                 .limits = limits,
                                 .match = &match,
                                 .columns = known->columns,
                                 .column_count = known->column_count};
    struct scan_batch batch;
    enum err err;

    scan_batch_init(&batch, &decode, take, arg);
    err = hand_out(known, &batch);
    scan_batch_fini(&batch);
    catalog_view_fini(&view);
    return err;
}

static enum err add_series(const struct known *known, const struct catalog_view *view, uint32_t id,
                           struct aggregate *into)
{
    uint32_t line = last_cache_find(&known->store->last, id), group = UINT32_MAX, field = 0;
    enum err err = ERR_OK;

    for (uint32_t column = 0; column < known->column_count && err == ERR_OK; column++) {
        struct last_value value;

        if (last_cache_get(&known->store->last, line, known->fields[column], &value) !=
                LAST_VALUE ||
            value.time_ns < known->from_ns)
            continue;
        err = aggregate_field(into, known->columns[column].name, value.type, &field);
        if (err == ERR_OK && group == UINT32_MAX)
            err = scan_group_find(view, known->query, id, into, &group);
        if (err == ERR_OK)
            err = scan_group_add_last(into, group, field, &value);
    }
    return err;
}

static enum err encode(const struct known *known, const struct scan_limits *limits,
                       struct bytes *out)
{
    struct catalog_view view = catalog_view(known->store->catalog);
    struct aggregate *aggregate = NULL;
    enum err err = aggregate_new(known->query, limits->memory_bytes, &aggregate);

    for (uint32_t i = 0; i < known->set->count && err == ERR_OK; i++)
        err = add_series(known, &view, known->set->ids[i], aggregate);
    if (err == ERR_OK)
        aggregate_encode(aggregate, out);
    aggregate_free(aggregate);
    catalog_view_fini(&view);
    return err;
}

/* False: only a scan can answer. */
static bool find_known(struct store *store, const struct query *query,
                       const struct scan_limits *limits, struct known *known)
{
    struct cutoff cutoff;

    if (!store_last_serves(query) || query->page.on || store->last_sets.count == 0 ||
        store_lacks_catalog(store))
        return false;
    *known = (struct known){.store = store, .query = query, .set = find_set(store, query)};
    cutoff = cutoffs_find(&store->cutoffs, slice_from_text(query->database));
    known->from_ns = cutoff.before_ns > query->from_ns ? cutoff.before_ns : query->from_ns;
    known->horizon_ns = present_horizon(query, limits->now_ns);
    return known->set != NULL && see_series(known);
}

enum err store_last_query(struct store *store, const struct query *query,
                          const struct scan_limits *limits, scan_batch_cb take, void *arg,
                          bool *ret_known)
{
    struct known known;

    *ret_known = query->agg == QUERY_RAW && find_known(store, query, limits, &known);
    return *ret_known ? answer(&known, limits, take, arg) : ERR_OK;
}

enum err store_last_aggregate(struct store *store, const struct query *query,
                              const struct scan_limits *limits, struct bytes *out, bool *ret_known)
{
    struct known known;

    *ret_known = query->agg == QUERY_LAST && find_known(store, query, limits, &known);
    return *ret_known ? encode(&known, limits, out) : ERR_OK;
}
