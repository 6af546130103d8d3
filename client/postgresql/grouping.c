#include "client/postgresql/grouping.h"

#include "client/postgresql/compat.h"

#include <access/htup_details.h>
#include <foreign/fdwapi.h>
#include <nodes/nodeFuncs.h>
#include <optimizer/cost.h>
#include <optimizer/optimizer.h>
#include <optimizer/paths.h>
#include <optimizer/planner.h>
#include <optimizer/prep.h>
#include <optimizer/restrictinfo.h>
#include <optimizer/tlist.h>

#include "client/postgresql/bins.h"
#include "client/postgresql/estimate.h"
#include "client/postgresql/paths.h"
#include "client/postgresql/plan.h"
#include "client/postgresql/relabel.h"
#include "client/postgresql/rewrite.h"

/* The number of bins is unknown until the scan starts. These guesses make the planner prefer any
 * aggregating scan, since at worst it reads the same rows. */
#define ROWS_PER_BIN 1000.0
#define COST_FACTOR  0.01

/* The aggregation above the joins. */
struct aggregation {
    struct rewrite rewrite;
    PathTarget *input, *output;
    List *labels; /* The query's own expression for each column of the output. */
};

/* An attempt to aggregate one table first, in one plan of the joins. */
struct attempt {
    PlannerInfo *root;
    RelOptInfo *rel;
    struct scope scope;
    List *calls;        /* The buckets of all expressions that were proved. */
    List *placeholders; /* What the aggregating scan returns besides columns. */
};

static create_upper_paths_hook_type previous_hook;

static bool prove(struct attempt *attempt, void *node)
{
    return bins_prove(&attempt->scope, node, &attempt->calls);
}

/* ---- The aggregation ---- */

static bool add_column(struct aggregation *aggregation, Node *label, Expr *expr, Index key)
{
    if (expr == NULL)
        return false;
    aggregation->labels = lappend(aggregation->labels, label);
    add_column_to_pathtarget(aggregation->output, expr, key);
    if (key != 0)
        add_column_to_pathtarget(aggregation->input, expr, key);
    return true;
}

/* Add the parts of an expression that is evaluated after grouping. Returns true on failure. A
 * column outside the keys comes from any tuple of its group, which has no fields, and which is not
 * made null for a grouping set. */
static bool lacks_column(Node *node, void *ctx)
{
    struct aggregation *aggregation = ctx;
    struct rewrite *rewrite = &aggregation->rewrite;

    if (node == NULL || list_member(aggregation->labels, node))
        return false;
    if (IsA(node, Aggref))
        return !add_column(aggregation, node, rewrite_aggregate(rewrite, (Aggref *)node), 0);
    if (IsA(node, Var) &&
        (scope_has_field(&rewrite->scope, node) || rewrite->root->parse->groupingSets != NIL))
        return true;
    if (IsA(node, Var) || IsA(node, GroupingFunc))
        return !add_column(aggregation, node, compat_below_grouping(rewrite->root, node), 0);
    return expression_tree_walker(node, lacks_column, aggregation);
}

/* A constant is never looked up among the labels, so it could not be null for a grouping set.
 * PostgreSQL 18 wraps it in a placeholder, which the plan of the joins lacks. */
static bool add_keys(struct aggregation *aggregation, const PathTarget *final)
{
    const PlannerInfo *root = aggregation->rewrite.root;
    const Query *query = root->parse;
    ListCell *cell;

    foreach (cell, final->exprs) {
        Index key = get_pathtarget_sortgroupref(final, foreach_current_index(cell));
        Expr *expr = compat_below_grouping(root, lfirst(cell));

        if (key == 0 || get_sortgroupref_clause_noerr(key, query->groupClause) == NULL)
            continue;
        if ((query->groupingSets != NIL && (IsA(expr, Const) || IsA(expr, PlaceHolderVar))) ||
            !add_column(aggregation, lfirst(cell), rewrite_uniform(&aggregation->rewrite, expr),
                        key))
            return false;
    }
    return true;
}

static bool rewrite_query(struct aggregation *aggregation, const PathTarget *final, Node *having)
{
    PlannerInfo *root = aggregation->rewrite.root;

    aggregation->input = create_empty_pathtarget();
    aggregation->output = create_empty_pathtarget();
    if (!add_keys(aggregation, final) ||
        lacks_column((Node *)list_make2(final->exprs, having), aggregation))
        return false;
    add_new_columns_to_pathtarget(
        aggregation->input, pull_var_clause((Node *)aggregation->output->exprs,
                                            PVC_RECURSE_AGGREGATES | PVC_INCLUDE_PLACEHOLDERS));
    set_pathtarget_cost_width(root, aggregation->input);
    return true;
}

/* ---- The proof for one plan ---- */

static bool is_join(const Path *path)
{
    return IsA(path, NestPath) || IsA(path, HashPath) || IsA(path, MergePath);
}

/* Return the member of a path that leads to the table's scan, or NULL if the path does not just
 * repeat, drop or add rows. */
static Path **find_input(const struct attempt *attempt, Path *path)
{
    JoinPath *join = (JoinPath *)path;
    bool returns_both;

    if (IsA(path, MaterialPath))
        return &((MaterialPath *)path)->subpath;
    if (IsA(path, MemoizePath))
        return &((MemoizePath *)path)->subpath;
    if (!is_join(path))
        return NULL;
    returns_both = join->jointype == JOIN_INNER || join->jointype == JOIN_LEFT ||
                   join->jointype == JOIN_RIGHT || join->jointype == JOIN_FULL;
    if (bms_is_member(attempt->scope.relation, join->innerjoinpath->parent->relids))
        return returns_both ? &join->innerjoinpath : NULL;
    return returns_both || join->jointype == JOIN_SEMI || join->jointype == JOIN_ANTI
               ? &join->outerjoinpath
               : NULL;
}

/* The scan of another table may enforce a join condition too. So this proves all conditions that
 * involve the table, except those that its own scan enforces. */
static bool prove_join_conditions(struct attempt *attempt, const List *enforced)
{
    ListCell *cell, *member;

    foreach (cell, attempt->rel->joininfo) {
        if (!list_member_ptr(enforced, lfirst(cell)) &&
            !prove(attempt, lfirst_node(RestrictInfo, cell)->clause))
            return false;
    }
    foreach (cell, attempt->root->eq_classes) {
        const EquivalenceClass *class = lfirst(cell);

        if (!bms_is_member(attempt->scope.relation, class->ec_relids) ||
            bms_membership(class->ec_relids) != BMS_MULTIPLE || list_length(class->ec_members) < 2)
            continue;
        foreach (member, class->ec_members) {
            if (!prove(attempt, lfirst_node(EquivalenceMember, member)->em_expr))
                return false;
        }
    }
    return true;
}

static bool prove_path(struct attempt *attempt, Path *path)
{
    List *enforced, *restrictions;

    while (!IsA(path, ForeignPath)) {
        Path **input = find_input(attempt, path);
        ListCell *cell;

        if (input == NULL)
            return false;
        restrictions = is_join(path) ? ((JoinPath *)path)->joinrestrictinfo : NIL;
        foreach (cell, restrictions) {
            if (!prove(attempt, lfirst_node(RestrictInfo, cell)->clause))
                return false;
        }
        path = *input;
    }
    enforced = path->param_info != NULL ? path->param_info->ppi_clauses : NIL;
    restrictions = list_concat_copy(attempt->rel->baserestrictinfo, enforced);
    return path->parent == attempt->rel && prove_join_conditions(attempt, enforced) &&
           bins_prove(&attempt->scope, plan_local_clauses(attempt->rel, restrictions),
                      &attempt->calls);
}

/* ---- The copy ---- */

static size_t path_size(const Path *path)
{
    switch (nodeTag(path)) {
    case T_NestPath:
        return sizeof(NestPath);
    case T_HashPath:
        return sizeof(HashPath);
    case T_MergePath:
        return sizeof(MergePath);
    case T_MaterialPath:
        return sizeof(MaterialPath);
    case T_MemoizePath:
        return sizeof(MemoizePath);
    default:
        return sizeof(ForeignPath);
    }
}

/* The scan of a base relation returns that table's columns. One of a join may return anything. */
static RelOptInfo *disguise_as_join(const RelOptInfo *rel)
{
    RelOptInfo *copy = memcpy(palloc(sizeof *rel), rel, sizeof *rel);

    copy->reloptkind = RELOPT_JOINREL;
    copy->relid = 0;
    return copy;
}

static Path *copy_path(const struct attempt *attempt, const Path *original)
{
    Path *path = memcpy(palloc(path_size(original)), original, path_size(original));

    path->pathtarget = copy_pathtarget(original->pathtarget);
    add_new_columns_to_pathtarget(path->pathtarget, attempt->placeholders);
    path->rows = clamp_row_est(Max(path->rows / ROWS_PER_BIN, Min(path->rows, ESTIMATE_ROWS_MIN)));
    path->startup_cost *= COST_FACTOR;
    path->total_cost *= COST_FACTOR;
    if (IsA(path, ForeignPath)) {
        path->parent = disguise_as_join(attempt->rel);
        ((ForeignPath *)path)->fdw_private = plan_describe(
            (struct shape){.aggregates = true}, compat_below_joins(attempt->root, attempt->calls));
    } else {
        Path **input = find_input(attempt, path);

        *input = copy_path(attempt, *input);
    }
    return path;
}

/* ---- The plan ---- */

static Path *sort_by(PlannerInfo *root, Path *input, List *keys)
{
    List *order =
        make_pathkeys_for_sortclauses(root, keys, make_tlist_from_pathtarget(input->pathtarget));

    return order != NIL ? &create_sort_path(root, input->parent, input, order, -1)->path : input;
}

/* PostgreSQL has already divided the sets among sorts and hash tables, so its path is copied. The
 * first of the sorts is that of the input. */
static Path *aggregate_sets(PlannerInfo *root, const RelOptInfo *output, Path *input,
                            PathTarget *target)
{
    GroupingSetsPath *path;
    ListCell *cell;

    if (output->pathlist == NIL || !IsA(linitial(output->pathlist), GroupingSetsPath))
        return NULL;
    path = memcpy(palloc(sizeof *path), linitial(output->pathlist), sizeof *path);
    foreach (cell, path->rollups) {
        if (!lfirst_node(RollupData, cell)->is_hashed) {
            input = sort_by(root, input, lfirst_node(RollupData, cell)->groupClause);
            break;
        }
    }
    path->subpath = input;
    path->qual = path->path.pathkeys = NIL;
    path->path.pathtarget = target;
    path->path.rows = Min(path->path.rows, input->rows);
    compat_copy_cost(&path->path, input);
    path->path.startup_cost = input->total_cost;
    return &path->path;
}

/* Returns NULL on failure. The new aggregates are numbered from 0, apart from the query's own. */
static Path *aggregate(PlannerInfo *root, RelOptInfo *output, Path *input, PathTarget *target)
{
    List *keys = root->parse->groupClause;
    PlannerInfo own = *root;
    AggClauseCosts costs = {0};
    AggStrategy strategy = keys != NIL ? AGG_HASHED : AGG_PLAIN;

    own.agginfos = own.aggtransinfos = NIL;
    own.numOrderedAggs = 0;
    preprocess_aggrefs(&own, (Node *)target->exprs);
    get_agg_clause_costs(&own, AGGSPLIT_SIMPLE, &costs);
    set_pathtarget_cost_width(root, target);
    if (root->parse->groupingSets != NIL)
        return aggregate_sets(root, output, input, target);
    if (keys != NIL && (own.numOrderedAggs > 0 || !grouping_is_hashable(keys))) {
        if (!grouping_is_sortable(keys))
            return NULL;
        strategy = AGG_SORTED;
        input = sort_by(root, input, keys);
    }
    return &create_agg_path(root, output, input, target, strategy, AGGSPLIT_SIMPLE, keys, NIL,
                            &costs, keys != NIL ? input->rows : 1)
                ->path;
}

/* A sort, a hash table or an aggregate stores its input, whose tuples have a limited number of
 * attributes. A table's limit is a little lower, which leaves space for the keys of a sort. */
static bool fits_tuples(const struct attempt *attempt, Path *path, const PathTarget *input)
{
    int space = MaxHeapAttributeNumber - list_length(attempt->placeholders);
    List *conditions = extract_actual_clauses(attempt->rel->baserestrictinfo, false);

    for (; !IsA(path, ForeignPath); path = *find_input(attempt, path)) {
        if (list_length(path->pathtarget->exprs) > space)
            return false;
    }
    return list_length(input->exprs) <= MaxHeapAttributeNumber &&
           bms_num_members(scope_columns(&attempt->scope,
                                         list_make2(path->pathtarget->exprs, conditions))) <= space;
}

static void add_plan(struct attempt *attempt, const struct aggregation *aggregation, Path *joins,
                     RelOptInfo *output, Node *having)
{
    PlannerInfo *root = attempt->root;
    Path *path;
    ListCell *cell;

    foreach (cell, aggregation->input->exprs) {
        if (IsA(lfirst(cell), PlaceHolderVar))
            attempt->placeholders = lappend(attempt->placeholders, lfirst(cell));
    }
    if (!fits_tuples(attempt, joins, aggregation->input))
        return;
    foreach (cell, attempt->placeholders)
        compat_add_placeholder(root, lfirst(cell));
    path =
        &create_projection_path(root, output, copy_path(attempt, joins), aggregation->input)->path;
    path = aggregate(root, output, path, aggregation->output);
    if (path != NULL)
        add_path(output, relabel_path(output, path, aggregation->labels, (List *)having));
}

/* ---- The hook ---- */

static void try_table(PlannerInfo *root, RelOptInfo *rel, const RelOptInfo *input,
                      RelOptInfo *output, Node *having)
{
    struct aggregation aggregation = {.rewrite = {.root = root, .scope = plan_scope(rel)}};
    ListCell *cell;

    if (!rewrite_query(&aggregation, output->reltarget, having))
        return;
    /* The list is sorted by cost. */
    foreach (cell, input->pathlist) {
        struct attempt attempt = {.root = root,
                                  .rel = rel,
                                  .scope = plan_scope(rel),
                                  .calls = list_copy(aggregation.rewrite.calls)};
        Path *path = lfirst(cell);

        if (IsA(path, ProjectionPath))
            path = ((ProjectionPath *)path)->subpath;
        if (path->param_info == NULL && prove_path(&attempt, path)) {
            add_plan(&attempt, &aggregation, path, output, having);
            return;
        }
    }
}

static void add_paths(PlannerInfo *root, UpperRelationKind stage, RelOptInfo *input,
                      RelOptInfo *output, void *extra)
{
    if (previous_hook != NULL)
        previous_hook(root, stage, input, output, extra);
    if (stage != UPPERREL_GROUP_AGG || IS_OTHER_REL(input) || root->parse->hasTargetSRFs ||
        root->placeholder_list != NIL)
        return;
    for (int i = -1; (i = bms_next_member(root->all_baserels, i)) >= 0;) {
        RelOptInfo *rel = find_base_rel(root, i);

        if (rel->fdwroutine != NULL && rel->fdwroutine->GetForeignPaths == paths_add &&
            rel->fdw_private != NULL && bms_is_empty(rel->lateral_relids) &&
            bms_is_empty(rel->lateral_referencers))
            try_table(root, rel, input, output, ((GroupPathExtraData *)extra)->havingQual);
    }
}

void grouping_install(void)
{
    relabel_install();
    previous_hook = create_upper_paths_hook;
    create_upper_paths_hook = add_paths;
}
