/*
 * InfluxQL: the first byte chooses the form of the answer, the rest is the query. Every statement
 * gets a result, every order is one that the meta group can read, and JSON is closed and UTF-8.
 */
#include "client/wire/encoding.h"
#include "node/influxql/influxql.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void run(struct influxql *query)
{
    static const struct job_database databases[] = {{.info.name = {"d", 1}},
                                                    {.info.name = {"d/\xff\"", 4}},
                                                    {.info.name = {"d/r", 3}, .is_policy = true}};
    struct influxql_site site = {.databases = databases, .count = 3};

    while (!query->done) {
        const struct message_database *order = influxql_step(query, &site);
        struct message_database back;
        struct bytes sent = {0};

        if (order == NULL)
            continue;
        message_put_database(order, &sent);
        CHECK(message_get_database(sent.data, sent.size, &back) == ERR_OK);
        bytes_fini(&sent);
        if (query->plan.more)
            site.count = 2; /* The policy is dropped. */
        influxql_ordered(query);
    }
    CHECK(query->answer.results == query->count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct influxql query = {0};
    struct slice out;

    if (size == 0)
        return 0;
    query.answer.csv = (data[0] & 1) != 0;
    query.answer.pretty = (data[0] & 2) != 0;
    query.answer.chunk_rows = data[0] >> 2 & 3;
    if (influxql_begin(&query, (struct slice){(const char *)data + 1, size - 1}) == ERR_OK)
        run(&query);
    else
        influxql_answer_refuse(&query.answer, err_detail());
    out = (struct slice){(const char *)query.answer.out.data, query.answer.out.size};
    CHECK(query.answer.depth == 0);
    CHECK(query.answer.csv || encoding_valid(out) == out.size);
    bytes_fini(&query.answer.out);
    return 0;
}
