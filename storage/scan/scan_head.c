#include "storage/scan/scan_head.h"

static uint64_t series_bits_of(const struct scan_match *match)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < match->count && bits != UINT64_MAX; i++)
        bits |= head_bit(match->ids[i]);
    return bits;
}

static bool may_have_rows(const struct head_block *block, const struct query *query,
                          const struct scan_match *match)
{
    uint32_t at;

    if (block->table != match->table && block->table != CATALOG_NONE)
        return false;
    if (block->time_max_ns < query->from_ns || block->time_min_ns > query->to_ns)
        return false;
    at = scan_match_lower_bound(match->ids, match->count, block->series_min);
    return at < match->count && match->ids[at] <= block->series_max;
}

void scan_head_select(const struct head_view *head, const struct query *query,
                      const struct scan_match *match, struct bytes *sources)
{
    uint64_t table_bit = head_bit(match->table), series_bits = series_bits_of(match);

    for (uint32_t i = 0; i < head->count && series_bits != 0; i++) {
        const struct head_block *block = &head->blocks[i];

        if ((block->table_bits & table_bit) != 0 && (block->series_bits & series_bits) != 0 &&
            may_have_rows(block, query, match)) {
            struct snapshot_source source = snapshot_block(block);

            bytes_put(sources, &source, sizeof source);
        }
    }
}
