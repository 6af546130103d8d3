#include "client/postgresql/partial.h"

#include <catalog/namespace.h>
#include <catalog/pg_aggregate.h>
#include <catalog/pg_type.h>
#include <nodes/makefuncs.h>
#include <nodes/nodeFuncs.h>
#include <utils/fmgroids.h>
#include <utils/lsyscache.h>

#include "client/postgresql/nodes.h"
#include "client/postgresql/zone.h"

/* The sum of float4 is missing, because PostgreSQL rounds it to that type after every row. */
static const struct {
    Oid function;
    enum partial_kind kind;
    Oid type; /* That of its argument. */
} BUILT_IN[] = {
    {F_COUNT_, PARTIAL_COUNT, InvalidOid},    {F_COUNT_ANY, PARTIAL_COUNT, InvalidOid},
    {F_SUM_FLOAT8, PARTIAL_SUM, FLOAT8OID},   {F_SUM_INT2, PARTIAL_SUM, INT2OID},
    {F_SUM_INT4, PARTIAL_SUM, INT4OID},       {F_SUM_INT8, PARTIAL_SUM, INT8OID},
    {F_SUM_NUMERIC, PARTIAL_SUM, NUMERICOID}, {F_AVG_FLOAT8, PARTIAL_MEAN, FLOAT8OID},
    {F_AVG_INT2, PARTIAL_MEAN, INT2OID},      {F_AVG_INT4, PARTIAL_MEAN, INT4OID},
    {F_AVG_INT8, PARTIAL_MEAN, INT8OID},      {F_AVG_NUMERIC, PARTIAL_MEAN, NUMERICOID},
    {F_MIN_FLOAT8, PARTIAL_MIN, FLOAT8OID},   {F_MIN_INT8, PARTIAL_MIN, INT8OID},
    {F_MIN_NUMERIC, PARTIAL_MIN, NUMERICOID}, {F_MIN_TIMESTAMPTZ, PARTIAL_MIN, TIMESTAMPTZOID},
    {F_BOOL_AND, PARTIAL_MIN, BOOLOID},       {F_EVERY, PARTIAL_MIN, BOOLOID},
    {F_MAX_FLOAT8, PARTIAL_MAX, FLOAT8OID},   {F_MAX_INT8, PARTIAL_MAX, INT8OID},
    {F_MAX_NUMERIC, PARTIAL_MAX, NUMERICOID}, {F_MAX_TIMESTAMPTZ, PARTIAL_MAX, TIMESTAMPTZOID},
    {F_BOOL_OR, PARTIAL_MAX, BOOLOID},
};

/* ---- For the planner ---- */

enum partial_kind partial_kind_of(const struct scope *scope, const Aggref *call)
{
    const char *name;

    for (size_t i = 0; i < lengthof(BUILT_IN); i++) {
        if (BUILT_IN[i].function == call->aggfnoid)
            return BUILT_IN[i].kind;
    }
    if (list_length(call->args) != 2 || !zone_is_time(scope, partial_argument(call, 1)) ||
        get_func_namespace(call->aggfnoid) != get_namespace_oid("millrace", true))
        return PARTIAL_NONE;
    name = get_func_name(call->aggfnoid);
    if (strcmp(name, "first") == 0)
        return PARTIAL_FIRST;
    return strcmp(name, "last") == 0 ? PARTIAL_LAST : PARTIAL_NONE;
}

Oid partial_type(enum partial_kind kind, Oid type)
{
    if (kind == PARTIAL_COUNT)
        return INT8OID;
    if (kind == PARTIAL_SUM)
        return type == FLOAT8OID ? type : NUMERICOID;
    return kind >= PARTIAL_FIRST_TIME ? TIMESTAMPTZOID : type;
}

bool partial_is_computable(const struct scope *scope, enum partial_kind kind, Expr *operand)
{
    const struct column *column = scope_column(scope, operand);

    if (column == NULL)
        return formula_parse(scope, operand) != NULL;
    if (column->kind == COLUMN_TAG)
        return false;
    if (kind == PARTIAL_COUNT)
        return true;
    if (column->type != exprType((Node *)operand))
        return false;
    if (kind == PARTIAL_MIN || kind == PARTIAL_MAX)
        return column->type != TEXTOID; /* Millrace has no order of text. */
    return column->kind == COLUMN_FIELD;
}

Aggref *partial_call(Oid function, Oid type, List *arguments, Expr *filter)
{
    Aggref *call = makeNode(Aggref);
    ListCell *cell;

    call->aggfnoid = function;
    call->aggtype = type;
    call->aggfilter = filter;
    call->aggstar = arguments == NIL;
    call->aggkind = AGGKIND_NORMAL;
    call->aggsplit = AGGSPLIT_SIMPLE;
    call->location = -1;
    foreach (cell, arguments) {
        AttrNumber number = (AttrNumber)(foreach_current_index(cell) + 1);

        call->aggargtypes = lappend_oid(call->aggargtypes, exprType(lfirst(cell)));
        call->args = lappend(call->args, makeTargetEntry(lfirst(cell), number, NULL, false));
    }
    return call;
}

static Oid find_function(enum partial_kind kind, Oid type)
{
    for (size_t i = 0; i < lengthof(BUILT_IN); i++) {
        if (BUILT_IN[i].kind == kind && BUILT_IN[i].type == type)
            return BUILT_IN[i].function;
    }
    elog(ERROR, "there is no partial aggregate of kind %d for type %u", kind, type);
}

static Expr *describe_test(Expr *condition)
{
    BooleanTest *test = makeNode(BooleanTest);

    test->arg = condition;
    test->booltesttype = IS_TRUE;
    test->location = -1;
    return &test->xpr;
}

Expr *partial_describe(enum partial_kind kind, Expr *operand, const Aggref *call)
{
    Oid type = operand != NULL ? exprType((Node *)operand) : InvalidOid;
    Aggref *selector;

    switch (kind) {
    case PARTIAL_TEST:
        return describe_test(operand);
    case PARTIAL_COUNT:
        return &partial_call(operand != NULL ? F_COUNT_ANY : F_COUNT_, INT8OID,
                             operand != NULL ? list_make1(operand) : NIL, NULL)
                    ->xpr;
    case PARTIAL_FIRST:
    case PARTIAL_LAST:
        selector = partial_call(call->aggfnoid, type,
                                list_make2(operand, partial_argument(call, 1)), NULL);
        selector->aggcollid = exprCollation((Node *)operand);
        return &selector->xpr;
    case PARTIAL_FIRST_TIME:
    case PARTIAL_LAST_TIME:
        return &partial_call(kind == PARTIAL_FIRST_TIME ? F_MIN_TIMESTAMPTZ : F_MAX_TIMESTAMPTZ,
                             TIMESTAMPTZOID, list_make1(partial_argument(call, 1)),
                             nodes_is_present(operand))
                    ->xpr;
    default:
        return &partial_call(find_function(kind, type), partial_type(kind, type),
                             list_make1(operand), NULL)
                    ->xpr;
    }
}

/* ---- For the executor ---- */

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

/* The reverse of partial_describe(). */
static struct output parse_output(const struct scope *scope, Expr *expr)
{
    struct output output = {0};

    if (IsA(expr, BooleanTest))
        return (struct output){.kind = PARTIAL_TEST, .test = ((BooleanTest *)expr)->arg};
    if (IsA(expr, Aggref)) {
        const Aggref *call = (const Aggref *)expr;

        if (call->aggstar)
            return (struct output){.kind = PARTIAL_COUNT, .column = &table_time};
        output.kind = partial_kind_of(scope, call);
        expr = partial_argument(call, 0);
        if (call->aggfilter != NULL) {
            output.kind = output.kind == PARTIAL_MIN ? PARTIAL_FIRST_TIME : PARTIAL_LAST_TIME;
            expr = castNode(NullTest, call->aggfilter)->arg;
        }
    }
    output.column = scope_column(scope, expr);
    output.formula = output.column == NULL ? formula_parse(scope, expr) : NULL;
    if (output.column == NULL && output.formula == NULL)
        elog(ERROR, "the plan has an aggregate that Millrace cannot compute");
    return output;
}

List *partial_scan_list(const struct scope *scope)
{
    List *outputs = NIL;
    ListCell *cell;

    foreach (cell, scope->scan_list) {
        struct output *output = palloc(sizeof *output);

        *output = parse_output(scope, lfirst_node(TargetEntry, cell)->expr);
        output->position = foreach_current_index(cell);
        outputs = lappend(outputs, output);
    }
    return outputs;
}
