#include "client/postgresql/estimate.h"

#include <math.h>

#include <access/xact.h>
#include <catalog/pg_statistic.h>
#include <catalog/pg_type.h>
#include <foreign/fdwapi.h>
#include <optimizer/cost.h>
#include <optimizer/optimizer.h>
#include <optimizer/paths.h>
#include <utils/lsyscache.h>
#include <utils/syscache.h>
#include <utils/timestamp.h>

#include "client/postgresql/filter.h"
#include "client/postgresql/paths.h"
#include "client/postgresql/plan.h"

#define ASSUMED_ROWS 1e7

/* A statement for each of this share of a table's rows costs more than reading the table. */
#define FLOOR_SHARE 0.001
#define FLOOR_MAX   10000.0

static set_join_pathlist_hook_type previous_hook;

static double find_floor(const RelOptInfo *rel)
{
    return clamp_row_est(Max(ESTIMATE_ROWS_MIN, Min(rel->tuples * FLOOR_SHARE, FLOOR_MAX)));
}

/* Return the time in which a table got its rows, or 0 if that is unknown. This doubles the time of
 * the middle half, so that stray times do not count. */
static double find_history_us(const struct table *table, const struct column *time)
{
    HeapTuple statistics = SearchSysCache3(STATRELATTINH, ObjectIdGetDatum(table->id),
                                           Int16GetDatum((int16)time->number), BoolGetDatum(false));
    double history_us = 0;
    AttStatsSlot slot;

    if (!HeapTupleIsValid(statistics))
        return 0;
    if (get_attstatsslot(&slot, statistics, STATISTIC_KIND_HISTOGRAM, InvalidOid,
                         ATTSTATSSLOT_VALUES)) {
        history_us = 2 * ((double)DatumGetTimestampTz(slot.values[slot.nvalues * 3 / 4]) -
                          (double)DatumGetTimestampTz(slot.values[slot.nvalues / 4]));
        free_attstatsslot(&slot);
    }
    ReleaseSysCache(statistics);
    return history_us;
}

/* Return the most rows that statistics can overlook because they are new: none without a condition
 * on the time, and otherwise those that arrive within its range. That is infinite if unknown. */
static double count_new_rows(PlannerInfo *root, const RelOptInfo *rel)
{
    struct scope scope = plan_scope(rel);
    double from = -INFINITY, to = INFINITY, history_us = 0;
    bool has_time = false;
    ListCell *cell;

    foreach (cell, rel->baserestrictinfo) {
        const struct filter *filter = filter_parse(&scope, lfirst_node(RestrictInfo, cell)->clause);
        const Const *limit;

        has_time |= filter != NULL && filter->has_time;
        if (filter == NULL || filter->kind != FILTER_TIME || filter->trend != NULL ||
            filter->value_type != TIMESTAMPTZOID)
            continue;
        limit = (const Const *)estimate_expression_value(root, (Node *)filter->value.expr);
        if (!IsA(limit, Const) || limit->constisnull)
            continue;
        if (filter->test >= TEST_EQ)
            from = Max(from, (double)DatumGetTimestampTz(limit->constvalue));
        if (filter->test <= TEST_EQ)
            to = Min(to, (double)DatumGetTimestampTz(limit->constvalue));
        history_us = find_history_us(scope.table, filter->column);
    }
    if (!has_time)
        return 0;
    if (isinf(to) && from < (double)GetCurrentTransactionStartTimestamp())
        to = (double)GetCurrentTransactionStartTimestamp();
    return history_us > 0 ? rel->tuples * (to - from) / history_us : (double)INFINITY;
}

void estimate_table(PlannerInfo *root, RelOptInfo *rel)
{
    double new_rows = rel->tuples > 0 ? count_new_rows(root, rel) : (double)INFINITY;

    if (rel->tuples <= 0)
        rel->tuples = ASSUMED_ROWS;
    set_baserel_size_estimates(root, rel);
    rel->rows =
        Max(rel->rows, clamp_row_est(Min(find_floor(rel), Max(new_rows, ESTIMATE_ROWS_MIN))));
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

/* Return the highest floor of the tables among some relations and within their subqueries, or 0.
 * That of a table without conditions is at most `whole_max`. */
static double find_highest_floor(const PlannerInfo *root, Relids relations, double whole_max)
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
            own = find_highest_floor(rel->subroot, rel->subroot->all_baserels, whole_max);
        else if (rel->fdwroutine != NULL && rel->fdwroutine->GetForeignPaths == paths_add)
            own = Min(find_floor(rel), rel->baserestrictinfo == NIL ? whole_max : FLOOR_MAX);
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
           find_highest_floor(root, join->outerjoinpath->parent->relids, FLOOR_MAX) > 1 &&
           find_highest_floor(root, join->innerjoinpath->parent->relids, FLOOR_MAX) > 1;
}

/* PostgreSQL takes the conditions of a join on the time and two tags as independent, and so expects
 * one row again. That decides how a third table is joined. Under a LIMIT, it also bets on a nested
 * loop finding its rows early, although a hash join is possible. */
static void correct_join(PlannerInfo *root, RelOptInfo *join, RelOptInfo *outer, RelOptInfo *inner,
                         JoinType type, JoinPathExtraData *extra)
{
    double smaller_side = Max(Min(outer->rows, inner->rows), ESTIMATE_ROWS_MIN);
    double rows_min = find_highest_floor(root, join->relids, smaller_side);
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
