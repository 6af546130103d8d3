#include "storage/scan/scan_head.h"

#include <math.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/snapshot/head_segment.h"
#include "storage/snapshot/section.h"

/* Costs of reading, in about the time that it takes to decode one value. */
enum {
    BLOCK_COST = 1000,
    RUN_COST = 8, /* One field of one series in a block. */
    GROUP_COST = 2000,
    FRAME_COST = 500, /* One field of a group, without its rows. */
};

/* For so few series and blocks, the directories of the blocks are searched too. The scan's estimate
 * would otherwise count the blocks of other series, and send a tiny scan to another thread. */
enum { EXACT_SERIES_MAX = 4, EXACT_BLOCKS_MAX = 256 };

struct selection {
    const struct catalog_view *view;
    const struct query *query;
    const struct scan_match *match;
    uint64_t series_bits; /* The head_bit() of each matching series. */
    uint32_t too_old;     /* So many blocks at the start have no rows in the query's time. */
};

static uint64_t series_bits_of(const struct scan_match *match)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < match->count && bits != UINT64_MAX; i++)
        bits |= head_bit(match->ids[i]);
    return bits;
}

/* How many matching series have an id in a range, which includes both ends. */
static uint32_t count_series(const struct scan_match *match, uint32_t id_min, uint32_t id_max)
{
    uint32_t first = scan_match_lower_bound(match->ids, match->count, id_min);

    return scan_match_lower_bound(match->ids + first, match->count - first, id_max + 1);
}

/* How many of a source's fields the query reads. */
static uint64_t count_fields(const struct query *query, uint32_t fields)
{
    return query->field_count > 0 ? min_u64(query->field_count, fields) : fields;
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static inline bool may_have_rows(const struct selection *selection, const struct head_block *block)
{
    const struct scan_match *match = selection->match;
    uint32_t at;

    if ((block->table_bits & head_bit(match->table)) == 0 ||
        (block->series_bits & selection->series_bits) == 0)
        return false;
    if (block->table != match->table && block->table != CATALOG_NONE)
        return false;
    if (block->time_max_ns < selection->query->from_ns ||
        block->time_min_ns > selection->query->to_ns)
        return false;
    at = scan_match_lower_bound(match->ids, match->count, block->series_min);
    return at < match->count && match->ids[at] <= block->series_max;
}

/* About how many rows a scan reads before it can stop. */
static double rows_needed(const struct selection *selection)
{
    const struct query *query = selection->query;
    double groups = query->group_count > 0 || query->but ? selection->match->count : 1;

    if (query->last)
        return 2.0 * selection->match->count;
    if (query->slice.on && query->limit > 0 && query->filter.size == 0)
        return 2.0 * groups * (double)query->limit;
    return INFINITY;
}

/* Whether the first `count` blocks cost more than `most` to read. A block is decompressed whole. */
static bool blocks_exceed(const struct selection *selection, const struct head_block *blocks,
                          uint32_t count, uint64_t most)
{
    double rows = rows_needed(selection);
    uint64_t cost = 0;

    while (count > selection->too_old && cost <= most && rows > 0) {
        const struct head_block *block = &blocks[--count];
        uint32_t series;

        if (!may_have_rows(selection, block))
            continue;
        series = count_series(selection->match, block->series_min, block->series_max);
        rows -= (double)block->rows * series /
                scan_match_span(selection->view, block->series_min, block->series_max);
        cost += BLOCK_COST + (uint64_t)block->points +
                RUN_COST * count_fields(selection->query, block->points / block->rows) *
                    min_u64(block->rows, series);
    }
    return cost > most;
}

/* Find a number of blocks at the start that all end before a time. A seal can lower `older_max_ns`,
 * so this may not be the highest one. */
static uint32_t count_before(const struct head_view *head, int64_t time_ns)
{
    uint32_t low = 0, high = head->count;

    while (low + 1 < high) {
        uint32_t middle = low + (high - low) / 2;

        if (head->blocks[middle].older_max_ns < time_ns)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* How many blocks have an index of at most `upto`. */
static uint32_t count_upto(const struct head_view *head, uint64_t upto)
{
    uint32_t low = 0, high = head->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (head->blocks[middle].index <= upto)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- Head segments ------------------------------------------------------------------------- */

/* The cost of the groups from byte `at` of the list on. The frame of a field is read whole, and a
 * series is decoded in chunks. */
static uint64_t groups_cost(const struct selection *selection, const struct bytes *sources,
                            size_t at)
{
    const struct query *query = selection->query;
    uint64_t cost = 0;

    for (; at < sources->size; at += sizeof(struct snapshot_source)) {
        const struct snapshot_source *group = (const void *)(sources->data + at);
        uint64_t series = count_series(selection->match, group->series_min, group->series_max);

        if (series > 0 && group->time_max_ns >= query->from_ns &&
            group->time_min_ns <= query->to_ns)
            cost += GROUP_COST + count_fields(query, group->fields) *
                                     (FRAME_COST + group->rows / 2 +
                                      min_u64(group->rows, series * SEGMENT_CHUNK_ROWS));
    }
    return cost;
}

/* Append the groups of the head segments, unless their blocks are cheaper. *ret_blocks is the
 * number of blocks that they replace. */
static enum err select_segments(const struct selection *selection, const struct snapshot *snapshot,
                                struct bytes *sources, uint32_t *ret_blocks)
{
    const struct head_view *head = &snapshot->head;
    struct segment *chain[HEAD_SEGMENTS_MAX];
    size_t before = sources->size;
    uint32_t count = 0, blocks;

    /* A statement reads at a fixed log index, and a repack may have gone beyond that since. */
    for (const struct head_segment *at = snapshot->repacked; at != NULL; at = at->older) {
        CHECK(count < HEAD_SEGMENTS_MAX);
        if (segment_info(at->segment)->last_index <= head->blocks[head->count - 1].index)
            chain[count++] = at->segment;
    }
    if (count == 0)
        return ERR_OK;
    blocks = count_upto(head, segment_info(chain[0])->last_index);
    while (count > 0) {
        enum err err = snapshot_list_groups(chain[--count], selection->match->table, sources);

        if (err != ERR_OK)
            return err;
    }
    if (sources->size == before ||
        blocks_exceed(selection, head->blocks, blocks, groups_cost(selection, sources, before)))
        *ret_blocks = blocks;
    else
        sources->size = before;
    return ERR_OK;
}

enum err scan_head_select(const struct snapshot *snapshot, const struct query *query,
                          const struct scan_match *match, struct bytes *sources)
{
    const struct head_view *head = &snapshot->head;
    const struct selection selection = {snapshot->series, query, match, series_bits_of(match),
                                        count_before(head, query->from_ns)};
    uint32_t first = 0;
    enum err err = ERR_OK;
    bool is_exact;

    if (match->count > 0 && head->count > 0)
        err = select_segments(&selection, snapshot, sources, &first);
    first = max_u32(first, selection.too_old);
    is_exact = match->count <= EXACT_SERIES_MAX && head->count - first <= EXACT_BLOCKS_MAX &&
               isinf(rows_needed(&selection));
    for (uint32_t i = first; i < head->count && match->count > 0 && err == ERR_OK; i++) {
        if (may_have_rows(&selection, &head->blocks[i])) {
            struct snapshot_source source = snapshot_block(&head->blocks[i]);

            if (!is_exact || section_may_have(&source, match->ids, match->count))
                bytes_put(sources, &source, sizeof source);
        }
    }
    return err == ERR_OK && sources->failed ? err_set(ERR_NO_MEMORY, "scan: a list of head blocks")
                                            : err;
}
