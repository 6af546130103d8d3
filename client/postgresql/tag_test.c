#include "client/postgresql/tag_test.h"

#include <catalog/pg_type.h>
#include <mb/pg_wchar.h>
#include <nodes/nodeFuncs.h>
#include <utils/builtins.h>
#include <utils/fmgroids.h>
#include <utils/lsyscache.h>

enum {
    VALUES_MAX = 100000,
    SHORT_LIST_MAX = 50, /* A longer list is used only if it excludes most values. */
};

/* ---- Parsing ---- */

/* Whether an error of a function could depend on an argument's value. */
static bool may_fail(Oid function, int argument)
{
    switch (function) {
    case F_TEXTREGEXEQ:
    case F_TEXTREGEXNE:
    case F_TEXTICREGEXEQ:
    case F_TEXTICREGEXNE:
    case F_REGEXP_LIKE_TEXT_TEXT:
    case F_REGEXP_LIKE_TEXT_TEXT_TEXT:
    case F_TEXTLIKE:
    case F_TEXTNLIKE:
    case F_TEXTICLIKE:
    case F_TEXTICNLIKE:
    case F_LEFT:
    case F_RIGHT:
    case F_SPLIT_PART:
    case F_SUBSTR_TEXT_INT4:
    case F_SUBSTR_TEXT_INT4_INT4:
    case F_SUBSTRING_TEXT_INT4:
    case F_SUBSTRING_TEXT_INT4_INT4:
        return argument != 0;
    case F_LOWER_TEXT:
    case F_UPPER_TEXT:
    case F_BTRIM_TEXT:
    case F_LENGTH_TEXT:
    case F_STRPOS:
    case F_POSITION_TEXT_TEXT:
    case F_TEXTCAT:
        return false;
    default:
        return !get_func_leakproof(function);
    }
}

/* Returns false for other kinds of nodes. Leaves `*function` alone if the node calls none. */
static bool open_node(const Node *node, Oid *function, List **arguments)
{
    switch (nodeTag(node)) {
    case T_FuncExpr:
        *function = ((const FuncExpr *)node)->funcid;
        *arguments = ((const FuncExpr *)node)->args;
        return true;
    case T_OpExpr:
    case T_DistinctExpr:
        *function = get_opcode(((const OpExpr *)node)->opno);
        *arguments = ((const OpExpr *)node)->args;
        return true;
    case T_ScalarArrayOpExpr:
        *function = get_opcode(((const ScalarArrayOpExpr *)node)->opno);
        *arguments = ((const ScalarArrayOpExpr *)node)->args;
        return true;
    case T_BoolExpr:
        *arguments = ((const BoolExpr *)node)->args;
        return true;
    case T_CoalesceExpr:
        *arguments = ((const CoalesceExpr *)node)->args;
        return true;
    case T_RelabelType:
        *arguments = list_make1(((const RelabelType *)node)->arg);
        return true;
    default:
        return false;
    }
}

static bool is_safe(const struct scope *scope, const Node *node)
{
    Oid function = InvalidOid;
    struct operand operand;
    List *arguments;
    ListCell *cell;

    check_stack_depth();
    if (scope_is(scope, node, COLUMN_TAG))
        return true;
    if (!open_node(node, &function, &arguments))
        return false;
    foreach (cell, arguments) {
        if (!scope_operand(scope, lfirst(cell), &operand) &&
            ((OidIsValid(function) && may_fail(function, foreach_current_index(cell))) ||
             !is_safe(scope, lfirst(cell))))
            return false;
    }
    return true;
}

struct rewrite {
    const struct scope *scope;
    struct tag_test *test;
};

static Node *replace_tag(Node *node, void *ctx)
{
    struct rewrite *rewrite = ctx;
    CaseTestExpr *value;

    if (node != NULL && IsA(node, Param) && ((Param *)node)->paramkind != PARAM_EXTERN)
        rewrite->test->has_parameter = true;
    if (node == NULL || !IsA(node, Var) || scope_column(rewrite->scope, node) == NULL)
        return expression_tree_mutator(node, replace_tag, ctx);
    value = makeNode(CaseTestExpr);
    value->typeId = TEXTOID;
    value->typeMod = -1;
    value->collation = exprCollation(node);
    return (Node *)value;
}

/* In another encoding, listing a value that the database cannot hold would be an error. */
struct tag_test *tag_test_parse(const struct scope *scope, Expr *clause)
{
    struct rewrite rewrite = {.scope = scope};
    int number;

    if (GetDatabaseEncoding() != PG_UTF8 || !is_safe(scope, (Node *)clause) ||
        !scope_is_repeatable(clause) ||
        !bms_get_singleton_member(scope_columns(scope, clause), &number))
        return NULL;
    rewrite.test = palloc0(sizeof *rewrite.test);
    rewrite.test->tag = &scope->table->columns[number];
    rewrite.test->condition.expr = (Expr *)replace_tag((Node *)clause, &rewrite);
    return rewrite.test;
}

/* ---- Running ---- */

/* `value` is NULL for a series that lacks the tag. */
static bool passes(struct tag_test *test, PlanState *scan, const char *value)
{
    ExprContext *context = scan->ps_ExprContext;
    text *copy = value != NULL ? cstring_to_text(value) : NULL;
    Datum result;
    bool is_true;

    CHECK_FOR_INTERRUPTS();
    context->caseValue_datum = PointerGetDatum(copy);
    context->caseValue_isNull = copy == NULL;
    is_true = scope_evaluate(&test->condition, scan, &result) && DatumGetBool(result);
    context->caseValue_isNull = true;
    if (copy != NULL)
        pfree(copy);
    return is_true;
}

bool tag_test_run(struct tag_test *test, struct source *source, PlanState *scan)
{
    MemoryContext outer = MemoryContextSwitchTo(scan->state->es_query_cxt);
    ListCell *cell;

    if (!test->has_run)
        test->is_listed = source_list_values(source, test->tag, VALUES_MAX, &test->values);
    if (test->is_listed && (!test->has_run || test->has_parameter)) {
        list_free(test->passing);
        test->passing = NIL;
        test->passes_null = passes(test, scan, NULL);
        foreach (cell, test->values) {
            if (passes(test, scan, lfirst(cell)))
                test->passing = lappend(test->passing, lfirst(cell));
        }
    }
    test->has_run = source->has_tested_tag = true;
    MemoryContextSwitchTo(outer);
    return test->is_listed &&
           list_length(test->passing) <= Max(SHORT_LIST_MAX, list_length(test->values) / 2);
}
