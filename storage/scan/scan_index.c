#include "storage/scan/scan_index.h"

#include "storage/aggregate/aggregate.h"
#include "storage/aggregate/aggregate_order.h"

/* A count needs the sum to know that there is no NaN. */
static bool needs_sum(const struct query *query, enum field_type type)
{
    if (query->agg == QUERY_COUNT)
        return aggregate_skips_some(query) && type == FIELD_FLOAT;
    return (query->agg == QUERY_SUM || query->agg == QUERY_MEAN) &&
           aggregate_cell_takes(QUERY_SUM, type);
}

bool scan_index_may_skip(const struct scan_decode *decode, const struct scan_field *field)
{
    return aggregate_skips_some(decode->query) && field->type == FIELD_FLOAT &&
           (field->stats == NULL || field->stats->sum_form == SEGMENT_SUM_NONE);
}

bool scan_index_has_sums(const struct scan_decode *decode, uint32_t sections)
{
    for (uint32_t i = 0; i < decode->asked_count; i++) {
        const struct scan_field *field = &decode->asked[i];

        for (uint32_t k = 0; k < sections && needs_sum(decode->query, field->type); k++)
            if (field->stats[k].count > 0 && field->stats[k].sum_form == SEGMENT_SUM_NONE)
                return false;
    }
    return true;
}

static uint64_t extreme_of(uint32_t agg, enum field_type type, const struct segment_stats *stats,
                           uint32_t sections)
{
    uint64_t bits[SEGMENT_GROUP_CHUNKS];
    uint32_t count = 0;

    for (uint32_t k = 0; k < sections; k++) {
        bits[count] = agg == QUERY_MIN ? stats[k].min : stats[k].max;
        count += stats[k].count > 0;
    }
    return aggregate_cell_extreme((enum query_agg)agg, type, bits, count);
}

static struct int128 sum_of(enum field_type type, const struct segment_stats *stats,
                            uint32_t sections)
{
    struct int128 sum = int128_of(0);

    for (uint32_t k = 0; k < sections; k++)
        if (stats[k].count > 0) {
            int64_t unit = type == FIELD_FLOAT ? aggregate_sum_unit(stats[k].sum_form) : 1;

            sum = int128_add(sum, int128_product(stats[k].sum, unit));
        }
    return sum;
}

bool scan_index_cell(const struct scan_decode *decode, const struct scan_field *field,
                     uint32_t sections, struct aggregate_cell *ret_cell)
{
    const struct section *section = &decode->reader.section;
    const struct segment_stats *stats = field->stats;
    enum field_type type = field->type;
    uint32_t agg = decode->query->agg;
    struct aggregate_cell cell = {.count = field->values};

    if (sections == 1 && stats->sum_form == SEGMENT_SUM_NONE && needs_sum(decode->query, type))
        return false;
    if (agg == QUERY_MIN || agg == QUERY_MAX) {
        if (decode->query->times)
            return false;
        cell.as.bits = extreme_of(agg, type, stats, sections);
    } else if (agg == QUERY_SUM || agg == QUERY_MEAN) {
        cell.as.sum = sum_of(type, stats, sections);
    } else if (agg == QUERY_FIRST || agg == QUERY_LAST) {
        if (section->runs > 1 || stats->count < section->rows || type == FIELD_STRING)
            return false; /* The index does not know the value or its time. */
        cell.as.bits = agg == QUERY_FIRST ? stats->first : stats->last;
        cell.time_ns = agg == QUERY_FIRST ? section->time_min_ns : section->time_max_ns;
        if (scan_index_may_skip(decode, field) && aggregate_order_nan(cell.as.bits))
            return false;
    }
    *ret_cell = cell;
    return true;
}
