#include "client/postgresql/estimate.h"

#include <foreign/fdwapi.h>
#include <optimizer/cost.h>
#include <optimizer/optimizer.h>
#include <optimizer/paths.h>

#include "client/postgresql/paths.h"

#define ASSUMED_ROWS 1e7

/* A statement for each of this share of a table's rows costs more than reading the table. */
#define FLOOR_SHARE 0.001
#define FLOOR_MAX   10000.0

static set_join_pathlist_hook_type previous_hook;

static double find_floor(const RelOptInfo *rel)
{
    return clamp_row_est(Max(ESTIMATE_ROWS_MIN, Min(rel->tuples * FLOOR_SHARE, FLOOR_MAX)));
}

void estimate_table(PlannerInfo *root, RelOptInfo *rel)
{
    if (rel->tuples <= 0)
        rel->tuples = ASSUMED_ROWS;
    set_baserel_size_estimates(root, rel);
    rel->rows = Max(rel->rows, find_floor(rel));
}

/* Whether a table only selects among the rows of other tables, as in EXISTS. */
static bool is_only_tested(const PlannerInfo *root, int relation)
{
    ListCell *cell;

    foreach (cell, root->join_info_list) {
        const SpecialJoinInfo *join = lfirst(cell);

        if ((join->jointype == JOIN_SEMI || join->jointype == JOIN_ANTI) &&
            bms_is_member(relation, join->syn_righthand))
            return true;
    }
    return false;
}

/* Return the highest floor of the tables among some relations and within their subqueries, or 0. */
static double find_highest_floor(const PlannerInfo *root, Relids relations)
{
    double rows = 0;

    check_stack_depth();
    for (int i = -1; (i = bms_next_member(relations, i)) >= 0;) {
        /* From PostgreSQL 16 on, the set also has outer joins, which have no relation. */
        const RelOptInfo *rel = root->simple_rel_array[i];
        double own = 0;

        if (rel == NULL || is_only_tested(root, i))
            continue;
        if (rel->subroot != NULL)
            own = find_highest_floor(rel->subroot, rel->subroot->all_baserels);
        else if (rel->fdwroutine != NULL && rel->fdwroutine->GetForeignPaths == paths_add)
            own = find_floor(rel);
        rows = Max(rows, Min(own, rel->rows));
    }
    return rows;
}

/* Whether a path compares each row of one Millrace table with each row of another, in no order. */
static bool is_quadratic(const PlannerInfo *root, const Path *path)
{
    const JoinPath *join = (const JoinPath *)path;

    return IsA(path, NestPath) && path->pathkeys == NIL &&
           join->innerjoinpath->param_info == NULL &&
           find_highest_floor(root, join->outerjoinpath->parent->relids) > 1 &&
           find_highest_floor(root, join->innerjoinpath->parent->relids) > 1;
}

/* PostgreSQL takes the conditions of a join on the time and two tags as independent, and so expects
 * one row again. That decides how a third table is joined. Under a LIMIT, it also bets on a nested
 * loop finding its rows early, although a hash join is possible. */
static void correct_join(PlannerInfo *root, RelOptInfo *join, RelOptInfo *outer, RelOptInfo *inner,
                         JoinType type, JoinPathExtraData *extra)
{
    double rows_min = find_highest_floor(root, join->relids);
    ListCell *cell;

    if (previous_hook != NULL)
        previous_hook(root, join, outer, inner, type, extra);
    if (rows_min <= 1)
        return;
    join->rows = Max(join->rows, rows_min);
    foreach (cell, join->pathlist) {
        Path *path = lfirst(cell);

        if (path->param_info == NULL)
            path->rows = Max(path->rows, rows_min);
        if (extra->mergeclause_list != NIL && is_quadratic(root, path))
            path->startup_cost = path->total_cost;
    }
}

void estimate_install(void)
{
    previous_hook = set_join_pathlist_hook;
    set_join_pathlist_hook = correct_join;
}
