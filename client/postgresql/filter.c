#include "client/postgresql/filter.h"

#include <access/stratnum.h>
#include <catalog/pg_type.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <utils/lsyscache.h>
#include <utils/typcache.h>

enum { DEPTH_MAX = 20 }; /* InfluxQL allows 100 levels. */

static struct filter *parse(const struct scope *scope, Expr *clause, int depth);

static struct filter *make(enum filter_kind kind, const struct column *column)
{
    struct filter *filter = palloc0(sizeof *filter);

    filter->kind = kind;
    filter->column = column;
    filter->has_time = filter->limits_time = kind >= FILTER_TIME;
    filter->has_rest = kind > FILTER_OR && kind < FILTER_TIME;
    filter->has_unknown = kind == FILTER_UNKNOWN;
    filter->limits_rest = filter->has_rest && !filter->has_unknown;
    return filter;
}

/* ---- Comparisons ---- */

/* Whether where.h can convert a value for a comparison with an expression of this type. */
static bool is_comparable(Oid type, Oid value_type)
{
    switch (type) {
    case TIMESTAMPTZOID:
    case TIMESTAMPOID:
    case DATEOID:
        return value_type == TIMESTAMPTZOID || value_type == TIMESTAMPOID || value_type == DATEOID;
    case INT8OID:
    case INT4OID:
        return value_type == INT8OID || value_type == INT4OID || value_type == INT2OID;
    case FLOAT8OID:
        return value_type == type || value_type == FLOAT4OID;
    default:
        return value_type == type;
    }
}

/* Identify an operator by its place in the type's sort order, never by its name. */
static bool parse_operator(Oid id, Oid type, Oid collation, struct filter *filter)
{
    Oid family = lookup_type_cache(type, TYPECACHE_BTREE_OPFAMILY)->btree_opf, left;
    int strategy = get_op_opfamily_strategy(id, family);

    if (strategy != InvalidStrategy)
        filter->test = (enum filter_test)strategy;
    else if (get_op_opfamily_strategy(get_negator(id), family) == BTEqualStrategyNumber)
        filter->test = TEST_NE;
    else
        return false;
    op_input_types(id, &left, &filter->value_type);
    if (left != type || !is_comparable(type, filter->value_type))
        return false;
    if (type != TEXTOID && type != BOOLOID)
        return true;
    /* Millrace has no order for these types, and compares text as bytes. */
    return (filter->test == TEST_EQ || filter->test == TEST_NE) &&
           (type == BOOLOID || (OidIsValid(collation) && get_collation_isdeterministic(collation)));
}

static struct filter *parse_subject(const struct scope *scope, Node *node)
{
    const struct column *column = scope_column(scope, node);
    struct trend *trend = column == NULL ? trend_parse(scope, node) : NULL;
    struct filter *filter;

    if (column == NULL && trend == NULL)
        return NULL;
    filter =
        make(trend != NULL || column->kind == COLUMN_TIME ? FILTER_TIME : FILTER_COMPARE, column);
    filter->trend = trend;
    filter->subject_type = column != NULL ? column->type : exprType(node);
    return filter;
}

static struct filter *parse_comparison(const struct scope *scope, Oid id, Oid collation,
                                       Node *subject, Node *value)
{
    struct filter *filter = OidIsValid(id) ? parse_subject(scope, subject) : NULL;

    if (filter == NULL || !scope_operand(scope, value, &filter->value) ||
        !parse_operator(id, filter->subject_type, collation, filter))
        return NULL;
    if (filter->value_type == TIMESTAMPTZOID && filter->subject_type != TIMESTAMPTZOID) {
        trend_to_session_zone(filter->trend);
        filter->subject_type = TIMESTAMPTZOID;
    }
    return filter->kind == FILTER_COMPARE || filter->test != TEST_NE ? filter : NULL;
}

static struct filter *parse_binary(const struct scope *scope, const OpExpr *op)
{
    struct filter *filter;

    if (list_length(op->args) != 2)
        return NULL;
    filter =
        parse_comparison(scope, op->opno, op->inputcollid, linitial(op->args), lsecond(op->args));
    if (filter != NULL)
        return filter;
    return parse_comparison(scope, get_commutator(op->opno), op->inputcollid, lsecond(op->args),
                            linitial(op->args));
}

static struct filter *parse_list(const struct scope *scope, const ScalarArrayOpExpr *op)
{
    struct filter *filter =
        parse_comparison(scope, op->opno, op->inputcollid, linitial(op->args), lsecond(op->args));

    if (filter != NULL && filter->kind == FILTER_TIME && op->useOr) {
        filter->kind = FILTER_ANY_TIME;
        return filter;
    }
    if (filter == NULL || filter->kind != FILTER_COMPARE ||
        filter->test != (op->useOr ? TEST_EQ : TEST_NE))
        return NULL;
    filter->kind = op->useOr ? FILTER_ANY : FILTER_NONE;
    return filter;
}

/* ---- Other conditions ---- */

/* InfluxQL cannot test that a field is missing. */
static struct filter *parse_null_test(const struct scope *scope, const NullTest *test)
{
    const struct column *column = scope_column(scope, test->arg);

    if (column == NULL)
        return NULL;
    if (test->nulltesttype == IS_NOT_NULL)
        return make(FILTER_PRESENT, column);
    return column->kind == COLUMN_TAG ? make(FILTER_NULL, column) : NULL;
}

static struct filter *parse_flag(const struct scope *scope, const Expr *flag, bool wanted)
{
    if (!scope_is(scope, flag, COLUMN_FIELD))
        return NULL;
    return make(wanted ? FILTER_TRUE : FILTER_FALSE, scope_column(scope, flag));
}

/* Whether the scan can recheck a condition. Its tuples have no system columns yet. */
static bool is_recheckable(const struct scope *scope, Expr *clause)
{
    List *leaves =
        pull_var_clause((Node *)clause, PVC_INCLUDE_AGGREGATES | PVC_INCLUDE_PLACEHOLDERS);
    struct operand operand;
    ListCell *cell;

    foreach (cell, leaves) {
        if (scope_column(scope, lfirst(cell)) == NULL &&
            !scope_operand(scope, lfirst(cell), &operand))
            return false;
    }
    return scope_is_repeatable(clause);
}

static struct filter *parse_junction(const struct scope *scope, const BoolExpr *junction, int depth)
{
    bool is_or = junction->boolop == OR_EXPR;
    struct filter *filter = make(is_or ? FILTER_OR : FILTER_AND, NULL);
    int limiting_time = 0, limiting_rest = 0, needed = is_or ? list_length(junction->args) : 1;
    ListCell *cell;

    if (junction->boolop == NOT_EXPR)
        return parse_flag(scope, linitial(junction->args), false);
    foreach (cell, junction->args) {
        struct filter *operand = depth < DEPTH_MAX ? parse(scope, lfirst(cell), depth + 1) : NULL;

        if (operand == NULL && (is_or || !is_recheckable(scope, lfirst(cell))))
            return NULL;
        operand = operand != NULL ? operand : make(FILTER_UNKNOWN, NULL);
        filter->operands = lappend(filter->operands, operand);
        filter->has_time |= operand->has_time;
        filter->has_rest |= operand->has_rest;
        filter->has_unknown |= operand->has_unknown;
        limiting_time += operand->limits_time;
        limiting_rest += operand->limits_rest;
    }
    filter->limits_time = limiting_time >= needed;
    filter->limits_rest = limiting_rest >= needed;
    return filter->limits_time || filter->limits_rest ? filter : NULL;
}

static struct filter *parse_known(const struct scope *scope, Expr *clause, int depth)
{
    const BooleanTest *test = (const BooleanTest *)clause;

    switch (nodeTag(clause)) {
    case T_OpExpr:
        return parse_binary(scope, (const OpExpr *)clause);
    case T_ScalarArrayOpExpr:
        return parse_list(scope, (const ScalarArrayOpExpr *)clause);
    case T_NullTest:
        return parse_null_test(scope, (const NullTest *)clause);
    case T_BoolExpr:
        return parse_junction(scope, (const BoolExpr *)clause, depth);
    case T_BooleanTest:
        if (test->booltesttype != IS_TRUE && test->booltesttype != IS_FALSE)
            return NULL;
        return parse_flag(scope, test->arg, test->booltesttype == IS_TRUE);
    default:
        return parse_flag(scope, clause, true);
    }
}

static struct filter *parse(const struct scope *scope, Expr *clause, int depth)
{
    struct filter *filter = parse_known(scope, clause, depth);
    struct tag_test *test = filter == NULL ? tag_test_parse(scope, clause) : NULL;

    if (test != NULL) {
        filter = make(FILTER_TAG, test->tag);
        filter->tag_test = test;
    }
    return filter;
}

struct filter *filter_parse(const struct scope *scope, Expr *clause)
{
    return parse(scope, clause, 0);
}
