#include "node/query/executor/query_memory.h"

#include "node/worker/memory.h"
#include "storage/base/check.h"

static atomic_uint tasks;
static const struct job_env *_Atomic favored; /* Only compared, and never followed. */

bool query_memory_fits(uint64_t counted, uint64_t bytes)
{
    return bytes <= counted || bytes <= MEMORY_SMALL ||
           memory_fits(BUDGET_RESULTS, bytes - counted);
}

enum err query_memory_hold(uint64_t *counted, uint64_t bytes)
{
    bool fits = query_memory_fits(*counted, bytes);

    memory_hold(BUDGET_RESULTS, counted, bytes);
    return fits ? ERR_OK : memory_refuse(BUDGET_RESULTS);
}

bool query_memory_favor(const struct job_env *env)
{
    const struct job_env *none = NULL;

    if (memory_is_wanted(BUDGET_RESULTS))
        (void)atomic_compare_exchange_strong(&favored, &none, env);
    return favored == env;
}

void query_memory_end_favor(const struct job_env *env)
{
    if (favored != env)
        return;
    memory_exempt(BUDGET_RESULTS, 0);
    favored = NULL;
}

bool query_memory_must_yield(const struct job_env *env)
{
    const struct job_env *other = favored;

    return other != NULL && other != env && env->taken == 0 && !env->changes &&
           memory_is_wanted(BUDGET_RESULTS);
}

/* Reserve `bytes` in total, but leave 1 / `parts` of the budget to others. That does not apply to a
 * small query, to one that has begun its response, or to one that is almost alone. */
static enum err hold_but(struct job_memory *memory, uint64_t bytes, uint32_t parts)
{
    const struct job_env *env = CONTAINER_OF(memory, struct job_env, memory);
    uint64_t budget = memory_budget(BUDGET_RESULTS);
    bool alone =
        tasks <= 1 || favored == env || memory_used(BUDGET_RESULTS) - memory->held <= budget / 8;
    uint64_t left = env->taken > 0 || alone || bytes <= MEMORY_SMALL ? 0 : budget / parts;

    /* This does not make memory wanted, or the others would yield for as long as they came. */
    if (bytes > budget / 8 && query_memory_must_yield(env))
        return err_set(ERR_BUSY, "another query needs the \"%s\" budget of memory.limit",
                       budget_name(BUDGET_RESULTS));
    /* A DROP may be the only way to end a shortage of memory. */
    if (!(env->changes && memory_has_space(BUDGET_RESULTS, bytes - memory->held)) &&
        !query_memory_fits(memory->held, bytes + left))
        return memory_refuse(BUDGET_RESULTS);
    memory_hold(BUDGET_RESULTS, &memory->held, bytes);
    return ERR_OK;
}

static enum err hold_for_panel(struct job_memory *memory, uint64_t bytes)
{
    return hold_but(memory, bytes, 4);
}

static enum err hold_for_stream(struct job_memory *memory, uint64_t bytes)
{
    return hold_but(memory, bytes, 2);
}

struct job_memory query_memory_account(uint64_t query_bytes)
{
    /* The last eighth of the budget is for pieces, and for the shards' partial results in
     * transit. */
    uint64_t most = memory_budget(BUDGET_RESULTS) / 8 * 7;

    return (struct job_memory){.limit = query_bytes < most ? query_bytes : most,
                               .hold = hold_for_panel};
}

void query_memory_enter(void)
{
    tasks++;
    if (favored == NULL)
        memory_exempt(BUDGET_RESULTS, 0);
}

void query_memory_leave(void)
{
    DCHECK(tasks > 0);
    tasks--;
}

void query_memory_own(const struct job_env *env, bool entered, uint64_t bytes)
{
    if (favored == env || tasks == (entered ? 1 : 0))
        memory_exempt(BUDGET_RESULTS, bytes);
}

void query_memory_share(struct job_env *env)
{
    /* All slices together get a quarter of the budget, divided among the tasks and their shards. */
    uint64_t most = MEMORY_SMALL + memory_budget(BUDGET_RESULTS) / 4 / tasks / env->shards;

    for (uint32_t i = 0; i < env->request_count; i++) {
        struct query *query = &env->requests[i].query;

        if (query->slice.bytes > most)
            query->slice.bytes = (uint32_t)most;
        env->memory.hold = query->slice.on && query->limit == 0 ? hold_for_stream : hold_for_panel;
    }
}
