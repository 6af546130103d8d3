#include "client/postgresql/influxql.h"

#include <access/genam.h>
#include <access/htup_details.h>
#include <access/table.h>
#include <catalog/pg_type.h>
#include <foreign/foreign.h>
#include <funcapi.h>
#include <storage/lmgr.h>
#include <utils/array.h>
#include <utils/builtins.h>
#include <utils/jsonb.h>
#include <utils/lsyscache.h>
#include <utils/memutils.h>

#include "client/postgresql/cells.h"
#include "client/postgresql/strings.h"

enum { ARGUMENT_STATEMENT, ARGUMENT_PARAMS, ARGUMENT_SERVER };

/* ---- The server ---- */

static Oid find_only_server(Oid wrapper)
{
    Relation catalog = table_open(ForeignServerRelationId, AccessShareLock);
    SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
    List *servers = NIL;
    HeapTuple tuple;

    while ((tuple = systable_getnext(scan)) != NULL) {
        const FormData_pg_foreign_server *server = (const void *)GETSTRUCT(tuple);

        if (server->srvfdw == wrapper)
            servers = lappend_oid(servers, server->oid);
    }
    systable_endscan(scan);
    table_close(catalog, AccessShareLock);
    if (list_length(servers) != 1)
        ereport(ERROR, errcode(ERRCODE_UNDEFINED_OBJECT),
                errmsg("this database has %d Millrace servers", list_length(servers)),
                errhint("Call millrace.attach, or name one with server => 'NAME'."));
    return linitial_oid(servers);
}

/* The options of another wrapper's server have not passed this wrapper's validator. */
static void check_wrapper(const ForeignServer *server)
{
    if (server->fdwid != get_foreign_data_wrapper_oid("millrace", false))
        ereport(ERROR, errcode(ERRCODE_WRONG_OBJECT_TYPE),
                errmsg("\"%s\" is not a Millrace server", server->servername));
}

static Oid choose_server(FunctionCallInfo fcinfo)
{
    Oid wrapper = get_foreign_data_wrapper_oid("millrace", false);
    const ForeignServer *server =
        PG_ARGISNULL(ARGUMENT_SERVER)
            ? GetForeignServer(find_only_server(wrapper))
            : GetForeignServerByName(NameStr(*PG_GETARG_NAME(ARGUMENT_SERVER)), false);
    AclResult usage = compat_server_usage(server->serverid);

    check_wrapper(server);
    if (usage != ACLCHECK_OK)
        aclcheck_error(usage, OBJECT_FOREIGN_SERVER, server->servername);
    return server->serverid;
}

/* ---- Records ---- */

static int find_column(const struct remote *remote, const char *name)
{
    int count = (int)remote->schema.n_children, index = cells_find(remote, name, 0, count);
    List *names = NIL;

    if (index >= 0)
        return index;
    for (int i = 0; i < count; i++)
        names = lappend(names, strings_message(remote->schema.children[i]->name));
    ereport(ERROR, errcode(ERRCODE_UNDEFINED_COLUMN),
            errmsg("the result has no column \"%s\"", name),
            errhint("Its columns are: %s.", strings_join(names, ", ")));
}

/* Any other type than the column's own is reached through text, which also checks domains. */
static Datum convert(const struct cells *cells, int64 row, AttInMetadata *record, int at)
{
    const FormData_pg_attribute *attribute = TupleDescAttr(record->tupdesc, at);
    char *string = NULL;

    if (!cells_is_null(cells, row)) {
        Datum value = cells_value(cells, row);
        bool is_varlena;
        Oid output;

        if (cells->type == attribute->atttypid && attribute->atttypmod < 0)
            return value;
        getTypeOutputInfo(cells->type, &output, &is_varlena);
        string = OidOutputFunctionCall(output, value);
    }
    return InputFunctionCall(&record->attinfuncs[at], string, record->attioparams[at],
                             record->atttypmods[at]);
}

static void store_batch(const struct remote *remote, AttInMetadata *record, Tuplestorestate *store)
{
    int count = record->tupdesc->natts;
    struct cells *columns = palloc((size_t)count * sizeof *columns);
    Datum *values = palloc((size_t)count * sizeof *values);
    bool *nulls = palloc((size_t)count * sizeof *nulls);

    for (int i = 0; i < count; i++)
        columns[i] = cells_bind(
            remote, find_column(remote, NameStr(TupleDescAttr(record->tupdesc, i)->attname)));
    for (int64 row = 0; row < remote->batch.length; row++) {
        for (int i = 0; i < count; i++) {
            nulls[i] = cells_is_null(&columns[i], row);
            values[i] = convert(&columns[i], row, record, i);
        }
        tuplestore_putvalues(store, record->tupdesc, values, nulls);
    }
}

Datum influxql_records(FunctionCallInfo fcinfo)
{
    const ReturnSetInfo *result = (const ReturnSetInfo *)fcinfo->resultinfo;
    struct remote *remote = remote_new(choose_server(fcinfo), GetUserId());
    MemoryContext batch_memory =
        AllocSetContextCreate(CurrentMemoryContext, "Millrace batch", ALLOCSET_DEFAULT_SIZES);
    const char *params = NULL;
    AttInMetadata *record;

    InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
    if (PG_ARGISNULL(ARGUMENT_STATEMENT))
        return 0;
    if (!PG_ARGISNULL(ARGUMENT_PARAMS))
        params = JsonbToCString(NULL, &PG_GETARG_JSONB_P(ARGUMENT_PARAMS)->root, 0);
    record = TupleDescGetAttInMetadata(result->setDesc);
    remote->reports_warnings = true;
    remote_start(remote, text_to_cstring(PG_GETARG_TEXT_PP(ARGUMENT_STATEMENT)), params);
    while (remote_next(remote)) {
        MemoryContext outer = MemoryContextSwitchTo(batch_memory);

        store_batch(remote, record, result->setResult);
        MemoryContextSwitchTo(outer);
        MemoryContextReset(batch_memory);
    }
    remote_stop(remote);
    return 0;
}

/* ---- Tags ---- */

struct source *influxql_open(Oid id)
{
    Oid user = GetUserId();

    LockRelationOid(id, AccessShareLock);
    if (get_rel_relkind(id) != RELKIND_FOREIGN_TABLE)
        ereport(ERROR, errcode(ERRCODE_WRONG_OBJECT_TYPE), errmsg("expected a foreign table"));
    check_wrapper(GetForeignServer(GetForeignTable(id)->serverid));
    if (pg_class_aclcheck(id, user, ACL_SELECT) != ACLCHECK_OK &&
        pg_attribute_aclcheck_all(id, user, ACL_SELECT, ACLMASK_ANY) != ACLCHECK_OK)
        aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FOREIGN_TABLE, get_rel_name(id));
    return source_open(table_describe(id), user);
}

Datum influxql_tags(FunctionCallInfo fcinfo)
{
    ArrayBuildState *names = initArrayResult(TEXTOID, CurrentMemoryContext, false);
    List *tags = source_list_tags(influxql_open(PG_GETARG_OID(0)));
    ListCell *cell;

    foreach (cell, tags)
        accumArrayResult(names, CStringGetTextDatum(lfirst(cell)), false, TEXTOID,
                         CurrentMemoryContext);
    return makeArrayResult(names, CurrentMemoryContext);
}
