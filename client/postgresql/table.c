#include "client/postgresql/table.h"

#include <access/table.h>
#include <catalog/pg_type.h>
#include <foreign/foreign.h>
#include <utils/builtins.h>
#include <utils/rel.h>

#include "client/postgresql/options.h"

static const struct {
    const char *name;
    Oid type;
} FIELD_TYPES[] = {{"float", FLOAT8OID},
                   {"integer", INT8OID},
                   {"unsigned", NUMERICOID},
                   {"boolean", BOOLOID},
                   {"string", TEXTOID}};

const struct column table_time = {.kind = COLUMN_TIME, .name = "time", .type = TIMESTAMPTZOID};

bool table_parse_kind(const char *name, enum column_kind *ret_kind)
{
    static const char *const names[] = {
        [COLUMN_TIME] = "time", [COLUMN_TAG] = "tag", [COLUMN_FIELD] = "field"};

    for (enum column_kind kind = COLUMN_TIME; kind <= COLUMN_FIELD; kind++) {
        if (strcmp(name, names[kind]) == 0) {
            *ret_kind = kind;
            return true;
        }
    }
    return false;
}

Oid table_field_type(const char *name)
{
    for (size_t i = 0; i < lengthof(FIELD_TYPES); i++) {
        if (strcmp(name, FIELD_TYPES[i].name) == 0)
            return FIELD_TYPES[i].type;
    }
    return InvalidOid;
}

static bool has_valid_type(const struct column *column)
{
    if (column->kind == COLUMN_TIME)
        return column->type == TIMESTAMPTZOID || column->type == INT8OID;
    if (column->kind == COLUMN_TAG)
        return column->type == TEXTOID;
    for (size_t i = 0; i < lengthof(FIELD_TYPES); i++) {
        if (column->type == FIELD_TYPES[i].type)
            return true;
    }
    return false;
}

static struct column describe_column(Relation relation, Form_pg_attribute attribute)
{
    List *options = GetForeignColumnOptions(attribute->attrelid, attribute->attnum);
    const char *local = pstrdup(NameStr(attribute->attname));
    struct column column = {.name = options_get(options, "name", local),
                            .type = attribute->atttypid,
                            .number = attribute->attnum};

    if (!table_parse_kind(options_get(options, "kind", ""), &column.kind))
        column.kind = column.type == TIMESTAMPTZOID ? COLUMN_TIME : COLUMN_FIELD;
    if (!has_valid_type(&column))
        ereport(ERROR, errcode(ERRCODE_FDW_INVALID_DATA_TYPE),
                errmsg("column \"%s\" of foreign table \"%s\" cannot have the type %s", local,
                       RelationGetRelationName(relation), format_type_be(column.type)),
                errhint("A time is timestamptz or int8, a tag is text, and a field is float8, "
                        "int8, numeric, bool or text."));
    if (column.kind != COLUMN_TIME && pg_strcasecmp(column.name, "time") == 0)
        ereport(ERROR, errcode(ERRCODE_FDW_INVALID_COLUMN_NAME),
                errmsg("a tag or field named \"time\" cannot be read"),
                errhint("Drop column \"%s\" of foreign table \"%s\", or give it the kind 'time'.",
                        local, RelationGetRelationName(relation)));
    return column;
}

struct table *table_describe(Oid id)
{
    ForeignTable *foreign = GetForeignTable(id);
    Relation relation = table_open(id, NoLock);
    struct table *table = palloc0(sizeof *table);

    table->id = id;
    table->server = foreign->serverid;
    table->name = options_get(foreign->options, "name", pstrdup(RelationGetRelationName(relation)));
    table->policy = options_get(foreign->options, "policy", NULL);
    table->column_count = RelationGetNumberOfAttributes(relation);
    table->columns = palloc0(((size_t)table->column_count + 1) * sizeof *table->columns);
    for (int i = 0; i < table->column_count; i++) {
        Form_pg_attribute attribute = TupleDescAttr(RelationGetDescr(relation), i);

        if (!attribute->attisdropped)
            table->columns[i + 1] = describe_column(relation, attribute);
    }
    table_close(relation, NoLock);
    return table;
}
