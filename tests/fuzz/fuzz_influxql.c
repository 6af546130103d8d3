/*
 * Parses and plans InfluxQL, and runs it against one real shard in memory (world.h).
 *
 *      byte 0   the format of the response, and the memory limit
 *      byte 1   which charge finds the node's memory busy, and which request exceeds a limit
 *      then     the query, optionally followed by a NUL and its parameters, or by two and a place
 *
 * The receiver of every request and command must be able to decode it, all memory must be refunded,
 * and JSON output must be valid UTF-8. Input that begins with TZif is also parsed as a time zone
 * file.
 */
#include "client/common/meta/rollup_list.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/level.h"
#include "node/query/core/job.h"
#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "storage/base/check.h"
#include "storage/block/mark_request.h"
#include "storage/block/tombstone.h"
#include "storage/scan/scan_databases.h"
#include "storage/scan/scan_labels.h"
#include "storage/scan/scan_row_set.h"
#include "storage/scan/scan_slice.h"
#include "storage/scan/scan_summary.h"
#include "storage/text/encoding.h"
#include "storage/text/windows.h"
#include "tests/support/scan_rows.h"
#include "tests/support/world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The client disconnects after this many steps, or this many bytes of output. */
enum { STEPS_MAX = 400, OUT_MAX = 2 * JOB_PIECE };

static struct world world;
static struct job_field fields[WORLD_FIELDS];
static const struct job_database databases[] = {{.info.name = {"db", 2}},
                                                {.info.name = {"db/\xff\"", 5}},
                                                {.info.name = {"db/r", 4}, .is_policy = true}};
static const struct job_table tables[] = {
    {"db", "cpu", fields, WORLD_FIELDS}, {"db", "gone0", fields, 1},
    {"db", "gone1", fields, 2},          {"db", "gone2", fields, 3},
    {"db", "gone3", fields, 4},          {"db", "gone4", fields, 5},
    {"db", "gone5", fields, 6},          {"db", "gone6", fields, 1},
    {"db", "mem", fields, WORLD_FIELDS}, {"db/r", "cpu", fields, WORLD_FIELDS}};
static struct job_schema schema = {
    .databases = databases, .tables = tables, .table_count = sizeof tables / sizeof *tables};
static struct bytes rollups;
static int until_busy, until_limit;

static void make_site(void)
{
    uint64_t chance = 14;

    world_make(&world, &chance, 2);
    for (uint32_t i = 0; i < WORLD_FIELDS; i++)
        fields[i] = (struct job_field){world_field_names[i], world_field_types[i]};
}

static enum err hold(struct job_memory *memory, uint64_t bytes)
{
    if (--until_busy == 0)
        return err_set(ERR_BUSY, "others have the memory");
    memory->held = bytes;
    return ERR_OK;
}

static enum err take_batch(void *into, const struct columns *batch)
{
    return columns_append(into, batch);
}

static enum err scan(const struct query *query, struct job_request *request)
{
    static const struct scan_limits limits = {
        .memory_bytes = 1 << 22, .result_bytes = 1 << 22, .page_bytes = 1 << 12};
    const struct snapshot *shard = &world.snapshot;
    struct aggregate *aggregate = NULL;
    enum err err;

    if (--until_limit == 0)
        return err_set(ERR_LIMIT, "the answer is too large");
    if (query->about == QUERY_DATABASES)
        return scan_databases(shard, &limits, NULL, false, take_batch, &request->columns);
    if (query->about != QUERY_ROWS)
        return scan_labels(shard, query, &limits, take_batch, &request->columns);
    if (query->functions.size > 0)
        return scan_summary(shard, query, &limits, take_batch, &request->columns);
    if (query->row_set)
        return scan_row_set(shard, query, &limits, take_batch, &request->columns, &request->next);
    if (query->slice.on)
        return scan_slice(shard, query, &limits, &request->columns, &request->next);
    if (query->agg == QUERY_RAW)
        return scan_page(shard, query, &limits, take_batch, &request->columns, &request->next);
    err = aggregate_new(query, limits.memory_bytes, &aggregate);
    if (err == ERR_OK)
        err = scan_aggregate(shard, query, &limits, aggregate);
    if (err == ERR_OK)
        err = aggregate_finish(aggregate, &request->columns);
    aggregate_free(aggregate);
    return err;
}

static enum err serve_request(struct job_env *env, struct job_request *request)
{
    struct message_query back;
    struct bytes sent = {0};
    enum err err;

    job_request_clear(env, request);
    message_put_query(&request->query, 0, 0, &sent);
    CHECK(message_get_query(sent.data, sent.size, &back) == ERR_OK);
    back.query.database = "db"; /* The policy has the same rows. */
    err = scan(&back.query, request);
    message_query_fini(&back);
    bytes_fini(&sent);
    if (err == ERR_OK)
        err = job_memory_charge(&env->memory, columns_bytes(&request->columns), "the answer");
    if (err == ERR_OK)
        request->charged = columns_bytes(&request->columns);
    else
        job_request_clear(env, request);
    err_save(&request->outcome, err);
    return err == ERR_LIMIT ? ERR_OK : err;
}

/* The shard has no marks. */
static void respond_without_marks(struct job_command *command)
{
    static struct bytes response;
    struct mark_request request;

    CHECK(mark_request_get(command->message.data, command->message.size, &request) == ERR_OK);
    bytes_clear(&response);
    mark_request_put_response(&(struct mark_response){0}, &response);
    command->response = (struct slice){(const char *)response.data, response.size};
}

static void serve_command(struct job_command *command)
{
    struct message_database back;
    struct tombstone tombstone;
    struct bytes sent = {0};

    if (command->frame == FRAME_MARK) {
        respond_without_marks(command);
        return;
    }
    if (command->frame != 0) {
        struct rollup_change change;

        CHECK(rollup_list_get_change(command->message, &change) == ERR_OK);
        CHECK(rollup_list_apply(&rollups, change.version + 1, &change) == ERR_OK);
        schema.rollups = bytes_slice(&rollups);
        return;
    }
    if (command->change == NULL) {
        CHECK(tombstone_get(command->tombstone.data, command->tombstone.size, &tombstone) ==
              ERR_OK);
        return;
    }
    message_put_database(command->change, &sent);
    CHECK(message_get_database(sent.data, sent.size, &back) == ERR_OK);
    bytes_fini(&sent);
    if (back.op == DATABASE_DROP)
        schema.database_count = 2; /* The policy is dropped. */
}

static void store(struct job_write *write)
{
    static struct line row;
    struct reader rows = reader_on(write->rows.bytes.data, write->rows.bytes.size);
    struct slice head = {0};
    enum err err;

    write->stored = write->rejected = 0;
    while ((err = job_rows_next(&rows, &head, &row)) != ERR_END) {
        CHECK(err != ERR_OK || row.field_count > 0);
        *(err == ERR_OK ? &write->stored : &write->rejected) += 1;
        if (err != ERR_OK)
            err_save(&write->rejection, err);
    }
    job_rows_clear(&write->rows);
}

static enum err run(struct job *job, struct job_env *env)
{
    enum job_next next = JOB_MORE;
    enum err err = ERR_OK;

    for (int steps = 0;
         err == ERR_OK && next != JOB_DONE && steps < STEPS_MAX && env->out.size < OUT_MAX;
         steps++) {
        env->slack = env->out.size; /* Keep all output, to check it at the end. */
        err = job->step(job, env, &next);
        if (err != ERR_OK)
            break;
        if (next == JOB_COMMAND)
            serve_command(&env->command);
        if (next == JOB_WRITE)
            store(&env->write);
        for (uint32_t i = 0; next == JOB_REQUEST && i < env->request_count && err == ERR_OK;
             i++, steps++)
            err = serve_request(env, &env->requests[i]);
        if (err != ERR_OK)
            err = job->fail(job, env, err);
    }
    job->free(job, env);
    return err;
}

static void try_zone(const uint8_t *data, size_t size)
{
    static struct time_zone zone;
    struct windows days = {.every_ns = INT64_C(86400000000000), .zone = &zone};

    if (time_zone_decode(data, size, &zone) != ERR_OK)
        return;
    CHECK(zone.begin_s[0] == INT64_MIN);
    for (uint32_t i = 1; i < zone.count; i += 1 + i / 4) {
        int64_t time_ns = windows_shift(windows_shift(0, zone.begin_s[i], 1000000000), -1, 1);

        CHECK(time_zone_period(&zone, zone.begin_s[i]) == i);
        CHECK(windows_start(&days, time_ns) <= time_ns);
        CHECK(windows_stretch(&days, time_ns).to_ns > time_ns);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct job_env env = {
        .now_ns = world_time(WORLD_TIMES - 9), .shards = 1, .level = LEVEL, .schema = &schema};
    struct influxql_request request = {.database = {"db", 2}};
    struct slice *text = &request.text;
    struct job *job;

    if (size < 2)
        return 0;
    try_zone(data, size);
    if (world.catalog == NULL)
        make_site();
    schema.database_count = 3;
    request.style.form = (data[0] & 1) != 0 ? &influxql_text_csv : &influxql_text_json;
    request.style.pretty = (data[0] & 2) != 0;
    request.style.chunk_rows = data[0] >> 2 & 3;
    request.style.epoch_ns = (data[0] & 16) != 0 ? 1000 : 0;
    env.memory = (struct job_memory){.limit = 1u << 22 >> (data[0] >> 5), .hold = hold};
    until_busy = data[1] & 31;
    until_limit = data[1] >> 5;
    *text = (struct slice){(const char *)data + 2, strnlen((const char *)data + 2, size - 2)};
    if (text->size < size - 2)
        request.params = (struct slice){text->data + text->size + 1, size - 3 - text->size};
    if (request.params.size > 0 && request.params.data[0] == '\0') {
        request.has_places = true;
        request.place = (struct slice){request.params.data + 1, request.params.size - 1};
        request.params.size = 0;
    }
    if (influxql_new(&request, &job) != ERR_OK || run(job, &env) != ERR_OK)
        influxql_text_refuse(&request.style, err_detail(), &env.out);
    CHECK(env.memory.used == 0);
    CHECK(request.style.form == &influxql_text_csv || request.has_places ||
          encoding_valid((struct slice){(const char *)env.out.data, env.out.size}) == env.out.size);
    bytes_fini(&env.out);
    bytes_fini(&rollups);
    schema.rollups = (struct slice){0};
    return 0;
}
