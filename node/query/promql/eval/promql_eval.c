/*
 * A recursive evaluator could not pause while it waits for the shards. So the tree is walked with
 * an explicit stack on the heap, which has a frame for each operator from the root to the current
 * one. A frame goes through these stages:
 *
 *     OPERANDS --> LOADING --> PASSES --> the result goes to the parent
 *      |    ^
 *      v    |
 *     a frame for each
 *
 * Only an operator with a selector has the stage LOADING.
 *
 * If the account's limit is reached, the outermost frame with several steps is replaced by one that
 * *gathers* parts (promql_parts.h). Its only operand is its own node, at the steps of one part, and
 * it returns from PASSES to OPERANDS until it has all parts. The attempt that fails is lost, so one
 * that is likely to fail is abandoned early (expects_second()).
 */
#include "node/query/promql/eval/promql_eval.h"

#include "node/query/metric_names/metric_unknown.h"
#include "node/query/promql/eval/promql_aggregate.h"
#include "node/query/promql/eval/promql_binary.h"
#include "node/query/promql/eval/promql_fetch.h"
#include "node/query/promql/eval/promql_finish.h"
#include "node/query/promql/eval/promql_histogram.h"
#include "node/query/promql/eval/promql_map.h"
#include "node/query/promql/eval/promql_parts.h"
#include "node/query/promql/eval/promql_rank.h"
#include "node/query/promql/eval/promql_relabel.h"
#include "node/query/promql/eval/promql_window.h"
#include "storage/base/check.h"
#include "storage/catalog/pattern.h"
#include "storage/text/quote.h"

#define WHAT "the evaluation of the query"

enum {
    STEP_WORK = 1 << 18, /* Values that one step of the job visits: about a millisecond. */
    ITEM_WORK = 64,      /* What an item costs besides its values. */
    LISTS_MAX = 3,
    /* The steps of a small query are brief while its series have no more values than this. The
     * labels of each count as BRIEF_LABELS more. */
    BRIEF_VALUES = 2048,
    BRIEF_LABELS = 32,
    BRIEF_NODES = 16,
};

/* An operator that is being evaluated, and the position at which it continues. */
struct frame {
    struct frame *parent;
    enum { OPERANDS, LOADING, PASSES } stage;
    uint32_t arg;    /* The operand that is next, or is being evaluated. */
    bool aggregated; /* The shards have computed this aggregation, so its own passes are skipped. */
    struct promql_load_spec spec;
    struct promql_absence absence; /* That of its operands and its load, so far. */
    /* The lists of passes, in order: a range function, the operator itself, and
     * promql_finish.h. */
    const struct promql_pass *lists[LISTS_MAX];
    uint32_t list_count, list, pass, item;
    struct promql_op op;
};

struct promql_eval {
    struct promql_times times;
    struct promql_context context;
    struct promql_source source;
    struct promql_load *load; /* Owned. It belongs to the top frame, while that is LOADING. */
    struct frame *top;
    struct promql_absence absence; /* That of the root, once it is complete. */
    bool explains, has_names;      /* The latter: all names were requested, for a suggestion. */
    struct promql_result result;
    bool is_small;   /* The tree has few nodes, and each takes time in proportion to its input. */
    uint32_t steps;  /* Those of the query. */
    uint64_t series; /* How many the loads before `load` have received. */
};

/* ---- Frames -------------------------------------------------------------------------------- */

/* Begin to evaluate a node at the steps of `grid`. A step-invariant node is evaluated at the first
 * step only, and promql_finish.c repeats its result. */
static enum err push(struct promql_eval *eval, const struct promql_node *node,
                     struct promql_grid grid)
{
    struct job_memory *memory = eval->context.memory;
    struct frame *frame = job_memory_take(memory, 1, sizeof *frame, WHAT);
    struct promql_op *op;

    if (frame == NULL)
        return memory->refused;
    op = &frame->op;
    *op = (struct promql_op){.node = node,
                             .context = &eval->context,
                             .grid = grid,
                             .scratch = {.memory = memory, .what = WHAT},
                             .wanted = grid,
                             .is_root = eval->top == NULL};
    DCHECK(grid.count > 0);
    DCHECK(grid.step_ms > 0);
    if (node->invariant)
        op->grid.count = 1;
    promql_set_init(&op->set, memory, op->grid);
    promql_set_init(&op->next, memory, op->grid);
    promql_groups_init(&op->groups, memory);
    frame->parent = eval->top;
    eval->top = frame;
    return ERR_OK;
}

static void pop(struct promql_eval *eval)
{
    struct frame *frame = eval->top;
    struct promql_op *op = &frame->op;

    pattern_free(op->pattern);
    promql_index_fini(&op->parts.index, eval->context.memory);
    promql_groups_fini(&op->groups);
    arena_fini(&op->scratch);
    promql_set_fini(&op->next);
    for (uint32_t i = 0; i < PROMQL_OPERANDS_MAX; i++)
        promql_set_fini(&op->args[i]);
    promql_set_fini(&op->set);
    eval->top = frame->parent;
    job_memory_free(eval->context.memory, frame);
}

static bool gathers(const struct frame *frame)
{
    return frame->op.parts.steps > 0;
}

/* Return the operand that an operator overwrites with its result, and so receives in op->set. */
static uint32_t result_operand_of(const struct promql_node *node)
{
    if (node->kind == PROMQL_BINARY)
        return promql_binary_result_side(node);
    for (uint32_t i = 0; i < node->arg_count; i++) {
        if (node->args[i]->type == PROMQL_VECTOR || node->args[i]->type == PROMQL_MATRIX)
            return i;
    }
    return 0;
}

/* Hand the result of the top frame to its parent or, at the root, to the caller. Then pop the
 * frame. */
static void deliver(struct promql_eval *eval)
{
    struct frame *frame = eval->top, *parent = frame->parent;
    struct promql_set *to = &eval->result.set;

    if (parent == NULL) {
        eval->absence = frame->absence;
    } else if (gathers(parent)) {
        promql_absence_add_part(&parent->absence, parent->op.parts.done == 0, frame->absence);
        to = &parent->op.args[0];
        parent->arg++;
    } else {
        promql_absence_add(&parent->absence, parent->op.node, parent->arg, frame->absence);
        to = parent->arg == result_operand_of(parent->op.node) ? &parent->op.set
                                                               : &parent->op.args[parent->arg];
        if (to == &parent->op.set || parent->op.node->op == PROMQL_OP_OR)
            parent->op.ordered |= frame->op.ordered;
        parent->arg++;
    }
    DCHECK(promql_set_is_valid(&frame->op.set, frame->op.node->type == PROMQL_SCALAR));
    DCHECK(frame->op.node->type == PROMQL_MATRIX ||
           frame->op.set.grid.count == frame->op.wanted.count);
    DCHECK(to->count == 0);
    *to = frame->op.set;
    frame->op.set = (struct promql_set){0};
    pop(eval);
}

/* ---- Passes -------------------------------------------------------------------------------- */

/* Return the passes of a function, or NULL if the load or the passes of promql_window.h compute all
 * of it. */
static const struct promql_pass *passes_of_call(const struct promql_node *node)
{
    switch (node->function) {
    case PROMQL_FN_ABSENT:
    case PROMQL_FN_ABSENT_OVER_TIME:
    case PROMQL_FN_LABEL_JOIN:
    case PROMQL_FN_LABEL_REPLACE:
        return promql_relabel_passes(node);
    case PROMQL_FN_HISTOGRAM_FRACTION:
    case PROMQL_FN_HISTOGRAM_QUANTILE:
        return promql_histogram_passes();
    case PROMQL_FN_SORT:
    case PROMQL_FN_SORT_DESC:
        return promql_rank_passes(node);
    default:
        return promql_fetch_range(node) != NULL || promql_fetch_selector(node) != NULL
                   ? NULL
                   : promql_map_passes(node);
    }
}

static const struct promql_pass *passes_of(const struct promql_node *node)
{
    switch (node->kind) {
    case PROMQL_NUMBER:
    case PROMQL_NEGATE:
        return promql_map_passes(node);
    case PROMQL_CALL:
        return passes_of_call(node);
    case PROMQL_AGGREGATE:
        return node->aggregation == PROMQL_AGG_TOPK || node->aggregation == PROMQL_AGG_BOTTOMK
                   ? promql_rank_passes(node)
                   : promql_aggregate_passes(node);
    case PROMQL_BINARY:
        return promql_binary_passes(node);
    default:
        return NULL;
    }
}

/* Add Prometheus's hint for a rate over what does not look like a counter. Like Prometheus, it
 * checks only one series. */
static void check_counter_name(struct promql_op *op)
{
    static const char *const endings[] = {"_total", "_sum", "_count", "_bucket"};
    const struct promql_node *arg = op->node->args[0];
    struct slice name = promql_labels_get(op->set.series[0].labels, PROMQL_NAME_LABEL);

    if (name.size == 0 && arg->selector != NULL)
        name = slice_from_text(selector_name(arg->selector));
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        size_t size = strlen(endings[i]);

        if (name.size == 0 ||
            (name.size >= size && memcmp(name.data + name.size - size, endings[i], size) == 0))
            return;
    }
    promql_notes_add(op->context->infos,
                     "PromQL info: metric might not be a counter, name does not end in "
                     "_total/_sum/_count/_bucket: \"%s\" (%u:%u)",
                     quote(name).text, arg->line, arg->column);
}

static void start_passes(struct frame *frame)
{
    struct promql_op *op = &frame->op;
    const struct promql_node *node = op->node, *range = promql_fetch_range(node);
    const struct promql_pass *own = frame->aggregated ? NULL : passes_of(node);

    if (op->set.count > 0 &&
        (node->function == PROMQL_FN_RATE || node->function == PROMQL_FN_INCREASE))
        check_counter_name(op);
    if (node->function == PROMQL_FN_QUANTILE_OVER_TIME && op->set.count > 0)
        promql_op_check_quantile(op, 0);
    if (range != NULL && (range->kind == PROMQL_SUBQUERY || frame->spec.raw))
        frame->lists[frame->list_count++] = promql_window_passes();
    if (own != NULL)
        frame->lists[frame->list_count++] = own;
    frame->lists[frame->list_count++] = promql_finish_passes();
    frame->stage = PASSES;
}

static bool has_item(const struct promql_op *op, enum promql_items items, uint32_t item)
{
    return items == PROMQL_UNTIL_END ||
           item < (items == PROMQL_ONCE          ? 1
                   : items == PROMQL_EACH_SERIES ? op->set.count
                                                 : op->groups.member_count);
}

/* Run items of the top frame until it is complete or this step of the job has done enough work. */
static enum err run_passes(struct promql_eval *eval)
{
    struct frame *frame = eval->top;
    struct promql_op *op = &frame->op;

    while (eval->context.work < STEP_WORK) {
        const struct promql_pass *pass = &frame->lists[frame->list][frame->pass];
        enum err err = ERR_END;

        if (has_item(op, pass->items, frame->item))
            err = pass->run(op, frame->item++);
        /* Labels are built within one item, so the next one finds both buffers empty. */
        DCHECK((err != ERR_OK && err != ERR_END) || eval->context.labels.size == 0);
        DCHECK((err != ERR_OK && err != ERR_END) || eval->context.spare.size == 0);
        eval->context.work +=
            ITEM_WORK + (pass->items == PROMQL_UNTIL_END ? 0 : op->set.grid.count);
        if (err == ERR_OK)
            continue;
        if (err != ERR_END)
            return err;
        frame->item = 0;
        frame->pass = pass[1].run != NULL ? frame->pass + 1 : 0;
        if (frame->pass == 0 && ++frame->list == frame->list_count) {
            if (gathers(frame) && op->parts.done < op->grid.count)
                frame->stage = OPERANDS;
            else
                deliver(eval);
            break;
        }
    }
    return ERR_OK;
}

/* ---- Operands and loads -------------------------------------------------------------------- */

/* Whether the result of a selector or range function is still the same quantity as the metric. */
static bool keeps_name(const struct promql_node *node)
{
    return node->kind != PROMQL_CALL || node->function == PROMQL_FN_LAST_OVER_TIME ||
           node->function == PROMQL_FN_FIRST_OVER_TIME;
}

static bool joins_vectors(const struct promql_node *node)
{
    return node->kind == PROMQL_BINARY && node->args[0]->type == PROMQL_VECTOR &&
           node->args[1]->type == PROMQL_VECTOR;
}

/* Whether a frame loads the first of two operands that are matched one to one, as in `a - a offset
 * 1h`. Those mostly have the same number of series, so the first shows whether both will fit.
 *
 * That is a guess, and a wrong one must cost only time. It is therefore made only where the parts
 * are sure to fit if the whole does: in the first attempt, outside of subqueries, and if the query
 * holds no other vector whose result the parts would have to gather. */
static bool expects_second(const struct frame *frame)
{
    const struct frame *parent = frame->parent;
    const struct promql_node *node = parent != NULL ? parent->op.node : NULL;

    if (node == NULL || frame->op.grid.count < 2 || parent->arg > 0 || !joins_vectors(node) ||
        node->cardinality != PROMQL_ONE_TO_ONE || promql_is_set_operator(node->op) ||
        promql_fetch_selector(node->args[1]) == NULL || node->args[1]->invariant)
        return false;
    for (const struct frame *outer = parent; outer != NULL; outer = outer->parent) {
        if (gathers(outer) || outer->op.node->kind == PROMQL_SUBQUERY ||
            (outer != parent && joins_vectors(outer->op.node)))
            return false;
    }
    return true;
}

/* Return the function that takes the stored samples of a frame's selector for a counter, if any.
 * A subquery of a bare selector only repeats those samples. */
static enum promql_function counter_function_of(const struct frame *frame)
{
    enum promql_function function;

    while (frame->parent != NULL &&
           (frame->op.node->kind == PROMQL_SELECTOR || frame->op.node->kind == PROMQL_SUBQUERY))
        frame = frame->parent;
    function = frame->op.node->function;
    return function == PROMQL_FN_RATE || function == PROMQL_FN_IRATE ||
                   function == PROMQL_FN_INCREASE || function == PROMQL_FN_RESETS
               ? function
               : PROMQL_FN_NONE;
}

/* All operands have been evaluated. Start the load if the operator has a selector, and otherwise
 * its passes. */
static enum err end_operands(struct promql_eval *eval, struct job_env *env)
{
    struct frame *frame = eval->top;
    struct promql_op *op = &frame->op;
    bool loads = promql_fetch_selector(op->node) != NULL;
    enum err err = promql_fetch_windows(op, &eval->times);

    if (err != ERR_OK)
        return err;
    if (loads || promql_fetch_range(op->node) != NULL)
        op->drops_name = !keeps_name(op->node);
    if (!loads) {
        start_passes(frame);
        return ERR_OK;
    }
    frame->stage = LOADING;
    err = promql_fetch_spec(op, frame->parent != NULL ? &frame->parent->op : NULL, &frame->spec);
    frame->spec.expects_second = expects_second(frame);
    frame->spec.counter_function = counter_function_of(frame);
    return err != ERR_OK ? err : promql_load_new(env, &eval->source, &frame->spec, &eval->load);
}

/* Begin the next operand. A string needs no evaluation, and a selector under a range function or
 * timestamp() is loaded by that function's frame. */
static enum err next_operand(struct promql_eval *eval, struct job_env *env)
{
    struct frame *frame = eval->top;
    const struct promql_node *node = frame->op.node, *arg;
    struct promql_grid grid = frame->op.grid;

    if (frame->arg == node->arg_count || frame->arg == PROMQL_OPERANDS_MAX)
        return end_operands(eval, env);
    arg = node->args[frame->arg];
    if (node->kind == PROMQL_SUBQUERY) {
        enum err err = promql_fetch_subquery(&frame->op, &eval->times, &grid);

        if (err != ERR_OK)
            return err;
    }
    if (grid.count > 0 && arg->type != PROMQL_STRING && arg != promql_fetch_selector(node))
        return push(eval, arg, grid);
    frame->arg++;
    return ERR_OK;
}

static enum err step_load(struct promql_eval *eval, struct job_env *env, enum job_next *ret_next)
{
    struct frame *frame = eval->top;
    struct promql_loaded loaded = {0};
    enum err err = promql_load_step(eval->load, env, &loaded, ret_next);

    if (err != ERR_OK || *ret_next != JOB_DONE)
        return err;
    eval->series += promql_load_series(eval->load);
    promql_load_free(eval->load, env);
    eval->load = NULL;
    DCHECK(frame->op.set.count == 0);
    DCHECK(frame->spec.raw || loaded.set.grid.count == frame->op.grid.count);
    DCHECK(!loaded.aggregated || frame->spec.aggregation != PROMQL_AGG_NONE);
    if (loaded.set.count == 0)
        promql_absence_add(
            &frame->absence, frame->op.node, 0,
            promql_absence_of(promql_fetch_selector(frame->op.node), loaded.is_unknown));
    frame->op.set = loaded.set;
    frame->op.set.grid = frame->op.grid; /* The load's grid was shifted by the offset. */
    if (loaded.aggregated)
        frame->parent->aggregated = true;
    start_passes(frame);
    *ret_next = JOB_MORE;
    return ERR_OK;
}

/* ---- Parts --------------------------------------------------------------------------------- */

/* Begin the next part, or gather the one that has arrived. */
static enum err next_part(struct promql_eval *eval)
{
    struct frame *frame = eval->top;
    struct promql_op *op = &frame->op;
    struct promql_grid grid = promql_parts_next(op);

    if (frame->arg == 0)
        return push(eval, op->node, grid);
    frame->arg = frame->list = frame->list_count = 0;
    frame->lists[frame->list_count++] = promql_parts_passes();
    if (op->parts.done + grid.count == op->grid.count)
        frame->lists[frame->list_count++] = promql_finish_passes();
    frame->stage = PASSES;
    return ERR_OK;
}

/* The top frame has failed with ERR_LIMIT. Discard the current part, or the whole expression if it
 * has no parts yet, and continue with half as many steps. That expression is the root of a range
 * query, or else the inside of a subquery. Returns ERR_LIMIT if smaller parts cannot help. */
static enum err retry_in_parts(struct promql_eval *eval, struct job_env *env)
{
    struct frame *outer = NULL;

    for (struct frame *frame = eval->top; frame != NULL; frame = frame->parent)
        outer = frame->op.grid.count > 1 ? frame : outer;
    if (outer == NULL || gathers(eval->top))
        return ERR_LIMIT;
    promql_load_free(eval->load, env);
    eval->load = NULL;
    bytes_fini(&eval->context.labels);
    bytes_fini(&eval->context.spare);
    while (eval->top != outer)
        pop(eval);
    if (!gathers(outer)) {
        const struct promql_node *node = outer->op.node;
        struct promql_grid grid = outer->op.grid;
        enum err err;

        pop(eval);
        err = push(eval, node, grid);
        if (err != ERR_OK)
            return err;
    }
    return promql_parts_halve(&eval->top->op) ? ERR_OK : ERR_LIMIT;
}

/* ---- Steps --------------------------------------------------------------------------------- */

/* Say why the complete result has no data, if that is so. */
static enum job_next explain(struct promql_eval *eval, struct job_env *env)
{
    struct promql_absence absence = eval->absence;

    if (!eval->explains || absence.kind == PROMQL_HAS_DATA)
        return JOB_DONE;
    eval->result.absence = absence.kind;
    if (absence.kind == PROMQL_NO_SAMPLES) {
        promql_absence_describe(absence, eval->result.why_absent);
    } else if (eval->has_names) {
        metric_unknown_describe(env->schema, &eval->source.resolved,
                                selector_name(absence.selector->selector), eval->result.why_absent);
        promql_notes_add(&eval->result.warnings, "%s", eval->result.why_absent);
    } else {
        eval->has_names = true;
        env->lookup = (struct job_lookup){
            .database = eval->source.resolved.database, .is_optional = true, .keeps_time = true};
        return JOB_LOOKUP;
    }
    return JOB_DONE;
}

enum err promql_eval_step(struct promql_eval *eval, struct job_env *env, enum job_next *ret_next)
{
    enum err err = promql_source_step(&eval->source, env, ret_next);

    if (err != ERR_OK)
        return err == ERR_END ? ERR_OK : err;
    eval->context.work = 0;
    *ret_next = JOB_MORE;
    while (err == ERR_OK && eval->top != NULL && eval->context.work < STEP_WORK) {
        bool loads = eval->top->stage == LOADING;

        if (eval->top->stage == OPERANDS) {
            err = gathers(eval->top) ? next_part(eval) : next_operand(eval, env);
            continue;
        }
        err = loads ? step_load(eval, env, ret_next) : run_passes(eval);
        if (err == ERR_LIMIT)
            return retry_in_parts(eval, env);
        if (loads)
            return err;
    }
    if (eval->top == NULL)
        job_end_snapshot(env);
    *ret_next = eval->top == NULL ? explain(eval, env) : JOB_MORE;
    return err;
}

/* ---- Brief steps --------------------------------------------------------------------------- */

/* A subquery has steps of its own, count_values makes a series of each value, label_join can make
 * labels of any length, and label_replace also compiles a regular expression. */
static bool is_linear(const struct promql_node *node)
{
    return node->kind != PROMQL_SUBQUERY && node->aggregation != PROMQL_AGG_COUNT_VALUES &&
           node->function != PROMQL_FN_LABEL_JOIN && node->function != PROMQL_FN_LABEL_REPLACE;
}

/* Whether all nodes of a tree are linear, and there are at most *nodes_left. */
static bool is_small(const struct promql_node *node, uint32_t *nodes_left)
{
    if (*nodes_left == 0 || !is_linear(node))
        return false;
    --*nodes_left;
    for (uint32_t i = 0; i < node->arg_count; i++) {
        if (!is_small(node->args[i], nodes_left))
            return false;
    }
    return true;
}

/* A number counts as one more series. A suggestion compares a name with all others. */
bool promql_eval_is_brief(const struct promql_eval *eval)
{
    uint64_t series = eval->series + (eval->load != NULL ? promql_load_series(eval->load) : 0);

    return eval->is_small && !eval->has_names &&
           series + 1 <= BRIEF_VALUES / (eval->steps + BRIEF_LABELS);
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

static bool is_time(int64_t ms)
{
    return ms >= -PROMQL_TIME_MAX_MS && ms <= PROMQL_TIME_MAX_MS;
}

static enum err check_request(const struct promql_request *request)
{
    enum promql_type type = request->root->type;

    if (request->step_ms < 0 || request->lookback_ms < 0 || request->subquery_step_ms < 0)
        return err_set(ERR_INVALID, "the step and the lookback must not be negative");
    if (!is_time(request->start_ms) || !is_time(request->step_ms) ||
        !is_time(request->lookback_ms) || !is_time(request->subquery_step_ms) ||
        (request->step_ms > 0 && !is_time(request->end_ms)))
        return err_set(ERR_INVALID, "a timestamp or duration of the query is out of range");
    if (request->step_ms == 0)
        return ERR_OK;
    if (request->end_ms < request->start_ms)
        return err_set(ERR_INVALID, "end timestamp must not be before start time");
    if ((request->end_ms - request->start_ms) / request->step_ms > PROMQL_STEPS_MAX)
        return err_set(
            ERR_INVALID,
            "exceeded maximum resolution of 11,000 points per series: use a longer step");
    if (type != PROMQL_SCALAR && type != PROMQL_VECTOR)
        return err_set(ERR_INVALID,
                       "invalid expression type \"%s\" for range query, must be scalar or instant "
                       "vector",
                       promql_tree_type_name(type));
    return ERR_OK;
}

enum err promql_eval_new(struct job_env *env, const struct promql_request *request,
                         struct promql_eval **ret_eval)
{
    bool is_range = request->step_ms > 0;
    struct promql_grid grid = {request->start_ms, is_range ? request->step_ms : 1, 1};
    struct promql_eval *eval;
    enum err err = check_request(request);

    if (err != ERR_OK)
        return err;
    eval = job_memory_take(&env->memory, 1, sizeof *eval, WHAT);
    if (eval == NULL)
        return env->memory.refused;
    eval->times = (struct promql_times){
        request->start_ms, is_range ? request->end_ms : request->start_ms, request->step_ms,
        request->lookback_ms != 0 ? request->lookback_ms : PROMQL_LOOKBACK_MS,
        request->subquery_step_ms != 0 ? request->subquery_step_ms : PROMQL_SUBQUERY_STEP_MS};
    eval->context = (struct promql_context){.memory = &env->memory,
                                            .warnings = &eval->result.warnings,
                                            .infos = &eval->result.infos,
                                            .is_range = is_range};
    eval->source = (struct promql_source){.scope = request->scope,
                                          .warnings = &eval->result.warnings,
                                          .lookup.keeps_time = request->keeps_time};
    eval->explains = request->explains;
    eval->result.type = is_range ? PROMQL_MATRIX : request->root->type;
    eval->result.text = request->root->text;
    grid.count += (uint32_t)((eval->times.end_ms - grid.start_ms) / grid.step_ms);
    eval->steps = grid.count;
    eval->is_small = is_small(request->root, &(uint32_t){BRIEF_NODES});
    err = promql_source_prepare(&eval->source, &env->memory, request->root);
    if (err == ERR_OK)
        err = push(eval, request->root, grid);
    if (err != ERR_OK) {
        promql_eval_free(eval, env);
        return err;
    }
    job_begin_snapshot(env);
    *ret_eval = eval;
    return ERR_OK;
}

void promql_eval_free(struct promql_eval *eval, struct job_env *env)
{
    if (eval == NULL)
        return;
    if (eval->top != NULL)
        job_end_snapshot(env);
    promql_load_free(eval->load, env);
    while (eval->top != NULL)
        pop(eval);
    promql_source_fini(&eval->source, env);
    promql_set_fini(&eval->result.set);
    bytes_fini(&eval->context.labels);
    bytes_fini(&eval->context.spare);
    job_memory_free(&env->memory, eval);
}

const struct promql_result *promql_eval_result(const struct promql_eval *eval)
{
    DCHECK(eval->top == NULL);
    return &eval->result;
}
