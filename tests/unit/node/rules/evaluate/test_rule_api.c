#include <criterion/criterion.h>

#include "node/rules/evaluate/rule_api.h"

static enum err refuse(struct job_memory *memory, uint64_t bytes)
{
    (void)memory, (void)bytes;
    return err_set(ERR_BUSY, "others have the memory");
}

/* The step that receives a response of 10 bytes. */
static enum err respond(struct job_memory memory)
{
    struct rule_json_request request = {.database = slice_from_text("default")};
    struct job_env env = {.memory = memory};
    enum job_next next;
    struct job *job;
    uint64_t bytes;
    enum err err;

    cr_assert_eq(rule_api_new(&request, &bytes, &job), ERR_OK);
    cr_assert(job->step(job, &env, &next) == ERR_OK && next == JOB_COMMAND);
    env.command.response = slice_from_text("0123456789");
    err = job->step(job, &env, &next);
    cr_assert_eq(env.out.size, err == ERR_OK ? 10 : 0);
    job->free(job, &env);
    bytes_fini(&env.out);
    cr_assert_eq(env.memory.used, 0);
    return err;
}

Test(rule_api, a_response_must_fit_the_account)
{
    cr_assert_eq(respond((struct job_memory){.limit = 10}), ERR_OK);
    cr_assert_eq(respond((struct job_memory){.limit = 10, .hold = refuse}), ERR_BUSY);
    cr_assert_eq(respond((struct job_memory){.limit = 9}), ERR_LIMIT);
    cr_assert_not_null(strstr(err_detail(), "exclude_alerts"));
}
