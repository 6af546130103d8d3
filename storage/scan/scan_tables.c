#include "storage/scan/scan_tables.h"

#include <stdlib.h>

#include "storage/aggregate/aggregate.h"
#include "storage/scan/scan_match.h"
#include "storage/segment/segment_ahead.h"

enum { AHEAD_SHARE = 8 }; /* The buffers take at most this fraction of the memory. */

struct tables {
    const struct snapshot *snapshot;
    const struct scan_limits *limits;
    struct aggregate *into;
    struct segment_ahead ahead;
    /* Owned: the positions of the sources, sorted by table and then by position. The blocks, which
     * may have any table, are the last `block_count`. */
    uint32_t *order;
    uint32_t block_count;
    uint32_t next;        /* In `order`: the first group of the tables that are still to come. */
    struct bytes sources; /* Those of the current table. */
    struct bytes encoded; /* Its aggregate. */
};

static uint32_t table_of(const struct snapshot_source *source)
{
    return source->segment != NULL ? source->table_min : CATALOG_NONE;
}

static int by_table(const void *left, const void *right, void *arg)
{
    const struct snapshot_source *sources = arg;
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    uint64_t x = (uint64_t)table_of(&sources[a]) << 32 | a;
    uint64_t y = (uint64_t)table_of(&sources[b]) << 32 | b;

    return (x > y) - (x < y);
}

/* List the sources of a table in log order, in which groups precede blocks. */
static void select_sources(struct tables *tables, uint32_t table)
{
    const struct snapshot_source *all = tables->snapshot->sources;
    uint32_t count = tables->snapshot->source_count, groups = count - tables->block_count;

    bytes_clear(&tables->sources);
    for (; tables->next < groups && table_of(&all[tables->order[tables->next]]) <= table;
         tables->next++) {
        if (table_of(&all[tables->order[tables->next]]) == table)
            bytes_put(&tables->sources, &all[tables->order[tables->next]], sizeof *all);
    }
    for (uint32_t i = groups; i < count; i++)
        bytes_put(&tables->sources, &all[tables->order[i]], sizeof *all);
}

/* A scan may clear its aggregate to start again, so each table gets one of its own. */
static enum err add_table(void *arg, const struct query *query)
{
    struct tables *tables = arg;
    struct snapshot own = *tables->snapshot;
    struct aggregate *part = NULL;
    enum err err;

    select_sources(tables, catalog_view_table(own.series, query->tables.ids[0]));
    own.sources = (void *)tables->sources.data;
    own.source_count = (uint32_t)(tables->sources.size / sizeof *own.sources);
    if (tables->sources.failed)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the sources of a table");
    err = aggregate_new(query, tables->limits->memory_bytes, &part);
    if (err == ERR_OK)
        err = scan_aggregate_table(&own, query, tables->limits, &tables->ahead, part, NULL);
    if (err == ERR_OK && !aggregate_is_empty(part)) {
        bytes_clear(&tables->encoded);
        aggregate_encode(part, &tables->encoded);
        err = tables->encoded.failed
                  ? err_set(ERR_NO_MEMORY, "scan: no memory for the aggregate of a table")
                  : aggregate_merge(tables->into, tables->encoded.data, tables->encoded.size);
    }
    aggregate_free(part);
    return err;
}

enum err scan_tables_aggregate(const struct snapshot *snapshot, const struct query *query,
                               const struct scan_limits *limits, struct aggregate *into)
{
    struct tables tables = {.snapshot = snapshot, .limits = limits, .into = into};
    enum err err;

    tables.order = malloc(((size_t)snapshot->source_count + 1) * sizeof *tables.order);
    if (tables.order == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for %u sources", snapshot->source_count);
    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        tables.order[i] = i;
        tables.block_count += snapshot->sources[i].segment == NULL;
    }
    qsort_r(tables.order, snapshot->source_count, sizeof *tables.order, by_table,
            snapshot->sources);
    segment_ahead_init(&tables.ahead, snapshot->segments, snapshot->segment_count,
                       limits->memory_bytes / AHEAD_SHARE);
    err = scan_match_each_table(snapshot->series, query, limits, add_table, &tables);
    segment_ahead_fini(&tables.ahead);
    bytes_fini(&tables.sources);
    bytes_fini(&tables.encoded);
    free(tables.order);
    return err;
}
