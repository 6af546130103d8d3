#include "storage/query/arith.h"

#include "storage/base/check.h"

#include <assert.h>
#include <math.h>

static const struct {
    const char *name;
    double (*of_one)(double);
} functions[ARITH_OP_END] = {
    [ARITH_POW] = {"pow", NULL},      [ARITH_LOG] = {"log", NULL},
    [ARITH_ATAN2] = {"atan2", NULL},  [ARITH_ABS] = {"abs", fabs},
    [ARITH_FLOOR] = {"floor", floor}, [ARITH_CEIL] = {"ceil", ceil},
    [ARITH_ROUND] = {"round", round}, [ARITH_SQRT] = {"sqrt", sqrt},
    [ARITH_EXP] = {"exp", exp},       [ARITH_LN] = {"ln", log},
    [ARITH_LOG2] = {"log2", log2},    [ARITH_LOG10] = {"log10", log10},
    [ARITH_SIN] = {"sin", sin},       [ARITH_COS] = {"cos", cos},
    [ARITH_TAN] = {"tan", tan},       [ARITH_ASIN] = {"asin", asin},
    [ARITH_ACOS] = {"acos", acos},    [ARITH_ATAN] = {"atan", atan},
};

enum arith_op arith_find(const char *name)
{
    enum arith_op op = ARITH_POW;

    while (op < ARITH_OP_END && strcmp(functions[op].name, name) != 0)
        op++;
    return op;
}

unsigned arith_type(enum arith_op op, unsigned left, unsigned right)
{
    bool on_bits = op >= ARITH_AND && op <= ARITH_XOR;

    if (on_bits && (left ? left : right) == FIELD_BOOL && (right ? right : left) == FIELD_BOOL)
        return FIELD_BOOL;
    if (!field_type_is_number(left) || !field_type_is_number(right))
        return 0;
    if (op >= ARITH_POW)
        return op >= ARITH_ABS && op <= ARITH_ROUND ? left : FIELD_FLOAT;
    if (left == FIELD_FLOAT || right == FIELD_FLOAT)
        return on_bits ? 0 : FIELD_FLOAT;
    if (left == FIELD_UINT || right == FIELD_UINT)
        return FIELD_UINT;
    return op == ARITH_DIVIDE ? FIELD_FLOAT : FIELD_INT;
}

static inline double of_floats(enum arith_op op, double x, double y)
{
    switch ((int)op) {
    case ARITH_ADD:
        return x + y;
    case ARITH_SUBTRACT:
        return x - y;
    case ARITH_MULTIPLY:
        return x * y;
    case ARITH_DIVIDE:
        return y == 0 ? NAN : x / y;
    case ARITH_MODULO:
        return fmod(x, y);
    case ARITH_POW:
        return pow(x, y);
    case ARITH_LOG:
        return log(x) / log(y);
    case ARITH_ATAN2:
        return atan2(x, y);
    default:
        return functions[op].of_one(x);
    }
}

static inline uint64_t of_integers(enum arith_op op, uint64_t x, uint64_t y)
{
    switch ((int)op) {
    case ARITH_ADD:
        return x + y;
    case ARITH_SUBTRACT:
        return x - y;
    case ARITH_MULTIPLY:
        return x * y;
    case ARITH_MODULO: /* INT64_MIN % -1 would trap. */
        return y == 0 || (int64_t)y == -1 ? 0 : (uint64_t)((int64_t)x % (int64_t)y);
    case ARITH_AND:
        return x & y;
    case ARITH_OR:
        return x | y;
    case ARITH_XOR:
        return x ^ y;
    case ARITH_ABS:
        return (int64_t)x < 0 ? -x : x;
    default: /* There is nothing to round. */
        return x;
    }
}

/* Compute one row of an unsigned result, and return its presence code. */
static uint8_t of_unsigned(enum arith_op op, const struct points *left, const struct points *right,
                           uint32_t row, uint64_t *bits)
{
    static_assert(ROW_FILTER_MODULO - ROW_FILTER_ADD == ARITH_MODULO, "operators are in one order");
    unsigned left_type = points_type(left->type, left->present[row]);
    unsigned right_type = points_type(right->type, right->present[row]);
    struct exact x = exact_load(left_type, left->bits[row]);

    if (op >= ARITH_AND && op <= ARITH_XOR) {
        *bits = of_integers(op, left->bits[row], right->bits[row]);
        return left_type != FIELD_FLOAT && right_type != FIELD_FLOAT;
    }
    if (op <= ARITH_MODULO)
        x = exact_compute((enum row_filter_op)(ROW_FILTER_ADD + (int)op), x,
                          exact_load(right_type, right->bits[row]));
    return points_code(exact_store(op == ARITH_ABS ? exact_abs(x) : x, bits));
}

/* ---- Runs ----------------------------------------------------------------------------------- */

/* The bits of `count` values from row `at` on, as floats. They are in `buffer` unless the run has
 * floats already. */
static const uint64_t *as_floats(const struct points *points, uint32_t at, uint32_t count,
                                 uint64_t *restrict buffer)
{
    const uint64_t *bits = points->bits + at;

    if (points->type == FIELD_FLOAT)
        return bits;
    if (points->type == FIELD_INT) {
        for (uint32_t i = 0; i < count; i++)
            buffer[i] = float_to_bits((double)(int64_t)bits[i]);
        return buffer;
    }
    for (uint32_t i = 0; i < count; i++)
        buffer[i] =
            float_to_bits(points_number(points_type(FIELD_UINT, points->present[at + i]), bits[i]));
    return buffer;
}

/* The next two functions are inlined with a constant `op`, which leaves loops without branches. */

static inline void each_float(enum arith_op op, const uint64_t *x, const uint64_t *y,
                              uint32_t count, uint64_t *restrict out)
{
    for (uint32_t i = 0; i < count; i++)
        out[i] = float_to_bits(of_floats(op, float_from_bits(x[i]), float_from_bits(y[i])));
}

static inline void each_integer(enum arith_op op, const uint64_t *x, const uint64_t *y,
                                uint32_t count, uint64_t *restrict out)
{
    for (uint32_t i = 0; i < count; i++)
        out[i] = of_integers(op, x[i], y[i]);
}

static void compute_floats(enum arith_op op, const uint64_t *x, const uint64_t *y, uint32_t count,
                           uint64_t *restrict out)
{
    if (op == ARITH_ADD)
        each_float(ARITH_ADD, x, y, count, out);
    else if (op == ARITH_SUBTRACT)
        each_float(ARITH_SUBTRACT, x, y, count, out);
    else if (op == ARITH_MULTIPLY)
        each_float(ARITH_MULTIPLY, x, y, count, out);
    else if (op == ARITH_DIVIDE)
        each_float(ARITH_DIVIDE, x, y, count, out);
    else
        each_float(op, x, y, count, out);
}

static void run_floats(enum arith_op op, const struct points *x, const struct points *y,
                       uint32_t count, const struct points *out)
{
    enum { AT_ONCE = 256 };
    uint64_t left[AT_ONCE], right[AT_ONCE];

    for (uint32_t at = 0, some; at < count; at += some) {
        some = count - at < AT_ONCE ? count - at : AT_ONCE;
        compute_floats(op, as_floats(x, at, some, left), as_floats(y, at, some, right), some,
                       out->bits + at);
    }
    points_drop_nans(out, count);
}

static void mark_overflows(enum arith_op op, const uint64_t *x, const uint64_t *y, uint32_t count,
                           uint8_t *present)
{
    enum row_filter_op step =
        op == ARITH_ABS ? ROW_FILTER_ABS : (enum row_filter_op)(ROW_FILTER_ADD + (int)op);

    if ((op > ARITH_MULTIPLY && op != ARITH_ABS) || !exact_any_overflows(step, x, y, count))
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (present[i] && exact_overflows(step, x[i], y[i]))
            present[i] = POINTS_OVERFLOW;
    }
}

static void pass_overflows(const struct points *from, const struct points *other, uint32_t count,
                           uint8_t *present)
{
    if (!points_have_overflow(from, 0, count))
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (from->present[i] == POINTS_OVERFLOW && other->present[i])
            present[i] = POINTS_OVERFLOW;
    }
}

static void run_integers(enum arith_op op, const uint64_t *x, const uint64_t *y, uint32_t count,
                         uint64_t *restrict out)
{
    if (op == ARITH_ADD)
        each_integer(ARITH_ADD, x, y, count, out);
    else if (op == ARITH_SUBTRACT)
        each_integer(ARITH_SUBTRACT, x, y, count, out);
    else if (op == ARITH_MULTIPLY)
        each_integer(ARITH_MULTIPLY, x, y, count, out);
    else
        each_integer(op, x, y, count, out);
}

static void run_booleans(enum arith_op op, const struct points *x, const struct points *y,
                         uint32_t count, const struct points *out)
{
    for (uint32_t i = 0; i < count; i++) {
        out->present[i] = x->present[i] || y->present[i];
        out->bits[i] = of_integers(op, x->present[i] && x->bits[i], y->present[i] && y->bits[i]);
    }
}

void arith_run(enum arith_op op, const struct points *left, const struct points *right,
               uint32_t count, struct points *out)
{
    const struct points x = *left, y = *right, to = *out;
    unsigned type = arith_type(op, x.type, y.type);
    bool divides = op == ARITH_DIVIDE || op == ARITH_MODULO;

    out->type = type;
    if (type == FIELD_BOOL) {
        run_booleans(op, &x, &y, count, &to);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        to.present[i] = (type != 0) & (x.present[i] != 0) & (y.present[i] != 0);
    for (uint32_t i = 0; type != FIELD_FLOAT && divides && i < count; i++)
        to.present[i] &= y.bits[i] != 0;
    if (type == FIELD_FLOAT) {
        run_floats(op, &x, &y, count, &to);
    } else if (type == FIELD_INT) {
        mark_overflows(op, x.bits, y.bits, count, to.present);
        run_integers(op, x.bits, y.bits, count, to.bits);
    }
    for (uint32_t i = 0; type == FIELD_UINT && i < count; i++) {
        if (to.present[i])
            to.present[i] = of_unsigned(op, &x, &y, i, &to.bits[i]);
    }
    if (type != 0) {
        pass_overflows(&x, &y, count, to.present);
        pass_overflows(&y, &x, count, to.present);
    }
    points_clear_nulls(&to, count);
}

/* ---- Formulas ------------------------------------------------------------------------------- */

/* The 64-bit words that `rows` values and their presence codes take. */
static size_t run_words(uint32_t rows)
{
    return (size_t)rows + (rows + 7) / 8;
}

size_t arith_formula_size(const struct formula *formula, uint32_t rows)
{
    size_t size = formula->count * sizeof(struct points);

    for (uint32_t i = 0; i < formula->count; i++)
        size += formula->terms[i].kind == FORMULA_INPUT ? 0 : run_words(rows) * sizeof(uint64_t);
    return size;
}

const struct points *arith_formula_run(const struct formula *formula, const struct points *inputs,
                                       uint32_t rows, void *memory)
{
    static_assert(sizeof(struct points) % sizeof(uint64_t) == 0, "the words are aligned");
    struct points *values = memory;
    uint64_t *words = (void *)(values + formula->count);

    for (uint32_t i = 0; i < formula->count; i++) {
        const struct formula_term *term = &formula->terms[i];

        if (term->kind == FORMULA_INPUT) {
            values[i] = inputs[term->left];
            continue;
        }
        values[i] = (struct points){term->type, words, (uint8_t *)(words + rows), NULL};
        if (term->kind == FORMULA_ARITH) {
            DCHECK(term->left < i);
            DCHECK(term->right < i);
            arith_run(term->op, &values[term->left], &values[term->right], rows, &values[i]);
        } else {
            for (uint32_t row = 0; row < rows; row++)
                words[row] = term->bits;
            memset(values[i].present, 1, rows);
        }
        words += run_words(rows);
    }
    return values;
}
