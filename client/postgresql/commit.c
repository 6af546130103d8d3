#include "client/postgresql/commit.h"

#include <access/xact.h>
#include <executor/spi.h>
#include <tcop/pquery.h>
#include <utils/lsyscache.h>

/* Whether the client's statement calls a procedure in the same schema as this one. */
static bool is_called_by_client(Oid procedure)
{
    const Node *statement;

    if (ActivePortal == NULL || list_length(ActivePortal->stmts) != 1)
        return false;
    statement = linitial_node(PlannedStmt, ActivePortal->stmts)->utilityStmt;
    return statement != NULL && IsA(statement, CallStmt) &&
           get_func_namespace(((const CallStmt *)statement)->funcexpr->funcid) ==
               get_func_namespace(procedure);
}

Datum commit_if_allowed(FunctionCallInfo fcinfo)
{
    const Node *call = fcinfo->context;

    if (call == NULL || !IsA(call, CallContext) || ((const CallContext *)call)->atomic ||
        IsSubTransaction() || !is_called_by_client(fcinfo->flinfo->fn_oid))
        PG_RETURN_VOID();
    if (SPI_connect_ext(SPI_OPT_NONATOMIC) != SPI_OK_CONNECT)
        elog(ERROR, "cannot connect to SPI");
    SPI_commit();
    (void)SPI_finish();
    PG_RETURN_VOID();
}
