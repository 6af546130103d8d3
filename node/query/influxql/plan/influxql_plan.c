#include "node/query/influxql/plan/influxql_plan.h"

#include <math.h>
#include <stdlib.h>

#include "storage/text/quote.h"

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

const struct job_field *influxql_plan_field(const struct influxql_input *input,
                                            const struct job_table *table)
{
    static const struct job_field row_field = {QUERY_ROW_FIELD, FIELD_BOOL};
    const struct job_field *field = input->is_tag ? NULL : job_schema_field(table, input->name);

    if (input->is_row)
        return &row_field;
    if (input->is_stale)
        return field != NULL && input->marker.name != NULL ? &input->marker : NULL;
    if (field == NULL || field->type == input->type || field->type == INFLUXQL_TYPE_MIXED)
        return field;
    return field_type_is_number(field->type) && field_type_is_number(input->type) ? field : NULL;
}

static void warn_of_type(const struct influxql_job *with, const struct influxql_input *input,
                         const char *table, const char *fate)
{
    enum err err =
        err_set(ERR_INVALID,
                "values of \"%s\" in table \"%s\" %s, because that field has the type %s "
                "elsewhere: select from each table alone",
                quote(slice_from_text(input->name)).text, quote(slice_from_text(table)).text, fate,
                field_type_name(input->type));

    if (with->loss != NULL)
        err_save(with->loss, err);
    influxql_response_warn(with->response, "%s", err_detail());
}

/* The types that a field may have in a table. */
static unsigned types_of(const struct job_field *field)
{
    return field == NULL ? 0 : field->type == INFLUXQL_TYPE_MIXED ? UINT8_MAX : 1U << field->type;
}

void influxql_plan_check_types(struct influxql_plan *plan)
{
    const unsigned numbers = 1 << FIELD_FLOAT | 1 << FIELD_INT | 1 << FIELD_UINT;

    for (uint32_t i = 0; i < plan->input_count; i++) {
        const struct influxql_input *input = &plan->inputs[i];
        unsigned unseen = input->other_types;

        /* One table of each type is enough as an example. */
        for (uint32_t t = 0; t < plan->table_count && unseen != 0; t++) {
            unsigned types = unseen & types_of(job_schema_field(plan->tables[t], input->name));

            if ((types & ~numbers) != 0)
                warn_of_type(plan->with, input, plan->tables[t]->name, "are left out");
            plan->converts |= (types & numbers) != 0;
            unseen &= ~types;
        }
    }
}

/* Whether a term can have values: in the table that is being looked at, and in any so far. */
struct term_presence {
    bool here, anywhere;
};

static bool can_have_values(const struct influxql_plan *plan, const struct formula_term *term,
                            const struct job_table *table, const struct term_presence *earlier)
{
    if (term->kind == FORMULA_INPUT)
        return influxql_plan_field(&plan->inputs[term->left], table) != NULL;
    return term->kind == FORMULA_CONSTANT || term->type == FIELD_BOOL ||
           (earlier[term->left].here && earlier[term->right].here);
}

enum err influxql_plan_check_operands(struct influxql_plan *plan)
{
    const struct formula *formula = &plan->formula;
    struct term_presence *presence;

    /* With fill(NUMBER), that number stands for the missing operand. */
    if (plan->table_count < 2 || plan->input_count < 2 ||
        plan->clauses->fill == INFLUXQL_FILL_NUMBER)
        return ERR_OK;
    presence = arena_take(&plan->arena, formula->count, sizeof *presence);
    if (presence == NULL)
        return plan->arena.memory->refused;
    for (uint32_t t = 0; t < plan->table_count; t++) {
        for (uint32_t i = 0; i < formula->count; i++) {
            presence[i].here = can_have_values(plan, &formula->terms[i], plan->tables[t], presence);
            presence[i].anywhere |= presence[i].here;
        }
    }
    for (uint32_t i = 0; i < formula->count; i++) {
        const struct formula_term *term = &formula->terms[i];

        if (term->kind == FORMULA_ARITH && !presence[i].anywhere && presence[term->left].anywhere &&
            presence[term->right].anywhere)
            return err_set(ERR_INVALID,
                           "the fields of an expression are in different tables, and InfluxQL "
                           "computes each table by itself: select them as separate columns, or "
                           "join the tables in SQL or PromQL");
    }
    return ERR_OK;
}

/* Only the largest integers change when they are converted. */
static bool has_large_number(const struct points *points, uint32_t first, uint32_t end)
{
    for (uint32_t row = first; row < end; row++) {
        if (points->present[row] &&
            (points->type == FIELD_FLOAT
                 ? fabs(float_from_bits(points->bits[row])) >= 0x1p53
                 : points->type == FIELD_INT && points->bits[row] == (uint64_t)INT64_MAX))
            return true;
    }
    return false;
}

static void check_rounding(const struct influxql_plan *plan, const struct points *values,
                           uint32_t first, uint32_t end)
{
    for (uint32_t i = 0; i < plan->formula.count; i++) {
        const struct formula_term *term = &plan->formula.terms[i];
        const struct influxql_input *input =
            term->kind == FORMULA_INPUT ? &plan->inputs[term->left] : NULL;

        if (input == NULL || input->other_types == 0 || !has_large_number(&values[i], first, end))
            continue;
        for (uint32_t t = 0; t < plan->table_count; t++) {
            const struct job_field *field = influxql_plan_field(input, plan->tables[t]);

            if (field != NULL && field->type != input->type) {
                warn_of_type(plan->with, input, plan->tables[t]->name, "may be rounded or capped");
                return;
            }
        }
    }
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
    const struct job_env *env = plan->with->env;
    struct influxql_run run = {.count = count,
                               .times_ns = times_ns,
                               .zone = plan->windows.zone,
                               .values = values,
                               .terms = plan->terms,
                               .out_max = JOB_PIECE + env->slack,
                               .cells = cells};

    if (plan->converts)
        check_rounding(plan, values, first, count);
    for (uint32_t start = first; first < count && (first == start || !job_is_full(env));)
        first = influxql_response_run(plan->with->response, &run, first);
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
