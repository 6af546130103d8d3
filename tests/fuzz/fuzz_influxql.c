/*
 * InfluxQL: the first byte chooses the form of the answer, the rest is the query. Every order is
 * one that the meta group can read, all memory is refunded, and JSON is UTF-8.
 */
#include "client/wire/encoding.h"
#include "node/influxql/influxql.h"
#include "node/influxql/influxql_text.h"
#include "node/query/job.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err run(struct job *job, struct job_env *env)
{
    static const struct job_database databases[] = {{.info.name = {"d", 1}},
                                                    {.info.name = {"d/\xff\"", 4}},
                                                    {.info.name = {"d/r", 3}, .is_policy = true}};
    static struct job_schema schema = {.databases = databases};
    enum job_next next;
    enum err err;

    schema.database_count = 3;
    env->schema = &schema;
    while ((err = job->step(job, env, &next)) == ERR_OK && next != JOB_DONE) {
        struct message_database back;
        struct bytes sent = {0};

        if (next != JOB_ORDER || env->order.change == NULL)
            continue;
        message_put_database(env->order.change, &sent);
        CHECK(message_get_database(sent.data, sent.size, &back) == ERR_OK);
        bytes_fini(&sent);
        if (back.op == DATABASE_DROP)
            schema.database_count = 2; /* The policy is dropped. */
    }
    job->free(job, env);
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct job_env env = {.shards = 1, .memory.limit = 1 << 24};
    struct influxql_request request = {0};
    struct job *job;

    if (size == 0)
        return 0;
    request.text = (struct slice){(const char *)data + 1, size - 1};
    request.style.form = (data[0] & 1) != 0 ? &influxql_text_csv : &influxql_text_json;
    request.style.pretty = (data[0] & 2) != 0;
    request.style.chunk_rows = data[0] >> 2 & 3;
    if (influxql_new(&request, &job) != ERR_OK || run(job, &env) != ERR_OK)
        influxql_text_refuse(&request.style, err_detail(), &env.out);
    CHECK(env.memory.used == 0);
    CHECK(request.style.form == &influxql_text_csv ||
          encoding_valid((struct slice){(const char *)env.out.data, env.out.size}) == env.out.size);
    bytes_fini(&env.out);
    return 0;
}
