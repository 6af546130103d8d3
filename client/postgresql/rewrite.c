#include "client/postgresql/rewrite.h"

#include <catalog/pg_aggregate.h>
#include <catalog/pg_type.h>
#include <nodes/makefuncs.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <optimizer/placeholder.h>
#include <utils/fmgroids.h>
#include <utils/numeric.h>
#include <utils/syscache.h>

#include "client/postgresql/bins.h"
#include "client/postgresql/nodes.h"
#include "client/postgresql/partial.h"
#include "client/postgresql/split.h"

/* Return what the scan computes for a group, or else `of_row`. */
static Expr *from_scan(struct rewrite *rewrite, Expr *description, Expr *of_row)
{
    PlaceHolderVar *placeholder;
    ListCell *cell;

    description = compat_below_joins(rewrite->root, description);
    foreach (cell, rewrite->placeholders) {
        if (equal(lfirst_node(PlaceHolderVar, cell)->phexpr, description))
            return nodes_coalesce(lfirst(cell), of_row);
    }
    placeholder = make_placeholder_expr(rewrite->root, description,
                                        bms_make_singleton(rewrite->scope.relation));
    rewrite->placeholders = lappend(rewrite->placeholders, placeholder);
    return nodes_coalesce(&placeholder->xpr, of_row);
}

/* ---- Uniform expressions ---- */

/* A pass that replaces the tests in an expression. */
struct pass {
    struct rewrite *rewrite;
    bool is_trial; /* They become constants, so that the rest can be proved. */
};

static Node *replace_in_value(Node *node, void *pass);

static Expr *replace_test(struct pass *pass, Expr *test)
{
    if (pass->is_trial)
        return (Expr *)makeBoolConst(true, false);
    return from_scan(pass->rewrite, partial_describe(PARTIAL_TEST, test, NULL), test);
}

/* The result is true where the condition is, but it may confuse false and null. */
static Expr *replace_in_condition(struct pass *pass, Expr *condition)
{
    List *operands = NIL;
    ListCell *cell;

    if (split_is_test(&pass->rewrite->scope, condition))
        return replace_test(pass, condition);
    if (!is_andclause(condition) && !is_orclause(condition))
        return (Expr *)replace_in_value((Node *)condition, pass);
    foreach (cell, ((BoolExpr *)condition)->args)
        operands = lappend(operands, replace_in_condition(pass, lfirst(cell)));
    return makeBoolExpr(((BoolExpr *)condition)->boolop, operands, -1);
}

/* A value must keep false and null apart, which takes a second test. Returns NULL on failure. */
static Expr *replace_comparison(struct pass *pass, Expr *comparison)
{
    const struct scope *scope = &pass->rewrite->scope;
    Expr *negation = (Expr *)negate_clause((Node *)comparison);
    bool holds = split_is_test(scope, comparison), fails = split_is_test(scope, negation);

    if (IsA(comparison, NullTest) && holds)
        return replace_test(pass, comparison);
    if (IsA(comparison, NullTest) && fails)
        return make_notclause(replace_test(pass, negation));
    if (!holds || !fails)
        return NULL;
    return nodes_choice(
        replace_test(pass, comparison), (Expr *)makeBoolConst(true, false),
        nodes_choice(replace_test(pass, negation), (Expr *)makeBoolConst(false, false), NULL));
}

static Node *replace_in_value(Node *node, void *pass)
{
    const struct scope *scope = &((struct pass *)pass)->rewrite->scope;
    Expr *condition, *value, *otherwise;

    check_stack_depth();
    if (node == NULL)
        return NULL;
    if (IsA(node, CaseExpr) && scope_has_field(scope, node) &&
        nodes_split_choice((Expr *)node, &condition, &value, &otherwise)) {
        Expr *choice = nodes_choice(replace_in_condition(pass, condition),
                                    (Expr *)replace_in_value((Node *)value, pass),
                                    (Expr *)replace_in_value((Node *)otherwise, pass));

        ((CaseExpr *)choice)->casecollid = exprCollation(node);
        return (Node *)choice;
    }
    if ((IsA(node, Var) || IsA(node, OpExpr) || IsA(node, ScalarArrayOpExpr) ||
         IsA(node, NullTest)) &&
        exprType(node) == BOOLOID && (value = replace_comparison(pass, (Expr *)node)) != NULL)
        return (Node *)value;
    return expression_tree_mutator(node, replace_in_value, pass);
}

static Expr *replace(struct pass *pass, Expr *expr, bool is_condition)
{
    return is_condition ? replace_in_condition(pass, expr)
                        : (Expr *)replace_in_value((Node *)expr, pass);
}

static Expr *make_uniform(struct rewrite *rewrite, Expr *expr, bool is_condition)
{
    List *calls = NIL;

    if (!bins_prove(&rewrite->scope, replace(&(struct pass){rewrite, true}, expr, is_condition),
                    &calls))
        return NULL;
    rewrite->calls = list_concat_unique(rewrite->calls, calls);
    return replace(&(struct pass){rewrite, false}, expr, is_condition);
}

Expr *rewrite_uniform(struct rewrite *rewrite, Expr *expr)
{
    return make_uniform(rewrite, expr, false);
}

/* ---- What one tuple contributes to an aggregate ---- */

/* The functions of this part return a value of partial_type(), or NULL on failure. */

static Expr *count_rows(struct rewrite *rewrite)
{
    return from_scan(rewrite, partial_describe(PARTIAL_COUNT, NULL, NULL), nodes_int8(1));
}

static Expr *widen(Expr *value)
{
    switch (exprType((Node *)value)) {
    case INT2OID:
        return nodes_call(F_NUMERIC_INT2, value, NULL);
    case INT4OID:
        return nodes_call(F_NUMERIC_INT4, value, NULL);
    case INT8OID:
        return nodes_call(F_NUMERIC_INT8, value, NULL);
    default:
        return value;
    }
}

static Expr *share_of_operand(struct rewrite *rewrite, const Aggref *call, enum partial_kind kind,
                              Expr *operand)
{
    Expr *of_row = operand;

    if (kind == PARTIAL_COUNT)
        of_row = nodes_choice(nodes_is_present(operand), nodes_int8(1), NULL);
    else if (kind == PARTIAL_SUM)
        of_row = widen(operand);
    else if (kind >= PARTIAL_FIRST_TIME)
        of_row = partial_argument(call, 1);
    return from_scan(rewrite, partial_describe(kind, operand, call), of_row);
}

static Expr *share_of_uniform(struct rewrite *rewrite, const Aggref *call, enum partial_kind kind,
                              Expr *value)
{
    if (kind == PARTIAL_COUNT)
        return nodes_choice(nodes_is_present(value), count_rows(rewrite), NULL);
    if (kind >= PARTIAL_FIRST_TIME)
        return share_of_operand(rewrite, call,
                                kind == PARTIAL_FIRST_TIME ? PARTIAL_MIN : PARTIAL_MAX,
                                partial_argument(call, 1));
    if (kind != PARTIAL_SUM)
        return value;
    if (exprType((Node *)value) == FLOAT8OID)
        return nodes_call(F_FLOAT8MUL, value, nodes_call(F_FLOAT8_INT8, count_rows(rewrite), NULL));
    return nodes_call(F_NUMERIC_MUL, widen(value), widen(count_rows(rewrite)));
}

static bool is_finite_numeric(const Node *node)
{
    const Const *constant = (const Const *)node;

    return IsA(node, Const) && !constant->constisnull &&
           !numeric_is_nan(DatumGetNumeric(constant->constvalue)) &&
           !numeric_is_inf(DatumGetNumeric(constant->constvalue));
}

static Expr *share(struct rewrite *rewrite, const Aggref *call, enum partial_kind kind, Expr *expr);

/* A cast to numeric and a product of numerics are exact, so they can follow the aggregate. The
 * scale is the same either way. */
static Expr *share_of_exact(struct rewrite *rewrite, const Aggref *call, enum partial_kind kind,
                            Expr *expr)
{
    List *args;
    Oid function = scope_call(expr, &args);
    Expr *inner;
    int factor;

    if (function == F_NUMERIC_INT8) {
        inner = share(rewrite, call, kind, linitial(args));
        return inner != NULL && kind != PARTIAL_COUNT ? widen(inner) : inner;
    }
    if (function != F_NUMERIC_MUL || (kind != PARTIAL_COUNT && kind != PARTIAL_SUM))
        return NULL;
    factor = is_finite_numeric(linitial(args)) ? 0 : 1;
    if (!is_finite_numeric(list_nth(args, factor)))
        return NULL;
    inner = share(rewrite, call, kind, list_nth(args, 1 - factor));
    if (inner == NULL || kind == PARTIAL_COUNT)
        return inner;
    return nodes_call(F_NUMERIC_MUL, inner, list_nth(args, factor));
}

static Expr *share(struct rewrite *rewrite, const Aggref *call, enum partial_kind kind, Expr *expr)
{
    Expr *condition, *value, *otherwise;

    check_stack_depth();
    if (partial_is_computable(&rewrite->scope, kind, expr))
        return share_of_operand(rewrite, call, kind, expr);
    if ((value = rewrite_uniform(rewrite, expr)) != NULL)
        return share_of_uniform(rewrite, call, kind, value);
    if (!nodes_split_choice(expr, &condition, &value, &otherwise))
        return share_of_exact(rewrite, call, kind, expr);
    if ((condition = make_uniform(rewrite, condition, true)) == NULL ||
        (value = share(rewrite, call, kind, value)) == NULL ||
        (otherwise = share(rewrite, call, kind, otherwise)) == NULL)
        return NULL;
    return nodes_choice(condition, value, otherwise);
}

/* ---- Aggregates ---- */

/* The functions of this part take the rewritten FILTER, and return NULL on failure. */

static Expr *call_again(const Aggref *call, List *arguments, Expr *filter)
{
    Aggref *copy = compat_copy_aggregate(call);
    ListCell *cell, *argument;

    copy->aggfilter = filter;
    forboth(cell, copy->args, argument, arguments)
    {
        if (lfirst(argument) == NULL)
            return NULL;
        lfirst_node(TargetEntry, cell)->expr = lfirst(argument);
    }
    return &copy->xpr;
}

/* An aggregate with a sort operator is a minimum or a maximum. */
static bool ignores_repeats(const Aggref *call)
{
    if (call->aggdistinct != NIL)
        return true;
    return call->aggorder == NIL &&
           OidIsValid(GetSysCacheOid1(AGGFNOID, Anum_pg_aggregate_aggsortop,
                                      ObjectIdGetDatum(call->aggfnoid)));
}

static Expr *over_uniform_values(struct rewrite *rewrite, const Aggref *call, Expr *filter)
{
    List *arguments = NIL;

    for (int i = 0; i < list_length(call->args); i++)
        arguments = lappend(arguments, rewrite_uniform(rewrite, partial_argument(call, i)));
    return call_again(call, arguments, filter);
}

/* The result is a float8, which is exact up to 2^53 rows and faster than a numeric. */
static Expr *total_count(struct rewrite *rewrite, const Aggref *call, Expr *filter)
{
    Expr *count = call->aggstar ? count_rows(rewrite)
                                : share(rewrite, call, PARTIAL_COUNT, partial_argument(call, 0));

    if (count == NULL)
        return NULL;
    count = nodes_call(F_FLOAT8_INT8, count, NULL);
    return nodes_coalesce(&partial_call(F_SUM_FLOAT8, FLOAT8OID, list_make1(count), filter)->xpr,
                          nodes_float8(0));
}

static Expr *total_sum(struct rewrite *rewrite, const Aggref *call, Expr *filter)
{
    Expr *sum = share(rewrite, call, PARTIAL_SUM, partial_argument(call, 0));
    Oid type = partial_type(PARTIAL_SUM, call->aggtype);

    if (sum == NULL)
        return NULL;
    return &partial_call(type == FLOAT8OID ? F_SUM_FLOAT8 : F_SUM_NUMERIC, type, list_make1(sum),
                         filter)
                ->xpr;
}

/* These are the last steps of AVG itself. Unlike the operator, its division of floats raises no
 * error if the quotient underflows. Its sum starts from 0, and so is never -0. */
static Expr *total_mean(struct rewrite *rewrite, const Aggref *call, Expr *filter)
{
    Expr *sum = total_sum(rewrite, call, filter), *count = total_count(rewrite, call, filter);
    ArrayExpr *state = makeNode(ArrayExpr);

    if (sum == NULL || count == NULL)
        return NULL;
    if (call->aggtype != FLOAT8OID)
        return nodes_call(F_NUMERIC_DIV, sum, widen(nodes_call(F_INT8_FLOAT8, count, NULL)));
    state->array_typeid = FLOAT8ARRAYOID;
    state->element_typeid = FLOAT8OID;
    sum = nodes_coalesce(nodes_call(F_FLOAT8PL, sum, nodes_float8(0)), nodes_float8(0));
    state->elements = list_make3(count, sum, nodes_float8(0));
    state->location = -1;
    return nodes_call(F_FLOAT8_AVG, &state->xpr, NULL);
}

static Expr *over_shares(struct rewrite *rewrite, const Aggref *call, Expr *filter)
{
    enum partial_kind kind = partial_kind_of(&rewrite->scope, call);
    Expr *result;
    List *arguments;

    if (kind == PARTIAL_NONE || call->aggdistinct != NIL || call->aggorder != NIL)
        return NULL;
    if (kind == PARTIAL_COUNT) {
        result = total_count(rewrite, call, filter);
        return result != NULL ? nodes_call(F_INT8_FLOAT8, result, NULL) : NULL;
    }
    if (kind == PARTIAL_SUM) {
        result = total_sum(rewrite, call, filter);
        return result != NULL && call->aggtype == INT8OID ? nodes_call(F_INT8_NUMERIC, result, NULL)
                                                          : result;
    }
    if (kind == PARTIAL_MEAN)
        return total_mean(rewrite, call, filter);
    arguments = list_make1(share(rewrite, call, kind, partial_argument(call, 0)));
    if (kind == PARTIAL_FIRST || kind == PARTIAL_LAST)
        arguments =
            lappend(arguments, share(rewrite, call,
                                     kind == PARTIAL_FIRST ? PARTIAL_FIRST_TIME : PARTIAL_LAST_TIME,
                                     partial_argument(call, 0)));
    return call_again(call, arguments, filter);
}

Expr *rewrite_aggregate(struct rewrite *rewrite, const Aggref *call)
{
    Expr *filter = NULL, *result;

    if (call->aggkind != AGGKIND_NORMAL || bins_may_fail_early(&rewrite->scope, call) ||
        (call->aggfilter != NULL &&
         (filter = make_uniform(rewrite, call->aggfilter, true)) == NULL))
        return NULL;
    result = over_shares(rewrite, call, filter);
    if (result == NULL && ignores_repeats(call))
        result = over_uniform_values(rewrite, call, filter);
    return result;
}
