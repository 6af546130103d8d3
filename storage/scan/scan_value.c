#include "storage/scan/scan_value.h"

#include <math.h>
#include <string.h>

#include "storage/query/exact.h"

static const struct scan_value nothing;

static bool is_number(struct scan_value value)
{
    return value.type == FIELD_FLOAT || value.type == FIELD_INT || value.type == FIELD_UINT;
}

static bool is_negative(struct scan_value value)
{
    return value.type == FIELD_INT && (int64_t)value.bits < 0;
}

static double as_float(struct scan_value value)
{
    if (value.type == FIELD_FLOAT)
        return value.number;
    return value.type == FIELD_INT ? (double)(int64_t)value.bits : (double)value.bits;
}

static struct scan_value of_float(double number)
{
    return (struct scan_value){.type = FIELD_FLOAT, .number = number};
}

struct scan_value scan_value_abs(struct scan_value value)
{
    if (value.type == FIELD_FLOAT)
        return of_float(fabs(value.number));
    if (value.type == FIELD_INT && exact_overflows(ROW_FILTER_ABS, value.bits, value.bits))
        return of_float(0x1p63);
    if (is_negative(value))
        value.bits = 0 - value.bits;
    return is_number(value) ? value : nothing;
}

/* ---- Comparisons --------------------------------------------------------------------------- */

static bool holds(enum row_filter_op op, bool less, bool equal, bool greater)
{
    switch (op) {
    case ROW_FILTER_EQUAL:
        return equal;
    case ROW_FILTER_NOT_EQUAL:
        return !equal;
    case ROW_FILTER_LESS:
        return less;
    case ROW_FILTER_LESS_EQUAL:
        return less || equal;
    case ROW_FILTER_GREATER:
        return greater;
    default:
        return greater || equal;
    }
}

static bool compare(enum row_filter_op op, struct scan_value a, struct scan_value b)
{
    if (!is_number(a) || !is_number(b)) {
        if (a.type != b.type || a.type == 0 || op > ROW_FILTER_NOT_EQUAL)
            return false;
        if (a.type == FIELD_STRING)
            return holds(op, false, a.size == b.size && memcmp(a.text, b.text, a.size) == 0, false);
    }
    if (a.type == FIELD_FLOAT || b.type == FIELD_FLOAT) {
        double x = as_float(a), y = as_float(b);

        return holds(op, x < y, x == y, y < x);
    }
    if (is_negative(a) != is_negative(b))
        return holds(op, is_negative(a), false, is_negative(b));
    return holds(op, a.bits < b.bits, a.bits == b.bits, b.bits < a.bits);
}

/* ---- Arithmetic ---------------------------------------------------------------------------- */

static struct scan_value join_floats(enum row_filter_op op, double x, double y)
{
    switch (op) {
    case ROW_FILTER_ADD:
        return of_float(x + y);
    case ROW_FILTER_SUBTRACT:
        return of_float(x - y);
    case ROW_FILTER_MULTIPLY:
        return of_float(x * y);
    case ROW_FILTER_DIVIDE:
        return of_float(x / y);
    case ROW_FILTER_MODULO:
        return of_float(fmod(x, y));
    default:
        return nothing;
    }
}

static uint64_t join_bits(enum row_filter_op op, uint64_t x, uint64_t y)
{
    switch (op) {
    case ROW_FILTER_ADD:
        return x + y;
    case ROW_FILTER_SUBTRACT:
        return x - y;
    case ROW_FILTER_MULTIPLY:
        return x * y;
    case ROW_FILTER_MODULO: /* INT64_MIN % -1 would trap. */
        return y == UINT64_MAX ? 0 : (uint64_t)((int64_t)x % (int64_t)y);
    case ROW_FILTER_BIT_AND:
        return x & y;
    case ROW_FILTER_BIT_OR:
        return x | y;
    default:
        return x ^ y;
    }
}

struct scan_value scan_value_join(enum row_filter_op op, struct scan_value a, struct scan_value b)
{
    bool has_sign = a.type == FIELD_INT && b.type == FIELD_INT;

    if (op == ROW_FILTER_AND)
        return scan_value_bool(scan_value_is_true(a) && scan_value_is_true(b));
    if (op == ROW_FILTER_OR)
        return scan_value_bool(scan_value_is_true(a) || scan_value_is_true(b));
    if (op < ROW_FILTER_ADD)
        return scan_value_bool(compare(op, a, b));
    if (a.type == FIELD_BOOL && b.type == FIELD_BOOL && op >= ROW_FILTER_BIT_AND)
        return scan_value_bool(join_bits(op, a.bits, b.bits) != 0);
    if (!is_number(a) || !is_number(b) ||
        ((op == ROW_FILTER_DIVIDE || op == ROW_FILTER_MODULO) && as_float(b) == 0))
        return nothing;
    if (a.type == FIELD_FLOAT || b.type == FIELD_FLOAT || (has_sign && op == ROW_FILTER_DIVIDE))
        return join_floats(op, as_float(a), as_float(b));
    /* Not an unsigned integer, even if that would fit: it would make a later division truncate. */
    if (has_sign && exact_overflows(op, a.bits, b.bits))
        return of_float(
            exact_round(exact_compute(op, exact_load(a.type, a.bits), exact_load(b.type, b.bits))));
    if (!has_sign && op < ROW_FILTER_BIT_AND) {
        a.type = exact_store(
            exact_compute(op, exact_load(a.type, a.bits), exact_load(b.type, b.bits)), &a.bits);
        return a;
    }
    return (struct scan_value){.type = has_sign ? FIELD_INT : FIELD_UINT,
                               .bits = join_bits(op, a.bits, b.bits)};
}
