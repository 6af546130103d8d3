#include "storage/aggregate/aggregate_complete.h"

#include "storage/aggregate/aggregate_table.h"
#include "storage/base/check.h"

bool aggregate_complete_field(const struct aggregate *aggregate, uint32_t group, uint32_t field,
                              int64_t edge_ns)
{
    const struct aggregate_cell *cell;
    uint32_t after;

    CHECK(aggregate->query->every_ns == 0);
    if (group == AGGREGATE_COMPLETE_NO_GROUP || field >= aggregate->field_count)
        return false;
    CHECK(group < aggregate->groups.count);
    after = aggregate->latest[group].row;
    if (after == 0 || after > aggregate->fields[field].count)
        return false;
    cell = &aggregate->fields[field].cells[after - 1];
    return cell->count > 0 && cell->time_ns <= aggregate->horizon_ns &&
           (aggregate->agg == QUERY_FIRST ? cell->time_ns <= edge_ns : cell->time_ns >= edge_ns);
}

bool aggregate_complete(const struct aggregate *aggregate, uint32_t group, int64_t edge_ns)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < aggregate->field_count; i++)
        found += aggregate_complete_field(aggregate, group, i, edge_ns);
    return found > 0 && found == aggregate->query->field_count;
}

uint32_t aggregate_complete_find(struct aggregate *aggregate, const struct key_parts *series)
{
    const struct query *query = aggregate->query;
    struct bytes *key = &aggregate->key;
    uint32_t group;

    if (query->tables.names.size > 0 && !query->but) {
        bytes_clear(key);
        for (uint32_t i = 0; i < query->group_count; i++) {
            struct slice value =
                i == 0 ? slice_from_text(query->table) : key_tag(series, query->group_by[i]);

            bytes_put_string(key, value.data, value.size);
        }
    } else {
        aggregate_table_write_key(aggregate, series);
    }
    group = key_map_find(&aggregate->groups, key_hash(key->data, key->size), key->data, key->size);
    return key->failed || group == KEY_MAP_NONE ? AGGREGATE_COMPLETE_NO_GROUP : group;
}
