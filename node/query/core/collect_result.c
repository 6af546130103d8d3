#include "node/query/core/collect_result.h"

#include <stdio.h>

enum { CELL_SIZE = sizeof(uint64_t) + 1, ROWS_FIRST = 64 };

static const char WHAT[] = "the results of a function";

static const struct collect_rule *first_rule(const struct collect_result *result)
{
    return result->task->rules[0];
}

static uint32_t column_of(const struct collect_result *result, uint32_t call)
{
    return 1 + first_rule(result)->group_count + call;
}

static enum err charge(struct collect_result *result, uint64_t bytes)
{
    enum err err = job_memory_charge(&result->env->memory, bytes, WHAT);

    if (err == ERR_OK)
        result->request->charged += bytes;
    return err;
}

/* ---- Columns ------------------------------------------------------------------------------- */

static enum err add_column(struct collect_result *result, const char *name, enum column_kind kind,
                           unsigned type)
{
    struct slice text = slice_from_text(name);
    enum err err = charge(result, sizeof(struct column) + text.size + 1);
    uint32_t at;

    if (err != ERR_OK)
        return err;
    return columns_column(&result->request->columns, text, kind, type != 0 ? type : FIELD_FLOAT,
                          &at);
}

unsigned collect_result_type(const struct collect_rule *rule)
{
    switch (rule->function) {
    case SUMMARY_COUNT:
    case SUMMARY_COUNT_DISTINCT:
        return FIELD_INT;
    case SUMMARY_MEAN:
    case SUMMARY_MEDIAN:
    case SUMMARY_STDDEV:
    case SUMMARY_INTEGRAL:
        return FIELD_FLOAT;
    case SUMMARY_INCREASE: /* The summary gives a signed one. */
        return rule->field.type == FIELD_UINT ? FIELD_INT : rule->field.type;
    default:
        return rule->field.type;
    }
}

enum err collect_result_begin(struct collect_result *result)
{
    const struct collect_rule *rule = first_rule(result);
    struct job_memory *memory = &result->env->memory;
    uint32_t count = result->task->rule_count;
    enum err err;

    collect_result_fini(result);
    job_request_clear(result->env, result->request);
    result->group_start = 0;
    result->tags = job_memory_take(memory, rule->group_count, sizeof *result->tags, WHAT);
    if (result->tags == NULL)
        return memory->refused;
    err = add_column(result, "time", COLUMN_TIME, FIELD_INT);
    for (uint32_t i = 0; i < rule->group_count && err == ERR_OK; i++)
        err = add_column(result, rule->groups[i], COLUMN_TAG, FIELD_STRING);
    for (uint32_t i = 0; i < count + rule->aux_count && err == ERR_OK; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "%u", i);
        err = add_column(result, name, COLUMN_FIELD,
                         i < count ? collect_result_type(result->task->rules[i])
                                   : rule->aux[i - count].type);
    }
    return err;
}

void collect_result_fini(struct collect_result *result)
{
    job_memory_free(&result->env->memory, result->tags);
    result->tags = NULL;
}

/* ---- Values -------------------------------------------------------------------------------- */

static enum err add_text(struct collect_result *result, uint32_t at, struct slice text,
                         uint64_t *ret_bits)
{
    struct bytes *all = &result->request->columns.columns[at].text;
    enum err err = charge(result, 2 * text.size); /* The array grows by doubling. */

    if (err != ERR_OK)
        return err;
    bytes_put(all, text.data, text.size);
    if (all->failed || all->size > UINT32_MAX)
        return err_set(ERR_NO_MEMORY, "no memory for %s", WHAT);
    *ret_bits = column_string_make((uint32_t)(all->size - text.size), (uint32_t)text.size);
    return ERR_OK;
}

static enum err set_value(struct collect_result *result, uint32_t at, struct summary_value value)
{
    enum err err =
        value.type == FIELD_STRING ? add_text(result, at, value.text, &value.bits) : ERR_OK;

    if (err == ERR_OK && value.type != 0)
        columns_set(&result->request->columns, at, value.bits);
    return err;
}

/* Give a column of sums and the next sum the same type. Once a sum has overflowed into a float, the
 * earlier ones are converted too. */
static struct summary_value fit_sum(struct columns *columns, uint32_t at, struct summary_value sum)
{
    struct column *column = &columns->columns[at];

    if (sum.type == FIELD_FLOAT && column->type != FIELD_FLOAT) {
        for (uint32_t row = 0; row + 1 < columns->rows; row++)
            column->values[row] = points_cast(column->type, FIELD_FLOAT, column->values[row]);
        column->type = FIELD_FLOAT;
    }
    return (struct summary_value){.type = column->type,
                                  .bits = points_cast(sum.type, column->type, sum.bits)};
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err add_row(struct collect_result *result, int64_t time_ns)
{
    struct columns *columns = &result->request->columns;
    uint64_t more = columns->capacity > 0 ? columns->capacity : ROWS_FIRST;
    enum err err = ERR_OK;

    if (columns->rows == columns->capacity)
        err = charge(result, more * columns->count * CELL_SIZE);
    if (err == ERR_OK)
        err = columns_row(columns);
    if (err != ERR_OK)
        return err;
    columns_set(columns, 0, (uint64_t)time_ns);
    for (uint32_t i = 0; i < first_rule(result)->group_count; i++)
        columns_set(columns, 1 + i, result->tags[i]);
    return ERR_OK;
}

enum err collect_result_add(struct collect_result *result, const struct summary_result *from)
{
    const struct collect_rule *rule = result->task->rules[from->call];
    struct columns *columns = &result->request->columns;
    uint32_t at = column_of(result, from->call);
    bool is_sum = rule->function == SUMMARY_SUM || rule->function == SUMMARY_INCREASE;
    enum err err = ERR_OK;

    if (columns->rows == result->group_start || from->window.start_ns != result->start_ns ||
        summary_plan_has_many_rows(rule->function))
        err = add_row(result, result->task->times ? from->time_ns : from->window.start_ns);
    result->start_ns = from->window.start_ns;
    if (err == ERR_OK)
        err = set_value(result, at, is_sum ? fit_sum(columns, at, from->value) : from->value);
    for (uint32_t i = 0; i < rule->aux_count && err == ERR_OK; i++)
        err = set_value(result, at + 1 + i, from->aux[i]);
    return err;
}

/* ---- Groups -------------------------------------------------------------------------------- */

enum err collect_result_group(struct collect_result *result, const struct order_tags *tags)
{
    const struct collect_rule *rule = first_rule(result);
    enum err err = ERR_OK;

    result->group_start = result->request->columns.rows;
    for (uint32_t i = 0; i < rule->group_count && err == ERR_OK; i++)
        err = add_text(result, 1 + i, order_key_tag(tags, slice_from_text(rule->groups[i])),
                       &result->tags[i]);
    return err;
}

void collect_result_end(struct collect_result *result, bool reverses)
{
    struct columns *columns = &result->request->columns;

    for (uint32_t at = 0; reverses && at < columns->count; at++) {
        struct column *column = &columns->columns[at];

        for (uint32_t a = 0; a < columns->rows / 2; a++) {
            uint32_t b = columns->rows - 1 - a;
            uint64_t bits = column->values[a];
            uint8_t present = column->present[a];

            column->values[a] = column->values[b];
            column->present[a] = column->present[b];
            column->values[b] = bits;
            column->present[b] = present;
        }
    }
}
