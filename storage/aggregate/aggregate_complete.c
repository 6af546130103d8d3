#include "storage/aggregate/aggregate_complete.h"

#include "storage/aggregate/aggregate_table.h"
#include "storage/base/check.h"

static bool beats(const struct aggregate *aggregate, const struct aggregate_cell *cell,
                  int64_t edge_ns)
{
    return cell->count > 0 &&
           (aggregate->agg == QUERY_FIRST ? cell->time_ns <= edge_ns : cell->time_ns >= edge_ns);
}

bool aggregate_complete(const struct aggregate *aggregate, uint32_t group, int64_t edge_ns)
{
    uint32_t after, found = 0;

    CHECK(aggregate->query->every_ns == 0);
    CHECK(group < aggregate->groups.count);
    after = aggregate->latest[group].row;
    for (uint32_t i = 0; i < aggregate->field_count && after > 0; i++) {
        const struct aggregate_field *field = &aggregate->fields[i];

        found += after <= field->count && beats(aggregate, &field->cells[after - 1], edge_ns);
    }
    return found == aggregate->query->field_count;
}

bool aggregate_complete_series(struct aggregate *aggregate, const struct key_parts *series,
                               int64_t edge_ns)
{
    const struct bytes *key = &aggregate->key;
    uint32_t group;

    aggregate_table_write_key(aggregate, series);
    group = key_map_find(&aggregate->groups, key_hash(key->data, key->size), key->data, key->size);
    return !key->failed && group != KEY_MAP_NONE && aggregate_complete(aggregate, group, edge_ns);
}
