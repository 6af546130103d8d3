#include "client/postgresql/memo.h"

#include <lib/rbtree.h>
#include <nodes/nodeFuncs.h>
#include <utils/datum.h>
#include <utils/lsyscache.h>
#include <utils/memutils.h>

#include "client/postgresql/scope.h"

struct result {
    RBTNode node;
    char *key; /* The serialized values of the parameters. */
    size_t key_size;
    List *tuples;
};

struct memo {
    ExprContext *context;
    List *parameters;
    int limit;
    MemoryContext memory; /* It holds `results` and `draft`. */
    RBTree *results;
    bool is_closed; /* No result is added. */

    struct result draft; /* The current run's. Its key is NULL unless it is being kept. */
    const struct result *found;
    int next_tuple;
};

static bool list_parameters(Node *node, void *ctx)
{
    List **parameters = ctx;

    if (node != NULL && IsA(node, Param) && ((Param *)node)->paramkind == PARAM_EXEC)
        *parameters = list_append_unique(*parameters, node);
    return expression_tree_walker(node, list_parameters, ctx);
}

static int compare_keys(const RBTNode *left, const RBTNode *right, void *ctx)
{
    const struct result *a = (const struct result *)left, *b = (const struct result *)right;

    (void)ctx;
    if (a->key_size != b->key_size)
        return a->key_size < b->key_size ? -1 : 1;
    return memcmp(a->key, b->key, a->key_size);
}

static RBTNode *allocate_result(void *memory)
{
    return MemoryContextAlloc(memory, sizeof(struct result));
}

struct memo *memo_new(PlanState *scan, List *expressions, int limit)
{
    MemoryContext outer = MemoryContextSwitchTo(scan->state->es_query_cxt);
    struct memo *memo = palloc0(sizeof *memo);

    memo->context = scan->ps_ExprContext;
    memo->limit = limit;
    memo->is_closed = !scope_is_repeatable(expressions);
    if (!memo->is_closed)
        (void)list_parameters((Node *)expressions, &memo->parameters);
    memo->memory =
        AllocSetContextCreate(CurrentMemoryContext, "Millrace memo", ALLOCSET_SMALL_SIZES);
    memo->results =
        rbt_create(sizeof(struct result), compare_keys, NULL, allocate_result, NULL, memo->memory);
    MemoryContextSwitchTo(outer);
    return memo;
}

/* Returns false if a value is that of a subquery that has not run yet. Running it here could raise
 * an error that the query avoids. */
static bool write_key(const struct memo *memo, StringInfo key)
{
    ListCell *cell;

    foreach (cell, memo->parameters) {
        const Param *parameter = lfirst(cell);
        const ParamExecData *data = &memo->context->ecxt_param_exec_vals[parameter->paramid];
        bool is_by_value;
        int16 length;
        char *end;

        if (data->execPlan != NULL)
            return false;
        get_typlenbyval(parameter->paramtype, &length, &is_by_value);
        enlargeStringInfo(key,
                          (int)datumEstimateSpace(data->value, data->isnull, is_by_value, length));
        end = key->data + key->len;
        datumSerialize(data->value, data->isnull, is_by_value, length, &end);
        key->len = (int)(end - key->data);
    }
    return true;
}

static void drop_draft(struct memo *memo)
{
    if (memo->draft.key != NULL)
        pfree(memo->draft.key);
    list_free_deep(memo->draft.tuples);
    memo->draft = (struct result){0};
}

bool memo_find(struct memo *memo)
{
    struct result wanted = {0};
    StringInfoData key;

    drop_draft(memo);
    memo->found = NULL;
    memo->next_tuple = 0;
    initStringInfo(&key);
    if (write_key(memo, &key)) {
        wanted.key = key.data;
        wanted.key_size = (size_t)key.len;
        memo->found = (const struct result *)rbt_find(memo->results, &wanted.node);
        if (memo->found == NULL && !memo->is_closed) {
            memo->draft = wanted;
            memo->draft.key = MemoryContextAlloc(memo->memory, wanted.key_size);
            memcpy(memo->draft.key, wanted.key, wanted.key_size);
        }
    }
    pfree(key.data);
    return memo->found != NULL;
}

void memo_next(struct memo *memo, TupleTableSlot *slot)
{
    if (memo->next_tuple < list_length(memo->found->tuples))
        ExecForceStoreMinimalTuple(list_nth(memo->found->tuples, memo->next_tuple++), slot, false);
    else
        ExecClearTuple(slot);
}

void memo_keep(struct memo *memo, TupleTableSlot *slot)
{
    MemoryContext outer;
    bool is_new;

    if (memo->draft.key == NULL)
        return;
    outer = MemoryContextSwitchTo(memo->memory);
    if (!TupIsNull(slot))
        memo->draft.tuples = lappend(memo->draft.tuples, ExecCopySlotMinimalTuple(slot));
    MemoryContextSwitchTo(outer);
    if (MemoryContextMemAllocated(memo->memory, false) > (size_t)work_mem * 1024) {
        drop_draft(memo);
        memo->is_closed = true;
    } else if (TupIsNull(slot) || list_length(memo->draft.tuples) == memo->limit) {
        (void)rbt_insert(memo->results, &memo->draft.node, &is_new);
        memo->draft = (struct result){0};
    }
}
