#include "node/query/influxql/plan/influxql_call.h"

#include <assert.h>
#include <inttypes.h>

#include "storage/base/clk.h"

static const struct function {
    const char *name;
    uint32_t arguments_min, arguments_max;
    enum field_type type_max;          /* It accepts the types up to this one. */
    enum influxql_aggregate aggregate; /* INFLUXQL_AGG_NONE for a transform. */
    enum transform_kind transform;
    bool non_negative;
} functions[] = {
    {"count", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_COUNT},
    {"min", 1, 1, FIELD_BOOL, .aggregate = INFLUXQL_AGG_MIN},
    {"max", 1, 1, FIELD_BOOL, .aggregate = INFLUXQL_AGG_MAX},
    {"sum", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_SUM},
    {"mean", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_MEAN},
    {"first", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_FIRST},
    {"last", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_LAST},
    {"spread", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_SPREAD},
    {"exact_sum", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_EXACT_SUM},
    {"first_time", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_FIRST_TIME},
    {"last_time", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_LAST_TIME},
    {"time_weighted_mean", 1, 2, FIELD_BOOL, .aggregate = INFLUXQL_AGG_TIME_WEIGHTED_MEAN},
    {"time_in_state", 2, 4, FIELD_STRING, .aggregate = INFLUXQL_AGG_TIME_IN_STATE},
    {"increase", 1, 2, FIELD_UINT, .aggregate = INFLUXQL_AGG_INCREASE},
    {"duration", 1, 2, FIELD_BOOL, .aggregate = INFLUXQL_AGG_DURATION}, /* It is given row(). */
    {"distinct", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_DISTINCT},
    {"median", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_MEDIAN},
    {"mode", 1, 1, FIELD_STRING, .aggregate = INFLUXQL_AGG_MODE},
    {"percentile", 2, 2, FIELD_UINT, .aggregate = INFLUXQL_AGG_PERCENTILE},
    {"stddev", 1, 1, FIELD_UINT, .aggregate = INFLUXQL_AGG_STDDEV},
    {"integral", 1, 2, FIELD_UINT, .aggregate = INFLUXQL_AGG_INTEGRAL},
    {"sample", 2, 2, FIELD_STRING, .aggregate = INFLUXQL_AGG_SAMPLE},
    {"top", 2, 2 + QUERY_TAGS_MAX, FIELD_UINT, .aggregate = INFLUXQL_AGG_TOP},
    {"bottom", 2, 2 + QUERY_TAGS_MAX, FIELD_UINT, .aggregate = INFLUXQL_AGG_BOTTOM},
    {"derivative", 1, 2, FIELD_UINT, .transform = TRANSFORM_DERIVATIVE},
    {"non_negative_derivative", 1, 2, FIELD_UINT, .transform = TRANSFORM_DERIVATIVE, true},
    {"difference", 1, 1, FIELD_UINT, .transform = TRANSFORM_DIFFERENCE},
    {"non_negative_difference", 1, 1, FIELD_UINT, .transform = TRANSFORM_DIFFERENCE, true},
    {"moving_average", 2, 2, FIELD_UINT, .transform = TRANSFORM_MOVING_AVERAGE},
    {"cumulative_sum", 1, 1, FIELD_UINT, .transform = TRANSFORM_CUMULATIVE_SUM},
    {"elapsed", 1, 2, FIELD_STRING, .transform = TRANSFORM_ELAPSED},
};

static const struct {
    const char *name, *nearest;
} unsupported[] = {
    {"holt_winters", "moving_average()"},
    {"holt_winters_with_fit", "moving_average()"},
    {"exponential_moving_average", "moving_average()"},
    {"double_exponential_moving_average", "moving_average()"},
    {"triple_exponential_moving_average", "moving_average()"},
    {"kaufmans_adaptive_moving_average", "moving_average()"},
    {"triple_exponential_derivative", "derivative()"},
    {"kaufmans_efficiency_ratio", "difference()"},
    {"chande_momentum_oscillator", "difference()"},
    {"relative_strength_index", "difference()"},
};

static const struct function *find(const char *name)
{
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        if (strcmp(functions[i].name, name) == 0)
            return &functions[i];
    }
    return NULL;
}

/* ---- Constants ---- */

enum arith_op influxql_call_arith(const struct influxql_expr *expr)
{
    static_assert((int)INFLUXQL_BIT_XOR == (int)ARITH_XOR, "both list the operators alike");

    if (expr->kind == INFLUXQL_BINARY && expr->op <= INFLUXQL_BIT_XOR)
        return (enum arith_op)expr->op;
    return expr->kind == INFLUXQL_CALL ? arith_find(expr->text) : ARITH_OP_END;
}

unsigned influxql_call_constant(const struct influxql_expr *expr, uint64_t *bits)
{
    static const unsigned types[] = {
        [INFLUXQL_INTEGER] = FIELD_INT,  [INFLUXQL_UNSIGNED] = FIELD_UINT,
        [INFLUXQL_NUMBER] = FIELD_FLOAT, [INFLUXQL_DURATION] = INFLUXQL_TYPE_DURATION,
        [INFLUXQL_BOOLEAN] = FIELD_BOOL, [INFLUXQL_TEXT] = FIELD_STRING};
    enum arith_op op = influxql_call_arith(expr);
    uint8_t present = 1;
    struct points x = {.bits = bits, .present = &present}, y;
    uint64_t other;

    *bits = expr->bits;
    if (expr->kind <= INFLUXQL_TEXT)
        return types[expr->kind];
    if (op == ARITH_OP_END || expr->count != (op < ARITH_ABS ? 2 : 1))
        return 0;
    x.type = influxql_call_constant(expr->first, bits);
    y = x;
    if (x.type != 0 && op < ARITH_ABS) {
        y.type = influxql_call_constant(expr->first->next, &other);
        y.bits = &other;
    }
    if (y.type == 0)
        return 0;
    if (x.type == INFLUXQL_TYPE_DURATION || y.type == INFLUXQL_TYPE_DURATION)
        return influxql_time_of(expr, 0, NULL, (int64_t *)bits) == ERR_OK ? INFLUXQL_TYPE_DURATION
                                                                          : 0;
    arith_run(op, &x, &y, 1, &x);
    return present == POINTS_OVERFLOW ? 0 : points_type(x.type, present);
}

/* ---- Arguments ---- */

enum err influxql_call_count(const struct influxql_expr *call, uint32_t min, uint32_t max)
{
    if (call->count >= min && call->count <= max)
        return ERR_OK;
    if (min == max)
        return err_set(ERR_INVALID, "invalid number of arguments for %s, expected %u, got %u",
                       call->text, min, call->count);
    return err_set(
        ERR_INVALID,
        "invalid number of arguments for %s, expected at least %u but no more than %u, got %u",
        call->text, min, max, call->count);
}

static enum err read_unit(const struct influxql_expr *call, int64_t default_ns, int64_t *unit_ns)
{
    const struct influxql_expr *unit = call->first->next;
    uint64_t bits = (uint64_t)default_ns;

    if (unit != NULL && influxql_call_constant(unit, &bits) != INFLUXQL_TYPE_DURATION)
        return err_set(ERR_INVALID, "second argument to %s must be a duration, got %s", call->text,
                       influxql_tree_show(unit).text);
    *unit_ns = (int64_t)bits;
    if (unit != NULL && *unit_ns <= 0)
        return err_set(ERR_INVALID, "duration argument must be positive, got %s",
                       influxql_tree_show(unit).text);
    return ERR_OK;
}

/* Read the time unit of a transform. With a unit of months, which is the default for a derivative
 * over calendar windows, all months count as equally long. */
static enum err read_span_unit(const struct influxql_expr *call, const struct windows *windows,
                               struct transform_rule *rule)
{
    const struct influxql_expr *unit = call->first->next;
    int64_t default_ns = windows->every_ns > 0 ? windows->every_ns : NS_PER_S;

    if (unit == NULL && windows->months > 0 && rule->kind == TRANSFORM_DERIVATIVE)
        rule->grain_ns = MONTHS_AVERAGE_NS;
    if (unit == NULL || unit->kind != INFLUXQL_MONTHS)
        return read_unit(call, rule->kind == TRANSFORM_ELAPSED ? 1 : default_ns, &rule->argument);
    if (windows->months == 0 || unit->integer <= 0)
        return err_set(ERR_INVALID,
                       "a unit of months in %s() must be positive and needs calendar windows, such "
                       "as GROUP BY time(1mo)",
                       call->text);
    rule->grain_ns = MONTHS_AVERAGE_NS;
    rule->argument = unit->integer * MONTHS_AVERAGE_NS;
    return ERR_OK;
}

static enum err read_sample(const struct influxql_expr *argument, int64_t *count)
{
    if (influxql_call_constant(argument, (uint64_t *)count) != FIELD_INT)
        return err_set(ERR_INVALID, "expected integer argument in sample()");
    if (*count < 1) /* This is InfluxDB's wording, although it accepts 1. */
        return err_set(ERR_INVALID, "sample window must be greater than 1, got %" PRId64, *count);
    return ERR_OK;
}

static enum err read_averaged(const struct influxql_expr *argument, int64_t *count)
{
    if (influxql_call_constant(argument, (uint64_t *)count) != FIELD_INT)
        return err_set(ERR_INVALID, "second argument for moving_average must be an integer, got %s",
                       influxql_tree_show(argument).text);
    if (*count <= 1)
        return err_set(ERR_INVALID, "moving_average window must be greater than 1, got %" PRId64,
                       *count);
    if (*count > INFLUXQL_AVERAGED_MAX)
        return err_set(ERR_LIMIT,
                       "moving_average window of %" PRId64 " points exceeds the limit of %d",
                       *count, INFLUXQL_AVERAGED_MAX);
    return ERR_OK;
}

static enum err read_top(const struct influxql_expr *call, struct influxql_input *input)
{
    const struct influxql_expr *argument = call->first->next;

    input->unique = argument;
    input->unique_count = call->count - 2;
    for (; argument->next != NULL; argument = argument->next) {
        if (argument->kind != INFLUXQL_NAME || argument->cast >= INFLUXQL_CAST_ROW)
            return err_set(ERR_INVALID, "only fields or tags are allowed in %s(), found %s",
                           call->text, influxql_tree_show(argument).text);
    }
    if (influxql_call_constant(argument, (uint64_t *)&input->argument) != FIELD_INT)
        return err_set(ERR_INVALID, "expected integer as last argument in %s(), found %s",
                       call->text, influxql_tree_show(argument).text);
    if (input->argument < 1)
        return err_set(ERR_INVALID, "limit (%" PRId64 ") in %s function must be at least 1",
                       input->argument, call->text);
    if (call->first->kind != INFLUXQL_NAME)
        return err_set(ERR_INVALID, "expected first argument to be a field in %s(), found %s",
                       call->text, influxql_tree_show(call->first).text);
    return ERR_OK;
}

enum err influxql_call_duration(const struct influxql_expr *call,
                                const struct influxql_expr *argument, const char *what,
                                int64_t *ret_ns)
{
    uint64_t bits;

    if (argument == NULL)
        return ERR_OK;
    if (influxql_call_constant(argument, &bits) != INFLUXQL_TYPE_DURATION || (int64_t)bits <= 0)
        return err_set(ERR_INVALID, "the %s of %s() must be a positive duration, got %s", what,
                       call->text, influxql_tree_show(argument).text);
    *ret_ns = (int64_t)bits;
    return ERR_OK;
}

static enum err read_state(const struct influxql_expr *call, struct influxql_input *input)
{
    const struct influxql_expr *state = call->first->next, *unit = state->next;
    struct scan_value *value = &input->weights.state;
    enum err err;

    if (influxql_check_is_wild(call->first))
        return err_set(ERR_INVALID, "expected field argument in time_in_state()");
    value->type = influxql_call_constant(state, &value->bits);
    if (value->type == 0 || value->type == INFLUXQL_TYPE_DURATION ||
        (value->type == FIELD_STRING && state->kind != INFLUXQL_TEXT))
        return err_set(ERR_INVALID,
                       "the state of time_in_state() must be a number, a boolean or a string in "
                       "single quotes, got %s",
                       influxql_tree_show(state).text);
    if (value->type == FIELD_STRING) {
        value->text = state->text;
        value->size = (uint32_t)strlen(state->text);
    }
    input->argument = NS_PER_S;
    err = influxql_call_duration(call, unit, "unit", &input->argument);
    if (err != ERR_OK || unit == NULL)
        return err;
    return influxql_call_duration(call, unit->next, "maximum age", &input->weights.max_age_ns);
}

static enum err read_modulus(const struct influxql_expr *argument, int64_t *ret_bits)
{
    uint64_t bits = 0;
    unsigned type = argument != NULL ? influxql_call_constant(argument, &bits) : FIELD_FLOAT;
    uint64_t modulus = points_cast(type, FIELD_FLOAT, bits);

    if (argument != NULL && (!field_type_is_number(type) ||
                             !summary_plan_is_modulus(FIELD_FLOAT, float_from_bits(modulus))))
        return err_set(ERR_INVALID,
                       "the modulus of increase() must be the number at which the counter rolls "
                       "over to 0, such as 65536, got %s",
                       influxql_tree_show(argument).text);
    *ret_bits = (int64_t)modulus;
    return ERR_OK;
}

static enum err read_aggregate(const struct influxql_expr *call, struct influxql_input *input)
{
    uint64_t bits;
    unsigned type;

    input->weights.on = input->aggregate == INFLUXQL_AGG_TIME_WEIGHTED_MEAN ||
                        input->aggregate == INFLUXQL_AGG_TIME_IN_STATE;
    if (input->aggregate == INFLUXQL_AGG_TIME_WEIGHTED_MEAN)
        return influxql_call_duration(call, call->first->next, "maximum age",
                                      &input->weights.max_age_ns);
    if (input->aggregate == INFLUXQL_AGG_TIME_IN_STATE)
        return read_state(call, input);
    if (input->aggregate == INFLUXQL_AGG_DURATION) {
        input->argument = NS_PER_S;
        return influxql_call_duration(call, call->first->next, "unit", &input->argument);
    }
    if (input->aggregate == INFLUXQL_AGG_INCREASE)
        return read_modulus(call->first->next, &input->argument);
    if (input->aggregate >= INFLUXQL_AGG_TOP)
        return read_top(call, input);
    if (input->aggregate == INFLUXQL_AGG_SAMPLE)
        return read_sample(call->first->next, &input->argument);
    if (input->aggregate == INFLUXQL_AGG_INTEGRAL)
        return read_unit(call, NS_PER_S, &input->argument);
    if (input->aggregate == INFLUXQL_AGG_DISTINCT && call->first->kind != INFLUXQL_NAME)
        return err_set(ERR_INVALID, "expected field argument in distinct()");
    if (input->aggregate != INFLUXQL_AGG_PERCENTILE)
        return ERR_OK;
    type = influxql_call_constant(call->first->next, &bits);
    input->percent = points_number(type, bits);
    return field_type_is_number(type)
               ? ERR_OK
               : err_set(ERR_INVALID, "expected float argument in percentile()");
}

static enum err read_transform(const struct influxql_expr *call, const struct function *function,
                               const struct windows *windows, struct influxql_input *input)
{
    struct transform_rule *rule = input->transforms;
    int64_t every_ns = windows->every_ns;
    enum err err;

    if (input->transform_count == INFLUXQL_TRANSFORMS_MAX)
        return err_set(ERR_LIMIT,
                       "nesting of functions such as %s() exceeds the limit of %d levels",
                       call->text, INFLUXQL_TRANSFORMS_MAX);
    memmove(rule + 1, rule, input->transform_count++ * sizeof *rule);
    *rule = (struct transform_rule){.kind = function->transform,
                                    .non_negative = function->non_negative};
    err = rule->kind == TRANSFORM_MOVING_AVERAGE ? read_averaged(call->first->next, &rule->argument)
                                                 : read_span_unit(call, windows, rule);
    if (err != ERR_OK || (call->first->kind == INFLUXQL_CALL) == (every_ns > 0))
        return err;
    if (every_ns == 0)
        return err_set(ERR_INVALID, "%s aggregate requires a GROUP BY interval", call->text);
    return err_set(ERR_INVALID, "aggregate function required inside the call to %s", call->text);
}

static enum err refuse(const char *name)
{
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++) {
        if (strcmp(unsupported[i].name, name) == 0)
            return err_set(ERR_INVALID, "%s() is not supported: the closest alternative is %s",
                           name, unsupported[i].nearest);
    }
    if (arith_find(name) != ARITH_OP_END)
        return err_set(ERR_INVALID, "unsupported call: %s", name);
    return err_set(ERR_INVALID, "undefined function %.100s()", name);
}

enum err influxql_call_read(const struct influxql_expr *call, const struct windows *windows,
                            struct influxql_input *input, const struct influxql_expr **ret_inner)
{
    const struct function *function = find(call->text);
    const struct influxql_expr *first = call->first;
    enum err err;

    if (function == NULL)
        return refuse(call->text);
    input->aggregate = function->aggregate;
    if (input->aggregate == INFLUXQL_AGG_DURATION && call->count > function->arguments_max)
        return err_set(ERR_INVALID, "duration() takes only a unit, as in duration(1m)");
    err = influxql_call_count(call, function->arguments_min, function->arguments_max);
    if (err == ERR_OK)
        err = input->aggregate ? read_aggregate(call, input)
                               : read_transform(call, function, windows, input);
    if (err != ERR_OK)
        return err;
    if (first->kind == INFLUXQL_CALL && input->aggregate == INFLUXQL_AGG_NONE)
        return influxql_call_read(first, windows, input, ret_inner);
    if (first->kind == INFLUXQL_CALL && input->aggregate == INFLUXQL_AGG_COUNT &&
        strcmp(first->text, "distinct") == 0) {
        err = influxql_call_read(first, windows, input, ret_inner);
        input->aggregate = INFLUXQL_AGG_COUNT_DISTINCT;
        return err;
    }
    if (first->kind != INFLUXQL_NAME && first->kind != INFLUXQL_WILDCARD &&
        first->kind != INFLUXQL_PATTERN)
        return err_set(ERR_INVALID, "expected field argument in %s()", call->text);
    *ret_inner = call;
    return ERR_OK;
}

/* ---- Types ---- */

bool influxql_call_takes(const char *name, unsigned type)
{
    const struct function *function = find(name);

    if (function != NULL && function->aggregate == INFLUXQL_AGG_EXACT_SUM && type == FIELD_FLOAT)
        return false;
    return type <= (function ? function->type_max : FIELD_UINT);
}

bool influxql_call_selects(const struct influxql_input *input)
{
    const unsigned selectors = 1 << INFLUXQL_AGG_MIN | 1 << INFLUXQL_AGG_MAX |
                               1 << INFLUXQL_AGG_FIRST | 1 << INFLUXQL_AGG_LAST |
                               1 << INFLUXQL_AGG_PERCENTILE | 1 << INFLUXQL_AGG_TOP |
                               1 << INFLUXQL_AGG_BOTTOM | 1 << INFLUXQL_AGG_SAMPLE;

    return input->transform_count == 0 && (selectors >> input->aggregate & 1) != 0;
}

unsigned influxql_call_type(const struct influxql_input *input)
{
    const unsigned floats = 1 << INFLUXQL_AGG_MEAN | 1 << INFLUXQL_AGG_MEDIAN |
                            1 << INFLUXQL_AGG_STDDEV | 1 << INFLUXQL_AGG_INTEGRAL |
                            1 << INFLUXQL_AGG_DURATION;
    const unsigned integers = 1 << INFLUXQL_AGG_COUNT | 1 << INFLUXQL_AGG_COUNT_DISTINCT |
                              1 << INFLUXQL_AGG_FIRST_TIME | 1 << INFLUXQL_AGG_LAST_TIME;

    if ((integers >> input->aggregate & 1) != 0)
        return FIELD_INT;
    if (input->aggregate == INFLUXQL_AGG_EXACT_SUM)
        return FIELD_STRING;
    if (input->aggregate == INFLUXQL_AGG_INCREASE && input->type == FIELD_UINT)
        return FIELD_INT;
    return input->weights.on || (floats >> input->aggregate & 1) != 0 ? FIELD_FLOAT : input->type;
}

/* ---- Counters ---- */

/* The first name in a condition that is a field of the table other than `own`, or NULL. */
static const char *find_other_field(const struct influxql_expr *expr, const struct job_table *table,
                                    const char *own)
{
    const char *name = NULL;

    if (expr->kind == INFLUXQL_NAME && strcmp(expr->text, own) != 0 &&
        influxql_where_has_field(expr, table))
        return expr->text;
    for (expr = expr->first; expr != NULL && name == NULL; expr = expr->next)
        name = find_other_field(expr, table, own);
    return name;
}

enum err influxql_call_check_counter(const struct influxql_plan *plan,
                                     const struct influxql_input *input)
{
    double modulus = float_from_bits((uint64_t)input->argument);

    if (input->argument != 0 && input->type != 0 && !summary_plan_is_modulus(input->type, modulus))
        return err_set(ERR_INVALID,
                       "the modulus of increase() must be a whole number, because %.100s is an "
                       "integer field, got %g",
                       input->name, modulus);
    /* What was counted during the rows that a condition hides would go to the next row. */
    for (uint32_t i = 0; plan->where.rest != NULL && i < plan->table_count; i++) {
        const char *other = find_other_field(plan->where.rest, plan->tables[i], input->name);

        if (other != NULL)
            return err_set(ERR_INVALID,
                           "increase(%.50s) cannot have a condition on the field %.50s, since the "
                           "counter also counts in the rows that it hides: use GROUP BY run(%.50s)",
                           input->name, other, other);
    }
    return ERR_OK;
}
