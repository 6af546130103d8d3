#include "client/postgresql/nodes.h"

#include <catalog/pg_type.h>
#include <nodes/makefuncs.h>
#include <nodes/nodeFuncs.h>
#include <utils/lsyscache.h>

/* Taking a longer list apart, branch by branch, would slow down the planner. */
enum { BRANCHES_MAX = 64 };

Expr *nodes_int8(int64 value)
{
    return &makeConst(INT8OID, -1, InvalidOid, sizeof value, Int64GetDatum(value), false,
                      FLOAT8PASSBYVAL)
                ->xpr;
}

Expr *nodes_float8(double value)
{
    return &makeConst(FLOAT8OID, -1, InvalidOid, sizeof value, Float8GetDatum(value), false,
                      FLOAT8PASSBYVAL)
                ->xpr;
}

Expr *nodes_call(Oid function, Expr *first, Expr *second)
{
    return &makeFuncExpr(function, get_func_rettype(function),
                         second != NULL ? list_make2(first, second) : list_make1(first), InvalidOid,
                         InvalidOid, COERCE_EXPLICIT_CALL)
                ->xpr;
}

Expr *nodes_is_present(Expr *value)
{
    NullTest *test = makeNode(NullTest);

    test->arg = value;
    test->nulltesttype = IS_NOT_NULL;
    test->location = -1;
    return &test->xpr;
}

Expr *nodes_coalesce(Expr *value, Expr *otherwise)
{
    CoalesceExpr *coalesce = makeNode(CoalesceExpr);

    coalesce->coalescetype = exprType((Node *)otherwise);
    coalesce->coalescecollid = exprCollation((Node *)otherwise);
    coalesce->args = list_make2(value, otherwise);
    coalesce->location = -1;
    return &coalesce->xpr;
}

Expr *nodes_choice(Expr *condition, Expr *value, Expr *otherwise)
{
    CaseExpr *choice = makeNode(CaseExpr);
    CaseWhen *branch = makeNode(CaseWhen);

    branch->expr = condition;
    branch->result = value;
    branch->location = choice->location = -1;
    choice->casetype = exprType((Node *)value);
    choice->casecollid = exprCollation((Node *)value);
    choice->args = list_make1(branch);
    choice->defresult = otherwise != NULL
                            ? otherwise
                            : &makeNullConst(choice->casetype, -1, choice->casecollid)->xpr;
    return &choice->xpr;
}

static bool has_case(Node *node, void *ctx)
{
    return node != NULL && (IsA(node, CaseExpr) || expression_tree_walker(node, has_case, ctx));
}

/* `CASE subject WHEN value` compares a stand-in for the subject. Returns NULL for other forms.
 * Every branch repeats the subject, so a CASE within it would make the plan grow exponentially. */
static Expr *spell_out(Expr *subject, const Expr *condition)
{
    OpExpr *comparison;

    if (!IsA(condition, OpExpr) || has_case((Node *)subject, NULL))
        return NULL;
    comparison = copyObjectImpl(condition);
    if (list_length(comparison->args) != 2 || !IsA(linitial(comparison->args), CaseTestExpr))
        return NULL;
    linitial(comparison->args) = subject;
    return &comparison->xpr;
}

static bool split_case(const CaseExpr *choice, Expr **ret_condition, Expr **ret_value,
                       Expr **ret_otherwise)
{
    const CaseWhen *branch = linitial(choice->args);
    Expr *condition = choice->arg != NULL ? spell_out(choice->arg, branch->expr) : branch->expr;
    CaseExpr *rest = makeNode(CaseExpr);

    if (condition == NULL || list_length(choice->args) > BRANCHES_MAX)
        return false;
    *rest = *choice;
    rest->args = list_copy_tail(choice->args, 1);
    *ret_condition = condition;
    *ret_value = branch->result;
    *ret_otherwise = rest->args != NIL ? &rest->xpr : choice->defresult;
    return true;
}

bool nodes_split_choice(Expr *node, Expr **ret_condition, Expr **ret_value, Expr **ret_otherwise)
{
    CoalesceExpr *rest;

    if (IsA(node, CaseExpr))
        return split_case((const CaseExpr *)node, ret_condition, ret_value, ret_otherwise);
    if (!IsA(node, CoalesceExpr))
        return false;
    rest = copyObjectImpl(node);
    if (list_length(rest->args) < 2 || list_length(rest->args) > BRANCHES_MAX ||
        !IsA(linitial(rest->args), Var))
        return false;
    *ret_value = linitial(rest->args);
    *ret_condition = nodes_is_present(*ret_value);
    rest->args = list_delete_first(rest->args);
    *ret_otherwise = list_length(rest->args) > 1 ? &rest->xpr : linitial(rest->args);
    return true;
}
