#include "client/postgresql/plan.h"

#include <nodes/nodeFuncs.h>
#include <optimizer/optimizer.h>
#include <optimizer/planmain.h>
#include <optimizer/tlist.h>
#include <utils/typcache.h>

#include "client/postgresql/filter.h"
#include "client/postgresql/top.h"

struct scope plan_scope(const RelOptInfo *rel)
{
    return (struct scope){.table = rel->fdw_private, .relation = bms_singleton_member(rel->relids)};
}

/* The scan's conditions come before PostgreSQL's, which can include a parent table's row security.
 * So it gets none whose error could reveal a row that those hide. */
static struct filter *parse_restriction(const RelOptInfo *rel, const RestrictInfo *restriction)
{
    struct scope scope = plan_scope(rel);

    if (restriction->security_level > rel->baserestrict_min_security && !restriction->leakproof)
        return NULL;
    return filter_parse(&scope, restriction->clause);
}

/* An unknown part can fail for rows that an earlier condition rejects, so it keeps its place. */
List *plan_local_clauses(const RelOptInfo *rel, List *restrictions)
{
    List *local = NIL;
    ListCell *cell;

    foreach (cell, restrictions) {
        const struct filter *filter = parse_restriction(rel, lfirst(cell));

        if (filter == NULL || filter->has_unknown)
            local = lappend(local, lfirst_node(RestrictInfo, cell)->clause);
    }
    return local;
}

int plan_direction(const SortGroupClause *order, const Node *key)
{
    const TypeCacheEntry *type =
        lookup_type_cache(exprType(key), TYPECACHE_LT_OPR | TYPECACHE_GT_OPR);

    return order->sortop == type->lt_opr ? 1 : order->sortop == type->gt_opr ? -1 : 0;
}

List *plan_describe(struct shape shape, List *calls)
{
    return list_make2(
        list_make4_int(shape.aggregates, shape.direction, shape.limit, shape.by_series), calls);
}

static struct shape read_shape(const List *numbers)
{
    return (struct shape){linitial_int(numbers), lsecond_int(numbers), lthird_int(numbers),
                          lfourth_int(numbers)};
}

struct shape plan_shape(const ForeignScan *plan)
{
    return read_shape(linitial(plan->fdw_private));
}

List *plan_buckets(const ForeignScan *plan)
{
    return linitial(plan->fdw_exprs);
}

List *plan_top(const ForeignScan *plan)
{
    return lsecond(plan->fdw_exprs);
}

Bitmapset *plan_columns(const ForeignScan *plan)
{
    const List *numbers = lsecond(plan->fdw_private);
    Bitmapset *columns = NULL;
    ListCell *cell;

    foreach (cell, numbers)
        columns = bms_add_member(columns, lfirst_int(cell));
    return columns;
}

static List *list_columns(const struct scope *scope, List *expressions)
{
    Bitmapset *columns = scope_columns(scope, expressions);
    List *numbers = NIL;

    for (int i = -1; (i = bms_next_member(columns, i)) >= 0;)
        numbers = lappend_int(numbers, i);
    return numbers;
}

/* The columns of other tables are parameters, and so are not in the list. */
static List *make_scan_list(const struct scope *scope, List *expressions)
{
    List *leaves = pull_var_clause((Node *)expressions, PVC_INCLUDE_PLACEHOLDERS), *own = NIL;
    ListCell *cell;

    foreach (cell, leaves) {
        if (IsA(lfirst(cell), PlaceHolderVar) || scope_column(scope, lfirst(cell)) != NULL)
            own = lappend(own, lfirst(cell));
    }
    return add_to_flat_tlist(NIL, own);
}

ForeignScan *plan_make(PlannerInfo *root, RelOptInfo *rel, Oid id, ForeignPath *path, List *targets,
                       List *restrictions, Plan *outer)
{
    struct scope scope = plan_scope(rel);
    List *shape = linitial(path->fdw_private), *calls = lsecond(path->fdw_private);
    List *local = plan_local_clauses(rel, restrictions), *pushed = NIL, *scan_list = NIL;
    List *top = local == NIL && read_shape(shape).direction == 0 ? top_plan(root, rel) : NIL;
    List *needed = list_make3(path->path.pathtarget->exprs, local, top);
    ListCell *cell;

    (void)id;
    foreach (cell, restrictions) {
        if (parse_restriction(rel, lfirst(cell)) != NULL)
            pushed = lappend(pushed, lfirst_node(RestrictInfo, cell)->clause);
    }
    if (read_shape(shape).aggregates)
        scan_list = make_scan_list(&scope, list_make3(needed, pushed, calls));
    return make_foreignscan(targets, local, rel->relid, list_make2(calls, top),
                            list_make2(shape, list_columns(&scope, needed)), scan_list, pushed,
                            outer);
}
