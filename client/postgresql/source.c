#include "client/postgresql/source.h"

#include <utils/builtins.h>
#include <utils/lsyscache.h>

#include "client/postgresql/cells.h"
#include "client/postgresql/strings.h"

enum { LEVEL_ROWS = 8 };

/* The columns of SHOW FIELD KEYS. */
enum { KEYS_TABLE, KEYS_NAME, KEYS_TYPE };

/* The list covers all retention policies, so a field can occur with several types. */
static void note_field(struct source *source, char *name, Oid type, Bitmapset **matching)
{
    for (int i = 1; i <= source->table->column_count; i++) {
        const struct column *column = &source->table->columns[i];
        Bitmapset **set = column->type == type ? matching : &source->changed;

        if (column->kind == COLUMN_FIELD && strcmp(column->name, name) == 0)
            *set = bms_add_member(*set, i);
    }
    source->fields = lappend(source->fields, name);
}

struct source *source_open(const struct table *table, Oid user)
{
    struct source *source = palloc0(sizeof *source);
    struct remote *remote = remote_new(table->server, user);
    Bitmapset *matching = NULL;

    source->table = table;
    source->remote = remote;
    source->memory = CurrentMemoryContext;
    remote_start(remote, psprintf("SHOW FIELD KEYS FROM %s", strings_quote_name(table->name)),
                 NULL);
    while (remote_next(remote)) {
        struct cells names = cells_bind(remote, KEYS_NAME), types = cells_bind(remote, KEYS_TYPE);

        for (int64 row = 0; row < remote->batch.length; row++)
            note_field(source, cells_string(&names, row),
                       table_field_type(cells_string(&types, row)), &matching);
    }
    if (source->fields == NIL)
        ereport(ERROR, errcode(ERRCODE_FDW_TABLE_NOT_FOUND),
                errmsg("table \"%s\" does not exist in Millrace", table->name),
                errhint("If it was dropped, drop the foreign table too."));
    source->changed = bms_del_members(source->changed, matching);
    source->has_rows = remote->level >= LEVEL_ROWS;
    return source;
}

void source_fail_type(const struct source *source, const struct column *column)
{
    Oid id = source->table->id;

    ereport(ERROR, errcode(ERRCODE_FDW_INVALID_DATA_TYPE),
            errmsg("\"%s\" of table \"%s\" is not of type %s in Millrace", column->name,
                   source->table->name, format_type_be(column->type)),
            errhint("Run DROP FOREIGN TABLE %s CASCADE, and then CALL millrace.refresh().",
                    quote_qualified_identifier(get_namespace_name(get_rel_namespace(id)),
                                               get_rel_name(id))));
}

char *source_reference(const struct source *source, const struct column *column)
{
    if (bms_is_member(column->number, source->changed))
        source_fail_type(source, column);
    return psprintf("%s::%s", strings_quote_name(column->name),
                    column->kind == COLUMN_TAG ? "tag" : "field");
}

/* A regular expression sees each byte of invalid UTF-8 as U+FFFD. */
static bool has_invalid_value(struct source *source, const struct column *tag)
{
    remote_start(source->remote,
                 psprintf("SHOW TAG VALUES FROM %s WITH KEY = %s WHERE %s =~ /\\x{FFFD}/ LIMIT 1",
                          strings_quote_name(source->table->name), strings_quote_name(tag->name),
                          source_reference(source, tag)),
                 NULL);
    return remote_next(source->remote);
}

bool source_is_utf8(struct source *source, const struct column *tag)
{
    if (!bms_is_member(tag->number, source->probed)) {
        MemoryContext outer = MemoryContextSwitchTo(source->memory);

        if (has_invalid_value(source, tag))
            source->mixed = bms_add_member(source->mixed, tag->number);
        source->probed = bms_add_member(source->probed, tag->number);
        MemoryContextSwitchTo(outer);
    }
    return !bms_is_member(tag->number, source->mixed);
}
