#include "client/postgresql/paths.h"

#include <access/stratnum.h>
#include <optimizer/cost.h>
#include <optimizer/optimizer.h>
#include <optimizer/paths.h>
#include <optimizer/restrictinfo.h>
#include <utils/typcache.h>

#include "client/postgresql/distinct.h"
#include "client/postgresql/estimate.h"
#include "client/postgresql/filter.h"
#include "client/postgresql/implied.h"
#include "client/postgresql/plan.h"

#define ASSUMED_SERIES 1000.0

/* Costs are in PostgreSQL's unit, in which processing a tuple costs 0.01. */
#define STATEMENT_COST 50.0
#define ROW_COST       0.02
#define MERGE_FACTOR   1.5
/* Rows that end up in aggregates cost almost nothing, unlike statements. So a statement for each
 * outer row is chosen only if it saves most of the rows. */
#define PARAMETER_FACTOR 3.0

void paths_estimate(PlannerInfo *root, RelOptInfo *rel, Oid id)
{
    rel->fdw_private = table_describe(id);
    implied_add(root, rel);
    estimate_table(root, rel);
}

static void add_scan(PlannerInfo *root, RelOptInfo *rel, struct shape shape, List *order)
{
    Cost total = STATEMENT_COST + rel->rows * ROW_COST * (order != NIL ? MERGE_FACTOR : 1);

    add_path(rel, compat_scan_path(root, rel, rel->rows, STATEMENT_COST, total, order,
                                   rel->lateral_relids, plan_describe(shape, NIL)));
}

/* ---- Orders and limits ---- */

/* Returns 1 or -1 if the key sorts by time, and otherwise 0. */
static int time_direction(const struct scope *scope, const PathKey *key)
{
    ListCell *cell;

    foreach (cell, key->pk_eclass->ec_members) {
        const struct column *column =
            scope_column(scope, lfirst_node(EquivalenceMember, cell)->em_expr);

        if (column != NULL && column->kind == COLUMN_TIME &&
            key->pk_opfamily ==
                lookup_type_cache(column->type, TYPECACHE_BTREE_OPFAMILY)->btree_opf)
            return compat_is_ascending(key) ? 1 : -1;
    }
    return 0;
}

static bool is_only_relation(const PlannerInfo *root, const RelOptInfo *rel)
{
    return bms_equal(root->all_baserels, rel->relids);
}

/* limit_tuples includes the offset, and is -1 if rows are grouped. It is only an estimate unless
 * both clauses are constants. */
static int find_limit(const PlannerInfo *root, const RelOptInfo *rel, const List *local)
{
    const Query *query = root->parse;

    if (!is_only_relation(root, rel) || local != NIL || root->limit_tuples < 1 ||
        root->limit_tuples > INT_MAX || query->limitOption == LIMIT_OPTION_WITH_TIES ||
        query->limitCount == NULL || !IsA(query->limitCount, Const) ||
        (query->limitOffset != NULL && !IsA(query->limitOffset, Const)))
        return 0;
    return (int)root->limit_tuples;
}

/* ---- A statement for each outer row ---- */

static bool is_column_member(PlannerInfo *root, RelOptInfo *rel, EquivalenceClass *class,
                             EquivalenceMember *member, void *column)
{
    struct scope scope = plan_scope(rel);

    (void)root;
    (void)class;
    return scope_column(&scope, member->em_expr) == column;
}

static List *find_join_clauses(PlannerInfo *root, RelOptInfo *rel)
{
    struct table *table = rel->fdw_private;
    List *clauses = list_copy(rel->joininfo);

    for (int i = 1; i <= table->column_count && rel->has_eclass_joins; i++) {
        if (table->columns[i].kind == COLUMN_TAG)
            clauses = list_concat(clauses, generate_implied_equalities_for_column(
                                               root, rel, is_column_member, &table->columns[i],
                                               rel->lateral_referencers));
    }
    return clauses;
}

static void add_parameterized_scans(PlannerInfo *root, RelOptInfo *rel)
{
    struct scope scope = plan_scope(rel);
    List *clauses = find_join_clauses(root, rel);
    ListCell *cell;

    foreach (cell, clauses) {
        RestrictInfo *clause = lfirst(cell);
        Relids outer =
            bms_del_member(bms_union(clause->clause_relids, rel->lateral_relids), scope.relation);
        ParamPathInfo *info;
        double rows;

        if (bms_is_empty(outer) || !join_clause_is_movable_to(clause, rel) ||
            filter_parse(&scope, clause->clause) == NULL)
            continue;
        info = get_baserel_parampathinfo(root, rel, outer);
        rows = info->ppi_rows = Max(info->ppi_rows, ESTIMATE_ROWS_MIN);
        add_path(rel, compat_scan_path(root, rel, rows, STATEMENT_COST,
                                       STATEMENT_COST + rows * ROW_COST * PARAMETER_FACTOR, NIL,
                                       outer, plan_describe((struct shape){0}, NIL)));
    }
}

void paths_add(PlannerInfo *root, RelOptInfo *rel, Oid id)
{
    struct scope scope = plan_scope(rel);
    List *local = plan_local_clauses(rel, rel->baserestrictinfo), *order = root->query_pathkeys;
    int limit = find_limit(root, rel, local), direction = distinct_direction(root, rel, local);

    (void)id;
    if (direction != 0) {
        rel->rows = Min(rel->rows, ASSUMED_SERIES);
        add_scan(root, rel, (struct shape){.direction = direction, .by_series = true}, NIL);
        return;
    }
    add_scan(root, rel, (struct shape){.limit = order == NIL ? limit : 0}, NIL);
    direction = order != NIL ? time_direction(&scope, linitial(order)) : 0;
    if (direction != 0)
        add_scan(
            root, rel,
            (struct shape){.direction = direction, .limit = list_length(order) == 1 ? limit : 0},
            list_make1(linitial(order)));
    add_parameterized_scans(root, rel);
}
