#include "node/rollups/compute/influxql_removed.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

enum { FIGURE_OLDEST, FIGURE_NEWEST, FIGURE_COUNT, FIGURE_END };

static const char *field_of(const struct influxql_removed *removed)
{
    const struct influxql_expr *field = removed->with->statement->clauses.fields;

    return field != NULL ? field->text : QUERY_ROW_FIELD;
}

enum err influxql_removed_init(struct influxql_removed *removed, const struct influxql_job *with,
                               const struct influxql_where *where)
{
    struct job_memory *memory = &with->env->memory;
    uint32_t count = with->env->schema->table_count;

    removed->with = with;
    removed->where =
        where != NULL ? *where : (struct influxql_where){.from_ns = INT64_MIN, .to_ns = INT64_MAX};
    removed->tables = job_memory_take(memory, count, sizeof *removed->tables, "the tables");
    if (removed->tables == NULL)
        return memory->refused;
    removed->count = count;
    return ERR_OK;
}

struct influxql_removed_table *influxql_removed_find(const struct influxql_removed *removed,
                                                     const char *database, const char *name)
{
    const struct job_schema *schema = removed->with->env->schema;
    const struct job_table *table = job_schema_table(schema, database, name);

    return table != NULL ? &removed->tables[table - schema->tables] : NULL;
}

void influxql_removed_add(struct influxql_removed *removed, const struct job_table *table)
{
    const struct job_schema *schema = removed->with->env->schema;
    const struct influxql_expr *field = removed->with->statement->clauses.fields;

    CHECK(removed->counted == 0);
    table = job_schema_table(schema, table->database, table->name);
    if (table != NULL && removed->where.from_ns < removed->where.to_ns &&
        (field == NULL || job_schema_field(table, field->text) != NULL))
        removed->tables[table - schema->tables].table = table;
}

void influxql_removed_fini(struct influxql_removed *removed)
{
    if (removed->with == NULL)
        return;
    for (uint32_t i = 0; i < FIGURE_END; i++)
        job_request_clear(removed->with->env, &removed->requests[i]);
    job_memory_free(&removed->with->env->memory, removed->conditions);
    job_memory_free(&removed->with->env->memory, removed->tables);
    memset(removed, 0, sizeof *removed);
}

/* ---- Counting ------------------------------------------------------------------------------ */

static uint32_t request_count(const struct influxql_removed *removed)
{
    return removed->with->statement->explains ? FIGURE_END : FIGURE_OLDEST + 1;
}

static enum err request_figures(struct influxql_removed *removed, const struct job_table *table)
{
    struct job_env *env = removed->with->env;
    struct query *query = &removed->requests[FIGURE_COUNT].query;
    enum err err;

    job_memory_free(&env->memory, removed->conditions);
    removed->conditions = NULL;
    *query = (struct query){.fields = {field_of(removed)},
                            .field_count = 1,
                            .agg = QUERY_COUNT,
                            .row_field = removed->with->statement->clauses.fields == NULL};
    err = influxql_where_put(removed->with, &removed->where, table, query, &removed->conditions);
    for (uint32_t i = FIGURE_OLDEST; i < FIGURE_COUNT; i++) {
        removed->requests[i].query = *query;
        removed->requests[i].query.agg = i == FIGURE_OLDEST ? QUERY_FIRST : QUERY_LAST;
        removed->requests[i].query.times = true;
    }
    env->requests = removed->requests;
    env->request_count = request_count(removed);
    return err;
}

static bool take_figure(const struct influxql_removed *removed, uint32_t at, uint64_t *ret_bits)
{
    const struct columns *result = &removed->requests[at].columns;
    const struct column *column =
        columns_find(result, at == FIGURE_COUNT ? COLUMN_FIELD : COLUMN_TIME, field_of(removed));

    if (column == NULL || result->rows == 0 || !column->present[0])
        return false;
    *ret_bits = column->values[0];
    return true;
}

static enum err take_figures(const struct influxql_removed *removed,
                             struct influxql_removed_table *table)
{
    uint64_t figures[FIGURE_END] = {[FIGURE_COUNT] = 1};

    for (uint32_t i = 0; i < request_count(removed); i++) {
        if (removed->requests[i].outcome.code != ERR_OK)
            return err_restore(&removed->requests[i].outcome);
        if (!take_figure(removed, i, &figures[i]))
            return ERR_OK;
    }
    table->rows = figures[FIGURE_COUNT];
    table->oldest_ns = (int64_t)figures[FIGURE_OLDEST];
    table->newest_ns = (int64_t)figures[FIGURE_NEWEST];
    return ERR_OK;
}

enum err influxql_removed_step(struct influxql_removed *removed, enum job_next *ret_next)
{
    if (removed->awaits) {
        enum err err = take_figures(removed, &removed->tables[removed->counted]);

        if (err != ERR_OK)
            return err;
        removed->counted++;
    }
    while (removed->counted < removed->count && removed->tables[removed->counted].table == NULL)
        removed->counted++;
    removed->awaits = removed->counted < removed->count;
    *ret_next = removed->awaits ? JOB_REQUEST : JOB_DONE;
    return removed->awaits ? request_figures(removed, removed->tables[removed->counted].table)
                           : ERR_OK;
}

/* ---- Showing ------------------------------------------------------------------------------- */

struct influxql_removed_name influxql_removed_policy(const struct influxql_site *site,
                                                     const char *storage)
{
    const struct job_database *database = influxql_site_find(site, slice_from_text(storage));
    struct slice first = database == NULL || database->is_policy
                             ? slice_from_text("")
                             : policy_first(&database->info.policies);
    struct influxql_removed_name name;

    (void)snprintf(name.text, sizeof name.text, "%s%s%.*s", storage, first.size > 0 ? "/" : "",
                   (int)first.size, first.data);
    return name;
}

/* A bound with all its digits, since a slip of the unit may show only in the fraction. */
static struct quote exact_time(int64_t time_ns)
{
    struct quote time = quote_time(time_ns);
    int64_t fraction_ns = time_ns % (int64_t)NS_PER_S;
    size_t at = strlen(time.text) - 1;

    if (fraction_ns != 0)
        (void)snprintf(time.text + at, sizeof time.text - at, ".%09" PRId64 "Z",
                       fraction_ns < 0 ? fraction_ns + (int64_t)NS_PER_S : fraction_ns);
    return time;
}

static struct slice describe_range(const struct influxql_where *where, char *text, size_t size)
{
    bool has_start = where->from_ns != INT64_MIN, has_end = where->to_ns != INT64_MAX;

    if (!has_start && !has_end)
        return slice_from_text("all times");
    (void)snprintf(text, size, "%s%s%s%s%s", has_start ? "time >= " : "",
                   has_start ? exact_time(where->from_ns).text : "",
                   has_start && has_end ? " AND " : "", has_end ? "time < " : "",
                   has_end ? exact_time(where->to_ns).text : "");
    return slice_from_text(text);
}

/* `one` is NULL for the row that says that nothing is removed. */
static void show_table(struct influxql_removed *removed, const struct influxql_removed_table *one)
{
    static const char *const columns[] = {"policy", "table_name", "rows", "oldest",
                                          "newest", "range",      NULL};
    struct influxql_response *response = removed->with->response;
    struct influxql_cell cells[6] = {{0}};
    struct influxql_removed_name policy;
    char range[3 * sizeof(struct quote)];

    if (!removed->has_series)
        influxql_response_series(
            response,
            &(struct influxql_series){.name = slice_from_text("removed"), .columns = columns});
    removed->has_series = true;
    if (one == NULL) {
        cells[2].type = FIELD_INT;
    } else {
        policy = influxql_removed_policy(removed->with->site, one->table->database);
        cells[0] = influxql_response_text(slice_from_text(policy.text));
        cells[1] = influxql_response_text(slice_from_text(one->table->name));
    }
    if (one != NULL && one->rows > 0) {
        cells[2] = (struct influxql_cell){.type = FIELD_INT, .bits = one->rows};
        cells[3] =
            (struct influxql_cell){.type = INFLUXQL_CELL_TIME, .bits = (uint64_t)one->oldest_ns};
        cells[4] =
            (struct influxql_cell){.type = INFLUXQL_CELL_TIME, .bits = (uint64_t)one->newest_ns};
    }
    cells[5] = influxql_response_text(describe_range(&removed->where, range, sizeof range));
    influxql_response_row(response, cells);
}

enum job_next influxql_removed_show(struct influxql_removed *removed)
{
    for (; removed->shown < removed->count; removed->shown++) {
        const struct influxql_removed_table *one = &removed->tables[removed->shown];

        if (job_is_full(removed->with->env))
            return JOB_MORE;
        if (one->rows > 0 || (one->table != NULL && removed->shown >= removed->counted))
            show_table(removed, one);
    }
    if (!removed->has_series)
        show_table(removed, NULL);
    return JOB_DONE;
}
