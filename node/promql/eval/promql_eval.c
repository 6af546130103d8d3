#include "node/promql/eval/promql_eval.h"

enum err promql_eval_new(struct job_env *env, const struct promql_request *request,
                         struct promql_eval **ret_eval)
{
    (void)env;
    (void)request;
    (void)ret_eval;
    return err_set(ERR_INVALID, "this build does not evaluate PromQL");
}

void promql_eval_free(struct promql_eval *eval, struct job_env *env)
{
    (void)eval;
    (void)env;
}

enum err promql_eval_step(struct promql_eval *eval, struct job_env *env, enum job_next *ret_next)
{
    (void)eval;
    (void)env;
    *ret_next = JOB_DONE;
    return ERR_INVALID;
}

const struct promql_result *promql_eval_result(const struct promql_eval *eval)
{
    (void)eval;
    return NULL;
}
