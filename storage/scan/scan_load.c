#include "storage/scan/scan_load.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/scan/scan_match.h"
#include "storage/segment/segment_hold.h"

/* Append sources, which borrow the segment. CATALOG_NONE: of all tables. */
static enum err list_groups(struct segment *segment, uint32_t table, struct bytes *list)
{
    enum err err = segment_hold(segment);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < segment_groups(segment); i++) {
        struct snapshot_source source = snapshot_group(segment, i);

        if (table == CATALOG_NONE || source.table_min == table)
            bytes_put(list, &source, sizeof source);
    }
    segment_release(segment);
    return list->failed ? err_set(ERR_NO_MEMORY, "scan: a list of groups") : ERR_OK;
}

static enum err put_before_head(struct snapshot *snapshot, const struct bytes *list)
{
    size_t head_size = snapshot->source_count * sizeof *snapshot->sources;
    size_t count = list->size / sizeof *snapshot->sources;
    struct snapshot_source *sources = realloc(snapshot->sources, list->size + head_size);

    if (sources == NULL)
        return err_set(ERR_NO_MEMORY, "scan: a list of %zu groups", count);
    memmove(sources + count, sources, head_size);
    memcpy(sources, list->data, list->size);
    for (size_t i = 0; i < count; i++)
        (void)segment_ref(sources[i].segment);
    snapshot->sources = sources;
    snapshot->source_count += (uint32_t)count;
    return ERR_OK;
}

enum err scan_load(struct snapshot *snapshot, const struct query *query,
                   const struct scan_limits *limits)
{
    uint32_t table = CATALOG_NONE;
    bool reads = query == NULL ||
                 (query->about == QUERY_ROWS && scan_match_table(snapshot->series, query, &table));
    struct bytes list = {0};
    enum err err = ERR_OK;

    CHECK(!snapshot->loaded);
    for (uint32_t i = 0; reads && i < snapshot->segment_count && err == ERR_OK; i++) {
        err = scan_check(limits);
        if (err == ERR_OK)
            err = list_groups(snapshot->segments[i], table, &list);
    }
    if (err == ERR_OK && list.size > 0)
        err = put_before_head(snapshot, &list);
    bytes_fini(&list);
    snapshot->loaded = err == ERR_OK;
    return err;
}
