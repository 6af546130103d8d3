/*
 * influxql_inputs.c - maps the inputs of a SELECT with aggregates to a series load and a join.
 *
 * PROBLEM  The plan says what the user wrote, but a plain aggregate is only count, min, max, sum,
 *          mean, first or last. Some functions need more than one of these, or rows from before
 *          the time range. InfluxDB also has its own rules for which windows each function fills.
 *
 * APPROACH  Each input gets a column in the series set, which says what to load (struct
 *           series_want), and an input of the join, which says how to fill and transform it. Extra
 *           columns follow: first the minimum of each spread(), then the start value of each fill
 *           with a lookback or of the latest windows, then the times that series_unknown.h needs. A
 *           plain aggregate is a request to the shards, and collect.h computes the other columns.
 *
 * EXAMPLE  From 10:00 to 10:03, with GROUP BY time(1m) fill(previous, 1h):
 *
 *     SELECT spread(v), derivative(mean(v))
 *
 *     column   loads   range            purpose
 *     0        max     10:00 - 10:03    input 0, once column 2 has been subtracted
 *     1        mean    09:59 - 10:03    input 1; the derivative at 10:00 needs the window before
 *     2        min     10:00 - 10:03    the other half of the spread
 *     3        last    08:59 - 09:59    the start value of input 1, in case 09:59 is empty
 *
 * INVARIANTS
 *
 * -  Either all inputs are aggregates, or one is a selector and the others are its auxiliary
 *    columns, as in SELECT max(v), host. influxql_check() refuses any other mixture.
 * -  The set has `want_count` columns. Minimums are numbered upward from the last input, and the
 *    other extra columns downward from the last column, and the two never overlap.
 * -  Only a query with windows fills them.
 */
#include "node/query/influxql/plan/influxql_inputs.h"

#include <assert.h>

#include "node/query/core/row_siblings.h"
#include "node/query/influxql/plan/influxql_call.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/query/marker.h"
#include "storage/text/quote.h"

/* The limits of a run, which keep it in the CPU's cache. */
enum { RUN_CELLS = 8192, RUN_ROWS_MAX = 256 };

static_assert((int)INFLUXQL_AGG_LAST == (int)QUERY_LAST, "both list the aggregates alike");

static const enum summary_function collected[] = {
    [INFLUXQL_AGG_COUNT] = SUMMARY_COUNT,
    [INFLUXQL_AGG_SUM] = SUMMARY_SUM,
    [INFLUXQL_AGG_MEAN] = SUMMARY_MEAN,
    [INFLUXQL_AGG_MIN] = SUMMARY_MIN,
    [INFLUXQL_AGG_MAX] = SUMMARY_MAX,
    [INFLUXQL_AGG_FIRST] = SUMMARY_FIRST,
    [INFLUXQL_AGG_LAST] = SUMMARY_LAST,
    [INFLUXQL_AGG_FIRST_TIME] = SUMMARY_FIRST,
    [INFLUXQL_AGG_LAST_TIME] = SUMMARY_LAST,
    [INFLUXQL_AGG_TIME_WEIGHTED_MEAN] = SUMMARY_MEAN,
    [INFLUXQL_AGG_TIME_IN_STATE] = SUMMARY_MEAN,
    [INFLUXQL_AGG_INCREASE] = SUMMARY_INCREASE,
    [INFLUXQL_AGG_DISTINCT] = SUMMARY_DISTINCT,
    [INFLUXQL_AGG_COUNT_DISTINCT] = SUMMARY_COUNT_DISTINCT,
    [INFLUXQL_AGG_MEDIAN] = SUMMARY_MEDIAN,
    [INFLUXQL_AGG_MODE] = SUMMARY_MODE,
    [INFLUXQL_AGG_PERCENTILE] = SUMMARY_PERCENTILE,
    [INFLUXQL_AGG_STDDEV] = SUMMARY_STDDEV,
    [INFLUXQL_AGG_INTEGRAL] = SUMMARY_INTEGRAL,
    [INFLUXQL_AGG_SAMPLE] = SUMMARY_SAMPLE,
    [INFLUXQL_AGG_TOP] = SUMMARY_TOP,
    [INFLUXQL_AGG_BOTTOM] = SUMMARY_BOTTOM,
};

/* ---- What is loaded ---- */

enum summary_function influxql_inputs_function(enum influxql_aggregate aggregate)
{
    return collected[aggregate];
}

static struct collect_name name_of(const struct influxql_input *input)
{
    const char *name = input->is_row ? QUERY_ROW_FIELD : input->name;

    if (!input->is_stale)
        return (struct collect_name){name, input->is_tag, input->type};
    return input->marker.name != NULL ? (struct collect_name){input->marker.name, false, FIELD_BOOL}
                                      : (struct collect_name){name, false, 0};
}

/* The same in one table, which may have another type, or a united field. */
static struct collect_name name_in(const struct influxql_input *input,
                                   const struct job_table *table)
{
    const struct job_field *field = influxql_plan_field(input, table);

    return field != NULL
               ? (struct collect_name){field->name, false, influxql_plan_type(input, table)}
               : name_of(input);
}

static uint32_t table_of(const struct influxql_inputs *inputs, const struct influxql_input *input)
{
    return inputs->sources != NULL ? input->table_at : inputs->table_at;
}

/* Whether floats are cast to integers. Each must then be truncated before it is compared, which
 * shards do not do. */
static bool is_truncated(const struct influxql_input *input, const struct job_field *field)
{
    return field != NULL && field->type == FIELD_FLOAT && input->type != FIELD_FLOAT;
}

/* Extend the plan's time range for an input. Each transform that compares neighbors needs one more
 * window at the start, or at the end with DESC. At most `reach` windows are added. */
static void widen(const struct influxql_plan *plan, const struct influxql_input *input,
                  int64_t reach, int64_t *ret_from_ns, int64_t *ret_to_ns)
{
    bool descending = plan->clauses->descending;
    int64_t count = 0;

    for (uint32_t i = 0; i < input->transform_count && count < reach; i++)
        count += input->transforms[i].kind != TRANSFORM_CUMULATIVE_SUM;
    *ret_from_ns = windows_move(&plan->windows, plan->from_ns, descending ? 0 : -count);
    *ret_to_ns = windows_move(&plan->windows, plan->to_ns, descending ? count : 0);
}

/* The number of extra windows in which rows are read. InfluxDB fills all extra windows, but reads
 * rows in only one, or in as many as the statement's longest moving average has. */
static int64_t reach_of(const struct influxql_plan *plan)
{
    int64_t reach = 1;

    for (uint32_t i = 0; i < plan->input_count; i++) {
        for (uint32_t at = 0; at < plan->inputs[i].transform_count; at++) {
            const struct transform_rule *rule = &plan->inputs[i].transforms[at];

            if (rule->kind == TRANSFORM_MOVING_AVERAGE && rule->argument > reach)
                reach = rule->argument;
        }
    }
    return reach;
}

/* The first column that depends on an input. Terms are in the order of their columns. */
static const char *stored_name(const struct influxql_plan *plan, const struct influxql_input *input)
{
    const struct formula_term *terms = plan->formula.terms;
    uint32_t term = 0, column = 0;

    while (terms[term].kind != FORMULA_INPUT || &plan->inputs[terms[term].left] != input)
        term++;
    while (plan->terms[column] < term)
        column++;
    return plan->columns[column + 1];
}

static void want_input(const struct influxql_plan *plan, const struct influxql_input *input,
                       bool alone, struct series_want *want)
{
    bool stops_at_markers =
        !input->is_stale && (input->weights.on || input->aggregate == INFLUXQL_AGG_INTEGRAL);

    want->own_times = input->aggregate >= INFLUXQL_AGG_SAMPLE ||
                      (alone && plan->windows.every_ns == 0 && influxql_call_selects(input));
    want->has_end = plan->has_end;
    want->rule = (struct collect_rule){.field = name_of(input),
                                       .marker = stops_at_markers ? input->marker.name : NULL,
                                       .weights = input->weights,
                                       .percent = input->percent,
                                       .argument = input->argument,
                                       .groups = plan->groups,
                                       .group_count = plan->group_count};
    if (input->aggregate == INFLUXQL_AGG_INCREASE && plan->with->pin != NULL) {
        want->rule.rollup = plan->with->pin->rollup;
        want->rule.rollup_field = stored_name(plan, input);
    }
}

static bool is_unique_key(const struct influxql_input *selector, const char *name)
{
    const struct influxql_expr *unique = selector->unique;

    for (uint32_t i = 0; i < selector->unique_count; i++, unique = unique->next) {
        if (strcmp(unique->text, name) == 0)
            return true;
    }
    return false;
}

/* Make all other inputs auxiliary columns of this selector. The names that top() or bottom() lists
 * come first. */
static enum err want_aux(struct influxql_inputs *inputs, const struct influxql_input *selector,
                         struct arena *arena, struct series_want *want)
{
    const struct influxql_plan *plan = inputs->plan;
    uint32_t count = plan->input_count - 1, behind = count;
    struct collect_name *names = arena_take(arena, count, sizeof *names);
    uint32_t *columns = arena_take(arena, count, sizeof *columns);

    if (names == NULL || columns == NULL)
        return arena->memory->refused;
    for (uint32_t i = 0; i < plan->input_count; i++) {
        const struct influxql_input *input = &plan->inputs[i];

        if (input != selector) {
            uint32_t at =
                is_unique_key(selector, input->name) ? want->rule.unique_count++ : --behind;

            names[at] = name_of(input);
            columns[at] = i;
        }
    }
    want->rule.aux = inputs->aux = names;
    want->rule.aux_count = count;
    want->aux = columns;
    return ERR_OK;
}

/* Let the shards compute an aggregate if they can. */
static void set_aggregate(struct series_want *want, enum influxql_aggregate aggregate,
                          bool truncated)
{
    bool needs_rows = aggregate > INFLUXQL_AGG_LAST || want->rule.aux_count > 0 ||
                      want->rule.databases != NULL || (want->own_times && truncated);

    want->agg = needs_rows ? QUERY_RAW : (enum query_agg)aggregate;
    want->rule.function = collected[aggregate];
}

/* Whether the input is another result of a plain aggregate, which only shards provide. */
static bool is_other_result(const struct influxql_input *input)
{
    return input->aggregate >= INFLUXQL_AGG_EXACT_SUM && input->aggregate <= INFLUXQL_AGG_LAST_TIME;
}

static void set_other_result(struct series_want *want, enum influxql_aggregate aggregate)
{
    want->result = aggregate == INFLUXQL_AGG_EXACT_SUM ? SERIES_DIGITS : SERIES_TIME;
    want->agg = aggregate == INFLUXQL_AGG_EXACT_SUM    ? QUERY_SUM
                : aggregate == INFLUXQL_AGG_FIRST_TIME ? QUERY_FIRST
                                                       : QUERY_LAST;
}

static enum err check_merged(const struct influxql_plan *plan, const struct influxql_input *input)
{
    for (uint32_t i = 0; i < plan->table_count && is_other_result(input); i++) {
        const struct job_field *field = influxql_plan_field(input, plan->tables[i]);

        if (field != NULL && row_siblings_is_united(field->name))
            return err_set(
                ERR_INVALID,
                "exact_sum(), first_time() and last_time() cannot merge field \"%s\" with "
                "siblings such as NAME_float: name each, or append ::field for it alone",
                quote(slice_from_text(input->name)).text);
        if (influxql_plan_is_merged(plan, i))
            return err_set(ERR_INVALID,
                           "exact_sum(), first_time() and last_time() cannot merge the tables "
                           "\"%.100s\" of several databases or policies: query each by itself",
                           plan->tables[i]->name);
    }
    return ERR_OK;
}

static void aim_want(const struct influxql_inputs *inputs, uint32_t table_at,
                     const struct job_field *field, struct series_want *want)
{
    want->field = field;
    want->source = inputs->sources != NULL ? inputs->sources[table_at] : NULL;
    want->rule.databases = inputs->plan->databases[table_at];
}

static void aim_times(struct influxql_inputs *inputs, uint32_t column, uint32_t table_at,
                      const struct job_field *field, enum influxql_aggregate aggregate)
{
    struct series_want *want = &inputs->wants[column];

    if (column == 0)
        return;
    aim_want(inputs, table_at, field, want);
    set_aggregate(want, aggregate, false);
}

/* The float field that stores the markers, if the shards can return its last value. */
static const struct job_field *probed_field(const struct influxql_plan *plan, uint32_t table_at,
                                            const struct job_field *marker)
{
    const struct job_field *field =
        marker != NULL && plan->databases[table_at] == NULL
            ? job_schema_field(plan->tables[table_at], marker->name + MARKER_PREFIX_SIZE)
            : NULL;

    return field != NULL && field->type == FIELD_FLOAT ? field : NULL;
}

static void aim_unknown(struct influxql_inputs *inputs, uint32_t input_at, uint32_t table_at)
{
    const struct influxql_input *input = &inputs->plan->inputs[input_at];
    const struct job_table *table = inputs->plan->tables[table_at];
    const struct job_field *marker = influxql_plan_marker(input, table);
    const struct job_field *field = marker != NULL ? influxql_plan_field(input, table) : NULL;
    const struct series_unknown *columns = &inputs->unknown[input_at];

    if (columns->readings > 0)
        inputs->wants[columns->readings].rule.field = name_in(input, table);
    if (columns->first_readings > 0)
        inputs->wants[columns->first_readings].rule.field = name_in(input, table);
    aim_times(inputs, columns->markers, table_at, marker, INFLUXQL_AGG_LAST);
    aim_times(inputs, columns->readings, table_at, field, INFLUXQL_AGG_LAST);
    aim_times(inputs, columns->first_markers, table_at, marker, INFLUXQL_AGG_FIRST);
    aim_times(inputs, columns->first_readings, table_at, field, INFLUXQL_AGG_FIRST);
    aim_times(inputs, columns->start_marker, table_at, marker, INFLUXQL_AGG_LAST);
    aim_times(inputs, columns->probe, table_at, probed_field(inputs->plan, table_at, marker),
              INFLUXQL_AGG_LAST);
}

bool influxql_inputs_aim(struct influxql_inputs *inputs, uint32_t table_at)
{
    const struct influxql_plan *plan = inputs->plan;
    struct series_want *minimum = inputs->wants + plan->input_count;
    bool any = false;

    inputs->table_at = table_at;
    for (uint32_t i = 0; i < plan->input_count; i++) {
        const struct influxql_input *input = &plan->inputs[i];
        struct series_want *want = &inputs->wants[i];
        uint32_t start_column = inputs->join.inputs[i].start_column;
        uint32_t at = table_of(inputs, input);
        const struct job_table *table = plan->tables[at];

        aim_want(inputs, at,
                 input->aggregate == INFLUXQL_AGG_NONE ? NULL : influxql_plan_field(input, table),
                 want);
        want->rule.field = name_in(input, table);
        for (uint32_t k = 0; k < want->rule.aux_count; k++)
            inputs->aux[k] = name_in(&plan->inputs[want->aux[k]], table);
        any = any || want->field != NULL;
        aim_unknown(inputs, i, at);
        if (input->aggregate == INFLUXQL_AGG_SPREAD) {
            *minimum = *want;
            set_aggregate(minimum++, INFLUXQL_AGG_MIN, false);
            set_aggregate(want, INFLUXQL_AGG_MAX, false);
        } else if (is_other_result(input)) {
            set_other_result(want, input->aggregate);
        } else {
            set_aggregate(want, input->aggregate, is_truncated(input, want->field));
        }
        if (start_column > 0) {
            struct series_want *start = &inputs->wants[start_column];

            DCHECK(start >= minimum);
            aim_want(inputs, at, want->field, start);
            start->rule.field = want->rule.field;
            set_aggregate(start, INFLUXQL_AGG_LAST, false);
        }
    }
    return any;
}

enum err influxql_inputs_settle(struct influxql_inputs *inputs, struct series_set *set)
{
    enum err err = ERR_OK;

    DCHECK(set->column_count == inputs->want_count);
    for (uint32_t i = 0, minimum = inputs->plan->input_count; i < inputs->plan->input_count; i++) {
        struct influxql_input input = inputs->plan->inputs[i];

        input.type = influxql_plan_type(&input, inputs->plan->tables[table_of(inputs, &input)]);
        inputs->join.inputs[i].fill.type =
            inputs->wants[i].overflowed ? FIELD_FLOAT : influxql_call_type(&input);
        if (input.aggregate == INFLUXQL_AGG_SPREAD && err == ERR_OK)
            err = series_set_subtract(set, i, minimum++, input.type);
        if (inputs->unknown[i].markers > 0 && err == ERR_OK)
            err = series_unknown_find(set, &inputs->unknown[i], &inputs->plan->windows);
    }
    return err;
}

/* ---- What is filled ---- */

static struct fill_rule requested_fill(const struct influxql_clauses *clauses)
{
    static const enum fill_kind kinds[] = {
        [INFLUXQL_FILL_NULL] = FILL_NULL,    [INFLUXQL_FILL_NONE] = FILL_NONE,
        [INFLUXQL_FILL_NUMBER] = FILL_VALUE, [INFLUXQL_FILL_PREVIOUS] = FILL_PREVIOUS,
        [INFLUXQL_FILL_CARRY] = FILL_CARRY,  [INFLUXQL_FILL_LINEAR] = FILL_LINEAR};
    struct fill_rule rule = {.kind = kinds[clauses->fill], .value_type = FIELD_INT};

    if (rule.kind == FILL_VALUE)
        rule.value_type = influxql_call_constant(clauses->fill_value, &rule.value);
    return rule;
}

/* The fill rule of an input, as in InfluxDB. `call` is the input itself or, for an auxiliary
 * column, its selector. */
static struct fill_rule fill_of(const struct influxql_plan *plan,
                                const struct influxql_input *input,
                                const struct influxql_input *call)
{
    struct fill_rule rule = requested_fill(plan->clauses);
    bool counts =
        call->aggregate == INFLUXQL_AGG_COUNT || call->aggregate == INFLUXQL_AGG_COUNT_DISTINCT;

    if (plan->with->pin != NULL || (rule.kind == FILL_NULL && plan->clauses->into != NULL))
        rule.kind = FILL_NONE;
    if (rule.kind == FILL_NULL && counts)
        rule.kind = FILL_VALUE;
    /* Some queries have no windows to fill, and some functions are never filled. Transforms skip
     * nulls, so those need not be generated. */
    if (plan->windows.every_ns == 0 || call->aggregate == INFLUXQL_AGG_DISTINCT ||
        call->aggregate >= INFLUXQL_AGG_INTEGRAL ||
        (rule.kind == FILL_NULL && call->transform_count > 0))
        rule.kind = FILL_NONE;
    if (input != call && rule.kind != FILL_NONE)
        rule.kind = FILL_NULL;
    return rule;
}

/* Whether the aggregate of a window can be replaced by a single value from before the range. */
static bool has_start(const struct influxql_plan *plan, const struct influxql_input *input)
{
    const unsigned levels = 1 << INFLUXQL_AGG_FIRST | 1 << INFLUXQL_AGG_LAST |
                            1 << INFLUXQL_AGG_MIN | 1 << INFLUXQL_AGG_MAX | 1 << INFLUXQL_AGG_MEAN |
                            1 << INFLUXQL_AGG_MEDIAN | 1 << INFLUXQL_AGG_MODE |
                            1 << INFLUXQL_AGG_PERCENTILE;
    int64_t from_ns, to_ns;

    widen(plan, input, INT64_MAX, &from_ns, &to_ns);
    return plan->clauses->fill == INFLUXQL_FILL_CARRY && from_ns != INT64_MIN &&
           (levels >> input->aggregate & 1) != 0;
}

/* Describe the column with the last value before the range of `own`, whose rule has no auxiliary
 * columns yet. */
static struct series_want want_start(const struct influxql_plan *plan,
                                     const struct series_want *own)
{
    int64_t lookback_ns = plan->clauses->lookback_ns, from_ns = plan->from_ns;

    if (plan->clauses->fill == INFLUXQL_FILL_CARRY)
        from_ns =
            lookback_ns == INT64_MAX ? INT64_MIN : windows_shift(own->from_ns, -1, lookback_ns);
    return (struct series_want){
        .from_ns = from_ns, .to_ns = own->from_ns, .rule = own->rule, .ignores_windows = true};
}

/* ---- Where a fill stops ---- */

/* Whether a window can get its value from a later one. */
static bool fills_backward(const struct influxql_clauses *clauses)
{
    return clauses->fill == INFLUXQL_FILL_LINEAR ||
           (clauses->fill == INFLUXQL_FILL_PREVIOUS && clauses->descending);
}

static uint32_t count_unknown_columns(const struct influxql_plan *plan,
                                      const struct influxql_input *input)
{
    enum fill_kind fill = requested_fill(plan->clauses).kind;

    if (input->marker.name == NULL || input->is_stale || plan->windows.every_ns == 0 ||
        (fill != FILL_PREVIOUS && fill != FILL_CARRY && fill != FILL_LINEAR))
        return 0;
    return fills_backward(plan->clauses) || has_start(plan, input) ? 4 : 2;
}

/* Take the column below *column for the times of a field's rows, in the range of `like`. */
static uint32_t want_times(struct influxql_inputs *inputs, uint32_t at,
                           const struct series_want *like, struct collect_name field,
                           enum series_stage stage, uint32_t *column)
{
    const struct influxql_plan *plan = inputs->plan;

    inputs->wants[--*column] = (struct series_want){
        .from_ns = like->from_ns,
        .to_ns = like->to_ns,
        .stage = stage,
        .unknown = &inputs->unknown[at],
        .rule = {.field = field, .groups = plan->groups, .group_count = plan->group_count},
        .own_times = true,
        .ignores_windows = like->ignores_windows};
    return *column;
}

static void want_unknown(struct influxql_inputs *inputs, uint32_t at, uint32_t *column)
{
    const struct influxql_input *input = &inputs->plan->inputs[at];
    const struct collect_name marker = {input->marker.name, false, FIELD_BOOL};
    const struct series_want *own = &inputs->wants[at];
    struct series_unknown *unknown = &inputs->unknown[at];

    unknown->filled = at;
    unknown->is_plain = input->aggregate != INFLUXQL_AGG_NONE && input->transform_count == 0 &&
                        input->aggregate <= INFLUXQL_AGG_LAST;
    unknown->markers = want_times(inputs, at, own, marker, SERIES_MARKERS, column);
    unknown->readings = want_times(inputs, at, own, name_of(input), SERIES_IF_MARKED, column);
    if (fills_backward(inputs->plan->clauses)) {
        unknown->first_markers = want_times(inputs, at, own, marker, SERIES_IF_MARKED, column);
        unknown->first_readings =
            want_times(inputs, at, own, name_of(input), SERIES_IF_MARKED, column);
    }
    unknown->start = inputs->join.inputs[at].start_column;
    if (unknown->start > 0) {
        struct series_want *start = &inputs->wants[unknown->start];

        start->own_times = true;
        unknown->start_marker = want_times(inputs, at, start, marker, SERIES_MARKERS, column);
        unknown->probe = want_times(inputs, at, start, marker, SERIES_PROBES, column);
    }
    inputs->join.inputs[at].unknown_column = unknown->markers;
}

/* ---- The latest windows ---- */

/* Whether every row of the result depends on its own window and later ones alone, and the input has
 * a point in each window in which its field has a value. A sum of integers depends on all windows,
 * since one that overflows makes the others floats. */
static bool needs_no_history(const struct influxql_plan *plan, const struct influxql_input *input)
{
    enum fill_kind fill = fill_of(plan, input, input).kind;

    return (fill == FILL_NULL || fill == FILL_VALUE || fill == FILL_PREVIOUS) &&
           input->aggregate != INFLUXQL_AGG_NONE && input->aggregate <= INFLUXQL_AGG_SPREAD &&
           (input->aggregate != INFLUXQL_AGG_SUM ||
            (input->type == FIELD_FLOAT && input->own_types == 0)) &&
           input->transform_count == 0 && !input->is_row && !input->is_stale &&
           count_unknown_columns(plan, input) == 0;
}

/* With ORDER BY time DESC and a LIMIT, a filled result shows only the latest windows. Of the rows
 * before them, it matters only whether a group has any, which one start value tells. Returns the
 * time from which windows are loaded, or INT64_MIN if all are. */
static int64_t latest_from(const struct influxql_plan *plan)
{
    enum { WINDOWS_MAX = 1 << 20 };
    const struct influxql_clauses *clauses = plan->clauses;
    uint64_t shown = clauses->limit + clauses->offset;
    int64_t every_ns = plan->windows.every_ns, count;

    if (!clauses->descending || clauses->limit == 0 || shown > WINDOWS_MAX || every_ns == 0)
        return INT64_MIN;
    for (const struct influxql_source *source = clauses->sources; source; source = source->next)
        if (source->subquery != NULL)
            return INT64_MIN;
    for (uint32_t i = 0; i < plan->input_count; i++)
        if (!needs_no_history(plan, &plan->inputs[i]))
            return INT64_MIN;
    count = 2 * (int64_t)shown + 1; /* A change of the clocks can double the width of a window. */
    /* The start values take another request, which pays only if it saves most of the range. */
    if (windows_shift(plan->to_ns, -4 * count, every_ns) <= plan->from_ns)
        return INT64_MIN;
    return windows_start(&plan->windows, windows_shift(plan->to_ns, -count, every_ns));
}

/* ---- Limits ---- */

uint64_t influxql_inputs_filled(const struct influxql_inputs *inputs, const struct series *series)
{
    const struct series_join *join = &inputs->join;
    uint64_t most = 0;

    for (uint32_t i = 0; i < join->input_count; i++) {
        const struct fill *fill = &join->inputs[i].fill;
        bool is_started = series != NULL && series_join_start(&join->inputs[i], series) != NULL;
        int64_t from_ns = is_started ? fill->start_ns : fill->from_ns;
        uint64_t count;

        if (fill->rule.kind == FILL_NONE ||
            (series != NULL ? series->columns[i] == NULL && !is_started : from_ns == INT64_MIN))
            continue;
        DCHECK(fill->windows->every_ns > 0);
        if (from_ns == INT64_MIN)
            from_ns = series_set_time(series->columns[i], 0);
        count =
            ((uint64_t)fill->to_ns - (uint64_t)from_ns - 1) / (uint64_t)fill->windows->every_ns + 1;
        if (join->limit > 0 && join->inputs[i].rule_count == 0 &&
            join->limit + join->offset < count)
            count = join->limit + join->offset;
        most = count > most ? count : most;
    }
    return most;
}

/* ---- Setting up ------------------------------------------------------------------------------ */

enum err influxql_inputs_init(struct influxql_inputs *inputs, const struct influxql_plan *plan,
                              struct arena *arena)
{
    const struct influxql_clauses *clauses = plan->clauses;
    uint32_t calls = 0, call_at = 0, capacity = RUN_CELLS / plan->formula.count + 1;
    int64_t reach = reach_of(plan), latest_ns = latest_from(plan);
    enum err err = ERR_OK;

    *inputs = (struct influxql_inputs){.plan = plan, .want_count = plan->input_count};
    for (uint32_t i = 0; i < plan->input_count; i++) {
        if (check_merged(plan, &plan->inputs[i]) != ERR_OK)
            return ERR_INVALID;
        inputs->want_count += plan->inputs[i].aggregate == INFLUXQL_AGG_SPREAD;
        inputs->want_count += has_start(plan, &plan->inputs[i]) || latest_ns != INT64_MIN;
        inputs->want_count += count_unknown_columns(plan, &plan->inputs[i]);
        if (plan->inputs[i].aggregate != INFLUXQL_AGG_NONE) {
            calls++;
            call_at = i;
        }
    }
    DCHECK(calls == 1 || calls == plan->input_count);
    inputs->wants = arena_take(arena, inputs->want_count, sizeof *inputs->wants);
    inputs->unknown = arena_take(arena, plan->input_count, sizeof *inputs->unknown);
    inputs->join = (struct series_join){
        .inputs = arena_take(arena, plan->input_count, sizeof(struct series_input)),
        .input_count = plan->input_count,
        .capacity = capacity < RUN_ROWS_MAX ? capacity : RUN_ROWS_MAX,
        .descending = clauses->descending,
        .offset = clauses->offset,
        .limit = clauses->limit,
        .gaps = requested_fill(clauses),
    };
    if (inputs->wants == NULL || inputs->unknown == NULL || inputs->join.inputs == NULL)
        return arena->memory->refused;
    /* The join closes gaps in the order of reading, which with DESC would carry values back. */
    if (inputs->join.gaps.kind == FILL_CARRY && !clauses->descending)
        inputs->join.gaps.kind = FILL_PREVIOUS;
    for (uint32_t i = 0, column = inputs->want_count; i < plan->input_count; i++) {
        const struct influxql_input *input = &plan->inputs[i];
        struct series_want *want = &inputs->wants[i];
        struct series_input *joined = &inputs->join.inputs[i];

        want_input(plan, input, calls == 1, want);
        widen(plan, input, reach, &want->from_ns, &want->to_ns);
        widen(plan, input, INT64_MAX, &joined->fill.from_ns, &joined->fill.to_ns);
        joined->fill.rule = fill_of(plan, input, calls == 1 ? &plan->inputs[call_at] : input);
        joined->fill.windows = &plan->windows;
        joined->rules = input->transforms;
        joined->rule_count = input->transform_count;
        joined->fill.start_ns = max_i64(joined->fill.from_ns, latest_ns);
        want->from_ns = max_i64(want->from_ns, latest_ns);
        if (has_start(plan, input) || latest_ns != INT64_MIN) {
            joined->start_column = --column;
            inputs->wants[column] = want_start(plan, want);
        }
        if (count_unknown_columns(plan, input) > 0)
            want_unknown(inputs, i, &column);
    }
    if (calls == 1)
        err = want_aux(inputs, &plan->inputs[call_at], arena, &inputs->wants[call_at]);
    return err == ERR_OK ? series_join_init(&inputs->join, arena) : err;
}
