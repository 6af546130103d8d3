/*
 * Fuzzes the requests of Prometheus. The first byte selects Snappy, remote write 1.0 or 2.0, remote
 * read, or the selectors of /federate. Jobs run to completion on a site with tables but no rows.
 */
#include <stdlib.h>

#include "node/query/metric_names/metric_name.h"
#include "node/query/remote_storage/federate.h"
#include "node/query/remote_storage/remote_read.h"
#include "node/query/remote_storage/remote_write.h"
#include "node/query/remote_storage/snappy.h"
#include "storage/base/check.h"
#include "tests/fuzz/series_walk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct metric_scope scope = {.database = "default", .plain_tables = "prometheus"};

static void unpack(struct slice block)
{
    size_t size;
    char *out;

    if (snappy_size(block, &size) != ERR_OK)
        return;
    out = malloc(size);
    (void)!snappy_unpack(block, out, size);
    free(out);
}

static void check_labels(const struct line *line)
{
    static struct range_labels made;

    range_labels_of("", line->tags, line->tag_count, true, &made);
    CHECK(made.count == line->tag_count + 1);
    for (uint32_t i = 1; i < made.count; i++)
        CHECK(slice_compare(made.labels[i - 1].name, made.labels[i].name) < 0);
}

static void take_write(struct slice message, unsigned version)
{
    static struct series_source source;
    struct remote_write write;
    struct slice *symbols;

    if (remote_write_open(message, version, &write) != ERR_OK)
        return;
    symbols = malloc(write.symbol_count * sizeof *symbols);
    remote_write_symbols(&write, symbols);
    series_source_init_write(&source, &write, "a=1..2, x=-30..5/3, y=-9..-1");
    series_walk(&source, check_labels);
    free(symbols);
}

static void run(struct job *job)
{
    static const struct job_field fields[] = {{"b", FIELD_INT}, {"value", FIELD_FLOAT}};
    static const struct job_table tables[] = {{"default", "a", fields, 2},
                                              {"default", "a.b", fields, 2}};
    static const struct job_schema schema = {.tables = tables, .table_count = 2};
    struct job_env env = {.shards = 2, .memory = {.limit = 1 << 20}, .schema = &schema};
    enum job_next next = JOB_MORE;

    while (next != JOB_DONE && job->step(job, &env, &next) == ERR_OK)
        bytes_clear(&env.out);
    job->free(job, &env);
    CHECK(env.memory.used == 0);
    bytes_fini(&env.out);
}

static void take_read(struct slice message)
{
    struct bytes body = {0};
    struct job *job;
    bool streamed;

    bytes_put_varint(&body, message.size);
    snappy_put_literal(&body, message);
    if (remote_read_new(&scope, (struct slice){(const char *)body.data, body.size}, &streamed,
                        &(uint64_t){0}, &job) == ERR_OK)
        run(job);
    bytes_fini(&body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest;
    struct job *job;

    if (size == 0)
        return 0;
    rest = (struct slice){(const char *)data + 1, size - 1};
    if (data[0] % 5 == 0)
        unpack(rest);
    else if (data[0] % 5 <= 2)
        take_write(rest, data[0] % 5);
    else if (data[0] % 5 == 3)
        take_read(rest);
    else if (federate_new(&scope, rest, &(uint64_t){0}, &job) == ERR_OK)
        run(job);
    return 0;
}
