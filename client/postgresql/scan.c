#include "client/postgresql/scan.h"

#include <nodes/nodeFuncs.h>
#include <utils/acl.h>
#include <utils/memutils.h>

#include "client/postgresql/bins.h"
#include "client/postgresql/memo.h"
#include "client/postgresql/plan.h"
#include "client/postgresql/replay.h"
#include "client/postgresql/rows.h"
#include "client/postgresql/split.h"
#include "client/postgresql/strings.h"
#include "client/postgresql/top.h"

/* Narrower bins would hold about one row each. */
#define BIN_US_MIN 1000

/* Old offsets such as Berlin's +00:53:28, and changes at 00:01 that lasted until 2011, force narrow
 * bins. A range is split at the start of 1973 and 2012, so that they do not affect recent rows. */
static const int64 SPLITS_NS[] = {94694400 * NANOS_PER_SECOND, 1325376000 * NANOS_PER_SECOND,
                                  PG_INT64_MAX};

/* A condition that the scan enforces, unless it has an unknown part. */
struct condition {
    struct filter *filter;
    ExprState *recheck;
    Bitmapset *columns;
    bool is_binned; /* It is constant within bins that respect `buckets`. */
    List *buckets;
};

struct scan {
    PlanState *node;
    struct scope scope;
    struct shape shape;
    Oid user;
    List *conditions, *buckets;
    List *outputs;         /* All that the tuples can hold. */
    Bitmapset *needed;     /* The columns that PostgreSQL reads. */
    struct source *source; /* NULL until the first start. */
    struct rows *rows;
    struct split *split;
    struct top *top;                  /* NULL if the query needs all buckets. */
    struct replay *replay;            /* NULL until a run is repeated. */
    struct memo *memo;                /* NULL until the parameters change. */
    int64 statement_count, row_count; /* Those of all runs. */

    /* These describe the current run, and are in `run_memory`. They remain for EXPLAIN. */
    MemoryContext run_memory;
    List *statements;
    List *rechecks; /* The conditions that the statements do not express exactly. */
    bool is_running;
    bool is_known; /* The tuples come from `memo`, and the statements are an earlier run's. */
    int next_statement;
};

/* ---- Preparing ---- */

static struct condition *prepare_condition(struct scan *scan, Expr *clause)
{
    struct condition *condition = palloc0(sizeof *condition);
    List *calls = NIL;

    condition->filter = filter_parse(&scan->scope, clause);
    if (condition->filter == NULL)
        elog(ERROR, "the plan has a condition that Millrace cannot evaluate");
    condition->recheck = ExecInitQual(list_make1(clause), scan->node);
    condition->columns = scope_columns(&scan->scope, clause);
    condition->is_binned = bins_prove(&scan->scope, clause, &calls);
    condition->buckets = bins_parse(&scan->scope, calls);
    return condition;
}

void scan_begin(ForeignScanState *node, int flags)
{
    const ForeignScan *plan = (const ForeignScan *)node->ss.ps.plan;
    int relation = bms_singleton_member(plan->fs_relids);
    struct scan *scan = palloc0(sizeof *scan);
    ListCell *cell;

    (void)flags;
    node->fdw_state = scan;
    scan->node = &node->ss.ps;
    scan->scope = (struct scope){
        .table = table_describe(exec_rt_fetch((Index)relation, node->ss.ps.state)->relid),
        .relation = relation,
        .scan_list = plan->fdw_scan_tlist};
    scan->shape = plan_shape(plan);
    scan->user = compat_scan_user(node);
    scan->needed = plan_columns(plan);
    scan->buckets = bins_parse(&scan->scope, plan_buckets(plan));
    scan->top = top_parse(&scan->scope, plan_top(plan), scan->node);
    scan->outputs = scan->shape.aggregates ? partial_scan_list(&scan->scope)
                                           : partial_all_columns(scan->scope.table);
    scan->split = split_new(&scan->scope, scan->outputs, scan->node);
    foreach (cell, plan->fdw_recheck_quals)
        scan->conditions = lappend(scan->conditions, prepare_condition(scan, lfirst(cell)));
    scan->run_memory =
        AllocSetContextCreate(CurrentMemoryContext, "Millrace scan", ALLOCSET_DEFAULT_SIZES);
}

/* ---- Writing the statements ---- */

static List *choose_outputs(const struct scan *scan)
{
    Bitmapset *columns = bms_copy(scan->needed);
    List *outputs = NIL;
    ListCell *cell;

    foreach (cell, scan->rechecks)
        columns = bms_add_members(columns, ((const struct condition *)lfirst(cell))->columns);
    foreach (cell, scan->outputs) {
        struct output *output = lfirst(cell);

        if (output->kind != PARTIAL_NONE || bms_is_member(output->column->number, columns))
            outputs = lappend(outputs, output);
    }
    return outputs;
}

/* Returns false if PostgreSQL or a recheck could tell two rows of a series and bin apart. */
static bool find_bins(const struct scan *scan, struct bins *bins)
{
    ListCell *cell;

    foreach (cell, scan->rechecks) {
        const struct condition *condition = lfirst(cell);

        if (!condition->is_binned || !bins_add(bins, condition->buckets, scan->node))
            return false;
    }
    return bins_add(bins, scan->buckets, scan->node);
}

static void add_statement(struct scan *scan, const struct request *request)
{
    scan->statements = lappend(scan->statements, statement_write(scan->source, request));
}

static void add_binned(struct scan *scan, struct request request, const struct bins *bins)
{
    request.bin_us = bins_width_us(bins, request.range);
    request.is_aggregated = request.bin_us == 0 || request.bin_us >= BIN_US_MIN;
    if (request.is_aggregated) {
        scan->statements =
            lappend(scan->statements, split_write(scan->split, scan->source, &request));
    } else {
        request.bin_us = 0;
        add_statement(scan, &request);
    }
}

/* A range is split only where its later part gets wider bins. */
static void add_aggregating(struct scan *scan, struct request request, const struct bins *bins)
{
    struct range rest = request.range;

    for (size_t i = 0; rest.from_ns < rest.to_ns; i++) {
        struct range later = {SPLITS_NS[i], rest.to_ns};

        if (later.from_ns <= rest.from_ns ||
            (later.from_ns < later.to_ns &&
             bins_width_us(bins, later) == bins_width_us(bins, rest)))
            continue;
        request.range = (struct range){rest.from_ns, Min(later.from_ns, rest.to_ns)};
        add_binned(scan, request, bins);
        rest = later;
    }
}

static void add_statements(struct scan *scan, const struct where *where, struct range range)
{
    struct request request = {.outputs = choose_outputs(scan), .where = where, .range = range};
    struct bins bins = {0};

    if (scan->shape.aggregates && find_bins(scan, &bins)) {
        add_aggregating(scan, request, &bins);
        return;
    }
    if (!scan->shape.by_series) {
        request.direction = scan->shape.direction;
        request.limit = scan->rechecks == NIL ? scan->shape.limit : 0;
    } else {
        /* The order still matters among rows of the same microsecond. */
        request.by_series = true;
        request.direction = scan->shape.direction;
        request.limit = find_bins(scan, &bins) && bins.width_us == 0 ? 1 : 0;
    }
    add_statement(scan, &request);
}

static void plan_run(struct scan *scan)
{
    struct where where;
    ListCell *cell;

    where_init(&where, scan->source, scan->node);
    foreach (cell, scan->conditions) {
        struct condition *condition = lfirst(cell);

        if (!where_add(&where, condition->filter) && !condition->filter->has_unknown)
            scan->rechecks = lappend(scan->rechecks, condition);
    }
    if (scan->top != NULL)
        top_narrow(scan->top, &where, scan->rechecks == NIL, scan->rows);
    for (int i = 0, count = list_length(where.ranges); i < count; i++) {
        int at = scan->shape.direction < 0 ? count - 1 - i : i;

        add_statements(scan, &where, *(const struct range *)list_nth(where.ranges, at));
    }
}

static void start_run(struct scan *scan)
{
    MemoryContext outer = MemoryContextSwitchTo(scan->node->state->es_query_cxt);

    if (scan->rows == NULL) {
        scan->source = source_open(scan->scope.table, scan->user);
        scan->rows = rows_new(scan->source);
    }
    scan->statements = scan->rechecks = NIL;
    MemoryContextReset(scan->run_memory);
    MemoryContextSwitchTo(scan->run_memory);
    if (scan->source->fields != NIL)
        plan_run(scan);
    MemoryContextSwitchTo(outer);
    scan->next_statement = 0;
}

/* ---- Reading ---- */

static bool read_tuple(struct scan *scan, TupleTableSlot *slot)
{
    ExecClearTuple(slot);
    memset(slot->tts_isnull, true, (size_t)slot->tts_tupleDescriptor->natts);
    while (!rows_next(scan->rows, slot->tts_values, slot->tts_isnull)) {
        const struct statement *statement;

        if (scan->next_statement == list_length(scan->statements))
            return false;
        statement = list_nth(scan->statements, scan->next_statement++);
        rows_start(scan->rows, statement);
        scan->statement_count += statement_count(statement);
    }
    scan->row_count++;
    ExecStoreVirtualTuple(slot);
    return true;
}

static bool passes_rechecks(const struct scan *scan, TupleTableSlot *slot)
{
    ExprContext *context = scan->node->ps_ExprContext;
    ListCell *cell;

    context->ecxt_scantuple = slot;
    foreach (cell, scan->rechecks) {
        if (!ExecQual(((const struct condition *)lfirst(cell))->recheck, context))
            return false;
    }
    return scan->top == NULL || top_accepts(scan->top);
}

static bool find_tuple(struct scan *scan, TupleTableSlot *slot)
{
    while (read_tuple(scan, slot)) {
        if (passes_rechecks(scan, slot))
            return true;
        ResetExprContext(scan->node->ps_ExprContext);
        CHECK_FOR_INTERRUPTS();
    }
    return false;
}

static void fetch_tuple(struct scan *scan, TupleTableSlot *slot)
{
    if (!find_tuple(scan, slot) && scan->top != NULL && top_turn_to_rest(scan->top)) {
        start_run(scan);
        (void)find_tuple(scan, slot);
    }
    if (scan->memo != NULL)
        memo_keep(scan->memo, slot);
}

TupleTableSlot *scan_next(ForeignScanState *node)
{
    struct scan *scan = node->fdw_state;
    TupleTableSlot *slot = node->ss.ss_ScanTupleSlot, *kept;

    if (!scan->is_running) {
        scan->is_known = scan->memo != NULL && memo_find(scan->memo);
        if (!scan->is_known)
            start_run(scan);
        scan->is_running = true;
    }
    if (scan->replay != NULL && (kept = replay_next(scan->replay)) != NULL)
        return kept;
    if (scan->is_known)
        memo_next(scan->memo, slot);
    else
        fetch_tuple(scan, slot);
    if (scan->replay != NULL && !TupIsNull(slot))
        replay_keep(scan->replay, slot);
    return slot;
}

/* A scan of aggregates poses as a join. While an updated row is rechecked, older minor releases,
 * such as 15.14, get every tuple of a join from this callback, also in a subquery that only runs
 * again. They crash if the slot stays empty. */
bool scan_recheck(ForeignScanState *node, TupleTableSlot *slot)
{
    MemoryContext outer;
    TupleTableSlot *next;

    if (((const Scan *)node->ss.ps.plan)->scanrelid != 0)
        return true;
    /* The scan has applied its conditions, and they cannot be evaluated on aggregates. */
    node->fdw_recheck_quals = NULL;
    outer = MemoryContextSwitchTo(node->ss.ps.ps_ExprContext->ecxt_per_tuple_memory);
    next = scan_next(node);
    MemoryContextSwitchTo(outer);
    if (TupIsNull(next))
        return false;
    if (next != slot)
        ExecCopySlot(slot, next);
    return true;
}

static List *list_expressions(const ForeignScanState *node)
{
    const ForeignScan *plan = (const ForeignScan *)node->ss.ps.plan;

    return list_make3(plan->fdw_recheck_quals, plan->fdw_exprs, plan->fdw_scan_tlist);
}

void scan_restart(ForeignScanState *node)
{
    struct scan *scan = node->fdw_state;
    bool is_repeated = node->ss.ps.chgParam == NULL;

    if (!scan->is_running)
        return;
    if (is_repeated && scan->replay != NULL) {
        replay_rewind(scan->replay);
        return;
    }
    if (is_repeated)
        scan->replay = replay_new(&node->ss);
    else if (scan->replay != NULL)
        replay_clear(scan->replay);
    if (!is_repeated && scan->memo == NULL)
        scan->memo = memo_new(scan->node, list_expressions(node), scan->shape.limit);
    if (scan->top != NULL)
        top_reset(scan->top);
    rows_stop(scan->rows);
    scan->is_running = false;
}

void scan_end(ForeignScanState *node)
{
    struct scan *scan = node->fdw_state;

    if (scan->rows != NULL)
        rows_stop(scan->rows);
    if (scan->replay != NULL)
        replay_free(scan->replay);
}

/* ---- EXPLAIN ---- */

static bool has_parameter(Node *node, void *ctx)
{
    return node != NULL && (IsA(node, Param) || expression_tree_walker(node, has_parameter, ctx));
}

/* A view, or the row security of a parent table, may hide some of the values that a tag has. */
static bool may_see_all_tags(const struct scan *scan)
{
    return scan->user == GetUserId() &&
           pg_class_aclcheck(scan->scope.table->id, GetUserId(), ACL_SELECT) == ACLCHECK_OK;
}

static void explain_statements(const struct scan *scan, ExplainState *state)
{
    List *texts = NIL;
    ListCell *cell;

    if (scan->source->has_tested_tag && !may_see_all_tags(scan)) {
        ExplainPropertyList("InfluxQL", list_make1(pstrdup("(visible to readers of the table)")),
                            state);
        return;
    }
    foreach (cell, scan->statements)
        texts = lappend(texts, strings_printable(((const struct statement *)lfirst(cell))->text));
    ExplainPropertyList("InfluxQL", texts != NIL ? texts : list_make1(pstrdup("(no rows)")), state);
    if (texts != NIL && ((const struct statement *)linitial(scan->statements))->params != NULL)
        ExplainPropertyText("Parameters",
                            ((const struct statement *)linitial(scan->statements))->params, state);
}

void scan_explain(ForeignScanState *node, ExplainState *state)
{
    struct scan *scan = node->fdw_state;

    if (scan->rows == NULL) {
        if (state->analyze)
            return;
        if (has_parameter((Node *)list_expressions(node), NULL)) {
            ExplainPropertyList("InfluxQL", list_make1(pstrdup("(depends on parameters)")), state);
            return;
        }
        start_run(scan);
    }
    explain_statements(scan, state);
    if (scan->rechecks != NIL)
        ExplainPropertyInteger("Rechecked Conditions", NULL, list_length(scan->rechecks), state);
    if (state->analyze) {
        ExplainPropertyInteger("Statements", NULL, scan->statement_count, state);
        ExplainPropertyInteger("Rows Received", NULL, scan->row_count, state);
    }
}
