#include "storage/scan/scan_match.h"

#include <roaring/roaring.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"
#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_match.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/catalog_tags.h"
#include "storage/catalog/catalog_young.h"
#include "storage/catalog/label_index.h"
#include "storage/catalog/young_index.h"
#include "storage/scan/scan_filter.h"

enum { NARROW_SERIES = 4096 };   /* Looking at so many takes about half a millisecond. */
enum { KEYS_A_CHECK = 16 };      /* Between looks at the clock: a pattern may be slow for each. */
enum { FILTERED_A_CHECK = 256 }; /* The same for the series that a filter tests. */

/* The search for the series of one query. */
struct finder {
    const struct catalog_view *view;
    const struct scan_limits *limits;
    const bool *tables; /* By position, whether a table is searched. NULL: only match.table is. */
    struct label_match *conditions;
    struct scan_match match;
    uint32_t capacity;
    uint32_t tried; /* How many keys were compared with the conditions. */
    uint32_t most;  /* It ends with ERR_END rather than find or try more series; 0: never. */
};

/* The slots of a part that are searched, without `end`. */
struct slots {
    uint32_t first, end;
};

static bool exceeds_most(const struct finder *finder, uint64_t count)
{
    return finder->most != 0 && count > finder->most;
}

/* Make room for `more` ids. */
static enum err reserve(struct finder *finder, uint32_t more)
{
    uint64_t capacity = finder->capacity;
    uint32_t *ids;
    enum err err;

    if (exceeds_most(finder, (uint64_t)finder->match.count + more))
        return ERR_END;
    err = scan_charge(finder->limits, more); /* A series counts as one value. */
    if (err != ERR_OK || more <= finder->capacity - finder->match.count)
        return err;
    while (capacity < (uint64_t)finder->match.count + more)
        capacity = capacity == 0 ? 64 : 2 * capacity;
    ids = reallocarray(finder->match.ids, (size_t)capacity, sizeof *ids);
    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the ids of %u series",
                       finder->match.count + more);
    finder->match.ids = ids;
    finder->capacity = capacity < UINT32_MAX ? (uint32_t)capacity : UINT32_MAX;
    return ERR_OK;
}

/* ---- Runs ---------------------------------------------------------------------------------- */

static enum err take_masks(struct finder *finder, const struct catalog_part *part,
                           const uint64_t *masks, uint32_t groups)
{
    uint32_t more = 0;
    enum err err;

    for (uint32_t at = 0; at < groups; at++)
        more += (uint32_t)__builtin_popcountll(masks[at]);
    err = reserve(finder, more);
    if (err != ERR_OK)
        return err;
    for (uint32_t at = 0; at < groups; at++)
        for (uint64_t mask = masks[at]; mask != 0; mask &= mask - 1)
            finder->match.ids[finder->match.count++] =
                catalog_part_id(part, at * CATALOG_GROUP + (uint32_t)__builtin_ctzll(mask));
    return ERR_OK;
}

static enum err take_slots(struct finder *finder, const struct catalog_part *part,
                           struct slots slots)
{
    uint32_t count = slots.end - slots.first, first = part->first + slots.first;
    enum err err = reserve(finder, count);
    uint32_t *ids;

    if (err != ERR_OK || count == 0)
        return err;
    ids = finder->match.ids + finder->match.count;
    if (part->ids != NULL) {
        memcpy(ids, part->ids + slots.first, count * sizeof *ids);
    } else {
        for (uint32_t i = 0; i < count; i++)
            ids[i] = first + i;
    }
    finder->match.count += count;
    return ERR_OK;
}

static bool is_searched(const struct finder *finder, uint32_t table)
{
    uint32_t position;

    if (finder->tables == NULL)
        return table == finder->match.table;
    position = catalog_view_table_position(finder->view, table);
    return position != CATALOG_NONE && finder->tables[position];
}

/* How many series of the run belong to the tables that are searched. */
static uint32_t count_searched(const struct finder *finder, const struct catalog_run *run)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < run->header.tables; i++)
        count += is_searched(finder, run->tables[i].number) ? run->tables[i].series : 0;
    return count;
}

/* Add all series of the table that the run has. */
static enum err take_table(struct finder *finder, const struct catalog_part *part)
{
    const struct catalog_run *run = part->run;
    uint32_t groups = (run->header.count - 1) / CATALOG_GROUP + 1;
    uint64_t *masks = malloc(groups * sizeof *masks);
    enum err err;

    if (masks == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for a bit each of %u series",
                       run->header.count);
    err = catalog_match(run, finder->match.table, finder->conditions, 0, 0, finder->limits, masks);
    if (err == ERR_OK)
        err = take_masks(finder, part, masks, groups);
    free(masks);
    return err;
}

/* The same for a few slots, by looking at each. */
static enum err take_table_slots(struct finder *finder, const struct catalog_part *part,
                                 struct slots slots)
{
    enum err err = reserve(finder, slots.end - slots.first);

    for (uint32_t slot = slots.first; slot < slots.end && err == ERR_OK; slot++)
        if (is_searched(finder, catalog_run_table(part->run, slot)))
            finder->match.ids[finder->match.count++] = catalog_part_id(part, slot);
    return err;
}

static enum err take_bitmap(struct finder *finder, const struct catalog_part *part,
                            const roaring_bitmap_t *series)
{
    const struct catalog_part own = *part; /* Stores to `ids` cannot change a copy. */
    uint32_t more = (uint32_t)roaring_bitmap_get_cardinality(series);
    uint32_t *ids;
    enum err err = reserve(finder, more);

    if (err != ERR_OK || more == 0)
        return err;
    ids = finder->match.ids + finder->match.count;
    roaring_bitmap_to_uint32_array(series, ids);
    for (uint32_t i = 0; i < more; i++)
        ids[i] = catalog_part_id(&own, ids[i]);
    finder->match.count += more;
    return ERR_OK;
}

/* Keep only those of `*series` that satisfy condition `at`, too. NULL means all series of the
 * run. */
static enum err narrow(struct finder *finder, const struct catalog_run *run, uint32_t at,
                       roaring_bitmap_t **series)
{
    struct label_posting *posting = NULL;
    enum err err = label_index_find(run->postings, run, finder->match.table, finder->conditions, at,
                                    finder->limits, &posting);

    if (err != ERR_OK)
        return err;
    if (*series == NULL)
        *series = roaring_bitmap_copy(label_posting_series(posting));
    else
        roaring_bitmap_and_inplace(*series, label_posting_series(posting));
    label_posting_unref(posting);
    return *series != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "scan: no memory for postings");
}

/* This may also add series outside of the slots. */
static enum err find_in_run(struct finder *finder, const struct catalog_part *part,
                            struct slots slots)
{
    const struct catalog_run *run = part->run;
    uint32_t count = label_match_count(finder->conditions);
    uint32_t searched = count_searched(finder, run);
    roaring_bitmap_t *series = NULL;
    enum err err = ERR_OK;

    if (searched == 0)
        return ERR_OK;
    if (count == 0 && exceeds_most(finder, min_u32(searched, slots.end - slots.first)))
        return ERR_END;
    if (count == 0 && searched == run->header.count)
        return take_slots(finder, part, slots);
    if (count == 0)
        return slots.end - slots.first < run->header.count &&
                       slots.end - slots.first <= NARROW_SERIES
                   ? take_table_slots(finder, part, slots)
                   : take_table(finder, part);
    for (uint32_t at = 0; at < count && err == ERR_OK; at++) {
        if (series == NULL || !roaring_bitmap_is_empty(series))
            err = narrow(finder, run, at, &series);
    }
    if (err == ERR_OK)
        err = take_bitmap(finder, part, series);
    if (series != NULL)
        roaring_bitmap_free(series);
    return err;
}

/* ---- Keys, one by one ---------------------------------------------------------------------- */

static enum err satisfies(struct finder *finder, uint32_t id, bool *ret_holds)
{
    uint32_t count = label_match_count(finder->conditions);
    char room[CATALOG_KEY_ROOM];
    struct slice key;
    enum err err = ERR_OK;

    *ret_holds = true;
    if (count == 0)
        return ERR_OK;
    key = catalog_view_key(finder->view, id, room);
    *ret_holds = key.size > 0;
    for (uint32_t i = 0; i < count && err == ERR_OK && *ret_holds; i++)
        err = label_match_holds(finder->conditions, i,
                                catalog_tags_find(key, label_match_at(finder->conditions, i)->name),
                                ret_holds);
    return err;
}

/* Add a series of a table that is searched, if it satisfies the conditions. */
static enum err try_series(struct finder *finder, uint32_t id)
{
    bool holds = false;
    enum err err = ++finder->tried % KEYS_A_CHECK == 0 ? scan_check(finder->limits) : ERR_OK;

    if (err == ERR_OK)
        err = satisfies(finder, id, &holds);
    if (err == ERR_OK && holds)
        err = reserve(finder, 1);
    if (err == ERR_OK && holds)
        finder->match.ids[finder->match.count++] = id;
    return err;
}

static enum err try_slots(struct finder *finder, const struct catalog_part *part,
                          struct slots slots)
{
    enum err err = ERR_OK;

    for (uint32_t slot = slots.first; slot < slots.end && err == ERR_OK; slot++) {
        if (finder->tables == NULL)
            slot = catalog_young_next_of(part->young, finder->match.table, slot, slots.end);
        if (slot < slots.end && is_searched(finder, catalog_young_table(part->young, slot)))
            err = exceeds_most(finder, finder->tried + UINT64_C(1))
                      ? ERR_END
                      : try_series(finder, catalog_part_id(part, slot));
    }
    return err;
}

static enum err find_in_young(struct finder *finder, const struct query *query,
                              const struct catalog_part *part, struct slots slots)
{
    struct young_index_search search = {query, slots.end, UINT32_MAX, slots.end - slots.first,
                                        finder->limits};
    struct bytes list;
    const uint32_t *firsts;
    enum err err;

    if (finder->tables == NULL && finder->view->tables == 1 && query->where_count == 0 &&
        catalog_view_pending(finder->view) == 0)
        return take_slots(finder, part, slots);
    err = young_index_find(part->young, &search, &list);
    if (err != ERR_OK)
        return err == ERR_END ? try_slots(finder, part, slots) : err;
    firsts = (const void *)list.data;
    for (size_t i = 0; i < list.size / sizeof *firsts && err == ERR_OK; i++)
        err = try_slots(finder, part,
                        (struct slots){max_u32(firsts[i], slots.first),
                                       min_u32(firsts[i] + YOUNG_INDEX_GROUP, slots.end)});
    bytes_fini(&list);
    return err;
}

/* ---- The search ---------------------------------------------------------------------------- */

/* How many of the `size` series of a part have an ID below `id`. */
static uint32_t count_below(const struct catalog_part *part, uint32_t size, uint32_t id)
{
    return id <= part->first ? 0 : min_u32(catalog_part_slot(part, id), size);
}

static enum err find(struct finder *finder, const struct query *query)
{
    const struct query_page *page = &query->page;
    uint32_t count = 0;
    const struct catalog_part *parts = catalog_view_parts(finder->view, &count);
    enum err err = label_match_new(query->where, query->where_count, &finder->conditions);

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct slots slots = {0, catalog_view_part_size(finder->view, i)};

        if (page->on)
            slots.first = count_below(&parts[i], slots.end, page->series_first);
        if (page->on && page->series_last < finder->view->count)
            slots.end = count_below(&parts[i], slots.end, page->series_last + 1);
        if (slots.first >= slots.end)
            continue;
        err = parts[i].run != NULL ? find_in_run(finder, &parts[i], slots)
                                   : find_in_young(finder, query, &parts[i], slots);
    }
    label_match_free(finder->conditions);
    return err;
}

static enum err take_all(struct finder *finder)
{
    uint32_t count = 0;
    const struct catalog_part *parts = catalog_view_parts(finder->view, &count);
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = take_slots(finder, &parts[i],
                         (struct slots){0, catalog_view_part_size(finder->view, i)});
    return err;
}

static uint32_t find_shown_table(const struct catalog_view *view, struct slice database,
                                 struct slice asked)
{
    for (uint32_t at = 0; at < view->tables; at++) {
        uint32_t table = catalog_view_table_number(view, at);
        struct slice key = catalog_view_table_key(view, table);
        struct key_parts parts;

        if (key_parse(key.data, key.size, &parts) == 0 && slice_equal(parts.database, database) &&
            shown_name_is(parts.table, asked))
            return table;
    }
    return CATALOG_NONE;
}

bool scan_match_table(const struct catalog_view *view, const struct query *query,
                      uint32_t *ret_table)
{
    char key[KEY_SIZE_MAX];
    struct slice database = {query->database, strlen(query->database)};
    struct slice table = {query->table, strlen(query->table)};
    size_t size = key_write_table(database, table, key, sizeof key);

    if (size > 0)
        *ret_table = catalog_view_find_table(view, (struct slice){key, size});
    if (size > 0 && *ret_table == CATALOG_NONE && shown_name_has_sign(query->table))
        *ret_table = find_shown_table(view, database, table);
    return size > 0 && *ret_table != CATALOG_NONE;
}

/* Drop the series that are not on the query's page. */
static void keep_page(struct scan_match *match, const struct query_page *page)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < match->count; i++)
        if (match->ids[i] >= page->series_first && match->ids[i] <= page->series_last)
            match->ids[kept++] = match->ids[i];
    match->count = kept;
}

/* A filter that names only tags has nothing left to decide once the series are found. */
static void drop_spent_filter(struct scan_match *match, struct slice program)
{
    uint32_t fields = 0;

    (void)scan_filter_fields(match->filter, &fields);
    if (fields == 0 && !row_filter_has(program, ROW_FILTER_TIME)) {
        scan_filter_free(match->filter);
        match->filter = NULL;
    }
}

static enum err keep_passing(struct finder *finder, struct slice program)
{
    struct scan_match *match = &finder->match;
    uint32_t kept = 0;
    enum err err = scan_filter_new(program, finder->limits, &match->filter);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < match->count && err == ERR_OK; i++) {
        enum scan_filter_rows rows = SCAN_FILTER_NONE;

        if (i % FILTERED_A_CHECK == 0)
            err = scan_check(finder->limits);
        if (err == ERR_OK)
            err = scan_filter_series(match->filter, finder->view, match->ids[i], &rows);
        if (rows != SCAN_FILTER_NONE)
            match->ids[kept++] = match->ids[i];
    }
    match->count = kept;
    drop_spent_filter(match, program);
    return err;
}

static enum err take_known(struct finder *finder, const struct query_tables *known)
{
    enum err err = reserve(finder, known->id_count);

    if (err != ERR_OK)
        return err;
    memcpy(finder->match.ids, known->ids, known->id_count * sizeof *known->ids);
    finder->match.count = known->id_count;
    finder->match.table = catalog_view_table(finder->view, known->ids[0]);
    return ERR_OK;
}

enum err scan_match_find(const struct catalog_view *view, const struct query *query,
                         const struct scan_limits *limits, struct scan_match *ret_match)
{
    return scan_match_find_few(view, query, 0, limits, ret_match);
}

enum err scan_match_find_few(const struct catalog_view *view, const struct query *query,
                             uint32_t most, const struct scan_limits *limits,
                             struct scan_match *ret_match)
{
    struct finder finder = {
        .view = view, .limits = limits, .match = {.table = CATALOG_NONE}, .most = most};
    enum err err = scan_check(limits);

    if (err == ERR_OK && query == NULL)
        err = take_all(&finder);
    else if (err == ERR_OK && query->tables.ids != NULL)
        err = take_known(&finder, &query->tables);
    else if (err == ERR_OK && scan_match_table(view, query, &finder.match.table))
        err = find(&finder, query);
    if (err == ERR_OK && query != NULL && query->page.on)
        keep_page(&finder.match, &query->page);
    if (err == ERR_OK && query != NULL && query->filter.size > 0)
        err = keep_passing(&finder, query->filter);
    if (err != ERR_OK) {
        scan_match_fini(&finder.match);
        return err;
    }
    *ret_match = finder.match;
    return ERR_OK;
}

enum err scan_match_borrow(const struct query *query, const struct scan_limits *limits,
                           uint32_t table, uint32_t *ids, uint32_t count,
                           struct scan_match *ret_match)
{
    struct scan_match match = {.count = count, .table = table};

    if (query->filter.size > 0) {
        enum err err = scan_filter_new(query->filter, limits, &match.filter);

        if (err != ERR_OK)
            return err;
        drop_spent_filter(&match, query->filter);
    }
    match.ids = ids;
    *ret_match = match;
    return ERR_OK;
}

enum err scan_match_find_among(const struct catalog_view *view, const uint32_t *ids, uint32_t count,
                               const struct query *query, const struct scan_limits *limits,
                               struct scan_match *ret_match)
{
    struct finder finder = {.view = view, .limits = limits, .match = {.table = CATALOG_NONE}};
    enum err err = label_match_new(query->where, query->where_count, &finder.conditions);

    if (!scan_match_table(view, query, &finder.match.table))
        count = 0;
    for (uint32_t i = 0; i < count && ids[i] < view->count && err == ERR_OK; i++)
        if (is_searched(&finder, catalog_view_table(view, ids[i])))
            err = try_series(&finder, ids[i]);
    label_match_free(finder.conditions);
    if (err != ERR_OK) {
        scan_match_fini(&finder.match);
        return err;
    }
    *ret_match = finder.match;
    return ERR_OK;
}

/* ---- Many tables ----------------------------------------------------------------------------- */

static_assert(CATALOG_NONE == CATALOG_RUN_NONE, "a match of no table searches all of a run");

/* The name of the table at a position, and its database. Both are empty if its key is corrupt. */
static struct slice name_of(const struct catalog_view *view, uint32_t position,
                            struct slice *ret_database)
{
    struct slice key = catalog_view_table_key(view, catalog_view_table_number(view, position));
    struct reader reader = reader_on(key.data, key.size);

    *ret_database = reader_slice(&reader, NAME_SIZE_MAX);
    return reader_slice(&reader, NAME_SIZE_MAX);
}

/* Set the element of each table that the query searches. */
static enum err choose_tables(const struct catalog_view *view, const struct query *query,
                              bool *chosen)
{
    struct slice names = query->tables.names, own = slice_from_text(query->database);
    struct slice *list = malloc((names.size / 2 + 1) * sizeof *list);
    size_t count = 0;

    if (list == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the names of tables");
    for (size_t at = 0; at < names.size; at += list[count++].size + 1)
        list[count] = slice_from_text(names.data + at);
    for (uint32_t table = 0; table < view->tables; table++) {
        struct slice database, name = name_of(view, table, &database);

        chosen[table] =
            slice_equal(database, own) &&
            (count == 0 || bsearch(&name, list, count, sizeof *list, slice_compare_cb) != NULL);
    }
    free(list);
    return ERR_OK;
}

/* Sort the series that were found by table, into `ids`. `ends` is zeroed, has an extra element, and
 * gets the position at which the series of each table end. */
static enum err sort_by_table(const struct finder *finder, uint32_t *ids, uint32_t *ends)
{
    enum { SERIES_A_CHECK = 1 << 15 };
    const struct scan_match *match = &finder->match;
    enum err err = ERR_OK;

    for (int places = 0; places <= 1; places++) {
        for (uint32_t i = 0; i < match->count && err == ERR_OK; i++) {
            uint32_t table = catalog_view_table_position(
                finder->view, catalog_view_table(finder->view, match->ids[i]));
            bool is_chosen = table != CATALOG_NONE && finder->tables[table];

            if (i % SERIES_A_CHECK == 0)
                err = scan_check(finder->limits);
            if (is_chosen && places)
                ids[ends[table]++] = match->ids[i];
            else if (is_chosen)
                ends[table + 1]++;
        }
        for (uint32_t table = 0; table < finder->view->tables && !places; table++)
            ends[table + 1] += ends[table];
    }
    return err;
}

static enum err visit_tables(const struct finder *finder, const struct query *query,
                             scan_match_table_cb visit, void *arg)
{
    const struct catalog_view *view = finder->view;
    uint32_t *ends = calloc((size_t)view->tables + 1 + finder->match.count, sizeof *ends), *ids;
    char name[NAME_SIZE_MAX + 1], buffer[NAME_SIZE_MAX];
    struct query copy = *query;
    enum err err;

    if (ends == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory to sort %u series", finder->match.count);
    ids = ends + view->tables + 1;
    err = sort_by_table(finder, ids, ends);
    copy.table = name;
    for (uint32_t table = 0, start = 0; table < view->tables && err == ERR_OK;
         start = ends[table++]) {
        struct slice database, shown;

        if (ends[table] == start)
            continue;
        shown = shown_name(name_of(view, table, &database), buffer);
        memcpy(name, shown.data, shown.size);
        name[shown.size] = '\0';
        copy.tables.ids = ids + start;
        copy.tables.id_count = ends[table] - start;
        err = visit(arg, &copy);
    }
    free(ends);
    return err;
}

enum err scan_match_each_table(const struct catalog_view *view, const struct query *query,
                               const struct scan_limits *limits, scan_match_table_cb visit,
                               void *arg)
{
    bool *tables = calloc((size_t)view->tables + 1, sizeof *tables);
    struct finder finder = {
        .view = view, .limits = limits, .tables = tables, .match = {.table = CATALOG_NONE}};
    enum err err = tables != NULL ? choose_tables(view, query, tables)
                                  : err_set(ERR_NO_MEMORY, "scan: %u tables", view->tables);

    if (err == ERR_OK)
        err = find(&finder, query);
    if (err == ERR_OK && finder.match.count > 0)
        err = visit_tables(&finder, query, visit, arg);
    scan_match_fini(&finder.match);
    free(tables);
    return err;
}

void scan_match_fini(struct scan_match *match)
{
    scan_filter_free(match->filter);
    free(match->ids);
    *match = (struct scan_match){0};
}

uint32_t scan_match_lower_bound(const uint32_t *ids, uint32_t count, uint32_t id)
{
    uint32_t low = 0;

    while (count > low) {
        uint32_t middle = low + (count - low) / 2;

        if (ids[middle] < id)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}
