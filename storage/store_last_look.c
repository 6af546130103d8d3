/*
 * store_last_look.c - the newest value of one series out of the head, without a scan.
 *
 *     head blocks, newest first --block_newest.h--> the newest value, if nothing hides it
 *
 * The result is either that of a scan, or none. At equal times the later block wins. A block is
 * skipped if all its rows are older than the known value. The search ends where no older block
 * can have a newer value. Everything else is left to a scan: strings, fields with two types, values
 * that a delete may hide, and values for which a segment may have a newer one.
 */
#include "storage/store_damage.h"
#include "storage/store_internal.h"
#include "storage/store_last.h"

enum {
    DIRECTORIES_MAX =
        256,        /* Directories of head blocks that are searched for one value: 100 ns each. */
    BLOCKS_MAX = 4, /* Blocks that are opened for one value: 1 us each, with LZ4 100 us. */
};

struct look {
    struct store *store;
    uint32_t id;
    uint32_t table; /* CATALOG_NONE: not looked up yet. */
    struct slice field;
    struct cutoff cutoff; /* The cutoff of its database. */
    uint32_t database;
    enum column_newest found; /* COLUMN_NEWEST_ELSE: it takes a scan. */
    struct block_newest_value best;
    uint64_t block_index; /* The log index of the block that `best` is from. */
};

/* ---- The series ---------------------------------------------------------------------------- */

static uint32_t table_of(struct look *look)
{
    if (look->table == CATALOG_NONE)
        look->table = catalog_table(look->store->catalog, look->id);
    return look->table;
}

/* Borrowed from the catalog. */
static struct slice table_key_of(struct look *look)
{
    struct catalog_view view = catalog_view(look->store->catalog);
    struct slice key = catalog_view_table_key(&view, table_of(look));

    catalog_view_fini(&view);
    return key;
}

static struct look begin(struct store *store, uint32_t id, uint32_t field)
{
    struct look look = {.store = store,
                        .id = id,
                        .table = CATALOG_NONE,
                        .found = COLUMN_NEWEST_NONE,
                        .cutoff = {.before_ns = INT64_MIN}};

    if (field == LAST_NO_FIELD || store_lacks_catalog(store) ||
        !catalog_knows(store->catalog, id)) {
        look.found = COLUMN_NEWEST_ELSE;
        return look;
    }
    look.field = store->last.names.keys[field];
    if (store->databases.count > 1)
        look.database = catalog_database(store->catalog, id);
    if (look.database == CATALOG_NONE) { /* A catalog file is corrupt. */
        look.found = COLUMN_NEWEST_ELSE;
        return look;
    }
    if (store->cutoffs.size > 0)
        look.cutoff = cutoffs_find(&store->cutoffs, store->databases.names[look.database]);
    return look;
}

/* Whether an older source can no longer change the result, if its newest row has that time. */
static bool is_known(const struct look *look, int64_t time_max_ns)
{
    return look->found == COLUMN_NEWEST_FOUND && look->best.value.time_ns >= time_max_ns;
}

static void take(struct look *look, enum column_newest found,
                 const struct block_newest_value *value, uint64_t block_index)
{
    if (found == COLUMN_NEWEST_ELSE)
        look->found = COLUMN_NEWEST_ELSE;
    if (found != COLUMN_NEWEST_FOUND || is_known(look, value->value.time_ns))
        return;
    if (look->found == COLUMN_NEWEST_FOUND && look->best.type != value->type)
        found = COLUMN_NEWEST_ELSE;
    look->found = found;
    look->best = *value;
    look->block_index = block_index;
}

/* Whether a delete may hide the value: one names the value's table and time. */
static bool may_be_hidden(struct look *look)
{
    const struct bytes *list = &look->store->tombstones;
    struct reader reader = reader_on(list->data, list->size);
    int64_t time_ns = look->best.value.time_ns;
    struct tombstone tombstone;

    if (list->size == 0 || look->found != COLUMN_NEWEST_FOUND)
        return false;
    while (tombstones_next(&reader, &tombstone, NULL))
        if (look->block_index < tombstone.index && time_ns >= tombstone.first_ns &&
            time_ns <= tombstone.last_ns && tombstone_has_table(&tombstone, table_key_of(look)))
            return true;
    return false;
}

/* ---- Head ---------------------------------------------------------------------------------- */

static void look_at_block(struct look *look, const struct head_block *block,
                          const struct block_view *view)
{
    struct block_newest *newest = &look->store->last_block;
    struct slice table_key = {"", 0};
    struct block_newest_value value;
    enum column_newest found = COLUMN_NEWEST_ELSE;

    if (view->header.tables > 1)
        table_key = table_key_of(look);
    if (block_newest_open(newest, block->index, view))
        found = block_newest(newest, table_key, look->id, look->field, &value);
    take(look, found, &value, block->index);
}

static void look_in_head(struct look *look)
{
    const struct head *head = &look->store->head;
    uint32_t directories = 0, blocks = 0;
    uint32_t i = head->count;

    while (i-- > 0 && look->found != COLUMN_NEWEST_ELSE) {
        const struct head_block *block = &head->blocks[i];
        struct block_view view;

        if (block->index < look->cutoff.erased_index)
            return; /* The rows of this block and of all before it are gone. */
        if ((block->series_bits & head_bit(look->id)) != 0 && look->id >= block->series_min &&
            look->id <= block->series_max && !is_known(look, block->time_max_ns)) {
            view = block_view_again(block->entry->bytes + sizeof(struct entry_header), block->size);
            if (++directories > DIRECTORIES_MAX)
                look->found = COLUMN_NEWEST_ELSE;
            else if (block_view_find(&view, look->id, 0) < view.header.known + view.header.fresh &&
                     ++blocks > BLOCKS_MAX)
                look->found = COLUMN_NEWEST_ELSE;
            else
                look_at_block(look, block, &view);
        }
        if (is_known(look, block->older_max_ns))
            return;
    }
}

/* Whether a segment may have a newer value than the known one. */
static bool needs_segments(const struct look *look)
{
    const struct timeline *timeline = store_timeline(look->store, look->database);
    struct timeline_range times = {
        look->found == COLUMN_NEWEST_FOUND ? look->best.value.time_ns : INT64_MIN, INT64_MAX};
    const struct segment *segment;
    uint32_t at = 0;

    while (timeline != NULL && (segment = timeline_next(timeline, times, &at)) != NULL) {
        const struct segment_info *info = segment_info(segment);

        if (!is_known(look, info->time_max_ns) && !store_is_gone(look->store, info))
            return true;
    }
    return timeline == NULL;
}

/* ---- Results ------------------------------------------------------------------------------- */

/* Put the result into the cache. False: there is no result, and only a scan can find it. */
static bool settle(struct look *look, uint32_t field, struct last_value *ret_value)
{
    struct last_cache *cache = &look->store->last;
    const struct block_newest_value *best = &look->best;
    bool is_value = look->found == COLUMN_NEWEST_FOUND;
    uint32_t line;

    if (look->found == COLUMN_NEWEST_ELSE || may_be_hidden(look))
        return false;
    *ret_value = (struct last_value){.type = FIELD_FLOAT};
    if (is_value)
        *ret_value = (struct last_value){
            .time_ns = best->value.time_ns, .type = best->type, .bits = best->value.bits};
    line = last_cache_add(cache, look->id);
    if (line != LAST_NO_LINE)
        (void)last_cache_put(cache, line, field, is_value ? ret_value : NULL);
    return true;
}

enum last_answer store_last_look(struct store *store, uint32_t id, uint32_t field,
                                 struct last_value *ret_value)
{
    enum last_answer answer = store_last(store, id, field, ret_value);
    struct look look;

    if (answer != LAST_UNKNOWN)
        return answer;
    look = begin(store, id, field);
    look_in_head(&look);
    if (look.found == COLUMN_NEWEST_ELSE || needs_segments(&look) ||
        !settle(&look, field, ret_value))
        return LAST_UNKNOWN;
    return look.found == COLUMN_NEWEST_FOUND && look.best.value.time_ns >= look.cutoff.before_ns
               ? LAST_VALUE
               : LAST_NONE;
}
