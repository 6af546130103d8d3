#include "client/postgresql/grouping.h"

#include "client/postgresql/compat.h"

#include <foreign/fdwapi.h>
#include <optimizer/cost.h>
#include <optimizer/optimizer.h>
#include <optimizer/planner.h>
#include <optimizer/prep.h>
#include <optimizer/restrictinfo.h>
#include <optimizer/tlist.h>

#include "client/postgresql/bins.h"
#include "client/postgresql/partial.h"
#include "client/postgresql/paths.h"
#include "client/postgresql/plan.h"

/* The number of bins is unknown until the scan starts. These guesses make the planner prefer any
 * aggregating scan, since at worst it reads the same rows. */
#define ROWS_PER_BIN 1000.0
#define COST_FACTOR  0.01

/* An attempt to aggregate one table first. */
struct attempt {
    PlannerInfo *root;
    RelOptInfo *rel;
    struct scope scope;
    List *calls;        /* The buckets of all expressions that were proved. */
    List *expressions;  /* All that is evaluated above the scan and may use the table. */
    PathTarget *target; /* What the aggregating scan returns. */
};

static create_upper_paths_hook_type previous_hook;

static bool prove(struct attempt *attempt, void *node)
{
    attempt->expressions = lappend(attempt->expressions, node);
    return bins_prove(&attempt->scope, node, &attempt->calls);
}

/* ---- The input of the final aggregation ---- */

/* Add the aggregates of expressions that are evaluated after grouping. Their other columns belong
 * to grouping keys. */
static bool add_aggregates(struct attempt *attempt, PathTarget *target, List *expressions)
{
    List *leaves =
        pull_var_clause((Node *)expressions, PVC_INCLUDE_AGGREGATES | PVC_RECURSE_WINDOWFUNCS |
                                                 PVC_INCLUDE_PLACEHOLDERS);
    ListCell *cell;

    foreach (cell, leaves) {
        Expr *leaf = copyObjectImpl(lfirst(cell));
        struct output output;

        if (IsA(leaf, Aggref) && partial_parse(&attempt->scope, (Aggref *)leaf, &output))
            mark_partial_aggref((Aggref *)leaf, AGGSPLIT_INITIAL_SERIAL);
        else if (!IsA(leaf, Var) || scope_is(&attempt->scope, leaf, COLUMN_FIELD))
            return false;
        add_new_column_to_pathtarget(target, leaf);
        attempt->expressions = lappend(attempt->expressions, leaf);
    }
    return true;
}

/* Returns the grouping keys and the partial aggregates, or NULL. */
static PathTarget *make_partial_target(struct attempt *attempt, const PathTarget *final,
                                       Node *having)
{
    PathTarget *target = create_empty_pathtarget();
    List *others = list_make1(having), *keys = attempt->root->parse->groupClause;
    ListCell *cell;

    foreach (cell, final->exprs) {
        Index key = get_pathtarget_sortgroupref(final, foreach_current_index(cell));

        if (key == 0 || get_sortgroupref_clause_noerr(key, keys) == NULL)
            others = lappend(others, lfirst(cell));
        else if (prove(attempt, lfirst(cell)))
            add_column_to_pathtarget(target, lfirst(cell), key);
        else
            return NULL;
    }
    if (!add_aggregates(attempt, target, others))
        return NULL;
    return set_pathtarget_cost_width(attempt->root, target);
}

/* ---- The proof for one plan ---- */

static bool is_join(const Path *path)
{
    return IsA(path, NestPath) || IsA(path, HashPath) || IsA(path, MergePath);
}

/* Return the member of a path that leads to the table's scan, or NULL if the path does not just
 * repeat or drop the table's rows. */
static Path **find_input(const struct attempt *attempt, Path *path)
{
    JoinPath *join = (JoinPath *)path;

    if (IsA(path, MaterialPath))
        return &((MaterialPath *)path)->subpath;
    if (IsA(path, MemoizePath))
        return &((MemoizePath *)path)->subpath;
    if (!is_join(path))
        return NULL;
    if (bms_is_member(attempt->scope.relation, join->innerjoinpath->parent->relids))
        return join->jointype == JOIN_INNER || join->jointype == JOIN_RIGHT ? &join->innerjoinpath
                                                                            : NULL;
    return join->jointype == JOIN_INNER || join->jointype == JOIN_LEFT ||
                   join->jointype == JOIN_SEMI || join->jointype == JOIN_ANTI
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
           bins_prove(&attempt->scope, plan_local_clauses(&attempt->scope, restrictions),
                      &attempt->calls);
}

/* ---- The copy ---- */

static PathTarget *make_scan_target(const struct attempt *attempt)
{
    List *leaves = pull_var_clause((Node *)attempt->expressions, PVC_INCLUDE_AGGREGATES);
    PathTarget *target = create_empty_pathtarget();
    ListCell *cell;

    foreach (cell, leaves) {
        if (IsA(lfirst(cell), Aggref) || scope_column(&attempt->scope, lfirst(cell)) != NULL)
            add_new_column_to_pathtarget(target, lfirst(cell));
    }
    return target;
}

/* Replace the table's columns in a target with what the aggregating scan returns. */
static PathTarget *replace_columns(const struct attempt *attempt, const PathTarget *original)
{
    PathTarget *target = copy_pathtarget(attempt->target);
    ListCell *cell;

    foreach (cell, original->exprs) {
        const Var *var = lfirst(cell);

        if (!IsA(var, Var) || var->varno != attempt->scope.relation)
            add_new_column_to_pathtarget(target, lfirst(cell));
    }
    return set_pathtarget_cost_width(attempt->root, target);
}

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

    path->pathtarget = replace_columns(attempt, original->pathtarget);
    path->rows = clamp_row_est(path->rows / ROWS_PER_BIN);
    path->startup_cost *= COST_FACTOR;
    path->total_cost *= COST_FACTOR;
    if (IsA(path, ForeignPath)) {
        path->parent = disguise_as_join(attempt->rel);
        ((ForeignPath *)path)->fdw_private =
            plan_describe((struct shape){.aggregates = true}, attempt->calls);
    } else {
        Path **input = find_input(attempt, path);

        *input = copy_path(attempt, *input);
    }
    return path;
}

/* ---- The hook ---- */

static Path *finalize(PlannerInfo *root, RelOptInfo *output, Path *partial, Node *having)
{
    List *keys = root->parse->groupClause;
    AggClauseCosts costs = {0};

    get_agg_clause_costs(root, AGGSPLIT_FINAL_DESERIAL, &costs);
    return &create_agg_path(root, output, partial, output->reltarget,
                            keys != NIL ? AGG_HASHED : AGG_PLAIN, AGGSPLIT_FINAL_DESERIAL, keys,
                            (List *)having, &costs, keys != NIL ? partial->rows : 1)
                ->path;
}

static void try_table(PlannerInfo *root, RelOptInfo *rel, const RelOptInfo *input,
                      RelOptInfo *output, Node *having)
{
    ListCell *cell;

    /* The list is sorted by cost. */
    foreach (cell, input->pathlist) {
        struct attempt attempt = {.root = root, .rel = rel, .scope = plan_scope(rel)};
        PathTarget *target = make_partial_target(&attempt, output->reltarget, having);
        Path *path = lfirst(cell);

        if (target == NULL)
            return;
        if (IsA(path, ProjectionPath))
            path = ((ProjectionPath *)path)->subpath;
        if (path->param_info != NULL || !prove_path(&attempt, path))
            continue;
        attempt.target = make_scan_target(&attempt);
        path = &create_projection_path(root, output, copy_path(&attempt, path), target)->path;
        add_path(output, finalize(root, output, path, having));
        return;
    }
}

static void add_paths(PlannerInfo *root, UpperRelationKind stage, RelOptInfo *input,
                      RelOptInfo *output, void *extra)
{
    const Query *query = root->parse;

    if (previous_hook != NULL)
        previous_hook(root, stage, input, output, extra);
    if (stage != UPPERREL_GROUP_AGG || IS_OTHER_REL(input) || query->groupingSets != NIL ||
        query->hasTargetSRFs || root->placeholder_list != NIL ||
        !grouping_is_hashable(query->groupClause))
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
    previous_hook = create_upper_paths_hook;
    create_upper_paths_hook = add_paths;
}
