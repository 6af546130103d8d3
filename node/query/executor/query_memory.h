/*
 * query_memory.h - how the tasks of a node share the memory budget for queries, BUDGET_RESULTS.
 *
 * A query that has sent a part of its response cannot restart to release its memory, so more must
 * be available to it. Long streams of rows must not crowd out dashboards either. How far a query
 * may fill the budget therefore depends on its kind:
 *
 *     |       any query       | all but streams of rows | responses that have begun |
 *     0                      1/2                       3/4                          1
 *
 * A query that runs alone may use all of it. It never waits for memory that it holds itself: its
 * own bytes are exempt from the budget, so it either finishes or exceeds the limit of its account.
 * Statements that change data get memory even while the node is short of it.
 *
 * Queries that each need most of the budget would restart each other forever, or each wait with a
 * part of its result. So one that has had to wait becomes the *favored* query, whose own bytes are
 * exempt as if it ran alone. While memory is wanted, the others then get only an eighth each.
 *
 * Thread   Whichever has the job.
 */
#ifndef NODE_QUERY_EXECUTOR_QUERY_MEMORY_H
#define NODE_QUERY_EXECUTOR_QUERY_MEMORY_H

#include "node/query/core/job.h"

/** Create the account for a struct job_env, given limits.query_bytes. */
struct job_memory query_memory_account(uint64_t query_bytes);

/** Count a task from its first request to the shards until it ends. */
void query_memory_enter(void);
void query_memory_leave(void);
/** Shrink the slices that env->requests specify, so that all counted tasks get a share of the
 * budget. The caller must be one of them. */
void query_memory_share(struct job_env *env);

/** Report that a task holds `bytes` of the budget in total, which are exempt if it runs alone or is
 * favored. `entered` says whether it has called query_memory_enter(). */
void query_memory_own(const struct job_env *env, bool entered, uint64_t bytes);

/** Favor a task that has waited, if memory is wanted and no other task is favored. Returns
 * whether this one is favored now. */
bool query_memory_favor(const struct job_env *env);
/** End that, if it is favored. Call it before the task waits for its client, or is freed. */
void query_memory_end_favor(const struct job_env *env);
/** Whether a task that can still restart is in the way of the favored one. */
bool query_memory_must_yield(const struct job_env *env);

/** Whether a holder may grow from `counted` to `bytes`. */
bool query_memory_fits(uint64_t counted, uint64_t bytes);
/** Implements hold() of struct http_site. */
MUST_CHECK enum err query_memory_hold(uint64_t *counted, uint64_t bytes);

#endif
