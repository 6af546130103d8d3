#include "node/query/influxql/plan/influxql_plan.h"

#include <stdlib.h>

#include "node/query/influxql/plan/influxql_types.h"

enum err influxql_plan_zone(const char *name, struct arena *arena,
                            const struct time_zone **ret_zone)
{
    struct time_zone *zone;
    enum err err;

    if (name == NULL || *name == '\0' || strcmp(name, "UTC") == 0)
        return ERR_OK;
    zone = arena_take(arena, 1, sizeof *zone);
    if (zone == NULL)
        return arena->memory->refused;
    err = time_zone_load(name, zone);
    if (err != ERR_OK)
        return err_wrap(err == ERR_NO_FILES ? ERR_BUSY : ERR_INVALID,
                        "unable to find time zone %.100s", name);
    *ret_zone = zone;
    return ERR_OK;
}

enum err influxql_plan_query(const struct influxql_plan *plan, uint32_t table_at,
                             struct query *query)
{
    struct influxql_where where = plan->where;
    enum err err;

    /* The subqueries have already applied the time ranges. Their windows may begin before those
     * ranges, and must still count. */
    if (plan->clauses->sources->subquery != NULL) {
        where.times = NULL;
        where.outer = NULL;
    }
    job_memory_free(plan->arena.memory, *plan->query_memory);
    *plan->query_memory = NULL;
    *query = (struct query){.skip_nan = true, .but = plan->group_count > QUERY_TAGS_MAX};
    err = influxql_where_put(plan->with, &where, plan->tables[table_at], query, plan->query_memory);
    query->row_field = plan->has_row_input;
    query->from_ns = plan->from_ns;
    query->to_ns = plan->to_ns;
    query->group_count = query->but ? 0 : plan->group_count;
    memcpy(query->group_by, plan->groups, query->group_count * sizeof *plan->groups);
    return err;
}

static const struct job_field *stored_field(const struct influxql_input *input,
                                            const struct job_table *table)
{
    const struct job_field *united =
        input->united != NULL ? job_schema_field(table, input->united) : NULL;

    return united != NULL || input->is_tag ? united : job_schema_field(table, input->name);
}

static bool keeps_type(const struct influxql_input *input, const struct job_field *field)
{
    return field != NULL && (input->own_types >> field->type & 1) != 0;
}

const struct job_field *influxql_plan_field(const struct influxql_input *input,
                                            const struct job_table *table)
{
    static const struct job_field row_field = {QUERY_ROW_FIELD, FIELD_BOOL};
    const struct job_field *field = stored_field(input, table);

    if (input->is_row)
        return &row_field;
    if (input->is_stale)
        return field != NULL && input->marker.name != NULL ? &input->marker : NULL;
    if (field == NULL || field->type == input->type || field->type == INFLUXQL_TYPE_MIXED ||
        keeps_type(input, field))
        return field;
    return field_type_is_number(field->type) && field_type_is_number(input->type) ? field : NULL;
}

unsigned influxql_plan_type(const struct influxql_input *input, const struct job_table *table)
{
    const struct job_field *field = input->own_types != 0 ? stored_field(input, table) : NULL;

    return keeps_type(input, field) ? field->type : input->type;
}

enum err influxql_plan_refuse(const struct influxql_plan *plan, enum err err)
{
    if (err != ERR_INVALID || plan->with->pin == NULL)
        return err;
    err_save(plan->with->loss, err);
    return ERR_OK;
}

const struct job_field *influxql_plan_marker(const struct influxql_input *input,
                                             const struct job_table *table)
{
    if (input->marker.name == NULL || input->is_stale || influxql_plan_field(input, table) == NULL)
        return NULL;
    return &input->marker;
}

uint32_t influxql_plan_write(const struct influxql_plan *plan, const int64_t *times_ns,
                             const struct points *values, uint32_t first, uint32_t count,
                             struct influxql_cell *cells)
{
    struct job_env *env = plan->with->env;
    struct influxql_run run = {.count = count,
                               .times_ns = times_ns,
                               .zone = plan->windows.zone,
                               .values = values,
                               .terms = plan->terms,
                               .out_max = JOB_PIECE + env->slack,
                               .cells = cells};

    for (uint32_t i = 0; i < plan->term_count; i++) {
        if (points_have_overflow(&values[plan->terms[i]], first, count)) {
            err_save(plan->failure, points_refuse_overflow());
            return count;
        }
    }
    if (plan->converts) {
        enum err err = influxql_types_check_values(plan, values, first, count);

        if (influxql_plan_refuse(plan, err) != ERR_OK) {
            err_save(plan->failure, err);
            return count;
        }
    }
    for (uint32_t start = first; first < count && (first == start || !job_is_full(env));) {
        uint32_t next = influxql_response_run(plan->with->response, &run, first);

        if (plan->with->response->style.form->encodes)
            env->cells += (size_t)(next - first) * (plan->term_count + 1);
        first = next;
    }
    return first;
}

/* ---- Tables of one name in several databases ----------------------------------------------- */

/* Sort the fields and keep one of each name. Returns how many are left. */
static uint32_t unite_fields(struct job_field *fields, uint32_t count)
{
    uint32_t kept = 0;

    qsort(fields, count, sizeof *fields, job_field_compare);
    for (uint32_t i = 0; i < count; i++) {
        if (kept == 0 || job_field_compare(&fields[kept - 1], &fields[i]) != 0)
            fields[kept++] = fields[i];
        else if (fields[kept - 1].type != fields[i].type)
            fields[kept - 1].type = INFLUXQL_TYPE_MIXED;
    }
    return kept;
}

static enum err merge(struct arena *arena, const struct job_table *const *parts, uint32_t count,
                      const struct job_table **ret_table, const char *const **ret_databases)
{
    struct job_table *table = arena_take(arena, 1, sizeof *table);
    const char **databases = arena_take(arena, count + 1, sizeof *databases);
    struct job_field *fields;
    uint32_t field_count = 0;

    for (uint32_t i = 0; i < count; i++)
        field_count += parts[i]->field_count;
    fields = arena_take(arena, field_count, sizeof *fields);
    if (table == NULL || databases == NULL || fields == NULL)
        return arena->memory->refused;
    for (uint32_t i = 0, at = 0; i < count; i++) {
        databases[i] = parts[i]->database;
        for (uint32_t f = 0; f < parts[i]->field_count; f++)
            fields[at++] = parts[i]->fields[f];
    }
    *table = *parts[0];
    table->fields = fields;
    table->field_count = unite_fields(fields, field_count);
    *ret_table = table;
    *ret_databases = databases;
    return ERR_OK;
}

enum err influxql_plan_merge_tables(struct influxql_plan *plan)
{
    const struct job_table **parts = plan->tables;
    uint32_t count = plan->table_count;
    enum err err = ERR_OK;

    plan->tables = arena_take(&plan->arena, count, sizeof(void *));
    plan->databases = arena_take(&plan->arena, count, sizeof(void *));
    plan->table_count = 0;
    if (plan->tables == NULL || plan->databases == NULL)
        return plan->arena.memory->refused;
    for (uint32_t first = 0, end = 0; first < count && err == ERR_OK; first = end) {
        uint32_t at = plan->table_count++;

        while (end < count && strcmp(parts[end]->name, parts[first]->name) == 0)
            end++;
        plan->tables[at] = parts[first];
        if (end - first > 1)
            err = merge(&plan->arena, parts + first, end - first, &plan->tables[at],
                        &plan->databases[at]);
    }
    return err;
}
