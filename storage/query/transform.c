#include "storage/query/transform.h"

unsigned transform_type(enum transform_kind kind, unsigned type)
{
    if (kind == TRANSFORM_DIFFERENCE || kind == TRANSFORM_CUMULATIVE_SUM)
        return type;
    return kind == TRANSFORM_ELAPSED ? FIELD_INT : FIELD_FLOAT;
}

size_t transform_ring_size(const struct transform_rule *rule)
{
    return rule->kind == TRANSFORM_MOVING_AVERAGE ? (size_t)rule->argument * sizeof(uint64_t) : 0;
}

static struct exact load_unsigned(uint8_t code, uint64_t bits)
{
    return exact_load(points_type(FIELD_UINT, code), bits);
}

static void add_unsigned(struct transform *transform, struct exact amount)
{
    amount = exact_compute(ROW_FILTER_ADD, amount, load_unsigned(transform->code, transform->bits));
    transform->code = points_code(exact_store(amount, &transform->bits));
}

static void add_signed(struct transform *transform, enum row_filter_op op, uint64_t amount)
{
    if (exact_overflows(op, transform->bits, amount))
        transform->carry += (int64_t)transform->bits < 0 ? -1 : 1;
    transform->bits += op == ROW_FILTER_ADD ? amount : -amount;
}

/* Round the signed integer `bits` plus `carry` times 2^64. */
static double with_carry(uint64_t bits, int64_t carry)
{
    if (carry == 0)
        return (double)(int64_t)bits;
    return int128_to_double(int128_of_words((uint64_t)carry - (bits >> 63), bits));
}

/* The absolute time between the previous point and this one, rounded to the rule's grain. */
static uint64_t span_to(const struct transform *transform, int64_t time_ns)
{
    uint64_t span_ns = (uint64_t)time_ns - (uint64_t)transform->time_ns;
    uint64_t grain_ns = (uint64_t)transform->rule.grain_ns;

    span_ns = time_ns < transform->time_ns ? -span_ns : span_ns;
    if (grain_ns == 0)
        return span_ns;
    return (span_ns / grain_ns + (span_ns % grain_ns > grain_ns / 2)) * grain_ns;
}

/* Each of the following replaces *bits by its result, and returns the presence code, which is 0 if
 * there is no result. */

static uint8_t take_sum(struct transform *transform, unsigned type, uint8_t code, uint64_t *bits)
{
    if (type == FIELD_INT) {
        add_signed(transform, ROW_FILTER_ADD, *bits);
        *bits = transform->bits;
        return transform->carry == 0 ? 1 : POINTS_OVERFLOW;
    }
    if (type != FIELD_UINT) {
        *bits = transform->bits = points_plus(type, transform->bits, *bits);
        return 1;
    }
    add_unsigned(transform, load_unsigned(code, *bits));
    *bits = transform->bits;
    return transform->code;
}

static uint8_t subtract_previous(struct transform *transform, unsigned type, uint8_t code,
                                 uint64_t *bits)
{
    uint64_t before = transform->bits;
    uint8_t before_code = transform->code;

    transform->bits = *bits;
    transform->code = code;
    if (type != FIELD_UINT) {
        code = type == FIELD_INT && exact_overflows(ROW_FILTER_SUBTRACT, *bits, before)
                   ? POINTS_OVERFLOW
                   : 1;
        *bits = points_minus(type, *bits, before);
        return code;
    }
    return points_code(exact_store(exact_compute(ROW_FILTER_SUBTRACT, load_unsigned(code, *bits),
                                                 load_unsigned(before_code, before)),
                                   bits));
}

static uint8_t take_change(struct transform *transform, unsigned type, uint8_t code,
                           int64_t time_ns, uint64_t *bits)
{
    uint64_t span_ns = span_to(transform, time_ns);
    double rise;

    if (transform->seen > 0 && span_ns == 0)
        return 0;
    code = subtract_previous(transform, type, code, bits);
    rise = code == POINTS_OVERFLOW ? with_carry(*bits, (int64_t)*bits < 0 ? 1 : -1)
                                   : points_number(points_type(type, code), *bits);
    if (transform->seen == 0 || (transform->rule.non_negative && rise < 0))
        return 0;
    if (transform->rule.kind == TRANSFORM_DIFFERENCE)
        return code;
    *bits = float_to_bits(rise / ((double)span_ns / (double)transform->rule.argument));
    return 1;
}

/* The ring cannot store presence codes, so it keeps unsigned values as floats. */
static uint8_t take_average(struct transform *transform, unsigned type, uint8_t code,
                            uint64_t *bits)
{
    uint64_t width = (uint64_t)transform->rule.argument;
    uint64_t *slot = &transform->ring[transform->seen % width];
    uint64_t oldest = transform->seen >= width ? *slot : 0;
    double sum;

    if (type == FIELD_UINT) {
        *slot = points_cast(points_type(type, code), FIELD_FLOAT, *bits);
        add_unsigned(transform, exact_compute(ROW_FILTER_SUBTRACT, exact_load(FIELD_FLOAT, *slot),
                                              exact_load(FIELD_FLOAT, oldest)));
    } else if (type == FIELD_INT) {
        *slot = *bits;
        add_signed(transform, ROW_FILTER_SUBTRACT, oldest);
        add_signed(transform, ROW_FILTER_ADD, *bits);
    } else {
        *slot = *bits;
        transform->bits = points_plus(type, points_minus(type, transform->bits, oldest), *bits);
    }
    sum = type == FIELD_INT ? with_carry(transform->bits, transform->carry)
                            : points_number(points_type(type, transform->code), transform->bits);
    *bits = float_to_bits(sum / (double)width);
    return transform->seen + 1 >= width;
}

static uint8_t take_elapsed(const struct transform *transform, int64_t time_ns, uint64_t *bits)
{
    uint64_t units = span_to(transform, time_ns) / (uint64_t)transform->rule.argument;

    *bits = time_ns < transform->time_ns ? -units : units;
    if (transform->seen == 0)
        return 0;
    return units > INT64_MAX ? POINTS_OVERFLOW : 1;
}

/* ---- Runs ----------------------------------------------------------------------------------- */

/* Whether each of the points has a value, and a timestamp other than that of the point before. */
static bool is_dense(const struct transform *transform, const int64_t *times_ns, uint32_t count,
                     const struct points *points)
{
    uint64_t steps = UINT64_MAX;

    /* The top bit of x | -x is set unless x is 0. */
    for (uint32_t i = 1; i < count; i++) {
        uint64_t step = (uint64_t)times_ns[i] - (uint64_t)times_ns[i - 1];

        steps &= step | -step;
    }
    return steps > INT64_MAX && times_ns[0] != transform->time_ns &&
           !points_have_null(points, count);
}

/* Whether one of the points has overflowed, or its difference from the one before would. */
static bool has_overflow(const struct transform *transform, uint32_t count,
                         const struct points *points)
{
    const uint64_t *bits = points->bits;

    if (transform->code == POINTS_OVERFLOW || points_have_overflow(points, 0, count))
        return true;
    return points->type == FIELD_INT &&
           (exact_overflows(ROW_FILTER_SUBTRACT, bits[0], transform->bits) ||
            exact_any_overflows(ROW_FILTER_SUBTRACT, bits + 1, bits, count - 1));
}

/* Replace each value by its difference from the one before. It is inlined for each type. */
static inline void subtract_all(struct transform *transform, unsigned type, uint32_t count,
                                uint64_t *restrict bits, uint8_t *restrict present)
{
    uint64_t before = transform->bits;
    bool keeps_all = !transform->rule.non_negative;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t rise = points_minus(type, bits[i], before);
        bool falls = type == FIELD_FLOAT ? float_from_bits(rise) < 0 : (int64_t)rise < 0;

        before = bits[i];
        bits[i] = rise;
        present[i] = keeps_all | !falls;
    }
    transform->bits = before;
}

/* Compute differences or derivatives of a dense run of floats or signed integers, in which no point
 * needs a decision of its own. */
static void take_changes(struct transform *transform, const int64_t *times_ns, uint32_t count,
                         const struct points *points)
{
    double unit_ns = (double)transform->rule.argument;

    if (points->type == FIELD_FLOAT)
        subtract_all(transform, FIELD_FLOAT, count, points->bits, points->present);
    else
        subtract_all(transform, FIELD_INT, count, points->bits, points->present);
    for (uint32_t i = 0; transform->rule.kind == TRANSFORM_DERIVATIVE && i < count; i++) {
        double units = (double)span_to(transform, times_ns[i]) / unit_ns;

        points->bits[i] = float_to_bits(points_number(points->type, points->bits[i]) / units);
        transform->time_ns = times_ns[i];
    }
    points->present[0] &= transform->seen > 0;
    transform->time_ns = times_ns[count - 1];
    transform->seen += count;
}

void transform_run(struct transform *transform, const int64_t *times_ns, uint32_t count,
                   struct points *points)
{
    enum transform_kind kind = transform->rule.kind;
    unsigned type = points->type;

    if (count > 1 && kind <= TRANSFORM_DIFFERENCE && (type == FIELD_FLOAT || type == FIELD_INT) &&
        transform->rule.grain_ns == 0 && is_dense(transform, times_ns, count, points) &&
        !has_overflow(transform, count, points)) {
        take_changes(transform, times_ns, count, points);
        count = 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint64_t *bits = &points->bits[i];
        uint8_t *code = &points->present[i];

        if (*code == 0)
            continue;
        if (*code == POINTS_OVERFLOW || transform->code == POINTS_OVERFLOW)
            *code = transform->code = POINTS_OVERFLOW;
        else if (kind == TRANSFORM_CUMULATIVE_SUM)
            *code = take_sum(transform, type, *code, bits);
        else if (kind == TRANSFORM_MOVING_AVERAGE)
            *code = take_average(transform, type, *code, bits);
        else if (kind == TRANSFORM_ELAPSED)
            *code = take_elapsed(transform, times_ns[i], bits);
        else
            *code = take_change(transform, type, *code, times_ns[i], bits);
        transform->time_ns = times_ns[i];
        transform->seen++;
    }
    points->type = transform_type(kind, type);
}
