#include "client/postgresql/field_query.h"

#include <catalog/pg_type.h>
#include <utils/array.h>
#include <utils/builtins.h>
#include <utils/json.h>
#include <utils/lsyscache.h>
#include <utils/memutils.h>

#include "client/postgresql/influxql.h"
#include "client/postgresql/strings.h"

enum { ARGUMENT_RELATION, ARGUMENT_FIELD, ARGUMENT_TAG_NAMES, ARGUMENT_WANTED };

/* ---- The statement ---- */

static const struct column *find_column(const struct table *table, const char *name,
                                        enum column_kind kind)
{
    AttrNumber number = get_attnum(table->id, name);

    if (number <= 0 || table->columns[number].kind != kind)
        ereport(ERROR, errcode(ERRCODE_UNDEFINED_COLUMN),
                errmsg("\"%s\" has no %s \"%s\"", get_rel_name(table->id),
                       kind == COLUMN_TAG ? "tag" : "field", name));
    if (pg_class_aclcheck(table->id, GetUserId(), ACL_SELECT) != ACLCHECK_OK &&
        pg_attribute_aclcheck(table->id, number, GetUserId(), ACL_SELECT) != ACLCHECK_OK)
        aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FOREIGN_TABLE, get_rel_name(table->id));
    return &table->columns[number];
}

static void add_condition(struct field_query *query, int at, const char *value)
{
    const char *tag = source_reference(query->source, query->tags[at]);
    List *spellings = strings_other_spellings(value);
    ListCell *cell;

    if (!strings_has_known_spellings(value))
        return;
    appendStringInfo(&query->from, "(%s = $p%d", tag, at);
    foreach (cell, spellings)
        appendStringInfo(&query->from, " OR %s = %s", tag, strings_quote_text(lfirst(cell)));
    appendStringInfoString(&query->from, ") AND ");
    appendStringInfo(&query->params, "%s\"p%d\":", query->params.len > 0 ? "," : "", at);
    escape_json(&query->params, value);
}

static void write_from(struct field_query *query, FunctionCallInfo fcinfo)
{
    const struct table *table = query->source->table;
    Datum *names, *wanted;
    bool *is_free;
    int wanted_count;

    deconstruct_array(PG_GETARG_ARRAYTYPE_P(ARGUMENT_TAG_NAMES), TEXTOID, -1, false, TYPALIGN_INT,
                      &names, NULL, &query->tag_count);
    deconstruct_array(PG_GETARG_ARRAYTYPE_P(ARGUMENT_WANTED), TEXTOID, -1, false, TYPALIGN_INT,
                      &wanted, &is_free, &wanted_count);
    query->tags = palloc((size_t)query->tag_count * sizeof(void *));
    initStringInfo(&query->from);
    initStringInfo(&query->params);
    appendStringInfo(&query->from, "FROM %s WHERE ", strings_quote_name(table->name));
    for (int i = 0; i < query->tag_count; i++) {
        query->tags[i] = find_column(table, TextDatumGetCString(names[i]), COLUMN_TAG);
        if (i < wanted_count && !is_free[i])
            add_condition(query, i, TextDatumGetCString(wanted[i]));
    }
}

bool field_query_open(struct field_query *query, FunctionCallInfo fcinfo)
{
    *query = (struct field_query){.source = influxql_open(PG_GETARG_OID(ARGUMENT_RELATION)),
                                  .result = (ReturnSetInfo *)fcinfo->resultinfo};
    InitMaterializedSRF(fcinfo, 0);
    query->field =
        find_column(query->source->table, NameStr(*PG_GETARG_NAME(ARGUMENT_FIELD)), COLUMN_FIELD);
    if (query->source->fields == NIL)
        return false;
    write_from(query, fcinfo);
    return true;
}

/* ---- Rows ---- */

static void take_batch(struct field_query *query, int count, field_query_cb take)
{
    const struct remote *remote = query->source->remote;
    int first = (int)remote->schema.n_children - count;
    struct cells times = cells_bind(remote, 0), *columns = palloc((size_t)count * sizeof *columns);

    if (times.type != TIMESTAMPTZOID || first < 1)
        elog(ERROR, "a result about the field \"%s\" lacks columns", query->field->name);
    query->tag_cells = palloc((size_t)query->tag_count * sizeof *query->tag_cells);
    for (int i = 0; i < query->tag_count; i++)
        query->tag_cells[i] =
            cells_bind(remote, cells_find(remote, query->tags[i]->name, 1, first));
    query->series_count = query->ends != NULL ? first - 1 : 0;
    query->series_cells = palloc((size_t)query->series_count * sizeof *query->series_cells);
    for (int i = 0; i < query->series_count; i++)
        query->series_cells[i] = cells_bind(remote, 1 + i);
    for (int i = 0; i < count; i++)
        columns[i] = cells_bind(remote, first + i);
    take(query, &times, columns);
}

void field_query_run(struct field_query *query, const char *columns, int count, struct range range,
                     const char *rest, field_query_cb take)
{
    struct remote *remote = query->source->remote;
    MemoryContext memory;

    if (range.from_ns >= range.to_ns)
        return;
    memory = AllocSetContextCreate(CurrentMemoryContext, "Millrace batch", ALLOCSET_DEFAULT_SIZES);
    remote_start(remote,
                 psprintf("SELECT %s %stime >= %s AND time < %s GROUP BY *%s", columns,
                          query->from.data, strings_time(range.from_ns), strings_time(range.to_ns),
                          rest),
                 psprintf("{%s}", query->params.data));
    while (remote_next(remote)) {
        MemoryContext outer = MemoryContextSwitchTo(memory);

        take_batch(query, count, take);
        MemoryContextSwitchTo(outer);
        MemoryContextReset(memory);
    }
    remote_stop(remote);
    MemoryContextDelete(memory);
}

Datum field_query_tags(const struct field_query *query, int64 row)
{
    int count = query->tag_count, first = 1;
    Datum *values = palloc((size_t)count * sizeof *values);
    bool *nulls = palloc((size_t)count * sizeof *nulls);

    for (int i = 0; i < count; i++) {
        const struct cells *tag = &query->tag_cells[i];

        nulls[i] = tag->type != TEXTOID || cells_is_null(tag, row);
        values[i] = nulls[i] ? 0 : cells_value(tag, row);
        nulls[i] = nulls[i] || *TextDatumGetCString(values[i]) == '\0';
    }
    return PointerGetDatum(
        construct_md_array(values, nulls, 1, &count, &first, TEXTOID, -1, false, TYPALIGN_INT));
}

List *field_query_series(const struct field_query *query, int64 row)
{
    struct ArrowSchema *const *columns = query->source->remote->schema.children;
    List *tags = NIL;

    for (int i = 0; i < query->series_count; i++) {
        const char *name = columns[1 + i]->name;

        tags = lappend(tags, text_to_cstring(strings_from_utf8(name, (int)strlen(name))));
        tags = lappend(tags, cells_string(&query->series_cells[i], row));
    }
    return tags;
}
