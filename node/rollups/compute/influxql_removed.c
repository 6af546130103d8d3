#include "node/rollups/compute/influxql_removed.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/query/influxql/plan/influxql_targets.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/dead_letter_key.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

enum { FIGURE_OLDEST, FIGURE_NEWEST, FIGURE_COUNT, FIGURE_END };
enum { CONDITIONS_MAX = 64 }; /* Further operands of AND do not narrow an upper bound. */

/* The field that is counted in the current table. */
static const char *field_of(const struct influxql_removed *removed)
{
    const struct influxql_expr *field = removed->with->statement->clauses.fields;

    return field != NULL && removed->tables[removed->counted].query == NULL ? field->text
                                                                            : QUERY_ROW_FIELD;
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
    removed->count = removed->capacity = count;
    removed->arena = (struct arena){.memory = memory, .what = "the tables"};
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

struct slice influxql_removed_letters_follow(const struct influxql_job *with, struct slice name)
{
    const struct influxql_site *site = with->site;
    const struct job_database *letters = influxql_site_find(site, name), *rows = NULL;
    struct slice owner = policy_owner(name), none = slice_from_text("");
    struct policy_storage storage;

    if (letters == NULL || !dead_letter_key_is_policy(name))
        return none;
    if (with->statement->kind != INFLUXQL_ALTER_POLICY) {
        if (slice_is(policy_owner(owner), with->statement->database))
            rows = influxql_site_named(site, policy_owner(owner), policy_suffix(owner));
        return rows != NULL ? rows->info.name : none;
    }
    if (policy_resolve(influxql_site_policies(site), owner, &storage) == ERR_OK)
        rows = influxql_site_find(site, policy_storage_name(&storage));
    return rows != NULL && rows->info.retention_ns == letters->info.retention_ns ? rows->info.name
                                                                                 : none;
}

void influxql_removed_fini(struct influxql_removed *removed)
{
    if (removed->with == NULL)
        return;
    for (uint32_t i = 0; i < FIGURE_END; i++)
        job_request_clear(removed->with->env, &removed->requests[i]);
    job_memory_free(&removed->with->env->memory, removed->conditions);
    job_memory_free(&removed->with->env->memory, removed->tables);
    if (removed->arena.memory != NULL)
        arena_fini(&removed->arena);
    memset(removed, 0, sizeof *removed);
}

/* ---- What continuous queries clear --------------------------------------------------------- */

/* The first operand of the condition's AND, or else the condition, which may be NULL. */
static const struct influxql_expr *first_condition(const struct influxql_removed *removed)
{
    const struct influxql_expr *rest = removed->where.rest;

    return rest != NULL && influxql_tree_is_op(rest, INFLUXQL_AND) ? rest->first : rest;
}

static bool keeps_names(const struct continuous_query *query, const struct influxql_expr *expr)
{
    if (expr->kind == INFLUXQL_NAME)
        return strcmp(expr->text, "_name") != 0 &&
               continuous_query_keeps(query, slice_from_text(expr->text));
    for (expr = expr->first; expr != NULL; expr = expr->next) {
        if (!keeps_names(query, expr))
            return false;
    }
    return true;
}

static uint64_t find_lost_conditions(const struct influxql_removed *removed,
                                     const struct continuous_query *query,
                                     const struct influxql_removed_table *source)
{
    uint64_t lost = source->lost_conditions;
    uint32_t at = 0;

    for (const struct influxql_expr *one = first_condition(removed);
         one != NULL && at < CONDITIONS_MAX; one = one->next, at++) {
        if (influxql_where_has_field(one, source->table) || !keeps_names(query, one))
            lost |= UINT64_C(1) << at;
    }
    return lost;
}

static enum err append_cleared(struct influxql_removed *removed,
                               const struct continuous_query *query, const char *name)
{
    static const struct job_field no_fields[1];
    struct job_memory *memory = &removed->with->env->memory;
    struct job_table *table = arena_take(&removed->arena, 1, sizeof *table);

    if (table == NULL)
        return memory->refused;
    if (removed->count == removed->capacity) {
        void *larger = job_memory_resize(memory, removed->tables, 2 * removed->capacity,
                                         sizeof *removed->tables, "the tables");

        if (larger == NULL)
            return memory->refused;
        removed->tables = larger;
        removed->capacity *= 2;
    }
    *table = (struct job_table){query->stored.target.data, name, no_fields, 0};
    removed->tables[removed->count++] = (struct influxql_removed_table){
        .table = table, .query = query, .from_ns = INT64_MAX, .to_ns = INT64_MIN};
    return ERR_OK;
}

/* Whether the statement's own entry for the same table has all rows that a query clears. */
static bool is_covered(const struct influxql_removed *removed,
                       const struct influxql_removed_table *cleared)
{
    const struct influxql_removed_table *own =
        influxql_removed_find(removed, cleared->table->database, cleared->table->name);

    return own != NULL && own->table != NULL && cleared->lost_conditions == 0 &&
           removed->with->statement->clauses.fields == NULL &&
           !influxql_where_has_field(removed->where.rest, own->table) &&
           cleared->from_ns >= removed->where.from_ns && cleared->to_ns <= removed->where.to_ns;
}

static enum err reads_field(const struct influxql_removed *removed,
                            const struct continuous_query *query, bool *ret_reads)
{
    const struct influxql_expr *field = removed->with->statement->clauses.fields;
    struct bytes names = {0};
    bool failed;

    if (field != NULL)
        influxql_targets_put_name(field->text, &names);
    failed = names.failed;
    if (!failed)
        *ret_reads = field == NULL || continuous_query_reads_fields(query, bytes_slice(&names));
    bytes_fini(&names);
    return failed ? err_set(ERR_NO_MEMORY, "no memory for a name") : ERR_OK;
}

enum err influxql_removed_add_cleared(struct influxql_removed *removed,
                                      const struct continuous_query *query)
{
    const struct influxql_expr *named = query->statement.clauses.into->table;
    uint32_t first = removed->count;
    bool reads = true;
    enum err err = reads_field(removed, query, &reads);

    CHECK(removed->counted == removed->count);
    for (uint32_t i = 0; i < first && err == ERR_OK; i++) {
        struct influxql_removed_table source = removed->tables[i], *cleared;

        if (source.rows == 0 || (!reads && source.query == NULL) ||
            strcmp(source.table->database, query->stored.source.data) != 0 ||
            !continuous_query_reads(query, slice_from_text(source.table->name)))
            continue;
        if (named == NULL || removed->count == first)
            err = append_cleared(removed, query, named != NULL ? named->text : source.table->name);
        if (err != ERR_OK)
            break;
        cleared = &removed->tables[removed->count - 1];
        cleared->from_ns =
            min_i64(cleared->from_ns, windows_start(&query->windows, source.oldest_ns));
        cleared->to_ns =
            max_i64(cleared->to_ns, windows_start(&query->windows, source.newest_ns) + 1);
        cleared->lost_conditions |= find_lost_conditions(removed, query, &source);
    }
    for (uint32_t i = first; i < removed->count; i++) {
        if (is_covered(removed, &removed->tables[i]))
            removed->tables[i].table = NULL;
    }
    return err;
}

/* Build the condition for what a query clears, of which `nodes` holds the tree. */
static struct influxql_where where_cleared(const struct influxql_removed *removed,
                                           const struct influxql_removed_table *cleared,
                                           struct influxql_expr nodes[CONDITIONS_MAX + 1])
{
    struct influxql_where where = {.from_ns = cleared->from_ns, .to_ns = cleared->to_ns};
    uint32_t at = 0, count = 0;

    for (const struct influxql_expr *one = first_condition(removed);
         one != NULL && at < CONDITIONS_MAX; one = one->next, at++) {
        if ((cleared->lost_conditions >> at & 1) != 0)
            continue;
        nodes[++count] = *one;
        nodes[count].next = NULL;
        nodes[count - 1].next = &nodes[count];
    }
    nodes[0] = (struct influxql_expr){
        .kind = INFLUXQL_BINARY, .op = INFLUXQL_AND, .count = count, .first = &nodes[1]};
    if (count > 0)
        where.rest = &nodes[count > 1 ? 0 : 1];
    return where;
}

/* ---- Counting ------------------------------------------------------------------------------ */

static uint32_t request_count(const struct influxql_removed *removed)
{
    return removed->with->statement->explains ? FIGURE_END : FIGURE_OLDEST + 1;
}

static enum err request_figures(struct influxql_removed *removed)
{
    const struct influxql_removed_table *one = &removed->tables[removed->counted];
    struct influxql_expr nodes[CONDITIONS_MAX + 1];
    struct influxql_where where =
        one->query != NULL ? where_cleared(removed, one, nodes) : removed->where;
    struct job_env *env = removed->with->env;
    struct query *query = &removed->requests[FIGURE_COUNT].query;
    enum err err;

    job_memory_free(&env->memory, removed->conditions);
    removed->conditions = NULL;
    *query = (struct query){.fields = {field_of(removed)},
                            .field_count = 1,
                            .agg = QUERY_COUNT,
                            .row_field = removed->with->statement->clauses.fields == NULL ||
                                         one->query != NULL};
    err = influxql_where_put(removed->with, &where, one->table, query, &removed->conditions);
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
    return removed->awaits ? request_figures(removed) : ERR_OK;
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
    if (one != NULL && one->query != NULL) {
        (void)snprintf(range, sizeof range,
                       "at most: continuous query \"%s\" removes or recomputes these rows",
                       quote(one->query->stored.name).text);
        cells[5] = influxql_response_text(slice_from_text(range));
    } else {
        cells[5] = influxql_response_text(describe_range(&removed->where, range, sizeof range));
    }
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
