#include "client/postgresql/selector.h"

#include <utils/datum.h>
#include <utils/lsyscache.h>
#include <utils/timestamp.h>

static Datum make_state(TimestampTz time, Datum value, Oid type)
{
    int16 length;
    bool by_value;
    size_t size;
    bytea *state;
    char *at;

    get_typlenbyval(type, &length, &by_value);
    if (length == -1)
        value = PointerGetDatum(PG_DETOAST_DATUM(value));
    size = VARHDRSZ + sizeof time + datumEstimateSpace(value, false, by_value, length);
    state = palloc(size);
    SET_VARSIZE(state, size);
    memcpy(VARDATA(state), &time, sizeof time);
    at = VARDATA(state) + sizeof time;
    datumSerialize(value, false, by_value, length, &at);
    return PointerGetDatum(state);
}

static char *state_data(FunctionCallInfo fcinfo, int argument)
{
    bytea *state;

    if (!AggCheckCallContext(fcinfo, NULL))
        elog(ERROR, "a part of millrace.first or millrace.last was called outside an aggregate");
    state = PG_GETARG_BYTEA_PP(argument);
    return VARDATA_ANY(state);
}

static TimestampTz state_time(FunctionCallInfo fcinfo, int argument)
{
    TimestampTz time;

    memcpy(&time, state_data(fcinfo, argument), sizeof time);
    return time;
}

static bool replaces(FunctionCallInfo fcinfo, TimestampTz time, bool keeps_last)
{
    return keeps_last ? time >= state_time(fcinfo, 0) : time < state_time(fcinfo, 0);
}

static Datum add(FunctionCallInfo fcinfo, bool keeps_last)
{
    if (!PG_ARGISNULL(1) && !PG_ARGISNULL(2) &&
        (PG_ARGISNULL(0) || replaces(fcinfo, PG_GETARG_TIMESTAMPTZ(2), keeps_last)))
        return make_state(PG_GETARG_TIMESTAMPTZ(2), PG_GETARG_DATUM(1),
                          get_fn_expr_argtype(fcinfo->flinfo, 1));
    fcinfo->isnull = PG_ARGISNULL(0);
    return PG_GETARG_DATUM(0);
}

Datum selector_first_add(FunctionCallInfo fcinfo)
{
    return add(fcinfo, false);
}

Datum selector_last_add(FunctionCallInfo fcinfo)
{
    return add(fcinfo, true);
}

Datum selector_first_combine(FunctionCallInfo fcinfo)
{
    return PG_GETARG_DATUM(replaces(fcinfo, state_time(fcinfo, 1), false) ? 1 : 0);
}

Datum selector_last_combine(FunctionCallInfo fcinfo)
{
    return PG_GETARG_DATUM(replaces(fcinfo, state_time(fcinfo, 1), true) ? 1 : 0);
}

Datum selector_value(FunctionCallInfo fcinfo)
{
    char *at;

    if (PG_ARGISNULL(0))
        PG_RETURN_NULL();
    at = state_data(fcinfo, 0) + sizeof(TimestampTz);
    return datumRestore(&at, &fcinfo->isnull);
}
