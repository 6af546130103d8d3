#include "storage/scan/scan_vector.h"

#include <math.h>
#include <string.h>

#include "storage/aggregate/aggregate_order.h"
#include "storage/base/check.h"
#include "storage/codec/column_string.h"
#include "storage/query/exact.h"

static bool is_number(uint32_t type)
{
    return type == FIELD_FLOAT || type == FIELD_INT || type == FIELD_UINT;
}

static struct scan_vector values_in(const struct scan_vector_buffer *buffer, uint32_t type)
{
    return (struct scan_vector){SCAN_VECTOR_VALUES, type, buffer->present, .bits = buffer->bits};
}

/* ---- Forms --------------------------------------------------------------------------------- */

struct scan_value scan_vector_at(const struct scan_vector *vector, uint32_t row)
{
    uint64_t bits;

    if (vector->form == SCAN_VECTOR_CONSTANT)
        return vector->constant;
    if (vector->form == SCAN_VECTOR_MASK)
        return scan_value_bool(vector->present[row]);
    if (vector->present[row] == 0)
        return (struct scan_value){0};
    bits = vector->bits[row];
    if (vector->form == SCAN_VECTOR_MIXED)
        return (struct scan_value){.type = vector->present[row], .bits = bits};
    if (vector->type != FIELD_STRING)
        return (struct scan_value){.type = vector->type, .bits = bits};
    return (struct scan_value){FIELD_STRING, column_string_size(bits),
                               .text = vector->text + column_string_offset(bits)};
}

const uint8_t *scan_vector_truth(const struct scan_vector *vector, uint32_t rows, uint8_t *buffer)
{
    static const struct scan_interval truth = {.type = FIELD_BOOL, .low = 1, .high = 1};

    if (vector->form == SCAN_VECTOR_MASK)
        return vector->present;
    if (vector->form == SCAN_VECTOR_VALUES && vector->type == FIELD_BOOL)
        scan_simd()->find_within(&truth, vector->bits, vector->present, rows, buffer);
    else
        memset(buffer, vector->form == SCAN_VECTOR_CONSTANT && scan_value_is_true(vector->constant),
               rows);
    return buffer;
}

/* Describe a buffer whose `present` has the type of each row. `types` has a bit for each type. */
static struct scan_vector settle_types(struct scan_vector_buffer *buffer, uint32_t rows,
                                       uint32_t types)
{
    types &= ~1u;
    if (types == 0)
        return scan_vector_constant((struct scan_value){0});
    if ((types & (types - 1)) != 0)
        return (struct scan_vector){SCAN_VECTOR_MIXED, 0, buffer->present, .bits = buffer->bits};
    for (uint32_t row = 0; row < rows; row++)
        buffer->present[row] = buffer->present[row] != 0;
    return values_in(buffer, (uint32_t)__builtin_ctz(types));
}

/* ---- Intervals ----------------------------------------------------------------------------- */

/* The inverse of aggregate_order(). */
static struct scan_value value_of_key(uint32_t type, uint64_t key)
{
    const uint64_t sign = UINT64_C(1) << 63;
    uint64_t flip = type == FIELD_FLOAT || type == FIELD_INT ? sign : 0;

    if (type == FIELD_FLOAT && (key & sign) == 0)
        flip = UINT64_MAX;
    return (struct scan_value){.type = type, .bits = key ^ flip};
}

static bool holds_at(const struct scan_comparison *comparison, enum row_filter_op op, uint64_t key)
{
    return scan_value_is_true(
        scan_value_join(op, value_of_key(comparison->interval.type, key), comparison->constant));
}

/* Move *edge toward `far` until `op` holds. Once it holds, it does so up to `far`, even where
 * integers are rounded to floats. Bisection thus needs no rules of its own for any pair of types.
 * False: it never holds. */
static bool move_edge(const struct scan_comparison *comparison, enum row_filter_op op,
                      uint64_t *edge, uint64_t far)
{
    if (!holds_at(comparison, op, far))
        return false;
    while (*edge != far) {
        bool rises = *edge < far;
        uint64_t middle = rises ? *edge + (far - *edge) / 2 : *edge - (*edge - far) / 2;

        if (holds_at(comparison, op, middle))
            far = middle;
        else
            *edge = rises ? middle + 1 : middle - 1;
    }
    return true;
}

static void find_interval(struct scan_comparison *comparison)
{
    struct scan_interval *interval = &comparison->interval;
    enum row_filter_op op = comparison->op;
    bool is_point = op <= ROW_FILTER_NOT_EQUAL, found = true;

    interval->low = 0;
    interval->high = UINT64_MAX;
    if (interval->type == FIELD_FLOAT) { /* NaNs are beyond the infinities. */
        interval->low = aggregate_order(FIELD_FLOAT, float_to_bits(-(double)INFINITY));
        interval->high = aggregate_order(FIELD_FLOAT, float_to_bits((double)INFINITY));
    }
    interval->is_inverted = op == ROW_FILTER_NOT_EQUAL;
    if (is_point || op >= ROW_FILTER_GREATER)
        found = move_edge(comparison, is_point ? ROW_FILTER_GREATER_EQUAL : op, &interval->low,
                          interval->high);
    if (found && op < ROW_FILTER_GREATER)
        found = move_edge(comparison, is_point ? ROW_FILTER_LESS_EQUAL : op, &interval->high,
                          interval->low);
    if (!found) /* The empty interval is the inverse of the full one. */
        *interval = (struct scan_interval){interval->type, !interval->is_inverted, 0, UINT64_MAX};
}

const struct scan_interval *scan_vector_interval(struct scan_comparison *comparison,
                                                 enum row_filter_op op, uint32_t type,
                                                 struct scan_value constant)
{
    if (type == FIELD_BOOL && constant.type == FIELD_BOOL && op <= ROW_FILTER_NOT_EQUAL)
        type = constant.type = FIELD_UINT;
    if (!row_filter_compares(op) || !is_number(type) || !is_number(constant.type))
        return NULL;
    if (comparison->interval.type != type || comparison->op != op ||
        comparison->constant.type != constant.type || comparison->constant.bits != constant.bits) {
        *comparison = (struct scan_comparison){op, constant, {.type = type}};
        find_interval(comparison);
    }
    return &comparison->interval;
}

/* ---- Operators ----------------------------------------------------------------------------- */

struct scan_vector scan_vector_abs(const struct scan_vector *vector, uint32_t rows,
                                   struct scan_vector_buffer *buffer)
{
    uint32_t types = 0;

    if (vector->form == SCAN_VECTOR_CONSTANT)
        return scan_vector_constant(scan_value_abs(vector->constant));
    if (vector->type == FIELD_FLOAT ||
        (vector->type == FIELD_INT &&
         !exact_any_overflows(ROW_FILTER_ABS, vector->bits, vector->bits, rows))) {
        const uint64_t *bits = vector->bits;

        for (uint32_t row = 0; row < rows && vector->type == FIELD_FLOAT; row++)
            buffer->bits[row] = bits[row] << 1 >> 1;
        for (uint32_t row = 0; row < rows && vector->type == FIELD_INT; row++)
            buffer->bits[row] = (int64_t)bits[row] < 0 ? 0 - bits[row] : bits[row];
        memcpy(buffer->present, vector->present, rows);
        return values_in(buffer, vector->type);
    }
    for (uint32_t row = 0; row < rows; row++) {
        struct scan_value value = scan_value_abs(scan_vector_at(vector, row));

        buffer->bits[row] = value.bits;
        buffer->present[row] = (uint8_t)value.type;
        types |= 1u << value.type;
    }
    return settle_types(buffer, rows, types);
}

/* This works for all operators, forms and types. */
static struct scan_vector join_each(enum row_filter_op op, const struct scan_vector *a,
                                    const struct scan_vector *b, uint32_t rows,
                                    struct scan_vector_buffer *buffer)
{
    uint32_t types = 0;

    for (uint32_t row = 0; row < rows; row++) {
        struct scan_value value =
            scan_value_join(op, scan_vector_at(a, row), scan_vector_at(b, row));

        buffer->bits[row] = value.bits;
        buffer->present[row] = (uint8_t)value.type;
        types |= 1u << value.type;
    }
    return settle_types(buffer, rows, types);
}

static struct scan_vector join_truths(enum row_filter_op op, const struct scan_vector *a,
                                      const struct scan_vector *b, uint32_t rows, uint8_t *mask)
{
    uint8_t left[SCAN_VECTOR_ROWS], right[SCAN_VECTOR_ROWS];

    scan_simd()->join_masks(op, scan_vector_truth(a, rows, left), scan_vector_truth(b, rows, right),
                            rows, mask);
    return scan_vector_mask(mask);
}

/* Equal strings of a dictionary have equal bits, so a repeated one is not compared again. */
static void compare_text(bool wants_equal, const struct scan_vector *strings,
                         struct scan_value text, uint32_t rows, uint8_t *ret_mask)
{
    uint64_t known = UINT64_MAX;
    bool is_equal = false;

    for (uint32_t row = 0; row < rows; row++) {
        uint64_t bits = strings->bits[row];
        bool fits = column_string_size(bits) == text.size;

        if (fits && bits != known) {
            known = bits;
            is_equal = text.size == 0 || memcmp(strings->text + column_string_offset(bits),
                                                text.text, text.size) == 0;
        }
        ret_mask[row] = strings->present[row] & ((fits & is_equal) == wants_equal);
    }
}

/* False: there is no loop for these types. */
static bool compare_with(enum row_filter_op op, const struct scan_vector *values,
                         struct scan_value constant, uint32_t rows,
                         struct scan_comparison *comparison, uint8_t *ret_mask)
{
    const struct scan_interval *interval;

    if (values->form != SCAN_VECTOR_VALUES)
        return false;
    if (values->type == FIELD_STRING && constant.type == FIELD_STRING &&
        op <= ROW_FILTER_NOT_EQUAL) {
        compare_text(op == ROW_FILTER_EQUAL, values, constant, rows, ret_mask);
        return true;
    }
    interval = scan_vector_interval(comparison, op, values->type, constant);
    if (interval != NULL)
        scan_simd()->find_within(interval, values->bits, values->present, rows, ret_mask);
    return interval != NULL;
}

/* The type to which a loop converts both operands. 0: there is no loop for them. */
static uint32_t common_type(enum row_filter_op op, uint32_t a, uint32_t b)
{
    bool has_sign = a == FIELD_INT && b == FIELD_INT;

    if (!is_number(a) || !is_number(b))
        return 0;
    if (a == FIELD_FLOAT || b == FIELD_FLOAT || (has_sign && op == ROW_FILTER_DIVIDE))
        return op < ROW_FILTER_MODULO ? FIELD_FLOAT : 0;
    if (has_sign)
        return FIELD_INT;
    return op >= ROW_FILTER_BIT_AND || (a == b && row_filter_compares(op)) ? FIELD_UINT : 0;
}

static const uint64_t *bits_as(uint32_t type, const struct scan_vector *numbers, uint32_t rows,
                               uint64_t *buffer)
{
    const struct scan_simd *simd = scan_simd();
    bool converts = type == FIELD_FLOAT && numbers->type != FIELD_FLOAT;

    if (numbers->form == SCAN_VECTOR_CONSTANT) {
        uint64_t bits = numbers->constant.bits;

        if (converts)
            simd->to_floats(numbers->type, &numbers->constant.bits, 1, &bits);
        simd->fill(bits, rows, buffer);
    } else if (converts) {
        simd->to_floats(numbers->type, numbers->bits, rows, buffer);
    } else {
        return numbers->bits;
    }
    return buffer;
}

static void drop_zero_divisors(uint32_t type, const uint64_t *restrict divisors, uint32_t rows,
                               uint8_t *restrict present)
{
    const unsigned sign_bits = type == FIELD_FLOAT; /* -0.0 is zero too. */

    for (uint32_t i = 0; i < rows; i++)
        present[i] = divisors[i] << sign_bits != 0 ? present[i] : 0;
}

/* At least one operand is not constant. */
static struct scan_vector join_numbers(enum row_filter_op op, uint32_t type,
                                       const struct scan_vector *a, const struct scan_vector *b,
                                       uint32_t rows, struct scan_vector_buffer *buffer)
{
    const struct scan_simd *simd = scan_simd();
    uint64_t left[SCAN_VECTOR_ROWS], right[SCAN_VECTOR_ROWS];
    uint8_t both[SCAN_VECTOR_ROWS];
    const uint64_t *x = bits_as(type, a, rows, left), *y = bits_as(type, b, rows, right);

    if (type == FIELD_INT && exact_any_overflows(op, x, y, rows))
        return join_each(op, a, b, rows, buffer);
    simd->join_masks(ROW_FILTER_AND, (a->form == SCAN_VECTOR_CONSTANT ? b : a)->present,
                     (b->form == SCAN_VECTOR_CONSTANT ? a : b)->present, rows,
                     row_filter_compares(op) ? both : buffer->present);
    if (row_filter_compares(op)) {
        simd->compare(op, type, x, y, both, rows, buffer->present);
        return scan_vector_mask(buffer->present);
    }
    (type == FIELD_FLOAT ? simd->join_floats : simd->join_integers)(op, x, y, rows, buffer->bits);
    if (op == ROW_FILTER_DIVIDE || op == ROW_FILTER_MODULO)
        drop_zero_divisors(type, y, rows, buffer->present);
    if (memchr(buffer->present, 0, rows) != NULL)
        simd->clear_absent(buffer->present, rows, buffer->bits);
    return values_in(buffer, type);
}

static bool is_null(const struct scan_vector *vector)
{
    return vector->form == SCAN_VECTOR_CONSTANT && vector->type == 0;
}

struct scan_vector scan_vector_join(enum row_filter_op op, const struct scan_vector *a,
                                    const struct scan_vector *b, uint32_t rows,
                                    struct scan_comparison *comparison,
                                    struct scan_vector_buffer *buffer)
{
    static const struct scan_value null;
    uint32_t type;

    DCHECK(rows <= SCAN_VECTOR_ROWS);
    if (a->form == SCAN_VECTOR_CONSTANT && b->form == SCAN_VECTOR_CONSTANT)
        return scan_vector_constant(scan_value_join(op, a->constant, b->constant));
    if (op == ROW_FILTER_AND || op == ROW_FILTER_OR)
        return join_truths(op, a, b, rows, buffer->present);
    if (is_null(a) || is_null(b))
        return scan_vector_constant(scan_value_join(op, null, null));
    if (row_filter_compares(op) && b->form == SCAN_VECTOR_CONSTANT &&
        compare_with(op, a, b->constant, rows, comparison, buffer->present))
        return scan_vector_mask(buffer->present);
    if (row_filter_compares(op) && a->form == SCAN_VECTOR_CONSTANT &&
        compare_with(row_filter_mirror(op), b, a->constant, rows, comparison, buffer->present))
        return scan_vector_mask(buffer->present);
    type = common_type(op, a->type, b->type);
    return type != 0 ? join_numbers(op, type, a, b, rows, buffer)
                     : join_each(op, a, b, rows, buffer);
}
