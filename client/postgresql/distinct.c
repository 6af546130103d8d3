#include "client/postgresql/distinct.h"

#include <optimizer/optimizer.h>

#include "client/postgresql/bins.h"
#include "client/postgresql/plan.h"

static bool joins_only_on_tags(const PlannerInfo *root, const RelOptInfo *rel,
                               const struct scope *scope)
{
    List *expressions = NIL;
    ListCell *cell, *member;

    foreach (cell, rel->joininfo)
        expressions = lappend(expressions, lfirst_node(RestrictInfo, cell)->clause);
    foreach (cell, root->eq_classes) {
        const EquivalenceClass *class = lfirst(cell);

        if (!bms_is_member(scope->relation, class->ec_relids) ||
            bms_equal(class->ec_relids, rel->relids) || list_length(class->ec_members) < 2)
            continue;
        foreach (member, class->ec_members)
            expressions = lappend(expressions, lfirst_node(EquivalenceMember, member)->em_expr);
    }
    return bms_is_empty(rel->lateral_relids) && bms_is_empty(rel->lateral_referencers) &&
           bins_needs_only_tags(scope, expressions);
}

/* At most one key of ORDER BY may tell the rows of a series apart, and it must be the time. */
static int order_direction(const Query *query, const struct scope *scope)
{
    int direction = 0;
    ListCell *cell;

    foreach (cell, query->sortClause) {
        const Node *key = get_sortgroupclause_expr(lfirst(cell), query->targetList);

        if (bins_needs_only_tags(scope, key))
            continue;
        if (direction != 0 || !scope_is(scope, key, COLUMN_TIME))
            return 0;
        direction = plan_direction(lfirst(cell), key);
        if (direction == 0)
            return 0;
    }
    return direction != 0 ? direction : -1;
}

int distinct_direction(const PlannerInfo *root, const RelOptInfo *rel, const List *local)
{
    const Query *query = root->parse;
    struct scope scope = plan_scope(rel);

    if (query->distinctClause == NIL || rel->reloptkind != RELOPT_BASEREL || query->hasAggs ||
        query->groupClause != NIL || query->groupingSets != NIL || root->hasHavingQual ||
        query->hasWindowFuncs || query->hasTargetSRFs || !bins_needs_only_tags(&scope, local) ||
        !bins_needs_only_tags(&scope,
                              get_sortgrouplist_exprs(query->distinctClause, query->targetList)) ||
        !joins_only_on_tags(root, rel, &scope))
        return 0;
    return order_direction(query, &scope);
}
