#include "client/postgresql/commit.h"

#include <access/xact.h>
#include <executor/spi.h>

Datum commit_if_allowed(FunctionCallInfo fcinfo)
{
    const Node *call = fcinfo->context;

    if (call == NULL || !IsA(call, CallContext) || ((const CallContext *)call)->atomic ||
        IsSubTransaction())
        PG_RETURN_VOID();
    if (SPI_connect_ext(SPI_OPT_NONATOMIC) != SPI_OK_CONNECT)
        elog(ERROR, "cannot connect to SPI");
    SPI_commit();
    (void)SPI_finish();
    PG_RETURN_VOID();
}
