#include "node/ports/query_task.h"

#include <stdlib.h>

#include "node/influxql/influxql.h"
#include "node/ports/database_list.h"
#include "node/routing/router.h"
#include "node/shard/meta.h"
#include "node/worker/gate.h"
#include "node/worker/memory.h"
#include "storage/base/clk.h"
#include "storage/base/sm.h"

enum { PATIENCE_MS = 15000 };

/*
 *     LOOKING --an order--> ORDERING --> ANSWERED --it may pass--> RESTING
 *        ^                                  | done                    |
 *        '----------------------------------'-------------------------'
 *
 * LOOKING waits for the list of databases, ORDERING for the meta group, RESTING for `rest_ms`.
 */
enum { LOOKING, ORDERING, ANSWERED, RESTING, STATES };

static const struct sm_state states[STATES] = {
    [LOOKING] = {"looking", SM_TO(ORDERING)},
    [ORDERING] = {"ordering", SM_TO(ANSWERED)},
    [ANSWERED] = {"answered", SM_TO(LOOKING) | SM_TO(RESTING)},
    [RESTING] = {"resting", SM_TO(LOOKING)},
};

struct task_order {
    struct order_request request;
    struct query_task *task; /* NULL: nobody waits. */
};

struct query_task {
    struct sm sm;
    struct worker *worker;
    struct influxql *query; /* Borrowed. */
    struct access_key key;
    struct task_order *order; /* While ORDERING. */
    struct err_note outcome;  /* Of the last order. */
    uint64_t since_ns;        /* The list of databases must not be older. */
    uint64_t failing_ms;      /* Since when the current order fails; 0: it has not. */
    uint64_t rest_ms;         /* When it is planned again. */
    bool refused;             /* The meta group has found it impossible once. */
};

/* ---- Rights -------------------------------------------------------------------------------- */

static enum err judge(void *ctx, unsigned roles, struct slice database)
{
    const struct query_task *task = ctx;

    return gate_judge(task->worker, &task->key, roles, database);
}

/* A writer may make just the database that its first row would make. */
static enum err judge_order(struct query_task *task, const struct message_database *order)
{
    const struct worker *worker = task->worker;
    const struct schema_database *known = schema_map_database(&worker->schema, order->name);
    bool as_a_write = order->op == DATABASE_CREATE && worker->node->options.databases.auto_create &&
                      worker->access_current && (known == NULL || !known->dropped);

    return judge(task, as_a_write ? ACCESS_WRITER : ACCESS_ADMIN, order->name);
}

/* ---- Orders -------------------------------------------------------------------------------- */

static void order_answered(struct route *route)
{
    struct task_order *order = (struct task_order *)route;
    struct query_task *task = order->task;

    if (task != NULL) {
        task->outcome.code = route->answer.code;
        memcpy(task->outcome.detail, route->answer.text, sizeof task->outcome.detail);
        task->order = NULL;
        sm_move(&task->sm, ANSWERED);
        database_list_wake(task->worker);
    }
    router_free_order(&order->request);
}

static enum err send_order(struct query_task *task, const struct message_database *message)
{
    struct order_request *request;
    enum err err = judge_order(task, message);

    if (err != ERR_OK)
        return err;
    task->order = calloc(1, sizeof *task->order);
    if (task->order == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for an order");
    task->order->task = task;
    request = &task->order->request;
    request->route =
        (struct route){.kind = ROUTE_ORDER, .origin = task->worker, .done = order_answered};
    request->frame = FRAME_DATABASE;
    message_put_database(message, &request->message);
    sm_move(&task->sm, ORDERING);
    router_order(task->worker, request);
    return ERR_OK;
}

static void look_again(struct query_task *task)
{
    task->since_ns = clk_now_ns();
    sm_move(&task->sm, LOOKING);
}

static void forget_failures(struct query_task *task)
{
    task->failing_ms = 0;
    task->refused = false;
}

static enum err take_outcome(struct query_task *task)
{
    enum err code = task->outcome.code;
    bool refused = code == ERR_INVALID || code == ERR_NOT_FOUND || code == ERR_LIMIT;
    uint64_t now_ms = worker_now_ms();

    if (code == ERR_OK) {
        influxql_ordered(task->query);
        forget_failures(task);
        look_again(task);
        return ERR_OK;
    }
    /* The first refusal may only mean that somebody else was faster. */
    if (refused && task->refused) {
        influxql_fail(task->query, task->outcome.detail);
        return ERR_OK;
    }
    if (task->failing_ms == 0)
        task->failing_ms = now_ms;
    if (now_ms - task->failing_ms > PATIENCE_MS)
        return err_set(ERR_UNAVAILABLE, "%s", task->outcome.detail);
    task->refused = task->refused || refused;
    task->rest_ms = now_ms + META_SPREAD_MS; /* If it was carried out, all nodes know by then. */
    sm_move(&task->sm, RESTING);
    return ERR_OK;
}

/* ---- Steps --------------------------------------------------------------------------------- */

static enum err run_statement(struct query_task *task)
{
    struct worker *worker = task->worker;
    struct influxql_site site = {
        .replicas = worker->node->options.cluster.node_count,
        .client = access_find(&worker->access, &task->key),
    };
    const struct message_database *order;
    enum err err = database_list_get(worker, task->since_ns, &site);

    /* Each is judged again, since a right may end while the query runs. */
    if (err == ERR_OK)
        err = influxql_judge(task->query, task->query->answer.results == 0, judge, task);
    if (err != ERR_OK)
        return err;
    order = influxql_step(task->query, &site);
    if (order != NULL)
        return send_order(task, order);
    forget_failures(task);
    task->since_ns = clk_now_ns();
    return ERR_OK;
}

/* ERR_END: it waits. */
static enum err advance(struct query_task *task)
{
    switch (task->sm.now) {
    case LOOKING:
        return run_statement(task);
    case ANSWERED:
        return take_outcome(task);
    case RESTING:
        if (worker_now_ms() < task->rest_ms)
            return ERR_END;
        look_again(task);
        return ERR_OK;
    default:
        return ERR_END;
    }
}

static enum err step(struct query_task *task)
{
    enum err err = advance(task);

    if (err == ERR_OK && !task->query->done)
        database_list_wake(task->worker);
    return err == ERR_END ? ERR_OK : err;
}

static struct query_task *task_new(void *ctx, const struct access_key *key, struct influxql *query)
{
    struct query_task *task = calloc(1, sizeof *task);

    if (task == NULL)
        return NULL;
    sm_init(&task->sm, states, STATES, LOOKING);
    task->worker = ctx;
    task->query = query;
    task->key = *key;
    if (!task->worker->node->options.access.required)
        task->key.kind = ACCESS_TRUSTED;
    task->since_ns = clk_now_ns();
    return task;
}

static void task_free(struct query_task *task)
{
    if (task->order != NULL)
        task->order->task = NULL;
    free(task);
}

static enum err hold(uint64_t *counted, uint64_t bytes)
{
    bool fits =
        bytes <= *counted || bytes <= MEMORY_SMALL || memory_fits(BUDGET_ANSWERS, bytes - *counted);

    memory_hold(BUDGET_ANSWERS, counted, bytes);
    return fits ? ERR_OK : memory_refuse(BUDGET_ANSWERS);
}

const struct http_site query_task_site = {
    .find_policy = database_list_find,
    .hold = hold,
    .task_new = task_new,
    .task_step = step,
    .task_free = task_free,
};
