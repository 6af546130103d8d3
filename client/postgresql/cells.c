#include "client/postgresql/cells.h"

#include <catalog/pg_type.h>
#include <utils/builtins.h>
#include <utils/numeric.h>

#include "client/postgresql/nanos.h"
#include "client/postgresql/strings.h"

int cells_find(const struct remote *remote, const char *name, int from, int to)
{
    name = strings_to_utf8(name);
    for (int i = from; i < to && i < remote->schema.n_children; i++) {
        if (strcmp(remote->schema.children[i]->name, name) == 0)
            return i;
    }
    return -1;
}

static Oid sql_type(const struct ArrowSchema *schema)
{
    static const struct {
        const char *format;
        Oid type;
    } types[] = {{"tsn:UTC", TIMESTAMPTZOID}, {"g", FLOAT8OID}, {"l", INT8OID},
                 {"L", NUMERICOID},           {"b", BOOLOID},   {"u", TEXTOID}};

    if (schema->dictionary != NULL)
        return TEXTOID;
    for (size_t i = 0; i < lengthof(types); i++) {
        if (strcmp(schema->format, types[i].format) == 0)
            return types[i].type;
    }
    elog(ERROR, "unexpected Arrow format \"%s\"", schema->format);
}

static Datum text_at(const struct ArrowArray *array, int64 row)
{
    const int32 *offsets = array->buffers[1];
    int size = offsets[row + 1] - offsets[row];
    const char *data = size > 0 ? (const char *)array->buffers[2] + offsets[row] : "";

    return PointerGetDatum(strings_from_utf8(data, size));
}

struct cells cells_bind(const struct remote *remote, int index)
{
    const struct ArrowArray *array, *dictionary;
    struct cells cells = {0};

    if (index < 0 || index >= remote->batch.n_children)
        return cells;
    array = remote->batch.children[index];
    if (array->null_count == array->length)
        return cells;
    cells.type = sql_type(remote->schema.children[index]);
    cells.array = array;
    cells.validity = array->null_count != 0 ? array->buffers[0] : NULL;
    dictionary = array->dictionary;
    if (dictionary == NULL)
        return cells;
    cells.dictionary = palloc((size_t)dictionary->length * sizeof(Datum));
    for (int64 i = 0; i < dictionary->length; i++)
        cells.dictionary[i] = text_at(dictionary, i);
    return cells;
}

static Datum unsigned_value(uint64 value)
{
    if (value <= PG_INT64_MAX)
        return NumericGetDatum(int64_to_numeric((int64)value));
    return DirectFunctionCall3(numeric_in, CStringGetDatum(psprintf(UINT64_FORMAT, value)),
                               ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
}

Datum cells_value(const struct cells *cells, int64 row)
{
    const void *data = cells->array->buffers[1];

    switch (cells->type) {
    case FLOAT8OID:
        return Float8GetDatum(((const double *)data)[row]);
    case INT8OID:
        return Int64GetDatum(cells_integer(cells, row));
    case TIMESTAMPTZOID:
        return TimestampTzGetDatum(nanos_to_timestamp(cells_integer(cells, row)));
    case NUMERICOID:
        return unsigned_value(((const uint64 *)data)[row]);
    case BOOLOID:
        return BoolGetDatum((((const uint8 *)data)[row / 8] >> row % 8 & 1) != 0);
    default:
        return cells->dictionary != NULL ? cells->dictionary[((const int32 *)data)[row]]
                                         : text_at(cells->array, row);
    }
}

char *cells_string(const struct cells *cells, int64 row)
{
    if (cells->type != TEXTOID || cells_is_null(cells, row))
        return pstrdup("");
    return TextDatumGetCString(cells_value(cells, row));
}
