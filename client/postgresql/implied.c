#include "client/postgresql/implied.h"

#include <access/stratnum.h>
#include <catalog/pg_type.h>
#include <nodes/makefuncs.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <optimizer/restrictinfo.h>
#include <utils/lsyscache.h>
#include <utils/typcache.h>

#include "client/postgresql/filter.h"
#include "client/postgresql/plan.h"

/* ---- Equal columns ---- */

/* From PostgreSQL 16 on, a column also says which outer joins can make it null. Where it is equal
 * to something, none has, so this leaves that out. */
static Node *make_bare(Node *node, void *ctx)
{
    const Var *var = (const Var *)node;

    if (node == NULL || !IsA(node, Var))
        return expression_tree_mutator(node, make_bare, ctx);
    return (Node *)makeVar(var->varno, var->varattno, var->vartype, var->vartypmod, var->varcollid,
                           var->varlevelsup);
}

static Oid family_of(const Node *node)
{
    return lookup_type_cache(exprType(node), TYPECACHE_BTREE_OPFAMILY)->btree_opf;
}

static List *list_members(const EquivalenceClass *class)
{
    List *members = NIL;
    ListCell *cell;

    foreach (cell, class->ec_members) {
        if (!lfirst_node(EquivalenceMember, cell)->em_is_child)
            members = lappend(members, lfirst_node(EquivalenceMember, cell)->em_expr);
    }
    return members;
}

/* Return lists of expressions. A row of the relation matters only where those of a list are equal.
 * A class with a constant needs no help, and can span the sides of an outer join. */
static List *list_equalities(const PlannerInfo *root, RelOptInfo *rel)
{
    List *equalities = NIL;
    ListCell *cell;

    foreach (cell, root->eq_classes) {
        const EquivalenceClass *class = lfirst(cell);
        List *members = list_members(class);

        if (list_length(members) > 1 && !class->ec_has_const && !class->ec_has_volatile &&
            bms_is_member((int)rel->relid, class->ec_relids) &&
            list_member_oid(class->ec_opfamilies, family_of(linitial(members))))
            equalities = lappend(equalities, members);
    }
    foreach (cell, rel->joininfo) {
        RestrictInfo *restriction = lfirst(cell);
        const OpExpr *op = (const OpExpr *)restriction->clause;

        if (IsA(op, OpExpr) && list_length(op->args) == 2 &&
            get_op_opfamily_strategy(op->opno, family_of(linitial(op->args))) ==
                BTEqualStrategyNumber &&
            join_clause_is_movable_to(restriction, rel))
            equalities = lappend(equalities, op->args);
    }
    return equalities;
}

/* Returns NULL unless the node is a column of a relation that is still a part of the query. */
static RelOptInfo *relation_of(const PlannerInfo *root, const Node *node)
{
    RelOptInfo *rel = IsA(node, Var) ? root->simple_rel_array[((const Var *)node)->varno] : NULL;

    return rel != NULL && rel->reloptkind == RELOPT_BASEREL ? rel : NULL;
}

/* Return `own`, and then the columns of other relations that must be equal to it. */
static List *find_equals(const PlannerInfo *root, RelOptInfo *rel, Node *own)
{
    List *found = list_make1(own);
    ListCell *equality, *cell;

    for (int i = 0; i < list_length(found); i++) {
        Node *known = list_nth(found, i);
        List *equalities = list_equalities(root, i == 0 ? rel : relation_of(root, known));

        foreach (equality, equalities) {
            if (!list_member(lfirst(equality), known))
                continue;
            foreach (cell, (List *)lfirst(equality)) {
                const RelOptInfo *other = relation_of(root, lfirst(cell));

                if (other != NULL && other != rel && exprType(lfirst(cell)) == exprType(own))
                    found = list_append_unique(found, make_bare(lfirst(cell), NULL));
            }
        }
    }
    return found;
}

/* ---- Their conditions ---- */

struct substitution {
    const Node *column;
    Node *own;
    bool has_other_column;
};

static Node *substitute(Node *node, void *ctx)
{
    struct substitution *substitution = ctx;

    if (equal(node, substitution->column))
        return copyObjectImpl(substitution->own);
    if (node != NULL && (IsA(node, Var) || IsA(node, PlaceHolderVar)))
        substitution->has_other_column = true;
    return expression_tree_mutator(node, substitute, ctx);
}

static void carry_conditions(PlannerInfo *root, RelOptInfo *rel, Node *own, const Node *column)
{
    struct scope scope = plan_scope(rel);
    ListCell *cell;

    foreach (cell, relation_of(root, column)->baserestrictinfo) {
        struct substitution substitution = {.column = column, .own = own};
        Expr *clause =
            (Expr *)substitute((Node *)lfirst_node(RestrictInfo, cell)->clause, &substitution);
        const struct filter *filter =
            substitution.has_other_column ? NULL : filter_parse(&scope, clause);

        if (filter != NULL && !filter->has_rest &&
            !list_member(extract_actual_clauses(rel->baserestrictinfo, false), clause))
            rel->baserestrictinfo =
                lappend(rel->baserestrictinfo, make_simple_restrictinfo(root, clause));
    }
}

/* No function can tell two equal values of these types apart. */
static bool is_own_time(PlannerInfo *root, RelOptInfo *rel, Node *node)
{
    struct scope scope = plan_scope(rel);
    Oid type = exprType(node);

    return (type == TIMESTAMPTZOID || type == TIMESTAMPOID || type == DATEOID || type == INT8OID ||
            type == INT4OID) &&
           bms_equal(pull_varnos(root, node), rel->relids) && trend_parse(&scope, node) != NULL;
}

void implied_add(PlannerInfo *root, RelOptInfo *rel)
{
    List *equalities = rel->reloptkind == RELOPT_BASEREL ? list_equalities(root, rel) : NIL;
    ListCell *equality, *cell;

    foreach (equality, equalities) {
        foreach (cell, (List *)lfirst(equality)) {
            Node *own = lfirst(cell);
            List *equals = is_own_time(root, rel, own) ? find_equals(root, rel, own) : NIL;

            for (int i = 1; i < list_length(equals); i++)
                carry_conditions(root, rel, own, list_nth(equals, i));
        }
    }
}
