#include "storage/scan/scan_fields.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/query/marker.h"
#include "storage/segment/segment_layout.h"

void scan_fields_fini(struct scan_fields *fields)
{
    free(fields->is_settled);
    *fields = (struct scan_fields){.decode = fields->decode};
}

void scan_fields_settle(struct scan_fields *fields, uint32_t column)
{
    CHECK(fields->decode->match->filter == NULL);
    CHECK(column < fields->decode->column_count);
    if (scan_fields_is_settled(fields, column) ||
        !ARRAY_RESERVE_ZEROED(fields->is_settled, fields->capacity, fields->decode->column_count))
        return;
    fields->is_settled[column] = true;
    memset(fields->layouts, 0, sizeof fields->layouts);
}

bool scan_fields_is_settled(const struct scan_fields *fields, uint32_t column)
{
    return column < fields->capacity && fields->is_settled[column];
}

static bool needs_field(const struct scan_fields *fields, struct slice name)
{
    uint32_t column = scan_decode_column(fields->decode, name);

    return column == SCAN_COLUMN_NONE ? fields->decode->query->field_count == 0
                                      : !scan_fields_is_settled(fields, column);
}

static bool needs_markers(const struct scan_fields *fields, struct segment_field field)
{
    char buffer[NAME_SIZE_MAX];

    return fields->decode->has_markers && field.type == FIELD_FLOAT &&
           needs_field(fields, marker_field_of(field.name, buffer));
}

static bool needs_table(const struct scan_fields *fields, const struct segment_table *table)
{
    if (fields->decode->query->row_field && needs_field(fields, slice_from_text(QUERY_ROW_FIELD)))
        return true;
    for (uint32_t i = 0; i < table->field_count; i++)
        if (needs_field(fields, table->fields[i].name) || needs_markers(fields, table->fields[i]))
            return true;
    return false;
}

bool scan_fields_needs(struct scan_fields *fields, const struct segment *segment)
{
    uint64_t hash = segment_layout_hash(segment);
    struct scan_fields_layout *known = &fields->layouts[hash % SCAN_FIELDS_LAYOUTS];
    const struct segment_table *table;

    if (hash == 0)
        return true;
    if (known->hash == hash)
        return known->is_needed;
    if (scan_check(fields->decode->limits) != ERR_OK || segment_hold(segment) != ERR_OK)
        return true;
    table = segment_layout_table(segment, fields->decode->match->table);
    *known = (struct scan_fields_layout){hash, table != NULL && needs_table(fields, table)};
    segment_release(segment);
    return known->is_needed;
}
