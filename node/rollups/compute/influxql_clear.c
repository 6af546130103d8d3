#include "node/rollups/compute/influxql_clear.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/keyed_rows.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"

enum {
    /* A delete takes no further table once its names have this many bytes. */
    NAMES_SIZE = 8 * 1024,
    /* The most bytes that the fields of one delete take. */
    FIELDS_SIZE_MAX = 16 * 1024,
    /* The most windows that one delete lists singly, as it must if their widths vary. */
    WINDOWS_MAX = 1 << 16,
};

static_assert(ROW_SET_SIZE_MAX + NAMES_SIZE + FIELDS_SIZE_MAX + 4 * NAME_SIZE_MAX <
                  TOMBSTONE_SIZE_MAX,
              "a shard can log any batch");

struct item {
    const char *key; /* Set only when the items are sorted, because `keys` may move until then. */
    uint32_t key_at;
    uint16_t key_size, shard;
    struct rollup_range range;
};

static_assert(KEY_SIZE_MAX <= UINT16_MAX, "an item has the size of any key");

void influxql_clear_fini(struct influxql_clear *clear)
{
    bytes_fini(&clear->keys);
    bytes_fini(&clear->items);
    *clear = (struct influxql_clear){0};
}

/* ---- The list ------------------------------------------------------------------------------ */

static struct item *items_of(const struct influxql_clear *clear, size_t *ret_count)
{
    *ret_count = clear->items.size / sizeof(struct item);
    return (struct item *)(void *)clear->items.data;
}

static struct slice key_of(const struct item *item)
{
    return (struct slice){item->key, item->key_size};
}

void influxql_clear_add(struct influxql_clear *clear, struct slice key, uint32_t shards,
                        struct rollup_range range)
{
    size_t count;
    struct item *items = items_of(clear, &count), item = {0};

    CHECK(!clear->is_sorted);
    if (rollup_windows_is_empty(range) || clear->keys.failed)
        return;
    if (count > 0) {
        item = items[count - 1];
        item.key = (const char *)clear->keys.data + item.key_at;
    }
    if (count == 0 || !slice_equal(key_of(&item), key)) {
        item = (struct item){.key_at = (uint32_t)clear->keys.size,
                             .key_size = (uint16_t)key.size,
                             .shard = (uint16_t)key_shard(key_hash(key.data, key.size), shards)};
        bytes_put(&clear->keys, key.data, key.size);
    }
    item.range = range;
    bytes_put(&clear->items, &item, sizeof item);
}

static int compare_items(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    int order = a->shard != b->shard ? a->shard - b->shard : slice_compare(key_of(a), key_of(b));

    return order != 0
               ? order
               : (a->range.from_ns > b->range.from_ns) - (a->range.from_ns < b->range.from_ns);
}

/* Sort the items by shard, key and time. The runs of a row set must not overlap, so overlapping
 * ranges of one series are joined. */
static void sort(struct influxql_clear *clear)
{
    size_t count, kept = 0;
    struct item *items = items_of(clear, &count);

    for (size_t i = 0; i < count; i++)
        items[i].key = (const char *)clear->keys.data + items[i].key_at;
    if (count > 1)
        qsort(items, count, sizeof *items, compare_items);
    for (size_t i = 0; i < count; i++) {
        if (kept > 0 && slice_equal(key_of(&items[kept - 1]), key_of(&items[i])) &&
            items[i].range.from_ns <= items[kept - 1].range.to_ns)
            items[kept - 1].range = rollup_windows_span(items[kept - 1].range, items[i].range);
        else
            items[kept++] = items[i];
    }
    clear->items.size = kept * sizeof *items;
    clear->is_sorted = true;
}

/* ---- One delete ---------------------------------------------------------------------------- */

struct batch {
    const struct continuous_query *query;
    uint32_t shard;
    struct bytes tables, fields; /* Both are arrays of struct slice. */
    size_t names_size;       /* The bytes that those names take when they are encoded as sets. */
    struct slice table, key; /* The table and the series that were added last. */
    struct bytes rows, keys;
    uint32_t series, windows;
    size_t end;               /* The first item that the batch has not taken whole. */
    struct rollup_range rest; /* What is left of it, or an empty range if it was not begun. */
};

static void add_name(struct batch *batch, struct bytes *list, const char *name)
{
    bytes_put(list, &(struct slice){name, strlen(name)}, sizeof(struct slice));
    batch->names_size += strlen(name) + sizeof(uint32_t);
}

/* Add a table, and those of its fields that the query writes. Returns false if it has none. */
static bool add_table(struct batch *batch, const struct job_schema *schema, struct slice name)
{
    size_t before = batch->fields.size;
    const struct job_table *table;
    char text[NAME_SIZE_MAX + 1];

    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.data);
    table = job_schema_table(schema, batch->query->stored.target.data, text);
    for (uint32_t i = 0; table != NULL && i < table->field_count; i++) {
        if (continuous_query_writes(batch->query, table->fields[i].name))
            add_name(batch, &batch->fields, table->fields[i].name);
    }
    if (table == NULL || batch->fields.size == before)
        return false;
    add_name(batch, &batch->tables, table->name);
    batch->table = name;
    return true;
}

/* Move windows from the start of `range` to the batch's row set, which must have space for another
 * run. Windows of equal width become one run, and others are added one at a time. */
static void add_windows(struct batch *batch, struct rollup_range *range)
{
    const struct windows *windows = &batch->query->windows;
    uint64_t width_ns = (uint64_t)windows->every_ns;
    uint64_t count = ((uint64_t)range->to_ns - (uint64_t)range->from_ns) / width_ns;

    DCHECK(!rollup_windows_is_empty(*range));
    /* The window at the beginning of time may be shorter than the others. */
    if (windows->zone != NULL || windows->months > 0 || count < 2 || range->from_ns == INT64_MIN) {
        (void)row_set_add(&batch->rows, batch->series - 1, range->from_ns);
        range->from_ns = windows_next(windows, range->from_ns);
        batch->windows++;
        return;
    }
    count = count < UINT32_MAX ? count : UINT32_MAX;
    bytes_put_u32(&batch->rows, batch->series - 1);
    bytes_put_u32(&batch->rows, (uint32_t)count);
    bytes_put_u64(&batch->rows, (uint64_t)range->from_ns);
    bytes_put_u64(&batch->rows, width_ns);
    range->from_ns = (int64_t)((uint64_t)range->from_ns + count * width_ns);
}

/* Take items until the batch is full or the next item belongs to another shard. The list is not
 * changed, so the same batch can be filled again for further fields. */
static void fill(struct batch *batch, const struct influxql_clear *clear,
                 const struct job_schema *schema)
{
    size_t count;
    struct item *items = items_of(clear, &count);

    batch->end = clear->done;
    while (batch->end < count && batch->rows.size < ROW_SET_SIZE_MAX &&
           batch->windows < WINDOWS_MAX && !batch->rows.failed) {
        const struct item *item = &items[batch->end];
        struct reader key = reader_on(item->key, item->key_size);
        struct slice table;

        (void)reader_slice(&key, NAME_SIZE_MAX);
        table = reader_slice(&key, NAME_SIZE_MAX);
        if (batch->series > 0 &&
            (item->shard != batch->shard ||
             batch->keys.size + KEY_SIZE_MAX + sizeof(uint32_t) > KEYED_ROWS_KEYS_SIZE_MAX ||
             (batch->names_size >= NAMES_SIZE && !slice_equal(table, batch->table))))
            return;
        if (!slice_equal(table, batch->table) && !add_table(batch, schema, table)) {
            batch->end++;
            continue;
        }
        if (!slice_equal(key_of(item), batch->key)) {
            bytes_put_string(&batch->keys, item->key, item->key_size);
            batch->key = key_of(item);
            batch->shard = item->shard;
            batch->series++;
        }
        if (rollup_windows_is_empty(batch->rest))
            batch->rest = item->range;
        add_windows(batch, &batch->rest);
        batch->end += rollup_windows_is_empty(batch->rest);
    }
}

/* Reduce the batch to the next fields that fit into a delete. After the last of them, remove its
 * rows from the list. */
static void take_fields(struct batch *batch, struct influxql_clear *clear)
{
    struct slice *names = (struct slice *)(void *)batch->fields.data;
    uint32_t count =
        series_selector_set_sort(names, (uint32_t)(batch->fields.size / sizeof *names));
    uint32_t first = clear->fields_done, end = first;
    size_t item_count;

    CHECK(first < count);
    for (size_t size = 0; end < count && size + NAME_SIZE_MAX < FIELDS_SIZE_MAX; end++)
        size += names[end].size + sizeof(uint32_t);
    batch->fields.size = (end - first) * sizeof *names;
    memmove(names, names + first, batch->fields.size);
    clear->fields_done = end < count ? end : 0;
    if (end < count)
        return;
    clear->done = batch->end;
    if (!rollup_windows_is_empty(batch->rest))
        items_of(clear, &item_count)[batch->end].range = batch->rest;
}

static void put_set(struct bytes *list, struct bytes *out)
{
    struct slice *texts = (struct slice *)(void *)list->data;

    out->failed |= list->failed;
    series_selector_set_put(
        texts, series_selector_set_sort(texts, (uint32_t)(list->size / sizeof *texts)), out);
}

/* Encode the batch as a delete by keys. The bare tombstone is encoded first only to check its size,
 * since that is what the shard will have to log. */
static enum err encode(struct batch *batch, struct bytes *out)
{
    struct bytes key = {0}, tables = {0}, fields = {0};
    struct tombstone tombstone = {.rows = bytes_slice(&batch->rows), .shard = batch->shard};
    size_t size;

    bytes_put_string(&key, batch->query->stored.target.data, batch->query->stored.target.size);
    put_set(&batch->tables, &tables);
    put_set(&batch->fields, &fields);
    tombstone.table_key = bytes_slice(&key);
    tombstone.tables = bytes_slice(&tables);
    tombstone.fields = bytes_slice(&fields);
    bytes_clear(out);
    out->failed |=
        key.failed || tables.failed || fields.failed || batch->rows.failed || batch->keys.failed;
    if (!out->failed) {
        row_set_times(tombstone.rows, &tombstone.first_ns, &tombstone.last_ns);
        tombstone_put(&tombstone, out);
    }
    size = out->size;
    if (!out->failed) {
        bytes_clear(out);
        keyed_rows_put(&tombstone, bytes_slice(&batch->keys), out);
    }
    bytes_fini(&key);
    bytes_fini(&tables);
    bytes_fini(&fields);
    if (out->failed)
        return err_set(ERR_NO_MEMORY, "no memory for a delete");
    CHECK(size <= TOMBSTONE_SIZE_MAX);
    return ERR_OK;
}

enum err influxql_clear_next(struct influxql_clear *clear, const struct continuous_query *query,
                             const struct job_schema *schema, struct bytes *out)
{
    struct batch batch = {.query = query};
    enum err err;

    if (clear->keys.failed || clear->items.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a delete");
    if (!clear->is_sorted)
        sort(clear);
    fill(&batch, clear, schema);
    if (batch.series > 0 && !batch.fields.failed)
        take_fields(&batch, clear);
    err = batch.series == 0 ? ERR_END : encode(&batch, out);
    bytes_fini(&batch.tables);
    bytes_fini(&batch.fields);
    bytes_fini(&batch.rows);
    bytes_fini(&batch.keys);
    return err;
}
