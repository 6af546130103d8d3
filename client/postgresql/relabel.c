#include "client/postgresql/relabel.h"

#include <nodes/extensible.h>
#include <nodes/makefuncs.h>

#define NODE_NAME "Millrace Aggregates"

/* ---- Executor ---- */

static void begin(CustomScanState *node, EState *state, int flags)
{
    outerPlanState(node) = ExecInitNode(outerPlan(node->ss.ps.plan), state, flags);
}

static TupleTableSlot *fetch(ScanState *node)
{
    TupleTableSlot *input = ExecProcNode(outerPlanState(node));
    TupleTableSlot *slot = ExecClearTuple(node->ss_ScanTupleSlot);

    if (TupIsNull(input))
        return slot;
    slot_getallattrs(input);
    for (int i = 0; i < slot->tts_tupleDescriptor->natts; i++) {
        slot->tts_values[i] = input->tts_values[i];
        slot->tts_isnull[i] = input->tts_isnull[i];
    }
    return ExecStoreVirtualTuple(slot);
}

/* After a concurrent update, PostgreSQL may call this instead of fetch(). */
static bool fetch_again(ScanState *node, TupleTableSlot *slot)
{
    (void)slot;
    return !TTS_EMPTY(fetch(node));
}

static TupleTableSlot *next(CustomScanState *node)
{
    return ExecScan(&node->ss, fetch, fetch_again);
}

static void rescan(CustomScanState *node)
{
    /* An input whose parameters have changed restarts by itself. */
    if (outerPlanState(node)->chgParam == NULL)
        ExecReScan(outerPlanState(node));
}

static void end(CustomScanState *node)
{
    ExecEndNode(outerPlanState(node));
}

static Node *make_state(CustomScan *plan)
{
    static const CustomExecMethods methods = {.CustomName = NODE_NAME,
                                              .BeginCustomScan = begin,
                                              .ExecCustomScan = next,
                                              .ReScanCustomScan = rescan,
                                              .EndCustomScan = end};
    CustomScanState *state = makeNode(CustomScanState);

    (void)plan;
    state->methods = &methods;
    return (Node *)state;
}

/* ---- Planner ---- */

static const CustomScanMethods PLAN_METHODS = {NODE_NAME, make_state};

static Plan *make_plan(PlannerInfo *root, RelOptInfo *rel, CustomPath *path, List *targets,
                       List *restrictions, List *inputs)
{
    CustomScan *plan = makeNode(CustomScan);
    ListCell *cell;

    (void)root;
    (void)rel;
    (void)restrictions;
    plan->methods = &PLAN_METHODS;
    plan->flags = path->flags;
    plan->scan.plan.targetlist = targets;
    plan->scan.plan.qual = lsecond(path->custom_private);
    outerPlan(plan) = linitial(inputs);
    foreach (cell, (List *)linitial(path->custom_private)) {
        AttrNumber number = (AttrNumber)(foreach_current_index(cell) + 1);

        plan->custom_scan_tlist =
            lappend(plan->custom_scan_tlist, makeTargetEntry(lfirst(cell), number, NULL, false));
    }
    return &plan->scan.plan;
}

Path *relabel_path(RelOptInfo *rel, Path *input, List *labels, List *conditions)
{
    static const CustomPathMethods methods = {.CustomName = NODE_NAME, .PlanCustomPath = make_plan};
    CustomPath *path = makeNode(CustomPath);

    path->methods = &methods;
    path->flags = CUSTOMPATH_SUPPORT_PROJECTION;
    path->custom_paths = list_make1(input);
    path->custom_private = list_make2(labels, conditions);
    path->path.pathtype = T_CustomScan;
    path->path.parent = rel;
    path->path.pathtarget = rel->reltarget;
    path->path.rows = input->rows;
    compat_copy_cost(&path->path, input);
    return &path->path;
}

void relabel_install(void)
{
    RegisterCustomScanMethods(&PLAN_METHODS);
}
