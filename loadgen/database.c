#include "loadgen/database.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/client_policy.h"
#include "loadgen/workload.h"
#include "storage/base/slice.h"
#include "storage/base/types.h"
#include "storage/text/quote.h"

#define REMEDY "; a load test needs a database of its own, which --db names"

enum { MEASURE_MS = 5000 };

static struct slice text_at(const struct millrace_result *result, size_t row)
{
    struct millrace_value value;

    return millrace_result_get(result, row, 0, &value)
               ? (struct slice){value.as.s.data, value.as.s.size}
               : slice_from_text("");
}

/* ---- Checking ------------------------------------------------------------------------------ */

/* Agents have a table "cpu" too, but not with this tag of the workload tsbs. */
static bool has_tsbs_tag(struct millrace *client, const char *table)
{
    struct millrace_result *tags;
    bool found = false;

    if (millrace_query(client, &(struct millrace_query){.table = table, .about = "labels"},
                       &tags) != MILLRACE_OK)
        return false;
    for (size_t row = 0; row < millrace_result_rows(tags); row++)
        found |= slice_is(text_at(tags, row), "service_environment");
    millrace_result_free(tags);
    return found;
}

static bool is_generated(struct millrace *client, struct slice table)
{
    for (int kind = WORKLOAD_RANDOM; kind <= WORKLOAD_SPARSE_SHARED; kind++) {
        const char *name = workload_table(&(struct workload){.kind = (enum plan_workload)kind});

        if (kind == WORKLOAD_METRICS ? slice_starts_with(table, name) : slice_is(table, name))
            return kind != WORKLOAD_TSBS || has_tsbs_tag(client, name);
    }
    return false;
}

static enum err check_tables(const char *nodes, const char *database, bool *ret_is_empty)
{
    struct millrace_result *tables = NULL;
    struct millrace *client = NULL;
    enum millrace_code got =
        millrace_open(&(struct millrace_options){.nodes = nodes, .database = database}, &client);
    enum err err = ERR_OK;
    size_t count;

    if (got == MILLRACE_OK)
        got = millrace_query(client, &(struct millrace_query){.about = "tables"}, &tables);
    if (got != MILLRACE_OK && got != MILLRACE_NOT_FOUND)
        err = err_set(ERR_UNAVAILABLE, "cannot tell whether the database \"%s\" is in use: %s",
                      database, millrace_last_error(client));
    count = got == MILLRACE_OK ? millrace_result_rows(tables) : 0;
    for (size_t row = 0; row < count && err == ERR_OK; row++) {
        if (!is_generated(client, text_at(tables, row)))
            err = err_set(ERR_INVALID, "the database \"%s\" has the table \"%s\"" REMEDY, database,
                          quote(text_at(tables, row)).text);
    }
    millrace_result_free(tables);
    if (client != NULL)
        (void)millrace_close(client);
    if (err == ERR_OK)
        *ret_is_empty = count == 0;
    return err;
}

enum err database_check(const struct plan *plan, const json_t *status, bool *ret_is_empty)
{
    struct slice base = {plan->database, strcspn(plan->database, "/")};
    char name[NAME_SIZE_MAX + 1];
    const json_t *uplink;
    enum err err = ERR_OK;
    size_t at;

    (void)snprintf(name, sizeof name, "%.*s", (int)base.size, base.data);
    json_array_foreach(json_object_get(status, "uplinks"), at, uplink)
    {
        const char *sent = json_string_value(json_object_get(uplink, "database"));

        if (sent != NULL && slice_equal(base, (struct slice){sent, strcspn(sent, "/")}))
            return err_set(ERR_INVALID, "an uplink sends the database \"%s\"" REMEDY, name);
    }
    if (plan->database[base.size] != '\0')
        err = check_tables(plan->nodes, name, &(bool){false});
    return err == ERR_OK ? check_tables(plan->nodes, plan->database, ret_is_empty) : err;
}

/* ---- Measuring ----------------------------------------------------------------------------- */

static uint64_t figure_at(const struct millrace_result *result, size_t row, const char *name)
{
    struct millrace_value value;

    for (size_t column = 0; column < millrace_result_columns(result); column++) {
        if (strcmp(millrace_result_name(result, column), name) == 0 &&
            millrace_result_get(result, row, column, &value))
            return value.as.u;
    }
    return 0;
}

struct database_size database_measure(struct millrace *client, const char *name)
{
    struct policy_storage storage;
    const char *only = storage.text;
    struct millrace_query query = {
        .about = "databases", .fields = &only, .field_count = 1, .timeout_ms = MEASURE_MS};
    struct database_size size = {0};
    struct millrace_result *shards;

    if (client_policy_resolve(client, name, &storage) != ERR_OK ||
        millrace_query(client, &query, &shards) != MILLRACE_OK)
        return size;
    for (size_t row = 0; row < millrace_result_rows(shards); row++) {
        if (!slice_is(text_at(shards, row), only))
            continue;
        size.sealed_rows += figure_at(shards, row, "rows") - figure_at(shards, row, "head_rows");
        size.bytes += figure_at(shards, row, "bytes");
        size.runs += figure_at(shards, row, "series") * figure_at(shards, row, "segments");
    }
    millrace_result_free(shards);
    return size;
}
