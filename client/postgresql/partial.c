#include "client/postgresql/partial.h"

#include <catalog/namespace.h>
#include <catalog/pg_type.h>
#include <libpq/pqformat.h>
#include <utils/array.h>
#include <utils/float.h>
#include <utils/fmgroids.h>
#include <utils/fmgrprotos.h>
#include <utils/lsyscache.h>

#include "client/postgresql/selector.h"
#include "client/postgresql/zone.h"

static const struct {
    Oid function;
    enum partial_kind kind;
} BUILT_IN[] = {
    {F_COUNT_ANY, PARTIAL_COUNT},     {F_SUM_FLOAT8, PARTIAL_SUM},      {F_SUM_INT8, PARTIAL_SUM},
    {F_SUM_NUMERIC, PARTIAL_SUM},     {F_AVG_FLOAT8, PARTIAL_MEAN},     {F_AVG_INT8, PARTIAL_MEAN},
    {F_AVG_NUMERIC, PARTIAL_MEAN},    {F_MIN_FLOAT8, PARTIAL_MIN},      {F_MIN_INT8, PARTIAL_MIN},
    {F_MIN_NUMERIC, PARTIAL_MIN},     {F_MIN_TIMESTAMPTZ, PARTIAL_MIN}, {F_MIN_TEXT, PARTIAL_MIN},
    {F_BOOL_AND, PARTIAL_MIN},        {F_EVERY, PARTIAL_MIN},           {F_MAX_FLOAT8, PARTIAL_MAX},
    {F_MAX_INT8, PARTIAL_MAX},        {F_MAX_NUMERIC, PARTIAL_MAX},     {F_MAX_TEXT, PARTIAL_MAX},
    {F_MAX_TIMESTAMPTZ, PARTIAL_MAX}, {F_BOOL_OR, PARTIAL_MAX},
};

List *partial_all_columns(const struct table *table)
{
    List *outputs = NIL;

    for (int i = 1; i <= table->column_count; i++) {
        struct output output = {.position = i - 1, .column = &table->columns[i]};

        if (output.column->kind != COLUMN_DROPPED)
            outputs = lappend(outputs, memcpy(palloc(sizeof output), &output, sizeof output));
    }
    return outputs;
}

/* ---- Calls ---- */

static Expr *argument(const Aggref *call, int at)
{
    return list_nth_node(TargetEntry, call->args, at)->expr;
}

static bool counts_rows(const Aggref *call)
{
    return call->aggfnoid == F_COUNT_ ||
           (call->aggfnoid == F_COUNT_ANY && IsA(argument(call, 0), Const) &&
            !((const Const *)argument(call, 0))->constisnull);
}

static enum partial_kind find_kind(const struct scope *scope, const Aggref *call)
{
    const char *name;

    for (size_t i = 0; i < lengthof(BUILT_IN); i++) {
        if (BUILT_IN[i].function == call->aggfnoid)
            return BUILT_IN[i].kind;
    }
    if (list_length(call->args) != 2 || call->aggtranstype != BYTEAOID ||
        !zone_is_time(scope, argument(call, 1)) ||
        get_func_namespace(call->aggfnoid) != get_namespace_oid("millrace", true))
        return PARTIAL_NONE;
    name = get_func_name(call->aggfnoid);
    if (strcmp(name, "first") == 0)
        return PARTIAL_FIRST;
    return strcmp(name, "last") == 0 ? PARTIAL_LAST : PARTIAL_NONE;
}

/* Millrace has no order of text, but a tag has only one value within a group. */
static bool is_computable(enum partial_kind kind, const struct column *column)
{
    if (kind == PARTIAL_MIN || kind == PARTIAL_MAX)
        return column->kind != COLUMN_FIELD || column->type != TEXTOID;
    return kind == PARTIAL_COUNT || column->kind == COLUMN_FIELD;
}

bool partial_parse(const struct scope *scope, const Aggref *call, struct output *output)
{
    if (call->aggdistinct != NIL || call->aggorder != NIL || call->aggfilter != NULL)
        return false;
    if (counts_rows(call)) {
        output->kind = PARTIAL_COUNT;
        output->column = &table_time;
        return true;
    }
    output->kind = find_kind(scope, call);
    output->column = output->kind != PARTIAL_NONE ? scope_column(scope, argument(call, 0)) : NULL;
    return output->column != NULL && is_computable(output->kind, output->column);
}

/* ---- States ---- */

/* The third element is the sum of squared deviations, which the mean does not use. It is NaN
 * because PostgreSQL reports an overflow if it becomes infinite, as after an infinite sum. */
static Datum float_mean_state(const struct partial *partial)
{
    Datum state[] = {Float8GetDatum((double)partial->count), partial->value,
                     Float8GetDatum(get_float8_nan())};

    return PointerGetDatum(construct_array(state, lengthof(state), FLOAT8OID, sizeof(float8),
                                           FLOAT8PASSBYVAL, TYPALIGN_DOUBLE));
}

/* A sum and a mean share this state, so it always has the count. It is what PostgreSQL's
 * int8_avg_serialize or numeric_avg_serialize would write. */
static Datum integer_sum_state(Oid type, const struct partial *partial)
{
    bytea *sent = DatumGetByteaP(DirectFunctionCall1(numeric_send, partial->value));
    StringInfoData sum = {.data = VARDATA(sent), .len = (int)VARSIZE(sent) - VARHDRSZ}, out;

    pq_begintypsend(&out);
    pq_sendint64(&out, (uint64)partial->count);
    /* The number of digits, the weight, the sign and the scale have 32 bits here. */
    for (int i = 0; i < 4; i++)
        pq_sendint32(&out, pq_getmsgint(&sum, 2));
    pq_sendbytes(&out, sum.data + sum.cursor, sum.len - sum.cursor);
    if (type == NUMERICOID) {
        pq_sendint32(&out, 0);                      /* The greatest scale. */
        pq_sendint64(&out, (uint64)partial->count); /* The values of that scale. */
        for (int i = 0; i < 3; i++)
            pq_sendint64(&out, 0); /* Those that are NaN or infinite. */
    }
    return PointerGetDatum(pq_endtypsend(&out));
}

Datum partial_state(const struct output *output, const struct partial *partial)
{
    Oid type = output->column->type;

    switch (output->kind) {
    case PARTIAL_COUNT:
        return Int64GetDatum(partial->count);
    case PARTIAL_SUM:
        return type == FLOAT8OID ? partial->value : integer_sum_state(type, partial);
    case PARTIAL_MEAN:
        return type == FLOAT8OID ? float_mean_state(partial) : integer_sum_state(type, partial);
    case PARTIAL_FIRST:
    case PARTIAL_LAST:
        return selector_state(partial->time, partial->value, type);
    default:
        return partial->value;
    }
}
