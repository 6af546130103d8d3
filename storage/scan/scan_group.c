#include "storage/scan/scan_group.h"

#include "storage/aggregate/aggregate_order.h"

enum err scan_group_find(const struct catalog_view *view, const struct query *query, uint32_t id,
                         struct aggregate *into, uint32_t *ret_group)
{
    char room[CATALOG_KEY_ROOM];
    struct key_parts parts;
    struct slice key;

    if (query->group_count == 0 && !query->but)
        return aggregate_group(into, NULL, ret_group);
    key = catalog_view_key(view, id, room);
    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %u has no canonical key", id);
    return aggregate_series(into, &parts, ret_group);
}

bool scan_group_skips(const struct query *query, const struct last_value *value)
{
    return query->skip_nan && value->type == FIELD_FLOAT && aggregate_order_nan(value->bits);
}

enum err scan_group_add_last(struct aggregate *into, uint32_t group, uint32_t field,
                             const struct last_value *value)
{
    struct aggregate_cell cell = {.count = 1, .time_ns = value->time_ns, .as.bits = value->bits};

    if (value->type == FIELD_STRING)
        cell.as.text = value->text.size > 0 ? value->text : (struct slice){"", 0};
    return aggregate_part(into, group, value->time_ns, field, &cell);
}
