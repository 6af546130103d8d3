/*
 * A round saves the union of all lists in every mark, so one that runs during a release could bring
 * the range back. A release therefore repeats its pass over the marks until none has the range, and
 * rewrites each mark in that last pass too. A round that has read the range then fails its
 * compare-and-set.
 *
 * Each rewrite changes the producer in the mark. As after a restore, the queries then read all rows
 * of the shard again, which computes the released windows.
 */
#include "node/rollups/compute/influxql_frozen.h"

#include <stdio.h>

#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_where.h"
#include "node/rollups/compute/influxql_round_internal.h"

enum { PASSES_MAX = 32 };

struct frozen {
    struct job job;
    const struct influxql_job *with;
    char source[NAME_SIZE_MAX + 1];
    struct rollup_frozen released; /* The table and the times to release. */
    enum { STARTING, GETTING, SETTING } state;
    uint32_t shard, pass;
    bool repeats; /* This pass has found the range, or has met a conflict. */
    struct bytes list, scratch, message;
};

static struct mark_request request_for(const struct frozen *frozen, enum mark_op op)
{
    struct mark_key key = {slice_from_text(frozen->source), MARK_ROLLUP,
                           slice_from_text(ROLLUP_MARK_NAME)};

    return (struct mark_request){.shard = frozen->shard, .op = op, .mark = mark_initial(key)};
}

static enum err check_memory(const struct frozen *frozen)
{
    return frozen->list.failed || frozen->scratch.failed
               ? err_set(ERR_NO_MEMORY, "no memory for the frozen windows")
               : ERR_OK;
}

static struct slice tags_text(const struct rollup_frozen *item, struct bytes *text)
{
    struct reader tags = reader_on(item->tags.data, item->tags.size);
    struct tag tag;

    bytes_clear(text);
    while (rollup_frozen_next_tag(&tags, &tag)) {
        bytes_put(text, tag.name.data, tag.name.size);
        bytes_put_u8(text, '=');
        bytes_put(text, tag.value.data, tag.value.size);
        if (reader_left(&tags) > 0 || !item->is_series)
            bytes_put_u8(text, ',');
    }
    if (!item->is_series)
        bytes_put_u8(text, '*');
    return text->size > 0 ? bytes_slice(text) : slice_from_text("");
}

static enum err show(struct frozen *frozen)
{
    static const char *const columns[] = {"table", "series", "first", "last", NULL};
    struct reader list = reader_on(frozen->list.data, frozen->list.size);
    struct influxql_series series = {.name = slice_from_text(frozen->source), .columns = columns};
    struct rollup_frozen item;

    influxql_response_series(frozen->with->response, &series);
    while (rollup_frozen_next(&list, &item)) {
        struct influxql_cell cells[] = {
            influxql_response_text(item.table.size > 0 ? item.table : slice_from_text("*")),
            influxql_response_text(tags_text(&item, &frozen->scratch)),
            {.type = INFLUXQL_CELL_TIME, .bits = (uint64_t)item.first_ns},
            {.type = INFLUXQL_CELL_TIME, .bits = (uint64_t)item.last_ns}};

        if (frozen->scratch.failed)
            break;
        influxql_response_row(frozen->with->response, cells);
    }
    return check_memory(frozen);
}

/* Send the mark back without the released range, unless the first pass finds nothing in it. */
static enum err release(struct frozen *frozen, struct job_env *env, const struct mark *mark,
                        struct rollup_head head)
{
    const char *queries = head.frozen.data + head.frozen.size;
    struct mark_request request = request_for(frozen, MARK_SET);
    enum err err;

    bytes_clear(&frozen->list);
    frozen->repeats |= rollup_frozen_release(head.frozen, &frozen->released, &frozen->list);
    if (!frozen->repeats && frozen->pass == 0)
        return ERR_OK;
    if (frozen->list.size > ROLLUP_FROZEN_SIZE_MAX ||
        mark->state.size - head.frozen.size + frozen->list.size > ROLLUP_STATE_SIZE_MAX)
        return err_set(ERR_LIMIT, "the list of frozen windows is too full to split a range: "
                                  "release the start or the end of it");
    head.frozen = bytes_slice(&frozen->list);
    head.producer--;
    bytes_clear(&frozen->scratch);
    rollup_state_begin(&head, &frozen->scratch);
    bytes_put(&frozen->scratch, queries, (size_t)(mark->state.data + mark->state.size - queries));
    request.mark.version = mark->version;
    request.mark.wants_deletes = mark->wants_deletes;
    request.mark.ranges[0].since = mark->ranges[0].since;
    request.mark.state = bytes_slice(&frozen->scratch);
    frozen->state = SETTING;
    err = check_memory(frozen);
    return err != ERR_OK ? err : influxql_round_send(&request, &frozen->message, env);
}

/* Handle the response of one shard. The state is SETTING afterward if a change is to be sent. */
static enum err take_response(struct frozen *frozen, struct job_env *env)
{
    struct mark_response response;
    struct rollup_head head;
    struct mark mark;
    enum err err = influxql_round_receive(env, &response, &mark);

    if (frozen->state == SETTING) {
        frozen->state = GETTING;
        frozen->repeats |= err == ERR_SEQUENCE;
        return err == ERR_SEQUENCE ? ERR_OK : err;
    }
    if (err == ERR_OK)
        err = rollup_state_head(mark.state, &head);
    if (err != ERR_OK || head.version < 2)
        return err;
    if (frozen->with->statement->kind == INFLUXQL_RELEASE_FROZEN)
        return release(frozen, env, &mark, head);
    rollup_frozen_load(&frozen->list, head.frozen, (struct rollup_present){INT64_MAX, INT64_MAX});
    return check_memory(frozen);
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct frozen *frozen = (struct frozen *)job;
    enum err err = frozen->state == STARTING ? ERR_OK : take_response(frozen, env);

    *ret_next = JOB_COMMAND;
    if (err != ERR_OK || frozen->state == SETTING)
        return err;
    frozen->shard += frozen->state == GETTING;
    frozen->state = GETTING;
    if (frozen->shard == env->shards && frozen->repeats) {
        if (++frozen->pass == PASSES_MAX)
            return err_set(ERR_BUSY, "the windows were not released, because continuous queries "
                                     "kept saving their progress: retry");
        frozen->shard = 0;
        frozen->repeats = false;
    }
    if (frozen->shard < env->shards) {
        struct mark_request request = request_for(frozen, MARK_GET);

        return influxql_round_send(&request, &frozen->message, env);
    }
    *ret_next = JOB_DONE;
    if (frozen->with->statement->kind == INFLUXQL_SHOW_FROZEN)
        return show(frozen);
    if (frozen->pass == 0)
        influxql_response_warn(
            frozen->with->response,
            "nothing was released, because no range matches: see SHOW FROZEN WINDOWS");
    return ERR_OK;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct frozen *frozen = (struct frozen *)job;

    bytes_fini(&frozen->list);
    bytes_fini(&frozen->scratch);
    bytes_fini(&frozen->message);
    job_memory_free(&env->memory, frozen);
}

static enum err find_released(const struct influxql_job *with, struct rollup_frozen *ret_released)
{
    const struct influxql_clauses *clauses = &with->statement->clauses;
    struct slice table =
        slice_from_text(clauses->sources != NULL ? clauses->sources->table->text : "");
    struct influxql_where where;
    enum err err = influxql_where_split(with, clauses->where, NULL, &where);

    if (err != ERR_OK)
        return err;
    if (clauses->sources != NULL && table.size == 0)
        return err_set(ERR_INVALID, "the table has an empty name: omit FROM to release all tables");
    if (!influxql_where_has_time(&where) || where.filters_time || where.rest != NULL ||
        where.from_ns >= where.to_ns)
        return err_set(ERR_INVALID, "RELEASE FROZEN WINDOWS needs one time range and no other "
                                    "condition, as in WHERE time >= now() - 30d");
    *ret_released = (struct rollup_frozen){.table = table,
                                           .first_ns = where.from_ns,
                                           .last_ns = where.to_ns - (where.to_ns < INT64_MAX)};
    return ERR_OK;
}

enum err influxql_frozen_new(const struct influxql_job *with, struct job **ret_job)
{
    struct influxql_source named = {.database = "", .policy = with->statement->name};
    const struct job_database *source = NULL;
    struct rollup_frozen released = {0};
    struct frozen *frozen;
    enum err err = influxql_from_policy(with, &named, &source);

    if (err == ERR_OK && with->statement->kind == INFLUXQL_RELEASE_FROZEN)
        err = find_released(with, &released);
    if (err != ERR_OK)
        return err;
    frozen = job_memory_take(&with->env->memory, 1, sizeof *frozen, "the statement");
    if (frozen == NULL)
        return with->env->memory.refused;
    *frozen = (struct frozen){
        .job = {.step = step, .free = free_job}, .with = with, .released = released};
    (void)snprintf(frozen->source, sizeof frozen->source, "%s", source->info.name.data);
    *ret_job = &frozen->job;
    return ERR_OK;
}
