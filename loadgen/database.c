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

/* The name without that of a retention policy. */
static struct slice base_of(struct slice name)
{
    const char *slash = memchr(name.data, '/', name.size);

    return (struct slice){name.data, slash != NULL ? (size_t)(slash - name.data) : name.size};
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

static enum err check_tables(struct millrace *client, const char *database, bool *ret_is_empty)
{
    struct millrace_result *tables = NULL;
    enum millrace_code got =
        millrace_query(client, &(struct millrace_query){.about = "tables"}, &tables);
    size_t count = got == MILLRACE_OK ? millrace_result_rows(tables) : 0;
    enum err err = ERR_OK;

    if (got != MILLRACE_OK && got != MILLRACE_NOT_FOUND)
        err = err_set(ERR_UNAVAILABLE, "cannot tell whether the database \"%s\" is in use: %s",
                      database, millrace_last_error(client));
    for (size_t row = 0; row < count && err == ERR_OK; row++) {
        if (!is_generated(client, text_at(tables, row)))
            err = err_set(ERR_INVALID, "the database \"%s\" has the table \"%s\"" REMEDY, database,
                          quote(text_at(tables, row)).text);
    }
    millrace_result_free(tables);
    if (err == ERR_OK)
        *ret_is_empty = count == 0;
    return err;
}

enum err database_check(struct millrace *client, const char *name, const json_t *status,
                        bool *ret_is_empty)
{
    const json_t *uplink;
    enum err err;
    size_t at;

    json_array_foreach(json_object_get(status, "uplinks"), at, uplink)
    {
        const char *sent = json_string_value(json_object_get(uplink, "database"));

        if (sent != NULL &&
            slice_equal(base_of(slice_from_text(name)), base_of(slice_from_text(sent))))
            return err_set(ERR_INVALID, "an uplink sends the database \"%s\"" REMEDY, sent);
    }
    err = check_tables(client, name, ret_is_empty);
    if (err == ERR_OK && database_measure(client, name).other_rows > 0)
        return err_set(ERR_INVALID,
                       "the database \"%s\" has rows in another retention policy" REMEDY, name);
    return err;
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
    struct slice base = base_of(slice_from_text(name));
    char text[NAME_SIZE_MAX + 1];
    const char *only = text;
    struct millrace_query query = {
        .about = "databases", .fields = &only, .field_count = 1, .timeout_ms = MEASURE_MS};
    struct database_size size = {0};
    struct policy_storage own;
    struct millrace_result *shards;

    (void)snprintf(text, sizeof text, "%.*s", (int)base.size, base.data);
    if (client_policy_resolve(client, name, &own) != ERR_OK ||
        millrace_query(client, &query, &shards) != MILLRACE_OK)
        return size;
    for (size_t row = 0; row < millrace_result_rows(shards); row++) {
        struct slice storage = text_at(shards, row);
        uint64_t rows = figure_at(shards, row, "rows");

        if (slice_is(storage, own.text)) {
            size.sealed_rows += rows - figure_at(shards, row, "head_rows");
            size.bytes += figure_at(shards, row, "bytes");
            size.runs += figure_at(shards, row, "series") * figure_at(shards, row, "segments");
        } else if (slice_equal(base_of(storage), base) && !slice_contains(storage, "/_rejected")) {
            size.other_rows += rows;
        }
    }
    millrace_result_free(shards);
    return size;
}
