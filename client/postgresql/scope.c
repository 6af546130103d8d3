#include "client/postgresql/scope.h"

#include <optimizer/clauses.h>
#include <optimizer/optimizer.h>
#include <utils/lsyscache.h>

#define ALL_LEAVES (PVC_INCLUDE_AGGREGATES | PVC_RECURSE_WINDOWFUNCS | PVC_INCLUDE_PLACEHOLDERS)

/* Returns NULL unless the node is a column, a system column or the whole row of the table. */
static const Var *own_var(const struct scope *scope, const Node *node)
{
    while (node != NULL && IsA(node, RelabelType))
        node = (const Node *)((const RelabelType *)node)->arg;
    if (node != NULL && IsA(node, Var) && ((const Var *)node)->varno == INDEX_VAR)
        node = (const Node *)list_nth_node(TargetEntry, scope->scan_list,
                                           ((const Var *)node)->varattno - 1)
                   ->expr;
    if (node == NULL || !IsA(node, Var) || ((const Var *)node)->varno != scope->relation)
        return NULL;
    return (const Var *)node;
}

const struct column *scope_column(const struct scope *scope, const void *node)
{
    const Var *var = own_var(scope, node);

    return var != NULL && var->varattno > 0 ? &scope->table->columns[var->varattno] : NULL;
}

bool scope_is(const struct scope *scope, const void *node, enum column_kind kind)
{
    const struct column *column = scope_column(scope, node);

    return column != NULL && column->kind == kind;
}

Bitmapset *scope_columns(const struct scope *scope, const void *node)
{
    List *leaves = pull_var_clause((Node *)node, PVC_INCLUDE_AGGREGATES | PVC_RECURSE_PLACEHOLDERS);
    Bitmapset *columns = NULL;
    ListCell *cell;

    foreach (cell, leaves) {
        const Var *var = own_var(scope, lfirst(cell));

        if (var != NULL && var->varattno > 0)
            columns = bms_add_member(columns, var->varattno);
        else if (var != NULL && var->varattno == 0)
            columns = bms_add_range(columns, 1, scope->table->column_count);
    }
    return columns;
}

bool scope_has_field(const struct scope *scope, const void *node)
{
    Bitmapset *columns = scope_columns(scope, node);

    for (int i = -1; (i = bms_next_member(columns, i)) >= 0;) {
        if (scope->table->columns[i].kind == COLUMN_FIELD)
            return true;
    }
    return false;
}

bool scope_is_literal(const void *node)
{
    while (IsA(node, RelabelType))
        node = ((const RelabelType *)node)->arg;
    return IsA(node, Const) ||
           (IsA(node, Param) && ((const Param *)node)->paramkind == PARAM_EXTERN);
}

Oid scope_call(const void *node, List **ret_args)
{
    *ret_args = NIL;
    if (IsA(node, FuncExpr)) {
        *ret_args = ((const FuncExpr *)node)->args;
        return ((const FuncExpr *)node)->funcid;
    }
    if (!IsA(node, OpExpr))
        return InvalidOid;
    *ret_args = ((const OpExpr *)node)->args;
    return get_opcode(((const OpExpr *)node)->opno);
}

/* A subplan could hide a volatile function, and must not be initialized twice. */
bool scope_is_repeatable(const void *node)
{
    return !contain_volatile_functions((Node *)node) && !contain_subplans((Node *)node);
}

bool scope_operand(const struct scope *scope, void *node, struct operand *ret_operand)
{
    List *leaves = pull_var_clause(node, ALL_LEAVES);
    ListCell *cell;

    foreach (cell, leaves) {
        if (!IsA(lfirst(cell), Var) || own_var(scope, lfirst(cell)) != NULL)
            return false;
    }
    if (!scope_is_repeatable(node))
        return false;
    *ret_operand = (struct operand){.expr = node};
    return true;
}

bool scope_evaluate(struct operand *operand, PlanState *scan, Datum *ret_value)
{
    bool is_null;
    Datum value;

    if (operand->state == NULL) {
        MemoryContext outer = MemoryContextSwitchTo(scan->state->es_query_cxt);

        operand->state = ExecInitExpr(operand->expr, scan);
        MemoryContextSwitchTo(outer);
    }
    value = ExecEvalExprSwitchContext(operand->state, scan->ps_ExprContext, &is_null);
    if (!is_null)
        *ret_value = value;
    return !is_null;
}
