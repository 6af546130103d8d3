/* Compares random programs, evaluated by columns at each level of CPU and on bounds, with their
 * evaluation row by row (scan_value.h). The values are those at which the rules of types change. */
#include "storage/scan/scan_expression.h"

#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "storage/aggregate/aggregate_order.h"
#include "storage/base/cpu.h"
#include "storage/codec/column_string.h"
#include "tests/support/seed.h"

/* Two fields of each type, and one that no row has. Their names are "a", "b" and so on. */
enum { ROWS_MAX = 150, FIELDS = 11, TEXTS = 4 };

static const struct scan_limits no_limits;
static const char text[] = "onoffon";
static const uint64_t texts[TEXTS] = {0, 2ull << 32, 3ull << 32 | 2, 2ull << 32 | 5};

static uint64_t chance;
static uint32_t rows;
static uint8_t present[FIELDS][ROWS_MAX];
static uint64_t bits[FIELDS][ROWS_MAX], times[ROWS_MAX];
static const struct slice *names;

static uint32_t below(uint32_t count)
{
    return (uint32_t)seed_below(&chance, count);
}

static uint32_t type_of(uint32_t field)
{
    return field < FIELDS - 1 ? FIELD_FLOAT + field / 2 : 0;
}

static uint64_t any_bits(uint32_t type)
{
    static const double floats[] = {0,      -0.0,    0.5,      -1.5,      2,   0x1p53, 0x1p63,
                                    0x1p64, -0x1p63, INFINITY, -INFINITY, NAN, -NAN};
    static const uint64_t integers[] = {INT64_MAX, 1ull << 63, UINT64_MAX, 1ull << 53};

    if (type == FIELD_FLOAT)
        return float_to_bits(floats[below(sizeof floats / sizeof *floats)]);
    if (type == FIELD_STRING)
        return texts[below(TEXTS)];
    if (type == FIELD_BOOL)
        return below(2);
    return (below(2) == 0 ? integers[below(4)] : 0) + below(4) - 1;
}

static void make_rows(void)
{
    rows = 1 + below(below(2) == 0 ? 3 : ROWS_MAX);
    for (uint32_t field = 0; field < FIELDS - 1; field++) {
        bool is_sparse = below(3) == 0;

        for (uint32_t row = 0; row < rows; row++) {
            present[field][row] = !is_sparse || below(2) == 0;
            bits[field][row] = present[field][row] ? any_bits(type_of(field)) : 0;
            times[row] = (uint64_t)row - 1;
        }
    }
}

/* ---- Programs ------------------------------------------------------------------------------ */

static struct slice text_of(uint64_t string)
{
    return (struct slice){text + column_string_offset(string), column_string_size(string)};
}

static void put_leaf(struct bytes *program, uint32_t type)
{
    char name = (char)('a' + (below(4) == 0 ? below(FIELDS) : 2 * (type - 1) + below(2)));

    if (below(20) == 0)
        row_filter_put(program, ROW_FILTER_TIME);
    else if (below(5) < 3)
        row_filter_put_text(program, ROW_FILTER_FIELD, (struct slice){&name, 1});
    else if (type == FIELD_STRING)
        row_filter_put_text(program, ROW_FILTER_TEXT, text_of(any_bits(type)));
    else
        row_filter_put_bits(program, (enum row_filter_op)(ROW_FILTER_TEXT + type), any_bits(type));
}

static void make_program(struct bytes *program)
{
    uint32_t depth = 0;

    for (uint32_t left = 1 + below(5); left > 0 || depth > 1;) {
        if (depth > 1 && (left == 0 || below(2) == 0)) {
            row_filter_put(program,
                           (enum row_filter_op)(ROW_FILTER_AND + below(below(2) ? 2 : 16)));
            depth--;
        } else {
            uint32_t type = 1 + below(FIELD_STRING);

            put_leaf(program, type);
            if (type == FIELD_STRING && below(2) == 0) {
                row_filter_put_text(program, below(2) ? ROW_FILTER_FINDS : ROW_FILTER_NOT_FINDS,
                                    text_of(texts[2]));
            } else if (below(8) > 0) {
                put_leaf(program, type <= FIELD_UINT ? 1 + below(FIELD_UINT) : type);
                row_filter_put(program,
                               (enum row_filter_op)(ROW_FILTER_EQUAL + below(below(2) ? 6 : 14)));
            }
            depth++;
            left--;
        }
        if (below(12) == 0)
            row_filter_put(program, ROW_FILTER_ABS);
    }
}

/* ---- The model ----------------------------------------------------------------------------- */

static struct scan_vector vector_of(uint32_t field)
{
    if (type_of(field) == 0)
        return scan_vector_constant((struct scan_value){0});
    return (struct scan_vector){SCAN_VECTOR_VALUES, type_of(field), present[field], bits[field],
                                .text = text};
}

static struct scan_value leaf_of(const struct row_filter_step *step, uint32_t row)
{
    struct scan_vector vector;

    if (step->op == ROW_FILTER_TIME)
        return (struct scan_value){.type = FIELD_INT, .bits = times[row]};
    if (step->op == ROW_FILTER_TEXT)
        return (struct scan_value){FIELD_STRING, (uint32_t)step->text.size,
                                   .text = step->text.data};
    if (step->op != ROW_FILTER_FIELD)
        return (struct scan_value){.type = step->op - ROW_FILTER_TEXT, .bits = step->bits};
    vector = vector_of((uint32_t)(step->text.data[0] - 'a'));
    return scan_vector_at(&vector, row);
}

static struct scan_value interpret(const struct bytes *program, uint32_t row)
{
    struct reader reader = reader_on(program->data, program->size);
    struct scan_value stack[ROW_FILTER_DEPTH_MAX] = {0}, *top = stack;
    struct row_filter_step step;

    while (row_filter_next(&reader, &step)) {
        if (row_filter_takes(step.op) == 0) {
            *++top = leaf_of(&step, row);
        } else if (step.op == ROW_FILTER_ABS) {
            *top = scan_value_abs(*top);
        } else if (row_filter_has_pattern(step.op)) { /* Only "off" has three bytes. */
            *top = scan_value_bool(top->type == FIELD_STRING &&
                                   (top->size == 3) == (step.op == ROW_FILTER_FINDS));
        } else {
            top--;
            top[0] = scan_value_join(step.op, top[0], top[1]);
        }
    }
    return *top;
}

static bool is_same(struct scan_value a, struct scan_value b)
{
    if (a.type != b.type)
        return false;
    if (a.type == FIELD_STRING)
        return slice_equal((struct slice){a.text, a.size}, (struct slice){b.text, b.size});
    return a.bits == b.bits || (a.type == FIELD_FLOAT && isnan(a.number) && isnan(b.number));
}

/* ---- Columns and bounds -------------------------------------------------------------------- */

static enum err load(void *arg, uint32_t at, struct scan_vector *ret_vector)
{
    *(uint32_t *)arg += 1;
    if (at == SCAN_EXPRESSION_TIME)
        ret_vector->bits = times;
    else
        *ret_vector = vector_of((uint32_t)(names[at].data[0] - 'a'));
    return ERR_OK;
}

static struct scan_bounds find_bounds(void *arg, uint32_t at)
{
    struct scan_bounds bounds = {FIELD_INT, true, .min = times[0], .max = times[rows - 1]};
    uint32_t field;

    (void)arg;
    if (at == SCAN_EXPRESSION_TIME)
        return bounds;
    field = (uint32_t)(names[at].data[0] - 'a');
    bounds = (struct scan_bounds){.type = type_of(field)};
    for (uint32_t row = 0; row < rows && bounds.type != FIELD_STRING; row++) {
        uint64_t value = bits[field][row];
        bool is_nan = bounds.type == FIELD_FLOAT && aggregate_order_nan(value);

        bounds.may_be_null |= !present[field][row];
        bounds.may_be_nan |= is_nan;
        if (!present[field][row] || is_nan)
            continue;
        if (!bounds.has_extremes ||
            aggregate_order_better(QUERY_MIN, bounds.type, value, bounds.min))
            bounds.min = value;
        if (!bounds.has_extremes ||
            aggregate_order_better(QUERY_MAX, bounds.type, value, bounds.max))
            bounds.max = value;
        bounds.has_extremes = true;
    }
    return bounds;
}

static struct scan_expression *compile(const struct bytes *program)
{
    struct scan_expression *expression;
    uint32_t count;

    cr_assert_eq(scan_expression_new((struct slice){(const char *)program->data, program->size},
                                     &no_limits, &expression),
                 ERR_OK);
    names = scan_expression_fields(expression, &count);
    return expression;
}

/* Returns whether the bounds decide all rows. */
static bool check_rows(struct scan_expression *expression, const struct bytes *program)
{
    enum scan_filter_rows decided;
    struct scan_vector result;
    uint32_t loads = 0;

    if (scan_expression_bound(expression, find_bounds, NULL, &decided) != ERR_OK ||
        scan_expression_run(expression, rows, load, &loads, &result) != ERR_OK)
        cr_assert_fail("%s", err_detail());
    for (uint32_t row = 0; row < rows; row++) {
        struct scan_value expected = interpret(program, row);

        if (!is_same(scan_vector_at(&result, row), expected) ||
            (expected.type == 0 && result.form != SCAN_VECTOR_CONSTANT && result.bits[row] != 0))
            cr_assert_fail("the value of row %u of %u differs", row, rows);
        if (decided == (scan_value_is_true(expected) ? SCAN_FILTER_NONE : SCAN_FILTER_ALL))
            cr_assert_fail("the bounds are wrong about row %u of %u", row, rows);
    }
    return decided != SCAN_FILTER_SOME;
}

Test(scan_expression, columns_and_bounds_agree_with_single_values)
{
    uint32_t decided = 0;

    chance = seed_of_run("scan_expression");
    for (uint32_t i = 0; i < 4000; i++) {
        struct bytes program = {0};
        struct scan_expression *expression;

        if (cpu_use(cpu_level_name((enum cpu_level)(i % (cpu_level_max() + 1u)))) != ERR_OK)
            cr_assert_fail("%s", err_detail());
        make_program(&program);
        expression = compile(&program);
        for (int round = 0; round < 2; round++) {
            make_rows();
            decided += check_rows(expression, &program);
        }
        scan_expression_free(expression);
        bytes_fini(&program);
    }
    cr_assert_gt(decided, 1000);
}

Test(scan_expression, loads_no_field_for_an_operand_that_cannot_matter)
{
    struct bytes program = {0};
    struct scan_expression *expression;
    struct scan_vector result;
    uint32_t loads = 0;

    rows = 2;
    memset(present, 1, sizeof present);
    for (const char *name = "cd"; *name != '\0'; name++) {
        row_filter_put_text(&program, ROW_FILTER_FIELD, (struct slice){name, 1});
        row_filter_put_bits(&program, ROW_FILTER_INT, 5);
        row_filter_put(&program, ROW_FILTER_GREATER);
    }
    row_filter_put(&program, ROW_FILTER_AND);
    expression = compile(&program);
    cr_assert_eq(scan_expression_run(expression, rows, load, &loads, &result), ERR_OK);
    cr_assert_eq(loads, 1);
    bits[2][1] = 6;
    cr_assert_eq(scan_expression_run(expression, rows, load, &loads, &result), ERR_OK);
    cr_assert_eq(loads, 3);
    scan_expression_free(expression);
    bytes_fini(&program);
}
