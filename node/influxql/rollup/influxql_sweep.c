/*
 *     for each shard: list its marks --> look at the queries --> remove those without one
 *
 * In this order, a mark cannot belong to a query that is newer than the look.
 */
#include "node/influxql/rollup/influxql_sweep.h"

#include <stdlib.h>

#include "node/influxql/rollup/influxql_round_internal.h"

struct sweep {
    struct job job;
    uint32_t shard;
    enum { STARTING, LISTING, REMOVING } state;
    struct bytes listed, message;
    struct mark_response marks; /* Those in `listed` that are left. */
};

static enum err take_list(struct sweep *sweep, struct job_env *env)
{
    bytes_clear(&sweep->listed);
    bytes_put(&sweep->listed, env->order.response.data, env->order.response.size);
    if (sweep->listed.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a list of marks");
    env->look = (struct job_look){.fresh = true, .rollups = true};
    sweep->state = REMOVING;
    return mark_request_get_response(sweep->listed.data, sweep->listed.size, &sweep->marks);
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct sweep *sweep = (struct sweep *)job;
    struct mark_request request = {.shard = sweep->shard, .op = MARK_REMOVE};
    struct mark_item item;

    if (env->order.outcome.code != ERR_OK)
        return err_restore(&env->order.outcome);
    *ret_next = sweep->state == LISTING ? JOB_LOOK : JOB_ORDER;
    if (sweep->state == LISTING)
        return take_list(sweep, env);
    while (sweep->state == REMOVING && mark_request_next(&sweep->marks, &item)) {
        if (!slice_equal(item.mark.key.name, slice_from_text(ROLLUP_MARK_NAME)) ||
            rollup_list_readers(env->schema->rollups, item.mark.key.database) > 0)
            continue;
        request.mark = item.mark;
        return influxql_round_send(&request, &sweep->message, env);
    }
    sweep->shard += sweep->state == REMOVING;
    if (sweep->shard == env->shards) {
        *ret_next = JOB_DONE;
        return ERR_OK;
    }
    sweep->state = LISTING;
    request = (struct mark_request){
        .shard = sweep->shard,
        .op = MARK_LIST,
        .mark = mark_initial((struct mark_key){{"", 0}, MARK_ROLLUP, {"", 0}})};
    return influxql_round_send(&request, &sweep->message, env);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct sweep *sweep = (struct sweep *)job;

    (void)env;
    bytes_fini(&sweep->listed);
    bytes_fini(&sweep->message);
    free(sweep);
}

enum err influxql_sweep_new(struct job **ret_job)
{
    struct sweep *sweep = calloc(1, sizeof *sweep);

    if (sweep == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a list of marks");
    sweep->job = (struct job){.step = step, .free = free_job};
    *ret_job = &sweep->job;
    return ERR_OK;
}
